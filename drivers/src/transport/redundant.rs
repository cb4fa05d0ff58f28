//! One link made of two, so that a broken wire does not stop the cluster. See [Redundant
//! links](crate::guide::two_links).
//!
//! Each message is sent on both links, and all that arrives in time is passed on. Raft copes with
//! duplicates, so nothing switches over, no byte is added, and other nodes may have only one link.
//!
//! ```text
//!            .--> first link ---.
//!  node -----|                  |----> peer
//!            '--> second link --'
//! ```
//!
//! `copies.rs` decides when a message counts as sent. `hearing.rs` compares how much the links
//! deliver, and `lag.rs` how late. `watch.rs` reports one that has failed while the other works.

mod copies;
mod hearing;
mod lag;
mod position;
mod watch;

use core::fmt;

use quoring_core::{Config, Duration, Instant, NodeId};
use quoring_ports::{Link, LinkReport, Received, Sending};

use self::copies::{Copies, Patience};
pub use self::watch::LinkStatus;
use self::watch::Watch;
#[cfg(all(feature = "can", feature = "sealed"))]
pub use super::sealed::redundant::{BelowSeal, SealedRedundant};
use crate::clock::Clock;

/// A link that sends on the two links `A` and `B`, and receives from both. It is for a [polled
/// node](crate::plain) or a `PlainWitness`.
///
/// `C` is the clock of the node, and `PEERS` is at least the number of the other nodes. To use a
/// key, put `Sealed` or `SealedRedundant` above this link, and no seal below it.
pub struct Redundant<A, B, C, const PEERS: usize> {
    first: A,
    second: B,
    clock: C,
    /// The link that is asked first for a message.
    turn: Side,
    /// Whether each link has lost its last copy, because it was busy.
    has_lost_copy: [bool; 2],
    /// How long a message waits for a busy link, when the other one has taken it.
    longest_wait: Duration,
    /// The message that is on its way to each peer.
    copies: [Copies; PEERS],
    watch: Watch<PEERS>,
}

/// One of the two links.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
#[cfg_attr(feature = "defmt", derive(defmt::Format))]
pub enum Side {
    /// The link `A`.
    First,
    /// The link `B`.
    Second,
}

/// The reason why two links were not joined.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
#[cfg_attr(feature = "defmt", derive(defmt::Format))]
#[non_exhaustive]
pub enum RedundantError {
    /// The cluster has more than `PEERS` other nodes.
    Peers,
    /// This link has a seal or another trailer. A message is sealed once, above both links.
    Sealed(Side),
    /// This link alone is too slow for the timeouts, so it would fail when it is needed.
    Timeouts(Side),
}

impl Side {
    const BOTH: [Self; 2] = [Self::First, Self::Second];

    const fn other(self) -> Self {
        match self {
            Self::First => Self::Second,
            Self::Second => Self::First,
        }
    }
}

impl<A: Link, B: Link, C: Clock, const PEERS: usize> Redundant<A, B, C, PEERS> {
    /// Joins two links of a node with this configuration. Set its timeouts before.
    ///
    /// # Errors
    /// See [`RedundantError`].
    pub fn new(first: A, second: B, clock: C, config: &Config) -> Result<Self, RedundantError> {
        if config.peers().len() as usize > PEERS {
            return Err(RedundantError::Peers);
        }
        check(&first, Side::First, config)?;
        check(&second, Side::Second, config)?;
        Ok(Self {
            first,
            second,
            clock,
            turn: Side::First,
            has_lost_copy: [false; 2],
            longest_wait: Duration(config.heartbeat_interval.0 / 2),
            copies: [Copies::NONE; PEERS],
            watch: Watch::new(config),
        })
    }

    /// Returns the status of one link.
    pub fn status(&self, side: Side) -> LinkStatus {
        self.watch.status(side, self.clock.now())
    }

    /// Returns the first link, for example to read its counters.
    pub const fn first(&self) -> &A {
        &self.first
    }

    /// Returns the second link.
    pub const fn second(&self) -> &B {
        &self.second
    }

    /// Returns both links, for example to hand them frames. Do not send or receive with them.
    pub const fn links_mut(&mut self) -> (&mut A, &mut B) {
        (&mut self.first, &mut self.second)
    }

    /// Returns the next message from `receive`, which reads one of the links.
    ///
    /// The links take turns, so that one that babbles does not starve the other. Without a message,
    /// both were asked, because a link also sends in this call.
    pub(super) fn try_receive_with(
        &mut self,
        buffer: &mut [u8],
        receive: impl Fn(&mut Self, Side, &mut [u8]) -> Received,
    ) -> Received {
        let now = self.clock.now();
        if self.watch.is_due(now) {
            self.watch.handle_reports(now, [self.first.report(), self.second.report()]);
        }
        let mut deadline = None;
        for side in [self.turn, self.turn.other()] {
            let until = match receive(self, side, buffer) {
                Received::Nothing => continue,
                Received::NothingUntil(until) => until,
                Received::Frame(len) if self.watch.admit(now, side, buffer.get(..len).unwrap_or_default()) => {
                    self.turn = side.other();
                    return Received::Frame(len);
                }
                Received::Frame(_) => now,
            };
            deadline = Some(deadline.map_or(until, |other: Instant| other.min(until)));
        }
        deadline.map_or(Received::Nothing, Received::NothingUntil)
    }
}

fn check(link: &impl Link, side: Side, config: &Config) -> Result<(), RedundantError> {
    if link.trailer() != 0 || link.authenticates() {
        return Err(RedundantError::Sealed(side));
    }
    if link.suits(config) { Ok(()) } else { Err(RedundantError::Timeouts(side)) }
}

impl<A: Link, B: Link, C: Clock, const PEERS: usize> Link for Redundant<A, B, C, PEERS> {
    fn try_send(&mut self, peer: NodeId, message: &[u8]) -> Sending {
        let now = self.clock.now();
        let Some(kept) = self.watch.place(peer).and_then(|place| self.copies.get_mut(place)) else {
            return Sending::Failed;
        };
        // A hello that comes between does not wait, so it needs no state.
        let mut passing = Copies::NONE;
        let is_kept = kept.admit(now, message);
        let copies = if is_kept { kept } else { &mut passing };
        copies.offer(now + self.longest_wait, |side| {
            let sending = match side {
                Side::First => self.first.try_send(peer, message),
                Side::Second => self.second.try_send(peer, message),
            };
            self.has_lost_copy[side as usize] &= sending != Sending::Taken;
            sending
        });
        let (sending, loser) = copies.decide(now, |busy| match self.watch.quiet_link(peer, now) {
            _ if !is_kept => Patience::NotAtAll,
            Some(quiet) if quiet != busy => Patience::UntilTaken,
            None if !self.has_lost_copy[busy as usize] => Patience::UntilDeadline,
            _ => Patience::NotAtAll,
        });
        if let Some(side) = loser {
            self.has_lost_copy[side as usize] = true;
        }
        sending
    }

    fn try_receive(&mut self, buffer: &mut [u8]) -> Received {
        self.try_receive_with(buffer, |links, side, buffer| match side {
            Side::First => links.first.try_receive(buffer),
            Side::Second => links.second.try_receive(buffer),
        })
    }

    fn pipelines(&self) -> bool {
        self.first.pipelines() && self.second.pipelines()
    }

    fn take_unlisted_node(&mut self) -> Option<NodeId> {
        self.first.take_unlisted_node().or_else(|| self.second.take_unlisted_node())
    }

    fn report(&self) -> LinkReport {
        self.watch.report()
    }

    fn delivers_twice(&self) -> bool {
        true
    }
}

impl<A: fmt::Debug, B: fmt::Debug, C, const PEERS: usize> fmt::Debug for Redundant<A, B, C, PEERS> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("Redundant").field(&self.first).field(&self.second).finish()
    }
}

impl fmt::Display for Side {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::First => "the first link",
            Self::Second => "the second link",
        })
    }
}

impl fmt::Display for RedundantError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Peers => f.write_str("the cluster has more other nodes than `PEERS`: raise it"),
            Self::Sealed(side) => write!(f, "{side} has a seal or a trailer: put that above both links"),
            Self::Timeouts(side) => write!(f, "{side} alone is too slow for the timeouts: lengthen them"),
        }
    }
}

impl core::error::Error for RedundantError {}
