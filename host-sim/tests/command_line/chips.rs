//! Compares the guide's table of chips with `quoring bound` and `quoring wear`.

use quoring_kit::assert_published;

use super::common::*;

/// The round trips at 125, 250 and 500 kbit/s, on a bus that other devices fill by half.
const ROUND_TRIPS_MS: [u32; 3] = [32, 16, 8];

struct Flash {
    name: &'static str,
    erase: &'static str,
    is_in_background: bool,
    page_kib: u32,
    log_pages: u32,
    word: u32,
    endurance: u32,
}

const STM32: Flash = Flash {
    name: "STM32F103RC, G0B1, G474",
    erase: "40 ms",
    is_in_background: false,
    page_kib: 2,
    log_pages: 10,
    word: 8,
    endurance: 10_000,
};

const FLASHES: [Flash; 4] = [
    STM32,
    Flash { name: "the same", log_pages: 30, ..STM32 },
    Flash {
        name: "STM32H743, second bank",
        erase: "4 s",
        is_in_background: true,
        page_kib: 128,
        log_pages: 6,
        word: 32,
        ..STM32
    },
    Flash { name: "ESP32, RP2040", erase: "400 ms", page_kib: 4, word: 4, endurance: 100_000, ..STM32 },
];

/// Returns the cells with the shortest timeout and its gap, both rounded up to a tenth of a second.
fn timeouts(medium: &str) -> String {
    let tenths = |options: String, key: &str| quoring(options).json(0)[key].as_u64().unwrap().div_ceil(100_000);
    let cells = ROUND_TRIPS_MS.map(|round_trip| {
        let bound = format!("bound --json --lease --drift 200 --round-trip {round_trip}ms {medium}");
        let timeout = tenths(bound.clone(), "shortest_timeout_us");
        let gap = tenths(format!("{bound} --timeout {timeout}00ms"), "without_driver_us");
        format!("{:.1} ({:.1})", timeout as f64 / 10.0, gap as f64 / 10.0)
    });
    cells.join(" | ")
}

fn row(flash: &Flash) -> String {
    let Flash { name, erase, page_kib, log_pages, word, endurance, .. } = flash;
    let background = if flash.is_in_background { " --background" } else { "" };
    let timeouts = timeouts(&format!("--write 10ms --erase {}{background}", erase.replace(' ', "")));
    let log = format!("--page {page_kib}k --pages {log_pages} --word {word} --endurance {endurance}");
    let wear = quoring(format!("wear --json {log} --entry 8 --rate {}", 1.0 / 60.0)).json(0);
    let years = wear["years"].as_f64().unwrap().floor();
    format!("| {name} | {erase} | {timeouts} | {log_pages} × {page_kib} KiB | {years} |")
}

#[test]
fn the_guide_has_the_timeout_and_the_life_of_each_usual_chip() {
    let fram = format!("| FRAM | none | {} | | no limit |", timeouts("--write 1ms"));
    // `tests/boards/renode/starts.py` checks the last column.
    for row in FLASHES.iter().map(row).chain([fram]) {
        assert_published(include_str!("../../../drivers/guide/c-ports.md"), &row);
    }
}
