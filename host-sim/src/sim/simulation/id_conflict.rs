//! A second board that is started with the id of a running node by mistake.
//!
//! Nodes that receive messages from both boards tell the later one to stop. Until then it must
//! neither vote nor acknowledge anything. It may do so only if the first board is silent for some
//! heartbeat intervals, because then the second one looks like a replacement. So the simulator
//! injects nothing else in the meantime, and removes a second board that recovers after such a
//! silence. Known limits: "Two boards have one id", and for a first board that is heard again after
//! such a recovery, "A replaced board still votes". `old_boards.rs` tests that return.

use std::rc::Rc;

use quoring::status::Term;
use quoring::{Halt, NodeId, NodeSet, Role, Status};

use super::{RETRY, Simulation};
use crate::sim::faults::Injection;
use crate::sim::node::{HEARTBEAT, id_of};
use crate::sim::world::{Micros, SimEvent};
use crate::{Checker, Fault};

/// The time in which the second board must stop. It stops when both boards were heard in 64
/// heartbeat intervals, and an idle leader is heard in every second one. The count begins when
/// the last delayed message of an earlier start has arrived, which may take 100 intervals.
const STOP_TIMEOUT: Micros = (100 + 2 * 64) * HEARTBEAT.0;
/// A node that sends nothing for longer may be considered gone.
const MAX_SILENCE: Micros = HEARTBEAT.0 * 5 / 2;

#[derive(Clone, Copy)]
pub(crate) struct IdConflict {
    pub(crate) node: usize,
    began: Micros,
    /// The time at which a board last took another instance number, or the cluster had no leader.
    since: Micros,
    last_message: Micros,
    longest_silence: Micros,
    /// The term of the first board's last message that has ended a silence.
    heard_in: Term,
    /// The random instance numbers in the messages of the first and the second board.
    instances: [u8; 2],
}

impl IdConflict {
    /// Records that the board in this slot sends a message of this term.
    pub(crate) fn on_send(mut self, now: Micros, slot: usize, bytes: &[u8], term: Term, ends_silence: bool) -> Self {
        let is_first = slot == self.node;
        // The other nodes count from 0 again when they hear a new number.
        if std::mem::replace(&mut self.instances[usize::from(!is_first)], bytes[5]) != bytes[5] {
            self.since = now;
        }
        if is_first && ends_silence {
            self.longest_silence = self.longest_silence.max(now - self.last_message);
            self.last_message = now;
            self.heard_in = term;
        }
        self
    }
}

impl Simulation {
    /// Starts a second board with the id of `node`, when that node follows a leader or is one.
    pub(super) fn add_second_board(&mut self, node: usize, tries: u32) {
        // If the other boards are blank, too, they may have heard nothing of the first one. Without
        // commissioning, no rule can then keep them from starting a new cluster.
        let has_log = |other: usize| other != node && self.world.checkers.borrow().logs[other].end() > 0;
        let is_known = self.options.nodes == 1 || (0..self.options.nodes).any(has_log);
        // A first board that must recover again is no better than the second, and either may stop.
        let keeps_seat = !self.world.checkers.borrow().may_lose_seat(node);
        if is_known && keeps_seat && self.is_in_majority(node) && self.can_notice_second_board(node) {
            self.world.trace_fault(node, Injection::AddDuplicateId { tries });
            self.clear_faults();
            self.start_second_board(node);
        } else if tries > 0 {
            self.world.schedule_after(RETRY, SimEvent::Injection(node, Injection::AddDuplicateId { tries: tries - 1 }));
        }
    }

    fn start_second_board(&mut self, node: usize) {
        let (slot, now) = (self.world.nodes(), self.world.now());
        let heard_in = self.status(node).map_or(Term(0), |status| status.term);
        let conflict = IdConflict {
            node,
            began: now,
            since: now,
            last_message: now,
            longest_silence: 0,
            heard_in,
            instances: [0; 2],
        };
        self.world.conflict.set(Some(conflict));
        self.insert_medium(slot, None);
        self.start(slot);
    }

    /// Returns the status of the leader that this node follows or is, and all nodes that agree.
    pub(super) fn leader_of(&self, node: usize) -> Option<(Status, NodeSet)> {
        let view = |node| self.status(node).map(|status| (status.term, status.leader));
        let leader = self.status(view(node)?.1?.get().into()).filter(|leader| leader.role == Role::Leader)?;
        Some((leader, (0..self.options.nodes).filter(|&other| view(other) == view(node)).map(id_of).collect()))
    }

    /// Whether the node has its log, and belongs to a majority that has the same leader.
    fn is_in_majority(&self, node: usize) -> bool {
        self.leader_of(node).is_some_and(|(leader, followers)| leader.members.is_quorum(followers))
            && self.world.checkers.borrow().has_full_log(node)
            // The medium shows a recovery only a little after it has begun.
            && self.status(node).is_none_or(|status| !status.is_recovering)
    }

    /// Watches the second board: it must stop in time, and never vote.
    pub(super) fn watch_second_board(&mut self) {
        let Some(conflict) = self.world.conflict.get() else { return };
        let IdConflict { node, began, since, last_message, longest_silence, heard_in, instances } = conflict;
        let (world, now) = (Rc::clone(&self.world), self.world.now());
        // Without a leader, nodes send too few messages for a conflict to be noticed. And a blank
        // board that hears no leader may ask only a node that is off.
        let are_all_on = self.slots.iter().all(|slot| slot.running.is_some());
        let since = if are_all_on && self.is_in_majority(node) { since } else { now };
        world.conflict.set(Some(IdConflict { since, ..conflict }));
        // Other members notice the conflict, if any of them run and the node is one.
        let members = self.members().all();
        let runs = |other: NodeId| self.status(other.get().into()).is_some_and(|status| status.role != Role::Halted);
        let has_observer = members.contains(id_of(node)) && members.without(id_of(node)).iter().any(runs);
        let is_noticeable = has_observer && self.can_notice_second_board(node);
        // On authenticated links, a new leader may hear only the second board from the beginning.
        let is_unheard = world.attacker.is_some() && self.newest_leader().is_some_and(|leader| leader.term > heard_in);
        let (slot, may_be_gone) = (world.nodes(), is_unheard || longest_silence.max(now - last_message) > MAX_SILENCE);
        let (is_voter, is_late) = (world.checkers.borrow().logs[slot].is_voter, now > since + STOP_TIMEOUT);
        // With all responses, a recovering node may already vote.
        let has_responses = world.slots[slot].status.get().is_some_and(|status| status.unanswered.is_empty());
        // The second board would rightly take the place of a first one that has stopped.
        let has_stopped = self.slots[node].running.is_none();
        // Repairs and the end of the faults wait for the second board, so it must not stay forever
        // in a cluster that cannot notice it.
        let has_halted = |other: usize| self.status(other).is_some_and(|status| status.role == Role::Halted);
        let is_in_the_way = (0..world.nodes()).any(has_halted) || now > began + 2 * STOP_TIMEOUT;
        if instances[0] == instances[1] && (is_voter || is_late) {
            // Both boards have drawn the same instance number, so no node can tell them apart. A
            // board without random numbers would draw it again at each start. Known limit: "Two
            // boards have one id".
            self.remove_second_board();
        } else if is_voter && !may_be_gone {
            let what = format!("recovered although node {node}, which has the same id, is running");
            world.report(Checker::Recovery, slot, what);
        } else if is_voter || has_responses && may_be_gone || has_stopped || is_in_the_way || !is_noticeable {
            self.remove_second_board();
        } else if is_late {
            self.stuck(&format!("two boards keep running as node {node}"));
        }
    }

    pub(super) fn on_second_board_halt(&mut self, halt: &Halt) {
        let slot = self.world.nodes();
        self.world.trace(slot, "halt", halt);
        match halt {
            Halt::DuplicateId => self.world.count_fault(Fault::DuplicateIds),
            // It has the firmware of a node that was no member when the others were updated.
            _ if self.has_missed_update(slot, halt) => self.world.count_fault(Fault::OldFirmware),
            _ => self.world.report_failure(slot, halt),
        }
        self.remove_second_board();
    }

    /// Removes the second board. If the first one started again at once, with the number of the
    /// second one, it would be mistaken for it: the others forget the conflict after 8 intervals.
    pub(super) fn remove_second_board(&mut self) {
        self.cut_power(self.world.nodes());
        if self.world.conflict.take().is_some() {
            self.quiet_until = self.world.now() + 10 * HEARTBEAT.0;
        }
    }
}
