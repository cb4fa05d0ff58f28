//! The faults that nodes report in their health frames. Most result from a fault of another node or
//! of the bus, so each is attributed to its possible cause.

use quoring::status::{Cause, Health, Trouble};
use quoring::{NodeId, NodeSet, Role};

use super::{Fitness, NORMAL, PerNode, Series, all_nodes};
use crate::sim::Micros;
use crate::watch::finding::{Finding, ReportedTrouble, Symptom};
use crate::watch::journal::Journal;

/// This many counts that go back cannot be restarts whose hellos the log lacks.
const SETBACKS: u32 = 3;

/// This many frames must report a bus-off before a node is blamed.
const BUS_OFFS: u32 = 2;

/// Nodes that go bus-off within this many timeouts have one cause.
const TOGETHER: u64 = 30;

#[derive(Default)]
pub(crate) struct HealthReports {
    pub(crate) fitness: Fitness,
    /// Whether a node has lost the output, or was unhealthy while it led.
    pub(crate) has_lapses: bool,
    /// Whether a node has reported a fault that only a node with two links has.
    pub(crate) has_link_fault: bool,
    setbacks: PerNode<Series>,
    bus_offs: PerNode<Series>,
}

impl HealthReports {
    /// Handles the frame of a node, and its joins.
    pub(crate) fn hear(&mut self, health: &Health, joins: Series, journal: &mut Journal) {
        let Health { id, present, last, count, .. } = *health;
        let before = self.fitness.nodes[id].health;
        self.fitness.hear_health(health, joins, journal);
        self.has_lapses |= health.role == Role::Leader && self.fitness.nodes[id].denies_output;
        let Some((before, since)) = before else { return narrate_old_fault(health, journal) };
        // A fault count decreases only at a restart, or if two boards take turns.
        let is_setback = before.last.cause == last.cause && before.count > count && joins.last < since;
        if is_setback && self.setbacks[id].add(2 * NORMAL, journal) >= SETBACKS {
            journal.find(Symptom::Twins.of(id), self.setbacks[id].first);
        }
        // After its start, a node waits for the others.
        let is_starting = present.cause >= Cause::NO_LEADER && joins.is_within(4 * NORMAL * journal.timeout, journal);
        // The cause 27 stays long after the last error.
        let is_stale = present.cause == Cause::BUS_ERRORS && before.present == present && before.lasts;
        if health.lasts && !is_starting && !is_stale {
            self.report(health, present, since, journal);
        }
        let is_news = (before.last.cause, before.count) != (last.cause, count);
        if is_news && last.cause == Cause::LOST_LEASE {
            self.has_lapses = true;
            journal.event(format!("Node {id} says that it has lost the output."));
            journal.find(Symptom::Gap.of_bus(), since);
        } else if is_news && last.cause < Cause::NO_LEADER && last.cause != present.cause {
            self.report(health, last, since, journal);
        }
    }

    pub(crate) fn has_frames(&self) -> bool {
        all_nodes().any(|node| self.fitness.nodes[node].health.is_some())
    }

    fn report(&mut self, health: &Health, Trouble { cause, nodes }: Trouble, since: Micros, journal: &mut Journal) {
        let trouble = ReportedTrouble { cause, nodes: nodes.bits() & u32::from(u8::MAX) };
        let finding = match cause {
            // Other frames show these better. On a busy cluster, some follower is always behind.
            Cause::NONE | Cause::LOST_MESSAGES | Cause::UNFIT | Cause::MISSING_MEMBERS | Cause::CATCHING_UP => return,
            // All of these nodes say the same.
            Cause::LOST_LOGS => Symptom::Reports(trouble).of(nodes.iter().next().unwrap_or(health.id)),
            Cause::DUPLICATE_ID => Symptom::Twins.of(health.id),
            Cause::BUS_OFF | Cause::WAS_BUS_OFF if self.is_own_bus_off(health, journal) => {
                Symptom::BusOff.of(health.id)
            }
            Cause::BUS_OFF | Cause::WAS_BUS_OFF => Symptom::SharedBusOff.of_bus(),
            Cause::BUS_ERRORS => Symptom::ReportedErrors.of_bus(),
            Cause::FIRST_LINK | Cause::SECOND_LINK => return self.report_link(cause, since, journal),
            // The bus shows better whether the missing node has another key, or is silent.
            Cause::OTHER_KEY => Symptom::Waits(trouble).of(health.id),
            _ if cause <= Cause::STOPPED => Symptom::Halts(trouble).of(health.id),
            _ if cause < Cause::NO_LEADER => Symptom::Reports(trouble).of(health.id),
            _ => Symptom::Waits(trouble).of(health.id),
        };
        journal.find(finding, since);
    }

    /// A bad transmitter takes only its own node off the bus. So can the bad receiver of another
    /// node, which then loses messages.
    fn is_own_bus_off(&mut self, health: &Health, journal: &Journal) -> bool {
        let count = self.bus_offs[health.id].add(TOGETHER, journal);
        let is_recent = |node: &NodeId| self.bus_offs[*node].is_within(TOGETHER * journal.timeout, journal);
        let mut reports = self.fitness.nodes.0.iter().filter_map(|board| board.health);
        let has_losses = reports.any(|(other, _)| other.last.cause == Cause::LOST_MESSAGES);
        count >= BUS_OFFS && all_nodes().filter(is_recent).count() == 1 && !has_losses
    }

    /// Both ends report a link fault. If only one of several followers reports it, the fault is at
    /// that follower.
    fn report_link(&mut self, cause: Cause, since: Micros, journal: &mut Journal) {
        self.has_link_fault = true;
        let reports = Vec::from_iter(self.fitness.nodes.0.iter().filter_map(|board| board.health(journal)));
        let ends = |health: &Health| {
            if health.role == Role::Leader { health.present.nodes } else { NodeSet::EMPTY.with(health.id) }
        };
        let troubled = reports.iter().filter(|(health, _)| health.present.cause == cause);
        let followers = troubled.fold(NodeSet::EMPTY, |all, (health, _)| all.union(ends(health)));
        let is_second = cause == Cause::SECOND_LINK;
        let spared = reports.iter().filter(|(health, _)| health.role == Role::Follower && health.present.is_none());
        let node = followers.iter().next().filter(|_| followers.len() == 1 && spared.count() > 0);
        let finding = Finding { node, ..Symptom::BadLink { is_second }.of_bus() };
        let link = journal.two_links.map(|links| links[usize::from(is_second)]);
        journal.on(link, |journal| journal.find(finding, since));
    }
}

/// Reports the fault that a node remembers from before the log. It may be months old, so it is not
/// a finding. A wait after startup is not a fault.
fn narrate_old_fault(&Health { id, present, last, count, .. }: &Health, journal: &mut Journal) {
    let is_fault = matches!(last.cause, Cause::MISSING_MEMBERS | Cause::LOST_LEASE)
        || !last.is_none() && last.cause < Cause::NO_LEADER && last.cause != Cause::UNFIT;
    if is_fault && last.cause != present.cause {
        journal.event(format!("Before the log, node {id} had cause {} (count {count}): it {last}.", last.cause.0));
    }
}
