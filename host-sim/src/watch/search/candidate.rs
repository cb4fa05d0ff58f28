//! The evidence that a block of identifiers is that of a cluster: a whole message whose checksum
//! is correct, or requests to which all their receivers respond.

use quoring::transport::can::{CanListener, Gist, Heard};
use quoring::{NodeId, NodeSet};

use crate::sim::Micros;
use crate::watch::journal::Heartbeat;
use crate::watch::log::{Identifier, LoggedFrame};
use crate::watch::pairing::Fingerprint;
use crate::watch::rules::PerNode;

/// This many exchanges prove a cluster, and this many intervals determine its heartbeat.
const PROOF: usize = 8;

/// This many hellos and responses, less the frames that no node sends, may be those of a node.
const SIGNS: u32 = 3;

/// For how long a second cluster may show itself after the first one, and how long it may take to
/// measure the heartbeat.
const PATIENCE: Micros = 1_000_000;
const LONGEST_SEARCH: Micros = 5 * PATIENCE;

/// A longer time between two requests is not a heartbeat interval.
const LONGEST_INTERVAL: Micros = 60_000_000;

/// The bits of a round and of an index that both a request and its response have.
const ROUND_MASK: u8 = 0x0F;
const INDEX_MASK: u8 = 0x3F;

pub(crate) struct Candidate {
    pub(crate) block: Identifier,
    pub(crate) fingerprint: Fingerprint,
    pub(super) signs: u32,
    speakers: NodeSet,
    listener: Box<CanListener>,
    followers: PerNode<Follower>,
    responders: NodeSet,
    /// The exchanges, less the responses that match no request.
    exchanges: usize,
    proved_at: Option<Micros>,
    /// The first times between two heartbeats without a round, and between two with one.
    intervals: [Vec<Micros>; 2],
    /// The election timeout, if a node has named it.
    promise: Micros,
}

/// The requests for one node.
#[derive(Clone, Copy, Default)]
struct Follower {
    request: Option<Heard>,
    awaits_response: bool,
    /// When it has got the last request without a round, and the last one with a round.
    times: [Option<Micros>; 2],
    interval: Option<Micros>,
}

impl Candidate {
    pub(super) fn new(block: Identifier) -> Self {
        Self {
            block,
            fingerprint: Fingerprint::default(),
            signs: 0,
            speakers: NodeSet::EMPTY,
            listener: Box::new(CanListener::new()),
            followers: PerNode::default(),
            responders: NodeSet::EMPTY,
            exchanges: 0,
            proved_at: None,
            intervals: Default::default(),
            promise: 0,
        }
    }

    /// Returns whether this is a cluster, and enough is known of it.
    pub(super) fn hear(&mut self, frame: &LoggedFrame) -> bool {
        let heard = self.listener.hear(frame.id.number, frame.data());
        self.fingerprint.hear(&heard);
        self.promise = self.promise.max(heard.details.and_then(|details| details.promise).unwrap_or(0).into());
        match heard.gist {
            Gist::Foreign => self.signs = self.signs.saturating_sub(1),
            Gist::Join { .. } | Gist::Hello { .. } => self.add_sign(heard.sender),
            Gist::Request { round, commit } => self.hear_request(heard, round.is_some(), commit.is_some(), frame.time),
            Gist::Response { .. } => self.hear_response(&heard),
            _ => {}
        }
        let is_whole = heard.details.is_some() || matches!(heard.gist, Gist::Handshake { .. });
        if is_whole || self.exchanges >= PROOF {
            self.proved_at.get_or_insert(frame.time);
        }
        let knows_heartbeat = self.intervals.iter().any(|intervals| intervals.len() == PROOF);
        self.proved_at.is_some_and(|time| frame.time >= time + if knows_heartbeat { PATIENCE } else { LONGEST_SEARCH })
    }

    pub(super) const fn is_cluster(&self) -> bool {
        self.proved_at.is_some()
    }

    pub(super) const fn has_sign(&self) -> bool {
        self.is_cluster() || self.exchanges > 0 || self.signs > 0
    }

    /// Returns the nodes that seem to say hello or to respond.
    pub(super) const fn speakers(&self) -> NodeSet {
        if self.signs >= SIGNS { self.speakers } else { NodeSet::EMPTY }
    }

    pub(crate) fn heartbeat(&self) -> Heartbeat {
        let has_rounds = self.intervals[1].len() > 2;
        let mut intervals = self.intervals[usize::from(has_rounds)].clone();
        intervals.sort_unstable();
        // At a start or a handover, rounds follow each other at once.
        let median = intervals.get(intervals.len() / 2).copied().unwrap_or(0);
        Heartbeat { interval: median.max(self.promise / Heartbeat::PER_TIMEOUT), has_rounds }
    }

    fn add_sign(&mut self, node: NodeId) {
        self.signs = self.signs.saturating_add(1);
        self.speakers.insert(node);
    }

    fn hear_request(&mut self, request: Heard, has_round: bool, has_append: bool, now: Micros) {
        for node in request.receivers.iter() {
            let follower = &mut self.followers[node];
            let before = follower.request.replace(request);
            // Each round has another number.
            follower.awaits_response |= !has_round || before.is_none_or(|before| before.gist != request.gist);
            // A round alone may be that of a read.
            follower.interval =
                follower.times[usize::from(has_round)].replace(now).filter(|_| has_append).map(|time| now - time);
        }
    }

    fn hear_response(&mut self, response: &Heard) {
        let Some(request) = self.followers[response.sender].request.filter(|request| fits(request, response)) else {
            return self.exchanges = self.exchanges.saturating_sub(1);
        };
        self.responders.insert(response.sender);
        self.add_sign(response.sender);
        let follower = &mut self.followers[response.sender];
        if std::mem::take(&mut follower.awaits_response) && request.receivers.difference(self.responders).is_empty() {
            self.exchanges += 1;
            let intervals =
                &mut self.intervals[usize::from(matches!(request.gist, Gist::Request { round: Some(_), .. }))];
            intervals.extend(follower.interval.filter(|time| *time < LONGEST_INTERVAL && intervals.len() < PROOF));
        }
    }
}

/// Returns whether a response is that to this request, or to one that a faster link has brought.
fn fits(request: &Heard, response: &Heard) -> bool {
    let has_number = match (request.gist, response.gist) {
        (Gist::Request { round: Some(asked), .. }, Gist::Response { round: Some(round), .. }) => {
            round.wrapping_sub(asked) & ROUND_MASK <= 1
        }
        (Gist::Request { commit: Some(commit), .. }, Gist::Response { matched: Some(matched), .. }) => {
            matched.wrapping_sub(commit) & INDEX_MASK < PROOF as u8
        }
        _ => false,
    };
    has_number
        && response.receivers.contains(request.sender)
        && ends_with_checksum(request)
        && ends_with_checksum(response)
}

/// Devices fill unused bytes with one value, but a checksum hardly ever repeats a byte.
fn ends_with_checksum(heard: &Heard) -> bool {
    let [first, second, third, fourth] = heard.check.unwrap_or(0).to_le_bytes();
    [first == second, second == third, third == fourth, first == third, second == fourth]
        .iter()
        .filter(|is_equal| **is_equal)
        .count()
        < 2
}
