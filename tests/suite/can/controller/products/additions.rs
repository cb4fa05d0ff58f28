//! What a real product adds to one pin and fixed frames: more pins, a timed output, live and
//! one-time frames, masks, pages and a handle. These come from a random stream of their own.

mod rules;
mod steps;

use quoring::controller::{Cycle, Input, Output, Pin};
use quoring::{Duration, Instant};
use quoring_kit::{Random, ms};

pub(super) use self::rules::AddedRules;
use super::plant::{Meter, Plant};
use super::product::{SENSOR_TIMEOUT, View, pick};
use super::wiring::Wiring;

const COUNTER: u32 = 0x203;
const DISPLAY: u32 = 0x204;
const PULSE: u32 = 0x205;
const PULSE_OUTPUT: Output = Output::once(PULSE, 4);
const PULSE_INTERVAL: Duration = ms(170);

/// A J1939 frame of any priority and source address. Its data is that address.
pub(super) const ENGINE: Input = Input::required(ENGINE_ID, 1, SENSOR_TIMEOUT).with_mask(0x03FF_FF00);
pub(super) const ENGINE_ID: u32 = 0x0CF0_0400;
/// Two pages of one identifier, with their data.
pub(super) const PAGES: [(Input, &[u8]); 2] = [
    (Input::required(0x1A0, 8, SENSOR_TIMEOUT).with_page(0, 0x0F, 1), &[0x51, 33, 34, 33, 35, 33, 34, 36]),
    (Input::monitored(0x1A0, 3, SENSOR_TIMEOUT).with_page(0, 0x0F, 9), &[0x59, 1, 70]),
];
/// The bits in which the identifiers of the tool vary.
pub(super) const TOOL_BITS: u32 = 0xC;

/// What a pin switches.
#[derive(Clone, Copy, Default, Debug)]
pub(super) struct Load {
    pub(super) number: u8,
    release: Option<Duration>,
    min_off: Duration,
}

impl Load {
    fn draw(random: &mut Random, number: u8) -> Self {
        let release = pick(random, &[None, Some(ms(0)), Some(ms(10)), Some(ms(80))]);
        Self { number, release, min_off: ms(pick(random, &[0, 0, 30, 700, 2500])) }
    }

    pub(super) fn pin(self) -> Pin {
        let pin = Pin::new(self.number).with_min_off(self.min_off);
        self.release.map_or(pin, |release| pin.with_release(release))
    }

    /// Returns how long its pin must stay off, in a product with this default release time.
    pub(super) fn rest(self, release: Duration) -> Duration {
        if self.min_off == Duration::ZERO { Duration::ZERO } else { self.min_off + self.release.unwrap_or(release) }
    }
}

/// The default adds nothing.
#[derive(Clone, Copy, Default, Debug)]
pub(super) struct Additions {
    /// Whether the run has the added steps.
    has_steps: bool,
    pub(super) wiring: Wiring,
    pump: Load,
    /// It runs with the pump.
    fan: Option<Load>,
    /// It sounds for this many tenths of a second after its command, while the pump runs.
    pub(super) horn: Option<(Load, u8)>,
    /// The period of a live counter.
    counter: Option<Duration>,
    /// The minimum interval of a frame with the last note.
    display: Option<Duration>,
    has_pulses: bool,
    has_engine: bool,
    has_pages: bool,
    pub(super) has_tool_mask: bool,
    has_handle: bool,
}

impl Additions {
    pub(super) fn draw(random: &mut Random, wiring: Wiring) -> Self {
        let (has_pins, has_frames) = (wiring.has_pins(), wiring.has_frames());
        let (pump, fan, horn) = (Load::draw(random, 0), Load::draw(random, 1), Load::draw(random, 5));
        Self {
            has_steps: true,
            wiring,
            pump,
            fan: (random.one_in(2) && has_pins).then_some(fan),
            horn: (random.one_in(2) && has_pins).then_some((horn, pick(random, &[5, 30, 200]))),
            counter: (random.one_in(2) && has_frames).then_some(ms(pick(random, &[30, 100, 500]))),
            display: (random.one_in(2) && has_frames).then_some(ms(pick(random, &[40, 150]))),
            has_pulses: random.one_in(2) && has_frames,
            has_engine: random.one_in(2),
            has_pages: random.one_in(2),
            has_tool_mask: random.one_in(2),
            has_handle: random.one_in(2),
        }
    }

    /// Returns the loads that are on whenever the pump should be.
    pub(super) fn steady_loads(&self) -> impl Iterator<Item = Load> + use<> {
        self.wiring.has_pins().then_some(self.pump).into_iter().chain(self.fan)
    }

    pub(super) fn loads(&self) -> impl Iterator<Item = Load> + use<> {
        self.steady_loads().chain(self.horn.map(|(load, _)| load))
    }

    pub(super) fn inputs(&self) -> impl Iterator<Item = Input> {
        let pages = PAGES.into_iter().filter(|_| self.has_pages).map(|(input, _)| input);
        pages.chain(self.has_engine.then_some(ENGINE))
    }

    pub(super) fn outputs(&self) -> impl Iterator<Item = Output> {
        [self.counter_output(), self.display_output(), self.has_pulses.then_some(PULSE_OUTPUT)].into_iter().flatten()
    }

    fn counter_output(&self) -> Option<Output> {
        Some(Output::new(COUNTER, 4, self.counter?).live())
    }

    fn display_output(&self) -> Option<Output> {
        Some(Output::new(DISPLAY, 4, ms(1000)).on_change(self.display?))
    }

    /// It never asks whether the board is active: the controller must see to that.
    pub(super) fn control<M: Meter>(&self, cycle: &mut Cycle<'_, Plant<M>>, view: &mut View, pulse_due: &mut Instant) {
        let pump = &cycle.state().pump;
        if let Some(fan) = self.fan.filter(|_| pump.is_on) {
            cycle.drive(fan.pin());
        }
        if let Some((horn, _)) = self.horn {
            let end = cycle.deadline_of(pump.horn_end);
            view.horn_left = end - cycle.now();
            if pump.is_on {
                cycle.drive_until(horn.pin(), end);
            }
        }
        if let Some(output) = self.counter_output() {
            let count = cycle.last_sent(output).map_or(0, |last| u32::from_le_bytes(last) + 1);
            cycle.set(output, &count.to_le_bytes());
        }
        if let Some(output) = self.display_output() {
            cycle.set(output, &u32::from(pump.note).to_le_bytes());
        }
        if self.has_pulses && cycle.now() >= *pulse_due && cycle.send_once(PULSE_OUTPUT, &view.pulses.to_le_bytes()) {
            (view.pulses, *pulse_due) = (view.pulses + 1, cycle.now() + PULSE_INTERVAL);
        }
        if self.has_engine && !cycle.is_missing(ENGINE) {
            view.engine_id = cycle.id(ENGINE);
            assert_eq!(view.engine_id.map(|id| id as u8), Some(cycle.data(ENGINE)[0]), "the data of another sender");
        }
        for (page, data) in PAGES.into_iter().filter(|(page, _)| self.has_pages && !cycle.is_missing(*page)) {
            assert_eq!(cycle.bytes(page), data, "the data of another page");
        }
    }
}
