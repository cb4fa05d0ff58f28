//! Proves that Quoring needs no memory after the start. Three whole nodes run in one process, with
//! clients of all kinds, while links fail, flash stalls and leaders change. All allocations are
//! counted, and the memory of the process is measured.

mod clients;
mod node;
mod script;

use std::cell::Cell;
use std::pin::pin;
use std::task::{Context, Poll, Waker};

use anyhow::{Result, anyhow, bail, ensure};
use quoring::{Duration, Event};
use quoring_kit::{Nodes, VirtualClock, clock, executor, leak};

use crate::clients::ClientState;
use crate::node::{NODES, State};

/// The number of times that the script runs.
const CYCLES: u64 = 10;
/// The KiB by which the process may grow after the first cycle, because it uses some pages of code
/// and stack late. A loss of one byte in a hundred commands would be more over ten million.
const SLACK: u64 = 64;

/// The memory after a cycle of the script.
#[derive(Clone, Copy, Debug)]
pub struct Sample {
    /// The number of commands that were applied.
    pub applied: u64,
    /// The number of allocations since the start.
    pub allocations: u64,
    /// The resident memory of the process in KiB; 0 without `/proc`.
    pub resident: u64,
}

/// The running cluster, which the script and the clients share.
struct Cluster {
    nodes: Nodes,
    states: &'static [State; NODES],
    clock: VirtualClock,
    clients: ClientState,
    /// The number of snapshots that followers have installed.
    installed: Cell<u64>,
}

/// Runs the script until a number of commands is applied, and returns a sample for each cycle. With
/// `leaks`, the applications copy every command to the heap, to test that this is detected.
///
/// # Errors
/// The script does not get to its end, or the nodes differ then.
pub fn run(commands: u64, leaks: bool) -> Result<Vec<Sample>> {
    // A follower must miss more entries in a cycle than the log holds.
    ensure!(commands >= 100_000, "at least 100,000 commands are needed");
    let states = &*leak(std::array::from_fn(|_| State { leaks, ..State::default() }));
    let (nodes, (clients, installed)) = (node::start(states), Default::default());
    let cluster = &*leak(Cluster { nodes, states, clock: clock(), clients, installed });
    cluster.spawn_clients();
    let (mut samples, mut allocations) = (Vec::new(), 0);
    for cycle in 0..CYCLES {
        let mut outcome = Ok(());
        let script = async {
            cluster.disturb(cycle * commands / CYCLES, commands / CYCLES).await?;
            if cycle + 1 == CYCLES { cluster.finish().await } else { Ok(()) }
        };
        allocations += allocation_counter::measure(|| outcome = cluster.drive(script)).count_total;
        outcome?;
        samples.push(Sample { applied: cluster.applied(), allocations, resident: resident().unwrap_or(0) });
    }
    Ok(samples)
}

/// Checks that nothing was allocated.
///
/// # Errors
/// Something was.
pub fn check_heap(samples: &[Sample]) -> Result<()> {
    let count = samples.last().ok_or_else(|| anyhow!("no samples"))?.allocations;
    ensure!(count == 0, "{count} allocations after the start");
    Ok(())
}

/// Checks that the process has not grown since the first cycle.
///
/// # Errors
/// It has.
pub fn check_resident(samples: &[Sample]) -> Result<()> {
    let is_flat = samples.iter().all(|sample| sample.resident <= samples[0].resident + SLACK);
    ensure!(is_flat, "the process has grown by more than {SLACK} KiB");
    Ok(())
}

impl Cluster {
    /// Runs each woken task once, then the script, then lets 500 µs pass, until the script ends.
    fn drive(&self, script: impl Future<Output = Result<()>>) -> Result<()> {
        let mut script = pin!(script);
        loop {
            executor().turn(Duration::from_micros(500));
            for node in self.nodes.iter() {
                while let Some(event) = node.poll_event() {
                    self.installed.update(|count| count + u64::from(matches!(event, Event::SnapshotInstalled { .. })));
                }
                if let Some(halt) = node.halted() {
                    bail!("node {} has halted: {halt:?}", node.number);
                }
            }
            if let Poll::Ready(outcome) = script.as_mut().poll(&mut Context::from_waker(Waker::noop())) {
                return outcome;
            }
        }
    }

    /// Returns the highest number of commands that a node has applied.
    fn applied(&self) -> u64 {
        self.states.iter().map(|state| state.count.get()).max().unwrap_or(0)
    }
}

fn resident() -> Option<u64> {
    let status = std::fs::read_to_string("/proc/self/status").ok()?;
    status.split_once("VmRSS:")?.1.split_whitespace().next()?.parse().ok()
}
