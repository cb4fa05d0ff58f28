//! The two copies of a message, and when it counts as sent.
//!
//! A message is sent when one link has taken it. If it had to wait for both, a crowded bus would
//! stop the cluster although the other link is free. That rule has two exceptions:
//!
//! - A link that no longer delivers the peer's messages does not count. A cut cable and a
//!   controller in bus-off take everything, and would let the good link lose its copies.
//! - A busy link gets half a heartbeat interval, unless it has lost its last copy. Otherwise a
//!   lossy link takes messages that the good one then lacks.

use quoring_core::Instant;
use quoring_ports::Sending;

use super::Side;

/// What the links have done with the message for one peer.
#[derive(Clone, Copy)]
pub(super) struct Copies {
    /// The checksum with which the message begins. The node offers the same message until it is
    /// sent, but a seal may offer a hello meanwhile.
    checksum: [u8; 4],
    results: [Sending; 2],
    /// When a busy link loses its copy.
    deadline: Option<Instant>,
}

/// How much a message needs a busy link, after the other one has taken it.
#[derive(Clone, Copy)]
pub(super) enum Need {
    /// It loses its copy.
    None,
    /// It gets this much time.
    Until(Instant),
    /// The other link does not count.
    OnlyWay,
}

impl Copies {
    /// No message is on its way.
    pub(super) const NONE: Self = Self { checksum: [0; 4], results: [Sending::Busy; 2], deadline: None };

    /// Calls `send` for each link that is not done with this message.
    pub(super) fn offer(&mut self, frame: &[u8], mut send: impl FnMut(Side) -> Sending) {
        let checksum = frame.first_chunk().copied().unwrap_or_default();
        if core::mem::replace(&mut self.checksum, checksum) != checksum {
            self.results = Self::NONE.results;
        }
        for (side, result) in Side::BOTH.into_iter().zip(&mut self.results) {
            if *result == Sending::Busy {
                *result = send(side);
            }
        }
    }

    /// Returns the result for the node, and the link that loses its copy.
    pub(super) fn decide(&mut self, now: Instant, need: impl Fn(Side) -> Need) -> (Sending, Option<Side>) {
        let busy = match self.results {
            [Sending::Failed, Sending::Failed] => return self.finish(Sending::Failed, None),
            [Sending::Busy, Sending::Taken] => Side::First,
            [Sending::Taken, Sending::Busy] => Side::Second,
            [Sending::Busy, _] | [_, Sending::Busy] => return (Sending::Busy, None),
            _ => return self.finish(Sending::Taken, None),
        };
        let waits = match need(busy) {
            Need::None => false,
            Need::Until(end) => now < *self.deadline.get_or_insert(end),
            Need::OnlyWay => true,
        };
        if waits { (Sending::Busy, None) } else { self.finish(Sending::Taken, Some(busy)) }
    }

    const fn finish(&mut self, sending: Sending, loser: Option<Side>) -> (Sending, Option<Side>) {
        *self = Self::NONE;
        (sending, loser)
    }
}
