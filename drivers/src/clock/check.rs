//! An on-target check that a clock keeps running.

use core::fmt;

use quoring_core::Duration;

use super::Clock;

/// The clock advanced by less than the elapsed time.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
#[cfg_attr(feature = "defmt", derive(defmt::Format))]
#[non_exhaustive]
pub struct LostTime {
    /// The measured time; 0 if the clock went backward.
    pub shown: Duration,
}

/// Checks on a board that `clock` keeps running during `action`, which takes at least `shortest`.
///
/// Before you rely on the [output lease](crate::guide::node_outputs), call it with the erase of a
/// spare page that contains data, and with each sleep mode that you use. Let another timer end the
/// sleep.
///
/// ```
/// use quoring::Duration;
/// use quoring::clock::check_runs_during;
///
/// # let clock = quoring::clock::system::SystemClock::new();
/// # let erase_spare_page = || std::thread::sleep(std::time::Duration::from_millis(22));
/// // The data sheet says that an erase usually takes 22 ms.
/// check_runs_during(&clock, Duration::from_millis(11), erase_spare_page)?;
/// # Ok::<(), quoring::clock::LostTime>(())
/// ```
///
/// # Errors
/// The clock advanced by less than `shortest`.
pub fn check_runs_during(clock: &impl Clock, shortest: Duration, action: impl FnOnce()) -> Result<(), LostTime> {
    let before = clock.now();
    action();
    let shown = clock.now() - before;
    if shown < shortest { Err(LostTime { shown }) } else { Ok(()) }
}

impl fmt::Display for LostTime {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(
            f,
            "the clock stood still, and has counted only {} us: read a free-running hardware counter",
            self.shown.0
        )
    }
}

impl core::error::Error for LostTime {}
