//! A port that the cluster shares with the program's own frames, which are withdrawn when they
//! would arrive late.

use core::fmt;
use core::task::{Context, Poll, Waker};

use embassy_sync::blocking_mutex::Mutex;
use embassy_sync::blocking_mutex::raw::RawMutex;
use quoring_core::{Duration, Instant};

use super::{BusState, CanFrame, CanPort};
use crate::clock::Clock;
use crate::transport::can::CanConfig;

/// A port or driver that can abort frames that are queued for transmission. An interrupt may call
/// it.
pub trait Withdraw {
    /// Returns whether a frame of the program may still wait. It may count the cluster's, too.
    ///
    /// Ask the controller: many keep their frames through a bus-off, although the driver has
    /// reported an error.
    fn is_sending(&mut self) -> bool;

    /// Drops all waiting frames, also those in a queue of the driver. The controller may finish a
    /// frame that it has started, but must not repeat it.
    fn withdraw(&mut self);
}

/// The reason why [`SharedPort::send_until`] has not taken a frame.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
#[cfg_attr(feature = "defmt", derive(defmt::Format))]
#[non_exhaustive]
pub enum NotSent {
    /// The controller has no space. Try again soon.
    Full,
    /// The frame could not be withdrawn before its end any more.
    Expired,
}

/// A port on which the program sends frames that must not arrive late, such as those for a drive. A
/// reference to it is the [`CanPort`] of the cluster. [Actuators and panels](crate::guide::devices)
/// lists the limits.
///
/// An interrupt calls [`withdraw_if_due`](Self::withdraw_if_due), so `M` must be a mutex that
/// interrupts can lock, such as `CriticalSectionRawMutex`. Let the handlers of panics and faults
/// reset the chip, which also resets its controller.
///
/// ```
/// use quoring::clock::embassy::EmbassyClock;
/// use quoring::mutex::CriticalSectionRawMutex as Mutex;
/// use quoring::transport::can::{CanConfig, CanFrame, CanPort, SharedPort, Withdraw};
/// use quoring::{Duration, OutputLease};
///
/// type Shared<P> = SharedPort<Mutex, P, EmbassyClock>;
///
/// /// The period of the interrupt, and the longest erase that stalls the chip.
/// const LATENCY: Duration = Duration::from_millis(1 + 40);
///
/// fn share<P: CanPort + Withdraw>(port: P, bus: CanConfig) -> Shared<P> {
///     SharedPort::new(port, EmbassyClock, bus, LATENCY) // keep it in a static, for `Can::new`
/// }
///
/// /// Called in each cycle. Without the lease, or without space, it sends nothing.
/// fn cycle<P: CanPort + Withdraw>(port: &Shared<P>, lease: &OutputLease<'_>, value: &CanFrame) {
///     _ = port.send_until(value, lease.end());
/// }
///
/// /// Called every millisecond.
/// fn timer_interrupt<P: CanPort + Withdraw>(port: &Shared<P>) {
///     port.withdraw_if_due();
/// }
/// ```
pub struct SharedPort<M: RawMutex, P, C> {
    controller: Mutex<M, PortState<P>>,
    clock: C,
    bus: CanConfig,
    /// How long before its end a frame is withdrawn.
    margin: Duration,
    listener: fn(&CanFrame),
}

struct PortState<P> {
    port: P,
    /// The earliest end of the program's frames since the port was last seen without any.
    end: Option<Instant>,
    withdrawals: u32,
}

impl<P: Withdraw> PortState<P> {
    fn forget_sent_frames(&mut self) {
        self.end = self.end.filter(|_| self.port.is_sending());
    }
}

impl<M: RawMutex, P: CanPort + Withdraw, C: Clock> SharedPort<M, P, C> {
    /// Creates the port. `clock` is that of the node. `latency` is the longest time between two
    /// calls of [`withdraw_if_due`](Self::withdraw_if_due), **including an erase that stalls the
    /// chip**.
    pub fn new(port: P, clock: C, bus: CanConfig, latency: Duration) -> Self {
        let longest_frame = bus.micros_of_frame(if bus.is_fd() { 64 } else { 8 });
        // Stuff bits make a frame longer than the estimate.
        let margin = Duration(latency.0.saturating_add(2 * u64::from(longest_frame)));
        Self {
            controller: Mutex::new(PortState { port, end: None, withdrawals: 0 }),
            clock,
            bus,
            margin,
            listener: |_| {},
        }
    }

    /// Passes the frames of other devices to `listener`, as far as the controller's filters accept
    /// them. It runs in the node's task, and must not call the transport.
    ///
    /// **The ports for FDCAN and for Linux accept only the cluster's frames.** Add filters as
    /// [`fdcan_port!`](crate::transport::can::fdcan_port) describes, or on Linux read a second
    /// socket.
    #[must_use]
    pub fn with_listener(self, listener: fn(&CanFrame)) -> Self {
        Self { listener, ..self }
    }

    /// Sends a frame, and withdraws it if it cannot arrive by `end`, such as that of the output
    /// lease. All waiting frames are withdrawn at once, at the earliest of their ends.
    ///
    /// The frame has the format of the cluster's frames. If that is CAN FD and the receiver expects
    /// classic frames, call `with_classic_frames` on the port.
    ///
    /// # Errors
    /// See [`NotSent`].
    pub fn send_until(&self, frame: &CanFrame, end: Instant) -> Result<(), NotSent> {
        self.with(|controller| {
            controller.forget_sent_frames();
            if self.is_due(end) {
                return Err(NotSent::Expired);
            }
            if controller.port.poll_send(&mut Context::from_waker(Waker::noop()), frame).is_pending() {
                return Err(NotSent::Full);
            }
            controller.end = Some(controller.end.map_or(end, |earlier| earlier.min(end)));
            Ok(())
        })
    }

    /// Withdraws the waiting frames if one of them would otherwise be late. Call it periodically in
    /// an interrupt, which runs even if the tasks hang. On Linux, use a thread.
    pub fn withdraw_if_due(&self) {
        self.with(|controller| {
            controller.forget_sent_frames();
            if controller.end.take_if(|end| self.is_due(*end)).is_some() {
                controller.port.withdraw();
                controller.withdrawals = controller.withdrawals.wrapping_add(1);
            }
        });
    }

    /// Returns the maximum time by which a frame is withdrawn before its end.
    pub fn margin(&self) -> Duration {
        self.margin
    }

    fn is_due(&self, end: Instant) -> bool {
        self.clock.now() + self.margin >= end
    }
}

impl<M: RawMutex, P, C> SharedPort<M, P, C> {
    fn with<R>(&self, access: impl FnOnce(&mut PortState<P>) -> R) -> R {
        self.controller.lock(access)
    }
}

impl<M: RawMutex, P: CanPort + Withdraw, C> CanPort for &SharedPort<M, P, C> {
    const KEEPS_ORDER: bool = P::KEEPS_ORDER;

    const WAKES: bool = P::WAKES;

    fn poll_send(&mut self, cx: &mut Context<'_>, frame: &CanFrame) -> Poll<()> {
        self.with(|controller| {
            // Afterwards, a port may be unable to tell this frame from those of the program.
            controller.forget_sent_frames();
            controller.port.poll_send(cx, frame)
        })
    }

    fn poll_receive(&mut self, cx: &mut Context<'_>) -> Poll<CanFrame> {
        let received = self.with(|controller| controller.port.poll_receive(cx));
        if let Poll::Ready(frame) = &received
            && self.bus.sender(frame.id()).is_none()
        {
            (self.listener)(frame);
        }
        received
    }

    fn state(&mut self) -> BusState {
        self.with(|controller| controller.port.state())
    }

    fn failed_writes(&self) -> u32 {
        self.with(|controller| controller.port.failed_writes())
    }

    fn withdrawals(&self) -> Option<u32> {
        Some(self.with(|controller| controller.withdrawals))
    }

    fn data_bit_rate(&self) -> Option<u32> {
        self.with(|controller| controller.port.data_bit_rate())
    }
}

impl<M: RawMutex, P, C> fmt::Debug for SharedPort<M, P, C> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("SharedPort").finish_non_exhaustive()
    }
}

impl fmt::Display for NotSent {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Full => "the controller has no space for the frame: try again soon",
            Self::Expired => "the end of the frame is nearer than the latency of its withdrawal",
        })
    }
}

impl core::error::Error for NotSent {}
