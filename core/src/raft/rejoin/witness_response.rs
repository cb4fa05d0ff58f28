//! What a recovering node learns from the witness: its last vote, or that it is blank. Rule 3 of
//! `founder.rs` defines when a blank witness is a founder.

use crate::base::types::{NodeId, Term};
use crate::raft::Raft;
use crate::wire::{Mark, WitnessResponse};

impl Raft<'_> {
    /// Handles the witness's response to a recovery request.
    pub(crate) fn handle_witness_in_recovery(&mut self, from: NodeId, response: &WitnessResponse, mark: Mark) {
        if !self.needs_recovery_responses() || response.nonce != self.state.recovering.nonce || self.delays_recovery() {
            return;
        }
        let recovering = &mut self.state.recovering;
        recovering.support.record(from, mark.support);
        recovering.witness_vote = response.vote.unwrap_or(NodeId::ZERO);
        recovering.witness_term = response.vote.map_or(Term::ZERO, |_| response.term);
        if response.vote.is_none() {
            self.note_blank_witness(response.challenge);
        }
        self.note_recovery_response(from, response.vote.is_none());
    }

    /// Records the challenge of a blank witness, unless this node has started its second request.
    fn note_blank_witness(&mut self, challenge: u32) {
        if !self.state.hard.is_voter && !self.state.recovering.is_second && !self.knows_entry() {
            self.state.recovering.support.first_witness = challenge;
        }
    }

    /// Returns whether the blank witness with this challenge is a founder.
    pub(crate) fn is_founding_witness(&self, challenge: u32) -> bool {
        challenge == self.state.recovering.support.first_witness && !self.state.generations.is_used()
    }

    /// Stops treating any witness as a founder.
    pub(crate) const fn forget_founding_witness(&mut self) {
        self.state.recovering.support.first_witness = 0;
    }
}
