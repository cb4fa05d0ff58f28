//! The ticker tells the core that time has passed.

use quoring_core::wire::{Envelope, Message, TimeoutNow};
use quoring_core::{ClusterId, Duration, Instant, LogIndex, NodeId, Term};

use super::{Core, FrontEnd, Halt};

/// Handles the deadlines up to `now`. `unlisted` is a node whose frames the link has dropped.
pub(crate) fn tick<'a>(front: &mut impl FrontEnd<'a>, now: Instant, unlisted: Option<NodeId>) {
    front.step_core(|raft| {
        if let Some(node) = unlisted {
            report_unlisted(raft, now, node);
        }
        raft.handle_timeout(now);
    });
}

/// Lets a blank core hear a node whose frames the link has dropped. The frame in their place has
/// the id of another cluster, so the core refuses it and only notes its sender.
#[cold]
fn report_unlisted(raft: &mut Core<'_>, now: Instant, node: NodeId) {
    let config = raft.config();
    let cluster = ClusterId(!config.cluster.0);
    let envelope = Envelope { cluster, bootstrap_id: 0, node, instance: 0, crc: config.crc };
    let message = Message::TimeoutNow(TimeoutNow { last: LogIndex::ZERO });
    let mut frame = [0; 24];
    if raft.status().last == LogIndex::ZERO && envelope.encode(config.id, Term::ZERO, &message, &mut frame).is_some() {
        let _ = raft.handle_message(now, &frame);
    }
}

/// The check that the clock does not go back. The node would then miss its deadlines, and keep its
/// lease for too long.
///
/// Each task has its own, because tasks on several threads may overtake each other. That of the
/// ticker alone would not do: it may sleep until a time that never comes.
pub(crate) struct ClockCheck {
    latest: Instant,
}

impl ClockCheck {
    pub(crate) const NEW: Self = Self::since(Instant(0));

    pub(crate) const fn since(latest: Instant) -> Self {
        Self { latest }
    }

    /// Returns the time, and stops the node if it has gone back.
    #[cfg_attr(target_pointer_width = "32", inline(never))]
    pub(crate) fn now<'a>(&mut self, front: &mut impl FrontEnd<'a>) -> Instant {
        let now = front.now();
        if now >= self.latest {
            self.latest = now;
        } else {
            handle_step_back(front, self.latest - now);
        }
        now
    }
}

#[cold]
fn handle_step_back<'a>(front: &mut impl FrontEnd<'a>, step: Duration) {
    // Leases allow for a resolution of half an interval, and a smaller step does no more harm.
    if step.0 >= front.with_core(|raft| raft.config().heartbeat_interval.0 / 2) {
        front.halt(Halt::Clock);
    }
}
