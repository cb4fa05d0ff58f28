//! Which nodes are heard. Silence counts only while requests go unanswered, because a witness, or a
//! follower without a leader, has nothing to send.

use quoring::transport::can::{Gist, Heard};
use quoring::{NodeId, NodeSet};

use super::leadership::Leader;
use super::{LongestPause, NORMAL, PerNode, Series, all_nodes};
use crate::sim::Micros;
use crate::watch::finding::Symptom;
use crate::watch::journal::Journal;
use crate::watch::log::Identifier;
use crate::watch::words::span;

/// This many frames for a node must go unanswered. The log may lack the responses to fewer.
const REQUESTS_IN_VAIN: u32 = 3;

/// A pause is a fault if it is longer than this many half heartbeat intervals. That is about half a
/// timeout with a lease, and more than the erases that `quoring bound` allows.
const HALF_INTERVALS_OF_FAULT: u64 = 11;

/// This many hellos in another block show a node, and not another device.
const HELLOS_ELSEWHERE: u32 = 3;

#[derive(Default)]
pub(crate) struct Attendance {
    pub(crate) nodes: PerNode<Presence>,
    /// The nodes that have shown to be nodes.
    pub(crate) known: NodeSet,
}

#[derive(Clone, Copy, Default)]
pub(crate) struct Presence {
    pub(crate) last_frame: Option<Micros>,
    pub(crate) longest_pause: LongestPause,
    pub(crate) is_silent: bool,
    /// Whether it has led at its last frame.
    was_leader: bool,
    /// The frames for it since its last one.
    requests: Series,
    elsewhere: Series,
}

/// The time since the last frame of a node.
#[derive(Clone, Copy)]
pub(crate) struct Pause {
    pub(super) start: Micros,
    pub(super) was_leader: bool,
    /// Whether the others have waited for too long.
    pub(super) is_fault: bool,
    /// Whether the bus has worked meanwhile, so that it is the pause of this node alone.
    pub(super) is_own: bool,
}

impl Attendance {
    /// Returns the pause that the frame ends.
    pub(crate) fn hear(&mut self, heard: &Heard, leader: Option<Leader>, journal: &mut Journal) -> Option<Pause> {
        let is_hello = matches!(heard.gist, Gist::Join { .. } | Gist::Hello { .. });
        if is_hello || heard.details.is_some() {
            self.known.insert(heard.sender);
        }
        if !self.known.contains(heard.sender) {
            return None;
        }
        // Only a hello or the leader proves that a node is expected. Others may be strangers.
        // A node without peers asks for all ids, its own included, so it expects none of them.
        let names_peers = is_hello && !heard.receivers.contains(heard.sender);
        let leads = leader.is_some_and(|it| it.id == heard.sender) && matches!(heard.gist, Gist::Request { .. });
        let asked = if names_peers || leads { heard.receivers } else { heard.receivers.intersection(self.known) };
        for node in asked.without(heard.sender).iter().filter(|_| !matches!(heard.gist, Gist::Response { .. })) {
            // The copy on a second link is no further request.
            if journal.two_links.is_none() || !self.nodes[node].requests.is_within(journal.interval() / 4, journal) {
                self.nodes[node].requests.add(2 * NORMAL, journal);
            }
        }
        self.nodes[heard.sender].speak(heard, leader, journal)
    }

    /// Notes a hello in another block of identifiers.
    pub(crate) fn hear_elsewhere(&mut self, node: NodeId, block: Identifier, journal: &mut Journal) {
        let presence = &mut self.nodes[node];
        let is_proved = presence.elsewhere.add(NORMAL, journal) >= HELLOS_ELSEWHERE;
        // Frames that have come while the node was heard are another device's.
        if is_proved && presence.is_silent && presence.last_frame.is_none_or(|last| last < presence.elsewhere.first) {
            journal.find(Symptom::OtherBlock(block).of(node), presence.elsewhere.first);
        }
    }

    /// Returns the nodes that were heard or missed.
    pub(crate) fn members(&self) -> NodeSet {
        self.known.union(all_nodes().filter(|node| self.nodes[*node].is_silent).collect())
    }

    /// Returns the nodes that do not answer requests.
    pub(crate) fn missed(&self, journal: &Journal) -> NodeSet {
        let is_missed = |node: &Presence| node.is_silent && !journal.has_passed(NORMAL, node.requests.last);
        all_nodes().filter(|node| is_missed(&self.nodes[*node])).collect()
    }

    /// Returns whether the others ask for a node that has never been heard.
    pub(super) fn has_empty_place(&self, journal: &Journal) -> bool {
        self.missed(journal).iter().any(|node| self.nodes[node].last_frame.is_none())
    }

    /// Forgets the requests to which no node could respond.
    pub(crate) fn forget_requests(&mut self) {
        all_nodes().for_each(|node| self.nodes[node].requests = Series::default());
    }

    pub(crate) fn check_timeouts(&mut self, journal: &mut Journal) {
        for node in all_nodes() {
            let Presence { requests, last_frame, is_silent, .. } = self.nodes[node];
            // Boards get their power at different times.
            let patience = if last_frame.is_some() { 1 } else { NORMAL };
            let since = requests.first + patience * journal.timeout;
            let is_missed = requests.count >= REQUESTS_IN_VAIN && requests.last >= since;
            if (is_missed || is_silent) && !journal.has_passed(NORMAL, requests.last) {
                self.nodes[node].miss(node, journal);
            }
        }
    }

    /// Checks the pauses that last until the end of the log.
    pub(crate) fn finish(&mut self, leader: Option<Leader>, journal: &mut Journal) {
        for node in self.known.iter() {
            let presence = &mut self.nodes[node];
            let pause = presence.measure_pause(node, leader, journal);
            let is_gone = journal.has_passed(NORMAL, presence.silent_since());
            if is_gone {
                presence.longest_pause.add(presence.silent_since(), journal.now);
            } else if pause.is_some_and(|pause| pause.is_fault) {
                presence.miss(node, journal);
            }
        }
    }
}

impl Presence {
    /// Returns since when it has not been heard.
    pub(crate) fn silent_since(&self) -> Micros {
        self.last_frame.unwrap_or(self.requests.first)
    }

    pub(super) fn miss(&mut self, node: NodeId, journal: &mut Journal) {
        let is_new = !std::mem::replace(&mut self.is_silent, true);
        let Some(last) = self.last_frame else {
            return journal.find(Symptom::NeverHeard.of(node), self.requests.first);
        };
        if is_new {
            journal.event_at(last, format!("Node {node} falls silent."));
        }
        self.longest_pause.add(last, journal.now);
        journal.find(Symptom::Silent.of(node), last);
    }

    fn speak(&mut self, heard: &Heard, leader: Option<Leader>, journal: &mut Journal) -> Option<Pause> {
        let pause = self.measure_pause(heard.sender, leader, journal);
        match pause {
            Some(Pause { start, .. }) if self.is_silent && !matches!(heard.gist, Gist::Join { .. }) => {
                journal.event(format!("Node {} is heard again, after {}.", heard.sender, span(journal.now - start)));
            }
            None if self.is_silent => {
                journal.findings.withdraw(Symptom::NeverHeard.of(heard.sender), 0);
                journal.find(Symptom::Silent.of(heard.sender), self.requests.first);
            }
            _ => {}
        }
        self.last_frame = Some(journal.now);
        self.is_silent = false;
        self.was_leader = leader.is_some_and(|leader| leader.id == heard.sender);
        self.requests = Series::default();
        pause
    }

    /// Returns the time since its last frame, and notes for how much of it the others have waited.
    fn measure_pause(&mut self, node: NodeId, leader: Option<Leader>, journal: &Journal) -> Option<Pause> {
        let last = self.last_frame?;
        let now = journal.now;
        let interval = journal.interval();
        let requests = self.requests;
        // A leader must send all the time, and any other node only while it gets requests.
        let has_led = leader.is_some_and(|leader| leader.id == node && leader.was_followed_at(last, journal));
        let awaited = match requests.count {
            _ if self.is_silent || has_led => last..now,
            0 => now..now,
            _ if leader.is_none_or(|leader| leader.since > requests.first) => now..now,
            _ => last.max(requests.first.saturating_sub(interval))..now.min(requests.last + interval),
        };
        self.longest_pause.add(awaited.start, awaited.end);
        let is_long = |start: Micros| 2 * awaited.end.saturating_sub(start) > HALF_INTERVALS_OF_FAULT * interval;
        let is_sure = has_led || requests.count > REQUESTS_IN_VAIN;
        // A node that was last heard as the bus came back may still wait for frames that were lost.
        let has_bus = !(journal.bus_works_since..journal.bus_works_since + interval).contains(&last);
        Some(Pause {
            start: last,
            was_leader: self.was_leader,
            is_fault: self.is_silent || is_sure && is_long(awaited.start),
            is_own: journal.has_passed(2 * NORMAL, last)
                || has_bus && is_long(awaited.start.max(journal.bus_works_since)),
        })
    }
}
