//! A transport for CAN and CAN FD, for up to 8 nodes. [The guide](crate::guide::can) says how to
//! use it, and [`LINKS.md`](crate::guide::formats::links) draws the bytes.
//!
//! The frequent messages take a single frame of 8 bytes, once for all followers. The receiver
//! rebuilds each message from the one before it, so the node gets the bytes that were sent:
//!
//! ```text
//! send ----> outbox of each peer --> short form, or in full --> frames --.
//!                                        ^ history                       | CanPort
//! receive <-- checksum or tag <------ rebuilt message <------- frames <--'
//! ```

mod buffers;
mod config;
mod duplicate_id;
mod fdcan;
mod format;
mod history;
mod layout;
mod link;
mod peer;
mod port;
mod receive;
mod records;
mod shorten;
#[cfg(all(feature = "socketcan", target_os = "linux"))]
mod socket;
mod status;
mod tags;
mod transmit;
mod twai;
mod update;

use core::cell::RefCell;
use core::fmt;
use core::future::{pending, poll_fn};
use core::task::{Context, Poll};

use embassy_futures::select::{Either, select};
use embassy_futures::yield_now;
use embassy_sync::blocking_mutex::Mutex;
use embassy_sync::blocking_mutex::raw::RawMutex;
use embassy_sync::waitqueue::WakerRegistration;
#[doc(no_inline)]
pub use embedded_can::{ExtendedId, Id, StandardId};
use quoring_core::{Config, Duration, Instant, NodeId};

pub use self::buffers::CanBuffers;
pub use self::config::CanConfig;
#[cfg(feature = "testing")]
#[doc(hidden)]
pub use self::link::CanFault;
use self::link::CanLink;
use self::peer::Payload;
pub use self::port::{BusState, CanFrame, CanPort, PolledPort};
use self::receive::Delivery;
#[cfg(all(feature = "socketcan", target_os = "linux"))]
pub use self::socket::SocketCan;
pub use self::status::CanStatus;
use self::status::count;
use self::tags::TagOf;
pub use self::update::CanWithFragments;
use super::Transport;
#[cfg(feature = "sealed")]
pub use super::sealed::can::{Mac, SealedCan};
use crate::clock::Clock;
#[doc(inline)]
pub use crate::{__fdcan_port as fdcan_port, __twai_port as twai_port};

/// A transport over the CAN controller `P`. `C` is the clock of the node.
///
/// Frames leave only while [`receive`](Transport::receive) runs, which it does in every node and
/// witness. Neither `send` nor `receive` fails because of the bus: see [`status`](Self::status).
///
/// `M` guards the state and the port. Use `NoopRawMutex` on one executor,
/// `CriticalSectionRawMutex` between threads or interrupts.
pub struct Can<'b, M: RawMutex, P, C> {
    clock: C,
    pump: Mutex<M, RefCell<Pump<'b, P>>>,
}

/// The reason why a transport was not created, or a message not sent.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
#[cfg_attr(feature = "defmt", derive(defmt::Format))]
#[non_exhaustive]
pub enum CanError {
    /// The first identifier is too large or not a multiple of 32, or the bit rate is 0.
    Config,
    /// This node has an id above 7, or is not a peer.
    NodeId(NodeId),
    /// The cluster has more than `PEERS` other nodes.
    Peers,
    /// The message has this many bytes, more than `FRAME`. Use the same size for the node.
    TooLarge(usize),
}

impl<'b, M: RawMutex, P: CanPort, C: Clock> Can<'b, M, P, C> {
    /// Creates the transport of a node with this configuration. Set its timeouts before.
    ///
    /// # Errors
    /// See [`CanError`].
    pub fn new<const FRAME: usize, const PEERS: usize>(
        port: P,
        clock: C,
        node: &Config,
        bus: CanConfig,
        buffers: &'b mut CanBuffers<FRAME, PEERS>,
    ) -> Result<Self, CanError> {
        let link = CanLink::new(node, bus, buffers, P::KEEPS_ORDER)?;
        let pump = Pump { port, link, receiver: WakerRegistration::new(), full_since: None };
        Ok(Self { clock, pump: Mutex::new(RefCell::new(pump)) })
    }

    /// Returns the state of the bus, and the counters.
    pub fn status(&self) -> CanStatus {
        self.with(|pump, now| CanStatus { bus: pump.port.state(), ..pump.link.status(now) })
    }

    /// Leaves out a rule, for the project's own tests.
    #[cfg(feature = "testing")]
    #[doc(hidden)]
    pub fn plant(&self, fault: CanFault) {
        self.with(|pump, _| pump.link.fault = Some(fault));
    }

    /// Makes short forms carry the tags of sealed messages.
    #[cfg(feature = "sealed")]
    pub(super) fn use_tags(&self) {
        self.with(|pump, _| pump.link.uses_tags = true);
    }

    /// Receives the next sealed message. Cancel-safe.
    #[cfg(feature = "sealed")]
    pub(super) fn receive_sealed(
        &self,
        buffer: &mut [u8],
        tag_of: impl Fn(&mut [u8]) -> Option<[u8; 8]>,
    ) -> impl Future<Output = usize> {
        self.run(buffer, tag_of, |_, _, _| None)
    }

    /// Sends and receives frames until a message has arrived. Cancel-safe.
    async fn run(
        &self,
        buffer: &mut [u8],
        tag_of: impl Fn(&mut [u8]) -> Option<[u8; 8]>,
        other: impl Fn(&mut CanLink<'_>, &CanFrame, &mut Delivery<'_>) -> Option<usize>,
    ) -> usize {
        let mut deadline = NEVER;
        loop {
            let pumped = poll_fn(|cx| {
                let (tag_of, other): (TagOf<'_>, OtherFrames<'_>) = (&tag_of, &other);
                match self.with(|pump, now| pump.poll(cx, &mut Delivery { now, buffer, tag_of }, other)) {
                    PumpResult::WaitUntil(next) if next >= deadline => Poll::Pending,
                    result => Poll::Ready(result),
                }
            });
            let timer =
                async { if deadline == NEVER { pending().await } else { self.clock.sleep_until(deadline).await } };
            let result = select(pumped, timer).await;
            match result {
                Either::First(PumpResult::Message(len)) => return len,
                Either::First(PumpResult::WaitUntil(next)) => deadline = next,
                Either::First(PumpResult::Yield) => yield_now().await,
                Either::Second(()) => deadline = NEVER,
            }
        }
    }

    /// Puts bytes into the outbox of a peer. Drops them if there is no space within an election
    /// timeout. Cancel-safe.
    async fn push(&self, peer: NodeId, payload: Payload, bytes: &[u8]) -> Result<(), CanError> {
        let (index, end) = self.with(|Pump { link, .. }, now| {
            if bytes.len() > link.bytes.longest() {
                return Err(CanError::TooLarge(bytes.len()));
            }
            Ok((link.index(peer.get()).ok_or(CanError::NodeId(peer))?, now + link.election_timeout))
        })?;
        let pushed = poll_fn(|cx| self.with(|pump, now| pump.poll_push(cx, now, index, payload, bytes)));
        if let Either::Second(()) = select(pushed, self.clock.sleep_until(end)).await {
            self.with(|pump, _| count(&mut pump.link.status.unsent));
        }
        Ok(())
    }

    fn with<R>(&self, access: impl FnOnce(&mut Pump<'b, P>, Instant) -> R) -> R {
        let now = self.clock.now();
        self.pump.lock(|pump| access(&mut pump.borrow_mut(), now))
    }
}

impl<M: RawMutex, P: CanPort, C: Clock> Transport for Can<'_, M, P, C> {
    type Error = CanError;

    // Not an `async fn`, which would be one more state machine.
    fn send(&self, peer: NodeId, frame: &[u8]) -> impl Future<Output = Result<(), CanError>> {
        self.push(peer, Payload::Message, frame)
    }

    async fn receive(&self, buffer: &mut [u8]) -> Result<usize, CanError> {
        Ok(self.run(buffer, |_| None, |_, _, _| None).await)
    }
}

/// How many frames are received, and how many sent, before the other tasks run.
const BURST: usize = 16;

/// The deadline of a task that waits only until it is woken.
const NEVER: Instant = Instant(u64::MAX);

/// A function that handles a frame with another identifier. It may complete a message.
type OtherFrames<'f> = &'f dyn Fn(&mut CanLink<'_>, &CanFrame, &mut Delivery<'_>) -> Option<usize>;

/// A controller and the link on it.
struct Pump<'b, P> {
    port: P,
    link: CanLink<'b>,
    /// The task that receives, and so sends.
    receiver: WakerRegistration,
    /// Since when the controller has been full.
    full_since: Option<Instant>,
}

/// What the receiving task does next.
enum PumpResult {
    /// It returns the message of this length.
    Message(usize),
    /// It lets the other tasks run.
    Yield,
    /// It waits until it is woken, but no longer than this.
    WaitUntil(Instant),
}

impl<P: CanPort> Pump<'_, P> {
    /// Puts bytes into the outbox of a peer as soon as there is space.
    fn poll_push(&mut self, cx: &Context<'_>, now: Instant, index: usize, payload: Payload, bytes: &[u8]) -> Poll<()> {
        if self.link.push(now, index, payload, bytes).is_some() {
            self.receiver.wake();
            return Poll::Ready(());
        }
        if let Some(peer) = self.link.peers.get_mut(index) {
            peer.register_sender(cx.waker());
        }
        Poll::Pending
    }

    /// Sends what the controller takes, and receives until a message is complete.
    fn poll(&mut self, cx: &mut Context<'_>, to: &mut Delivery<'_>, other: OtherFrames<'_>) -> PumpResult {
        if let Some(len) = self.link.take_second(to.buffer) {
            return PumpResult::Message(len);
        }
        self.receiver.register(cx.waker());
        // First, so that frames leave even if others arrive without a pause.
        let next = self.transmit(cx, to);
        for received in 0..BURST {
            let Poll::Ready(frame) = self.port.poll_receive(cx) else {
                return match next {
                    // A frame may have changed what there is to send.
                    _ if received > 0 => PumpResult::Yield,
                    PumpResult::WaitUntil(end) if !P::WAKES => {
                        PumpResult::WaitUntil(end.min(to.now + self.half_frame()))
                    }
                    next => next,
                };
            };
            let len = match self.link.config.sender(frame.id()) {
                Some(sender) => self.link.handle_frame(sender, &frame, to),
                None => other(&mut self.link, &frame, to),
            };
            if let Some(len) = len {
                return PumpResult::Message(len);
            }
        }
        PumpResult::Yield
    }

    fn transmit(&mut self, cx: &mut Context<'_>, to: &mut Delivery<'_>) -> PumpResult {
        let now = to.now;
        if let Some(end) = self.link.update(now, self.port.state()) {
            return PumpResult::WaitUntil(end);
        }
        for _ in 0..BURST {
            let frame = match self.link.next_frame(now, to.buffer) {
                Ok(frame) => frame,
                Err(next) => return next,
            };
            if self.port.poll_send(cx, frame).is_pending() {
                // The port may wake nobody. On a bus that takes nothing, ask ever more rarely.
                let waited = now - *self.full_since.get_or_insert(now);
                let pause = Duration(waited.0 / 4).min(self.link.heartbeat).max(self.half_frame());
                return PumpResult::WaitUntil(now + pause);
            }
            (self.link.ready, self.full_since) = (None, None);
        }
        PumpResult::Yield
    }

    fn half_frame(&self) -> Duration {
        Duration(self.link.config.frame_time().0 / 2)
    }
}

impl<M: RawMutex, P, C> fmt::Debug for Can<'_, M, P, C> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Can").finish_non_exhaustive()
    }
}

impl fmt::Display for CanError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Config => {
                f.write_str("the first identifier must be a valid multiple of 32, and the bit rate above 0")
            }
            Self::NodeId(node) => write!(f, "node {node} is not on this bus: use the ids 0 to 7"),
            Self::Peers => f.write_str("the cluster has more nodes than `PEERS` allows: use larger `CanBuffers`"),
            Self::TooLarge(size) => write!(f, "a message of {size} bytes is too large: use larger `CanBuffers`"),
        }
    }
}

impl core::error::Error for CanError {}
