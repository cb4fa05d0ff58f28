//! Rolling migration between unauthenticated and authenticated links.

use core::fmt;

use embassy_sync::blocking_mutex::raw::RawMutex;
use quoring_core::NodeId;
use quoring_core::wire::Envelope;
use quoring_ports::LinkReport;
use quoring_ring::ALIGN;

use super::hello::{HELLO, Hello};
use super::{Cipher, SEAL, Sealed, SipMac};
use crate::{Clock, Transport};

/// A transport that accepts unsealed and sealed messages, so that a running cluster can change to
/// [`Sealed`] node by node. **It protects against nothing.**
///
/// It takes three versions of the firmware. Install each on all nodes and the witness before the
/// next, and keep the cluster id, because the log belongs to it. To go back, reverse the order.
///
/// 1. Install `Mixed::sending_plain(sealed)`. Add 16 bytes to `FRAME`, in `Resources` and in the
///    link. If the link cannot carry more, all commands must be 16 bytes below the old limit,
///    including those still in the log.
/// 2. Install `Mixed::sending_sealed(sealed)`. After each node, look at `sealed().counts()` on all
///    nodes. If `unknown_key` grows, correct the key before you continue.
/// 3. Install `sealed` itself. **Only now is the link protected.** On IP or radio, the earlier
///    steps need [`Config::trusts_network`](crate::Config::trusts_network).
pub struct Mixed<M: RawMutex, T, C, const PEERS: usize, K = SipMac> {
    sealed: Sealed<M, T, C, PEERS, K>,
    sends_sealed: bool,
}

impl<M: RawMutex, T, C, const PEERS: usize, K> Mixed<M, T, C, PEERS, K> {
    /// Creates the transport of the first step. Its peers may still have unauthenticated links.
    pub const fn sending_plain(sealed: Sealed<M, T, C, PEERS, K>) -> Self {
        Self { sealed, sends_sealed: false }
    }

    /// Creates the transport of the second step. Its peers may already have authenticated links.
    pub const fn sending_sealed(sealed: Sealed<M, T, C, PEERS, K>) -> Self {
        Self { sealed, sends_sealed: true }
    }

    /// Returns the transport for sealed messages, with its counters and its link.
    pub const fn sealed(&self) -> &Sealed<M, T, C, PEERS, K> {
        &self.sealed
    }

    /// Returns whether a message is neither sealed nor a hello. An attempt to open it would not
    /// tell: a cipher that encrypts destroys an unsealed message.
    fn is_plain(&self, message: &[u8]) -> bool {
        if message.len() <= HELLO {
            return message.first_chunk().and_then(Hello::decode).is_none();
        }
        // A seal makes a message longer than its header says.
        Envelope::for_receiver(self.sealed.cluster, self.sealed.crc, message)
            .is_some_and(|envelope| envelope.decode(message).is_ok())
    }
}

impl<M: RawMutex, T: Transport, C: Clock, const PEERS: usize, K: Cipher> Transport for Mixed<M, T, C, PEERS, K> {
    type Error = T::Error;

    // Buffers grow by a multiple of 16 bytes for the seal. Messages must not use the rest, because
    // peers with unauthenticated links still have the smaller buffers.
    const TRAILER: usize = T::TRAILER + SEAL.next_multiple_of(ALIGN);

    const NEEDS_KEY: bool = T::NEEDS_KEY;

    fn seal(&self, peer: NodeId, buffer: &mut [u8], len: usize) -> Option<usize> {
        if self.sends_sealed { self.sealed.seal(peer, buffer, len) } else { self.sealed.link.seal(peer, buffer, len) }
    }

    fn needs_incarnation(&self) -> bool {
        self.sealed.needs_incarnation()
    }

    fn set_incarnation(&self, incarnation: u32) {
        self.sealed.set_incarnation(incarnation);
    }

    fn send(&self, peer: NodeId, message: &[u8]) -> impl Future<Output = Result<(), T::Error>> {
        self.sealed.send(peer, message)
    }

    fn take_unlisted_node(&self) -> Option<NodeId> {
        self.sealed.take_unlisted_node()
    }

    fn report(&self) -> LinkReport {
        // It takes messages without a key, so those are no fault.
        self.sealed.link().report()
    }

    fn pipelines(&self) -> bool {
        self.sealed.pipelines()
    }

    fn receive(&self, buffer: &mut [u8]) -> impl Future<Output = Result<usize, T::Error>> {
        self.sealed.receive_or_pass(buffer, |message| self.is_plain(message))
    }
}

impl<M: RawMutex, T, C, const PEERS: usize, K> fmt::Debug for Mixed<M, T, C, PEERS, K> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Mixed").field("sealed", &self.sealed).field("sends_sealed", &self.sends_sealed).finish()
    }
}
