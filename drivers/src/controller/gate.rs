//! When a leader begins to drive.
//!
//! The core withholds each lease until this gate opens, so pins, output frames and `is_active` all
//! obey it. It opens when:
//!
//! 1. The leader is healthy, and a quorum has granted a lease. If it has missed its last leader on
//!    the bus of the command inputs, it has had time to find a fault there.
//! 2. It owes no stop, no frame is late, and its *early* commands are applied: those that it had
//!    when the lease began. Later ones do not count, so a stream cannot keep the gate closed.
//! 3. The standbys are *settled*: the same is true of each one that responds. After an outage, the
//!    leader also gives the silent ones an election timeout to respond.
//! 4. The board hears no other machine, or has seen its own machine drive.
//! 5. After that, `control` has run, and the commands that it wanted then are applied.
//!
//! Without a pending command, all of this takes one more call of `control`.

use core::mem::replace;

use quoring_core::{Duration, Gate, Instant, LogIndex, Raft, Term};
use quoring_ports::{Clock, Link, PolledStore};

use super::binding::Binding;
use super::cycle::ControllerState;
use crate::engine::clients::Read;
use crate::plain::PlainNode;

/// A standby finds a loss within one expiry, and has its stop applied within another. One that
/// takes longer is stuck, and must not keep the outputs off.
const SETTLING_EXPIRIES: u32 = 2;
/// After an outage it may first need a snapshot.
const SETTLING_AFTER_OUTAGE: Duration = Duration::from_millis(10_000);

/// A decision can lead to the next one, as in a chain of `else if`. The gate waits for this many.
const FOLLOW_UPS: u16 = 2;

/// The state of the gate, besides its position in the core.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct GateState {
    stage: GateStage,
    /// The commands that become early in this cycle.
    pub(super) early: EarlyCommands,
    /// The term of the known leader.
    leader: Option<Term>,
    /// When the board last had a leader with a quorum.
    contact_at: Option<Instant>,
    /// Whether it has been without one for longer than a failover, and no board has driven since.
    follows_outage: bool,
    /// Since when a leader waits for the standbys.
    waiting_since: Instant,
    /// What the maintenance part hears of the other boards.
    pub(super) neighbors: Neighbors,
    has_seen_machine: bool,
    /// Whether another board drives, and the read that shows that after an outage.
    pub(super) has_active_leader: bool,
    read: Option<Read>,
    /// Until when a fault of the bus of the command inputs may be undetected.
    pub(super) command_bus_doubted_until: Instant,
}

/// The progress of a lease that has not been published.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
enum GateStage {
    /// There is none.
    #[default]
    Idle,
    /// It waits for the early commands and the standbys.
    Draining,
    /// It waits for a call of `control`.
    Drained,
    /// It waits for the decisions up to `goal`, and then for as many more turns.
    Deciding { goal: LogIndex, turns: u16 },
}

/// Which commands become early.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub(super) enum EarlyCommands {
    Unchanged,
    /// Those that the board has now, because a term or a lease has begun.
    Present,
    /// All, until that happens.
    #[default]
    All,
}

/// The machine ids that the other boards announce.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub(super) enum Neighbors {
    #[default]
    SameMachine,
    /// The board has just started, and a slot is silent.
    Unknown,
    OtherMachine,
}

impl GateState {
    /// Returns whether the board does not drive because its log may be that of another machine.
    pub(super) fn doubts_machine(&self) -> bool {
        !self.has_seen_machine && self.neighbors == Neighbors::OtherMachine
    }

    fn follow_node(&mut self, raft: &Raft<'_>, now: Instant, longest_gap: Duration) {
        let leader = raft.leader().map(|_| raft.term());
        let is_new_leader = replace(&mut self.leader, leader) != leader;
        let has_contact = if raft.leads().is_some() { raft.is_current_leader(now) } else { leader.is_some() };
        let is_outage = self.contact_at.is_none_or(|at| now - at > longest_gap);
        self.follows_outage |= is_outage;
        if has_contact {
            self.contact_at = Some(now);
        }

        let has_lease = raft.gate() != Gate::Open && raft.could_drive(now);
        let begins_lease = has_lease && (self.stage == GateStage::Idle || is_new_leader);
        if begins_lease || !has_lease {
            self.stage = if has_lease { GateStage::Draining } else { GateStage::Idle };
        }
        if is_new_leader || is_outage || !has_contact || begins_lease && raft.gate() != Gate::Settling {
            self.waiting_since = now;
        }
        self.early = match leader {
            Some(_) if is_new_leader || begins_lease => EarlyCommands::Present,
            Some(_) => EarlyCommands::Unchanged,
            None => EarlyCommands::All,
        };
    }
}

impl ControllerState {
    /// Returns whether no board has driven since the start of this one, or since its last outage.
    #[cfg(all(feature = "testing", feature = "controller"))]
    pub(crate) const fn follows_outage(&self) -> bool {
        self.gate.follows_outage
    }

    /// Returns whether this standby's leader drives. A round can wait in a link through an outage,
    /// so after one, or after a command without a reply, the standby must also complete a read.
    fn follows_active_board(
        &mut self,
        node: &mut PlainNode<'_, impl PolledStore, impl Link + ?Sized, impl Clock>,
    ) -> bool {
        let is_open = node.raft().leader_report().is_some_and(|leader| leader.gate == Gate::Open);
        let mut read = self.gate.read.take().unwrap_or(Read::Begin);
        if !is_open || !(self.gate.follows_outage || self.stop.has_doubt) {
            return is_open;
        }
        let is_new = matches!(read, Read::Begin);
        let result = node.poll_read(&mut read);
        if result.is_none() {
            self.gate.read = Some(read);
            self.has_work |= is_new;
        }
        matches!(result, Some(Ok(_)))
    }

    /// Returns whether the conditions 3 and 4 hold for this leader.
    fn are_others_settled(&self, raft: &Raft<'_>) -> bool {
        let (gate, settings) = (&self.gate, &self.checks.settings);
        let waited = self.now - gate.waiting_since;
        let usual = self.checks.command_expiry().times(SETTLING_EXPIRIES);
        let patience = if gate.follows_outage { usual.max(SETTLING_AFTER_OUTAGE) } else { usual };
        let awaits_report = gate.follows_outage && waited < settings.election_timeout && raft.has_unreported_peer();
        let awaits_standby = awaits_report || waited < patience && raft.has_unsettled_peer();
        !(awaits_standby && settings.has_stop_command)
            && (gate.has_seen_machine || gate.neighbors == Neighbors::SameMachine)
    }

    /// Returns whether it owes a stop, or may soon, because a frame is not applied in time.
    const fn must_stop(&self) -> bool {
        self.stop.is_owed() || self.ledger.has_late_frame && self.checks.settings.has_stop_command
    }

    const fn has_early_commands(&self) -> bool {
        self.ledger.has_early_frames || self.stop.holds_gate()
    }

    /// Returns whether the commands that `control` wanted after the early ones are applied.
    fn advance_decisions(&mut self, applied: LogIndex) -> bool {
        let decisions = self.decisions;
        let (goal, turns) = match self.gate.stage {
            GateStage::Idle | GateStage::Draining => return false,
            GateStage::Drained => {
                self.stop.mark_early();
                (decisions.newest, decisions.waiting.saturating_add(FOLLOW_UPS))
            }
            // Each command that has had to wait gets one of the next turns.
            GateStage::Deciding { goal, turns } if applied >= goal && turns > 0 && decisions.has_served => {
                (decisions.newest, turns - 1)
            }
            GateStage::Deciding { goal, turns } => (goal, turns),
        };
        self.gate.stage = GateStage::Deciding { goal, turns };
        let wants_nothing = decisions.waiting == 0 && applied >= decisions.newest;
        (wants_nothing || turns == 0 && applied >= goal) && !self.has_early_commands()
    }
}

/// Follows the leader and the lease, after a poll of the node.
pub(super) fn follow_node<'a>(binding: &mut impl Binding<'a>) {
    binding.with_node(|node, state| {
        if node.raft().leads() != state.gate.leader {
            state.decisions.newest = LogIndex::ZERO;
        }
        state.gate.follow_node(node.raft(), state.now, state.checks.settings.longest_gap);
        state.gate.has_active_leader = state.follows_active_board(node);
        if state.gate.has_active_leader || node.raft().leads().is_some() && node.raft().gate() == Gate::Open {
            (state.gate.follows_outage, state.gate.has_seen_machine) = (false, true);
        }
        if state.gate.early != EarlyCommands::Unchanged {
            state.stop.mark_early();
        }
    });
}

/// Closes the gate for a stop, or advances it as far as that needs no call of `control`.
pub(super) fn begin_control<'a>(binding: &mut impl Binding<'a>) {
    binding.with_node(|node, state| {
        state.decisions.begin_control();
        let gate = node.raft().gate();
        if gate == Gate::Open && state.must_stop() {
            node.set_gate(Gate::Closed);
        }
        if gate == Gate::Open || node.raft().leads().is_none() {
            return;
        }
        let are_others_settled = node.raft().is_current_leader(state.now) && state.are_others_settled(node.raft());
        let wanted = if state.gate.follows_outage { Gate::Settling } else { Gate::Closed };
        if gate != wanted {
            node.set_gate(wanted);
        }
        match state.gate.stage {
            GateStage::Idle => {}
            _ if state.must_stop() => state.gate.stage = GateStage::Draining,
            _ if state.now < state.gate.command_bus_doubted_until => {}
            GateStage::Draining if are_others_settled && !state.has_early_commands() => {
                state.gate.stage = GateStage::Drained;
            }
            _ => {}
        }
    });
}

/// Opens the gate if it may, and returns whether it has. Tells a leader whether to wait for this
/// board.
pub(super) fn end_control<'a>(binding: &mut impl Binding<'a>) -> bool {
    let has_opened = binding.with_node(|node, state| {
        let unsettled_from = match state.gate.leader {
            _ if state.has_early_commands() => Some(Term::ZERO),
            Some(term) if state.ledger.has_frames || state.stop.has_forwarded() => term.next(),
            _ => None,
        };
        if unsettled_from != node.raft().unsettled_from() {
            node.set_unsettled_from(unsettled_from);
            state.has_work |= node.raft().leader_report().is_some_and(|leader| leader.gate != Gate::Open);
        }
        // A failure in `control` has ended the lease.
        let opens = node.raft().could_drive(state.now) && state.advance_decisions(node.raft().applied());
        if opens {
            state.gate.stage = GateStage::Idle;
            node.set_gate(Gate::Open);
        }
        opens
    });
    has_opened == Some(true)
}
