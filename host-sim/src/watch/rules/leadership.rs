//! Who leads. A node leads once another one answers its call.

use quoring::transport::can::{Gist, Heard};
use quoring::{NodeId, NodeSet, Term};

use super::renewals::Renewals;
use super::{Attendance, NORMAL, PerNode, Series};
use crate::sim::Micros;
use crate::watch::finding::Symptom;
use crate::watch::journal::Journal;
use crate::watch::words::{capitalized, nodes, span};

#[derive(Default)]
pub(crate) struct Leadership {
    pub(crate) reign: Option<Reign>,
    /// Whether each message comes on two links, of which one may be behind.
    pub(crate) hears_copies: bool,
    /// When each node has last called each other one.
    calls: PerNode<PerNode<Option<Micros>>>,
    /// The nodes whose last call was a chunk of a snapshot.
    has_chunk: PerNode<bool>,
    /// The term of each node's last message, unless an election may have changed it.
    terms: PerNode<Option<Term>>,
    /// The attempts to get a leader since the last answer.
    attempts: Series,
    has_blank_nodes: bool,
    handover_at: Option<Micros>,
    pub(crate) lease: Renewals,
}

#[derive(Clone, Copy)]
pub(crate) struct Reign {
    pub(crate) leader: NodeId,
    pub(crate) term: Option<Term>,
    pub(super) since: Micros,
    pub(super) last_answer: Micros,
    followers: NodeSet,
    is_told: bool,
}

impl Leadership {
    /// Decides whether a message that could not be rebuilt is a call or an answer.
    pub(crate) fn resolve(&self, heard: Heard) -> Heard {
        let Some(receiver) = heard.receivers.iter().next() else { return heard };
        let is_round = match heard.gist {
            Gist::RequestOrResponse { is_round } => is_round,
            Gist::Other if heard.details.is_none() && self.has_chunk[heard.sender] => false,
            _ => return heard,
        };
        let round = is_round.then_some(0);
        let is_answer = self.leader() != Some(heard.sender)
            && self.calls[receiver][heard.sender] > self.calls[heard.sender][receiver];
        let gist =
            if is_answer { Gist::Response { round, matched: None } } else { Gist::Request { round, commit: None } };
        Heard { gist, ..heard }
    }

    /// Returns whether the frame answers the leader.
    pub(crate) fn hear(&mut self, heard: &Heard, attendance: &mut Attendance, journal: &mut Journal) -> bool {
        if heard.details.is_some() || matches!(heard.gist, Gist::Election | Gist::Handover) {
            self.terms[heard.sender] = heard.details.map(|details| details.term);
        }
        match heard.gist {
            Gist::Request { .. } => self.hear_call(heard, journal),
            Gist::Response { .. } => return self.hear_answer(heard, attendance, journal).is_some(),
            Gist::Handover => self.handover_at = Some(journal.now),
            Gist::Recovery => self.has_blank_nodes = true,
            _ => {}
        }
        // A node asks only for the hello of a peer that has not responded.
        let goes_on = self.attempts.count > 0 && matches!(heard.gist, Gist::Hello { .. });
        if goes_on || matches!(heard.gist, Gist::Election | Gist::Handover | Gist::Recovery) {
            self.attempts.add(2 * NORMAL, journal);
        }
        false
    }

    /// Forgets the attempts before a pause of the whole cluster.
    pub(crate) fn excuse(&mut self) {
        self.attempts = Series::default();
    }

    pub(crate) fn look(&mut self, journal: &mut Journal) {
        if self.reign.is_some_and(|reign| journal.now >= reign.since + journal.timeout / 4) {
            self.tell_reign(journal);
        }
        self.lease.look(self.reign.filter(|reign| !journal.has_passed(1, reign.last_answer)), journal);
        let Series { count, first, last } = self.attempts;
        if count > 0 && last >= first + 2 * NORMAL * journal.timeout && !journal.has_passed(1, last) {
            journal.find(if self.has_blank_nodes { Symptom::NoLogs } else { Symptom::NoWinner }.of_bus(), first);
        }
    }

    pub(crate) fn leader(&self) -> Option<NodeId> {
        self.reign.map(|reign| reign.leader)
    }

    fn hear_call(&mut self, heard: &Heard, journal: &mut Journal) {
        for node in heard.receivers.iter() {
            self.calls[heard.sender][node] = Some(journal.now);
            self.has_chunk[node] = heard.details.map_or(self.has_chunk[node], |details| details.is_chunk);
        }
        // A node of another cluster may have other settings.
        if self.leader().is_none_or(|leader| leader == heard.sender) {
            self.lease.hear_call(heard, journal);
        }
    }

    fn hear_answer(&mut self, heard: &Heard, attendance: &mut Attendance, journal: &mut Journal) -> Option<()> {
        let leader = heard.receivers.iter().next()?;
        self.has_chunk[heard.sender] &= !matches!(heard.gist, Gist::Response { matched: Some(_), .. });
        let called_at = self.calls[leader][heard.sender].filter(|time| !journal.has_passed(1, *time))?;
        match self.reign {
            Some(reign) if reign.leader == leader && !self.is_reelected(&reign, journal) => {}
            // A late answer to the last leader does not bring it back.
            Some(reign) if called_at < reign.since => return None,
            // Neither does a late copy of its call.
            Some(reign) if self.hears_copies && called_at < reign.since + journal.timeout / 2 => return None,
            _ => self.begin_reign(leader, attendance, journal),
        }
        attendance.known = attendance.known.with(leader).with(heard.sender);
        (self.attempts, self.has_blank_nodes) = (Series::default(), false);
        let reign = self.reign.as_mut()?;
        reign.last_answer = journal.now;
        reign.term = heard.details.map(|details| details.term).or(reign.term);
        if reign.is_told && !reign.followers.contains(heard.sender) {
            journal.tell(format!("Node {} answers the leader.", heard.sender));
        }
        reign.followers.insert(heard.sender);
        if matches!(heard.gist, Gist::Response { round: Some(_), .. }) {
            let members = reign.followers.with(leader);
            self.hear_confirmation(heard.sender, leader, members, journal);
        }
        Some(())
    }

    /// Returns whether the leader has lost its followers, and has won them again.
    const fn is_reelected(&self, reign: &Reign, journal: &Journal) -> bool {
        self.attempts.count > 0 && journal.has_passed(1, reign.last_answer)
    }

    fn begin_reign(&mut self, leader: NodeId, attendance: &mut Attendance, journal: &mut Journal) {
        self.tell_reign(journal);
        if let Some(last) = self.reign {
            self.end_reign(&last, leader, attendance, journal);
        }
        let (since, term) = (journal.now, self.terms[leader]);
        self.reign = Some(Reign { leader, term, since, last_answer: since, followers: NodeSet::EMPTY, is_told: false });
        self.lease.change_leader();
    }

    /// Tells why a leader has a successor.
    fn end_reign(&mut self, last: &Reign, successor: NodeId, attendance: &mut Attendance, journal: &mut Journal) {
        let is_announced = self.handover_at.take().is_some_and(|time| !journal.has_passed(1, time));
        let silent_since = attendance.nodes[last.leader].silent_since();
        let was_gone = silent_since < self.attempts.first.min(last.last_answer + journal.timeout / 8);
        // With tags, the log does not show a handover. But an election follows only on a pause.
        let is_prompt = journal.now < last.last_answer + journal.timeout / 2;
        if is_announced || is_prompt && !was_gone {
            journal.tell(format!("Node {} hands over to node {successor}.", last.leader));
        } else if was_gone {
            attendance.miss_leader(last.leader, journal);
        } else {
            journal.find(Symptom::Elections.of_bus(), last.last_answer);
        }
    }

    fn hear_confirmation(&mut self, follower: NodeId, leader: NodeId, members: NodeSet, journal: &mut Journal) {
        if let Some(gap) = self.lease.confirm(follower, leader, members, journal) {
            self.tell_reign(journal);
            journal.tell(format!("The lease was not renewed for {}.", span(gap)));
        }
    }

    /// Tells of a new leader, when its followers have had time to answer.
    pub(crate) fn tell_reign(&mut self, journal: &mut Journal) {
        let Some(reign) = self.reign.as_mut().filter(|reign| !reign.is_told) else { return };
        reign.is_told = true;
        let term = reign.term.map(|term| format!(" term {}", term.0)).unwrap_or_default();
        let verb = if reign.followers.len() == 1 { "answers" } else { "answer" };
        let followers = capitalized(&nodes(reign.followers));
        journal.tell_of(reign.since, format!("Node {} leads{term}. {followers} {verb}.", reign.leader));
    }
}
