//! The serial line, which carries the frames of the nodes and those of a client. The client has an
//! address, but is not a node.
//!
//! ```text
//!  0       6      7    8
//! +-------+------+----+---------+
//! | zeros | from | to | text .. |
//! +-------+------+----+---------+
//! ```
//!
//! This is the content of a client's frame in `quoring::transport::serial`. The texts of the frames
//! in each direction form one stream of bytes.

use core::convert::Infallible;

use embassy_sync::pipe::Pipe;
use embedded_io_async::{ErrorType, Read, Write};
use mutex::raw_impls::single_core_thread_mode::ThreadModeRawMutex;
use quoring::transport::serial::{Error, Serial};
use quoring::{NodeId, Transport};
use static_cell::StaticCell;

use crate::uart;

/// The address of the client. The addresses of nodes are below 32.
const CLIENT: u8 = 0xFF;
/// Bytes before the text.
const HEADER: usize = 8;
/// Bytes of text in a frame.
const PIECE: usize = 56;
/// Bytes of waiting requests. Further requests are lost.
const WAITING: usize = 64;

/// The serial line of a board. It is the transport of the node, and reads and writes the text of
/// the client.
pub struct Line {
    serial: Serial<ThreadModeRawMutex, uart::Receiver, uart::Sender>,
    node: NodeId,
    requests: Pipe<ThreadModeRawMutex, WAITING>,
}

impl Line {
    /// Returns the line of this node. Call it once.
    pub fn take(node: NodeId, receiver: uart::Receiver, sender: uart::Sender) -> &'static Self {
        static LINE: StaticCell<Line> = StaticCell::new();
        LINE.init(Self { serial: Serial::new(receiver, sender), node, requests: Pipe::new() })
    }

    /// Stores a request if there is space for all of it.
    fn accept(&self, mut text: &[u8]) {
        if text.len() > self.requests.free_capacity() {
            return;
        }
        // The pipe wraps around its buffer, and needs a second write then.
        while let Ok(taken @ 1..) = self.requests.try_write(text) {
            text = text.get(taken..).unwrap_or_default();
        }
    }

    /// Receives the client's requests after the node has halted.
    pub async fn serve_client(&self) -> ! {
        loop {
            let _ = self.receive(&mut [0; HEADER + WAITING]).await;
        }
    }
}

impl Transport for Line {
    type Error = Error<Infallible, Infallible>;

    async fn send(&self, peer: NodeId, frame: &[u8]) -> Result<(), Self::Error> {
        self.serial.send(peer, frame).await
    }

    async fn receive(&self, buffer: &mut [u8]) -> Result<usize, Self::Error> {
        loop {
            let len = self.serial.receive(buffer).await?;
            match buffer.get(..len) {
                Some([_, _, _, _, _, _, CLIENT, to, text @ ..]) if *to == self.node.get() => self.accept(text),
                _ => return Ok(len),
            }
        }
    }
}

impl ErrorType for &Line {
    type Error = Infallible;
}

impl Read for &Line {
    async fn read(&mut self, buffer: &mut [u8]) -> Result<usize, Infallible> {
        Ok(self.requests.read(buffer).await)
    }
}

impl Write for &Line {
    async fn write(&mut self, bytes: &[u8]) -> Result<usize, Infallible> {
        let (mut frame, len) = ([0; HEADER + PIECE], bytes.len().min(PIECE));
        (frame[6], frame[7]) = (self.node.get(), CLIENT);
        frame[HEADER..][..len].copy_from_slice(&bytes[..len]);
        // The receiver's address is already in the frame.
        let _ = self.serial.send(self.node, &frame[..HEADER + len]).await;
        Ok(len)
    }

    async fn flush(&mut self) -> Result<(), Infallible> {
        Ok(())
    }
}
