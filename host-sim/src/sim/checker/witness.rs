//! The witness, a voter without a log. Its vote acknowledges all entries of the node that it voted
//! for, in that term. It must be durable before it is sent, and must not be forgotten.

use std::collections::{HashMap, HashSet};

use quoring_core::wire::{Frame, Message, VoteResponse, WitnessResponse};
use quoring_core::{NodeId, Term, WitnessRecord, WitnessVote};

use super::CheckResult;
use crate::sim::node::id_of;

#[derive(Default)]
pub(crate) struct WitnessChecker {
    pub(super) node: Option<usize>,
    /// All votes that it has ever sent: the term, and the node that got the vote.
    votes: HashSet<(Term, NodeId)>,
    /// The newest of them since it got its medium.
    pub(crate) last: Option<(Term, NodeId)>,
    /// Its generation when it sent that vote.
    pub(super) generation: u8,
    /// The number of witnesses that have got the seat.
    pub(super) seats: u32,
    /// The newest term in which each node has asked for the vote.
    asked: HashMap<usize, Term>,
}

impl WitnessChecker {
    pub(super) fn new(node: Option<usize>) -> Self {
        Self { node, ..Self::default() }
    }

    pub(super) fn is(&self, node: usize) -> bool {
        self.node == Some(node)
    }

    /// Returns the witness if it voted for this node in this term.
    pub(crate) fn voter_for(&self, node: usize, term: u32) -> Option<NodeId> {
        self.node.filter(|_| self.votes.contains(&(Term(term), id_of(node)))).map(id_of)
    }

    /// Whether the witness may count for the log of this node, in this term or a later one.
    pub(super) fn may_count_for(&self, node: usize, term: u32) -> bool {
        self.asked.get(&node).is_some_and(|asked| asked.0 >= term)
    }

    pub(super) fn on_medium_replaced(&mut self, node: usize) {
        self.last = self.last.filter(|_| !self.is(node));
    }

    /// Checks the vote that the witness starts with. It must be the last one that it has sent, or a
    /// newer one that it was about to send.
    pub(crate) fn check_start(&self, found: Option<WitnessVote>) -> CheckResult {
        let Some((term, node)) = self.last else { return Ok(()) };
        let remembers = found.is_some_and(|found| found.term > term || (found.term, found.node) == (term, node));
        require!(remembers, "had voted for node {node} in term {term}, and started with {found:?}")
    }

    /// Another node sends a message. It may ask for the vote.
    pub(super) fn on_send(&mut self, node: usize, decoded: &Frame<'_>) {
        let asks = match decoded.message {
            Message::WitnessRequest(request) => request.adopted != 0,
            message => matches!(message, Message::Vote(_) | Message::TransferVote(_)),
        };
        if asks && self.is(decoded.to.get().into()) {
            let asked = self.asked.entry(node).or_default();
            *asked = decoded.term.max(*asked);
        }
    }

    /// Checks a message of the witness. `stored` is what its medium contains.
    pub(crate) fn check_message(&mut self, decoded: &Frame<'_>, stored: [Option<WitnessRecord>; 2]) -> CheckResult {
        let (term, node) = match decoded.message {
            Message::VoteResponse(VoteResponse { term, granted: true }) => (term, decoded.to),
            Message::WitnessResponse(WitnessResponse { term, vote: Some(node), .. }) => (term, node),
            _ => return Ok(()),
        };
        let is_durable = stored.iter().all(|it| it.is_some_and(|it| (it.vote.term, it.vote.node) == (term, node)));
        require!(is_durable, "voted for node {node} in term {term}, but its medium holds {stored:?}")?;
        self.votes.insert((term, node));
        let generation = stored[0].map_or(0, |record| record.generation);
        if self.last.is_none() || generation != self.generation {
            // With a new seat, it is another voter.
            (self.last, self.generation, self.seats) = (None, generation, self.seats + 1);
        }
        let (last, before) = self.last.replace((term, node)).unwrap_or((term, node));
        let is_newest = last < term || (last, before) == (term, node);
        require!(is_newest, "voted for node {node} in term {term}, after it had voted for node {before} in term {last}")
    }
}
