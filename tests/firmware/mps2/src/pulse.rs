//! An output that is on while a timer runs, so that it ends even if the program hangs.
//!
//! On a chip, the timer switches a pin. This board has no such pin, and tests observe the registers
//! of the timer instead. It is the second one of the dual timer.

quoring_mmio::registers! {
    LOAD = 0x4000_2020,
    CONTROL = 0x4000_2028,
}

/// Bits of [`CONTROL`].
const ONE_SHOT: u32 = 1;
const WIDE: u32 = 1 << 1;
const ENABLE: u32 = 1 << 7;

/// Ticks per microsecond.
const TICKS: u32 = 25;

/// Switches the output on for this many microseconds from now, at most 171 seconds; 0 switches it
/// off.
pub fn drive(micros: u32) {
    if micros == 0 {
        CONTROL.write(0);
    } else {
        LOAD.write(micros.saturating_mul(TICKS));
        CONTROL.write(ENABLE | WIDE | ONE_SHOT);
    }
}
