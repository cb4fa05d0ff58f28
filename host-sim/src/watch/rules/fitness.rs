//! Which boards are healthy. Only their own frames report that, about once a second. A fault
//! of a shared sensor or actuator may show on only one board at a time, so a board is blamed only
//! if another one drives meanwhile.

use quoring::status::{Cause, Health};
use quoring::{NodeId, NodeSet, Role};

use super::{NORMAL, PerNode, Returns, Series, all_nodes};
use crate::sim::Micros;
use crate::watch::finding::Symptom;
use crate::watch::journal::Journal;
use crate::watch::service::{Reason, clause, lacks_node, reason_texts};

/// For how many timeouts after its start a board may still wait for its inputs.
const WARM_UP: u64 = 2 * NORMAL;

/// This many frames show the fault of a board, if each follows the last within [`MEMORY`] timeouts.
const SIGNS: u32 = 2;
const MEMORY: u64 = 120;

/// The boards repeat a reason once a second.
const REASON_LASTS: Micros = 1_500_000;

/// A board that sends health frames does so at least once in this time, or in [`NORMAL`] timeouts.
const HEALTH_LASTS: Micros = 6_000_000;

#[derive(Default)]
pub(crate) struct Fitness {
    pub(crate) nodes: PerNode<BoardHealth>,
    were_all_unfit: bool,
}

#[derive(Clone, Copy, Default)]
pub(crate) struct BoardHealth {
    /// Its last health frame, and when it has come.
    pub(crate) health: Option<(Health, Micros)>,
    /// The reason that it has given last.
    reason: Option<Sighting<Reason>>,
    unfit_since: Option<Micros>,
    /// The last period in which it was unhealthy.
    last_unfit: Option<Sighting<Option<Reason>>>,
    /// Since when it leads without the output.
    waits_since: Option<Micros>,
    /// Whether its last frame has said that it cannot drive.
    pub(super) denies_output: bool,
    /// The times in which it was unhealthy while another board drove.
    signs: Series,
}

/// A reason, with the times of the first and the last frame that have shown it.
#[derive(Clone, Copy)]
struct Sighting<T> {
    reason: T,
    since: Micros,
    last: Micros,
}

impl Fitness {
    /// Handles the frame of a node, and its joins.
    pub(crate) fn hear_health(&mut self, health: &Health, joins: Series, journal: &mut Journal) {
        let board = &mut self.nodes[health.id];
        let before = board.health.replace((*health, journal.now));
        let is_unfit = health.uses_lease && !health.is_fit;
        let waits = health.uses_lease && health.role == Role::Leader && !health.holds_lease;
        board.waits_since = board.waits_since.or(Some(journal.now)).filter(|_| waits);
        // A new leader waits for a moment, but not from one frame to the next.
        let waits_long = board.waits_since.is_some_and(|time| journal.now > time + journal.interval());
        // A board that has stopped for a duplicate id says nothing about the other one's output.
        if health.present.cause != Cause::DUPLICATE_ID {
            board.denies_output = is_unfit || waits_long;
        }
        board.reason = board.reason.filter(|it| !health.is_fit && it.reason != Reason::NoId);
        if !is_unfit && board.unfit_since.take().is_some() {
            journal.event(format!("Node {} is fit again.", health.id));
        }
        if is_unfit {
            self.hear_unfit(health.id, joins, journal);
        }
        // A lapse of the lease holder would have changed its frame.
        let output = |health: &Health| (health.holds_lease, health.last, health.count);
        if let Some((_, time)) = before.filter(|(before, _)| health.holds_lease && output(before) == output(health)) {
            self.blame_unfit_boards(time, journal);
        }
    }

    pub(crate) fn hear_reason(&mut self, node: NodeId, reason: Reason, journal: &mut Journal) {
        let board = &mut self.nodes[node];
        let is_same = board.reason(journal) == Some(reason);
        let since = board.reason.filter(|_| is_same).map_or(journal.now, |it| it.since);
        board.reason = Some(Sighting { reason, since, last: journal.now });
        if reason == Reason::NoId && !is_same {
            journal.event(format!("Node {node} {}.", reason_texts(reason).0));
        }
        board.denies_output = true;
    }

    /// Counts a new reason as evidence, without waiting for a health frame. But a board that starts
    /// gives one, too, shortly before it joins the bus. `known` are the nodes that have run.
    pub(crate) fn check_timeouts(&mut self, known: NodeSet, returns: &Returns, journal: &mut Journal) {
        for node in all_nodes() {
            let board = &self.nodes[node];
            let Some((reason, Sighting { since, .. })) = board.reason(journal).zip(board.reason) else { continue };
            let is_due = journal.now >= since + journal.timeout / 2;
            if reason == Reason::NoId && known.is_empty() {
                journal.find(Symptom::NewMachine.of_bus(), journal.start);
            } else if lacks_node(reason) {
                journal.find(Symptom::NoNode(reason).of(node), since);
            } else if is_due && board.unfit_since.is_none() && board.health(journal).is_some() {
                self.hear_unfit(node, returns.nodes[node].joins, journal);
            }
        }
    }

    /// Withdraws the waits for the machine id that have ended. They have only explained others.
    pub(crate) fn finish(&self, known: NodeSet, journal: &mut Journal) {
        for node in known.iter().filter(|node| self.nodes[*node].reason.is_none_or(|it| it.reason != Reason::NoId)) {
            journal.findings.withdraw(Symptom::NoNode(Reason::NoId).of(node), 0);
            journal.findings.withdraw(Symptom::NewMachine.of_bus(), 0);
        }
        // A board's error explains the silence only if no node has run in the whole log. Otherwise
        // a spare would hide an outage of the others. So this cannot be decided before the end.
        if known.is_empty() && self.nodes.0.iter().any(|board| board.reason.is_some()) {
            journal.findings.confirmed.retain(|finding, _| !finding.symptom.follows_from_no_nodes());
        }
    }

    fn hear_unfit(&mut self, node: NodeId, joins: Series, journal: &mut Journal) {
        if joins.is_within(WARM_UP * journal.timeout, journal) {
            return;
        }
        let reason = self.nodes[node].reason(journal);
        if self.nodes[node].unfit_since.is_none() {
            journal.event(format!("Node {node} is not fit{}.", clause(reason, "it")));
        }
        let since = *self.nodes[node].unfit_since.get_or_insert(journal.now);
        self.nodes[node].last_unfit = Some(Sighting { reason, since, last: journal.now });
        let boards = Vec::from_iter(self.nodes.0.iter().filter(|board| board.health(journal).is_some()));
        let (unfit, fit): (Vec<&BoardHealth>, Vec<_>) = boards.iter().partition(|board| board.unfit_since.is_some());
        let reason = reason.filter(|_| unfit.iter().all(|board| board.reason(journal) == reason));
        // A short fault of all boards may lie between two frames of one.
        self.were_all_unfit |= fit.is_empty() && unfit.len() > 1;
        if self.were_all_unfit && unfit.len() > 1 && unfit.len() > fit.len() {
            let latest = unfit.iter().filter_map(|board| board.unfit_since).fold(since, Micros::max);
            journal.find(Symptom::NobodyFit(reason).of_bus(), latest);
        }
        journal.find(Symptom::SomeUnfit(reason).of_bus(), since);
    }

    /// Blames the boards that have not been healthy since a time, in which another one has driven.
    fn blame_unfit_boards(&mut self, start: Micros, journal: &mut Journal) {
        for node in all_nodes() {
            let board = &mut self.nodes[node];
            let Some(Sighting { reason, since, .. }) = board.last_unfit.filter(|it| it.last > start) else { continue };
            if board.signs.add(MEMORY, journal) >= SIGNS {
                journal.find(Symptom::Unfit(reason).of(node), since);
            }
        }
    }
}

impl BoardHealth {
    /// Returns its last health frame and the time of that, unless it is old.
    pub(crate) fn health(&self, journal: &Journal) -> Option<(Health, Micros)> {
        self.health.filter(|(_, time)| journal.now < time + HEALTH_LASTS || !journal.has_passed(NORMAL, *time))
    }

    pub(crate) fn reason(&self, journal: &Journal) -> Option<Reason> {
        self.reason.filter(|it| journal.now < it.last + REASON_LASTS).map(|it| it.reason)
    }
}
