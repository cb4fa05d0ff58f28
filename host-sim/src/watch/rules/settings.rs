//! Settings that all nodes must share, as far as the bus shows them. The minority is named.

use quoring::NodeId;
use quoring::status::Health;
use quoring::transport::can::{Gist, Heard};

use super::{Attendance, Leadership, NORMAL, PerNode, all_nodes};
use crate::sim::Micros;
use crate::watch::finding::Symptom;
use crate::watch::journal::Journal;

#[derive(Default)]
pub(crate) struct NodeSettings {
    nodes: PerNode<SeenSettings>,
    /// Whether the last request for a round has asked for a promise.
    wants_promises: bool,
}

#[derive(Clone, Copy, Default)]
struct SeenSettings {
    has_key: Option<bool>,
    key: Option<u32>,
    /// The field of the cluster in its messages, without and with the bootstrap id.
    cluster: Option<u32>,
    bootstrap: Option<u32>,
    frame: Option<u16>,
    has_drift: Option<bool>,
    /// Since when it differs in a setting with which it can take part.
    differs_since: Option<Micros>,
}

impl NodeSettings {
    pub(crate) fn hear(&mut self, heard: &Heard) {
        let seen = &mut self.nodes[heard.sender];
        match heard.gist {
            // It may be another board now.
            Gist::Join { uses_tags } => {
                *seen = SeenSettings { has_key: uses_tags.then_some(true), ..Default::default() }
            }
            Gist::Hello { uses_tags: true, .. } => seen.has_key = Some(true),
            Gist::Handshake { key } => {
                seen.has_key = Some(true);
                seen.key = Some(key);
            }
            _ => {}
        }
        let Some(details) = heard.details else { return };
        seen.has_key = Some(details.is_sealed);
        *if details.is_before_bootstrap { &mut seen.cluster } else { &mut seen.bootstrap } = Some(details.cluster);
        let Some(has_promise) = details.promise.map(|promise| promise > 0) else { return };
        let is_request = matches!(heard.gist, Gist::Request { .. });
        if is_request {
            self.wants_promises = has_promise;
        }
        // A leader with a lease need not name its timeout.
        if has_promise || !is_request && self.wants_promises {
            seen.has_drift = Some(has_promise);
        }
    }

    pub(crate) fn hear_health(&mut self, health: &Health) {
        let seen = &mut self.nodes[health.id];
        seen.frame = Some(health.frame);
        seen.has_drift = Some(health.uses_lease);
    }

    /// Looks for the differences with which a node still takes part.
    pub(crate) fn check_timeouts(&mut self, attendance: &Attendance, leadership: &Leadership, journal: &mut Journal) {
        for node in all_nodes() {
            let leader = leadership.leader();
            let frame = self.difference(node, leader, |seen| seen.frame);
            let drift = self.difference(node, leader, |seen| seen.has_drift);
            let frame = frame.map(|(own, usual)| Symptom::OtherFrame { own, usual });
            let drift = drift.map(|(has_drift, _)| if has_drift { Symptom::OnlyDrift } else { Symptom::LacksDrift });
            let differs_since = &mut self.nodes[node].differs_since;
            if frame.or(drift).is_none() || attendance.nodes[node].is_silent {
                *differs_since = None;
                continue;
            }
            // Meanwhile, the other nodes show theirs.
            let since = *differs_since.get_or_insert(journal.now);
            if journal.has_passed(NORMAL, since) {
                frame.into_iter().chain(drift).for_each(|symptom| journal.find(symptom.of(node), since));
            }
        }
    }

    /// Returns the difference that keeps a node from taking part, if one was seen.
    pub(super) fn barrier(&self, node: NodeId, leader: Option<NodeId>) -> Option<Symptom> {
        let differs = |setting| self.difference(node, leader, setting).is_some();
        match self.difference(node, leader, |seen| seen.has_key) {
            Some((true, _)) => Some(Symptom::OnlyKey),
            Some((false, _)) => Some(Symptom::LacksKey),
            None if differs((|seen| seen.key) as fn(&SeenSettings) -> _) => Some(Symptom::OtherKey),
            None if differs(|seen| seen.cluster) || differs(|seen| seen.bootstrap) => Some(Symptom::OtherCluster),
            None => None,
        }
    }

    /// Returns a node's value and the usual one, if they differ. In a tie, the leader is right.
    fn difference<T: Copy + Eq>(
        &self,
        node: NodeId,
        leader: Option<NodeId>,
        setting: fn(&SeenSettings) -> Option<T>,
    ) -> Option<(T, T)> {
        let own = setting(&self.nodes[node])?;
        let weight = |value: &T| {
            let holders = self.nodes.0.iter().filter(|seen| setting(seen) == Some(*value)).count();
            (holders, leader.is_some_and(|leader| setting(&self.nodes[leader]) == Some(*value)))
        };
        let usual = self.nodes.0.iter().filter_map(setting).filter(|value| *value != own).max_by_key(weight)?;
        (weight(&usual) >= weight(&own)).then_some((own, usual))
    }
}
