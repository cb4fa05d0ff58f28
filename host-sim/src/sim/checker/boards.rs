//! The boards that have had one node id. Each generation is a distinct voter, and only the newest
//! one's log counts. A *seat* is a board's right to count as the voter with its id.

use quoring_core::{Members, NodeId, Term};
use quoring_ring::Records;

use super::{Checkers, DurableLog, WatchedNode};
use crate::sim::node::{DurableRecord, id_of};

/// A board or a witness that was removed while it had a seat.
pub(crate) struct RemovedBoard {
    log: DurableLog,
    /// The last vote that a witness has sent.
    vote: Option<(Term, NodeId)>,
    generation: u8,
    /// The number of boards that had got the seat of its id until then.
    seats: u32,
    /// The term in which the board has recovered, and so has spent its vote on itself.
    recovered_in: Option<u32>,
}

impl RemovedBoard {
    /// Returns the members in its log; none for a witness.
    pub(crate) fn members(&self) -> Members {
        self.log.members_after_restart().unwrap_or_default()
    }
}

impl WatchedNode {
    /// Notes that a log names this generation for the node.
    pub(crate) fn note_generation(&mut self, generation: u8) {
        self.newest_generation = self.newest_generation.max(generation);
    }
}

impl Checkers {
    /// Returns the generation for which the node has got its seat.
    pub(super) fn generation(&self, node: usize) -> u8 {
        if self.witness.is(node) { self.witness.generation } else { self.logs[node].generation }
    }

    /// Returns the number of boards that have got the seat of this id.
    fn seats(&self, node: usize) -> u32 {
        if self.witness.is(node) { self.witness.seats } else { self.nodes[node].seats }
    }

    /// Returns the present board of the node if it has a seat, or believes so.
    pub(crate) fn seated_board(&self, node: usize) -> Option<RemovedBoard> {
        let vote = self.witness.last.filter(|_| self.witness.is(node));
        // A medium that was rolled back is a copy, not a board.
        let is_original = self.logs.lost_log(node).is_none_or(|lost| lost.generation > self.generation(node));
        let is_seated = vote.is_some() || self.logs[node].is_voter && is_original && !self.nodes[node].is_damaged;
        let (generation, seats) = (self.generation(node), self.seats(node));
        let recovered_in = self.election.recovered_in.get(&node).copied();
        is_seated.then(|| RemovedBoard { log: self.logs[node].clone(), vote, generation, seats, recovered_in })
    }

    /// Whether the cluster is safe if this board returns: it has lost its seat, or no other board
    /// has had it. A cluster without a first entry gives no guarantee.
    pub(crate) fn may_return(&self, node: usize, board: &RemovedBoard) -> bool {
        let is_last_holder = self.commit.last() > 0 && board.seats == self.seats(node);
        self.is_outdated(node, board.generation) || is_last_holder
    }

    pub(super) fn is_outdated(&self, node: usize, generation: u8) -> bool {
        generation < self.commit.generations_at(u64::MAX).of(id_of(node))
    }

    pub(crate) fn on_board_returned(&mut self, node: usize, board: RemovedBoard) {
        let is_outdated = self.is_outdated(node, board.generation);
        self.on_medium_replaced(node, board.log);
        match board.recovered_in {
            Some(term) => self.election.recovered_in.insert(node, term),
            None => self.election.recovered_in.remove(&node),
        };
        if self.witness.is(node) {
            (self.witness.last, self.witness.generation) = (board.vote, board.generation);
        } else if !is_outdated {
            self.logs.forget_lost_log(node);
        }
        self.nodes[node].returned_at = Some(self.seats(node));
    }

    /// The blank board of the node gets these records in the factory. That gives it no seat: the
    /// log of its predecessor counts until it has recovered.
    pub(crate) fn on_spare_prepared(&mut self, node: usize, records: &[u8]) {
        let log = &mut self.logs.each[node];
        Records::new(records).flatten().for_each(|record| log.append(DurableRecord::of(&record, log.last())));
    }

    /// Returns the members in the logs of the old boards that still believe that they have a seat.
    pub(crate) fn members_of_old_boards(&self) -> impl Iterator<Item = Members> {
        let old = (0..self.nodes.len()).filter(|&node| self.has_old_board(node) && self.claims_seat(node));
        old.filter_map(|node| self.logs[node].members_after_restart())
    }

    /// Whether the node may lose its seat without another fault: the board before it has asked for
    /// a new generation, or a leader has begun one after a late request.
    pub(crate) fn may_lose_seat(&self, node: usize) -> bool {
        self.has_old_board(node) || self.nodes[node].newest_generation > self.generation(node)
    }

    /// Whether the node has an old board that has got no seat since its return.
    fn has_old_board(&self, node: usize) -> bool {
        self.nodes[node].returned_at == Some(self.seats(node))
    }
}
