//! Frames with the identifiers of the cluster that no working node sends.

use quoring::transport::can::{CanListener, Gist, Heard};
use quoring::{NodeId, NodeSet};

use super::{NORMAL, PerNode, Series};
use crate::watch::finding::Symptom;
use crate::watch::journal::Journal;
use crate::watch::log::{LoggedFrame, Payload};

/// One frame may be damaged in the log. This many show a device.
const FOREIGN_FRAMES: u32 = 2;

/// For how many timeouts a foreign frame is remembered. The device may send rarely.
const MEMORY: u64 = 600;

/// This many equal frames in one timeout are not restarts, each of which takes three heartbeats.
const REPEATS: u32 = 50;

/// This many single frames may be on their way when their receiver says that it cannot read them.
const IN_FLIGHT: u8 = 16;

/// This many requests and responses are more than those with which a log begins.
const BASELESS: u32 = 8;

#[derive(Default)]
pub(crate) struct Strangers {
    foreign: [Series; CanListener::IDENTIFIERS as usize],
    nodes: PerNode<Utterances>,
}

#[derive(Clone, Copy, Default)]
struct Utterances {
    last: Option<Payload>,
    /// The frames in a row that equal the last one, in this timeout.
    equal: Series,
    repeats: bool,
    /// The requests and responses that do not concern the leader.
    baseless: Series,
    /// For each receiver that has asked for whole messages, the equal single frames since, and
    /// their check.
    unheeded: PerNode<Option<(u8, Option<u32>)>>,
}

impl Strangers {
    /// Returns whether a frame may be news from a node. `known` have shown to be nodes.
    pub(crate) fn admits(
        &mut self,
        frame: &LoggedFrame,
        heard: &Heard,
        known: NodeSet,
        leader: Option<NodeId>,
        journal: &mut Journal,
    ) -> bool {
        let node = &mut self.nodes[heard.sender];
        if node.is_repeating(frame, heard, journal) {
            journal.find(Symptom::Repeats.of(heard.sender), node.equal.first);
            return false;
        }
        let is_baseless = node.is_baseless(heard, known, leader, journal);
        if heard.gist != Gist::Foreign && !is_baseless && !self.ignores_hello(heard) {
            return true;
        }
        let series = &mut self.foreign[(frame.id.number % CanListener::IDENTIFIERS) as usize];
        let before = series.last;
        if series.add(MEMORY, journal) >= FOREIGN_FRAMES {
            journal.find(Symptom::Stranger(frame.id).of(heard.sender), before);
        }
        false
    }

    /// Returns whether a sender repeats a single frame that its receiver cannot rebuild. A node
    /// would send a whole message, so that frame only happens to look like a node's.
    fn ignores_hello(&mut self, heard: &Heard) -> bool {
        let unheeded = &mut self.nodes[heard.sender].unheeded;
        match heard.gist {
            Gist::Hello { forgotten, .. } => {
                forgotten.iter().for_each(|node| _ = self.nodes[node].unheeded[heard.sender].get_or_insert((0, None)));
                false
            }
            Gist::Request { .. } | Gist::Response { .. } if heard.details.is_none() => {
                heard.receivers.iter().any(|node| {
                    let Some((count, check)) = &mut unheeded[node] else { return false };
                    *count =
                        if std::mem::replace(check, heard.check) == heard.check { count.saturating_add(1) } else { 0 };
                    *count > IN_FLIGHT
                })
            }
            _ => {
                *unheeded = PerNode::default();
                false
            }
        }
    }
}

impl Utterances {
    /// Returns whether requests or responses continue, although they do not concern the leader.
    fn is_baseless(&mut self, heard: &Heard, known: NodeSet, leader: Option<NodeId>, journal: &Journal) -> bool {
        let is_known = known.contains(heard.sender);
        let has_base = match heard.gist {
            _ if heard.details.is_some() => true,
            Gist::Request { .. } => leader == Some(heard.sender),
            Gist::Response { .. } => is_known && leader.is_some_and(|leader| heard.receivers.contains(leader)),
            _ => true,
        };
        // A node has a few such frames in each change of the leader.
        let memory = if is_known { 1 } else { MEMORY };
        !has_base && self.baseless.add(memory, journal) >= BASELESS && journal.has_passed(NORMAL, self.baseless.first)
    }

    /// Returns whether a node sends one frame repeatedly, and no other one.
    fn is_repeating(&mut self, frame: &LoggedFrame, heard: &Heard, journal: &Journal) -> bool {
        if self.last.replace(frame.payload) != Some(frame.payload) {
            self.equal = Series::default();
            self.repeats = false;
        } else if journal.has_passed(1, self.equal.first) {
            self.repeats = self.equal.count >= REPEATS;
            self.equal = Series::default();
        }
        self.repeats |= self.equal.add(1, journal) >= REPEATS;
        // That is the first frame of a node. The repeats of others are only their responses.
        self.repeats && matches!(heard.gist, Gist::Join { .. })
    }
}
