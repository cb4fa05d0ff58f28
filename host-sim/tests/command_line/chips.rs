//! Compares the guide's tables of chips with the controller's timeouts, `quoring bound` and
//! `quoring wear`.

use quoring::parts::controller::BoardTiming;
use quoring::parts::timing::FlashTiming;
use quoring::transport::can::CanConfig;
use quoring::{ClusterId, Config, Duration, NodeId, NodeSet};
use quoring_kit::{assert_published, ms};

use super::common::*;

const FLASHES: [(&str, FlashTiming); 7] = [
    ("STM32G474, separate bank", FlashTiming::STM32G4.in_separate_bank()),
    ("STM32G0B1, separate bank", FlashTiming::STM32G0.in_separate_bank()),
    ("STM32G4, shared bank", FlashTiming::STM32G4),
    ("STM32G0, shared bank", FlashTiming::STM32G0),
    ("STM32H743, separate bank", FlashTiming { write: Duration(1600), erase: ms(2200), erases_in_background: true }),
    ("ESP32, RP2040", FlashTiming { write: ms(10), erase: ms(400), erases_in_background: false }),
    ("FRAM", FlashTiming { write: ms(1), erase: Duration::ZERO, erases_in_background: false }),
];

/// Each with its load in percent.
const BUSES: [(CanConfig, u8); 5] = [
    (CanConfig::standard(0x680, 125_000), 50),
    (CanConfig::standard(0x680, 250_000), 50),
    (CanConfig::standard(0x680, 500_000), 50),
    (CanConfig::standard(0x680, 500_000), 2),
    (CanConfig::standard(0x680, 500_000).with_fd().with_data_bit_rate(2_000_000), 50),
];

/// Returns the cell with the derived timeout and its gap, after it has checked both with `bound`.
fn timeouts(flash: FlashTiming, (bus, bus_load): (CanConfig, u8)) -> String {
    let mut config = Config::new(NodeId::default(), ClusterId(1), NodeSet::first(3));
    config.lease_drift = Some(200);
    let timing = BoardTiming {
        flash,
        log_pages: 9,
        snapshot_pages: 1,
        bus,
        bus_load,
        message_size: 128,
        has_key: false,
        release: ms(0),
    };
    timing.derive_timeouts(&mut config).unwrap();
    let node_timing = timing.node_timing(&config);
    let (timeout, gap) = (config.election_timeout.0, node_timing.longest_gap(&config).0);

    let times = [
        ("timeout", config.election_timeout),
        ("heartbeat", config.heartbeat_interval),
        ("round-trip", node_timing.round_trip),
        ("write", flash.write),
        ("erase", flash.erase),
    ];
    let times = times.map(|(name, time)| format!("--{name} {}us", time.0)).join(" ");
    let background = if flash.erases_in_background { " --background --pages 9 --nodes 3" } else { "" };
    let bound = quoring(format!("bound --json --lease --drift 200 {times}{background}")).json(0);
    assert_eq!((bound["timeout_holds"].as_bool(), bound["without_driver_us"].as_u64()), (Some(true), Some(gap)));
    format!("{} ({})", timeout / 1000, gap.div_ceil(1000))
}

#[test]
fn the_guide_has_the_derived_timeouts_of_the_usual_chips_and_bound_agrees() {
    for (name, flash) in FLASHES {
        let row = format!("| {name} | {} |", BUSES.map(|bus| timeouts(flash, bus)).join(" | "));
        assert_published(include_str!("../../../drivers/guide/failover-time.md"), &row);
    }
}

#[test]
fn the_guide_has_the_life_of_each_usual_chip() {
    for (name, pages, page_kib, word, endurance) in [
        ("STM32F103RC, G0B1, G474", 10, 2, 8, 10_000),
        ("the same", 30, 2, 8, 10_000),
        ("STM32H743, second bank", 6, 128, 32, 10_000),
        ("ESP32, RP2040", 10, 4, 4, 100_000),
    ] {
        let log = format!("--page {page_kib}k --pages {pages} --word {word} --endurance {endurance}");
        let wear = quoring(format!("wear --json {log} --entry 8 --rate {}", 1.0 / 60.0)).json(0);
        let years = wear["years"].as_f64().unwrap().floor();
        // `tests/boards/renode/starts.py` checks the last column.
        let row = format!("| {name} | {pages} × {page_kib} KiB | {years} |");
        assert_published(include_str!("../../../drivers/guide/c-on-stm32.md"), &row);
    }
}
