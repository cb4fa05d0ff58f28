//! The two copies of a message, and when it counts as sent.
//!
//! A message is sent when one link has taken it. If it had to wait for both, a crowded bus would
//! stop the cluster although the other link is free. That rule has two exceptions:
//!
//! - A link that no longer delivers the peer's messages does not count. A cut cable and a
//!   controller in bus-off accept everything, and would let the good link lose its copies.
//! - A busy link gets half a heartbeat interval, unless it has lost its last copy. Otherwise a
//!   lossy link takes messages that the good one then lacks.

use quoring_core::Instant;
use quoring_ports::Sending;

use super::Side;

/// A deadline in the past. An `Option` would need 8 more bytes for each peer.
const NO_DEADLINE: Instant = Instant(0);

/// What the links have done with the message for one peer.
#[derive(Clone, Copy)]
pub(super) struct Copies {
    /// The checksum with which the message starts.
    checksum: [u8; 4],
    results: [Sending; 2],
    /// When a busy link may lose its copy; [`NO_DEADLINE`] until the other link is done with it.
    deadline: Instant,
}

/// How long a message waits for a busy link, after the other one has taken it.
#[derive(Clone, Copy)]
pub(super) enum Patience {
    NotAtAll,
    UntilDeadline,
    /// The other link does not count.
    UntilTaken,
}

impl Copies {
    /// No message is in flight.
    pub(super) const NONE: Self = Self { checksum: [0; 4], results: [Sending::Busy; 2], deadline: NO_DEADLINE };

    /// Makes this the message of the peer, unless another one still waits. The node offers a
    /// message until it is sent, but a seal may offer a hello meanwhile.
    pub(super) fn admit(&mut self, now: Instant, message: &[u8]) -> bool {
        let checksum = message.first_chunk().copied().unwrap_or_default();
        if checksum != self.checksum && now >= self.deadline {
            *self = Self { checksum, ..Self::NONE };
        }
        checksum == self.checksum
    }

    /// Calls `send` for each link that is not done with the message.
    pub(super) fn offer(&mut self, deadline: Instant, mut send: impl FnMut(Side) -> Sending) {
        for (side, result) in Side::BOTH.into_iter().zip(&mut self.results) {
            if *result == Sending::Busy {
                *result = send(side);
            }
            if *result != Sending::Busy && self.deadline == NO_DEADLINE {
                self.deadline = deadline;
            }
        }
    }

    /// Returns the result for the node, and the link that loses its copy.
    pub(super) fn decide(&mut self, now: Instant, wait_for: impl Fn(Side) -> Patience) -> (Sending, Option<Side>) {
        let busy = match self.results {
            [Sending::Failed, Sending::Failed] => return self.finish(Sending::Failed, None),
            [Sending::Busy, Sending::Taken] => Side::First,
            [Sending::Taken, Sending::Busy] => Side::Second,
            [Sending::Busy, _] | [_, Sending::Busy] => return (Sending::Busy, None),
            _ => return self.finish(Sending::Taken, None),
        };
        let waits = match wait_for(busy) {
            Patience::NotAtAll => false,
            Patience::UntilDeadline => now < self.deadline,
            Patience::UntilTaken => true,
        };
        if waits { (Sending::Busy, None) } else { self.finish(Sending::Taken, Some(busy)) }
    }

    const fn finish(&mut self, sending: Sending, loser: Option<Side>) -> (Sending, Option<Side>) {
        *self = Self::NONE;
        (sending, loser)
    }
}
