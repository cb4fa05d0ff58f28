//! The transport of a node in a loop.

use std::future::poll_fn;
use std::io;
use std::net::SocketAddr;
use std::ops::Range;
use std::sync::{Arc, Mutex};
use std::task::{Poll, ready};
use std::vec::Vec;

use mio::net::UdpSocket;
use quoring_core::NodeId;

use super::source::{Source, Sources};
use super::{EventLoop, lock};
use crate::transport::Transport;
use crate::transport::udp::{Error, Routes, is_about_a_sent_frame};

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

    /// Sets the address of `peer`. A running node sends its next frame there.
    pub fn set_peer(&self, peer: NodeId, address: SocketAddr) {
        self.peers.set(peer, address, || open(&self.sources, (self.local_address()?.ip(), 0).into()));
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

    async fn send(&self, peer: NodeId, frame: &[u8]) -> Result<(), Error> {
        let (socket, address) = self.peers.route(peer)?;
        let sent = poll_fn(|cx| {
            let send = |socket: &UdpSocket| socket.send_to(frame, address);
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
                    Err(error) if !is_about_a_sent_frame(&error) => return Poll::Ready(Err(Error::Io(error))),
                    _ => {}
                }
            }
        })
        .await
    }
}

/// The largest number of datagrams that one system call receives.
const SLOTS: usize = 16;

/// The datagrams that were received together, and that the node has not taken yet.
#[derive(Debug, Default)]
struct Datagrams {
    /// The slots, which have the same size.
    bytes: Vec<u8>,
    lengths: [usize; SLOTS],
    filled: Range<usize>,
}

impl Datagrams {
    /// Copies the next datagram into `buffer`, as much as fits, and returns that length.
    fn take(&mut self, buffer: &mut [u8]) -> Option<usize> {
        let slot = self.filled.next()?;
        let len = self.lengths[slot].min(buffer.len());
        buffer[..len].copy_from_slice(&self.bytes[slot * (self.bytes.len() / SLOTS)..][..len]);
        Some(len)
    }

    /// Fills the empty inbox with datagrams, which are cut to `size` bytes. Returns whether the
    /// socket has no more.
    fn fill(&mut self, socket: &UdpSocket, size: usize) -> io::Result<bool> {
        self.bytes.resize(SLOTS * size.max(1), 0);
        self.filled = 0..self.receive(socket)?;
        Ok(self.filled.len() < SLOTS && cfg!(target_os = "linux"))
    }

    #[cfg(target_os = "linux")]
    fn receive(&mut self, socket: &UdpSocket) -> io::Result<usize> {
        use nix::sys::socket::{MsgFlags, MultiHeaders, recvmmsg};
        use std::cell::RefCell;
        use std::os::fd::AsRawFd;

        std::thread_local! {
            // Not a field, because they cannot move to another thread.
            static HEADERS: RefCell<MultiHeaders<()>> = RefCell::new(MultiHeaders::preallocate(SLOTS, None));
        }
        HEADERS.with_borrow_mut(|headers| {
            let size = self.bytes.len() / SLOTS;
            let mut slots = self.bytes.chunks_mut(size);
            let mut slots = [(); SLOTS].map(|()| [io::IoSliceMut::new(slots.next().unwrap_or_default())]);
            let received = recvmmsg(socket.as_raw_fd(), headers, &mut slots, MsgFlags::empty(), None)?;
            Ok(received.zip(&mut self.lengths).map(|(datagram, len)| *len = datagram.bytes).count())
        })
    }

    #[cfg(not(target_os = "linux"))]
    fn receive(&mut self, socket: &UdpSocket) -> io::Result<usize> {
        let size = self.bytes.len() / SLOTS;
        (self.lengths[0], _) = socket.recv_from(&mut self.bytes[..size])?;
        Ok(1)
    }
}
