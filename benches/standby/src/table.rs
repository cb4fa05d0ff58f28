//! The table of links and media.

use anyhow::Result;
use quoring::Duration;

use crate::{Chip, Incident, Link, Setup, Times, calm, failover_times};

/// The name of the table in `benches/reports/failover.md`.
pub const NAME: &str = "standby";

/// The titles of the columns.
pub const HEAD: [&str; 10] =
    ["link, medium", "timeout", "power cut", "bound", "handover", "unfit", "hang", "command", "% of the link", "drops"];

/// How often each incident is measured.
pub const RUNS: u64 = 100;

/// For how many seconds the boards run without a fault.
pub const SECONDS: u64 = 300;

/// Returns the setup of each row.
pub fn setups() -> Vec<Setup> {
    let mut setups = Vec::new();
    for link in [Link::Ethernet, Link::Can] {
        setups.extend(Chip::ALL.map(|chip| Setup::new(link, chip)));
    }
    setups.extend([Link::CanFd, Link::Rs485].map(|link| Setup::new(link, Chip::FRAM)));
    let ethernet = Setup { heartbeats: 5, ..Setup::new(Link::Ethernet, Chip::FRAM) };
    let can = Setup { link: Link::Can, ..ethernet };
    setups.extend([
        ethernet.with_timeout(1000),
        Setup { chip: Chip::SPI_BACKGROUND, ..ethernet.with_timeout(5) },
        can.with_timeout(1000),
        Setup { share: Some(100), ..can.with_timeout(1000) },
        can.with_timeout(50),
        Setup { rate: 100, ..can.with_timeout(50) },
        Setup { foreign: 40, ..can.with_timeout(50) },
        can.with_timeout(25),
        Setup { share: Some(100), ..can.with_timeout(25) },
    ]);
    setups
}

/// Measures a row.
///
/// # Errors
/// The cluster does not work with these settings.
pub fn row(setup: Setup, runs: u64, seconds: u64) -> Result<Vec<String>> {
    let calm = calm(setup, Duration::from_millis(1000 * seconds))?;
    Ok(vec![
        title(setup),
        (setup.election_timeout().0 / 1000).to_string(),
        both(failover_times(setup, Incident::PowerCut, runs)?),
        millis(setup.takeover_bound()),
        both(failover_times(setup, Incident::Handover, runs)?),
        both(failover_times(setup, Incident::Unfit, runs)?),
        both(failover_times(setup, Incident::Hang, runs)?),
        both(calm.commands),
        format!("{:.1}", calm.load),
        calm.drops.to_string(),
    ])
}

/// Returns the first cell of a row: the arguments with which the command measures it alone.
pub fn title(setup: Setup) -> String {
    let usual = Setup::new(setup.link, setup.chip);
    let words = [
        Some(format!("{} {}", setup.link.name(), setup.chip.name)),
        setup.timeout.map(|timeout| format!("timeout={}", timeout.0 / 1000)),
        setup.share.map(|share| format!("share={share}")),
        (setup.heartbeats != usual.heartbeats).then(|| format!("heartbeats={}", setup.heartbeats)),
        (setup.foreign != usual.foreign).then(|| format!("foreign={}", setup.foreign)),
        (setup.rate != usual.rate).then(|| format!("rate={}", setup.rate)),
        (setup.command != usual.command).then(|| format!("command={}", setup.command)),
        (setup.state != usual.state).then(|| format!("state={}", setup.state)),
    ];
    Vec::from_iter(words.into_iter().flatten()).join(" ")
}

fn both(times: Times) -> String {
    format!("{} / {}", millis(times.median), millis(times.worst))
}

fn millis(time: Duration) -> String {
    let decimals = usize::from(time < Duration::from_millis(20));
    format!("{:.decimals$}", time.0 as f64 / 1000.0)
}
