//! Logs in the formats that users save are read, or rejected with a message that names the cause.

#[cfg(unix)]
use std::io::{BufRead, BufReader, Read, Write};
#[cfg(unix)]
use std::process::Stdio;

use quoring_kit::Random;

use super::machine::{CLASSIC, EXTENDED, FD, Product};
use super::{findings, merged, watch};
#[cfg(unix)]
use crate::common::command;
use crate::common::{Expected, contains, quoring, write};

/// Returns the log of a cluster whose leader loses its power.
pub(super) fn power_cut(product: Product) -> String {
    power_cut_with(product, 21)
}

fn power_cut_with(product: Product, seed: u64) -> String {
    let machine = product.start(seed);
    machine.nodes.led_by_first();
    machine.run(5);
    machine.switch_off(0);
    machine.run(8);
    machine.take_log()
}

/// Rewrites a log as `candump` prints it without `-L`. `stamp` gets the microseconds of a frame,
/// and those of the one before it.
fn in_columns(log: &str, stamp: fn(u64, u64) -> String, before: &str, after: &str) -> String {
    let mut last = None;
    let line = |line: &str| {
        let [time, interface, frame] = Vec::from_iter(line.split(' '))[..] else { panic!("{line}") };
        let micros = time.replace(['(', '.', ')'], "").parse().unwrap();
        let (id, data) = frame.split_once('#').unwrap();
        let (digits, data) = data.strip_prefix("#1").map_or((1, data), |data| (2, data));
        let bytes = String::from_iter((0..data.len()).step_by(2).map(|at| format!(" {}", &data[at..at + 2])));
        let stamp = stamp(micros, last.replace(micros).unwrap_or(micros));
        format!("{stamp}  {interface}  {before}{id:>8}  [{:0digits$}] {bytes}{after}\n", data.len() / 2)
    };
    log.lines().map(line).collect()
}

fn seconds(micros: u64) -> String {
    format!(" ({:03}.{:06})", micros / 1_000_000, micros % 1_000_000)
}

/// Returns a date such that a leap year's February ends within the log.
fn date(micros: u64, _: u64) -> String {
    let (second, fraction) = (micros / 1_000_000 % 100 + 58, micros % 1_000_000);
    let minute = if second < 60 { "2028-02-29 23:59" } else { "2028-03-01 00:00" };
    format!(" ({minute}:{:02}.{fraction:06})", second % 60)
}

fn utf16(log: &str, to_bytes: fn(u16) -> [u8; 2]) -> Vec<u8> {
    format!("\u{FEFF}{}", log.replace('\n', "\r\n")).encode_utf16().flat_map(to_bytes).collect()
}

#[test]
fn all_forms_of_one_log_give_the_same_output() {
    for product in [CLASSIC, FD, EXTENDED] {
        let log = power_cut(product);
        let expected = watch(&log, "").text(1);
        assert_eq!(findings(&expected), ["Node 0 was silent."]);
        let texts = [
            log.replace('\n', "\r\n"),
            log.replace('\n', " R\n\n"),
            format!("\u{FEFF}{}", log.to_lowercase()),
            log.replace('\n', "\r"),
            log.replace(' ', "\t"),
            in_columns(&log, |now, _| seconds(now), "", ""),
            in_columns(&log, |now, _| seconds(now % 100_000_000), "RX - -  ", ""),
            in_columns(&log, |now, last| seconds(now - last), "", "   'a #[.] b'"),
            in_columns(&log, date, "\x1B[31m", "\x1B[0m"),
        ];
        let encoded = [utf16(&log, u16::to_le_bytes), utf16(&log, u16::to_be_bytes)];
        for (number, form) in texts.map(String::into_bytes).iter().chain(&encoded).enumerate() {
            assert_eq!(watch(form, "").text(1), expected, "form {number}");
        }
    }
}

#[test]
fn other_lines_and_a_cut_last_line_are_skipped_and_counted() {
    let log = power_cut(CLASSIC);
    let (stamp, _) = log.lines().last().unwrap().split_once(' ').unwrap();
    let others = format!(
        "{stamp} can0 123#R\n{stamp}  can0  123   [2]  remote request\n\
         {stamp}  can0  20000004   [8]  00 04 00 00 00 00 00 00   ERRORFRAME\n\tcontroller-problem{{rx-error-warning}}\n"
    );
    let output = watch(format!("$ candump -L can0\n{log}{others}^C\n{stamp} can0 689#43"), "").text(1);
    assert_eq!(findings(&output), ["Node 0 was silent."]);
    let (before_summary, _) = output.split_once("has the lease").unwrap();
    contains(before_summary, "skipped as unreadable: 3. The first is line 1: $ candump");
}

#[test]
fn skipped_lines_are_counted_before_any_error() {
    let log = power_cut(CLASSIC);
    let short = String::from_iter(log.split_inclusive('\n').take(250)) + "oops\n";
    let damaged = log.replace(" 68", " ?68").replace(" 69", " ?69");
    let count = damaged.matches('?').count();
    for (log, skipped, cause) in [(short, 1, "too short"), (damaged, count, "no log of candump")] {
        let ended = watch(log, "--timeout 5s");
        let first_line = format!("error: Lines skipped as unreadable: {skipped}.");
        assert!(ended.code == 2 && ended.messages.starts_with(&first_line), "{}", ended.messages);
        contains(&ended.messages, cause);
    }
}

#[test]
fn what_is_no_log_is_refused_with_the_way_out() {
    let without_stamps = in_columns(&power_cut(CLASSIC), |_, _| String::new(), "", "");
    let inputs: [(&[u8], &str); 10] = [
        (without_stamps.as_bytes(), "no time stamps: log them with `candump -L"),
        (b"date Tue Nov 14 22:13:20.442 2023\nbase hex  timestamps absolute\n", "Convert ASC"),
        (b";$FILEVERSION=2.1\r\n", "TRC"),
        (b"LOGG\x90\0\0\0\x05", "BLF"),
        (b"MDF     4.10    \n", "MF4"),
        (b"timestamp,arbitration_id,extended,remote,error,dlc,data\n", "python-can with `can_logconvert`"),
        (b"\x1F\x8B\x08\0\n", "compressed"),
        (b"Dear colleague,\n", "no log of candump. Line 1 is \"Dear colleague,\""),
        (b"", "empty"),
        (b"(1.000000) can0 181#00\n(2.000000) can0 701#05\n", "no cluster sends on can0, in 2 frames"),
    ];
    inputs.into_iter().for_each(|(input, words)| _ = watch(input, "").refused(words));
    quoring("watch absent.log").refused("cannot read absent.log");
    quoring("watch --first-id 0x681").refused("multiple of 32, such as 0x680");
    quoring("watch --bit-rate 500").refused("such as 500000 or 500k");
    quoring("watch --first-id 680 --health-id 690").refused("outside the 32 identifiers");
}

#[test]
fn clusters_on_two_interfaces_are_kept_apart() {
    let output = watch(merged(&power_cut(CLASSIC), &power_cut_with(CLASSIC, 23).replace("can0", "can1")), "").text(1);
    assert_eq!(findings(&output), ["Node 0 was silent."; 2]);
    contains(&output, "can1  Node 0 falls silent.");
}

#[test]
fn with_two_clusters_on_a_bus_the_user_is_asked() {
    let log = merged(&power_cut(CLASSIC), &power_cut(Product { first_id: 0x6A0, ..CLASSIC }));
    watch(&log, "").refused("from 0x680 and 0x6A0 on: choose one with --first-id");
    contains(&watch(&log, "--first-id 0x6A0").text(1), "identifiers 0x6A0 to 0x6BF");
}

#[test]
fn a_device_whose_frame_looks_like_a_leaders_is_no_cluster() {
    let line = |second| format!("({second}.000000) can0 688#3E06040AE6A339DA\n");
    watch(String::from_iter((2000..2100).map(line)), "").refused("no cluster");
}

#[test]
fn a_file_gives_the_same_as_a_pipe() {
    let log = power_cut(CLASSIC);
    write("bus.log", &log);
    assert_eq!(quoring("watch bus.log").text(1), watch(log, "-").text(1));
}

#[cfg(unix)]
#[test]
fn a_live_bus_is_told_at_once_and_an_interrupt_prints_the_findings() {
    use nix::sys::signal::{Signal, kill};

    let mut process = command("watch").stdin(Stdio::piped()).stdout(Stdio::piped()).spawn().unwrap();
    let (mut pipe, mut output) = (process.stdin.take().unwrap(), BufReader::new(process.stdout.take().unwrap()));
    pipe.write_all(power_cut(CLASSIC).as_bytes()).unwrap();
    assert!(output.by_ref().lines().any(|line| line.unwrap().ends_with("Node 0 falls silent.")));
    kill(nix::unistd::Pid::from_raw(process.id().cast_signed()), Signal::SIGINT).unwrap();
    assert_eq!(findings(&std::io::read_to_string(output).unwrap()), ["Node 0 was silent."]);
    assert_eq!(process.wait().unwrap().code(), Some(1));
}

#[cfg(target_os = "linux")]
#[test]
fn memory_does_not_grow_with_the_log() {
    let log = power_cut(CLASSIC);
    let mut process = command("watch --frames").stdin(Stdio::piped()).stdout(Stdio::null()).spawn().unwrap();
    let (mut pipe, status) = (process.stdin.take().unwrap(), format!("/proc/{}/status", process.id()));
    let mut kibibytes_after = |copies: usize| -> usize {
        (0..copies).for_each(|_| pipe.write_all(log.as_bytes()).unwrap());
        let status = std::fs::read_to_string(&status).unwrap();
        status.split_once("RssAnon:").unwrap().1.split_whitespace().next().unwrap().parse().unwrap()
    };
    let (early, late) = (kibibytes_after(20), kibibytes_after(200));
    assert!(late < early + 1024, "{early} KiB, then {late} KiB");
    drop(pipe);
    process.wait().unwrap();
}

#[test]
fn no_bytes_cause_a_panic() {
    let (log, mut random) = (power_cut(CLASSIC).into_bytes(), Random::new(22));
    for round in 0..60 {
        let mut bytes = if round % 10 == 0 { random.bytes(20_000) } else { log.clone() };
        for _ in 0..random.below(3000) {
            let at = random.below(bytes.len());
            let is_digit = bytes[at].is_ascii_hexdigit() && !random.one_in(20);
            bytes[at] = if is_digit { b"0123456789ABCDEF"[random.below(16)] } else { random.below(256) as u8 };
        }
        let options =
            ["--first-id 680 --frames", "--timeout 1ms --bit-rate 5k --timeline page.html", "--health-id 6C0"];
        let ended = watch(bytes, options[round % options.len()]);
        assert!(ended.code <= 2, "round {round}: {}", ended.messages);
    }
}
