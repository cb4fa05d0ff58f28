//! A transport over several serial lines, one to each peer.

use core::array;
use core::cell::Cell;
use core::fmt;
use core::future::{pending, poll_fn};
use core::mem;
use core::task::Poll;

use embassy_futures::join::join_array;
use embassy_futures::select::{Either, select};
use embassy_sync::blocking_mutex::raw::RawMutex;
use embassy_sync::mutex::Mutex;
use embedded_io_async::{Read, Write};
use quoring_core::NodeId;
use quoring_ring::{Crc32c, Expected};

use super::{DELIMITER, Error, Fault, Frame, FullDuplex, InputEvent, Serial};
use crate::transport::{DroppedFrames, Transport};

/// A transport for boards that are wired to each other: a serial line to each of `PEERS` peers, for
/// messages of up to `FRAME` bytes.
///
/// ```
/// use embassy_sync::blocking_mutex::raw::NoopRawMutex;
/// use embedded_io_async::{Read, Write};
/// use quoring::NodeId;
/// use quoring::transport::serial::Lines;
///
/// /// Connects a node to the two others of its cluster.
/// fn connect<R: Read, W: Write>(
///     [first, second]: [NodeId; 2],
///     [(receiver, transmitter), (other_receiver, other_transmitter)]: [(R, W); 2],
/// ) -> Lines<NoopRawMutex, R, W, 2, 256> {
///     Lines::new([(first, receiver, transmitter), (second, other_receiver, other_transmitter)])
/// }
/// ```
///
/// The readers must keep what arrives while no read is in progress, as buffered UART drivers do. A
/// line that fails does not disturb the others.
pub struct Lines<M: RawMutex, R, W, const PEERS: usize, const FRAME: usize> {
    lines: [(NodeId, Serial<M, R, W>); PEERS],
    inbox: Mutex<M, Inbox<PEERS, FRAME>>,
}

/// The frames that are being received. They outlive the futures that receive them.
struct Inbox<const PEERS: usize, const FRAME: usize> {
    frames: [Frame<[u8; FRAME]>; PEERS],
    /// The length of each frame that is complete.
    complete: [Cell<Option<usize>>; PEERS],
    /// The line that comes first, if several have a frame.
    next: usize,
}

impl<M: RawMutex, R: Read, W: Write, const PEERS: usize, const FRAME: usize> Lines<M, R, W, PEERS, FRAME> {
    /// Creates the transport. Each line consists of the peer at its other end, a reader and a
    /// writer.
    pub fn new(lines: [(NodeId, R, W); PEERS]) -> Self {
        let inbox = Inbox {
            frames: array::from_fn(|_| Frame::new([0; FRAME])),
            complete: array::from_fn(|_| Cell::new(None)),
            next: 0,
        };
        Self {
            lines: lines.map(|(peer, reader, writer)| (peer, Serial::new(reader, writer))),
            inbox: Mutex::new(inbox),
        }
    }

    /// Replaces the function that computes CRC-32C checksums, for example by one that uses
    /// hardware.
    #[must_use]
    pub fn with_crc(mut self, crc: Crc32c) -> Self {
        self.lines.iter_mut().for_each(|(_, line)| line.crc = crc);
        self
    }

    /// Returns how many frames from this peer were dropped since the start.
    pub fn dropped(&self, peer: NodeId) -> Option<DroppedFrames> {
        self.line_to(peer).map(Serial::dropped)
    }

    fn line_to(&self, peer: NodeId) -> Option<&Serial<M, R, W>> {
        self.lines.iter().find(|(end, _)| *end == peer).map(|(_, line)| line)
    }
}

impl<M: RawMutex, R: Read, W: Write> Serial<M, R, W> {
    /// Receives until `frame` is complete, and returns its length. `has_failed` tells whether the
    /// last read failed. Cancel-safe: the next call continues the frame.
    async fn receive_into<const FRAME: usize>(&self, frame: &mut Frame<[u8; FRAME]>, has_failed: &Cell<bool>) -> usize {
        let mut input = self.input.lock().await;
        loop {
            let event = input.next(&FullDuplex).await;
            has_failed.set(matches!(event, InputEvent::Failed(_)));
            let InputEvent::Byte(byte) = event else {
                frame.fail(Fault::Damaged);
                continue;
            };
            let begun = mem::replace(&mut input.is_in_frame, byte != DELIMITER);
            match frame.receive(byte, self.crc, begun, &FullDuplex) {
                Some(Ok(len)) => return len,
                Some(Err(fault)) => self.count(fault),
                None => {}
            }
        }
    }
}

impl<M: RawMutex, R: Read, W: Write, const PEERS: usize, const FRAME: usize> Transport
    for Lines<M, R, W, PEERS, FRAME>
{
    type Error = Error<R::Error, W::Error>;

    async fn send(&self, peer: NodeId, message: &[u8]) -> Result<(), Self::Error> {
        self.line_to(peer).ok_or(Error::UnknownPeer(peer))?.send(peer, message).await
    }

    async fn receive(&self, buffer: &mut [u8]) -> Result<usize, Self::Error> {
        let Inbox { frames, complete, next } = &mut *self.inbox.lock().await;
        let failed = [const { Cell::new(false) }; PEERS];
        let mut lines = self.lines.iter().zip(&*complete).zip(&failed);
        // Each line is read until one of them has a frame, so none starves the others.
        let read = frames.each_mut().map(|frame| {
            let line = lines.next();
            async move {
                if let Some((((_, line), complete), has_failed)) = line
                    && complete.get().is_none()
                {
                    complete.set(Some(line.receive_into(frame, has_failed).await));
                }
                pending::<()>().await;
            }
        });
        let first = poll_fn(|_| {
            let in_turn = complete.iter().enumerate().cycle().skip(*next).take(PEERS);
            match in_turn.filter_map(|(line, len)| Some((line, len.get()?))).next() {
                Some(first) => Poll::Ready(Some(first)),
                // The node waits for a moment before it tries again.
                None if failed.iter().all(Cell::get) => Poll::Ready(None),
                None => Poll::Pending,
            }
        });
        let Either::Second(first) = select(join_array(read), first).await else { return Err(Error::Closed) };
        let (line, len) = first.ok_or(Error::AllFailed)?;
        *next = line + 1;
        complete.get(line).expected().map(Cell::take);
        let frame = frames.get_mut(line).expected().ok_or(Error::Closed)?;
        buffer.iter_mut().zip(&frame.buffer).take(len).for_each(|(to, from)| *to = *from);
        Ok(len.min(buffer.len()))
    }
}

impl<M: RawMutex, R, W, const PEERS: usize, const FRAME: usize> fmt::Debug for Lines<M, R, W, PEERS, FRAME> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_map().entries(self.lines.iter().map(|(peer, line)| (peer, line))).finish()
    }
}
