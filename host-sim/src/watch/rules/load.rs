//! Bus load, devices that flood the bus, and pauses of the whole cluster.

use super::NORMAL;
use crate::sim::Micros;
use crate::watch::BusOptions;
use crate::watch::finding::Symptom;
use crate::watch::journal::Journal;
use crate::watch::log::{Identifier, LoggedFrame, Payload};
use crate::watch::words::span;

/// From this share of the time on, a bus is full. Stuff bits are only estimated.
const FULL: f64 = 0.9;

/// The bits a second that fill the slowest usual bus, of 50 kbit/s.
const SLOWEST_FULL_BUS: f64 = 45_000.0;

/// Without a bit rate, a bus counts as full if it has this many times its usual traffic.
const SURGE: f64 = 1.5;

pub(crate) struct BusLoad {
    pub(crate) bit_rate: Option<u64>,
    data_bit_rate: Option<u64>,
    /// The frames of all devices and those of the cluster, since `start`.
    pub(crate) all: Meter,
    pub(crate) own: Meter,
    pub(crate) start: Micros,
    /// The frames of other devices in the present timeout, and since the cluster's last frame.
    window: Stretch,
    pause: Stretch,
    /// The bits a second of other devices, in the last timeout before the cluster has paused.
    usual: Option<f64>,
    last_frame: Micros,
    is_silence_narrated: bool,
}

/// Counts bits, in all and in the busiest timeout.
#[derive(Default)]
pub(crate) struct Meter {
    pub(crate) bits: f64,
    in_window: f64,
    /// The most bits a second.
    pub(crate) peak: f64,
}

/// The frames since some time.
#[derive(Clone, Copy, Default)]
pub(crate) struct Stretch {
    start: Micros,
    pub(crate) frames: u64,
    pub(crate) errors: u64,
    bits: f64,
    /// The identifier that has the majority if any has, and its lead, as Boyer and Moore count it.
    favorite: (Identifier, u64),
}

impl BusLoad {
    pub(crate) fn new(BusOptions { bit_rate, data_bit_rate, .. }: BusOptions, start: Micros) -> Self {
        Self {
            bit_rate,
            data_bit_rate,
            all: Meter::default(),
            own: Meter::default(),
            start,
            window: Stretch::from(start),
            pause: Stretch::from(start),
            usual: None,
            last_frame: start,
            is_silence_narrated: false,
        }
    }

    /// Adds a frame of the cluster. Returns whether it ends a pause for which no node is to blame.
    pub(crate) fn add_own(&mut self, frame: &LoggedFrame, journal: &mut Journal) -> bool {
        let bits = self.add(frame, journal);
        let was_blocked = self.check_pause(journal);
        self.own.add(bits);
        let was_silent = journal.has_passed(2, self.pause.start);
        if std::mem::take(&mut self.is_silence_narrated) {
            journal.event(format!("The cluster is heard again, after {}.", span(journal.now - self.pause.start)));
        }
        self.pause = Stretch::from(journal.now);
        was_blocked || was_silent
    }

    pub(crate) fn add_other(&mut self, frame: &LoggedFrame, journal: &mut Journal) {
        let bits = self.add(frame, journal);
        for stretch in [&mut self.window, &mut self.pause] {
            stretch.add(frame);
            stretch.bits += bits;
        }
    }

    pub(crate) fn check_timeouts(&mut self, journal: &mut Journal) {
        self.find_silence(journal);
        self.check_pause(journal);
    }

    pub(crate) const fn last_own_frame(&self) -> Micros {
        self.pause.start
    }

    /// Counts a frame of any device, and returns its time in bits of the nominal bit rate.
    fn add(&mut self, frame: &LoggedFrame, journal: &mut Journal) -> f64 {
        if journal.has_passed(1, self.window.start) {
            self.end_window(journal);
        }
        self.find_silence(journal);
        if frame.is_from_bus() {
            self.last_frame = journal.now;
        }
        let (nominal, data) = frame.bits();
        let speedup = self.data_bit_rate.zip(self.bit_rate).map_or(1.0, |(data, nominal)| data as f64 / nominal as f64);
        let bits = nominal as f64 + data as f64 / speedup;
        self.all.add(bits);
        bits
    }

    fn find_silence(&mut self, journal: &mut Journal) {
        if journal.has_passed(NORMAL, self.last_frame) {
            journal.find(Symptom::BusSilent.of_bus(), self.last_frame);
            self.narrate_silence(journal);
        }
    }

    fn end_window(&mut self, journal: &mut Journal) {
        let rate = self.window.rate(journal.now);
        if self.fills_stated_rate(rate) {
            self.window.blame(journal);
        }
        // The traffic of a timeout in which a device has begun to babble is not the usual one.
        if journal.now - self.pause.start < journal.timeout / 4 {
            self.usual = Some(rate);
        }
        let seconds = (journal.now - self.window.start) as f64 / 1e6;
        [&mut self.all, &mut self.own].into_iter().for_each(|meter| meter.end_window(seconds));
        self.window = Stretch::from(journal.now);
    }

    /// Checks the time since the cluster's last frame. Returns whether others have filled the bus.
    fn check_pause(&mut self, journal: &mut Journal) -> bool {
        if journal.now - self.pause.start < journal.timeout / 2 {
            return false;
        }
        let rate = self.pause.rate(journal.now);
        let surges =
            self.bit_rate.is_none() && self.usual.is_some_and(|usual| rate > SLOWEST_FULL_BUS.max(SURGE * usual));
        let is_blocked = self.fills_stated_rate(rate) || surges;
        if is_blocked {
            self.pause.blame(journal);
        }
        // After the loss of a leader, the others wait for up to two timeouts.
        if journal.has_passed(NORMAL, self.pause.start) {
            self.narrate_silence(journal);
            if self.pause.frames >= NORMAL {
                journal.find(Symptom::ClusterSilent.of_bus(), self.pause.start);
            }
        }
        is_blocked
    }

    fn fills_stated_rate(&self, rate: f64) -> bool {
        self.bit_rate.is_some_and(|bit_rate| rate >= FULL * bit_rate as f64)
    }

    fn narrate_silence(&mut self, journal: &mut Journal) {
        if self.own.bits > 0.0 && !std::mem::replace(&mut self.is_silence_narrated, true) {
            journal.event_at(self.pause.start, "The whole cluster is silent.".into());
        }
    }
}

impl Meter {
    fn add(&mut self, bits: f64) {
        self.bits += bits;
        self.in_window += bits;
    }

    fn end_window(&mut self, seconds: f64) {
        self.peak = self.peak.max(std::mem::take(&mut self.in_window) / seconds);
    }
}

impl Stretch {
    fn from(start: Micros) -> Self {
        Self { start, ..Self::default() }
    }

    pub(crate) fn add(&mut self, frame: &LoggedFrame) {
        if !frame.is_from_bus() {
            return self.errors += u64::from(frame.payload == Payload::BusError);
        }
        self.frames += 1;
        self.favorite = match self.favorite {
            (_, 0) => (frame.id, 1),
            (id, lead) if id == frame.id => (id, lead + 1),
            (id, lead) => (id, lead - 1),
        };
    }

    /// Returns the identifier of most frames, if it has clearly more than all others together.
    pub(crate) fn dominant(&self) -> Option<Identifier> {
        let (id, lead) = self.favorite;
        (lead > self.frames / 8).then_some(id)
    }

    /// Returns the bits a second.
    fn rate(&self, now: Micros) -> f64 {
        self.bits * 1e6 / (now - self.start).max(1) as f64
    }

    fn blame(&self, journal: &mut Journal) {
        journal.find(self.dominant().map_or(Symptom::FullBus, Symptom::Babbler).of_bus(), self.start);
    }
}
