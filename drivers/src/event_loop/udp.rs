//! The transport of a node in a loop.

use std::future::poll_fn;
use std::io;
use std::net::SocketAddr;
use std::sync::{Arc, Mutex};
use std::task::{Poll, ready};

use mio::net::UdpSocket;
use quoring_core::NodeId;

use super::inbox::Datagrams;
use super::source::{Source, Sources};
use super::{EventLoop, lock};
use crate::transport::Transport;
use crate::transport::udp::{Error, Routes, is_about_a_sent_message, with_any_port};

/// A transport over UDP sockets of an [`EventLoop`].
///
/// It sends the same datagrams from the same kind of ports as
/// [`UdpTransport`](crate::transport::udp::UdpTransport), whose limits apply. A cluster can have
/// nodes with both.
#[derive(Debug)]
pub struct LoopUdp {
    socket: Socket,
    inbox: Mutex<Datagrams>,
    peers: Routes<Socket>,
    sources: Arc<Sources>,
}

type Socket = Mutex<Source<UdpSocket>>;

impl LoopUdp {
    /// Creates a transport that receives at `address` and sends to these peers.
    ///
    /// # Errors
    /// The address cannot be used.
    pub fn bind(
        event_loop: &EventLoop,
        address: impl Into<SocketAddr>,
        peers: &[(NodeId, SocketAddr)],
    ) -> io::Result<Self> {
        let sources = Arc::clone(&event_loop.sources);
        let socket = open(&sources, address.into())?;
        let transport = Self { socket, inbox: Mutex::default(), peers: Routes::new(), sources };
        for &(peer, address) in peers {
            transport.set_peer(peer, address);
        }
        Ok(transport)
    }

    /// Sets the address of `peer`. A running node sends its next message there.
    pub fn set_peer(&self, peer: NodeId, address: SocketAddr) {
        self.peers.set(peer, address, || open(&self.sources, with_any_port(self.local_address()?)));
    }

    /// Returns the address at which this transport receives.
    ///
    /// # Errors
    /// The operating system returned an error.
    pub fn local_address(&self) -> io::Result<SocketAddr> {
        lock(&self.socket).socket.local_addr()
    }
}

fn open(sources: &Arc<Sources>, address: SocketAddr) -> io::Result<Socket> {
    Source::new(sources, UdpSocket::bind(address)?).map(Mutex::new)
}

impl Transport for LoopUdp {
    type Error = Error;

    const NEEDS_KEY: bool = true;

    async fn send(&self, peer: NodeId, message: &[u8]) -> Result<(), Error> {
        let (socket, address) = self.peers.route(peer)?;
        let sent = poll_fn(|cx| {
            let send = |socket: &UdpSocket| socket.send_to(message, address);
            match socket {
                Some(socket) => lock(socket).poll_write(cx, send),
                // Several tasks may send with this socket, and only one could wait for it.
                None => Poll::Ready(send(&lock(&self.socket).socket)),
            }
        });
        sent.await.map(drop).map_err(Error::Io)
    }

    async fn receive(&self, buffer: &mut [u8]) -> Result<usize, Error> {
        poll_fn(|cx| {
            let mut inbox = lock(&self.inbox);
            loop {
                if let Some(len) = inbox.take(buffer) {
                    return Poll::Ready(Ok(len));
                }
                let fill = |socket: &UdpSocket| inbox.fill(socket, buffer.len());
                match ready!(lock(&self.socket).poll_read(cx, fill, |&is_all| is_all)) {
                    Err(error) if !is_about_a_sent_message(&error) => return Poll::Ready(Err(Error::Io(error))),
                    _ => {}
                }
            }
        })
        .await
    }
}
