//! The two measurements: a run without any fault, and the failover after an incident.

use anyhow::{Context, Result};
use quoring::{Duration, Instant};
use quoring_kit::{ms, now};

use crate::Setup;
use crate::board::hand_over;
use crate::chip::Erase;
use crate::cluster::{Cluster, run_for};

/// What happens to the board that drives the output.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Incident {
    /// It loses power.
    PowerCut,
    /// Its program hands the leadership over.
    Handover,
    /// Its program says that it is not fit any more.
    Unfit,
    /// Its main loop hangs. The timer of its output and its link go on.
    Hang,
}

/// The median and the longest of some times.
#[derive(Clone, Copy, Debug)]
pub struct Times {
    /// Half of the times are not longer.
    pub median: Duration,
    /// None is longer.
    pub worst: Duration,
}

/// The outcome of a run without any fault.
#[derive(Clone, Copy, Debug)]
pub struct Calm {
    /// How often the output had a gap.
    pub drops: usize,
    /// The times from a command to its response.
    pub commands: Times,
    /// The percent of the time in which the boards sent.
    pub load: f64,
}

/// Runs the boards without any fault.
///
/// # Errors
/// The cluster does not work with these settings.
pub fn calm(setup: Setup, time: Duration) -> Result<Calm> {
    let cluster = Cluster::start(setup, 1)?;
    cluster.await_active(|_| true)?;
    cluster.output.borrow_mut().gaps.clear();
    cluster.network.take_busy_time();
    cluster.latencies.take();

    run_for(time);
    let load = 100.0 * cluster.network.take_busy_time().0 as f64 / time.0 as f64;
    cluster.await_active(|_| true)?;
    let drops = cluster.output.borrow().gaps.len();
    Ok(Calm { drops, commands: Times::of(cluster.latencies.take())?, load })
}

/// Returns the output gaps after an incident, each in a new cluster.
///
/// # Errors
/// The cluster does not work with these settings.
pub fn failover_times(setup: Setup, incident: Incident, runs: u64) -> Result<Times> {
    let run = |seed| failover_time(setup, incident, seed).with_context(|| format!("{incident:?} in run {seed}"));
    Times::of((1..=runs).map(run).collect::<Result<_>>()?)
}

fn failover_time(setup: Setup, incident: Incident, seed: u64) -> Result<Duration> {
    let mut cluster = Cluster::start(setup, seed)?;
    // On flash, the incident comes at any time between two erases.
    let latest = if setup.chip.erase == Erase::Never { ms(300) } else { ms(6000) };
    run_for(Duration(cluster.random.below(latest.0 as usize) as u64));
    let old = cluster.await_active(|_| true)?;
    let board = cluster.boards[old];
    cluster.output.borrow_mut().gaps.clear();
    let begin = now();
    match incident {
        Incident::PowerCut => cluster.power_off(board),
        Incident::Handover => board.spawn(hand_over(board, cluster.timeout)),
        Incident::Unfit => board.set_fit_until(Instant(0)),
        Incident::Hang => board.kill(),
    }
    cluster.await_active(|new| *new != old)?;
    let output = cluster.output.borrow();
    Ok(match incident {
        Incident::Handover => output.downtime(),
        // A board that hangs drives on for a while, but that does not count.
        Incident::PowerCut | Incident::Unfit | Incident::Hang => output.begin - begin,
    })
}

impl Times {
    fn of(mut times: Vec<Duration>) -> Result<Self> {
        times.sort_unstable();
        let worst = *times.last().context("no command was done: take shorter ones, or a longer run")?;
        Ok(Self { median: times[(times.len() - 1) / 2], worst })
    }
}
