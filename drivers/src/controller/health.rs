//! Whether the board is healthy (`fit`), and what it warns of.
//!
//! # Margins
//! The lease ends soon after the inputs would time out, so that a successor need not wait long. A
//! program or port that subtracts a margin from that end declares it, and the lease is longer by
//! that much. A wrong margin can keep the output off, but cannot cause split brain: the core never
//! grants more than the quorum has promised.

use quoring_core::{Duration, Instant, Raft};

use super::entry_rate::EntryRate;
use super::identifiers::{FrameAddress, ReservedIds};
use super::inputs::{Input, InputKind};
use super::maintenance::BoardReason;
use super::warning::{CycleWarning, WarningKind};

/// The longest time between two cycles.
pub const CYCLE: Duration = Duration::from_millis(20);
/// For how long a single event stays a warning.
pub const EVENT_WARNING: Duration = Duration::from_millis(10_000);
/// A board is healthy as soon as its fault clears, but a loose contact soon fails again. So other
/// boards are preferred for this many election timeouts.
const HOLDOFF_TIMEOUTS: u32 = 2;
/// An isolated leader must hear the bus of the command inputs within this many election timeouts.
const COMMAND_BUS_TIMEOUTS: u32 = 2;

pub(super) const NEVER: Instant = Instant(u64::MAX);

pub(super) fn micros(duration: Duration) -> u32 {
    duration.0.try_into().unwrap_or(u32::MAX)
}

/// Settings that are constant across cycles.
#[derive(Clone, Copy, Debug, Default)]
pub struct CycleSettings {
    /// The node's election timeout.
    pub election_timeout: Duration,
    /// The node's heartbeat interval.
    pub heartbeat_interval: Duration,
    /// The longest time without an active board in a failover.
    pub longest_gap: Duration,
    /// Whether the product has named a stop command.
    pub has_stop_command: bool,
    /// The longest time that the load of a pin takes to go off.
    pub release: Duration,
    /// That time for a pin that declares none.
    pub default_release: Duration,
    /// The worst error of the board's clock.
    pub drift_ppm: u32,
    /// The most by which the program ends a pin or withdraws a frame before the end of the lease.
    pub margin: Duration,
    /// What the port always subtracts from each end, in addition.
    pub port_margin: Duration,
    /// The identifiers that the product must not use.
    pub reserved: ReservedIds,
    /// Whether the log's medium wears out. FRAM does not.
    pub has_wear: bool,
    /// Whether the product reads its inputs from structures, so that the controller cannot tell
    /// whether it uses the data of a missing one.
    pub has_untraced_reads: bool,
}

/// The health that a board reports to its node.
#[derive(Clone, Copy, Debug)]
pub(super) struct BoardHealth {
    /// The argument of `set_fit_until`.
    pub(super) until: Instant,
    /// Whether the board should become active only if no better one is available.
    pub(super) is_degraded: bool,
}

/// The results of this cycle's checks, and the history that they need.
#[derive(Clone, Copy, Debug, Default)]
pub struct Checks {
    /// Set them before the first cycle.
    pub settings: CycleSettings,
    /// Since when the board receives frames.
    pub(super) started_at: Instant,
    /// The start of this cycle, and that of the last one.
    pub(super) now: Instant,
    pub(super) previous: Instant,
    /// For how long the node has stalled the board in the last cycle.
    pub(super) stall: Duration,
    /// In microseconds.
    longest_cycle: u32,
    /// The warning about a recent event, and when it ends.
    event: CycleWarning,
    event_end: Instant,
    /// Until when the board is the last choice, because an output or input has failed.
    holdoff_until: Instant,
    /// The warning about the last frame that was ignored, and when it ends.
    ignored: CycleWarning,
    ignored_end: Instant,
    entry_rate: EntryRate,
    /// One of the command inputs whose frames must not be lost.
    pub(super) command_input: Option<FrameAddress>,
    /// When the board last had an input on that bus, or did not lead in isolation.
    contact_at: Instant,
    /// When the node last knew no leader.
    pub(super) leaderless_at: Instant,
    /// Since when the board misses fewer monitored inputs than its leader.
    pub(super) hears_more_since: Option<Instant>,

    // The results of this cycle's checks.
    warning: CycleWarning,
    /// The first check that has failed.
    missing: Option<BoardReason>,
    lacks_input: bool,
    /// The number of missing monitored inputs.
    pub(super) silent_devices: u8,
    /// Whether the board would make a live value jump, and may still receive it.
    pub(super) awaits_live_value: bool,
    /// When the first required input and the first monitored one will be missing.
    required_end: Instant,
    monitored_end: Instant,
}

impl Checks {
    /// Begins the checks of a cycle.
    pub(super) fn begin(&mut self, now: Instant) {
        (self.previous, self.now) = (self.now, now);
        (self.required_end, self.monitored_end) = (NEVER, NEVER);
        (self.missing, self.lacks_input, self.awaits_live_value) = (None, false, false);
        self.silent_devices = 0;
        if now >= self.event_end {
            self.event = CycleWarning::default();
        }
        self.warning = self.event;
    }

    /// Checks that commands get into the log, and not too fast.
    pub(super) fn check_log(&mut self, raft: &Raft<'_>) {
        if raft.leader().is_none() {
            self.leaderless_at = self.now;
        }
        if raft.is_blocked() {
            self.miss(BoardReason::Blocked);
        }
        if let Some(value) = self.entry_rate.excess(raft, self.now).filter(|_| self.settings.has_wear) {
            self.warning.add(CycleWarning { value, kind: WarningKind::COMMAND_RATE, id: 0, bus: 0 });
        }
    }

    /// Checks that a STOP can reach a leader whose lease needs no messages.
    pub(super) fn check_isolation(&mut self, raft: &Raft<'_>) {
        if !raft.leads_in_isolation(self.now) {
            self.contact_at = self.now;
        } else if let Some(FrameAddress { id, bus, .. }) = self.command_input
            && self.now - self.contact_at > self.settings.election_timeout.times(COMMAND_BUS_TIMEOUTS)
        {
            self.miss(BoardReason::Input { id, bus, cause: WarningKind::NONE });
        }
    }

    /// Notes that a frame has arrived on this bus.
    pub(super) fn note_contact(&mut self, bus: u8) {
        if self.command_input.is_some_and(|command| command.bus == bus) {
            self.contact_at = self.now;
        }
    }

    /// Returns whether an input that has had no frame counts as required. Otherwise a product would
    /// act on its zeros after each start, although the device works.
    pub(super) fn awaits_first_frame(&self, input: &Input) -> bool {
        self.settings.has_untraced_reads && input.kind.has_timeout() && self.now < self.started_at + input.timeout
    }

    /// Checks an input that is missing from `end` on, and whose frames reveal `mistake`.
    pub(super) fn check_input(
        &mut self,
        frame: FrameAddress,
        kind: InputKind,
        end: Instant,
        mut mistake: CycleWarning,
    ) {
        let is_monitored = kind == InputKind::Monitored;
        self.warn(mistake);
        if kind == InputKind::Optional {
            return;
        }
        let first_end = if is_monitored { &mut self.monitored_end } else { &mut self.required_end };
        *first_end = end.min(*first_end);
        if self.now >= end && is_monitored {
            self.silent_devices = self.silent_devices.saturating_add(1);
            self.warn(frame.warning(WarningKind::SILENT_DEVICE, 0));
        } else if self.now >= end {
            self.lacks_input = true;
            mistake.add(self.event);
            // The later kinds do not keep an input from arriving.
            let cause = if mistake.kind <= WarningKind::SHORT_TIMEOUT { mistake.kind } else { WarningKind::NONE };
            self.miss(BoardReason::Input { id: frame.id, bus: frame.bus, cause });
        }
    }

    /// Makes the board unhealthy in this cycle.
    pub(super) fn miss(&mut self, reason: BoardReason) {
        self.hold_off();
        self.missing.get_or_insert(reason);
    }

    fn hold_off(&mut self) {
        self.holdoff_until = self.now + self.settings.election_timeout.times(HOLDOFF_TIMEOUTS);
    }

    /// Returns whether a required input is missing.
    pub(super) const fn lacks_input(&self) -> bool {
        self.lacks_input
    }

    /// Returns the first check that has failed.
    pub(super) const fn missing(&self) -> Option<BoardReason> {
        self.missing
    }

    /// Returns the board's health after the checks. `has_passed` is the result of the product's own
    /// checks.
    pub(super) fn health(&self, has_passed: bool, is_leader: bool) -> BoardHealth {
        let timeout = self.settings.election_timeout;
        let is_degraded = if is_leader {
            // If a device fails for all boards, the followers report it first, and the leader
            // stays.
            self.now >= self.monitored_end + Duration(timeout.0 / 2)
        } else {
            self.now >= self.monitored_end && !self.hears_more_than_leader()
                || self.now < self.holdoff_until
                || self.awaits_live_value
        };
        // The output goes off before the lease ends, but must stay on until the inputs time out.
        let end = self.required_end + self.grace() + self.settings.release + self.lease_margin();
        let until = if has_passed && self.missing.is_none() { end } else { Instant(0) };
        BoardHealth { until, is_degraded }
    }

    /// Returns whether the leader should yield to this board, although it misses a monitored input.
    /// The delay lets all boards notice a device that has failed or returned for all of them, and
    /// lets the leader first try a board that misses none.
    fn hears_more_than_leader(&self) -> bool {
        self.hears_more_since.is_some_and(|since| self.now >= since + self.settings.election_timeout)
    }

    /// Returns how long before the end of the lease the program or a port ends an output.
    pub(super) fn lease_margin(&self) -> Duration {
        Duration(self.settings.margin.0.saturating_add(self.settings.port_margin.0))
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

    /// Returns the most important warning.
    #[inline(never)] // Inlined, the copy of the result would link `memmove`.
    pub fn warning(&self) -> CycleWarning {
        let has_no_other = self.warning.kind == WarningKind::NONE && self.now < self.ignored_end;
        if has_no_other { self.ignored } else { self.warning }
    }

    /// Adds a warning to those of this cycle.
    pub(super) fn warn(&mut self, warning: CycleWarning) {
        self.warning.add(warning);
    }

    /// Warns that a frame of this size, or its data, is ignored. That may be intended, as for
    /// another page, so it hides no other warning.
    pub fn note_ignored(&mut self, frame: FrameAddress, kind: WarningKind, size: u8) {
        self.ignored = frame.warning(kind, size.into());
        self.ignored_end = self.now + EVENT_WARNING;
    }

    /// Notes how long the poll of the node and the product's `control` have taken.
    ///
    /// Returns whether the poll has stalled the board. The health must then be set again before the
    /// outputs, which may have to outlast another stall.
    pub(super) fn end(&mut self, poll: Duration, control: Duration) -> bool {
        self.stall = if poll >= CYCLE { poll } else { Duration::ZERO };
        self.required_end = self.required_end + self.stall;
        self.longest_cycle = self.longest_cycle.max(micros(poll).saturating_add(micros(control)));
        if control > CYCLE {
            self.note(CycleWarning { value: micros(control), kind: WarningKind::SLOW_CONTROL, id: 0, bus: 0 });
        }
        poll >= CYCLE
    }

    /// Warns of a single event.
    pub(super) fn note(&mut self, event: CycleWarning) {
        (self.event, self.event_end) = (event, self.now + EVENT_WARNING);
    }
}
