//! A transport over UDP sockets of a host.

use std::fmt;
use std::io;
use std::net::{SocketAddr, UdpSocket};
use std::sync::{Mutex, OnceLock, PoisonError};

use async_io::Async;
use quoring_core::NodeId;

use super::Transport;

/// A transport over UDP. Each message is one datagram, so messages must be smaller than the MTU of
/// the path: on Ethernet up to 1472 bytes with IPv4, and 1452 with IPv6. The system splits a longer
/// one into fragments, which many networks drop, and which `embassy-net` cannot join with IPv6.
///
/// The peers must have the IP version of this node's address.
///
/// One socket receives, and one socket for each peer sends. The operating system chooses the ports
/// that messages come from. A firewall must allow all of them to the receiving port.
///
/// Messages from unknown addresses are received too. The node checks the cluster, sender and
/// checksum in the message itself.
#[derive(Debug)]
pub struct UdpTransport {
    socket: Async<UdpSocket>,
    peers: Routes<Async<UdpSocket>>,
}

/// The address of each peer, and the socket that sends to it.
// A socket for each peer, because the system keeps messages to a dead host for some seconds. With
// one socket for all peers, these messages would fill its buffer.
#[derive(Debug)]
pub(crate) struct Routes<S>([Peer<S>; NodeId::COUNT]);

#[derive(Debug)]
struct Peer<S> {
    address: Mutex<Option<SocketAddr>>,
    socket: OnceLock<Option<S>>,
}

/// The reason why a message was not sent or received.
#[derive(Debug)]
#[non_exhaustive]
pub enum Error {
    /// The address of this peer is unknown. Set it with [`UdpTransport::set_peer`].
    UnknownPeer(NodeId),
    /// The operating system returned this error.
    Io(io::Error),
}

impl UdpTransport {
    /// Creates a transport that receives at `address` and sends to these peers.
    ///
    /// # Errors
    /// The address cannot be used.
    pub fn bind(address: impl Into<SocketAddr>, peers: &[(NodeId, SocketAddr)]) -> io::Result<Self> {
        let socket = Async::<UdpSocket>::bind(address)?;
        let transport = Self { socket, peers: Routes::new() };
        for &(peer, address) in peers {
            transport.set_peer(peer, address);
        }
        Ok(transport)
    }

    /// Sets the address of `peer`. A running node sends its next message there.
    pub fn set_peer(&self, peer: NodeId, address: SocketAddr) {
        self.peers.set(peer, address, || Async::<UdpSocket>::bind(with_any_port(self.local_address()?)));
    }

    /// Returns the address at which this transport receives.
    ///
    /// # Errors
    /// The operating system returned an error.
    pub fn local_address(&self) -> io::Result<SocketAddr> {
        self.socket.get_ref().local_addr()
    }
}

impl Transport for UdpTransport {
    type Error = Error;

    const NEEDS_KEY: bool = true;

    async fn send(&self, peer: NodeId, message: &[u8]) -> Result<(), Error> {
        let (socket, address) = self.peers.route(peer)?;
        socket.unwrap_or(&self.socket).send_to(message, address).await.map(drop).map_err(Error::Io)
    }

    async fn receive(&self, buffer: &mut [u8]) -> Result<usize, Error> {
        loop {
            match self.socket.recv_from(buffer).await {
                Ok((size, _)) => return Ok(size),
                Err(error) if is_about_a_sent_message(&error) => {}
                Err(error) => return Err(Error::Io(error)),
            }
        }
    }
}

impl<S> Routes<S> {
    pub(crate) const fn new() -> Self {
        Self([const { Peer { address: Mutex::new(None), socket: OnceLock::new() } }; NodeId::COUNT])
    }

    /// Sets the address of `peer`. The first time, `open` creates its socket.
    pub(crate) fn set(&self, peer: NodeId, address: SocketAddr, open: impl FnOnce() -> io::Result<S>) {
        if let Some(peer) = self.0.get(usize::from(peer.get())) {
            peer.socket.get_or_init(|| open().ok());
            *peer.address.lock().unwrap_or_else(PoisonError::into_inner) = Some(address);
        }
    }

    /// Returns the socket and the address for `peer`. It has no socket if the system had no more.
    /// Then the receiving socket sends, too.
    pub(crate) fn route(&self, id: NodeId) -> Result<(Option<&S>, SocketAddr), Error> {
        let peer = self.0.get(usize::from(id.get())).ok_or(Error::UnknownPeer(id))?;
        let address = *peer.address.lock().unwrap_or_else(PoisonError::into_inner);
        Ok((peer.socket.get().and_then(Option::as_ref), address.ok_or(Error::UnknownPeer(id))?))
    }
}

/// Returns the address for a socket that sends. It keeps the scope, without which a link-local
/// address of IPv6 cannot be bound.
pub(crate) const fn with_any_port(mut address: SocketAddr) -> SocketAddr {
    address.set_port(0);
    address
}

/// Returns whether the error is about a message that was sent earlier: the host of a dead peer
/// answers with ICMP. The socket still works.
pub(crate) fn is_about_a_sent_message(error: &io::Error) -> bool {
    use io::ErrorKind::{ConnectionRefused, ConnectionReset, HostUnreachable, NetworkUnreachable};
    matches!(error.kind(), ConnectionRefused | ConnectionReset | HostUnreachable | NetworkUnreachable)
}

impl fmt::Display for Error {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::UnknownPeer(peer) => write!(f, "the address of node {peer} is unknown"),
            Self::Io(cause) => cause.fmt(f),
        }
    }
}

impl std::error::Error for Error {
    fn source(&self) -> Option<&(dyn std::error::Error + 'static)> {
        match self {
            Self::Io(cause) => Some(cause),
            Self::UnknownPeer(_) => None,
        }
    }
}

#[cfg(test)]
mod tests {
    use std::net::Ipv4Addr;

    use futures_lite::future::block_on;

    use super::*;

    const ANY: (Ipv4Addr, u16) = (Ipv4Addr::LOCALHOST, 0);
    const PEER: NodeId = NodeId::new(1).unwrap();
    const OTHER: NodeId = NodeId::new(31).unwrap();

    /// The receiver does not know the address of the sender.
    #[test]
    fn a_message_arrives_unchanged_and_is_cut_to_the_buffer() {
        let (receiver, mut buffer) = (UdpTransport::bind(ANY, &[]).unwrap(), [0; 1472]);
        let sender = UdpTransport::bind(ANY, &[(PEER, receiver.local_address().unwrap())]).unwrap();
        for (len, space) in [(1472, 1472), (0, 1472), (100, 10)] {
            block_on(sender.send(PEER, &[7; 1472][..len])).unwrap();
            assert_eq!((block_on(receiver.receive(&mut buffer[..space])).unwrap(), buffer), (len.min(space), [7; _]));
        }
        assert!(matches!(block_on(sender.send(OTHER, b"x")), Err(Error::UnknownPeer(OTHER))));
    }

    /// Each peer has its own socket: messages to a host that does not answer must fill only that.
    #[test]
    fn messages_follow_a_peer_to_its_new_address() {
        let transport = UdpTransport::bind(ANY, &[]).unwrap();
        let [_, moved, other] = [PEER, PEER, OTHER].map(|peer| {
            let socket = UdpSocket::bind(ANY).unwrap();
            transport.set_peer(peer, socket.local_addr().unwrap());
            block_on(transport.send(peer, b"hello")).unwrap();
            let (len, from) = socket.recv_from(&mut [0; 8]).unwrap();
            assert!(len == 5 && from != transport.local_address().unwrap());
            from
        });
        assert_ne!(moved, other);
    }

    #[test]
    fn the_sockets_that_send_keep_the_scope_of_a_link_local_address() {
        assert_eq!(with_any_port("[fe80::1%3]:7000".parse().unwrap()), "[fe80::1%3]:0".parse().unwrap());
    }

    /// The socket is connected, because only then every system reports that the peer is dead. The
    /// peer has its own loopback address, so that no other test can take its port.
    #[cfg(target_os = "linux")]
    #[test]
    fn a_dead_peer_does_not_end_the_receiver() {
        let transport = UdpTransport::bind(ANY, &[]).unwrap();
        let peer = UdpSocket::bind((Ipv4Addr::new(127, 0, 0, 2), 0)).unwrap();
        let address = peer.local_addr().unwrap();
        transport.socket.get_ref().connect(address).unwrap();
        drop(peer);
        transport.socket.get_ref().send(b"lost").unwrap();
        let restarted = UdpSocket::bind(address).unwrap();
        restarted.send_to(b"alive", transport.local_address().unwrap()).unwrap();
        assert_eq!(block_on(transport.receive(&mut [0; 8])).unwrap(), 5);
    }
}
