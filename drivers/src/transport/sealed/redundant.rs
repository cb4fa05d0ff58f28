//! Authenticated messages on two links, with short tags on those that are CAN.

use core::fmt;
use core::mem::MaybeUninit;

use embassy_sync::blocking_mutex::raw::RawMutex;
use quoring_core::{Config, NodeId};
use quoring_ports::{Link, LinkReport, Received, Sending};

use super::can::{Mac, tag_of};
use super::{SEAL, SealError, Sealed, SipMac, check};
use crate::Clock;
use crate::transport::can::{Can, CanPort, TagOf};
use crate::transport::redundant::{Redundant, Side};

/// The equivalent of [`SealedCan`](crate::transport::can::SealedCan) for the two links of a
/// [`Redundant`]. Nodes with one bus and `SealedCan` can be in the same cluster.
///
/// Each bus has its own limit on wrong tags, so that noise on one does not slow the other. A guess
/// is thus right twice as often as with one bus.
pub struct SealedRedundant<M: RawMutex, L, C, const PEERS: usize, K = SipMac> {
    sealed: Sealed<M, L, C, PEERS, K>,
}

/// A link below a [`SealedRedundant`]. For one of your own, write `impl BelowSeal for MyLink {}`:
/// it then carries the whole seal.
pub trait BelowSeal: Link {
    /// Makes short forms carry tags.
    #[doc(hidden)]
    fn use_short_tags(&mut self) {}

    /// Receives as [`Link::try_receive`] does. `tag_of` returns the tag that a message must have.
    #[doc(hidden)]
    fn try_receive_tagged(&mut self, buffer: &mut [u8], tag_of: TagOf<'_>) -> Received {
        let _ = tag_of;
        self.try_receive(buffer)
    }
}

impl<M: RawMutex, P: CanPort, C: Clock> BelowSeal for Can<'_, M, P, C> {
    fn use_short_tags(&mut self) {
        self.use_tags();
    }

    fn try_receive_tagged(&mut self, buffer: &mut [u8], tag_of: TagOf<'_>) -> Received {
        self.try_receive_with(buffer, tag_of)
    }
}

#[cfg(feature = "serial")]
impl<P: crate::transport::half_duplex::SerialPort, C: Clock> BelowSeal
    for crate::transport::half_duplex::HalfDuplexLink<'_, P, C>
{
}

impl<A: BelowSeal, B: BelowSeal, C: Clock, const PEERS: usize> BelowSeal for Redundant<A, B, C, PEERS> {
    fn use_short_tags(&mut self) {
        let (first, second) = self.links_mut();
        first.use_short_tags();
        second.use_short_tags();
    }

    fn try_receive_tagged(&mut self, buffer: &mut [u8], tag_of: TagOf<'_>) -> Received {
        self.try_receive_with(buffer, |links, side, buffer| match side {
            Side::First => links.links_mut().0.try_receive_tagged(buffer, tag_of),
            Side::Second => links.links_mut().1.try_receive_tagged(buffer, tag_of),
        })
    }
}

impl<M: RawMutex, L: BelowSeal, C: Clock, const PEERS: usize, K: Mac> SealedRedundant<M, L, C, PEERS, K> {
    /// Creates the link, as [`Sealed::new`] does.
    ///
    /// # Errors
    /// See [`SealError`].
    pub fn new(mut links: L, clock: C, config: &Config, mac: K, key: [u8; 16]) -> Result<Self, SealError> {
        links.use_short_tags();
        Sealed::new(links, clock, config, mac, key).map(|sealed| Self { sealed })
    }

    /// Creates the link in its place in the memory of the C library.
    #[doc(hidden)]
    pub fn new_in<'p>(
        place: &'p mut MaybeUninit<Self>,
        mut links: L,
        clock: C,
        config: &Config,
        mac: K,
        key: [u8; 16],
    ) -> Result<&'p mut Self, SealError> {
        let key = check(PEERS, &clock, config, &mac, &key)?;
        links.use_short_tags();
        Ok(place.write(Self { sealed: Sealed::checked(links, clock, config, mac, key) }))
    }

    /// Returns the keys and their counters, and through [`Sealed::link`] the two links.
    pub const fn sealed(&self) -> &Sealed<M, L, C, PEERS, K> {
        &self.sealed
    }
}

impl<M: RawMutex, L: BelowSeal, C: Clock, const PEERS: usize, K: Mac> Link for SealedRedundant<M, L, C, PEERS, K> {
    fn try_send(&mut self, peer: NodeId, message: &[u8]) -> Sending {
        self.sealed.try_send(peer, message)
    }

    fn try_receive(&mut self, buffer: &mut [u8]) -> Received {
        self.sealed.try_receive_with(buffer, |Sealed { link, state, cipher, .. }, buffer| {
            link.try_receive_tagged(buffer, &|message| tag_of(state, cipher, message))
        })
    }

    fn trailer(&self) -> usize {
        SEAL
    }

    fn authenticates(&self) -> bool {
        true
    }

    fn seal(&mut self, peer: NodeId, buffer: &mut [u8], len: usize) -> Option<usize> {
        self.sealed.seal(peer, buffer, len)
    }

    fn needs_incarnation(&self) -> bool {
        self.sealed.needs_incarnation()
    }

    fn set_incarnation(&mut self, incarnation: u32) {
        self.sealed.set_incarnation(incarnation);
    }

    fn pipelines(&self) -> bool {
        self.sealed.pipelines()
    }

    fn take_unlisted_node(&mut self) -> Option<NodeId> {
        self.sealed.take_unlisted_node()
    }

    fn report(&self) -> LinkReport {
        self.sealed.report()
    }
}

impl<M: RawMutex, L, C, const PEERS: usize, K> fmt::Debug for SealedRedundant<M, L, C, PEERS, K> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("SealedRedundant").field(&self.sealed).finish()
    }
}
