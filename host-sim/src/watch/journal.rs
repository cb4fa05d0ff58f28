//! What all rules share: the time, the election timeout, the narrative and the findings.

use quoring::{ClusterId, Config, NodeId, NodeSet};

use super::WatchOptions;
use super::finding::Finding;
use super::findings::Findings;
use super::log::InterfaceName;
use super::picture::Sketch;
use crate::sim::Micros;

pub(super) struct Journal {
    /// The time of the first frame, and that of the present one.
    pub(super) start: Micros,
    pub(super) now: Micros,
    pub(super) timeout: Micros,
    pub(super) timeout_source: TimeoutSource,
    pub(super) heartbeat: Heartbeat,
    /// The end of the last period in which no device was heard for three heartbeats.
    pub(super) bus_works_since: Micros,
    /// The first and the second link, if the log has each message on two. One may be behind.
    pub(super) two_links: Option<[InterfaceName; 2]>,
    pub(super) findings: Findings,
    pub(super) sketch: Option<Sketch>,
    /// The link that the current rule is checking, if it checks one of two.
    link: Option<InterfaceName>,
    /// The lines that have not been printed yet.
    narrative: Vec<NarrativeLine>,
}

pub(super) struct NarrativeLine {
    pub(super) time: Micros,
    /// The link, if the line is about one of two.
    pub(super) link: Option<InterfaceName>,
    pub(super) kind: LineKind,
    pub(super) text: String,
}

#[derive(Clone, Copy)]
pub(super) enum LineKind {
    Event,
    Finding,
}

/// How often an idle leader sends.
#[derive(Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Heartbeat {
    /// Whether each one has a round, as with a lease.
    pub(super) has_rounds: bool,
    /// As the search has measured it; 0 if it could not.
    pub(super) interval: Micros,
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum TimeoutSource {
    User,
    Leader,
    Default,
    Heartbeats,
}

impl Heartbeat {
    /// How many heartbeats an election timeout has by default.
    pub(super) const PER_TIMEOUT: u64 = 10;

    /// Returns how many of them are sent. Without a lease, every second one is left out.
    const fn in_timeout(self) -> u64 {
        if self.has_rounds { Self::PER_TIMEOUT } else { Self::PER_TIMEOUT / 2 }
    }
}

impl Journal {
    pub(super) fn new(now: Micros, heartbeat: Heartbeat, options: &WatchOptions) -> Self {
        let any_node = NodeId::new(0).expect("the first id");
        let default = Config::new(any_node, ClusterId(0), NodeSet::EMPTY).election_timeout.0;
        let estimate = heartbeat.interval * heartbeat.in_timeout();
        // Without rounds, commands make the interval look shorter.
        let is_sure = estimate > 0 && heartbeat.has_rounds || estimate > default + heartbeat.interval;
        let (timeout, timeout_source) = match options.timeout {
            Some(timeout) => (timeout, TimeoutSource::User),
            None if is_sure => (estimate, TimeoutSource::Heartbeats),
            None => (default, TimeoutSource::Default),
        };
        Self {
            start: now,
            now,
            timeout,
            timeout_source,
            heartbeat,
            bus_works_since: now,
            two_links: None,
            findings: Findings::default(),
            sketch: options.draws.then(Sketch::default),
            link: None,
            narrative: Vec::new(),
        }
    }

    /// Takes the timeout that a leader with a lease has named, unless the user has stated one.
    pub(super) fn learn_timeout(&mut self, timeout: Micros) {
        if self.timeout_source != TimeoutSource::User {
            self.timeout = timeout;
            self.timeout_source = TimeoutSource::Leader;
        }
    }

    /// Returns the time between two heartbeats.
    pub(super) fn interval(&self) -> Micros {
        self.heartbeat.interval.max(self.timeout / self.heartbeat.in_timeout())
    }

    /// Returns whether this many election timeouts have passed since a time.
    pub(super) const fn has_passed(&self, timeouts: u64, since: Micros) -> bool {
        self.now >= since + timeouts * self.timeout
    }

    /// Scopes the rules to one link of two, or with `None` to the whole cluster.
    pub(super) fn on<T>(&mut self, link: Option<InterfaceName>, rules: impl FnOnce(&mut Self) -> T) -> T {
        let before = std::mem::replace(&mut self.link, link);
        let result = rules(self);
        self.link = before;
        result
    }

    /// Adds a line about this moment to the narrative.
    pub(super) fn event(&mut self, text: String) {
        self.event_at(self.now, text);
    }

    /// Adds a line about an earlier moment, whose meaning is clear only now. The narrative covers
    /// the whole cluster, so lines about one link are dropped.
    pub(super) fn event_at(&mut self, time: Micros, text: String) {
        if self.link.is_none() {
            self.mark(time, None, "story", &text);
            self.narrative.push(NarrativeLine { time, link: None, kind: LineKind::Event, text });
        }
    }

    /// Adds a line about this moment that may be about one link, and that the page leaves out.
    pub(super) fn event_on(&mut self, link: Option<InterfaceName>, text: String) {
        self.narrative.push(NarrativeLine { time: self.now, link, kind: LineKind::Event, text });
    }

    /// Adds a note to the page, if the user wants one.
    pub(super) fn mark(&mut self, time: Micros, node: Option<NodeId>, name: &str, text: &str) {
        self.sketch.iter_mut().for_each(|sketch| sketch.note(time, node, name, text));
    }

    /// Records a finding that has applied since a given time.
    pub(super) fn find(&mut self, finding: Finding, since: Micros) {
        self.findings.add(Finding { link: self.link, ..finding }, since..self.now, self.timeout);
    }

    /// Reports the findings that nothing has explained for a while.
    pub(super) fn announce(&mut self) {
        for finding in self.findings.review(self.now, self.timeout) {
            let (text, _) = finding.sentences();
            self.narrative.push(NarrativeLine { time: self.now, link: None, kind: LineKind::Finding, text });
        }
    }

    /// Removes and returns the narrative lines that have not been printed yet.
    pub(super) fn take_narrative(&mut self) -> Vec<NarrativeLine> {
        std::mem::take(&mut self.narrative)
    }
}
