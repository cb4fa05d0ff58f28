//! Per-cycle decisions: whether the board is healthy (fit), and when its output must go off.
//!
//! ```text
//! begin -> check_output -> check_input -> fitness -> poll the node -> control -> end -> pin_end
//! ```
//!
//! Health is evaluated before the node is polled, so that no lease is extended while inputs are
//! missing.

use quoring_core::{Duration, Instant};

use super::frames::ServiceReason;
use super::identifiers::{FrameAddress, ReservedIds};
use super::input::{InputFacts, InputHistory, micros};
use super::margin::{LeaseUse, Margin};
use super::warning::{CycleWarning, WarningKind};

/// The longest time between two cycles.
pub const CYCLE: Duration = Duration::from_millis(20);
/// For how long a single event stays a warning.
pub const EVENT_WARNING: Duration = Duration::from_millis(10_000);
/// A board is healthy as soon as its fault clears, but a loose contact soon fails again. So other
/// boards are preferred for this many election timeouts.
const HOLDOFF_TIMEOUTS: u32 = 2;

pub(super) const NEVER: Instant = Instant(u64::MAX);

/// Settings that are constant across cycles.
#[derive(Clone, Copy, Debug, Default)]
pub struct CycleSettings {
    /// The node's election timeout.
    pub election_timeout: Duration,
    /// The node's heartbeat interval.
    pub heartbeat_interval: Duration,
    /// The time that the output pin takes to go off.
    pub release: Duration,
    /// How early the port switches the pin off or withdraws a frame, to allow for a stall.
    pub port_margin: Duration,
    /// The identifiers that the product must not use.
    pub reserved: ReservedIds,
}

/// An output in one cycle.
#[derive(Clone, Copy, Debug)]
pub struct OutputFacts {
    /// Its identifier.
    pub frame: FrameAddress,
    /// Whether the product sets data, although the size is 0.
    pub loses_data: bool,
    /// Whether its bus is one of two, and has a fault. With one bus, a board that cannot send loses
    /// its lease anyway.
    pub has_bus_fault: bool,
}

/// The health that a board reports to its node.
#[derive(Clone, Copy, Debug)]
pub struct BoardFitness {
    /// Why the board cannot become active.
    pub reason: Option<ServiceReason>,
    /// The argument of `set_fit_until`.
    pub until: Instant,
    /// Whether the board should become active only if no better one is available.
    pub is_degraded: bool,
}

/// The state of a board's cycles. It consists of integers, and starts as zeros.
#[derive(Clone, Copy, Debug, Default)]
pub struct ControlCycle {
    /// Set them before the first cycle.
    pub settings: CycleSettings,
    now: Instant,
    previous: Instant,
    /// For how long the node has stalled the board in the last cycle.
    stall: Duration,
    /// In microseconds.
    longest_cycle: u32,
    /// The warning about a recent event, and when it ends.
    event: CycleWarning,
    event_end: Instant,
    /// Until when the board is the last choice, because an output or input has failed.
    holdoff_until: Instant,
    margin: Margin,

    // The results of this cycle's checks.
    warning: CycleWarning,
    /// The [fields](ServiceReason::fields) of the first missing output or input; zeros for none.
    missing: (u8, u8, u8, u32),
    /// When the first required input and the first monitored one will be missing.
    required_end: Instant,
    monitored_end: Instant,
}

impl ControlCycle {
    /// Begins the checks of a cycle.
    pub fn begin(&mut self, now: Instant) {
        (self.previous, self.now) = (self.now, now);
        (self.required_end, self.monitored_end) = (NEVER, NEVER);
        self.missing = Default::default();
        if now >= self.event_end {
            self.event = CycleWarning::default();
        }
        self.warning = self.settings.reserved.check_service();
        self.warning.add(self.event);
    }

    /// Checks an output.
    pub fn check_output(&mut self, output: &OutputFacts) {
        self.warning.add(self.settings.reserved.check(output.frame));
        if output.loses_data {
            self.warning.add(output.frame.warning(WarningKind::NO_SIZE, 0));
        }
        if output.has_bus_fault {
            self.miss(ServiceReason::Output { id: output.frame.id, bus: output.frame.bus });
        }
    }

    /// Checks an input. Returns the age of its last frame, overestimated by up to one cycle.
    pub fn check_input(&mut self, input: &InputFacts, history: &mut InputHistory) -> Option<Duration> {
        if input.has_frame {
            history.hear(self.previous);
        }
        let end = history.deadline(self.now, input.timeout, self.stall, self.settings.election_timeout);
        let mut mistake = self.settings.reserved.check(input.frame);
        mistake.add(history.mistake(self.now, input));
        self.warning.add(mistake);
        let first_end = if input.is_monitored { &mut self.monitored_end } else { &mut self.required_end };
        *first_end = end.min(*first_end);
        if self.now >= end && input.is_monitored {
            self.warning.add(input.frame.warning(WarningKind::SILENT_DEVICE, 0));
        } else if self.now >= end {
            mistake.add(self.event);
            // The later kinds do not keep an input from arriving.
            let cause = if mistake.kind <= WarningKind::SHORT_TIMEOUT { mistake.kind } else { WarningKind::NONE };
            self.miss(ServiceReason::Input { id: input.frame.id, bus: input.frame.bus, cause });
        }
        history.age(self.now)
    }

    fn miss(&mut self, reason: ServiceReason) {
        self.holdoff_until = self.now + self.settings.election_timeout.times(HOLDOFF_TIMEOUTS);
        if self.missing.0 == 0 {
            self.missing = reason.fields();
        }
    }

    /// Returns the board's health after the checks. `has_passed` is the result of the product's own
    /// checks.
    pub fn fitness(&self, has_passed: bool, is_leader: bool) -> BoardFitness {
        let reason = match self.missing {
            (0, ..) => (!has_passed).then_some(ServiceReason::OwnCheck),
            (kind, bus, cause, id) => Some(ServiceReason::new(kind, bus, cause, id)),
        };
        let is_degraded = if is_leader {
            // If a device fails for all boards, the followers report it first, and the leader
            // stays.
            self.now >= self.monitored_end + Duration(self.settings.election_timeout.0 / 2)
        } else {
            self.now >= self.monitored_end || self.now < self.holdoff_until
        };
        // The output goes off before the lease ends, but must stay on until the inputs time out.
        let end = self.margin.known().map_or(NEVER, |margin| {
            self.required_end + self.grace() + self.settings.release + self.settings.port_margin + margin
        });
        BoardFitness { reason, until: if reason.is_some() { Instant(0) } else { end }, is_degraded }
    }

    /// Returns by how much a lease may outlast the inputs.
    ///
    /// A successor waits for the end of the lease, so that should come soon after an input is lost.
    /// But the lease must outlast the next stall. And if a shared sensor is late, the other boards
    /// need two heartbeat intervals to report that they miss it too.
    fn grace(&self) -> Duration {
        let two_heartbeats = micros(self.settings.heartbeat_interval).saturating_mul(2);
        Duration(two_heartbeats.max(self.longest_cycle.saturating_add(micros(CYCLE))).into())
    }

    /// Notes what the product has done with the end of the lease. Returns whether the lease may
    /// have been too short for it. The health must then be set again, and `control` repeated.
    pub fn note_lease_use(&mut self, now: Instant, used: &LeaseUse) -> bool {
        self.margin.note_product(now, used, self.settings.election_timeout)
    }

    /// Notes how much earlier than requested the port ends the pin or a frame. Returns whether the
    /// lease may have been too short for that. The next cycle extends the lease.
    pub fn note_port_margin(&mut self, margin: Duration) -> bool {
        self.margin.note_port(margin, self.settings.election_timeout)
    }

    /// Returns the most important warning.
    pub const fn warning(&self) -> CycleWarning {
        self.warning
    }

    /// Notes how long the poll of the node and the product's `control` have taken.
    ///
    /// Returns whether the poll has stalled the board. The health must then be set again before the
    /// outputs, which may have to outlast another stall.
    pub fn end(&mut self, poll: Duration, control: Duration) -> bool {
        self.stall = if poll >= CYCLE { poll } else { Duration::ZERO };
        self.required_end = self.required_end + self.stall;
        self.longest_cycle = self.longest_cycle.max(micros(poll).saturating_add(micros(control)));
        if control > CYCLE {
            self.note(CycleWarning { value: micros(control), kind: WarningKind::SLOW_CONTROL, id: 0, bus: 0 });
        }
        poll >= CYCLE
    }

    pub(super) fn note(&mut self, event: CycleWarning) {
        (self.event, self.event_end) = (event, self.now + EVENT_WARNING);
    }

    /// Returns when the pin must go off: when the product wants that, but early enough for the
    /// output to be off at the end of the lease.
    pub fn pin_end(&self, wanted: Instant, lease_end: Instant) -> Instant {
        wanted.min(lease_end.saturating_sub(self.settings.release))
    }
}
