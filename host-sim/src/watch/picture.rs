//! The events of a bus for the page of a run. A silent node is drawn as one without power, and the
//! entries are counted from the start of the log.

use quoring::NodeId;
use quoring::transport::can::{Gist, Heard};

use super::journal::Journal;
use super::rules::{Attendance, Leadership, PerNode};
use super::words;
use crate::pictures::RunPicture;
use crate::sim::Micros;
use crate::{Happening, NodeRole, NodeState, Purpose, RunEvent, SentFrame};

/// A page has all messages until it has so many events. A browser draws them without delay.
const DETAILED_EVENTS: usize = 50_000;

/// After that it gets only changes of roles, until it has so many.
const EVENTS: usize = 2 * DETAILED_EVENTS;

#[derive(Default)]
pub(super) struct Sketch {
    events: Vec<RunEvent>,
    states: PerNode<Option<NodeState>>,
    /// The low bits of the last commit index, and the entries that were committed in the log.
    commit: Option<u8>,
    committed: u64,
    /// When the first message was left out.
    details_end: Option<Micros>,
}

impl Sketch {
    pub(super) fn hear(&mut self, heard: &Heard, now: Micros) {
        if let Gist::Request { commit: Some(commit), .. } = heard.gist {
            let last = self.commit.get_or_insert(commit);
            // A follower that catches up is told an earlier index.
            if let Ok(step) = u64::try_from(commit.wrapping_sub(*last).cast_signed()) {
                (*last, self.committed) = (commit, self.committed + step);
            }
        }
        if self.events.len() >= DETAILED_EVENTS {
            self.details_end.get_or_insert(now);
            return;
        }
        let (from, purpose) = (place(heard.sender), purpose(heard.gist));
        let frame = |to| SentFrame { from, to, purpose, text: words::frame(heard), arrival: Some(now), fault: None };
        let frames = heard.receivers.iter().map(|to| Happening::Frame(frame(place(to))));
        self.events.extend(frames.map(|what| RunEvent { micros: now, what }));
    }

    pub(super) fn update(&mut self, attendance: &Attendance, leadership: &Leadership, now: Micros) {
        for node in attendance.known.iter() {
            let presence = &attendance.nodes[node];
            let (role, micros) = match leadership.leader() {
                _ if presence.is_silent => (NodeRole::Off, presence.last_frame.unwrap_or(now)),
                Some(leader) if leader == node => (NodeRole::Leader, now),
                _ => (NodeRole::Follower, now),
            };
            let term = leadership.reign.and_then(|reign| reign.term).map_or(0, |term| term.0);
            let index = self.committed;
            let state = NodeState { role, term, accepted: index, flushed: index, committed: index, applied: 0 };
            if self.is_news(node, &state) {
                self.states[node] = Some(state);
                self.events.push(RunEvent { micros, what: Happening::State { node: place(node), state } });
            }
        }
    }

    pub(super) fn picture(&self, command: String, journal: &Journal) -> RunPicture {
        let note = |micros, name: &str, text| RunEvent {
            micros,
            what: Happening::Note { node: None, name: name.into(), text },
        };
        let mut events = self.events.clone();
        events
            .extend(journal.findings.iter().map(|(finding, at)| note(at.time.start, "finding", finding.sentences().0)));
        events
            .extend(self.details_end.map(|end| note(end, "finding", "The page has no messages from here on.".into())));
        events.push(note(journal.now, "event", "the log ends".into()));
        events.sort_by_key(|event| event.micros);
        let first = journal.findings.iter().next().map(|(finding, _)| finding.sentences().0);
        let is_clean = first.is_none();
        let nodes = events.iter().filter_map(last_node).max().map_or(0, |last| last + 1);
        RunPicture { command, result: first.unwrap_or("No findings".into()), is_clean, nodes, events }
    }

    fn is_news(&self, node: NodeId, state: &NodeState) -> bool {
        match self.states[node] {
            _ if self.events.len() >= EVENTS => false,
            Some(last) if last.role == state.role && state.role == NodeRole::Off => false,
            Some(last) if self.details_end.is_some() => (last.role, last.term) != (state.role, state.term),
            last => last != Some(*state),
        }
    }
}

fn place(node: NodeId) -> usize {
    node.get().into()
}

fn last_node(event: &RunEvent) -> Option<usize> {
    match event.what {
        Happening::State { node, .. } => Some(node),
        Happening::Frame(SentFrame { from, to, .. }) => Some(from.max(to)),
        _ => None,
    }
}

const fn purpose(gist: Gist) -> Purpose {
    match gist {
        Gist::Request { .. } | Gist::Response { .. } => Purpose::Replication,
        Gist::Election | Gist::Handover => Purpose::Election,
        Gist::Other => Purpose::Clients,
        _ => Purpose::Recovery,
    }
}
