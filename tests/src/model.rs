//! A reference model of a Raft server: figures 2 and 13 of the paper, with pre-vote, CheckQuorum,
//! leases and leadership transfer as in the thesis. It is slow and simple. Tests compare the core
//! with it after every step.
//!
//! The model has terms, votes, vote lockouts, logs, snapshots and majorities. It has no ring
//! buffers, encoded messages, read rounds or timers. The test tells it what the rules leave open:
//! when a deadline fires, whether a client is refused, and how many forwarded commands fit.

mod messages;

use std::collections::BTreeMap;

use quoring_core::{
    ChunkResult, ClientId, Config, Duration, EntryId, Instant, LogIndex, NodeId, NodeSet, Role, Snapshot, Status, Term,
};
use quoring_ring::Kind;

#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) struct Entry {
    pub(crate) term: Term,
    pub(crate) kind: Kind,
    pub(crate) command: Vec<u8>,
}

/// A record that the server writes to its disk.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) enum Written {
    /// currentTerm and votedFor, without and with a new incarnation.
    Vote(Term, Option<NodeId>),
    Incarnation(Term, Option<NodeId>),
    Entry(u64, Entry),
    /// A reset of the log, which continues after this entry. A durable snapshot covers it.
    Reset(EntryId),
}

/// A server as in the Raft paper.
#[derive(Default)]
pub(crate) struct Model {
    id: NodeId,
    voters: NodeSet,
    /// The minimum election timeout, and the interval between heartbeats.
    timeout: Duration,
    interval: Duration,
    has_leases: bool,

    // Persistent state.
    term: Term,
    vote: Option<NodeId>,
    /// The entry before the log: lastIncludedIndex and lastIncludedTerm of an installed snapshot.
    base: EntryId,
    log: Vec<Entry>,
    /// The newest snapshot on the disk.
    stored: Option<Snapshot>,
    /// The last purged index. The model keeps the purged entries until a snapshot is installed.
    start: LogIndex,
    durable: Vec<Written>,
    /// The records that are not durable yet, and the newest vote among all records.
    pub(crate) written: Vec<Written>,
    written_vote: (Term, Option<NodeId>),

    // Volatile state.
    role: Role,
    leader: Option<NodeId>,
    committed: u64,
    granted: NodeSet,
    /// The index up to which the log is known to equal the leader's.
    matched: u64,
    /// The newest pipeline of the leader.
    pipeline: Option<u32>,
    heard_at: Instant,
    /// The time until which this server grants no vote, because of a lease (thesis 6.4.1).
    lockout_end: Instant,
    /// Whether the leader has told this candidate to start an election (thesis 3.10).
    is_successor: bool,
    /// Whether this follower has stepped down as the leader of its term, and may announce that.
    has_resigned: bool,
    /// The newest round in which the leader wants to be confirmed, until the response is sent.
    confirm: Option<u32>,
    /// Whether the server has written a new incarnation since it started.
    has_incarnation: bool,
    /// The newest snapshot on the disk that the server knows.
    snapshot: Option<Snapshot>,
    /// The snapshot that the leader sends, and the number of bytes received.
    incoming: Option<(Snapshot, u64)>,
    /// The snapshot of the chunk that is being written, and the end of that chunk.
    chunk: Option<(Snapshot, u64)>,
    /// The response to the last chunk: lastIncludedIndex and the number of bytes received.
    received: Option<(LogIndex, u64)>,
    /// The newest response to each pre-candidate.
    pre_votes: BTreeMap<NodeId, (Term, bool)>,
    /// The pre-candidates to which this server has given way in this election, and until when it
    /// refuses all others.
    preferred: (NodeSet, Instant),

    // State of a leader.
    peers: BTreeMap<NodeId, Peer>,
    /// The successor in a leadership transfer, and when that transfer times out.
    successor: Option<(NodeId, Instant)>,
    /// The number of durable records when the leader last saw its disk work, and that time.
    flush_seen: (usize, Instant),
}

#[derive(Clone, Copy, Default)]
struct Peer {
    matched: u64,
    heard_at: Instant,
    pipeline: Option<u32>,
    /// Whether the peer gets the snapshot instead of entries.
    is_sent_snapshot: bool,
    /// Its newest forwarder, and how many of the commands of that one are in the log.
    forwarder: (ClientId, u32),
}

impl Model {
    /// Returns a server that has never run.
    pub(crate) fn new(config: &Config) -> Self {
        let Config { id, voters, election_timeout: timeout, heartbeat_interval: interval, .. } = *config;
        Self { id, voters, timeout, interval, has_leases: config.lease_drift.is_some(), ..Self::default() }
    }

    pub(crate) fn assert_status(&self, core: &Status, has_chunk: bool) {
        assert_eq!((core.role, core.term, core.leader), (self.role, self.term, self.leader), "{core:?}");
        let indices = [core.last, core.committed, core.durable, core.snapshot].map(|index| index.0);
        assert_eq!(indices, [self.last(), self.committed, self.durable(), self.covered().0], "{core:?}");
        assert_eq!(has_chunk, self.chunk.is_some(), "whether a chunk is being written: {core:?}");
    }

    /// Cuts the power. The first `kept` of the pending records are durable all the same.
    pub(crate) fn crash(&mut self, kept: usize) {
        let durable = [&self.durable, &self.written[..kept]].concat();
        let Self { id, voters, timeout, interval, has_leases, stored, start, .. } = *self;
        *self = Self { id, voters, timeout, interval, has_leases, stored, snapshot: stored, ..Self::default() };
        for written in &durable {
            match written {
                Written::Vote(term, vote) | Written::Incarnation(term, vote) => (self.term, self.vote) = (*term, *vote),
                Written::Entry(index, entry) => self.put(*index, entry.clone()),
                Written::Reset(base) => (self.base, self.log) = (*base, Vec::new()),
            }
        }
        if let Some(Snapshot { last, .. }) = stored {
            if last.term > self.term {
                (self.term, self.vote) = (last.term, None);
            }
            self.committed = last.index.0;
            if !self.has(last) {
                self.reset_to(last);
            }
        }
        (self.start, self.written_vote, self.durable) = (start, (self.term, self.vote), durable);
    }

    /// Starts the server. It does not remember a lease that it granted before, so it grants no vote
    /// for as long as the longest lease. A server without that history writes its vote first, to
    /// have it next time.
    pub(crate) fn start(&mut self, now: Instant) {
        let is_vote = |written: &Written| matches!(written, Written::Vote(..) | Written::Incarnation(..));
        if self.has_leases && self.durable.iter().any(is_vote) {
            self.lock_out(now + self.timeout);
        } else if self.has_leases {
            self.written.push(Written::Vote(self.term, self.vote));
        }
    }

    pub(crate) fn lock_out(&mut self, end: Instant) {
        self.lockout_end = self.lockout_end.max(end);
    }

    /// Makes the first `count` pending records durable.
    pub(crate) fn flush(&mut self, now: Instant, count: usize) {
        let was_durable = self.vote_is_durable();
        self.durable.extend(self.written.drain(..count));
        if !was_durable && self.vote_is_durable() && self.role == Role::Candidate {
            self.grant(now, self.id);
        }
        if self.role == Role::Leader {
            self.advance_commit();
        }
    }

    pub(crate) fn save(&mut self, snapshot: Snapshot) {
        let is_applied = snapshot.last.index.0 <= self.committed.min(self.durable()) && self.has(snapshot.last);
        assert!(is_applied, "the model would not save {snapshot:?}");
        (self.stored, self.snapshot) = (Some(snapshot), Some(snapshot));
    }

    pub(crate) fn purge(&mut self, start: LogIndex) {
        assert!(start <= self.covered(), "the log is purged up to {start}, which no snapshot covers");
        self.start = start;
    }

    /// Completes the write of a chunk. The last chunk completes the snapshot.
    pub(crate) fn store_chunk(&mut self, result: ChunkResult) {
        let whole = self.chunk.filter(|&(snapshot, end)| result == ChunkResult::Stored && end == snapshot.length);
        self.stored = whole.map(|(snapshot, _)| snapshot).or(self.stored);
    }

    /// Reports the written chunk to the server. After the last one, figure 13 applies: keep the
    /// entries after the snapshot if the log has its last entry, otherwise discard the log.
    pub(crate) fn report_chunk(&mut self, now: Instant, result: ChunkResult) {
        let Some((snapshot @ Snapshot { last, .. }, end)) = self.chunk.take() else { return };
        let received = if result == ChunkResult::Stored { end } else { 0 };
        if received < snapshot.length {
            (self.incoming, self.received) = (Some((snapshot, received)), Some((last.index, received)));
            return;
        }
        (self.incoming, self.snapshot) = (None, Some(snapshot));
        if self.has(last) {
            self.match_up_to(last.index.0);
        } else if self.role != Role::Leader {
            if self.role != Role::Follower {
                self.become_follower(now, None);
            }
            self.reset_to(last);
            self.committed = last.index.0;
            if self.leader.is_some() {
                self.match_up_to(last.index.0);
            }
        }
    }

    pub(crate) fn propose(&mut self, command: &[u8]) {
        self.append(self.last() + 1, self.term, Kind::Command, command);
    }

    /// Writes a new incarnation, once after each start, before the first request to another node.
    pub(crate) fn new_incarnation(&mut self) {
        if !std::mem::replace(&mut self.has_incarnation, true) {
            self.written.push(Written::Incarnation(self.term, self.vote));
        }
    }

    pub(crate) fn transfer(&mut self, now: Instant, to: NodeId) {
        assert!(self.role == Role::Leader && self.peers.contains_key(&to), "the model would not transfer to {to}");
        self.successor = Some((to, self.successor.map_or(now + self.timeout, |(_, deadline)| deadline)));
    }

    /// Follows the offer of a leader whose lease has run out, or whose disk lacks committed
    /// entries. The model does not know when that is due.
    pub(crate) fn follow_offer(&mut self, now: Instant, to: Option<NodeId>) {
        let may_offer = self.has_leases || self.committed > self.durable();
        let is_new = |to: &NodeId| may_offer && self.successor.is_none_or(|(successor, _)| successor != *to);
        if let Some(to) = to.filter(is_new) {
            self.transfer(now, to);
        }
    }

    /// Handles a deadline. It may also be a retry: of a candidate's request for votes, or of a
    /// follower's request to its leader. The core says so by its status, and by whether it `asks`
    /// for pre-votes. `target` is its successor, if it is still handing over.
    pub(crate) fn time_out(&mut self, now: Instant, core: &Status, asks: bool, target: Option<NodeId>) {
        match self.role {
            Role::Leader => self.leader_tick(now, target, core.role),
            Role::Follower if core.leader.is_some() => {}
            role if role == Role::Follower || asks || core.role == Role::Follower => self.election_timeout(now),
            _ => {}
        }
    }

    /// Starts an election (section 5.2), with pre-votes first (thesis 9.6). The server waits if its
    /// last vote is not durable, or if there is no later term.
    fn election_timeout(&mut self, now: Instant) {
        (self.role, self.leader, self.is_successor) = (Role::Follower, None, false);
        let is_idle = self.vote_is_durable() && self.durable() >= self.last();
        if is_idle && self.term < Term::CEILING && now >= self.lockout_end {
            (self.role, self.granted) = (Role::PreCandidate, NodeSet::EMPTY);
            self.grant(now, self.id);
        }
    }

    /// Steps down if no quorum has responded for an election timeout, or if the disk has stalled
    /// while a peer's has not. Ends a transfer that has timed out. What follows that depends on
    /// whether the lease has run out, which the core shows by its new `role`.
    fn leader_tick(&mut self, now: Instant, target: Option<NodeId>, role: Role) {
        if self.durable.len() != self.flush_seen.0 || self.written.is_empty() {
            self.flush_seen = (self.durable.len(), now);
        }
        let heard = self.peers.iter().filter(|(_, peer)| now - peer.heard_at <= self.timeout).map(|(id, _)| *id);
        let heard = heard.collect::<NodeSet>().with(self.id);
        let is_slower = self.peers.values().any(|peer| peer.matched > self.durable());
        if now - self.flush_seen.1 > self.timeout.max(Config::LONGEST_ERASE) && is_slower || !self.is_quorum(heard) {
            return self.step_down(now);
        }
        // Responses may be too late to restore an expired lease. The model has no rounds to tell.
        let has_lapsed = self.has_leases && now >= self.lockout_end + self.interval;
        if has_lapsed && role == Role::Follower {
            return self.step_down(now);
        }
        // A tick that offers the output to another node does not check the deadline.
        if target.is_some() && target != self.successor.map(|(successor, _)| successor) {
            return;
        }
        // A transfer may first wait for the end of a lease.
        let delay = if self.has_leases && target.is_some() { self.timeout } else { Duration::ZERO };
        let has_failed = self.successor.take_if(|(_, deadline)| now >= *deadline + delay).is_some();
        // Without a new term, this server would get no lease any more.
        if has_failed && self.has_leases && self.vote_is_durable() {
            self.step_down(now);
            if role != Role::Follower {
                self.become_candidate(true);
            }
        }
    }

    fn step_down(&mut self, now: Instant) {
        self.become_follower(now, None);
        self.has_resigned = now >= self.lockout_end;
    }

    /// Sections 5.3 and 5.4.2: a majority of matchIndex >= N, and entry N is of currentTerm.
    fn advance_commit(&mut self) {
        let mut held: Vec<u64> = self.peers.values().map(|peer| peer.matched).chain([self.durable()]).collect();
        held.sort_unstable();
        let by_quorum = held[(held.len() - 1) / 2];
        if by_quorum > self.committed && self.term_of(by_quorum) == self.term {
            self.committed = by_quorum;
        }
    }

    fn grant(&mut self, now: Instant, from: NodeId) {
        self.granted.insert(from);
        let has_won = self.granted.contains(self.id) && self.is_quorum(self.granted);
        if has_won && self.role == Role::PreCandidate {
            self.become_candidate(false);
        } else if has_won && self.role == Role::Candidate {
            (self.role, self.leader, self.is_successor) = (Role::Leader, Some(self.id), false);
            self.preferred = Default::default();
            let peer = Peer { heard_at: now, ..Peer::default() };
            self.peers = self.voters.without(self.id).iter().map(|id| (id, peer)).collect();
            (self.successor, self.flush_seen) = (None, (self.durable.len(), now));
            self.append(self.last() + 1, self.term, Kind::NoOp, &[]);
        }
    }

    /// Starts an election. Voters grant it to a successor although they hear a leader.
    fn become_candidate(&mut self, is_successor: bool) {
        let Some(term) = self.term.next() else { return };
        (self.term, self.vote, self.granted) = (term, Some(self.id), NodeSet::EMPTY);
        (self.role, self.leader, self.is_successor) = (Role::Candidate, None, is_successor);
        self.preferred = Default::default();
        self.write_vote();
    }

    fn become_follower(&mut self, now: Instant, leader: Option<NodeId>) {
        (self.role, self.leader, self.matched, self.heard_at) = (Role::Follower, leader, 0, now);
        if leader.is_some() {
            self.preferred = Default::default();
        }
        (self.received, self.pipeline, self.confirm, self.is_successor) = (None, None, None, false);
        self.has_resigned = false;
    }

    /// Notes that the log equals the leader's up to `index`, and that this part is committed.
    fn match_up_to(&mut self, index: u64) {
        (self.matched, self.committed) = (self.matched.max(index), self.committed.max(index));
    }

    fn append(&mut self, index: u64, term: Term, kind: Kind, command: &[u8]) {
        let entry = Entry { term, kind, command: command.to_vec() };
        self.written.push(Written::Entry(index, entry.clone()));
        self.put(index, entry);
    }

    /// Replaces the entries from `index` on.
    fn put(&mut self, index: u64, entry: Entry) {
        self.log.splice((index - self.base.index.0 - 1) as usize.., [entry]);
    }

    fn reset_to(&mut self, base: EntryId) {
        (self.base, self.start, self.log) = (base, base.index, Vec::new());
        self.written.push(Written::Reset(base));
    }

    fn write_vote(&mut self) {
        if self.written_vote != (self.term, self.vote) {
            self.written_vote = (self.term, self.vote);
            self.written.push(Written::Vote(self.term, self.vote));
        }
    }

    /// Whether term and vote are durable, so that messages may depend on them.
    fn vote_is_durable(&self) -> bool {
        self.written_vote == (self.term, self.vote) && !self.written.iter().any(|it| matches!(it, Written::Vote(..)))
    }

    /// Returns the index up to which all entries are durable.
    fn durable(&self) -> u64 {
        // The snapshot to which the log was reset is durable itself.
        let newest = self.written.iter().rev().take_while(|written| !matches!(written, Written::Reset(_)));
        let pending = newest.filter_map(|written| if let Written::Entry(at, _) = written { Some(at) } else { None });
        pending.fold(self.last(), |last, at| last.min(at - 1))
    }

    fn covered(&self) -> LogIndex {
        self.snapshot.map_or(LogIndex::ZERO, |snapshot| snapshot.last.index)
    }

    fn is_quorum(&self, nodes: NodeSet) -> bool {
        nodes.len() * 2 > self.voters.len()
    }

    fn last(&self) -> u64 {
        self.base.index.0 + self.log.len() as u64
    }

    fn entry(&self, index: u64) -> Option<&Entry> {
        self.log.get(index.checked_sub(self.base.index.0 + 1)? as usize)
    }

    /// Returns the term of an entry, or 0 if the log does not have it.
    fn term_of(&self, index: u64) -> Term {
        let without_entry = if index == self.base.index.0 { self.base.term } else { Term::ZERO };
        self.entry(index).map_or(without_entry, |entry| entry.term)
    }

    fn has(&self, entry: EntryId) -> bool {
        self.term_of(entry.index.0) == entry.term
    }
}
