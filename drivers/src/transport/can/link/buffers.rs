//! The memory of a transport on CAN.

use core::fmt;

use quoring_ring::Memory;

use super::config::NODES;
use super::peer::CanPeer;

/// How much longer than `FRAME` a message may be, for its seal.
const TRAILER: usize = 16;

/// How much longer than a message its segments are: the length, the first byte, the checksum.
const OVERHEAD: usize = 8;

/// The memory of a [`Can`](crate::transport::can::Can) for `PEERS` other nodes and messages of
/// `FRAME` bytes, as in the node's [`Resources`](crate::Resources). There is space for a seal, too.
///
/// It takes `2 * FRAME` bytes, and up to `3 * FRAME + 640` for each peer. Its initial image is all
/// zero.
pub struct CanBuffers<const FRAME: usize, const PEERS: usize> {
    peers: [CanPeer; PEERS],
    bytes: [[[u8; FRAME]; 3]; PEERS],
    outgoing: [[u8; FRAME]; 2],
}

/// The same memory without its sizes in the type.
pub struct CanParts<'b> {
    pub(super) peers: &'b mut [CanPeer],
    pub(super) bytes: PeerBytes<'b>,
    /// The buffer for the message that leaves.
    pub(super) outgoing: &'b mut [u8],
}

/// The bytes of all peers: for each one the message that arrives, then its outbox.
pub(crate) struct PeerBytes<'b> {
    bytes: &'b mut [u8],
    message_size: usize,
}

impl<const FRAME: usize, const PEERS: usize> CanBuffers<FRAME, PEERS> {
    /// Creates empty memory.
    #[must_use]
    pub const fn new() -> Self {
        const {
            assert!(FRAME >= 96 && FRAME <= 16_384, "FRAME must be from 96 to 16,384");
            assert!(PEERS < NODES as usize, "PEERS must be 7 or less");
            assert!(size_of::<CanPeer>() <= 640, "the size is as documented");
        };
        Self { peers: [const { CanPeer::new() }; PEERS], bytes: [[[0; FRAME]; 3]; PEERS], outgoing: [[0; FRAME]; 2] }
    }

    pub(crate) fn parts(&mut self) -> CanParts<'_> {
        let bytes = PeerBytes { bytes: self.bytes.as_flattened_mut().as_flattened_mut(), message_size: FRAME };
        CanParts { peers: &mut self.peers, bytes, outgoing: self.outgoing.as_flattened_mut() }
    }
}

impl<'b> CanParts<'b> {
    /// Takes all parts from `memory`. The sizes must be such as [`CanBuffers`] accepts.
    pub fn take(message_size: usize, peers: usize, memory: &mut impl Memory<'b>) -> Option<Self> {
        let bytes = memory.take_bytes(3 * message_size * peers);
        let outgoing = memory.take_bytes(2 * message_size);
        let peers = memory.take(peers, || const { CanPeer::new() });
        Some(Self { peers: peers?, bytes: PeerBytes { bytes: bytes?, message_size }, outgoing: outgoing? })
    }
}

impl PeerBytes<'_> {
    /// Returns the size in bytes of the longest message.
    pub(crate) const fn longest(&self) -> usize {
        self.message_size + TRAILER
    }

    pub(crate) fn incoming(&self, peer: usize) -> &[u8] {
        self.bytes.get(self.start(peer)..self.middle(peer)).unwrap_or_default()
    }

    pub(crate) fn incoming_mut(&mut self, peer: usize) -> &mut [u8] {
        let range = self.start(peer)..self.middle(peer);
        self.bytes.get_mut(range).unwrap_or_default()
    }

    #[inline(never)]
    pub(crate) fn outbox(&self, peer: usize) -> &[u8] {
        self.bytes.get(self.middle(peer)..self.start(peer + 1)).unwrap_or_default()
    }

    #[cfg_attr(target_pointer_width = "32", inline(never))]
    pub(crate) fn outbox_mut(&mut self, peer: usize) -> &mut [u8] {
        let range = self.middle(peer)..self.start(peer + 1);
        self.bytes.get_mut(range).unwrap_or_default()
    }

    const fn start(&self, peer: usize) -> usize {
        3 * self.message_size * peer
    }

    const fn middle(&self, peer: usize) -> usize {
        self.start(peer) + self.longest() + OVERHEAD
    }
}

impl<const FRAME: usize, const PEERS: usize> Default for CanBuffers<FRAME, PEERS> {
    fn default() -> Self {
        Self::new()
    }
}

impl<const FRAME: usize, const PEERS: usize> fmt::Debug for CanBuffers<FRAME, PEERS> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("CanBuffers")
    }
}

impl fmt::Debug for CanParts<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("CanParts")
    }
}
