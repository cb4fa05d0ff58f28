//! The link between the nodes: UDP, with messages that fit into one packet of IPv4 and of IPv6.

use std::sync::atomic::{AtomicU16, Ordering::Relaxed};

use quoring::event_loop::LoopUdp;
use quoring::transport::udp::Error;
use quoring::{NodeId, Transport};

/// Size in bytes of the longest message that a node receives: the UDP payload of an Ethernet packet
/// with IPv4. Logs of 0.1.0 can contain records of this size.
pub(crate) const FRAME: usize = 1472;

/// Size in bytes of the longest message that a node sends: the same with IPv6. A longer message
/// would be split into fragments, which many networks drop.
const SENT_LIMIT: usize = 1452;

/// UDP that sends shorter messages than it receives, and notes messages that are for another node.
pub(crate) struct UdpLink {
    pub(crate) udp: LoopUdp,
    own: NodeId,
    /// The sender and the receiver of the last such message. They are in its bytes 6 and 7.
    misdirected: AtomicU16,
}

impl UdpLink {
    pub(crate) const fn new(udp: LoopUdp, own: NodeId) -> Self {
        Self { udp, own, misdirected: AtomicU16::new(u16::MAX) }
    }

    /// Returns the sender and the receiver that the last message for another node has named.
    pub(crate) fn misdirected(&self) -> Option<(NodeId, NodeId)> {
        let [from, to] = self.misdirected.load(Relaxed).to_le_bytes();
        NodeId::new(from).zip(NodeId::new(to))
    }
}

impl Transport for UdpLink {
    type Error = Error;

    // The node leaves this many bytes of a message unused.
    const TRAILER: usize = FRAME - SENT_LIMIT;

    async fn send(&self, peer: NodeId, message: &[u8]) -> Result<(), Error> {
        self.udp.send(peer, message).await
    }

    async fn receive(&self, buffer: &mut [u8]) -> Result<usize, Error> {
        let len = self.udp.receive(buffer).await?;
        if let Some(&[.., from, to]) = buffer[..len].first_chunk::<8>()
            && to != self.own.get()
        {
            self.misdirected.store(u16::from_le_bytes([from, to]), Relaxed);
        }
        Ok(len)
    }
}
