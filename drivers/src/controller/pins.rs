//! The output pins of a product.

use quoring_core::Duration;

use crate::engine::controller::PinFacts;

/// The most output pins of a board.
pub(crate) const PINS: usize = 8;

/// An output pin. Only the active board drives it, and a hardware timer switches it off with the
/// lease, even if the program hangs. List all pins in
/// [`Settings::with_pins`](super::Settings::with_pins).
///
/// ```
/// # use quoring::{Duration, controller::Pin};
/// const COMPRESSOR: Pin = Pin::new(0)
///     .with_release(Duration::from_millis(50))
///     .with_min_off(Duration::from_secs(180));
/// const HEATER: Pin = Pin::new(1);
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
    release: Option<Duration>,
    min_off: Duration,
}

impl Pin {
    /// Creates the pin with this number, from 0 to 7. With [`stm32_board!`](crate::stm32_board),
    /// that is its position in `outputs`.
    #[must_use]
    pub const fn new(number: u8) -> Self {
        Self { number, release: None, min_off: Duration::ZERO }
    }

    /// Sets how long the load takes to turn off; by default, the time in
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

    pub(crate) fn facts(self, default_release: Duration) -> PinFacts {
        PinFacts { number: self.number, release: self.release.unwrap_or(default_release), min_off: self.min_off }
    }
}
