//! The pins on TIM3. The model panics at each register and mode that the driver must not use.

use core::cell::RefCell;
use std::boxed::Box;

use quoring_core::{Duration, Instant};
use quoring_ports::Clock;

use super::*;

const TIM2_CNT: u32 = 0x4000_0024;
const TIM3: u32 = 0x4000_0400;
const MEGAHERTZ: u32 = 170;
const MILLISECOND: Duration = Duration::from_millis(1);

/// The channels of the pins 1 to 4.
const CHANNELS: &[u8] = &[2, 0, 3, 1];

#[derive(Default)]
struct PinModel {
    /// Each access takes a microsecond.
    now: Instant,
    /// After this many accesses, the processor stalls for this long.
    stall: Option<(u32, Duration)>,
    /// Whether an output changes at the end of the matching tick, not at its start.
    matches_late: bool,
    is_running: bool,
    psc: u32,
    /// The microseconds of a tick, as of the last update event.
    tick: u32,
    phase: u32,
    count: u16,
    ccer: u32,
    ccmr: [u32; 2],
    ccr: [u16; 4],
    levels: [bool; 4],
    /// When each channel has gone low.
    drops: [Vec<Instant>; 4],
}

impl PinModel {
    fn pass(&mut self, time: Duration) {
        for _ in 0..time.0 {
            self.now.0 += 1;
            self.phase += u32::from(self.is_running);
            if self.is_running && self.phase == self.tick {
                (self.phase, self.count) = (0, self.count.wrapping_add(1));
                let matching = self.count.wrapping_sub(self.matches_late.into());
                for channel in 0..4 {
                    if self.mode(channel) == 0x20 && self.ccr[channel] == matching {
                        self.set_level(channel, false);
                    }
                }
            }
        }
    }

    fn access(&mut self) {
        let stall = self.stall.take_if(|(accesses, _)| *accesses == 0).map_or(0, |(_, time)| time.0);
        self.stall = self.stall.map(|(accesses, time)| (accesses - 1, time));
        self.pass(Duration(1 + stall));
    }

    fn mode(&self, channel: usize) -> u8 {
        self.ccmr[channel / 2].to_le_bytes()[channel % 2]
    }

    fn set_level(&mut self, channel: usize, level: bool) {
        if core::mem::replace(&mut self.levels[channel], level) && !level {
            self.drops[channel].push(self.now);
        }
    }

    fn apply_modes(&mut self) {
        for channel in 0..4 {
            let is_enabled = self.ccer >> (4 * channel) & 1 == 1;
            match self.mode(channel) {
                0x00 => assert!(!is_enabled, "an output without a mode"),
                0x20 => {}
                mode @ (0x40 | 0x50) => self.set_level(channel, is_enabled && mode == 0x50),
                mode => panic!("the mode {mode:#x} has a preload, or is not an output compare"),
            }
        }
    }
}

#[derive(Clone, Copy)]
struct PinTimers(&'static RefCell<PinModel>);

impl Stm32Chip for PinTimers {
    const FAMILY: Stm32Family = Stm32Family::G4;
    const FLASH: FlashTiming = Self::FAMILY.flash_timing(false);

    fn get(self, address: u32) -> u32 {
        let model = &mut *self.0.borrow_mut();
        model.access();
        match address.wrapping_sub(TIM3) {
            _ if address == TIM2_CNT => model.now.0 as u32,
            offset @ (0x18 | 0x1C) => model.ccmr[(offset as usize - 0x18) / 4],
            0x20 => model.ccer,
            0x24 => model.count.into(),
            _ => panic!("a read of {address:#x}"),
        }
    }

    fn put(self, address: u32, value: u32) {
        let model = &mut *self.0.borrow_mut();
        model.access();
        assert!(value <= 0xFFFF, "the registers have 16 bits");
        match (address.wrapping_sub(TIM3), value) {
            (0x00, 1) => model.is_running = true,
            (0x14, 1) => (model.tick, model.phase, model.count) = ((model.psc + 1) / MEGAHERTZ, 0, 0),
            (offset @ (0x18 | 0x1C), _) => model.ccmr[(offset as usize - 0x18) / 4] = value,
            (0x20, _) if value & !0x1111 == 0 => model.ccer = value,
            (0x28, _) if (value + 1).is_multiple_of(MEGAHERTZ) => model.psc = value,
            (0x2C, 0xFFFF) => {}
            (offset @ (0x34 | 0x38 | 0x3C | 0x40), _) => model.ccr[(offset as usize - 0x34) / 4] = value as u16,
            _ => panic!("a write of {value:#x} to {address:#x}"),
        }
        model.apply_modes();
    }

    fn barrier(self) {}
}

struct Bench {
    model: &'static RefCell<PinModel>,
    clock: Tim2<PinTimers>,
    pins: Tim3<PinTimers>,
}

impl Bench {
    fn new(channels: &'static [u8]) -> Self {
        let model = &*Box::leak(Box::default());
        let clock = Tim2::new(PinTimers(model), Box::leak(Box::new(Tim2State::new())));
        let pins = Tim3::new(PinTimers(model), clock, channels);
        pins.start(MEGAHERTZ * 1_000_000);
        Self { model, clock, pins }
    }

    /// Drives a pin for `time`, and returns the end.
    fn drive(&self, number: u8, time: Duration) -> Instant {
        let end = self.clock.now() + time;
        assert!(self.pins.drive_until(number, end));
        end
    }

    fn pass(&self, time: Duration) {
        self.model.borrow_mut().pass(time);
    }

    /// Returns when a pin that is off now has gone off since the last call.
    fn take_drops(&self, number: u8) -> Vec<Instant> {
        let (model, channel) = (&mut *self.model.borrow_mut(), usize::from(CHANNELS[usize::from(number) - 1]));
        assert!(!model.levels[channel], "pin {number} is still on");
        core::mem::take(&mut model.drops[channel])
    }

    #[track_caller]
    fn assert_ended_at(&self, number: u8, end: Instant) {
        let drops = self.take_drops(number);
        assert!(matches!(drops[..], [drop] if drop <= end && end <= drop + MILLISECOND), "{drops:?} for {end:?}");
    }
}

#[test]
fn a_pin_is_never_late_and_at_most_a_millisecond_early() {
    let bench = Bench::new(CHANNELS);
    for (time, phase) in (0..1500).step_by(7).flat_map(|time| (0..100).step_by(9).map(move |phase| (time, phase))) {
        let mut model = bench.model.borrow_mut();
        // Many of these drives cross the wrap of the counter.
        (model.count, model.phase, model.matches_late) = (u16::MAX - 8, phase, phase % 2 == 1);
        drop(model);
        let end = bench.drive(1, Duration(time));
        let is_on = bench.model.borrow().levels[2];
        bench.pass(Duration(time));
        if is_on || time >= MILLISECOND.0 {
            bench.assert_ended_at(1, end);
        }
        assert!(bench.take_drops(1).iter().all(|drop| *drop <= end));
    }
}

#[test]
fn each_pin_has_its_own_end_and_a_renewal_causes_no_glitch() {
    let bench = Bench::new(CHANNELS);
    let drive_all = || [1, 2, 3, 4].map(|number| bench.drive(number, Duration::from_millis(10 * u64::from(number))));
    for _ in 0..20 {
        drive_all();
        bench.pass(Duration::from_millis(5));
    }
    let ends = drive_all();
    bench.pass(Duration::from_millis(15));
    // This rewrites the register of pin 1, which has ended.
    bench.pins.drive_until(3, ends[2]);
    bench.pass(Duration::from_secs(7));
    (1..).zip(ends).for_each(|(number, end)| bench.assert_ended_at(number, end));
}

#[test]
fn an_end_in_the_past_switches_a_pin_off_at_once() {
    let bench = Bench::new(CHANNELS);
    bench.drive(2, Duration::from_secs(1));
    bench.pins.drive_until(2, Instant(0));
    bench.assert_ended_at(2, bench.clock.now());
}

#[test]
fn a_drive_lasts_at_most_six_seconds() {
    let bench = Bench::new(CHANNELS);
    bench.pins.drive_until(4, Instant(u64::MAX));
    let end = bench.clock.now() + Duration::from_secs(6);
    bench.pass(Duration::from_secs(7));
    bench.assert_ended_at(4, end);
}

#[test]
fn a_stall_at_any_access_neither_hides_the_match_nor_moves_it() {
    for (accesses, stall) in (0..12).flat_map(|accesses| (0..12_000).step_by(50).map(move |stall| (accesses, stall))) {
        let bench = Bench::new(CHANNELS);
        let end = bench.clock.now() + Duration::from_millis(10);
        bench.model.borrow_mut().stall = Some((accesses, Duration(stall)));
        bench.pins.drive_until(1, end);
        let returned = bench.model.borrow().now;
        bench.pass(Duration(end.0.saturating_sub(returned.0)));
        if returned + MILLISECOND < end {
            bench.assert_ended_at(1, end);
        }
        assert!(bench.take_drops(1).iter().all(|drop| *drop + MILLISECOND >= end));
    }
}

#[test]
fn only_the_listed_pins_exist() {
    let bench = Bench::new(&[3]);
    assert_eq!([0, 1, 2].map(|number| bench.pins.drive_until(number, Instant(0))), [false, true, false]);
    assert_eq!(bench.model.borrow().ccer, 0x1000);
}

#[test]
#[should_panic = "on the same channel of TIM3"]
fn two_pins_on_one_channel_are_refused() {
    Bench::new(&[1, 0, 1]);
}
