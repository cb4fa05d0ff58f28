//! Writing of the hard state: term, vote and incarnation are one record of the log.
//!
//! A node takes a new incarnation only when it assigns a client id or sends a request that needs
//! one. Most restarts therefore write nothing.

use super::Raft;
use crate::changes::Changes;
use crate::config::Config;
use crate::event::Role;
use crate::planted::Planted;
use crate::state::WriteState;
use crate::types::Instant;

impl Raft<'_> {
    /// Handles vote records that became durable, and writes those that waited for space.
    #[cold]
    pub(super) fn handle_votes_flushed(&mut self, now: Instant) {
        match self.state.hard_state_write {
            WriteState::Accepted(end) if !self.ring.flushed().precedes(end) => {
                self.state.hard_state_write = WriteState::Durable;
                self.handle_hard_state_durable(now);
            }
            WriteState::Pending => self.write_hard_state(),
            _ => {}
        }
        match self.state.incarnation_write {
            WriteState::Durable => {}
            WriteState::Accepted(end) if !self.ring.flushed().precedes(end) => self.handle_incarnation_durable(),
            WriteState::Accepted(_) => {}
            WriteState::Pending => self.write_incarnation(),
        }
    }

    /// Writes the term and the vote to the ring, or remembers to do it later.
    pub(super) fn write_hard_state(&mut self) {
        self.state.hard_state_write = self.append_hard_state();
    }

    /// Appends the vote record, if there is space. Returns the progress of the write.
    pub(super) fn append_hard_state(&mut self) -> WriteState {
        let hard = &self.state.hard;
        match self.ring.append_vote(hard.term.0, hard.flags(), hard.incarnation) {
            Ok(_) => {
                self.state.changes.add(Changes::ACCEPTED);
                WriteState::Accepted(self.ring.accepted())
            }
            Err(_) => WriteState::Pending,
        }
    }

    /// Handles that the term and the vote are durable: frames that depend on them may leave.
    pub(super) fn handle_hard_state_durable(&mut self, now: Instant) {
        self.state.changes.peers = self.config.peers();
        self.report_recovered();
        if self.state.role == Role::Candidate {
            // The own vote counts only when it is durable.
            self.count_vote(now, self.config.id);
        }
    }

    /// Returns whether frames that depend on the term and the vote may leave.
    pub(super) fn hard_state_is_durable(&self) -> bool {
        self.state.hard_state_write == WriteState::Durable || self.has_fault(Planted::RespondBeforeDurable)
    }

    /// Returns the incarnation of this start of the node once it is durable. Until then, call this
    /// again after [`handle_flushed`](Self::handle_flushed).
    pub fn incarnation(&mut self) -> Option<u32> {
        self.ensure_new_incarnation();
        (self.state.incarnation_write == WriteState::Durable).then_some(self.state.hard.incarnation)
    }

    /// Makes sure that this start of the node has its own incarnation. Until it is durable, no
    /// frame and no entry with it leaves: a leader replicates entries before they are durable on
    /// its own medium.
    pub(super) fn ensure_new_incarnation(&mut self) {
        if !self.state.has_new_incarnation {
            self.start_incarnation();
        }
    }

    /// Takes the next incarnation, because there is none yet or its client ids are used up.
    pub(super) fn start_incarnation(&mut self) {
        self.state.has_new_incarnation = true;
        // At one a second, the numbers last for 136 years.
        self.state.hard.incarnation = self.state.hard.incarnation.saturating_add(1);
        self.state.incarnation_write = WriteState::Pending;
        self.state.forwarder.client_count = 0;
        self.write_incarnation();
    }

    /// Writes the incarnation to the ring, or remembers to do it later.
    pub(super) fn write_incarnation(&mut self) {
        self.state.incarnation_write = self.append_hard_state();
    }

    /// Handles that the incarnation is durable: requests and forwarded commands may leave.
    pub(super) fn handle_incarnation_durable(&mut self) {
        self.state.incarnation_write = WriteState::Durable;
        self.state.changes.peers = Config::peers(&self.config);
        // A change of members may wait for this.
        self.notify_clients();
    }
}
