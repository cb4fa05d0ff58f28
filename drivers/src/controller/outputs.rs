//! The frames that the active board sends. The port withdraws them at the end of the lease, even if
//! the program hangs.

mod withdrawals;

use core::mem::{replace, take};

use quoring_core::{Duration, Instant};

use self::withdrawals::FrameFate;
pub use self::withdrawals::Withdrawals;
use super::CLASSIC_DATA;
use super::binding::{Binding, OutgoingFrame};
use super::error_code::ErrorCode;
use super::health::NEVER;
use super::identifiers::FrameAddress;
use super::inputs::{Input, InputKind};
use super::maintenance::BoardReason;
use super::warning::WarningKind;
use crate::plain::copy;

/// The retry delay for an output frame when the CAN controller is full.
const RETRY: Duration = Duration::from_millis(1);

/// The period of an output that is not repeated.
const ONCE: Duration = Duration(u64::MAX);

/// A periodic CAN frame for an actuator. Only the active board sends it, and a frame that would
/// arrive after a failover is withdrawn. The actuator must enter its safe state when the frames
/// stop.
///
/// Unless the log is in a separate flash bank, an erase can delay a frame, by up to 40 ms on an
/// STM32G0. If the CAN controller is full, the most overdue output goes first. One that waits for
/// an election timeout causes [a warning](super::Warning::LateOutput).
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Output {
    pub(crate) address: FrameAddress,
    pub(crate) size: u8,
    pub(crate) period: Duration,
    /// The minimum interval, if a change is sent at once.
    change_interval: Option<Duration>,
    is_live: bool,
    pub(super) is_fd: bool,
}

impl Output {
    /// Creates a frame with `size` bytes: a classic one with up to 8, and otherwise
    /// [one of CAN FD](super::Memory::with_long_frames). An identifier above 0x7FF has 29 bits.
    #[must_use]
    pub const fn new(id: u32, size: u8, period: Duration) -> Self {
        Self::at(FrameAddress::of(id), size, period, size as usize > CLASSIC_DATA)
    }

    /// Creates any periodic output, for a binding.
    #[doc(hidden)]
    #[must_use]
    pub const fn at(address: FrameAddress, size: u8, period: Duration, is_fd: bool) -> Self {
        Self { address, size, period, change_interval: None, is_live: false, is_fd }
    }

    /// Creates a frame that is not repeated, such as an NMT start, an SDO write or a drive's
    /// "enable". Send it with [`Cycle::send_once`](super::Cycle::send_once).
    #[must_use]
    pub const fn once(id: u32, size: u8) -> Self {
        Self::new(id, size, ONCE)
    }

    /// Also sends the frame as soon as its data changes, but at least `min_interval` after the last
    /// one. Of several changes within that interval, only the newest is sent. A board that has just
    /// become active sends at once.
    #[must_use]
    pub const fn on_change(self, min_interval: Duration) -> Self {
        Self { change_interval: Some(min_interval), ..self }
    }

    /// Lets all boards receive the frame, so that [`Cycle::last_sent`](super::Cycle::last_sent)
    /// returns the last one from any board. If you compute each frame from the last one, the value
    /// advances once for each frame, and continues across a failover without a jump. It never goes
    /// to flash, so it is lost if all boards lose power.
    ///
    /// ```
    /// # use quoring::{Duration, controller::{Cycle, Output}, typed::TypedState};
    /// const INTEGRAL: Output = Output::new(0x280, 4, Duration::from_millis(100)).live();
    /// const DRIVE: Output = Output::new(0x202, 2, Duration::from_millis(20)).live();
    ///
    /// fn regulate<S: TypedState>(cycle: &mut Cycle<S>, error: f32) {
    ///     let last = cycle.last_sent(INTEGRAL).map_or(0.0, f32::from_le_bytes);
    ///     let integral = (last + 0.1 * error).clamp(0.0, 255.0); // 0.1 s for each frame
    ///     cycle.set(INTEGRAL, &integral.to_le_bytes());
    ///
    ///     let alive = cycle.last_sent(DRIVE).map_or(0, |[_, alive]| (alive + 1) % 16);
    ///     cycle.set(DRIVE, &[(integral + 5.0 * error) as u8, alive]);
    /// }
    /// ```
    ///
    /// No device needs to read the frame. A board that has started or returned ranks last in a
    /// failover until it has received one, for up to three periods. A board that has missed frames
    /// continues from an older value, and a frame that is withdrawn leaves a step of two.
    ///
    /// The value does not advance while no board is active, so a total such as a charge or run time
    /// misses each gap. A counter differs in every frame, so [`on_change`](Self::on_change) would
    /// send it at the minimum interval.
    #[must_use]
    pub const fn live(self) -> Self {
        Self { is_live: true, ..self }
    }

    /// Uses the extended frame format even for an identifier up to 0x7FF.
    #[must_use]
    pub const fn extended(mut self) -> Self {
        self.address.is_extended = true;
        self
    }

    /// Sends the frame on [the second bus](super::Settings::with_second_bus).
    #[must_use]
    pub const fn on_second_bus(mut self) -> Self {
        self.address.bus = 1;
        self
    }

    pub(super) const fn is_repeated(&self) -> bool {
        self.period.0 != ONCE.0
    }

    /// Returns the input that receives the frames of a live output.
    pub(super) fn live_input(&self) -> Option<Input> {
        let input = Input::of_kind(InputKind::Live, self.address, self.size, self.period);
        (self.is_live && self.is_repeated()).then_some(input)
    }
}

/// The state of an output. It consists of integers and flags, and starts as zeros.
#[derive(Clone, Copy, Debug, Default)]
pub struct OutputState {
    /// When the port has taken the last frame.
    queued_at: Instant,
    /// Since when the port refuses the frame in each cycle.
    waits_since: Instant,
    fate: FrameFate,
    /// Whether the port has refused the frame in this cycle.
    is_refused: bool,
    /// Whether the product has set the data in its last call.
    is_set: bool,
    /// Whether the port has taken a frame with this data, and the product has kept setting it.
    is_sent: bool,
    /// Whether the product sets data, although the size is 0.
    loses_data: bool,
}

/// An output with its memory.
#[derive(Debug)]
pub struct OutputSlot<'s> {
    /// The declaration.
    pub output: Output,
    /// Its state.
    pub state: &'s mut OutputState,
    /// The data that the product has set last.
    pub data: &'s mut [u8],
}

impl OutputSlot<'_> {
    /// Sets the data for the frames until the next call of `control`. It ignores any further bytes.
    pub fn set(&mut self, data: &[u8]) {
        let size = self.output.size.into();
        self.state.is_set = true;
        self.state.is_sent &= self.data.iter().zip(data).take(size).all(|(old, new)| old == new);
        self.state.loses_data = size == 0 && data.iter().any(|&byte| byte != 0);
        copy(data, self.data);
    }

    /// Returns when the next frame is due.
    fn due(&self, election_timeout: Duration) -> Instant {
        let (Output { period, change_interval, .. }, state) = (self.output, &*self.state);
        let min_interval = change_interval.unwrap_or_default();
        let interval = match state.fate {
            _ if !state.is_set => return NEVER,
            FrameFate::None => return Instant(0),
            _ if change_interval.is_some() && !state.is_sent => min_interval,
            FrameFate::Withdrawn => min_interval,
            // A doubt can arise in each round, and must not flood the bus. A faster output is
            // repeated within the longest gap anyway.
            FrameFate::Doubtful => min_interval.max(Duration(election_timeout.0 / 2)),
            FrameFate::Queued => period,
        };
        state.queued_at + interval.min(period)
    }

    /// Passes a frame to the port. It stays due unless the result is [`OK`](ErrorCode::OK).
    fn send<'a>(&mut self, binding: &mut impl Binding<'a>, end: Instant) -> ErrorCode {
        let (Output { address, size, is_fd, .. }, state) = (self.output, &mut *self.state);
        let data = self.data.get(..size.into()).unwrap_or_default();
        let result = binding.send_until(&OutgoingFrame { address, is_fd, data }, end);
        let now = binding.state().now;
        state.is_refused = result != ErrorCode::OK;
        if !state.is_refused {
            (state.queued_at, state.fate, state.is_sent) = (now, FrameFate::Queued, true);
            if self.output.live_input().is_some() {
                binding.for_each_input(&mut |_, input| input.hear_own(address, data));
            }
        } else if now - state.waits_since >= binding.state().checks.settings.election_timeout {
            binding.state().checks.note(address.warning(WarningKind::LATE_OUTPUT, 0));
        }
        result
    }
}

/// Checks that the board can send each output. Only a board with two buses has a bus fault.
pub(super) fn check<'a>(binding: &mut impl Binding<'a>) {
    binding.for_each_output(&mut |binding, slot| {
        let address @ FrameAddress { id, bus, .. } = slot.output.address;
        if slot.state.loses_data {
            binding.state().checks.warn(address.warning(WarningKind::NO_SIZE, 0));
        }
        if binding.has_bus_fault(bus) {
            binding.state().checks.miss(BoardReason::Output { id, bus });
        }
    });
}

/// Prepares a call of `control`, which must set each output again.
pub(super) fn begin_control<'a>(binding: &mut impl Binding<'a>) {
    let now = binding.state().now;
    binding.for_each_output(&mut |_, slot| {
        slot.state.is_sent &= take(&mut slot.state.is_set);
        if !take(&mut slot.state.is_refused) {
            slot.state.waits_since = now;
        }
    });
}

/// Sends the outputs that are due, on the active board. Returns when the next one is.
pub(super) fn send_frames<'a>(binding: &mut impl Binding<'a>) -> Instant {
    let (Some(lease), checked) = (binding.lease(), binding.now()) else { return NEVER };
    let state = binding.state();
    // With a hidden lease, the product has set its outputs for a standby. A cycle follows at once.
    if !state.is_active(lease, checked) {
        state.withdrawals.note_standby();
        return NEVER;
    }
    let (now, timeout) = (state.now, state.checks.settings.election_timeout);
    let fates = Withdrawals::check(binding, lease.end());
    let (mut next, mut retry) = (NEVER, NEVER);
    binding.for_each_output(&mut |_, slot| {
        if let Some(&fate) = fates.get(usize::from(slot.output.address.bus)) {
            slot.state.fate = slot.state.fate.min(fate);
        }
        next = next.min(slot.due(timeout));
    });
    // The most overdue output goes first, so that no other one can starve it.
    while next <= now && next != NEVER {
        let turn = replace(&mut next, NEVER);
        binding.for_each_output(&mut |binding, slot| {
            if slot.due(timeout) == turn && slot.send(binding, lease.end()) == ErrorCode::BUSY {
                retry = now + RETRY;
            }
            next = Some(slot.due(timeout)).filter(|&due| due > turn).map_or(next, |due| due.min(next));
        });
    }
    next.min(retry)
}
