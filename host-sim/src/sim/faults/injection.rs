//! The faults of single nodes, and their descriptions in traces and pictures.

use std::fmt;

use super::MILLISECOND;
use crate::sim::world::Micros;

/// A fault that is injected at a node. `FailLeader`, `PowerLoss`, `ShortLink` and `Rescue` choose
/// their nodes themselves.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Injection {
    /// The node loses power after this many steps.
    Crash { steps: u32, outage: Micros },
    /// The leader loses power.
    FailLeader { outage: Micros },
    /// The node loses power during its next write.
    CrashInWrite { outage: Micros },
    /// All nodes lose power after this many steps of any of them.
    PowerLoss { steps: u32, outage: Micros },
    /// The store hangs for a while.
    StallStore { span: Micros },
    /// The store is slower by this factor until the epoch ends.
    SlowStore { slowness: u64 },
    /// The next operation of the store fails.
    FailStore,
    /// The store hangs until the node loses power, after this time.
    HangStore { span: Micros },
    /// The node loses power, and bits of its chip flip: in the last write, or anywhere.
    FlipBits { tail: bool, outage: Micros },
    /// Each page of the log wears out at its next erase, except for this many.
    WearOut { spared: u16 },
    /// The clock stops for a while.
    StopClock { span: Micros },
    /// The clock changes its rate.
    ChangeClockRate { ppm: i32 },
    /// No task of the node runs for a while.
    Pause { span: Micros },
    /// All nodes are off the link for a while, as in a short circuit of a bus.
    ShortLink { span: Micros },
    /// The node is off the link for a while.
    Unplug { span: Micros },
    /// The control loop temporarily reports the node as unhealthy.
    MakeUnfit { span: Micros },
    /// The leader is told to transfer leadership. If there is none, another node refuses.
    TransferLeadership { to: Option<usize> },
    /// The board is replaced by a blank one with the same id, and a second time after `again`. If
    /// it `moves`, the new board is on the other side of the partition.
    ReplaceBoard { outage: Micros, again: Option<Micros>, moves: bool },
    /// A board that the node had before takes the place of its present one.
    ReturnBoard { outage: Micros },
    /// All nodes lose power, and all but one lose their logs. The cluster is rescued from that one,
    /// with a blank second voter if it `has_partner`.
    Rescue { outage: Micros, has_partner: bool },
    /// The node loses power, and its medium is copied. The medium is rolled back when the copy is
    /// this old.
    BackUpMedium { outage: Micros, age: Micros },
    /// The medium is rolled back to the copy, as soon as it is certain that this will be noticed.
    /// The simulator tries this many times.
    RollBackMedium { tries: u32 },
    /// The node loses power, and restarts with other voters in its configuration.
    ChangeVoters { outage: Micros },
    /// A second board starts with the id of the node, as soon as the node has a leader. The
    /// simulator tries this many times.
    AddDuplicateId { tries: u32 },
    /// The next command resets every node that applies it, until the firmware is corrected.
    FaultingCommand { span: Micros },
    /// For a while, the node or `all` nodes reset within `uptime` after each start.
    ResetLoop { uptime: Micros, span: Micros, all: bool },
    /// The node is down for a while. Then the longest message takes `frame_time` to reach it.
    SlowLink { frame_time: Micros, span: Micros },
}

impl Injection {
    /// Whether the fault is scheduled long in advance, and waits if its time is between two storms.
    pub(crate) const fn needs_storm(self) -> bool {
        matches!(self, Self::ReplaceBoard { .. } | Self::ReturnBoard { .. } | Self::Rescue { .. })
            || matches!(self, Self::RollBackMedium { .. } | Self::AddDuplicateId { .. })
    }

    /// Whether the fault does not apply to a witness, which has no clock and no log.
    pub(crate) const fn spares_witness(self) -> bool {
        matches!(self, Self::StopClock { .. } | Self::ChangeClockRate { .. } | Self::TransferLeadership { .. })
            || matches!(self, Self::BackUpMedium { .. } | Self::RollBackMedium { .. })
            || matches!(self, Self::ChangeVoters { .. } | Self::AddDuplicateId { .. } | Self::WearOut { .. })
    }
}

impl fmt::Display for Injection {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let time =
            |time| if time < MILLISECOND { format!("{time} us") } else { format!("{:.1} ms", time as f64 / 1e3) };
        let loss = |outage, rest: &str| format!("power loss for {}{rest}", time(outage));
        let later_loss = |when: &str, outage| format!("power loss {when}, for {}", time(outage));
        f.write_str(&match *self {
            Self::Crash { steps: 0, outage } => loss(outage, ""),
            Self::Crash { steps, outage } => later_loss(&format!("after {steps} steps"), outage),
            Self::FailLeader { outage } => later_loss("of the leader", outage),
            Self::CrashInWrite { outage } => later_loss("during the next write", outage),
            Self::PowerLoss { steps, outage } => later_loss(&format!("of all nodes after {steps} steps"), outage),
            Self::StallStore { span } => format!("the store hangs for {}", time(span)),
            Self::SlowStore { slowness } => format!("the store is {slowness} times slower"),
            Self::FailStore => "the next operation of the store fails".into(),
            Self::HangStore { span } => format!("the store hangs until a power loss after {}", time(span)),
            Self::FlipBits { tail: true, outage } => loss(outage, ", and flipped bits in the last write"),
            Self::FlipBits { tail: false, outage } => loss(outage, ", and flipped bits in the log"),
            Self::WearOut { spared } => format!("all but {spared} pages of the log begin to wear out"),
            Self::StopClock { span } => format!("the clock stops for {}", time(span)),
            Self::ChangeClockRate { ppm } => format!("the clock runs {ppm:+} ppm fast"),
            Self::Pause { span } => format!("no task runs for {}", time(span)),
            Self::TransferLeadership { to: Some(to) } => format!("request to transfer leadership to node {to}"),
            Self::TransferLeadership { to: None } => "request to transfer leadership".into(),
            Self::ReplaceBoard { outage, .. } => format!("the board is replaced by a blank one in {}", time(outage)),
            Self::ReturnBoard { outage } => format!("an old board is put back in {}", time(outage)),
            Self::Rescue { outage, .. } => format!("all nodes are off for {}, for a rescue", time(outage)),
            Self::BackUpMedium { outage, .. } => loss(outage, ", and a copy of the medium"),
            Self::RollBackMedium { .. } => "the medium is rolled back to its copy".into(),
            Self::ChangeVoters { outage } => loss(outage, ", then other voters in the configuration"),
            Self::AddDuplicateId { .. } => "a second board starts with the same id".into(),
            Self::FaultingCommand { span } => format!("the next command resets all nodes for {}", time(span)),
            Self::ResetLoop { span, all: true, .. } => format!("all nodes reset again and again for {}", time(span)),
            Self::ResetLoop { span, all: false, .. } => format!("the node resets again and again for {}", time(span)),
            Self::ShortLink { span } => format!("all nodes are off the link for {}", time(span)),
            Self::Unplug { span } => format!("off the link for {}", time(span)),
            Self::MakeUnfit { span } => format!("not fit for {}", time(span)),
            Self::SlowLink { span, .. } => format!("power loss, then a slow link for {}", time(span)),
        })
    }
}
