//! What all rules share: the time, the election timeout, the story and the findings.

use quoring::{ClusterId, Config, NodeId, NodeSet};

use super::finding::Finding;
use super::findings::Findings;
use super::log::InterfaceName;
use crate::sim::Micros;

/// A timeout has ten heartbeat intervals by default, and an idle leader calls in every second one.
const CALLS_IN_TIMEOUT: u64 = 5;

pub(super) struct Journal {
    pub(super) now: Micros,
    pub(super) timeout: Micros,
    pub(super) timeout_source: TimeoutSource,
    pub(super) findings: Findings,
    /// The link about which a rule speaks at present, if it is about one of two.
    link: Option<InterfaceName>,
    /// The lines that have not been printed yet.
    story: Vec<StoryLine>,
}

/// A time, the link if the line is about one of two, and a text.
type StoryLine = (Micros, Option<InterfaceName>, String);

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum TimeoutSource {
    User,
    Leader,
    Default,
    Heartbeats,
}

impl Journal {
    /// `beat` is the usual time between two calls of the leader.
    pub(super) fn new(now: Micros, stated_timeout: Option<Micros>, beat: Micros) -> Self {
        let any_node = NodeId::new(0).expect("the first id");
        let default = Config::new(any_node, ClusterId(0), NodeSet::EMPTY).election_timeout.0;
        let (timeout, timeout_source) = match stated_timeout {
            Some(timeout) => (timeout, TimeoutSource::User),
            // One call more or less is no other setting.
            None if beat * (CALLS_IN_TIMEOUT - 1) > default => (beat * CALLS_IN_TIMEOUT, TimeoutSource::Heartbeats),
            None => (default, TimeoutSource::Default),
        };
        Self { now, timeout, timeout_source, findings: Findings::default(), link: None, story: Vec::new() }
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

    /// Lets rules speak about one link of two, or with `None` about the whole cluster.
    pub(super) fn on<T>(&mut self, link: Option<InterfaceName>, rules: impl FnOnce(&mut Self) -> T) -> T {
        let before = std::mem::replace(&mut self.link, link);
        let result = rules(self);
        self.link = before;
        result
    }

    pub(super) const fn link(&self) -> Option<InterfaceName> {
        self.link
    }

    /// Adds a line about this moment to the story.
    pub(super) fn tell(&mut self, text: String) {
        self.tell_of(self.now, text);
    }

    /// Adds a line about an earlier moment, whose meaning is clear only now. The story is that of
    /// the whole cluster, so it leaves out what a rule says about one link.
    pub(super) fn tell_of(&mut self, time: Micros, text: String) {
        if self.link.is_none() {
            self.story.push((time, None, text));
        }
    }

    /// Adds a line about this moment that may be about one link.
    pub(super) fn tell_on(&mut self, link: Option<InterfaceName>, text: String) {
        self.story.push((self.now, link, text));
    }

    /// Notes something that is wrong, and has been since a time.
    pub(super) fn find(&mut self, finding: Finding, since: Micros) {
        self.findings.add(Finding { link: self.link, ..finding }, since..self.now, self.timeout);
    }

    /// Tells the findings that nothing has explained for a while.
    pub(super) fn announce(&mut self) {
        for finding in self.findings.review(self.now, self.timeout) {
            self.tell(format!("FINDING: {}", finding.sentences().0));
        }
    }

    pub(super) fn take_story(&mut self) -> impl Iterator<Item = StoryLine> {
        self.story.drain(..)
    }
}
