//! Datagrams that were received together.

use std::io;
use std::ops::Range;
use std::vec::Vec;

use mio::net::UdpSocket;

/// The largest number of datagrams that one system call receives.
const SLOTS: usize = 16;

/// The datagrams that the node has not taken yet.
#[derive(Debug, Default)]
pub(super) struct Datagrams {
    /// The slots, which have the same size.
    bytes: Vec<u8>,
    lengths: [usize; SLOTS],
    filled: Range<usize>,
}

impl Datagrams {
    /// Copies the next datagram into `buffer`, as much as fits, and returns that length.
    pub(super) fn take(&mut self, buffer: &mut [u8]) -> Option<usize> {
        let slot = self.filled.next()?;
        let len = self.lengths[slot].min(buffer.len());
        buffer[..len].copy_from_slice(&self.bytes[slot * (self.bytes.len() / SLOTS)..][..len]);
        Some(len)
    }

    /// Fills the empty inbox with datagrams, which are cut to `size` bytes. Returns whether the
    /// socket has no more.
    pub(super) fn fill(&mut self, socket: &UdpSocket, size: usize) -> io::Result<bool> {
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
