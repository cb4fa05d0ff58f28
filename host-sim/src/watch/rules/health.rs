//! What the nodes say about themselves in their health frames.

use quoring::{Cause, Health, NodeId, Trouble};

use super::{NORMAL, PerNode, Series, all_nodes};
use crate::watch::finding::{Symptom, Told};
use crate::watch::journal::Journal;
use crate::watch::log::{InterfaceName, LoggedFrame};

/// So many counts that go back cannot be restarts whose hellos the log lacks.
const SETBACKS: u32 = 3;

/// Nodes that go bus-off within so many timeouts have one cause.
const TOGETHER: u64 = 10;

#[derive(Default)]
pub(crate) struct HealthReports {
    /// The identifier of node 0.
    pub(crate) first_id: Option<u32>,
    /// The first and the second link, if the log has both.
    pub(crate) links: Option<[InterfaceName; 2]>,
    /// The last frame of each node.
    pub(crate) nodes: PerNode<Option<Health>>,
    /// How often each node had joined the bus at that frame.
    joins: PerNode<u64>,
    setbacks: PerNode<Series>,
    bus_offs: PerNode<Series>,
}

impl HealthReports {
    pub(crate) fn new(first_id: Option<u32>) -> Self {
        Self { first_id, ..Self::default() }
    }

    /// Returns the content of a frame, if it is a health frame.
    pub(crate) fn decode(&self, frame: &LoggedFrame) -> Option<Health> {
        let node = frame.id.number.checked_sub(self.first_id?)?;
        Health::decode(frame.data()).filter(|health| u32::from(health.id.get()) == node)
    }

    /// Takes the frame of a node that has joined the bus so often.
    pub(crate) fn hear(&mut self, health: &Health, joins: u64, journal: &mut Journal) {
        self.look_for_twin(health, joins, journal);
        let before = self.nodes[health.id].replace(*health);
        // On a busy cluster, each look may find some follower an entry behind.
        if health.lasts && health.present.cause != Cause::CATCHING_UP {
            self.report(health.id, health.present, journal);
        }
        let Health { id, last, count, .. } = *health;
        match before {
            // It may be months old, so it is no finding.
            None if !last.is_none() && last.cause != health.present.cause => {
                journal.tell(format!("Node {id} remembers cause {} (count {count}): it {last}.", last.cause.0));
            }
            Some(before) if (before.last.cause, before.count) != (last.cause, count) => self.report(id, last, journal),
            _ => {}
        }
    }

    /// The count of a trouble goes back only at a restart, or if two boards take turns.
    fn look_for_twin(&mut self, health: &Health, joins: u64, journal: &mut Journal) {
        let has_joined = std::mem::replace(&mut self.joins[health.id], joins) != joins;
        let is_ahead = |before: Health| before.last.cause == health.last.cause && before.count > health.count;
        let setbacks = &mut self.setbacks[health.id];
        if !has_joined && self.nodes[health.id].is_some_and(is_ahead) && setbacks.add(2 * NORMAL, journal) >= SETBACKS {
            journal.find(Symptom::Twins.of(health.id), setbacks.first);
        }
    }

    fn report(&mut self, node: NodeId, Trouble { cause, nodes }: Trouble, journal: &mut Journal) {
        let told = Told { cause, nodes: nodes.bits() & u32::from(u8::MAX) };
        let symptom = match cause {
            // The story has them, and knows whether they were planned.
            Cause::NONE | Cause::LOST_LEASE | Cause::ELECTIONS => return,
            Cause::DUPLICATE_ID => Symptom::Twins,
            Cause::BUS_OFF | Cause::WAS_BUS_OFF => {
                self.look_for_shared_bus_off(node, journal);
                Symptom::BusOff
            }
            // The bus shows better whether the missing node has another key, or is silent.
            Cause::OTHER_KEY => Symptom::Waits(told),
            _ if cause <= Cause::STOPPED => Symptom::Halts(told),
            _ if cause < Cause::NO_LEADER => Symptom::Reports(told),
            _ => Symptom::Waits(told),
        };
        let link = told.link().zip(self.links).map(|(place, links)| links[place]);
        journal.on(link, |journal| journal.find(symptom.of(node), journal.now));
    }

    /// A bad transmitter takes only its own node off the bus.
    fn look_for_shared_bus_off(&mut self, node: NodeId, journal: &mut Journal) {
        self.bus_offs[node].add(TOGETHER, journal);
        let others = all_nodes().filter(|other| *other != node).map(|other| self.bus_offs[other]);
        let recent = others.filter(|series| series.count > 0 && !journal.has_passed(TOGETHER, series.last));
        if let Some(first) = recent.map(|series| series.first).min() {
            journal.find(Symptom::SharedBusOff.of_bus(), first);
        }
    }
}
