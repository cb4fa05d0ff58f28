//! The order of a control cycle.
//!
//! ```text
//! checks -> health -> poll -> commands -> control -> gate -> frames -> pins -> maintenance
//! ```
//!
//! The node gets the board's health before it is polled, so that no lease is extended while inputs
//! are missing. The outputs come after the poll and `control`, so that they end with the newest
//! lease.

use core::mem::take;

use quoring_core::{Gate, Instant, Role};

use super::binding::Binding;
use super::commands::{self, Decisions, LedgerState, StopState};
use super::error_code::ErrorCode;
use super::gate::{self, GateState};
use super::health::{CYCLE, Checks, CycleSettings, NEVER};
use super::identifiers::FrameAddress;
use super::maintenance::BoardReason;
use super::outputs::{self, Withdrawals};
use super::warning::WarningKind;
use super::{inputs, pins};
use crate::OutputLease;

/// The state of a controller between two cycles.
#[derive(Debug, Default)]
pub struct ControllerState {
    /// The checks of the inputs and outputs, with the settings and the warning.
    pub checks: Checks,
    pub(super) phase: NodePhase,
    pub(super) now: Instant,
    /// Whether the next cycle has work at once.
    pub(super) has_work: bool,
    /// The result of the product's own checks; `None` before its first call.
    has_passed: Option<bool>,
    /// Whether the current call of `control` has reported a failure.
    is_failing: bool,
    /// Whether the product has had a command that can never be sent. Only a reset clears it.
    pub(super) has_oversized_command: bool,
    /// Whether the node leads, and has had all required inputs since its election.
    has_led_with_inputs: bool,
    /// Whether the last call of `control` was told that the board is not active, despite its lease.
    pub(super) hides_lease: bool,
    /// What the board knows of the frames that its ports have withdrawn.
    pub withdrawals: Withdrawals,
    /// The frames that wait to be applied.
    pub ledger: LedgerState,
    pub(super) stop: StopState,
    pub(super) decisions: Decisions,
    pub(super) gate: GateState,
    /// Whether the gate has opened after the last call of `control`.
    has_opened: bool,
}

/// The life of a board's node.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub(super) enum NodePhase {
    /// The next cycle starts the node.
    #[default]
    New,
    /// The board is blank, and waits for the id of its machine.
    Blank,
    Running,
    /// The node has not started, or has halted. Only a reset ends this phase.
    Failed(ErrorCode),
}

impl ControllerState {
    /// Creates the state of a board that starts to receive frames `now`.
    pub fn new(settings: CycleSettings, now: Instant) -> Self {
        let mut state = Self::default();
        state.checks.settings = settings;
        state.checks.started_at = now;
        state.checks.begin(now);
        state
    }

    /// Keeps the node from starting, because a setting is invalid.
    pub const fn refuse(&mut self, error: ErrorCode) {
        self.phase = NodePhase::Failed(error);
    }

    /// Returns the start of the cycle, and after the poll of the node its end.
    pub const fn now(&self) -> Instant {
        self.now
    }

    /// Lets the next cycle follow at once, because the product has made a request to the node.
    pub const fn note_request(&mut self) {
        self.has_work = true;
    }

    /// Returns whether the node has started, and has not halted.
    pub const fn runs(&self) -> bool {
        matches!(self.phase, NodePhase::Running)
    }

    /// Returns whether `control` is told that the board is active. That can be false despite the
    /// lease: `pins.rs` explains why.
    pub fn is_active(&self, lease: OutputLease<'_>, now: Instant) -> bool {
        lease.holds(now) && !self.hides_lease
    }

    /// Returns whether a command may stem from the zeros or the old data of a required input, for a
    /// product whose reads leave no trace. A leader that has lost the input since its election may
    /// record that, because nobody has acted on newer data.
    pub const fn may_have_read_missing_input(&self) -> bool {
        self.checks.lacks_input() && !self.has_led_with_inputs
    }

    /// Returns why the node has not started, or has halted.
    pub const fn error(&self) -> Option<ErrorCode> {
        if let NodePhase::Failed(error) = self.phase { Some(error) } else { None }
    }

    /// Returns why the board cannot become active.
    pub fn reason(&self) -> Option<BoardReason> {
        match self.phase {
            NodePhase::New => None,
            NodePhase::Blank => Some(BoardReason::NoId),
            NodePhase::Running if self.has_oversized_command => Some(BoardReason::OversizedCommand),
            NodePhase::Running if self.stop.is_owed() => self.stop.cause.map(BoardReason::Stopping),
            NodePhase::Running if self.gate.doubts_machine() => Some(BoardReason::OtherMachine),
            NodePhase::Running => {
                self.checks.missing().or((self.has_passed == Some(false)).then_some(BoardReason::OwnCheck))
            }
            NodePhase::Failed(error) => Some(BoardReason::Error(error.0.unsigned_abs() as u8)),
        }
    }
}

/// Runs one cycle, and returns the time of the next one.
pub fn step<'a>(binding: &mut impl Binding<'a>) -> Instant {
    let begin = binding.now();
    let state = binding.state();
    state.now = begin;
    state.has_work = false;
    state.checks.begin(begin);
    binding.with_node(|node, state| state.checks.check_log(node.raft()));
    outputs::check(binding);
    binding.receive();
    inputs::check(binding);
    check_command_bus(binding);
    report_health(binding);

    if !binding.state().runs() {
        binding.forward_commands();
    }
    let mut next = NEVER;
    match binding.state().phase {
        NodePhase::New | NodePhase::Blank => start_node(binding),
        NodePhase::Running => next = run_node(binding, begin),
        NodePhase::Failed(_) => {}
    }
    // The product of a halted node must learn that it is not active, to release its other loads.
    if binding.state().error().is_some() && has_state(binding) {
        call_control(binding, begin);
    }
    pins::drive(binding);
    binding.serve();
    binding.feed_watchdog();
    if binding.state().has_work { Instant(0) } else { next.min(begin + CYCLE) }
}

/// Makes the board unhealthy, until a call of `control` ends without this report.
pub fn report_failure<'a>(binding: &mut impl Binding<'a>) {
    let state = binding.state();
    state.is_failing = true;
    state.has_passed = Some(false);
    report_health(binding);
}

/// Returns the end of the lease; 0 without a node.
pub(super) fn lease_end<'a>(binding: &mut impl Binding<'a>) -> Instant {
    binding.lease().map_or(Instant(0), |lease| lease.end())
}

/// A board without the bus of the command inputs would miss a STOP.
fn check_command_bus<'a>(binding: &mut impl Binding<'a>) {
    let Some(FrameAddress { id, bus, .. }) = binding.state().checks.command_input else { return };
    if binding.has_bus_fault(bus) {
        binding.state().checks.miss(BoardReason::Input { id, bus, cause: WarningKind::NONE });
    }
    // A standby sends little on a bus where its leader is silent, and so finds no fault there.
    let misses_peer = binding.misses_peer(bus);
    binding.with_node(|node, state| {
        if misses_peer && node.raft().leads().is_none() {
            state.gate.command_bus_doubted_until = state.now + state.checks.settings.election_timeout;
        }
        state.checks.check_isolation(node.raft());
    });
}

/// Tells the node whether, and until when, the board is healthy.
pub(super) fn report_health<'a>(binding: &mut impl Binding<'a>) {
    binding.with_node(|node, state| {
        let is_leader = node.raft().role() == Role::Leader;
        state.has_led_with_inputs = is_leader && (state.has_led_with_inputs || !state.checks.lacks_input());
        let has_passed = state.has_passed == Some(true) && !state.has_oversized_command;
        let health = state.checks.health(has_passed, is_leader);
        node.raft_mut().set_degraded(health.is_degraded);
        node.set_fit_until(health.until);
    });
}

fn start_node<'a>(binding: &mut impl Binding<'a>) {
    binding.find_machine();
    if binding.state().phase != NodePhase::New {
        return;
    }
    let started = binding.start_node();
    binding.state().phase = started.map_or_else(NodePhase::Failed, |()| NodePhase::Running);
    binding.with_node(|node, state| {
        node.set_gate(Gate::Settling);
        state.ledger.start(node.raft(), &state.checks);
        state.has_work = true;
    });
}

/// Polls the node, runs the product, and sends its frames. Returns the time of the next cycle.
fn run_node<'a>(binding: &mut impl Binding<'a>, begin: Instant) -> Instant {
    // The outputs need a call of `control` that knows that the board is active. A poll could start
    // an erase before that.
    let polled = if take(&mut binding.state().has_opened) { Ok(Instant(0)) } else { binding.poll_node() };
    let next = match polled {
        Ok(next) => next,
        Err(halt) => {
            binding.state().phase = NodePhase::Failed(halt);
            return NEVER;
        }
    };
    let polled = binding.now();
    binding.state().now = polled;
    gate::follow_node(binding);
    binding.forward_commands();
    commands::submit_stop(binding);
    gate::begin_control(binding);
    let has_state = has_state(binding);
    if has_state {
        call_control(binding, polled);
    }
    let has_opened = gate::end_control(binding);
    let state = binding.state();
    (state.has_opened, state.hides_lease) = (has_opened, state.hides_lease || has_opened);
    state.has_work |= has_opened;
    let end = binding.now();
    let has_stalled = binding.state().checks.end(polled - begin, end - polled);
    if has_stalled {
        report_health(binding);
        binding.state().has_work = true;
    }
    if has_state { next.min(outputs::send_frames(binding)) } else { next }
}

/// While a snapshot is being restored, the state is a mix of the old one and the new one.
pub(super) fn has_state<'a>(binding: &mut impl Binding<'a>) -> bool {
    binding.with_node(|node, _| !node.is_restoring()) == Some(true)
}

fn call_control<'a>(binding: &mut impl Binding<'a>, now: Instant) {
    binding.state().is_failing = false;
    pins::begin_control(binding, now);
    inputs::begin_control(binding);
    outputs::begin_control(binding);
    binding.control(now);
    inputs::end_control(binding);
    let state = binding.state();
    state.has_passed = Some(!state.is_failing);
}
