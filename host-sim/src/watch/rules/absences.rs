//! Nodes that send, but neither lead nor respond to the leader. What they exchange with the others
//! shows why.

use quoring::transport::can::{Gist, Heard};
use quoring::{NodeId, NodeSet};

use super::{Leadership, NORMAL, NodeSettings, PerNode, all_nodes};
use crate::sim::Micros;
use crate::watch::finding::Symptom;
use crate::watch::journal::Journal;

/// This many signs of one kind are needed for a verdict. The log may lack the frames between fewer.
const SIGNS: u64 = 3;

#[derive(Default)]
pub(crate) struct Absences {
    nodes: PerNode<Option<Absence>>,
}

/// What a node has sent and got since it last took part, or since the last verdict.
#[derive(Clone, Copy, Default)]
struct Absence {
    /// When it began.
    start: Micros,
    /// From when on these frames are counted.
    since: Micros,
    /// When it has sent the last of them.
    last_frame: Option<Micros>,
    /// Its hellos that ask for others, and how many of them were answered.
    questions: u64,
    answered: u64,
    /// The nodes whose hello it waits for.
    awaited: NodeSet,
    /// Its messages, and those of them that want a reply.
    messages: u64,
    requests: u64,
    /// The requests of a leader that it has got, and the other messages.
    from_leader: u64,
    replies: u64,
}

impl Absences {
    pub(crate) fn hear(&mut self, heard: &Heard, journal: &Journal) {
        let fresh = Absence { start: journal.now, since: journal.now, ..Absence::default() };
        if matches!(heard.gist, Gist::Join { .. }) {
            self.nodes[heard.sender] = None;
        }
        self.nodes[heard.sender].get_or_insert(fresh).send(heard, journal.now);
        for node in all_nodes().filter(|node| *node != heard.sender) {
            self.nodes[node].iter_mut().for_each(|absence| absence.receive(node, heard));
        }
    }

    /// Notes that a follower has responded to the leader, so that both take part.
    pub(crate) fn end(&mut self, response: &Heard) {
        response.receivers.with(response.sender).iter().for_each(|node| self.nodes[node] = None);
    }

    pub(crate) fn check_timeouts(&mut self, leadership: &Leadership, settings: &NodeSettings, journal: &mut Journal) {
        self.conclude(journal, |node, absence, journal| absence.verdict(node, leadership, settings, journal));
    }

    /// On one link of two, a node may lack the leader. Only a receive failure is blamed on it.
    pub(crate) fn find_deaf_nodes(&mut self, journal: &mut Journal) {
        self.conclude(journal, |_, absence, _| absence.deafness());
    }

    fn conclude(&mut self, journal: &mut Journal, verdict: impl Fn(NodeId, &Absence, &Journal) -> Option<Symptom>) {
        for node in all_nodes() {
            let Some(absence) = self.nodes[node].filter(|it| journal.has_passed(NORMAL, it.since)) else { continue };
            // A node that has stopped in the middle of an exchange is only silent.
            let is_talking = absence.last_frame.is_some_and(|last| last > absence.since + journal.timeout);
            let verdict = is_talking.then(|| verdict(node, &absence, journal)).flatten();
            if let Some(symptom) = verdict {
                journal.find(symptom.of(node), absence.start);
            }
            let start = if verdict.is_some() { absence.start } else { absence.since };
            self.nodes[node] = is_talking.then_some(Absence { start, since: journal.now, ..Absence::default() });
        }
    }
}

impl Absence {
    fn send(&mut self, heard: &Heard, now: Micros) {
        self.last_frame = Some(now);
        match heard.gist {
            Gist::Hello { .. } if !heard.receivers.is_empty() => {
                self.awaited = heard.receivers;
                self.questions += 1;
            }
            Gist::Join { .. } | Gist::Hello { .. } | Gist::Segment => {}
            gist => {
                self.messages += 1;
                self.requests += u64::from(matches!(gist, Gist::Election | Gist::Recovery | Gist::Handshake { .. }));
            }
        }
    }

    fn receive(&mut self, node: NodeId, heard: &Heard) {
        match heard.gist {
            // A hello that asks for others may have come by chance.
            Gist::Hello { .. } if heard.receivers.is_empty() && self.awaited.contains(heard.sender) => {
                self.awaited = NodeSet::EMPTY;
                self.answered += 1;
            }
            Gist::Hello { .. } => {}
            _ if !heard.receivers.contains(node) => {}
            Gist::Request { .. } => self.from_leader += 1,
            _ => self.replies += 1,
        }
    }

    fn verdict(
        &self,
        node: NodeId,
        leadership: &Leadership,
        settings: &NodeSettings,
        journal: &Journal,
    ) -> Option<Symptom> {
        // Without a leader to which others respond all the time, no node can be expected to.
        let is_led = leadership.leader.is_some_and(|leader| {
            leader.since < self.since + journal.timeout && !journal.has_passed(1, leader.last_response)
        });
        // A witness gets no requests, and sends little more than responses.
        let symptom = self.deafness().or(self.isolation().filter(|_| is_led));
        settings.barrier(node, leadership.leader()).or(symptom.filter(|_| leadership.witness != Some(node)))
    }

    /// A node that hears a hello stops asking for it, and begins to send messages.
    fn deafness(&self) -> Option<Symptom> {
        (self.answered >= SIGNS && self.messages == 0).then_some(Symptom::Deaf)
    }

    /// Returns why a node does not join a cluster that works.
    const fn isolation(&self) -> Option<Symptom> {
        match *self {
            Self { from_leader: 0, questions: SIGNS.., .. } | Self { from_leader: 0, requests: SIGNS.., .. } => {
                Some(Symptom::Unlisted)
            }
            Self { from_leader: 1.., messages: 2.., replies: 0, .. } => Some(Symptom::Unanswered),
            Self { from_leader: 1.., messages: 2.., replies: 2.., .. } => Some(Symptom::MissesLeader),
            _ => None,
        }
    }
}
