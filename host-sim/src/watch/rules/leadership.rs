//! Who leads. A node leads once another one responds to its request.
//!
//! A leader that relies on a witness sends no requests, but checks the witness. Such a check counts
//! as a request.

use quoring::status::Term;
use quoring::transport::can::{Gist, Heard};
use quoring::{NodeId, NodeSet};

use super::{Attendance, NORMAL, PerNode};
use crate::sim::Micros;
use crate::watch::finding::Symptom;
use crate::watch::journal::Journal;

#[derive(Default)]
pub(crate) struct Leadership {
    pub(crate) leader: Option<Leader>,
    /// When each node has last sent a request to each other one, and any other message.
    requests: PerNode<PerNode<Option<Micros>>>,
    other_messages: PerNode<PerNode<Option<Micros>>>,
    /// The nodes whose last request was a chunk of a snapshot.
    has_chunk: PerNode<bool>,
    /// The nodes that have sent what no witness sends.
    pub(crate) with_log: NodeSet,
    pub(super) witness: Option<NodeId>,
    /// The term of each node's last message, unless an election may have changed it.
    terms: PerNode<Option<Term>>,
    /// When each node has last taken part in an election, and has last responded to the leader.
    elections: PerNode<Micros>,
    responses: PerNode<Option<Micros>>,
    handover_at: Option<Micros>,
    /// Since when a node has had no log, while no node responds to a leader.
    blank_since: Option<Micros>,
}

#[derive(Clone, Copy)]
pub(crate) struct Leader {
    pub(crate) id: NodeId,
    pub(crate) term: Option<Term>,
    pub(crate) since: Micros,
    pub(super) last_response: Micros,
    pub(super) followers: NodeSet,
    /// Whether the leader before it has handed over.
    pub(super) is_successor: bool,
    /// From when on it may drive, if a witness has elected it.
    pub(super) drives_from: Option<Micros>,
}

impl Leader {
    /// Returns whether it had followers with a log at that time, which needed its heartbeats.
    pub(super) fn was_followed_at(&self, time: Micros, journal: &Journal) -> bool {
        self.since <= time && time < self.last_response + journal.interval() * 2
    }
}

impl Leadership {
    /// Decides what a message is that could not be rebuilt.
    pub(crate) fn resolve(&self, heard: Heard, journal: &Journal) -> Heard {
        let Some(receiver) = heard.receivers.iter().next() else { return heard };
        let is_round = match heard.gist {
            Gist::RequestOrResponse { is_round } if self.leader.is_some() => is_round,
            Gist::Other if heard.details.is_some() => return heard,
            Gist::Other if self.has_chunk[heard.sender] => false,
            Gist::Other if self.is_witness_of(heard.sender, receiver, journal) => {
                return Heard { gist: Gist::Witness { has_voted: true }, ..heard };
            }
            _ => return heard,
        };
        let round = is_round.then_some(0);
        let is_response = self.leader() != Some(heard.sender)
            && self.requests[receiver][heard.sender] > self.requests[heard.sender][receiver];
        let gist =
            if is_response { Gist::Response { round, matched: None } } else { Gist::Request { round, commit: None } };
        Heard { gist, ..heard }
    }

    /// Returns the leader, if the frame is a response to it.
    pub(crate) fn hear(&mut self, heard: &Heard, attendance: &mut Attendance, journal: &mut Journal) -> Option<Leader> {
        let sender = heard.sender;
        let now = journal.now;
        if heard.details.is_some() || matches!(heard.gist, Gist::Election | Gist::Handover) {
            self.terms[sender] = heard.details.map(|details| details.term);
        }
        if matches!(heard.gist, Gist::Request { .. } | Gist::Response { .. } | Gist::Recovery) {
            self.with_log.insert(sender);
        }
        self.blank_since = self.blank_since.or((heard.gist == Gist::Recovery).then_some(now));
        if let Some(since) = self.blank_since.filter(|since| journal.has_passed(2 * NORMAL, *since)) {
            journal.find(Symptom::NoLogs.of_bus(), since);
        }
        let receiver = heard.receivers.iter().next()?;
        match heard.gist {
            Gist::Request { .. } => {
                for node in heard.receivers.iter() {
                    self.requests[sender][node] = Some(now);
                    self.has_chunk[node] = heard.details.map_or(self.has_chunk[node], |details| details.is_chunk);
                }
            }
            Gist::Response { matched, .. } => {
                self.has_chunk[sender] &= matched.is_none();
                // The sender follows, so its last request is outdated, or was a wrong guess.
                if self.leader() != Some(sender) {
                    self.requests[sender][receiver] = None;
                }
                return self.hear_response(heard, receiver, self.requests[receiver][sender]?, attendance, journal);
            }
            Gist::Witness { has_voted } if has_voted || self.leader() == Some(receiver) => {
                self.witness = Some(sender);
                let asked_at = self.other_messages[receiver][sender]?;
                return self.hear_response(heard, receiver, asked_at, attendance, journal);
            }
            Gist::Other => self.other_messages[sender][receiver] = Some(now),
            Gist::Election => self.elections[sender] = now,
            Gist::Handover => {
                self.elections[sender] = now;
                self.handover_at = Some(now);
            }
            _ => {}
        }
        None
    }

    pub(crate) fn leader(&self) -> Option<NodeId> {
        self.leader.map(|leader| leader.id)
    }

    /// Returns the followers that have responded to the leader lately.
    pub(crate) fn followers(&self, journal: &Journal) -> NodeSet {
        let has_responded = |node: &NodeId| self.responses[*node].is_some_and(|time| !journal.has_passed(2, time));
        self.leader.iter().flat_map(|leader| leader.followers.iter()).filter(has_responded).collect()
    }

    /// Returns whether a node without a log has just got a message from this peer.
    fn is_witness_of(&self, node: NodeId, peer: NodeId, journal: &Journal) -> bool {
        let is_prompt = |time: Micros| journal.now < time + journal.interval();
        let lacks_log = !self.with_log.contains(node) && journal.has_passed(1, journal.start);
        lacks_log && self.other_messages[peer][node].is_some_and(is_prompt)
    }

    fn hear_response(
        &mut self,
        heard: &Heard,
        id: NodeId,
        asked_at: Micros,
        attendance: &mut Attendance,
        journal: &mut Journal,
    ) -> Option<Leader> {
        let is_in_contact = journal.now < self.last_contact() + journal.interval() * 3 / 2;
        match self.leader {
            _ if journal.has_passed(1, asked_at) => return None,
            Some(leader) if leader.id == id && !self.is_reelected(&leader, journal) => {}
            Some(Leader { term: Some(term), .. }) if self.terms[id] > Some(term) => {
                self.begin_term(id, heard, attendance, journal);
            }
            // A late response to the last leader does not bring it back.
            Some(leader) if asked_at < leader.since => return None,
            // Neither does a late copy of its request.
            Some(leader) if journal.two_links.is_some() && asked_at < leader.since + journal.timeout / 2 => {
                return None;
            }
            // While the leader gets responses, no other node leads without an election. Once they
            // have stopped, the log may lack the few frames of a handover.
            Some(leader) if self.elections[id] < leader.since && is_in_contact => return None,
            _ => self.begin_term(id, heard, attendance, journal),
        }
        attendance.known = attendance.known.with(id).with(heard.sender);
        self.responses[heard.sender] = Some(journal.now);
        self.blank_since = None;
        let leader = self.leader.as_mut()?;
        if matches!(heard.gist, Gist::Response { .. }) {
            leader.last_response = journal.now;
            leader.term = heard.details.map(|details| details.term).or(leader.term);
        }
        if journal.has_passed(1, leader.since) && !leader.followers.contains(heard.sender) {
            journal.event(format!("Node {} responds to the leader.", heard.sender));
        }
        leader.followers.insert(heard.sender);
        Some(*leader)
    }

    /// Returns when the leader has last got any response, also one of a witness.
    fn last_contact(&self) -> Micros {
        self.responses.0.iter().flatten().copied().max().unwrap_or(0)
    }

    /// Returns whether the leader has lost its followers, and has won them again.
    fn is_reelected(&self, leader: &Leader, journal: &Journal) -> bool {
        self.elections[leader.id] > self.last_contact() && journal.has_passed(1, self.last_contact())
    }

    fn begin_term(&mut self, id: NodeId, response: &Heard, attendance: &mut Attendance, journal: &mut Journal) {
        let now = journal.now;
        let last_contact = self.last_contact();
        let is_announced = self
            .handover_at
            .take()
            .is_some_and(|time| time + journal.interval() > last_contact && !journal.has_passed(2, time));
        // With tags, the log does not show a handover. But an election follows only on a pause.
        let is_successor = self.leader.is_some() && (is_announced || now < last_contact + journal.timeout / 2);
        match self.leader().filter(|last| *last != id) {
            Some(last) if is_successor => journal.event(format!("Node {last} hands over to node {id}.")),
            Some(last) if attendance.nodes[last].silent_since() < last_contact + journal.timeout / 8 => {
                attendance.nodes[last].miss(last, journal);
            }
            _ => {}
        }
        let term = self.terms[id].map(|term| format!(" term {}", term.0)).unwrap_or_default();
        journal.event(format!("Node {id} leads{term}."));
        let has_follower = matches!(response.gist, Gist::Response { .. });
        let witness_vote = self.witness.map(|witness| self.elections[witness]).filter(|time| *time > last_contact);
        // A leader that a witness has elected waits for the lease of the one before it.
        let wait = if is_successor { 0 } else { journal.timeout };
        self.leader = Some(Leader {
            id,
            term: self.terms[id],
            since: now,
            last_response: if has_follower { now } else { 0 },
            followers: NodeSet::EMPTY,
            is_successor,
            drives_from: witness_vote.map(|time| time + wait),
        });
    }
}
