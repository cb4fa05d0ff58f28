//! The chip's random number generator.

/// Runs `$wait` while the RNG works, and returns 64 random bits; 0 if the chip has no RNG, or its
/// clock is off. The program keeps the peripheral, and its settings.
#[doc(hidden)]
#[macro_export]
macro_rules! __stm32_random {
    (G0, $wait:expr) => {{
        $wait;
        0
    }};
    ($family:ident, $wait:expr) => {{
        use ::embassy_stm32::pac::{RCC, RNG};

        RCC.ahb2enr().modify(|clocks| clocks.set_rngen(true));
        // The read delays the next access until the clock runs.
        let _ = RCC.ahb2enr().read();
        let settings = RNG.cr().read();
        RNG.cr().modify(|settings| settings.set_rngen(true));
        $wait;
        let word = || if RNG.sr().read().drdy() { u64::from(RNG.dr().read()) } else { 0 };
        let random = word() << 32 | word();
        RNG.cr().write_value(settings);
        random
    }};
}
