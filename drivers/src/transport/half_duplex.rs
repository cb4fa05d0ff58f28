//! Medium access for a serial line on which several nodes can hear each other and only one can send
//! at a time, such as RS-485 on one pair of wires.

use core::convert::Infallible;
use core::fmt;

use embassy_futures::yield_now;
use embassy_sync::blocking_mutex;
use embassy_sync::blocking_mutex::raw::RawMutex;
use embassy_sync::mutex::{Mutex, MutexGuard};
use embedded_hal::digital::{ErrorType, OutputPin};
use quoring_core::{Config, Duration, Instant, NodeId};

use super::serial::LineAccess;
pub use super::serial::plain::{HalfDuplexLink, SerialPort};
use crate::clock::Clock;

/// The offset of the receiver's id in a message (`WIRE.md` of the core).
const RECEIVER: usize = 7;

/// Characters in a slot. UARTs of common chips report received bytes after four characters at the
/// latest.
const SLOT: u32 = 4;

/// Additional microseconds in a slot, for the interrupts and tasks of both nodes.
const LATENCY: u32 = 200;

/// A random wait has up to 2^5 slots, and after collisions up to 2^7.
const MIN_RANGE: u8 = 5;
const MAX_RANGE: u8 = 7;

/// The heartbeat interval for one peer, in microseconds, times the baud rate.
const HEARTBEAT: u64 = 5_000_000_000;

const HEARTBEATS_IN_TIMEOUT: u64 = 6;

/// Access to a shared line by carrier sense (CSMA): a node listens before it sends, and waits for a
/// random time.
///
/// The time on a silent line is divided into slots. The node that received the last frame may
/// respond after two slots. Every other node waits for three slots and a random number of further
/// ones. That number grows after damaged frames, which are a sign of collisions. A frame that
/// collides is lost, as on any [`Transport`](super::Transport).
///
/// [Transports](crate::guide::links) shows an example.
///
/// - Call [`tune`] for the configuration of the node: a slow line needs longer timeouts.
/// - `D` is the pin that enables the transmitter, or [`NoPin`]. It is high while a frame is sent.
/// - `C` is the clock of the node. It must count in steps shorter than a slot.
/// - The reader must report bytes while a frame is received, not only at its end.
pub struct HalfDuplex<M: RawMutex, C, D> {
    own: NodeId,
    baud: u32,
    /// The duration of a character in microseconds.
    pub(super) character: u32,
    /// The duration of a slot in microseconds.
    slot: u32,
    pub(super) clock: C,
    /// The pin. The task that sends has the lock.
    transmitter: Mutex<M, D>,
    line: blocking_mutex::Mutex<M, LineState>,
}

/// The state of the line, as this node sees it.
#[derive(Clone, Copy)]
struct LineState {
    /// The time one slot after the last byte.
    free_at: Instant,
    /// Whether the last frame was for this node.
    is_addressed: bool,
    /// A random wait has up to `2^range` slots.
    range: u8,
    random: u32,
}

/// When a node may send, if the line stays silent until then.
#[derive(Clone, Copy)]
pub(super) struct Turn {
    pub(super) begin: Instant,
    /// That of the line when the turn was drawn.
    free_at: Instant,
}

impl<M: RawMutex, C, D> HalfDuplex<M, C, D> {
    /// Creates the access of node `own` to a line with `baud` bits per second.
    pub const fn new(own: NodeId, baud: u32, clock: C, transmitter: D) -> Self {
        let character = 10_000_000_u32.div_ceil(if baud == 0 { 1 } else { baud });
        let random = (own.get() as u32 + 1).wrapping_mul(0x9E37_79B9);
        let line = LineState { free_at: Instant(0), is_addressed: false, range: MIN_RANGE, random };
        Self {
            own,
            baud,
            character,
            slot: SLOT * character + LATENCY,
            clock,
            transmitter: Mutex::new(transmitter),
            line: blocking_mutex::Mutex::new(line),
        }
    }

    /// Sets the duration of a slot. It must be the same on all nodes.
    ///
    /// It is the longest time from a node's decision to send until another node has read the first
    /// byte. The default is four characters and 200 microseconds. USB adapters need some
    /// milliseconds.
    #[must_use]
    pub const fn with_slot(mut self, slot: Duration) -> Self {
        self.slot = if slot.0 < u32::MAX as u64 { slot.0 as u32 } else { u32::MAX };
        self
    }

    /// Returns whether [`tune`] would leave these timeouts as they are.
    pub(super) fn suits(&self, config: &Config) -> bool {
        let mut tuned = *config;
        tune(&mut tuned, self.baud);
        (tuned.heartbeat_interval, tuned.election_timeout) == (config.heartbeat_interval, config.election_timeout)
    }

    pub(super) fn draw_turn(&self, now: Instant) -> Turn {
        self.update(|line| {
            line.random ^= line.random << 13;
            line.random ^= line.random >> 17;
            line.random ^= line.random << 5;
            let further = line.random >> (u32::BITS - u32::from(line.range));
            let slots = if line.is_addressed { 1 } else { 2 + further };
            let wait = Duration(u64::from(slots) * u64::from(self.slot));
            Turn { begin: now.max(line.free_at) + wait, free_at: line.free_at }
        })
    }

    /// Returns whether the line has been silent since the turn was drawn.
    pub(super) fn has_kept(&self, turn: Turn) -> bool {
        self.update(|line| line.free_at) == turn.free_at
    }

    /// Notes that this node begins to send `len` bytes. Returns when the last one has left.
    pub(super) fn begin_frame(&self, now: Instant, len: usize) -> Instant {
        // One more, because some writers report the last byte as sent when the chip has it.
        let characters = u32::try_from(len).unwrap_or(u32::MAX).saturating_add(1);
        let end = now + Duration(u64::from(characters) * u64::from(self.character));
        // The receiver reads the last byte up to a slot later, and counts its turn from then. The
        // next frame of this node must not collide with the response.
        self.occupy(end + Duration(self.slot.into()));
        self.update(|line| line.is_addressed = false);
        end
    }

    fn update<T>(&self, change: impl FnOnce(&mut LineState) -> T) -> T {
        self.line.lock(change)
    }

    /// Notes that the line is busy until then.
    fn occupy(&self, until: Instant) {
        let free_at = until + Duration(self.slot.into());
        self.update(|line| line.free_at = line.free_at.max(free_at));
    }
}

impl<M: RawMutex, C: Clock, D: OutputPin<Error = Infallible>> LineAccess for HalfDuplex<M, C, D> {
    type Guard<'a>
        = TransmitGuard<'a, M, C, D>
    where
        Self: 'a;

    async fn begin(&self, len: usize) -> TransmitGuard<'_, M, C, D> {
        loop {
            let turn = self.draw_turn(self.clock.now());
            self.clock.sleep_until(turn.begin).await;
            // Let the receiver read bytes that have arrived meanwhile.
            yield_now().await;
            // Not `lock`: several tasks that wait for one async mutex wake each other again and
            // again.
            if self.has_kept(turn)
                && let Ok(mut transmitter) = self.transmitter.try_lock()
            {
                let Ok(()) = transmitter.set_high();
                let end = self.begin_frame(self.clock.now(), len);
                return TransmitGuard { access: self, transmitter, end };
            }
        }
    }

    async fn finish<'a>(&'a self, guard: TransmitGuard<'a, M, C, D>) {
        self.clock.sleep_until(guard.end).await;
    }

    fn bytes_received(&self) {
        self.occupy(self.clock.now());
    }

    fn accept(&self, frame: Option<&[u8]>) -> bool {
        let is_own = frame.is_none_or(|frame| frame.get(RECEIVER) == Some(&self.own.get()));
        self.update(|line| {
            line.is_addressed = is_own && frame.is_some();
            line.range = if frame.is_some() { line.range - 1 } else { line.range + 1 }.clamp(MIN_RANGE, MAX_RANGE);
        });
        is_own
    }
}

/// The permission to send one frame. Dropping it disables the transmitter.
pub struct TransmitGuard<'a, M: RawMutex, C: Clock, D: OutputPin<Error = Infallible>> {
    access: &'a HalfDuplex<M, C, D>,
    transmitter: MutexGuard<'a, M, D>,
    /// The time at which the last byte has been sent.
    end: Instant,
}

impl<M: RawMutex, C: Clock, D: OutputPin<Error = Infallible>> Drop for TransmitGuard<'_, M, C, D> {
    fn drop(&mut self) {
        let Ok(()) = self.transmitter.set_low();
        self.access.bytes_received();
    }
}

/// A pin that does nothing. Use it if the chip or the transceiver enables the transmitter by
/// itself.
#[derive(Clone, Copy, PartialEq, Eq, Default, Debug)]
#[cfg_attr(feature = "defmt", derive(defmt::Format))]
pub struct NoPin;

impl ErrorType for NoPin {
    type Error = Infallible;
}

impl OutputPin for NoPin {
    fn set_low(&mut self) -> Result<(), Infallible> {
        Ok(())
    }

    fn set_high(&mut self) -> Result<(), Infallible> {
        Ok(())
    }
}

/// Adapts the configuration of a node to a shared line with `baud` bits per second.
///
/// It raises the heartbeat interval to 5,000 s for each peer divided by the baud rate, and the
/// election timeout to six of these intervals. Heartbeats then take about an eighth of the line. It
/// also limits the appends in flight to one for each peer.
pub fn tune(config: &mut Config, baud: u32) {
    let heartbeat = u64::from(config.peers().len()) * HEARTBEAT / u64::from(baud.max(1));
    config.heartbeat_interval = config.heartbeat_interval.max(Duration(heartbeat));
    config.election_timeout = config.election_timeout.max(Duration(heartbeat * HEARTBEATS_IN_TIMEOUT));
    config.max_in_flight = 1;
}

impl<M: RawMutex, C, D> fmt::Debug for HalfDuplex<M, C, D> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("HalfDuplex").field("own", &self.own).field("slot", &self.slot).finish_non_exhaustive()
    }
}

impl<M: RawMutex, C: Clock, D: OutputPin<Error = Infallible>> fmt::Debug for TransmitGuard<'_, M, C, D> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("TransmitGuard").field("end", &self.end).finish_non_exhaustive()
    }
}
