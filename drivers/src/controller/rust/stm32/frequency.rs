//! Checks the frequency that the program has stated for its external clock.
//!
//! It compares TIM2 with the internal RC oscillator (HSI), whose cycles LPTIM1 counts for a moment.
//! The LSI is unsuitable: it can run much too fast while it clocks the RTC, as it does by default
//! with Embassy (erratum 2.2.4 of ES0430).

use core::ops::RangeInclusive;

use quoring_core::Duration;
use quoring_ports::Clock;

use super::{Stm32Chip, Stm32Family, Tim2};

/// The accepted speeds of TIM2, in percent. The HSI is within 3 % at any temperature.
const ACCEPTED: RangeInclusive<u32> = 94..=106;

/// External clocks differ by less than this, so another result means that LPTIM1 does not count.
const PLAUSIBLE: RangeInclusive<u32> = 5..=2000;

/// LPTIM1 counts asynchronously, so a reading can be wrong. A debugger can also halt one timer.
const ATTEMPTS: usize = 4;

const WINDOW: Duration = Duration::from_millis(2);

/// Enough for the HSI to start, and for a write to reach the clock domain of LPTIM1.
const SETTLING: Duration = Duration(100);

// The registers of LPTIM1.
const CFGR: u32 = 0x0C;
const CR: u32 = 0x10;
const ARR: u32 = 0x18;
const CNT: u32 = 0x1C;

const PRESCALER: u32 = 128;
const CFGR_PRESC: u32 = PRESCALER.ilog2() << 9;
const CR_ENABLE: u32 = 1;
const CR_CNTSTRT: u32 = 1 << 2;

/// Some bits of a register of the RCC: its address, their mask, and the value that the check needs.
#[derive(Clone, Copy)]
struct ClockField(u32, u32, u32);

struct LptimRegisters {
    lptim1: u32,
    hsi_megahertz: u32,
    hsi_on: ClockField,
    source: ClockField,
    enable: ClockField,
    reset: ClockField,
    /// Settings that other peripherals share, so the check cannot change them.
    shared: &'static [ClockField],
}

const fn bit(address: u32, number: u32) -> ClockField {
    ClockField(address, 1 << number, 1 << number)
}

const G0: LptimRegisters = LptimRegisters {
    lptim1: 0x4000_7C00,
    hsi_megahertz: 16,
    hsi_on: bit(0x4002_1000, 8),
    source: ClockField(0x4002_1054, 3 << 18, 2 << 18),
    enable: bit(0x4002_103C, 31),
    reset: bit(0x4002_102C, 31),
    shared: &[],
};

const G4: LptimRegisters = LptimRegisters {
    source: ClockField(0x4002_1088, 3 << 18, 2 << 18),
    enable: bit(0x4002_1058, 31),
    reset: bit(0x4002_1038, 31),
    ..G0
};

const H7: LptimRegisters = LptimRegisters {
    lptim1: 0x4000_2400,
    hsi_megahertz: 64,
    hsi_on: bit(0x5802_4400, 0),
    source: ClockField(0x5802_4454, 7 << 28, 5 << 28), // per_ck
    enable: bit(0x5802_44E8, 9),
    reset: bit(0x5802_4490, 9),
    // The HSI is undivided, and is the source of per_ck.
    shared: &[ClockField(0x5802_4400, 3 << 3, 0), ClockField(0x5802_444C, 3 << 28, 0)],
};

/// Refuses a clock whose frequency is not the stated one. TIM2 must run.
///
/// # Panics
/// If TIM2 is more than 6 % too fast or too slow.
pub fn check_frequency<C: Stm32Chip>(chip: C, timer: Tim2<C>) {
    let Some(percent) = measure_speed(chip, timer) else { return };
    if PLAUSIBLE.contains(&percent) && !ACCEPTED.contains(&percent) {
        #[cfg(feature = "defmt")]
        defmt::error!("the external clock runs at {=u32} % of its stated frequency", percent);
        super::refuse("the external clock has another frequency than stated: correct it in `stm32_config!`");
    }
}

/// Returns the speed of TIM2 in percent, or `None` if the program uses LPTIM1 or has changed a
/// shared setting. It leaves all registers as they were.
fn measure_speed<C: Stm32Chip>(chip: C, timer: Tim2<C>) -> Option<u32> {
    let LptimRegisters { lptim1, hsi_megahertz, hsi_on, source, enable, reset, shared } = const {
        match C::FAMILY {
            Stm32Family::G0 => G0,
            Stm32Family::G4 => G4,
            Stm32Family::H7 => H7,
        }
    };
    if enable.is_set(chip) || !shared.iter().all(|field| field.is_set(chip)) {
        return None;
    }
    let before = [hsi_on.set(chip), source.set(chip), enable.set(chip)];
    for (register, value) in [(CFGR, CFGR_PRESC), (CR, CR_ENABLE), (ARR, 0xFFFF), (CR, CR_ENABLE | CR_CNTSTRT)] {
        timer.wait(SETTLING);
        chip.put(lptim1 + register, value);
    }
    timer.wait(SETTLING);

    let read = || critical_section::with(|_| (timer.now().0 as u32, chip.get(lptim1 + CNT) as u16));
    let mut percent = 0;
    for _ in 0..ATTEMPTS {
        let start = read();
        timer.wait(WINDOW);
        let end = read();
        let true_micros = u32::from(end.1.wrapping_sub(start.1)) * PRESCALER / hsi_megahertz;
        percent = end.0.wrapping_sub(start.0).saturating_mul(100).checked_div(true_micros).unwrap_or(0);
        if ACCEPTED.contains(&percent) {
            break;
        }
    }

    reset.set(chip).set(chip);
    for field in before.iter().rev() {
        field.set(chip);
    }
    Some(percent)
}

impl ClockField {
    fn is_set(self, chip: impl Stm32Chip) -> bool {
        let Self(address, mask, value) = self;
        chip.get(address) & mask == value
    }

    /// Writes the value, and returns the field with its earlier one.
    fn set(self, chip: impl Stm32Chip) -> Self {
        let Self(address, mask, value) = self;
        critical_section::with(|_| {
            let register = chip.get(address);
            chip.put(address, register & !mask | value);
            Self(address, mask, register & mask)
        })
    }
}
