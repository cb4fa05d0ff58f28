//! Rolling migration from `transport::fragment` to this transport.

use core::fmt;
use core::future::pending;

use embassy_sync::blocking_mutex::raw::RawMutex;
use embedded_can::Id;
use quoring_core::NodeId;
use quoring_ports::LinkReport;

use super::link::CanLink;
use super::link::config;
use super::link::outbox::Payload;
use super::link::receive::Delivery;
use super::{Can, CanError, CanFrame, CanPort};
use crate::clock::Clock;
use crate::transport::fragment::{self, Assemblies, Fragments};
use crate::transport::{Transport, after, fill};

/// After how many heartbeat intervals a peer that has sent a fragment must respond to a hello.
/// Otherwise it has the earlier firmware again.
const HELLO_TIMEOUT: u8 = 2;

/// A function that returns the identifier of fragments from one node to another.
type FragmentId = fn(from: NodeId, to: NodeId) -> Id;

/// A transport that uses [`Can`] with peers that have it, and [`Fragments`] with the others. With
/// it, a running cluster can change from one to the other node by node, and back.
///
/// `FRAGMENT`, `FRAME` and `NODES` are those of the earlier firmware.
///
/// Choose 32 identifiers that the fragments do not use. In each step, restart one node at a time,
/// and wait until it has caught up. To go back, reverse the order.
///
/// 1. Install this transport on all nodes, with the earlier identifiers and a filter for both
///    kinds. If the fragments are sealed, keep `Sealed` on top.
/// 2. Install `Can` alone, or `SealedCan`.
pub struct CanWithFragments<'b, M: RawMutex, P, C, const FRAGMENT: usize, const FRAME: usize, const NODES: usize> {
    can: &'b Can<'b, M, P, C>,
    id: FragmentId,
    fragments: Fragments<'b, M, FragmentLink<'b, M, P, C>, FRAGMENT, FRAME, NODES>,
}

/// The link below [`Fragments`]. It only sends.
struct FragmentLink<'b, M: RawMutex, P, C> {
    can: &'b Can<'b, M, P, C>,
    own: NodeId,
    id: FragmentId,
}

impl<'b, M: RawMutex, P: CanPort, C: Clock, const FRAGMENT: usize, const FRAME: usize, const NODES: usize>
    CanWithFragments<'b, M, P, C, FRAGMENT, FRAME, NODES>
{
    /// Creates the transport. `id(from, to)` returns the identifier with which the earlier firmware
    /// sends from one node to another. None of them may be among the 32 of `can`, and the filter of
    /// the controller must accept both.
    pub fn new(
        can: &'b Can<'b, M, P, C>,
        id: fn(NodeId, NodeId) -> Id,
        assemblies: &'b mut Assemblies<FRAME, NODES>,
    ) -> Self {
        const { assert!(FRAGMENT <= 64, "FRAGMENT must be 64 or less") };
        can.with(|pump, _| pump.link.expect_full_messages());
        let (own, crc) = can.with(|pump, _| (pump.link.own, pump.link.sums.crc));
        Self { can, id, fragments: Fragments::new(own, FragmentLink { can, own, id }, assemblies).with_crc(crc) }
    }

    /// Returns the new transport. Its status tells which peers have it, too.
    pub const fn can(&self) -> &Can<'b, M, P, C> {
        self.can
    }

    /// Handles a frame that may be a fragment. Returns the length of the message that it completes.
    fn handle(&self, link: &mut CanLink<'_>, frame: &CanFrame, to: &mut Delivery<'_>) -> Option<usize> {
        let own = link.own;
        let end = after(to.now, HELLO_TIMEOUT, link.heartbeat);
        let is_sender = |id| NodeId::new(id).is_some_and(|from| (self.id)(from, own) == frame.id());
        let peer = link.peers.iter_mut().find(|peer| is_sender(peer.id))?;
        if peer.is_present(to.now) && peer.absent_at.is_none_or(|absent_at| absent_at > end) {
            // Not at once: the fragment may be older than the peer's hello.
            let asked = peer.bit;
            peer.absent_at = Some(end);
            link.schedule_hello(0, asked);
        }
        self.fragments.handle(frame.data(), to.buffer)
    }
}

impl<M: RawMutex, P: CanPort, C: Clock, const FRAGMENT: usize, const FRAME: usize, const NODES: usize> Transport
    for CanWithFragments<'_, M, P, C, FRAGMENT, FRAME, NODES>
{
    type Error = fragment::Error<CanError>;

    async fn send(&self, peer: NodeId, message: &[u8]) -> Result<(), Self::Error> {
        let is_updated =
            self.can.with(|pump, now| pump.link.index(peer.get()).is_some_and(|index| pump.link.reaches(now, index)));
        if is_updated {
            self.can.send(peer, message).await.map_err(fragment::Error::Link)
        } else {
            self.fragments.send(peer, message).await
        }
    }

    fn report(&self) -> LinkReport {
        self.can.report()
    }

    async fn receive(&self, buffer: &mut [u8]) -> Result<usize, Self::Error> {
        Ok(self.can.run(buffer, |_| None, |link, frame, to| self.handle(link, frame, to)).await)
    }
}

impl<M: RawMutex, P: CanPort, C: Clock> Transport for FragmentLink<'_, M, P, C> {
    type Error = CanError;

    async fn send(&self, peer: NodeId, fragment: &[u8]) -> Result<(), CanError> {
        let ((id, is_extended), mut bytes) = (config::raw((self.id)(self.own, peer)), [0; 5 + 64]);
        let head = id.to_le_bytes().into_iter().chain([is_extended.into()]);
        let len = fill(&mut bytes, &mut head.chain(fragment.iter().copied()));
        self.can.push(peer, Payload::Fragment, bytes.get(..len).unwrap_or_default()).await
    }

    async fn receive(&self, _: &mut [u8]) -> Result<usize, CanError> {
        pending().await
    }
}

impl<M: RawMutex, P, C, const FRAGMENT: usize, const FRAME: usize, const NODES: usize> fmt::Debug
    for CanWithFragments<'_, M, P, C, FRAGMENT, FRAME, NODES>
{
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("CanWithFragments").field("fragments", &self.fragments).finish_non_exhaustive()
    }
}
