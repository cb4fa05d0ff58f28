//! What all rules share: the time, the election timeout, the story and the findings.

use quoring::{ClusterId, Config, NodeId, NodeSet};

use super::finding::Finding;
use super::findings::Findings;
use crate::world::Micros;

/// A timeout has ten heartbeat intervals by default, and an idle leader calls in every second one.
const CALLS_IN_TIMEOUT: u64 = 5;

pub(super) struct Journal {
    pub(super) now: Micros,
    pub(super) timeout: Micros,
    pub(super) timeout_source: TimeoutSource,
    pub(super) findings: Findings,
    /// The lines that have not been printed yet.
    story: Vec<(Micros, String)>,
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum TimeoutSource {
    User,
    Leader,
    Default,
    Heartbeats,
}

impl Journal {
    /// `beat` is the usual time between two calls of the leader.
    pub(super) fn new(stated_timeout: Option<Micros>, beat: Micros) -> Self {
        let any_node = NodeId::new(0).expect("the first id");
        let default = Config::new(any_node, ClusterId(0), NodeSet::EMPTY).election_timeout.0;
        let (timeout, timeout_source) = match stated_timeout {
            Some(timeout) => (timeout, TimeoutSource::User),
            // One call more or less is no other setting.
            None if beat * (CALLS_IN_TIMEOUT - 1) > default => (beat * CALLS_IN_TIMEOUT, TimeoutSource::Heartbeats),
            None => (default, TimeoutSource::Default),
        };
        Self { now: 0, timeout, timeout_source, findings: Findings::default(), story: Vec::new() }
    }

    /// Takes the timeout that a leader with a lease has named, unless the user has stated one.
    pub(super) fn learn_timeout(&mut self, timeout: Micros) {
        if self.timeout_source != TimeoutSource::User {
            (self.timeout, self.timeout_source) = (timeout, TimeoutSource::Leader);
        }
    }

    /// Returns whether so many election timeouts have passed since a time.
    pub(super) const fn has_passed(&self, timeouts: u64, since: Micros) -> bool {
        self.now >= since + timeouts * self.timeout
    }

    /// Adds a line about this moment to the story.
    pub(super) fn tell(&mut self, text: String) {
        self.tell_of(self.now, text);
    }

    /// Adds a line about an earlier moment, whose meaning is clear only now.
    pub(super) fn tell_of(&mut self, time: Micros, text: String) {
        self.story.push((time, text));
    }

    /// Notes something that is wrong, and has been since a time.
    pub(super) fn find(&mut self, finding: Finding, since: Micros) {
        self.findings.add(finding, since..self.now, self.timeout);
    }

    /// Tells the findings that nothing has explained for a while.
    pub(super) fn announce(&mut self) {
        for finding in self.findings.review(self.now, self.timeout) {
            self.tell(format!("FINDING: {}", finding.sentences().0));
        }
    }

    pub(super) fn take_story(&mut self) -> impl Iterator<Item = (Micros, String)> {
        self.story.drain(..)
    }
}
