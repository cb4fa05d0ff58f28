//! The startup checks of the external clock, on a model of the RCC, TIM2 and LPTIM1.

use std::boxed::Box;
use std::cell::{Cell, RefCell};
use std::collections::BTreeMap;
use std::panic::{AssertUnwindSafe, catch_unwind};

use super::*;

const TIM2_CNT: u32 = 0x4000_0024;
const HSEON: u32 = 1 << 16;
const HSERDY: u32 = 1 << 17;
const HSEBYP: u32 = 1 << 18;

/// For each family: the counter of LPTIM1, the HSI's megahertz, and the timer's enable bit.
const LPTIM1: [(u32, u64, (u32, u32)); 3] = [
    (0x4000_7C1C, 16, (0x4002_103C, 1 << 31)),
    (0x4000_7C1C, 16, (0x4002_1058, 1 << 31)),
    (0x4000_241C, 64, (0x5802_44E8, 1 << 9)),
];

#[derive(Default)]
struct Clocks {
    true_micros: u64,
    /// The speed of TIM2 relative to the HSI.
    percent: u64,
    /// How many of the next readings of LPTIM1 are wrong.
    glitches: u64,
    is_stopped: bool,
    registers: BTreeMap<u32, u32>,
}

#[derive(Clone, Copy)]
struct ClockModel<const FAMILY: u8>(&'static RefCell<Clocks>);

impl<const FAMILY: u8> Stm32Chip for ClockModel<FAMILY> {
    const FAMILY: Stm32Family = Fixed::<FAMILY>::FAMILY;
    const FLASH: FlashTiming = Fixed::<FAMILY>::FLASH;

    fn get(self, address: u32) -> u32 {
        let (counter, megahertz, _) = LPTIM1[usize::from(FAMILY)];
        let clocks = &mut *self.0.borrow_mut();
        clocks.true_micros += 3;
        if address == counter && !clocks.is_stopped {
            let error = 100 * clocks.glitches;
            clocks.glitches = clocks.glitches.saturating_sub(1);
            return u32::from((clocks.true_micros * megahertz / 128 + error) as u16);
        }
        let time = (clocks.true_micros * clocks.percent / 100) as u32;
        if address == TIM2_CNT { time } else { clocks.registers.get(&address).copied().unwrap_or(0) }
    }

    fn put(self, address: u32, value: u32) {
        self.0.borrow_mut().registers.insert(address, value);
    }

    fn barrier(self) {}
}

/// Returns whether the check accepts these clocks. It must leave the RCC as it was.
fn accepts<const FAMILY: u8>(clocks: Clocks) -> bool {
    let rcc = |clocks: &Clocks| {
        let is_in_rcc = |address: u32| [0x4002_1000, 0x5802_4400].contains(&(address & !0x3FF));
        Vec::from_iter(clocks.registers.clone().into_iter().filter(|(at, value)| is_in_rcc(*at) && *value != 0))
    };
    let before = rcc(&clocks);
    let chip = ClockModel::<FAMILY>(Box::leak(Box::new(RefCell::new(clocks))));
    let timer = Tim2::new(chip, Box::leak(Box::new(Tim2State::new())));
    let is_accepted = catch_unwind(AssertUnwindSafe(|| check_frequency(chip, timer))).is_ok();
    assert_eq!(rcc(&chip.0.borrow()), before);
    is_accepted
}

fn at(percent: u64) -> Clocks {
    // LPTIM1 wraps during the first measurement.
    Clocks { percent, true_micros: (8 << 16) - 1500, ..Clocks::default() }
}

fn check_family<const FAMILY: u8>() {
    assert!((96..=104).all(|percent| accepts::<FAMILY>(at(percent))), "the HSI's own error is refused");
    assert!(accepts::<FAMILY>(Clocks { glitches: 3, ..at(100) }));
    for (stated, real) in [(16, 24), (24, 16), (5, 8), (8, 5), (25, 27), (4, 48), (48, 4)] {
        assert!(!accepts::<FAMILY>(at(100 * real / stated)), "{real} MHz pass for {stated} MHz");
    }
    assert!(accepts::<FAMILY>(Clocks { is_stopped: true, ..at(100) }));
    let (_, _, enabled) = LPTIM1[usize::from(FAMILY)];
    assert!(accepts::<FAMILY>(Clocks { registers: [enabled].into(), ..at(150) }), "it has taken the program's timer");
}

#[test]
fn a_clock_is_refused_only_if_it_is_measured_far_from_its_stated_frequency() {
    check_family::<G0>();
    check_family::<G4>();
    check_family::<H7>();
}

#[test]
fn an_h7_with_a_divided_hsi_or_another_peripheral_clock_is_not_refused() {
    for setting in [(0x5802_4400, 1 << 3), (0x5802_444C, 1 << 28)] {
        assert!(accepts::<H7>(Clocks { registers: [setting].into(), ..at(200) }));
    }
}

/// Returns whether the probe finds the clock that is `fitted`. It must leave `RCC_CR` as it was.
fn finds(kind: ExternalClock, fitted: Option<ExternalClock>, before: u32) -> bool {
    let control = Cell::new(before);
    let read = || {
        let mode = if control.get() & HSEBYP == 0 { ExternalClock::Oscillator } else { ExternalClock::Bypass };
        control.get() | if control.get() & HSEON != 0 && fitted == Some(mode) { HSERDY } else { 0 }
    };
    let write = |value: u32| {
        assert!(before & HSEON == 0, "the chip may run on this clock");
        assert!((value ^ control.get()) & HSEBYP == 0 || (value | control.get()) & HSEON == 0, "HSEBYP is locked");
        control.set(value & !HSERDY);
    };
    let is_found = probe_external_clock(kind, read, write);
    assert_eq!(control.get(), before);
    is_found
}

#[test]
fn the_probe_notices_a_missing_clock_and_leaves_a_running_one_alone() {
    use ExternalClock::{Bypass, Oscillator};

    assert!(finds(Oscillator, Some(Oscillator), 0x500));
    assert!(finds(Bypass, Some(Bypass), 0x500));
    assert!(!finds(Oscillator, None, 0x500));
    assert!(!finds(Bypass, Some(Oscillator), 0x500));
    assert!(finds(Oscillator, Some(Bypass), HSEON | HSEBYP));
}
