//! Driver for the chip's random number generator.

quoring_mmio::registers! {
    START = 0x4000_D000,
    STOP = 0x4000_D004,
    VALRDY = 0x4000_D100,
    VALUE = 0x4000_D508,
}

/// Returns a random number. This takes about a millisecond.
pub(crate) fn number() -> u64 {
    START.write(1);
    let number = (0..size_of::<u64>()).fold(0, |number, _| {
        while VALRDY.read() == 0 {}
        VALRDY.write(0);
        number << 8 | u64::from(VALUE.read())
    });
    STOP.write(1);
    number
}
