//! Which nodes are heard. Silence counts only while others call in vain: a witness, or a follower
//! without a leader, has nothing to say.

use quoring::transport::can::{Gist, Heard};
use quoring::{NodeId, NodeSet};

use super::leadership::Reign;
use super::{LongestPause, NORMAL, PerNode, Series, all_nodes};
use crate::sim::Micros;
use crate::watch::finding::Symptom;
use crate::watch::journal::Journal;
use crate::watch::log::Identifier;
use crate::watch::words::span;

/// So many frames for a node must be without effect. The log may lack the response to one or two.
const CALLS_IN_VAIN: u32 = 3;

/// So many hellos in another block show a node, and not another device.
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
    /// The frames for it since its last one.
    calls: Series,
    elsewhere: Series,
}

impl Attendance {
    pub(crate) fn hear(&mut self, heard: &Heard, reign: Option<Reign>, journal: &mut Journal) {
        let is_hello = matches!(heard.gist, Gist::Join { .. } | Gist::Hello { .. });
        if is_hello || heard.details.is_some() {
            self.known.insert(heard.sender);
        }
        if !self.known.contains(heard.sender) {
            return;
        }
        self.nodes[heard.sender].speak(heard, reign, journal);
        // Only a hello proves that a node is expected. Other frames may be those of a stranger.
        // A node without peers asks for all ids, its own included, so it expects none of them.
        let names_peers = is_hello && !heard.receivers.contains(heard.sender);
        let called = if names_peers { heard.receivers } else { heard.receivers.intersection(self.known) };
        called.iter().for_each(|node| _ = self.nodes[node].calls.add(2 * NORMAL, journal));
    }

    /// Notes a hello in another block of identifiers.
    pub(crate) fn hear_elsewhere(&mut self, node: NodeId, block: Identifier, journal: &mut Journal) {
        let presence = &mut self.nodes[node];
        if presence.elsewhere.add(NORMAL, journal) >= HELLOS_ELSEWHERE && presence.is_silent {
            journal.find(Symptom::OtherBlock(block).of(node), presence.elsewhere.first);
        }
    }

    /// Notes that a leader has fallen silent, which its successor shows before any call in vain.
    pub(super) fn miss_leader(&mut self, leader: NodeId, journal: &mut Journal) {
        self.nodes[leader].miss(leader, journal);
    }

    /// Returns whether the others ask for a node that has never been heard.
    pub(super) fn has_empty_place(&self, journal: &Journal) -> bool {
        let is_empty = |node: &Presence| node.is_silent && node.last_frame.is_none();
        self.nodes.0.iter().any(|node| is_empty(node) && !journal.has_passed(NORMAL, node.calls.last))
    }

    /// Forgets the calls that no node could answer.
    pub(crate) fn excuse_all(&mut self) {
        all_nodes().for_each(|node| self.nodes[node].calls = Series::default());
    }

    pub(crate) fn look(&mut self, journal: &mut Journal) {
        for node in all_nodes() {
            let Presence { calls, last_frame, is_silent, .. } = self.nodes[node];
            // Boards get their power at different times.
            let patience = if last_frame.is_some() { 1 } else { NORMAL };
            let is_missed = calls.count >= CALLS_IN_VAIN && calls.last >= calls.first + patience * journal.timeout;
            if (is_missed || is_silent) && !journal.has_passed(NORMAL, calls.last) {
                self.nodes[node].miss(node, journal);
            }
        }
    }
}

impl Presence {
    /// Returns since when it has not been heard.
    pub(super) fn silent_since(&self) -> Micros {
        self.last_frame.unwrap_or(self.calls.first)
    }

    fn speak(&mut self, heard: &Heard, reign: Option<Reign>, journal: &mut Journal) {
        if let Some(last) = self.last_frame {
            // Without a leader, a node has nothing to say.
            let is_exchange = matches!(heard.gist, Gist::Request { .. } | Gist::Response { .. });
            if self.is_silent || is_exchange && reign.is_some_and(|reign| reign.since <= last) {
                self.longest_pause.add(last, journal.now);
            }
            if self.is_silent && !matches!(heard.gist, Gist::Join { .. }) {
                journal.tell(format!("Node {} is heard again, after {}.", heard.sender, span(journal.now - last)));
            }
        }
        self.last_frame = Some(journal.now);
        self.is_silent = false;
        self.calls = Series::default();
    }

    fn miss(&mut self, node: NodeId, journal: &mut Journal) {
        let is_new = !std::mem::replace(&mut self.is_silent, true);
        let Some(last) = self.last_frame else { return journal.find(Symptom::NeverHeard.of(node), self.calls.first) };
        if is_new {
            journal.tell_of(last, format!("Node {node} falls silent."));
        }
        self.longest_pause.add(last, journal.now);
        journal.find(Symptom::Silent.of(node), last);
    }
}
