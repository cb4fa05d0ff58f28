//! The events of a bus for its timeline. The entries are counted from the start of the log.

use quoring::NodeId;
use quoring::transport::can::{Gist, Heard};

use super::journal::Journal;
use super::machine::{BoardState, Condition};
use super::observer::Observer;
use super::rules::PerNode;
use super::words;
use crate::pictures::RunPicture;
use crate::sim::Micros;
use crate::{Happening, NodeRole, NodeState, Purpose, RunEvent, SentFrame};

/// A page has at most this many messages and changes of the commit index, and this many other
/// events. A browser draws them without delay.
const EVENTS: usize = 50_000;

#[derive(Default)]
pub(super) struct Sketch {
    events: Vec<RunEvent>,
    details: Vec<RunEvent>,
    /// The last state of each board, and its condition in words.
    boards: PerNode<Option<(NodeState, String)>>,
}

impl Sketch {
    pub(super) fn note(&mut self, micros: Micros, node: Option<NodeId>, name: &str, text: &str) {
        self.add(micros, note(node, name, text));
    }

    pub(super) fn hear(&mut self, heard: &Heard, now: Micros) {
        if self.details.len() >= EVENTS {
            return;
        }
        let from = place(heard.sender);
        let purpose = purpose(heard.gist);
        let frame = |to| SentFrame { from, to, purpose, text: words::frame(heard), arrival: Some(now), fault: None };
        let frames = heard.receivers.iter().map(|to| Happening::Frame(frame(place(to))));
        self.details.extend(frames.map(|what| RunEvent { micros: now, what }));
        if self.details.len() >= EVENTS {
            self.note(now, None, "story", "The page has no messages from here on.");
        }
    }

    pub(super) fn update(&mut self, board: &BoardState, observer: &Observer) {
        let leader = observer.leadership.leader;
        let role = if observer.leadership.leader() == Some(board.id) { NodeRole::Leader } else { NodeRole::Follower };
        let term = leader.and_then(|leader| leader.term).map_or(0, |term| term.0);
        let index = observer.commands.count().unwrap_or(0);
        let state = NodeState { role, term, accepted: index, flushed: index, committed: index, applied: 0 };
        let (last, text) = self.boards[board.id].replace((state, board.text.clone())).unzip();
        if text.as_ref() != Some(&board.text) {
            let silent_since = observer.whole.attendance.nodes[board.id].silent_since();
            let time = if board.condition == Condition::Silent { silent_since } else { observer.journal.now };
            self.note(time, Some(board.id), "condition", &board.text);
        }
        let what = Happening::State { node: place(board.id), state };
        if last.is_none_or(|last| (last.role, last.term) != (role, term)) {
            self.add(leader.map_or(observer.journal.now, |leader| leader.since), what);
        } else if last != Some(state) && self.details.len() < EVENTS {
            self.details.push(RunEvent { micros: observer.journal.now, what });
        }
    }

    pub(super) fn picture(&self, command: String, result: String, journal: &Journal) -> RunPicture {
        let event = |micros: Micros, name: &str, text: &str| RunEvent { micros, what: note(None, name, text) };
        let findings = &journal.findings.confirmed;
        let mut events = [&self.events[..], &self.details].concat();
        events.extend(findings.iter().map(|(finding, at)| event(at.time.start, "finding", &finding.sentences().0)));
        events.push(event(journal.now, "story", "The log ends."));
        events.sort_by_key(|event| event.micros);
        let nodes = self.boards.0.iter().rposition(Option::is_some).map_or(0, |last| last + 1);
        RunPicture { command, result, is_clean: findings.is_empty(), is_of_bus: true, nodes, events }
    }

    fn add(&mut self, micros: Micros, what: Happening) {
        match self.events.len() {
            ..EVENTS => self.events.push(RunEvent { micros, what }),
            EVENTS => self.events.push(RunEvent { micros, what: note(None, "finding", "The page is full.") }),
            _ => {}
        }
    }
}

fn note(node: Option<NodeId>, name: &str, text: &str) -> Happening {
    Happening::Note { node: node.map(place), name: name.into(), text: text.into() }
}

fn place(node: NodeId) -> usize {
    node.get().into()
}

const fn purpose(gist: Gist) -> Purpose {
    match gist {
        Gist::Request { .. } | Gist::Response { .. } => Purpose::Replication,
        Gist::Election | Gist::Handover => Purpose::Election,
        Gist::Other => Purpose::Clients,
        _ => Purpose::Recovery,
    }
}
