//! Board faults: blank replacements, media that are rolled back to an earlier state, and wrong
//! configurations.
//!
//! The cluster guarantees safety and progress as long as no majority is without its log at a time.
//! A node cannot recognize by itself that its medium was rolled back. It is safe only if a leader
//! notices first. So the simulator rolls a medium back only when the leader knows that the node has
//! acknowledged more, and still has the missing entries. It injects nothing else, and lets no
//! client use the node, until the node knows. Known limit: "A log is copied or restored".

use std::rc::Rc;

use quoring::{NodeSet, Role, Status};

use super::{Phase, RETRY, Simulation};
use crate::Fault;
use crate::sim::checker::DurableLog;
use crate::sim::faults::Injection;
use crate::sim::node::{ChipContents, ELECTION_TIMEOUT, id_of};
use crate::sim::world::{Micros, SimEvent, Source};

/// A copy of a medium, and the log that was durable on it.
pub(super) type Backup = (ChipContents, DurableLog);

/// A medium that was rolled back, and whose node has not noticed it yet.
#[derive(Clone, Copy)]
pub(super) struct Rollback {
    pub(super) node: usize,
    /// The leader that knows of the missing entries, and its term.
    leader: (usize, u32),
    /// The last entry on the medium.
    end: u64,
    until: Micros,
}

impl Simulation {
    /// Replaces the board of `node`. If too many nodes would be without their logs, it replaces a
    /// board that is without its log already.
    pub(super) fn replace_board(&mut self, node: usize, outage: Micros, again: Option<Micros>, moves: bool) {
        let replaceable: NodeSet = (0..self.options.nodes).filter(|&node| self.may_lose_log(node)).map(id_of).collect();
        let any = self.pick_one(replaceable);
        let Some(node) = Some(node).filter(|&node| replaceable.contains(id_of(node))).or(any) else { return };
        self.world.count_fault(Fault::ReplacedBoards);
        if self.world.checkers.borrow().logs.lost_log(node).is_some() {
            self.world.count_fault(Fault::ReplacedAgain);
        }
        self.remove_board(node);
        self.restart_blank(node, outage);
        self.prepare_spare(node);
        if moves && let Some(cut) = self.plan.change_sides(node) {
            self.world.set_blocked(cut);
        }
        if let Some(later) = again {
            let injection = Injection::ReplaceBoard { outage, again: None, moves: false };
            self.world.schedule_after(later, SimEvent::Injection(node, injection));
        }
    }

    /// Disturbs the bootstrap of the cluster, when the first leader was elected and before its
    /// first entry is sent.
    ///
    /// A partition lets only a majority around the leader receive the entry. Then the board of one
    /// of these nodes is replaced, and the new one reaches only nodes that have never seen the
    /// entry.
    pub(super) fn disturb_bootstrap(&mut self) {
        const SPLIT: Micros = 1_500_000;
        let can_inject = self.plan.boards.disturbs_bootstrap && matches!(self.phase, Phase::Faults(_));
        if !can_inject || self.world.checkers.borrow().election.count() == 0 {
            return;
        }
        self.plan.boards.disturbs_bootstrap = false;
        let (world, now, nodes) = (&self.world, self.world.now(), self.options.nodes);
        let Some(leader) = self.first_leader().filter(|_| !self.is_between_storms()) else { return };
        let side = (0..=nodes / 2).fold(0, |side, next| side | 1 << ((leader + next) % nodes));
        world.trace(Source::Simulator, "partition", format_args!("the nodes {side:#b} against all others"));
        world.set_blocked(self.plan.split(side));
        self.next_epoch = now + SPLIT;
        let injection = Injection::ReplaceBoard { outage: self.prng.octaves(100, 20_000), again: None, moves: true };
        world.schedule_after(self.prng.octaves(5_000, 200_000), SimEvent::Injection((leader + 1) % nodes, injection));
    }

    /// Lets pages of the node's log wear out, if the cluster can do without that log.
    pub(super) fn wear_out(&self, node: usize, spared: u16) {
        // Only flash that is in use wears out.
        let is_in_use = self.world.checkers.borrow().logs[node].end() > 1;
        // Known limit: "A majority loses its logs". The node could come to rely on a witness before
        // it halts.
        let can_wear = self.world.hardware.geometry.erased.is_some() && self.world.witness.is_none();
        if can_wear && is_in_use && self.may_lose_log(node) {
            self.world.chips[node].borrow_mut().wear_out(self.world.hardware.layout.log_pages, spared);
        }
    }

    pub(super) fn restart_blank(&mut self, node: usize, outage: Micros) {
        self.cut_power(node);
        self.insert_medium(node, None);
        self.world.schedule_after(outage, SimEvent::NodeStart(node));
    }

    /// Inserts another medium, the backup or a blank one, while the node has no power.
    pub(super) fn insert_medium(&mut self, node: usize, backup: Option<Backup>) {
        let what = if backup.is_some() { "its backup" } else { "a blank one" };
        let (flash, log) = backup.unzip();
        self.exchange_flash(node, flash, what);
        self.world.checkers.borrow_mut().on_medium_replaced(node, log.unwrap_or_default());
    }

    /// Gives the node this flash, or a blank one. `what` describes it in the trace.
    pub(super) fn exchange_flash(&mut self, node: usize, flash: Option<ChipContents>, what: &str) {
        self.world.trace(node, "medium", format_args!("replaced by {what}"));
        self.world.chips[node].borrow_mut().replace(flash);
        self.world.slots[node].pending_write.take();
        self.slots[node].backup = None;
    }

    /// Cuts the power of the node and copies its medium. Schedules the rollback.
    pub(super) fn back_up_medium(&mut self, node: usize, outage: Micros, age: Micros) {
        if self.slots[node].running.is_none() || self.plan.boards.in_ram {
            return;
        }
        self.crash(node, outage);
        let world = &self.world;
        if world.checkers.borrow().has_full_log(node) && !world.chips[node].borrow().is_failing() {
            let flash = world.chips[node].borrow().contents();
            self.slots[node].backup = Some((flash, world.checkers.borrow().logs[node].clone()));
            world.schedule_after(outage + age, SimEvent::Injection(node, Injection::RollBackMedium { tries: 40 }));
        }
    }

    /// Rolls the medium back, if there is a leader that will notice. Otherwise tries again later.
    pub(super) fn roll_back_medium(&mut self, node: usize, tries: u32) {
        let (world, now) = (Rc::clone(&self.world), self.world.now());
        let Some(leader) = self.leader_with_proof(node).filter(|_| self.may_lose_log(node)) else {
            if tries > 0 && self.slots[node].backup.is_some() {
                world.schedule_after(RETRY, SimEvent::Injection(node, Injection::RollBackMedium { tries: tries - 1 }));
            }
            return;
        };
        world.trace_fault(node, Injection::RollBackMedium { tries });
        let backup = self.slots[node].backup.take();
        let end = backup.as_ref().map_or(0, |(_, log)| log.end());
        let outage = self.prng.octaves(100, 20_000);
        self.clear_faults();
        self.cut_power(node);
        self.insert_medium(node, backup);
        world.schedule(now + outage, SimEvent::NodeStart(node));
        self.rollback = Some(Rollback { node, leader, end, until: now + outage + 2 * ELECTION_TIMEOUT.0 });
    }

    /// Returns the leader and its term if it has a quorum without this node, and knows that the
    /// node has acknowledged more than the backup contains.
    fn leader_with_proof(&self, node: usize) -> Option<(usize, u32)> {
        let (world, (_, log)) = (&self.world, self.slots[node].backup.as_ref()?);
        let (Status { id, term, members, .. }, followers) = self.leader_of(node)?;
        let leader = usize::from(id.get());
        let is_safe = leader != node && followers.contains(id) && members.is_quorum(followers.without(id_of(node)));
        // The leader sends nothing to non-members. And a node that was the only voter at the time
        // of the backup would not wait for a leader.
        let is_member = members.all().contains(id_of(node));
        let was_alone = log.configuration_at(u64::MAX).is_some_and(|(_, members)| members.electorate().len() < 2);
        let (checkers, end) = (world.checkers.borrow(), log.end());
        let (known_by, acknowledged) = checkers.nodes[node].acknowledged;
        let has_proof = known_by == (leader, term.0) && acknowledged > end && checkers.logs[leader].start < end;
        // A leader whose store hangs may be unable to send what the other nodes need. One of them
        // could then be elected by the node that does not know what it has lost.
        let is_awake = !world.slots[leader].clock.borrow().is_stopped(world.now())
            && !world.chips[leader].borrow().is_hanging(world.now());
        (is_safe && is_member && !was_alone && has_proof && is_awake).then_some(known_by)
    }

    /// Whether nothing must disturb the cluster now: a node is about to notice that its medium was
    /// rolled back, or that another board has its id or had it until now.
    pub(super) fn are_faults_paused(&self) -> bool {
        self.rollback.is_some() || self.world.conflict.get().is_some() || self.world.now() < self.quiet_until
    }

    /// Watches a node whose medium was rolled back. If the leader is gone, or sends a snapshot
    /// instead of the missing entries, the node may fail to notice. If there is a candidate, it may
    /// vote first. Then it gets a blank medium.
    pub(super) fn watch_rollback(&mut self) {
        let Some(Rollback { node, leader: (leader, term), end, until }) = self.rollback else { return };
        let status = self.world.slots[leader].status.get();
        let leads = status.is_some_and(|status| status.role == Role::Leader && status.term.0 == term);
        let has_snapshot = self.world.checkers.borrow().logs[node].covered() > end;
        let is_candidate = |other: usize| self.status(other).is_some_and(|status| status.role == Role::Candidate);
        let has_candidate = (0..self.options.nodes).any(is_candidate);
        if !self.world.checkers.borrow().logs[node].is_voter {
            self.world.count_fault(Fault::MediaRolledBack);
            self.rollback = None;
            self.world.slots[node].inbox.borrow_mut().is_open = true;
        } else if !leads || has_snapshot || has_candidate || self.world.now() > until {
            self.rollback = None;
            self.restart_blank(node, 1_000);
        }
    }
}
