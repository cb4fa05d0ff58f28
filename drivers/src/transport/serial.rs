//! A transport over a serial line: a reader and a writer of `embedded-io-async`. `LINKS.md`
//! specifies the wire format.

mod cobs;
mod lines;
pub(super) mod plain;

use core::borrow::BorrowMut;
use core::fmt;
use core::iter::once;

use embassy_futures::yield_now;
use embassy_sync::blocking_mutex;
use embassy_sync::blocking_mutex::raw::RawMutex;
use embassy_sync::mutex::Mutex;
use embedded_io_async::{Read, Write};
use quoring_core::NodeId;
use quoring_ring::{Crc32c, DEFAULT_CRC32C, Expected};

use self::cobs::{DELIMITER, Decoded, Decoder, Encoder};
pub use self::lines::Lines;
use super::{DroppedFrames, Transport, fill};

/// Bytes of the checksum after a frame.
const SUM: usize = 4;

/// The number of bytes that are read or written at once: a full packet of USB.
const CHUNK: usize = 64;

/// A transport over a serial line: to one peer, to a switch, or on a bus.
///
/// Every frame is sent to all nodes on the line. Each node drops the frames that are not for it.
/// Frames are encoded with COBS and have a CRC-32C, so noise damages only the frames that it hits.
///
/// If several nodes share the line and only one can send at a time, as on RS-485 with one pair of
/// wires, create the transport with [`shared`](Self::shared) and
/// [`HalfDuplex`](super::half_duplex::HalfDuplex).
///
/// The writer must not block forever. If a dead peer can stop it by flow control, give it a
/// timeout.
///
/// `M` guards the line. Use `NoopRawMutex` on one executor, `CriticalSectionRawMutex` between
/// threads or interrupts.
pub struct Serial<M: RawMutex, R, W, A = FullDuplex> {
    input: Mutex<M, LineInput<R>>,
    output: Mutex<M, W>,
    access: A,
    dropped: blocking_mutex::Mutex<M, DroppedFrames>,
    crc: Crc32c,
}

/// The way in which nodes share a line.
#[allow(async_fn_in_trait)] // As for `LogStore`.
pub trait LineAccess {
    /// The permission to send one frame. The node stops sending when it is dropped.
    type Guard<'a>
    where
        Self: 'a;

    /// Waits until this node may send a frame that takes up to `len` bytes on the line.
    async fn begin(&self, len: usize) -> Self::Guard<'_>;

    /// Waits until the last byte of the frame has been sent.
    async fn finish<'a>(&'a self, guard: Self::Guard<'a>);

    /// Notes that the line is busy. Called whenever bytes were received.
    fn bytes_received(&self);

    /// Returns whether a received frame is for this node. `None` stands for a damaged frame, whose
    /// receiver is unknown.
    fn accept(&self, frame: Option<&[u8]>) -> bool;
}

/// Access to a line on which both ends may send at any time.
#[derive(Clone, Copy, PartialEq, Eq, Default, Debug)]
#[cfg_attr(feature = "defmt", derive(defmt::Format))]
pub struct FullDuplex;

impl LineAccess for FullDuplex {
    type Guard<'a> = ();

    async fn begin(&self, _: usize) {}

    async fn finish(&self, (): ()) {}

    fn bytes_received(&self) {}

    fn accept(&self, _: Option<&[u8]>) -> bool {
        true
    }
}

/// The reason why a frame was not sent or received.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
#[cfg_attr(feature = "defmt", derive(defmt::Format))]
#[non_exhaustive]
pub enum Error<R, W> {
    /// The reader failed twice in a row. A single failure, such as a framing error, costs only the
    /// frame that it hits.
    Read(R),
    /// The writer failed, and the frame is lost. The next frame can be sent.
    Write(W),
    /// The reader or the writer was closed.
    Closed,
    /// No line leads to this peer.
    UnknownPeer(NodeId),
    /// None of the [`Lines`] can be read.
    AllFailed,
}

impl<M: RawMutex, R: Read, W: Write> Serial<M, R, W> {
    /// Creates the transport of a line on which both ends may send at any time.
    pub const fn new(reader: R, writer: W) -> Self {
        Self::shared(reader, writer, FullDuplex)
    }
}

impl<M: RawMutex, R: Read, W: Write, A: LineAccess> Serial<M, R, W, A> {
    /// Creates the transport of a line that nodes share by the rules of `access`: see
    /// [`HalfDuplex`](super::half_duplex::HalfDuplex).
    pub const fn shared(reader: R, writer: W, access: A) -> Self {
        Self {
            input: Mutex::new(LineInput {
                reader,
                chunk: [0; CHUNK],
                next: 0,
                end: 0,
                is_in_frame: false,
                has_failed: false,
            }),
            output: Mutex::new(writer),
            access,
            dropped: blocking_mutex::Mutex::new(DroppedFrames { damaged: 0, too_long: 0 }),
            crc: DEFAULT_CRC32C,
        }
    }

    /// Replaces the function that computes CRC-32C checksums, for example by one that uses
    /// hardware.
    #[must_use]
    pub const fn with_crc(mut self, crc: Crc32c) -> Self {
        self.crc = crc;
        self
    }

    /// Returns how many frames were dropped since the start.
    pub fn dropped(&self) -> DroppedFrames {
        self.dropped.lock(|dropped| *dropped)
    }

    fn count(&self, fault: Fault) {
        self.dropped.lock(|dropped| fault.count(dropped));
    }
}

impl<M: RawMutex, R: Read, W: Write, A: LineAccess> Transport for Serial<M, R, W, A> {
    type Error = Error<R::Error, W::Error>;

    const BROADCASTS: bool = true;

    // Cancel-safe: if a part of the frame was sent, the delimiter before the next frame ends it.
    async fn send(&self, _: NodeId, message: &[u8]) -> Result<(), Self::Error> {
        let sum = (self.crc)(0, message).to_le_bytes();
        let mut bytes = encode(message, &sum);
        let guard = self.access.begin(encoded_limit(message.len())).await;
        let mut writer = self.output.lock().await;
        loop {
            // USB delays a full packet until a shorter one follows. So if the frame has ended
            // with a full chunk, one more delimiter is sent.
            let mut chunk = [DELIMITER; CHUNK];
            let len = fill(&mut chunk, &mut bytes).max(1);
            let mut rest = chunk.get(..len).expected().unwrap_or_default();
            while !rest.is_empty() {
                match writer.write(rest).await.map_err(Error::Write)? {
                    0 => return Err(Error::Closed),
                    written => rest = rest.get(written..).unwrap_or_default(),
                }
            }
            if len < CHUNK {
                break;
            }
        }
        writer.flush().await.map_err(Error::Write)?;
        self.access.finish(guard).await;
        Ok(())
    }

    // Cancel-safe: a frame that was being received is lost.
    async fn receive(&self, buffer: &mut [u8]) -> Result<usize, Self::Error> {
        let mut input = self.input.lock().await;
        let mut frame = Frame::new(buffer);
        if input.is_in_frame {
            // The start of this frame is in the buffer of a future that was dropped.
            frame.fail(Fault::Damaged);
        }
        loop {
            let byte = match input.next(&self.access).await {
                InputEvent::Byte(byte) => byte,
                InputEvent::Gap => {
                    frame.fail(Fault::Damaged);
                    continue;
                }
                InputEvent::Failed(error) => return Err(error.map_or(Error::Closed, Error::Read)),
            };
            let begun = core::mem::replace(&mut input.is_in_frame, byte != DELIMITER);
            match frame.receive(byte, self.crc, begun, &self.access) {
                Some(Ok(len)) => return Ok(len),
                Some(Err(fault)) => self.count(fault),
                None => {}
            }
        }
    }
}

/// Returns the bytes on the line for a message and its checksum.
fn encode<'f>(message: &'f [u8], sum: &'f [u8; SUM]) -> impl Iterator<Item = u8> {
    let stuffed = Encoder::new(message.iter().chain(sum).copied());
    once(DELIMITER).chain(stuffed).chain(once(DELIMITER))
}

/// Returns the largest length of an encoded frame, as in `LINKS.md`, but with 256 instead of 254:
/// small chips have no division. This is enough for frames of up to 32 kB.
const fn encoded_limit(len: usize) -> usize {
    len + 8 + len / 256
}

/// The reader and the bytes that it has read.
struct LineInput<R> {
    reader: R,
    chunk: [u8; CHUNK],
    // `chunk[next..end]` has not been handled yet.
    next: usize,
    end: usize,
    /// Whether the last byte was not a delimiter.
    is_in_frame: bool,
    /// Whether the last read failed.
    has_failed: bool,
}

/// The next event on the line.
enum InputEvent<E> {
    Byte(u8),
    /// A read failed: bytes may be missing here.
    Gap,
    /// The reader failed again with this error, or it was closed.
    Failed(Option<E>),
}

impl<R: Read> LineInput<R> {
    async fn next(&mut self, access: &impl LineAccess) -> InputEvent<R::Error> {
        while self.next >= self.end {
            // A line that always has another byte must not starve the other tasks.
            yield_now().await;
            let read = self.reader.read(&mut self.chunk).await;
            access.bytes_received();
            match read {
                Ok(0) => return InputEvent::Failed(None),
                Ok(len) => (self.next, self.end, self.has_failed) = (0, len.min(CHUNK), false),
                Err(error) if self.has_failed => return InputEvent::Failed(Some(error)),
                Err(_) => {
                    (self.is_in_frame, self.has_failed) = (true, true);
                    return InputEvent::Gap;
                }
            }
        }
        let byte = self.chunk.get(self.next).copied().expected().unwrap_or(DELIMITER);
        self.next += 1;
        InputEvent::Byte(byte)
    }
}

/// The reason why a received frame is dropped.
#[derive(Clone, Copy)]
enum Fault {
    Damaged,
    TooLong,
}

impl Fault {
    const fn count(self, counts: &mut DroppedFrames) {
        let count = match self {
            Self::Damaged => &mut counts.damaged,
            Self::TooLong => &mut counts.too_long,
        };
        *count = count.wrapping_add(1);
    }
}

/// The frame that is being received into the buffer `B`.
struct Frame<B> {
    buffer: B,
    decoder: Decoder,
    /// The number of received bytes, with the checksum.
    count: usize,
    /// The last four bytes. They are not in the buffer, because they are the checksum if the frame
    /// ends here.
    tail: u32,
    fault: Option<Fault>,
}

impl<B: BorrowMut<[u8]>> Frame<B> {
    fn new(buffer: B) -> Self {
        Self { buffer, decoder: Decoder::default(), count: 0, tail: 0, fault: None }
    }

    fn restart(&mut self) {
        (self.decoder, self.count, self.tail, self.fault) = (Decoder::default(), 0, 0, None);
    }

    fn fail(&mut self, fault: Fault) {
        self.fault.get_or_insert(fault);
    }

    /// Does the same as [`feed`](Self::feed), but skips empty frames and those for other nodes.
    /// `has_begun` says that the byte before was no delimiter.
    fn receive(
        &mut self,
        byte: u8,
        crc: Crc32c,
        has_begun: bool,
        access: &impl LineAccess,
    ) -> Option<Result<usize, Fault>> {
        let ended = self.feed(byte, crc)?;
        self.restart();
        let is_whole = !matches!(ended, Err(Fault::Damaged));
        (has_begun && access.accept(is_whole.then_some(self.buffer.borrow()))).then_some(ended)
    }

    /// Handles a byte of the line. If it ends the frame, returns the frame's length or what is
    /// wrong with it.
    fn feed(&mut self, byte: u8, crc: Crc32c) -> Option<Result<usize, Fault>> {
        match self.decoder.feed(byte) {
            Decoded::Nothing => return None,
            Decoded::Byte(byte) => {
                self.push(byte);
                return None;
            }
            Decoded::Truncated => self.fail(Fault::Damaged),
            Decoded::End => {}
        }
        if let Some(fault) = self.fault {
            return Some(Err(fault));
        }
        let frame = self.count.checked_sub(SUM).and_then(|len| self.buffer.borrow().get(..len));
        Some(frame.filter(|frame| crc(0, frame) == self.tail).map(<[u8]>::len).ok_or(Fault::Damaged))
    }

    fn push(&mut self, byte: u8) {
        if self.fault.is_some() {
            return;
        }
        if let Some(at) = self.count.checked_sub(SUM) {
            match self.buffer.borrow_mut().get_mut(at) {
                Some(place) => *place = self.tail as u8,
                None => return self.fail(Fault::TooLong),
            }
        }
        self.tail = self.tail >> 8 | u32::from(byte) << 24;
        self.count += 1;
    }
}

impl<M: RawMutex, R, W, A> fmt::Debug for Serial<M, R, W, A> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Serial").field("dropped", &self.dropped.lock(|dropped| *dropped)).finish_non_exhaustive()
    }
}

impl<R: fmt::Debug, W: fmt::Debug> fmt::Display for Error<R, W> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Read(cause) => write!(f, "reading from the line failed: {cause:?}"),
            Self::Write(cause) => write!(f, "writing to the line failed: {cause:?}"),
            Self::Closed => f.write_str("the line was closed"),
            Self::AllFailed => f.write_str("reading failed on all lines"),
            Self::UnknownPeer(peer) => write!(f, "no line leads to node {}", peer.get()),
        }
    }
}

impl<R: fmt::Debug, W: fmt::Debug> core::error::Error for Error<R, W> {}
