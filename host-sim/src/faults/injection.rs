//! The faults of single nodes, and their descriptions in traces and pictures.

use std::fmt;

use super::MILLISECOND;
use crate::world::Micros;

/// A fault that is injected at a certain time.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Injection {
    /// The node loses power after this many steps.
    Crash { node: usize, steps: u32, outage: Micros },
    /// The leader loses power.
    FailLeader { outage: Micros },
    /// The node loses power during its next write.
    CrashInWrite { node: usize, outage: Micros },
    /// All nodes lose power after this many steps of any of them.
    PowerLoss { steps: u32, outage: Micros },
    /// The store hangs for a while.
    StallStore { node: usize, span: Micros },
    /// The store is slower by this factor until the epoch ends.
    SlowStore { node: usize, slowness: u64 },
    /// The next operation of the store fails.
    FailStore { node: usize },
    /// The store hangs until the node loses power, after this time.
    HangStore { node: usize, span: Micros },
    /// The node loses power, and bits of its chip flip: in the last write, or anywhere.
    FlipBits { node: usize, tail: bool, outage: Micros },
    /// The clock stops for a while.
    StopClock { node: usize, span: Micros },
    /// The clock changes its rate.
    ChangeClockRate { node: usize, ppm: i32 },
    /// No task of the node runs for a while.
    Pause { node: usize, span: Micros },
    /// The leader is told to transfer leadership. If there is none, another node refuses.
    TransferLeadership { node: usize, to: Option<usize> },
    /// The board is replaced by a blank one with the same id, and a second time after `again`. If
    /// it `moves`, the new board is on the other side of the partition.
    ReplaceBoard { node: usize, outage: Micros, again: Option<Micros>, moves: bool },
    /// The node loses power, and its medium is copied. The medium is rolled back when the copy is
    /// this old.
    BackUpMedium { node: usize, outage: Micros, age: Micros },
    /// The medium is rolled back to the copy, as soon as it is certain that this will be noticed.
    /// The simulator tries this many times.
    RollBackMedium { node: usize, tries: u32 },
    /// The node loses power, and restarts with other voters in its configuration.
    ChangeVoters { node: usize, outage: Micros },
    /// A second board starts with the id of the node, as soon as the node has a leader. The
    /// simulator tries this many times.
    AddDuplicateId { node: usize, tries: u32 },
}

impl Injection {
    /// Returns the node that the fault is injected at. Some faults are injected at the whole
    /// cluster.
    pub(crate) const fn node(&self) -> Option<usize> {
        match *self {
            Self::FailLeader { .. } | Self::PowerLoss { .. } => None,
            Self::Crash { node, .. }
            | Self::CrashInWrite { node, .. }
            | Self::StallStore { node, .. }
            | Self::SlowStore { node, .. }
            | Self::FailStore { node }
            | Self::HangStore { node, .. }
            | Self::FlipBits { node, .. }
            | Self::StopClock { node, .. }
            | Self::ChangeClockRate { node, .. }
            | Self::Pause { node, .. }
            | Self::TransferLeadership { node, .. }
            | Self::ReplaceBoard { node, .. }
            | Self::BackUpMedium { node, .. }
            | Self::RollBackMedium { node, .. }
            | Self::ChangeVoters { node, .. }
            | Self::AddDuplicateId { node, .. } => Some(node),
        }
    }
}

impl fmt::Display for Injection {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&match *self {
            Self::Crash { steps: 0, outage, .. } => format!("power loss for {}", readable(outage)),
            Self::Crash { steps, outage, .. } => format!("power loss after {steps} steps, for {}", readable(outage)),
            Self::FailLeader { outage } => format!("power loss of the leader, for {}", readable(outage)),
            Self::CrashInWrite { outage, .. } => format!("power loss during the next write, for {}", readable(outage)),
            Self::PowerLoss { steps, outage } => {
                format!("power loss of all nodes after {steps} steps, for {}", readable(outage))
            }
            Self::StallStore { span, .. } => format!("the store hangs for {}", readable(span)),
            Self::SlowStore { slowness, .. } => format!("the store is {slowness} times slower"),
            Self::FailStore { .. } => String::from("the next operation of the store fails"),
            Self::HangStore { span, .. } => format!("the store hangs until a power loss after {}", readable(span)),
            Self::FlipBits { tail, outage, .. } => {
                let place = if tail { "the last write" } else { "the log" };
                format!("power loss for {}, and flipped bits in {place}", readable(outage))
            }
            Self::StopClock { span, .. } => format!("the clock stops for {}", readable(span)),
            Self::ChangeClockRate { ppm, .. } => format!("the clock runs {ppm:+} ppm fast"),
            Self::Pause { span, .. } => format!("no task runs for {}", readable(span)),
            Self::TransferLeadership { to: Some(to), .. } => format!("request to transfer leadership to node {to}"),
            Self::TransferLeadership { to: None, .. } => String::from("request to transfer leadership"),
            Self::ReplaceBoard { outage, .. } => {
                format!("the board is replaced by a blank one in {}", readable(outage))
            }
            Self::BackUpMedium { outage, .. } => {
                format!("power loss for {}, and a copy of the medium", readable(outage))
            }
            Self::RollBackMedium { .. } => String::from("the medium is rolled back to its copy"),
            Self::ChangeVoters { outage, .. } => {
                format!("power loss for {}, then other voters in the configuration", readable(outage))
            }
            Self::AddDuplicateId { .. } => String::from("a second board starts with the same id"),
        })
    }
}

fn readable(micros: Micros) -> String {
    if micros < MILLISECOND { format!("{micros} us") } else { format!("{:.1} ms", micros as f64 / 1e3) }
}
