//! The link between the nodes: UDP, with frames that fit into one packet of IPv4 and of IPv6.

use quoring::event_loop::LoopUdp;
use quoring::transport::udp::Error;
use quoring::{NodeId, Transport};

/// Size in bytes of the longest frame that a node receives: the UDP payload of an Ethernet packet
/// with IPv4. Nodes of version 0.1.0 send such frames.
pub(crate) const FRAME: usize = 1472;

/// Size in bytes of the longest frame that a node sends: the same with IPv6. A longer frame would
/// be split into fragments, which many networks drop.
const SENT_FRAME: usize = 1452;

/// UDP that sends shorter frames than it receives. A new program does not need it: it uses
/// [`LoopUdp`] with frames of 1440 bytes.
pub(crate) struct UdpLink(pub(crate) LoopUdp);

impl Transport for UdpLink {
    type Error = Error;

    // The node leaves so many bytes of a frame unused.
    const TRAILER: usize = FRAME - SENT_FRAME;

    async fn send(&self, peer: NodeId, frame: &[u8]) -> Result<(), Error> {
        self.0.send(peer, frame).await
    }

    async fn receive(&self, buffer: &mut [u8]) -> Result<usize, Error> {
        self.0.receive(buffer).await
    }
}
