//! A transport over UDP sockets of `embassy-net`.

mod peers;

use core::cell::Cell;
use core::fmt;

use embassy_futures::yield_now;
use embassy_net::udp::{BindError, PacketMetadata, UdpSocket};
use embassy_net::{IpEndpoint, Stack};
use quoring_core::NodeId;
use smoltcp::config::IFACE_NEIGHBOR_CACHE_COUNT;

use self::peers::Peers;
use super::Transport;

/// The memory of a transport to `PEERS` peers: `1 + PEERS` queues of up to `DEPTH` messages of up
/// to `FRAME` bytes.
///
/// Its initial image is not all zero. Use a `StaticCell` and initialize it at the start, so that it
/// goes into `.bss`.
#[derive(Debug)]
pub struct Buffers<const FRAME: usize, const DEPTH: usize, const PEERS: usize> {
    incoming: PacketQueue<FRAME, DEPTH>,
    outgoing: [PacketQueue<FRAME, DEPTH>; PEERS],
}

#[derive(Debug)]
struct PacketQueue<const FRAME: usize, const DEPTH: usize> {
    packets: [PacketMetadata; DEPTH],
    bytes: [[u8; FRAME]; DEPTH],
}

/// A transport over UDP to `PEERS` peers. It must run on the executor that runs the stack. It works
/// together with nodes that use `transport::udp`.
///
/// Each message is one datagram, so messages must be smaller than the MTU of the path: on Ethernet
/// up to 1472 bytes with IPv4, and 1452 with IPv6. The stack drops longer ones. So with IPv6, give
/// all nodes messages of 1440 bytes at most, also those on hosts.
///
/// Messages from unknown addresses are received too. The node checks the cluster, sender and
/// checksum in the message itself.
///
/// A message that finds the queue to its peer full waits for 20 ms at most; then it is dropped.
///
/// It is not `Send`, because the stack is not. Put the node's memory into a `StaticCell`, not into
/// a `ConstStaticCell`.
///
/// # Keep-alives
/// A peer that has sent nothing for 15 s gets a datagram of one byte at UDP port 9 (discard), and
/// then one every 15 s. That keeps the peers in the neighbor cache, so that an election does not
/// wait for ARP. The peer's node never sees the datagram. A firewall must let it in, and let the
/// ICMP response "port unreachable" out.
///
/// # More than eight peers
/// The stack (smoltcp) caches the hardware addresses of 8 hosts. If there are more peers on one
/// segment, enlarge the cache: build with `SMOLTCP_IFACE_NEIGHBOR_CACHE_COUNT=16` in the
/// environment, or with the feature `iface-neighbor-cache-count-16` of smoltcp. Count the other
/// hosts too that the firmware sends to. If the cache is too small for the peers alone, the code
/// does not compile.
pub struct EmbassyUdp<'d, const PEERS: usize> {
    incoming: UdpSocket<'d>,
    peers: Peers<'d, PEERS>,
    dropped: Cell<u32>,
}

/// The reason why a message was not sent. Receiving does not fail.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
#[cfg_attr(feature = "defmt", derive(defmt::Format))]
#[non_exhaustive]
pub enum Error {
    /// This node is not one of the peers.
    UnknownPeer(NodeId),
    /// The message has this many bytes and does not fit into a queue. Increase `FRAME` of the
    /// [`Buffers`]. Or it is for an IPv6 address and has more than 1452 bytes, which only a link
    /// with larger packets than Ethernet carries: reduce the message size of the node.
    TooLarge(usize),
    /// The address or the port of the peer is zero. Set it with [`EmbassyUdp::set_peer`].
    NoRoute,
    /// The queue to the peer was full for too long. The peer is dead, the link is down or slow, or
    /// the stack does not run.
    Busy,
}

impl<const FRAME: usize, const DEPTH: usize, const PEERS: usize> Buffers<FRAME, DEPTH, PEERS> {
    /// Creates empty queues.
    #[must_use]
    pub const fn new() -> Self {
        const { assert!(DEPTH > 0, "DEPTH must be above 0") };
        Self { incoming: PacketQueue::EMPTY, outgoing: [const { PacketQueue::EMPTY }; PEERS] }
    }
}

impl<const FRAME: usize, const DEPTH: usize, const PEERS: usize> Default for Buffers<FRAME, DEPTH, PEERS> {
    fn default() -> Self {
        Self::new()
    }
}

impl<const FRAME: usize, const DEPTH: usize> PacketQueue<FRAME, DEPTH> {
    const EMPTY: Self = Self { packets: [PacketMetadata::EMPTY; DEPTH], bytes: [[0; FRAME]; DEPTH] };
}

impl<'d, const PEERS: usize> EmbassyUdp<'d, PEERS> {
    /// Creates a transport that receives at `port`. It takes `1 + PEERS` sockets from the resources
    /// of the stack.
    ///
    /// # Errors
    /// The port cannot be used.
    pub fn new<const FRAME: usize, const DEPTH: usize>(
        stack: Stack<'d>,
        port: u16,
        peers: [(NodeId, IpEndpoint); PEERS],
        buffers: &'d mut Buffers<FRAME, DEPTH, PEERS>,
    ) -> Result<Self, BindError> {
        const {
            assert!(
                PEERS <= IFACE_NEIGHBOR_CACHE_COUNT,
                "the neighbor cache of smoltcp is too small for all peers: build with SMOLTCP_IFACE_NEIGHBOR_CACHE_COUNT=16, or 32, in the environment"
            );
        };
        let PacketQueue { packets, bytes } = &mut buffers.incoming;
        let mut incoming = UdpSocket::new(stack, packets, bytes.as_flattened_mut(), &mut [], &mut []);
        incoming.bind(port)?;
        let mut outgoing = buffers.outgoing.each_mut().map(|PacketQueue { packets, bytes }| {
            UdpSocket::new(stack, &mut [], &mut [], packets, bytes.as_flattened_mut())
        });
        for socket in &mut outgoing {
            // Any port, because this socket receives nothing.
            socket.bind(0)?;
        }
        Ok(Self { incoming, peers: Peers::new(peers, outgoing), dropped: Cell::new(0) })
    }

    /// Sets the address of `peer`. A running node sends its next message there.
    ///
    /// # Errors
    /// [`Error::UnknownPeer`].
    pub fn set_peer(&self, peer: NodeId, address: IpEndpoint) -> Result<(), Error> {
        self.peers.set_address(peer, address)
    }

    /// Returns how many messages were dropped because they were longer than the receiver's buffer.
    /// The counter wraps.
    pub fn dropped(&self) -> u32 {
        self.dropped.get()
    }
}

impl<const PEERS: usize> Transport for EmbassyUdp<'_, PEERS> {
    type Error = Error;

    // Cancel-safe: the message is in the queue, or lost.
    async fn send(&self, peer: NodeId, message: &[u8]) -> Result<(), Error> {
        self.peers.send(peer, message).await
    }

    // Cancel-safe: the message stays in the queue.
    async fn receive(&self, buffer: &mut [u8]) -> Result<usize, Error> {
        loop {
            if let Ok((len, from)) = self.incoming.recv_from(buffer).await {
                self.peers.note_received(from.endpoint.addr);
                return Ok(len);
            }
            self.dropped.set(self.dropped.get().wrapping_add(1));
            // A link that always has another message must not starve the other tasks.
            yield_now().await;
        }
    }
}

impl<const PEERS: usize> fmt::Debug for EmbassyUdp<'_, PEERS> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("EmbassyUdp").field("peers", &self.peers).field("dropped", &self.dropped).finish_non_exhaustive()
    }
}

impl fmt::Display for Error {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::UnknownPeer(peer) => write!(f, "node {peer} is not one of the peers"),
            Self::TooLarge(size) => write!(f, "a frame of {size} bytes is too large for its queue or for IPv6"),
            Self::NoRoute => f.write_str("the address or the port of the peer is zero"),
            Self::Busy => f.write_str("the queue to the peer was full for too long"),
        }
    }
}

impl core::error::Error for Error {}
