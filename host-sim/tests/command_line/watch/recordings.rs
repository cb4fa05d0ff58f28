//! A log that cannot show a fault is rejected, and adapter faults are not blamed on the machine.

use super::inputs::power_cut;
use super::machine::{CLASSIC, EXTENDED, Product, TAGS};
use super::two_buses::TwoBuses;
use super::{Line, findings, merged, rewritten, watch};
use crate::common::{Expected, contains};

const OVERFLOW: &str = "20000004#0001000000000000";

fn healthy_log() -> String {
    let machine = CLASSIC.start(81);
    machine.run(30);
    machine.take_log()
}

#[test]
fn stamps_that_stand_still_or_are_coarse_are_refused() {
    let log = power_cut(CLASSIC);
    let start: u64 = 1_800_000_000_000_000;
    let clocks: [&dyn Fn(u64) -> u64; 3] =
        [&|_| 0, &|time| time - time % 1_000_000, &|time| time.min(start + 1_000_000)];
    for clock in clocks {
        watch(rewritten(&log, |line| line.time = clock(line.time)), "").refused("the time stamps stand still");
    }
    // The clock of Windows is fine enough.
    let output = watch(rewritten(&log, |line| line.time -= line.time % 15_625), "").text(1);
    assert_eq!(findings(&output), ["Node 0 was silent."]);
}

#[test]
fn stamps_of_two_clocks_are_refused() {
    let machine = TwoBuses::start([CLASSIC; 2], 82);
    machine.run(30);
    let log = machine.take_log();
    let ahead = |by: u64| rewritten(&log, |line| line.time += if line.interface == "can1" { by } else { 0 });
    let of = |name: &str| String::from_iter(log.split_inclusive('\n').filter(|line| line.contains(name)));
    for log in [ahead(150_000), ahead(86_400_000_000), ahead(150_000).replace("can1", "can0"), of("can0") + &of("can1")]
    {
        watch(log, "").refused("as those of two clocks do");
    }
    // Small stamps that go back and forth are no distances between frames.
    for log in [ahead(50_000), rewritten(&ahead(5_000), |line| line.time %= 100_000_000)] {
        contains(&watch(log, &machine.options()).text(0), "No findings.");
    }
}

#[test]
fn frames_that_the_host_stamps_with_its_own_clock_are_no_pause() {
    let log = healthy_log();
    for offset in [-1_700_000_000_000_000, -5_000_000, -300_000, 300_000, 5_000_000, 90_000_000_000_000] {
        let mut number = 0;
        let every_tenth = rewritten(&log, |line| {
            line.time = line.time.saturating_add_signed(if number % 10 == 0 { offset } else { 0 });
            number += 1;
        });
        let with_bursts = |(number, text): (usize, &str)| {
            let own =
                rewritten(text, |line| (line.time, line.frame) = (line.time.saturating_add_signed(offset), "301#01"));
            format!("{text}\n{}", own.repeat(if number % 700 == 100 { 100 } else { 0 }))
        };
        for log in [every_tenth, log.lines().enumerate().map(with_bursts).collect()] {
            let output = watch(log, &CLASSIC.options()).text(0);
            contains(&output, "show no gap");
            contains(&output, "Time stamps ignored");
        }
    }
}

#[test]
fn the_clock_of_the_host_changes_no_gap_of_the_output() {
    let machine = Product { foreign: 0, ..CLASSIC }.start(86);
    machine.run(20);
    (0..3).for_each(|place| machine.switch_off(place));
    machine.run(8);
    (0..3).for_each(|place| machine.restart(place));
    machine.run(20);
    let log = machine.take_log();
    let gaps = |log: &str| {
        let output = watch(log, &CLASSIC.options()).text(1);
        output
            .lines()
            .find(|line| line.starts_with("The output was off"))
            .unwrap()
            .split(" from")
            .next()
            .map(String::from)
    };
    // The host sends twice a second, also during the outage and after the last frame.
    let start = 1_800_000_000;
    let own = String::from_iter(
        (2..39).map(|half| format!("({}.{:06}) can0 301#01\n", start + half / 2, half % 2 * 500_000 + 250_000)),
    );
    for offset in [-3_600_000_000, 90_000, 3_600_000_000] {
        let shift = |line: &mut Line<'_>| {
            line.time = line.time.saturating_add_signed(if line.frame == "301#01" { offset } else { 0 })
        };
        assert_eq!(gaps(&rewritten(&merged(&log, &own), shift)), gaps(&log), "offset {offset}");
    }
}

#[test]
fn stamps_that_wrap_give_no_gap() {
    let log = healthy_log();
    let wrapping = |period: u64| as_csv(&log, |time| (time % period).cast_signed() - (period / 2).cast_signed());
    for period in [2_000_000, 1 << 22] {
        let output = watch(wrapping(period), &CLASSIC.options()).text(0);
        contains(&output, "show no gap");
        contains(&output, "Time stamps ignored");
    }
    for period in [1 << 16, 1_000_000] {
        watch(wrapping(period), &CLASSIC.options()).refused("wrap");
    }
}

#[test]
fn a_filter_that_hides_a_node_gives_no_clean_result() {
    let machine = CLASSIC.start(81);
    machine.nodes.led_by_first();
    machine.run(15);
    machine.take_log();
    machine.run(15);
    let is_shown = |line: &&str| !["682#", "68A#", "692#"].iter().any(|id| line.contains(id));
    let log = String::from_iter(machine.take_log().split_inclusive('\n').filter(is_shown));
    watch(&log, "").refused("check their power and the filters");
    let output = watch(&log, &CLASSIC.options()).text(1);
    assert_eq!(findings(&output), ["The others ask for node 2, which is never heard."]);
}

#[test]
fn two_buses_under_one_name_are_refused() {
    for (seed, product, is_cut) in [(83, CLASSIC, false), (82, CLASSIC, true), (83, CLASSIC, true), (83, TAGS, false)] {
        let machine = TwoBuses::start([product; 2], seed);
        machine.nodes.led_by_first();
        if is_cut {
            machine.cut(1, 2);
        }
        machine.run(10);
        machine.take_log();
        machine.run(20);
        watch(machine.take_log().replace("can1", "can0"), "").refused("two buses under the name can0");
    }
}

#[test]
fn a_short_log_gets_no_verdict() {
    let machine = CLASSIC.start(84);
    machine.run(10);
    machine.take_log();
    machine.run(3);
    watch(machine.take_log(), &CLASSIC.options()).refused("too short to show a fault: record at least 1600 ms");
}

#[test]
fn only_errors_of_the_bus_count_as_such() {
    let log = healthy_log();
    let with = |error: &'static str| {
        let mut number = 0;
        let log = rewritten(&log, |line| {
            number += 1;
            line.frame = if number % 60 == 0 { error } else { line.frame };
        });
        watch(log, &CLASSIC.options())
    };
    contains(&with(OVERFLOW).text(0), "Overflows of the adapter");
    // A lost arbitration, and a change of the controller's state.
    for notice in ["20000002#0300000000000000", "20000204#0040000000000000"] {
        contains(&with(notice).text(0), "No findings.");
    }
    for error in ["20000088#0000040000000000", "20000020#0000000000000000", "20000080#"] {
        assert_eq!(findings(&with(error).text(1)), ["The adapter reports errors on the bus."]);
    }
}

#[test]
fn a_pause_that_ends_with_an_overflow_is_the_adapters() {
    let log = healthy_log();
    let lines = Vec::from_iter(log.split_inclusive('\n'));
    let (before, after) = (&lines[..lines.len() / 2], &lines[lines.len() * 6 / 10..]);
    let log = before.concat() + &rewritten(after[0], |line| line.frame = OVERFLOW) + &after.concat();
    let output = watch(log, &CLASSIC.options()).text(1);
    assert!(matches!(findings(&output)[..], [one] if one.starts_with("The adapter has lost")), "{output}");
}

#[test]
fn the_csv_of_savvycan_gives_the_same_as_candump_and_keeps_the_buses_apart() {
    let machine = TwoBuses::start([CLASSIC; 2], 85);
    machine.run(10);
    machine.cut(1, 2);
    machine.run(10);
    let log = machine.take_log();
    let expected = watch(&log, "").text(1);
    assert_eq!(findings(&expected), ["On can1, node 2 was silent."]);
    let csv = as_csv(&log, u64::cast_signed);
    assert_eq!(watch(&csv, "").text(1), expected);
    assert_eq!(watch(csv.replace("Dir,", "").replace("Rx,", ""), "").text(1), expected);
}

#[test]
fn a_csv_gives_the_same_with_negative_stamps_and_other_separators_but_not_from_a_spreadsheet() {
    for product in [Product { first_id: 0x6E0, ..CLASSIC }, EXTENDED] {
        let log = power_cut(product);
        let expected = watch(&log, "").text(1);
        let csv = as_csv(&log, |time| (time % 1_000_000_000).cast_signed());
        let forms = [
            as_csv(&log, |time| time.cast_signed() - 3_500_000_000_000_000),
            csv.replace(',', ";"),
            csv.replace(',', "\t").to_uppercase().replace("TIME STAMP", "Time Stamp").replace("RX", "Rx"),
            csv.lines().map(|line| format!("\"{}\"\n", line.replace(',', "\",\""))).collect(),
        ];
        for (number, form) in forms.iter().enumerate() {
            assert_eq!(watch(form, "").text(1), expected, "form {number}");
        }
        watch(from_spreadsheet(&as_csv(&log, u64::cast_signed), ","), "").refused("a spreadsheet has rounded");
        watch(csv.replace("true", "WAHR").replace("false", "FALSCH"), "").refused("if no spreadsheet has changed it");
    }
}

#[test]
fn a_csv_with_stamps_in_milliseconds_needs_its_option() {
    let log = rewritten(&power_cut(CLASSIC), |line| line.time -= line.time % 1000);
    let csv = as_csv(&log, |time| (time / 1000).cast_signed());
    watch(&csv, "").refused("pass --milliseconds");
    assert_eq!(watch(&csv, "--milliseconds").text(1), watch(&log, "").text(1));
}

/// Returns a log as SavvyCAN saves it.
fn as_csv(log: &str, stamp: impl Fn(u64) -> i64) -> String {
    let mut csv = String::from("Time Stamp,ID,Extended,Dir,Bus,LEN,D1,D2,D3,D4,D5,D6,D7,D8\r\n");
    rewritten(log, |line| {
        let (id, data) = line.frame.split_once('#').unwrap();
        let bytes = (0..8).map(|at| data.get(2 * at..2 * at + 2).unwrap_or("00").to_owned() + ",");
        let (time, bus, len) = (stamp(line.time), &line.interface[3..], data.len() / 2);
        csv += &format!("{time},{id:0>8},{},Rx,{bus},{len},{}\r\n", id.len() > 3, String::from_iter(bytes));
    });
    csv
}

/// Returns a CSV after a spreadsheet has taken each cell for a number if it could.
fn from_spreadsheet(csv: &str, separator: &str) -> String {
    let cell = |text: &str| match text.parse::<f64>() {
        Ok(number) if text.contains('E') || number.abs() >= 1e11 => {
            let rounded = format!("{number:.2E}");
            let (mantissa, exponent) = rounded.split_once('E').unwrap();
            format!("{mantissa}E+{exponent:0>2}")
        }
        Ok(number) => number.to_string(),
        Err(_) => text.replace("true", "TRUE").replace("false", "FALSE"),
    };
    csv.lines().map(|line| Vec::from_iter(line.split(',').map(cell)).join(separator) + "\r\n").collect()
}
