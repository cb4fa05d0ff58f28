//! Messages to send: chooses the next one for a peer. `receive.rs` is the other direction.

use super::Raft;
use super::pending::Pending;
use crate::base::members::CAN_CHANGE;
use crate::base::types::{Instant, NodeId};
use crate::report::event::Role;
use crate::report::output::Transmit;
use crate::wire::Message;

impl Raft<'_> {
    /// Returns the next message for `peer`, or `None` if there is nothing to send. Call it when
    /// [`take_changes`](Self::take_changes) names the peer, until [`has_more`](Self::has_more)
    /// returns false.
    ///
    /// `buffer` has the maximum message size of the transport.
    pub fn poll_transmit(&mut self, now: Instant, peer: NodeId, buffer: &mut [u8]) -> Option<Transmit> {
        self.now = now;
        let peer_index = self.peer_index(peer)?;
        if self.peers.get(peer_index)?.pending.has(Pending::RARE)
            && let Some(transmit) = self.poll_rare(peer, buffer)
        {
            self.state.changes.peers.insert(peer);
            return Some(transmit);
        }
        if let Some(transmit) = self.poll_digest(peer, buffer) {
            self.state.changes.peers.insert(peer);
            return Some(transmit);
        }
        match self.state.role {
            Role::Leader if self.config.witness() == Some(peer) => None,
            Role::Leader if !CAN_CHANGE || self.state.change.receivers().contains(peer) => {
                self.poll_append(peer_index, buffer)
            }
            Role::Follower if self.state.leader == Some(peer) && self.hard_state_is_durable() => {
                self.poll_response(peer, buffer)
            }
            _ => None,
        }
    }

    /// Returns the next message that is not part of replication: elections first, then recovery,
    /// then clients.
    #[cold]
    #[cfg_attr(target_pointer_width = "32", inline(never))]
    fn poll_rare(&mut self, to: NodeId, buffer: &mut [u8]) -> Option<Transmit> {
        if let Some(message) = self.poll_vote(to) {
            return self.encode_election(to, &message, buffer);
        }
        if self.hard_state_is_durable()
            && let Some((message, mark)) = self.poll_recover(to)
        {
            let len = self.state.envelope.encode(to, self.state.hard.term, &message, buffer)?;
            return mark.write(buffer, len, self.config.crc).map(Transmit::Frame);
        }
        let message = match self.state.role {
            Role::Leader => self.poll_for_leader(to)?,
            Role::Follower if self.state.leader == Some(to) && self.hard_state_is_durable() => {
                let Some(message) = self.poll_for_follower(to) else { return self.poll_commands(to, buffer) };
                message
            }
            _ => return None,
        };
        self.encode_message(to, &message, buffer)
    }

    /// Returns the next message with commands that this follower forwards.
    fn poll_commands(&mut self, to: NodeId, buffer: &mut [u8]) -> Option<Transmit> {
        let is_due = self.state.hard.is_incarnation_durable() && self.take_pending(to, Pending::FORWARD);
        if is_due { self.poll_forward(to, buffer).map(Transmit::Frame) } else { None }
    }

    /// Returns the next message of a leader on behalf of clients.
    fn poll_for_leader(&mut self, to: NodeId) -> Option<Message<'static>> {
        if self.take_pending(to, Pending::TIMEOUT_NOW)
            && let Some(timeout_now) = self.timeout_now()
        {
            return Some(Message::TimeoutNow(timeout_now));
        }
        if self.take_pending(to, Pending::CONFIRM_REQUEST)
            && let Some(confirm) = self.confirm_request(to)
        {
            return Some(Message::ConfirmLeadership(confirm));
        }
        if self.take_pending(to, Pending::READ_INDEX_RESPONSE)
            && let Some(response) = self.read_index_response(to)
        {
            return Some(Message::ReadIndexResponse(response));
        }
        if self.take_pending(to, Pending::FORWARD_RESPONSE) {
            return self.forward_response(to).map(Message::ForwardResponse);
        }
        None
    }

    /// Returns the next message of a follower to its leader on behalf of clients.
    fn poll_for_follower(&mut self, to: NodeId) -> Option<Message<'static>> {
        if self.take_pending(to, Pending::CONFIRM_RESPONSE) {
            return Some(Message::ConfirmLeadershipResponse(self.confirm_response()));
        }
        if self.state.hard.is_incarnation_durable()
            && self.take_pending(to, Pending::READ_INDEX)
            && let Some(read) = self.read_index_request()
        {
            return Some(Message::ReadIndex(read));
        }
        None
    }

    /// Returns whether this message was pending, and clears it.
    pub(crate) fn take_pending(&mut self, to: NodeId, message: Pending) -> bool {
        self.peer(to).is_some_and(|peer| {
            let was_pending = peer.pending.has(message);
            peer.pending.clear(message);
            was_pending
        })
    }

    /// Encodes a message with its header.
    pub(crate) fn encode_message(&mut self, to: NodeId, message: &Message<'_>, buffer: &mut [u8]) -> Option<Transmit> {
        // `Raft::start` has checked that a message fits.
        self.state.envelope.encode(to, self.state.hard.term, message, buffer).map(Transmit::Frame)
    }
}
