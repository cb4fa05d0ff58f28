//! The output pins. A hardware timer ends each of them with the lease, even if the program hangs.
//!
//! # Cuts
//! That timer can *cut* a pin between two cycles, and a late renewal of the lease would switch it
//! on again unnoticed. So after a cut, the pin stays off until `control` has run as on a standby.
//! If the lease is back by then, it is hidden from that call.
//!
//! # Minimum off time
//! A board knows when its own pin went off, but not what another board or its own last run did. It
//! only knows that all loads are off when its lease begins. So the off time also starts with each
//! lease, which needs no message and no flash.

use quoring_core::{Duration, Instant};

use super::binding::Binding;
use super::cycle::lease_end;
use super::health::{CycleSettings, NEVER};

/// A port may switch a pin off this much early without reporting it, as for its timer's resolution.
const TIMER_TOLERANCE: Duration = Duration::from_millis(1);

/// An output pin. Only the active board drives it, and a hardware timer switches it off with the
/// lease, even if the program hangs. List all pins in
/// [`Settings::with_pins`](super::Settings::with_pins).
///
/// ```
/// # use quoring::{Duration, controller::Pin};
/// const COMPRESSOR: Pin = Pin::new(0)
///     .with_release(Duration::from_millis(50))
///     .with_min_off(Duration::from_secs(180));
/// const HEATER: Pin = Pin::new(1).with_release(Duration::from_millis(10));
/// ```
///
/// # Start sequences
/// **Each failover or handover switches all pins off.** So a sequence such as precharge, then main
/// contactor, must run again on the next board. Do not keep its progress in the replicated state.
/// Derive it from [`Cycle::is_on`](super::Cycle::is_on):
///
/// ```
/// # use quoring::{Duration, Instant, controller::{Cycle, Pin}, typed::TypedState};
/// const PRECHARGE: Pin = Pin::new(0);
/// const MAIN: Pin = Pin::new(1).with_min_off(Duration::from_secs(5));
///
/// /// `start` is a local variable of the firmware. Call this in each cycle.
/// fn connect<S: TypedState>(cycle: &mut Cycle<S>, is_wanted: bool, start: &mut Instant) {
///     if !cycle.is_on(PRECHARGE) {
///         *start = cycle.now();
///     }
///     if is_wanted && !cycle.is_on(MAIN) {
///         cycle.drive(PRECHARGE);
///     }
///     if is_wanted && (cycle.is_on(MAIN) || cycle.now() >= *start + Duration::from_secs(2)) {
///         cycle.drive(MAIN);
///     }
/// }
/// ```
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Pin {
    pub(crate) number: u8,
    pub(crate) release: Option<Duration>,
    min_off: Duration,
}

impl Pin {
    /// Creates the pin with this number, from 0 to 7. With [`stm32_board!`](crate::stm32_board),
    /// that is its position in `outputs`.
    #[must_use]
    pub const fn new(number: u8) -> Self {
        Self { number, release: None, min_off: Duration::ZERO }
    }

    /// Sets how long the load takes to turn off. Without this call, the pin needs
    /// [`Settings::with_release`](super::Settings::with_release). The longest release time of all
    /// pins lengthens the election timeout.
    #[must_use]
    pub const fn with_release(self, release: Duration) -> Self {
        Self { release: Some(release), ..self }
    }

    /// Keeps the load off for at least this time, whatever has switched it off: your function, a
    /// late lease, a failover or a restart. Keep calling [`Cycle::drive`](super::Cycle::drive), and
    /// the pin goes on when the time has passed.
    ///
    /// A board cannot know when another one has last driven the load. So it also waits this long
    /// each time it becomes active, even if the load was off. A deadline runs meanwhile, so start a
    /// timed run, such as cranking, only once [`is_on`](super::Cycle::is_on) is true.
    #[must_use]
    pub const fn with_min_off(self, min_off: Duration) -> Self {
        Self { min_off, ..self }
    }

    /// Returns the time that its load takes to go off.
    pub(crate) fn release_or(&self, default: Duration) -> Duration {
        self.release.unwrap_or(default)
    }
}

/// A pin between two cycles. It consists of integers, and starts as zeros.
#[derive(Clone, Copy, Debug, Default)]
pub struct PinState {
    /// Until when the product wants the pin on.
    wanted_end: Instant,
    /// When the timer switches it off before that, or has done so; `NEVER` if it does not.
    cut: Instant,
    /// When the timer switches it off for any reason, or has done so.
    off: Instant,
    /// When its minimum off time ends, unless it is extended before `off`.
    rest_end: Instant,
}

impl PinState {
    /// Keeps the pin on until `end`, as far as the lease and the minimum off time allow. Each call
    /// of `control` must repeat it.
    pub const fn request(&mut self, end: Instant) {
        self.wanted_end = end;
    }

    /// Returns whether the pin is on.
    pub const fn is_on(&self, now: Instant) -> bool {
        now.0 < self.off.0
    }

    /// Returns whether switching the pin on `now` could violate its minimum off time.
    fn must_rest(&self, pin: &Pin, settings: &CycleSettings, now: Instant) -> bool {
        let may_be_off = !self.is_on(now + TIMER_TOLERANCE + settings.margin);
        pin.min_off > Duration::ZERO && may_be_off && now < self.rest_end
    }
}

/// Prepares a call of `control`, and lets it see a cut.
pub(super) fn begin_control<'a>(binding: &mut impl Binding<'a>, now: Instant) {
    let lease_end = lease_end(binding);
    let mut hides_lease = false;
    binding.for_each_pin(&mut |binding, pin, state| {
        let was_cut = now >= state.cut;
        let is_back = was_cut && now < lease_end.saturating_sub(release(binding, pin));
        if is_back || was_cut && now >= lease_end {
            state.cut = NEVER;
        }
        state.wanted_end = Instant(0);
        hides_lease |= is_back;
    });
    binding.state().hides_lease = hides_lease;
}

/// Ends each pin so that its load is off when the product wants that, or at the end of the lease.
pub(super) fn drive<'a>(binding: &mut impl Binding<'a>) {
    binding.for_each_pin(&mut drive_pin);
}

fn release<'a>(binding: &mut impl Binding<'a>, pin: &Pin) -> Duration {
    pin.release_or(binding.state().checks.settings.default_release)
}

fn drive_pin<'a>(binding: &mut impl Binding<'a>, pin: &Pin, state: &mut PinState) {
    let (lease_end, now) = (lease_end(binding), binding.now());
    let release = release(binding, pin);
    let limit = lease_end.saturating_sub(release);
    let wanted_end = core::mem::take(&mut state.wanted_end).saturating_sub(release);
    let stays_off = binding.state().hides_lease || now >= state.cut;
    let off = set_timer(binding, pin, state, now, if stays_off { Instant(0) } else { wanted_end.min(limit) });
    if now >= lease_end {
        state.rest_end = NEVER;
    }
    // The timer may also have expired just before it was set.
    if stays_off || binding.now() >= state.cut {
        binding.state().has_work |= now < limit;
        return;
    }
    // A timer that was left running keeps its cause. If that is the product's end, it is no cut.
    let Some(off) = off else { return };
    let is_on = now < off || state.cut != NEVER;
    state.cut = if is_on && limit <= wanted_end { off } else { NEVER };
}

/// Keeps a pin on until `end`, unless it must rest. Returns when the port switches it off, or
/// `None` if the timer was left running.
fn set_timer<'a>(
    binding: &mut impl Binding<'a>,
    pin: &Pin,
    state: &mut PinState,
    now: Instant,
    end: Instant,
) -> Option<Instant> {
    let must_rest = state.must_rest(pin, &binding.state().checks.settings, now);
    // The pin may be on or off, so its timer must not be set again, but it can run to its end.
    if must_rest && state.is_on(now) && state.off <= end {
        return None;
    }
    let mut end = if must_rest { Instant(0) } else { end };
    binding.drive_until(pin.number, end);
    let set_at = binding.now();
    // After a stall in that call, the pin may have gone off and on again.
    if now < end && state.must_rest(pin, &binding.state().checks.settings, set_at) {
        end = Instant(0);
        binding.drive_until(pin.number, end);
    }
    let load_off = end.max(binding.now()) + release(binding, pin);
    let settings = &binding.state().checks.settings;
    let rest_end = load_off + with_drift(pin.min_off, settings);
    state.off = end.saturating_sub(settings.port_margin);
    state.rest_end = if now < end { rest_end } else { rest_end.min(state.rest_end) };
    Some(state.off)
}

/// Returns how long the fastest clock must count for `time` to pass. It avoids a division: 2^19
/// microseconds are less than a second.
const fn with_drift(time: Duration, settings: &CycleSettings) -> Duration {
    Duration(time.0.saturating_add(Duration((time.0 >> 19) + 1).times(settings.drift_ppm).0))
}
