//! A shared serial line for a node without an executor.

use core::fmt;

use embassy_sync::blocking_mutex::raw::NoopRawMutex;
use quoring_core::{Config, Duration, Instant, NodeId};
use quoring_ports::{Link, Received, Sending};
use quoring_ring::{Crc32c, DEFAULT_CRC32C};

use super::{DELIMITER, Frame, LineAccess, encode, encoded_limit};
use crate::clock::Clock;
use crate::transport::half_duplex::{HalfDuplex, NoPin, Turn};
use crate::transport::{DroppedFrames, fill};

/// How many bytes one call reads. A line that always has another one must not stop the node.
const BURST: usize = 256;

/// The driver of a UART on a shared line. No call waits.
pub trait SerialPort {
    /// Returns the next received byte.
    fn try_read(&mut self) -> Option<u8>;

    /// Starts to send at once with the transmitter on, and switches it off after the last stop bit.
    /// It is called with the same bytes for as long as it returns [`Sending::Busy`].
    fn try_write(&mut self, bytes: &[u8]) -> Sending;
}

/// The equivalent of [`Serial::shared`](super::Serial::shared) for a polled node. Poll the node as
/// soon as a byte has arrived.
pub struct HalfDuplexLink<'b, P, C> {
    port: P,
    access: HalfDuplex<NoopRawMutex, C, NoPin>,
    incoming: Frame<&'b mut [u8]>,
    /// Whether the last byte was not a delimiter.
    is_in_frame: bool,
    dropped: DroppedFrames,
    /// The encoded frame that leaves next, in the first `len` bytes.
    outgoing: &'b mut [u8],
    len: usize,
    output: LineOutput,
    crc: Crc32c,
}

/// The progress of the outgoing frame.
#[derive(Clone, Copy)]
enum LineOutput {
    Empty,
    Waiting(Turn),
    WritingUntil(Instant),
}

impl<'b, P: SerialPort, C: Clock> HalfDuplexLink<'b, P, C> {
    /// Returns the size of the buffer for messages of up to `message_size` bytes: a little more
    /// than two.
    pub const fn buffer_size(message_size: usize) -> usize {
        2 * encoded_limit(message_size)
    }

    /// Creates the link. Messages that are too long for `buffer` are lost.
    pub fn new(port: P, access: HalfDuplex<NoopRawMutex, C, NoPin>, buffer: &'b mut [u8]) -> Self {
        let (incoming, outgoing) = buffer.split_at_mut(buffer.len() / 2);
        Self {
            port,
            access,
            incoming: Frame::new(incoming),
            is_in_frame: false,
            dropped: DroppedFrames::default(),
            outgoing,
            len: 0,
            output: LineOutput::Empty,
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
    pub const fn dropped(&self) -> DroppedFrames {
        self.dropped
    }

    /// Advances the outgoing frame, after all received bytes were read. Returns when to continue.
    fn transmit(&mut self) -> Option<Instant> {
        let now = self.access.clock.now();
        let end = match self.output {
            LineOutput::Empty => return None,
            LineOutput::Waiting(turn) if now < turn.begin => return Some(turn.begin),
            LineOutput::Waiting(turn) if self.access.has_kept(turn) => self.access.begin_frame(now, self.len),
            LineOutput::Waiting(_) => {
                let turn = self.access.draw_turn(now);
                self.output = LineOutput::Waiting(turn);
                return Some(turn.begin);
            }
            LineOutput::WritingUntil(end) => end,
        };
        if self.port.try_write(self.outgoing.get(..self.len).unwrap_or_default()) == Sending::Busy {
            self.output = LineOutput::WritingUntil(end);
            return Some(end.max(now + Duration(self.access.character.into())));
        }
        self.access.bytes_received();
        self.output = LineOutput::Empty;
        None
    }
}

impl<P: SerialPort, C: Clock> Link for HalfDuplexLink<'_, P, C> {
    fn try_send(&mut self, _: NodeId, message: &[u8]) -> Sending {
        if encoded_limit(message.len()) > self.outgoing.len() {
            return Sending::Failed;
        }
        let LineOutput::Empty = self.output else { return Sending::Busy };
        let sum = (self.crc)(0, message).to_le_bytes();
        self.len = fill(self.outgoing, &mut encode(message, &sum));
        self.output = LineOutput::Waiting(self.access.draw_turn(self.access.clock.now()));
        Sending::Taken
    }

    fn try_receive(&mut self, buffer: &mut [u8]) -> Received {
        for _ in 0..BURST {
            let Some(byte) = self.port.try_read() else {
                return self.transmit().map_or(Received::Nothing, Received::NothingUntil);
            };
            self.access.bytes_received();
            let has_begun = core::mem::replace(&mut self.is_in_frame, byte != DELIMITER);
            match self.incoming.receive(byte, self.crc, has_begun, &self.access) {
                Some(Ok(len)) => {
                    let mut message = self.incoming.buffer.iter().copied().take(len);
                    return Received::Frame(fill(buffer, &mut message));
                }
                Some(Err(fault)) => fault.count(&mut self.dropped),
                None => {}
            }
        }
        Received::NothingUntil(self.access.clock.now())
    }

    fn suits(&self, config: &Config) -> bool {
        self.access.suits(config)
    }
}

impl<P, C> fmt::Debug for HalfDuplexLink<'_, P, C> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("HalfDuplexLink").field("dropped", &self.dropped).finish_non_exhaustive()
    }
}
