//! The costs of a node in C: the image `count`, and the flash of the smallest programs.

use std::process::Command;

use quoring_boards::c::{self, Features};

use crate::*;

/// The markers of `count.c` at which the work of each node begins, and a poll without work.
const LEADER: u8 = 0x52;
const FOLLOWERS: [u8; 2] = [0x53, 0x54];
const IDLE: u8 = 0x55;

/// The markers around instructions that do not count.
const PAUSE: u8 = 0x57;
const RESUME: u8 = 0x58;

pub(crate) fn rows(extent: Extent) -> Result<Vec<Row>> {
    let image = c::build("count", Features::All)?;
    let mut rows = Vec::new();
    for (with, key) in [("", [0, 0]), ("with a key: ", [0x0123_4567_89AB_CDEF, 0x0F1E_2D3C_4B5A_6978])] {
        let probe = Probe::new()?;
        let values = c::measure(&image, &[c::load(&key), vec![probe.option("")]].concat())?;
        let report = probe.report()?;
        let value = |name: &str| values.get(name).copied().with_context(|| format!("the image printed no `{name}`"));
        let row = |name: &str, value| Row::new(format!("{with}{name}"), value);
        let (leader, [one, other]) = (per_command(&report, LEADER)?, FOLLOWERS.map(|hint| per_command(&report, hint)));
        let follower = std::cmp::max_by_key(one?, other?, |counts| counts.iter().sum::<u64>());
        for (role, counts) in [("leader", leader), ("follower", follower)] {
            for (kind, count) in [("median", median(&counts)), ("average", counts.iter().sum::<u64>() / ENTRIES as u64)]
            {
                rows.push(row(&format!("instructions per command, {role}: {kind}"), count));
            }
        }
        let idle = spans(&report).find(|(hint, _)| *hint == IDLE).context("no poll without work")?;
        rows.push(row("instructions of a poll without work", idle.1));
        rows.push(row("`quoring_memory`", value("memory")?));
        for (name, during) in [("start", "`quoring_start`"), ("running", "later calls"), ("format", "`quoring_format`")]
        {
            rows.push(row(&format!("deepest stack of {during}"), value(name)?));
        }
    }
    let without = (extent == Extent::All).then_some(("without", Features::NoKeysOrMembers));
    for (with, features) in [("with", Features::All)].into_iter().chain(without) {
        let least = Image::open(&c::build("least", features)?)?.sizes().flash();
        rows.push(Row::new(format!("five functions and `QUORING_NO_KEY`, library {with} both: all flash"), least));
    }
    for (with, image) in [("", "controller"), (", with the service", "service")] {
        let flash = Image::open(&c::build(image, Features::All)?)?.sizes().flash();
        rows.push(Row::new(format!("the controller in place of the five functions{with}: all flash"), flash));
    }
    for (with, image) in [("", "count"), (", with a CRC unit", "count_crc")] {
        let probe = Probe::new()?;
        c::measure(&c::build(image, Features::SmallForM0)?, &[c::load(&[0, 0]), vec![probe.option("")]].concat())?;
        let name = format!("small library for the Cortex-M0{with}: instructions per command, leader: median");
        rows.push(Row::new(name, median(&per_command(&probe.report()?, LEADER)?)));
    }
    let keyed = Image::open(&c::build("SEALED_CAN-TIME", Features::SmallForM0)?)?.sizes().flash();
    rows.push(Row::new("small library for the Cortex-M0: a node on CAN with a key and time: all flash", keyed));
    rows.push(Row::new("the example `pump`, on an STM32G0B1: all flash", headroom::current_pump()?));
    rows.push(Row::new("the witness of `battery`: all flash", witness()?));
    rows.push(Row::new("the guard, on a Cortex-M0: all flash", guard()?));
    Ok(rows)
}

/// Returns the flash of a witness on CAN with its drivers.
fn witness() -> Result<u64> {
    let battery = setup::source("drivers/c/examples/battery");
    headroom::link_example(&battery, "battery/today", "thumbv6m-none-eabi", "stm32f407_witness")
}

/// Returns the flash of the guard, which an actuator links without any library.
fn guard() -> Result<u64> {
    let image = setup::built("c-boards/guard.elf");
    let mut gcc = Command::new("arm-none-eabi-gcc");
    gcc.args(["-std=c99", "-Os", "-mcpu=cortex-m0", "-nostdlib", "-ffunction-sections", "-Wl,--gc-sections"]);
    gcc.args(["-equoring_guard_start", "-uquoring_guard_time", "-uquoring_guard_accept", "-uquoring_guard_is_live"]);
    setup::run(gcc.arg(setup::source("drivers/c/ports/guard/quoring_guard.c")).arg("-o").arg(&image))?;
    Ok(Image::open(&image)?.sizes().flash())
}

/// Returns each marker with the instructions from it to the next one. After a pause, they belong to
/// the marker before it.
fn spans(report: &Report) -> impl Iterator<Item = (u8, u64)> {
    let mut current = 0;
    report.markers.windows(2).filter(|pair| pair[0].0 != PAUSE).map(move |pair| {
        if pair[0].0 != RESUME {
            current = pair[0].0;
        }
        (current, pair[1].1 - pair[0].1)
    })
}

/// Returns the instructions of a node for each measured command.
fn per_command(report: &Report, node: u8) -> Result<Vec<u64>> {
    let spans: Vec<_> = spans(report).collect();
    let of_node = |spans: &[(u8, u64)]| spans.iter().filter(|(hint, _)| *hint == node).map(|(_, count)| count).sum();
    let sums: Vec<u64> = spans.split(|(hint, _)| *hint == APPLIED).map(of_node).collect();
    ensure!(sums.len() == ENTRIES + 2, "the image has marked another number of commands");
    // The first and the last are the work before and after the measured commands.
    Ok(sums[1..=ENTRIES].to_vec())
}
