//! How a server of the paper handles the messages of other servers, and which ones it may send.

use std::cmp::Ordering;

use quoring_core::wire::{Append, AppendResponse, Forward, InstallSnapshot, Items, Message, VoteRequest, VoteResponse};
use quoring_core::{Instant, NodeId, Role, Term};
use quoring_ring::Records;

use super::{Model, Peer, Written};

impl Model {
    /// Handles a message. `is_ignored` says whether the core ignored a response as one of an
    /// earlier pipeline.
    pub(crate) fn receive(&mut self, now: Instant, from: NodeId, term: Term, message: &Message<'_>, is_ignored: bool) {
        let hears_leader = self.role == Role::Leader || self.leader.is_some() && now - self.heard_at < self.timeout;
        match message {
            Message::PreVoteResponse(response) if response.granted => {}
            _ if term < self.term => return,
            Message::PreVote(_) => {}
            _ if term == self.term => {}
            // A voter with a live leader ignores candidates.
            Message::Vote(_) if hears_leader && self.leader != Some(from) => return,
            _ => {
                (self.term, self.vote, self.preferred) = (term, None, Default::default());
                self.become_follower(now, None);
            }
        }
        let (role, next_term) = (self.role, self.term.next());
        let is_bound = hears_leader || now < self.lockout_end;
        let has_led = |request: &VoteRequest| request.last_term == self.term && Some(request.term) == next_term;
        let grants = |vote: &VoteResponse, asker, term| role == asker && vote.granted && Some(vote.term) == term;
        match message {
            // The leader has resigned.
            Message::PreVote(request) if is_bound && self.leader == Some(from) && has_led(request) => {
                (self.leader, self.lockout_end) = (None, now);
            }
            Message::PreVote(request) => {
                let is_free = !is_bound && request.term > self.term;
                let granted = is_free && self.compare_log(request).is_ge() && self.gives_way(now, from, request);
                self.pre_votes.insert(from, (request.term, granted));
            }
            Message::PreVoteResponse(vote) if grants(vote, Role::PreCandidate, next_term) => self.grant(now, from),
            Message::VoteResponse(vote) if grants(vote, Role::Candidate, Some(self.term)) => self.grant(now, from),
            Message::Vote(request) if now >= self.lockout_end => self.vote_for(from, request),
            Message::TransferVote(request) => self.vote_for(from, request),
            Message::Append(append) if self.accept_pipeline(now, from, append.pipeline) => self.append_entries(append),
            Message::InstallSnapshot(chunk) if self.accept_pipeline(now, from, chunk.pipeline) => self.install(chunk),
            Message::AppendResponse(response) => self.count_response(now, from, response, is_ignored),
            Message::AppendRefusal(refusal) => _ = self.responding(now, from, refusal.pipeline, is_ignored),
            Message::SnapshotResponse(response) => _ = self.responding(now, from, response.pipeline, is_ignored),
            Message::ConfirmLeadership(confirm) if self.accept_leader(now, from) => {
                self.confirm = self.confirm.max(Some(confirm.round));
                if self.has_leases {
                    self.heard_at = now;
                    self.lock_out(now + self.timeout);
                }
            }
            // Thesis 3.10: a follower with the whole log of the leader starts an election at once.
            Message::TimeoutNow(request) => {
                let follows = self.role == Role::Follower && self.leader == Some(from);
                if follows && self.last() >= request.last_entry().0 && self.vote_is_durable() {
                    self.become_candidate(true);
                }
            }
            Message::ConfirmLeadershipResponse(_) if self.role == Role::Leader => self.peer(from).heard_at = now,
            Message::Forward(forward) if self.role == Role::Leader && forward.client.node() == Some(from) => {
                let peer = self.peer(from);
                peer.heard_at = now;
                if forward.client > peer.forwarder.0 && forward.first == 0 && forward.items.is_empty() {
                    peer.forwarder = (forward.client, 0);
                }
            }
            // The oracle checks read rounds and the progress of forwarders.
            _ => {}
        }
        self.write_vote();
    }

    /// Appends `count` forwarded commands. They must be the next ones, and whole batches.
    pub(crate) fn append_forwarded(&mut self, from: NodeId, forward: &Forward<'_>, count: u64) {
        if count == 0 {
            return;
        }
        let (client, next) = self.peer(from).forwarder;
        let items: Vec<_> =
            Items::new(forward.items).skip(next.wrapping_sub(forward.first) as usize).take(count as usize).collect();
        let is_whole = items.len() as u64 == count && items.last().is_some_and(|item| !item.more);
        let is_next = self.role == Role::Leader && client == forward.client;
        assert!(is_next && is_whole, "the model would not append {count} commands of {forward:?} from {next} on");
        items.iter().for_each(|item| self.append(self.last() + 1, self.term, item.kind, item.payload));
        self.peer(from).forwarder.1 += count as u32;
    }

    /// Prevents split votes: of several servers that ask for pre-votes, only one goes on. But one
    /// that hears nobody asks forever, so it gets its way only once.
    fn gives_way(&mut self, now: Instant, from: NodeId, request: &VoteRequest) -> bool {
        let (preferred, until) = self.preferred;
        let is_better = self.role == Role::PreCandidate && self.compare_log(request).is_le() && from > self.id;
        let is_electing = self.role == Role::Candidate && !self.vote_is_durable();
        if is_better || is_electing || now < until && !preferred.contains(from) {
            return false;
        }
        if !preferred.contains(from) {
            self.preferred = (preferred.with(from), now + self.interval);
            if self.role != Role::Candidate {
                (self.role, self.leader) = (Role::Follower, None);
            }
        }
        true
    }

    /// Section 5.2: one vote in each term, for the first candidate that asks, and none once a
    /// leader is known.
    fn vote_for(&mut self, candidate: NodeId, request: &VoteRequest) {
        let is_free = self.vote.is_none() && self.leader.is_none();
        if request.term == self.term && is_free && self.compare_log(request).is_ge() {
            (self.vote, self.role) = (Some(candidate), Role::Follower);
        }
    }

    /// Section 5.4.1: whether the log of a candidate is newer than this one.
    fn compare_log(&self, request: &VoteRequest) -> Ordering {
        (request.last_term, request.last.0).cmp(&(self.term_of(self.last()), self.last()))
    }

    /// Accepts `from` as the leader of this term. Returns whether it can be.
    fn accept_leader(&mut self, now: Instant, from: NodeId) -> bool {
        if self.leader.is_none() {
            self.become_follower(now, Some(from));
        }
        self.leader == Some(from)
    }

    /// Accepts `from` as the leader. Returns whether the message belongs to its newest pipeline.
    fn accept_pipeline(&mut self, now: Instant, from: NodeId, pipeline: u32) -> bool {
        let is_new =
            self.accept_leader(now, from) && self.pipeline.is_none_or(|old| pipeline.wrapping_sub(old) as i32 >= 0);
        if is_new {
            (self.pipeline, self.heard_at) = (Some(pipeline), now);
            // The term becomes durable before any entry of it.
            self.write_vote();
        }
        is_new
    }

    /// AppendEntries RPC, receiver implementation (figure 2).
    fn append_entries(&mut self, append: &Append<'_>) {
        let prev = append.prev.0;
        let has_prev = prev <= self.last() && self.term_of(prev) == append.prev_fingerprint.term;
        // Every leader has the committed entries (leader completeness).
        if has_prev || prev <= self.matched.max(self.committed) {
            self.matched = self.matched.max(prev);
            for (index, record) in (prev + 1..).zip(Records::new(append.records).flatten()) {
                // Entries that the snapshot covers are committed, so they equal the leader's.
                let term = Term(record.header.term);
                if index > self.matched.max(self.base.index.0) && self.term_of(index) != term {
                    if index <= self.committed {
                        break;
                    }
                    self.append(index, term, record.header.kind, record.payload);
                }
                self.matched = self.matched.max(index);
            }
        }
        // The paper takes min(leaderCommit, index of last new entry). Here, every entry that is
        // known to equal the leader's counts as new.
        self.committed = self.committed.max(append.commit.0.min(self.matched));
    }

    /// InstallSnapshot RPC, receiver implementation (figure 13).
    fn install(&mut self, chunk: &InstallSnapshot<'_>) {
        let last = chunk.snapshot.last;
        let received = self.incoming.filter(|(snapshot, _)| *snapshot == chunk.snapshot).map_or(0, |(_, bytes)| bytes);
        if last.index.0 <= self.committed || self.has(last) {
            self.match_up_to(last.index.0.max(self.committed));
        } else if chunk.offset == received {
            self.chunk = Some((chunk.snapshot, received + chunk.data.len() as u64));
        } else {
            self.received = Some((last.index, received));
        }
    }

    fn count_response(&mut self, now: Instant, from: NodeId, response: &AppendResponse, is_ignored: bool) {
        let (is_valid, start) =
            (response.matched <= response.received && response.received.0 <= self.last(), self.start);
        if is_valid && let Some(peer) = self.responding(now, from, response.pipeline, is_ignored) {
            assert!(!is_ignored, "the core ignores a response of the current pipeline");
            peer.matched = peer.matched.max(response.matched.0);
            if peer.is_sent_snapshot && response.received >= start {
                // The peer has the snapshot or does not need it. Entries follow in a new pipeline.
                (peer.is_sent_snapshot, peer.pipeline) = (false, None);
            }
            self.advance_commit();
        }
    }

    /// On a leader: notes a response, and returns its sender if it belongs to the current pipeline.
    fn responding(&mut self, now: Instant, from: NodeId, pipeline: u32, is_ignored: bool) -> Option<&mut Peer> {
        let peer = self.peers.get_mut(&from).filter(|_| self.role == Role::Leader)?;
        if peer.pipeline != Some(pipeline) {
            assert!(is_ignored, "the core accepts a response of an earlier pipeline");
            return None;
        }
        peer.heard_at = now;
        Some(peer)
    }

    fn peer(&mut self, id: NodeId) -> &mut Peer {
        self.peers.get_mut(&id).expect("a peer of this leader")
    }

    /// Returns whether a server of the paper would send this message, and notes its pipeline.
    pub(crate) fn may_send(&mut self, to: NodeId, term: Term, message: &Message<'_>) -> bool {
        let (is_durable, leads) = (self.vote_is_durable(), self.role == Role::Leader);
        let follows = is_durable && self.leader == Some(to);
        let has_incarnation =
            self.has_incarnation && !self.written.iter().any(|it| matches!(it, Written::Incarnation(..)));
        // Section 8: a leader knows what is committed once an entry of its own term is.
        let knows_commit = leads && self.term_of(self.committed) == self.term;
        let is_valid = match message {
            Message::PreVote(request) => {
                let is_own = self.compare_log(request).is_eq() && Some(request.term) == term.next();
                (self.role == Role::PreCandidate || self.role == Role::Follower && self.has_resigned) && is_own
            }
            Message::Vote(request) | Message::TransferVote(request) => {
                let is_own = self.compare_log(request).is_eq() && request.term == term;
                let has_kind = self.is_successor == matches!(message, Message::TransferVote(_));
                self.role == Role::Candidate && is_durable && is_own && has_kind
            }
            Message::PreVoteResponse(vote) => self.pre_votes.get(&to) == Some(&(vote.term, vote.granted)),
            Message::VoteResponse(vote) => is_durable && (!vote.granted || vote.term == term && self.vote == Some(to)),
            Message::Append(append) => leads && self.may_append(to, append),
            Message::AppendResponse(ok) => {
                let own = (self.matched.min(self.durable()), self.matched, self.pipeline);
                follows && (ok.matched.0, ok.received.0, Some(ok.pipeline)) == own
            }
            Message::AppendRefusal(refusal) => {
                follows && refusal.refused.0 > self.matched && (self.committed..=self.last()).contains(&refusal.hint.0)
            }
            Message::InstallSnapshot(chunk) if leads => {
                (self.peer(to).pipeline, self.peer(to).is_sent_snapshot) = (Some(chunk.pipeline), true);
                self.snapshot == Some(chunk.snapshot)
            }
            Message::SnapshotResponse(ok) => {
                follows && Some(ok.pipeline) == self.pipeline && self.received == Some((ok.last, ok.received))
            }
            Message::ConfirmLeadership(_) => leads,
            Message::ConfirmLeadershipResponse(response) => follows && self.confirm.take() == Some(response.round),
            Message::ReadIndex(_) => follows && has_incarnation,
            Message::ReadIndexResponse(response) => knows_commit && response.index.0 <= self.committed,
            Message::TimeoutNow(request) => {
                let is_successor = leads && self.successor.is_some_and(|(successor, _)| successor == to);
                // An offer does not wait for the acknowledgment.
                let has_log = is_successor && (self.has_leases || self.peer(to).matched == self.last());
                has_log && request.last_entry().0 == self.last()
            }
            Message::Forward(forward) => follows && has_incarnation && forward.client.node() == Some(self.id),
            Message::ForwardResponse(ok) => knows_commit && self.peer(to).forwarder == (ok.client, ok.next),
            // No node loses its log in these tests, so none recovers. There is no witness.
            _ => false,
        };
        is_valid && term == self.term
    }

    fn may_append(&mut self, to: NodeId, append: &Append<'_>) -> bool {
        let (peer, prev) = (self.peer(to), append.prev.0);
        peer.is_sent_snapshot &= peer.pipeline.replace(append.pipeline) == Some(append.pipeline);
        let mut known = peer.matched;
        let are_own = (prev + 1..).zip(Records::new(append.records).flatten()).all(|(index, record)| {
            known = known.max(index);
            self.entry(index).is_some_and(|own| own.term.0 == record.header.term && own.command == record.payload)
        });
        let has_prev = prev <= self.last() && append.prev_fingerprint.term == self.term_of(prev);
        has_prev && are_own && append.commit.0 <= self.committed.min(known)
    }
}
