//! Critical sections that do not hold back the dual timer, and measure their own length.
//!
//! The critical sections of `cortex-m` disable all interrupts. With them, no interrupt could
//! observe the core while it works.

use core::sync::atomic::{AtomicU32, Ordering};

use cortex_m::register::{basepri, basepri_max};
use critical_section::{Impl, RawRestoreState, set_impl};
use quoring_mps2::ticks;

/// The highest priority that critical sections hold back.
const HELD_BACK: u8 = 0x20;

static BEGUN: AtomicU32 = AtomicU32::new(0);
static LONGEST: AtomicU32 = AtomicU32::new(0);

struct Sections;

set_impl!(Sections);

// SAFETY: there is one core. All code that shares data in critical sections has a lower priority
// than `HELD_BACK`, so a section is never interrupted by another one. The dual timer uses none.
unsafe impl Impl for Sections {
    unsafe fn acquire() -> RawRestoreState {
        let before = basepri::read();
        basepri_max::write(HELD_BACK);
        if before == 0 {
            BEGUN.store(ticks(), Ordering::Relaxed);
        }
        before.into()
    }

    unsafe fn release(before: RawRestoreState) {
        if before == 0 {
            let lasted = ticks().wrapping_sub(BEGUN.load(Ordering::Relaxed));
            LONGEST.fetch_max(lasted, Ordering::Relaxed);
        }
        // SAFETY: this restores the previous value.
        unsafe { basepri::write(before as u8) };
    }
}

/// Returns whether a critical section was interrupted.
pub(crate) fn is_open() -> bool {
    basepri::read() != 0
}

/// Returns the length of the longest section in ticks, and resets it.
pub(crate) fn take_longest() -> u32 {
    LONGEST.swap(0, Ordering::Relaxed)
}
