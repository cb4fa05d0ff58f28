//! The test oracle: the safety properties of Raft and of Quoring, checked after every step of a
//! test, whatever the network, the disks and the clocks did. A violation is a panic.

use std::collections::{BTreeMap, BTreeSet};

use quoring_core::wire::{Append, Message};
use quoring_core::{
    ClientId, EntryId, ForwarderStatus, Generations, Instant, LogIndex, Members, NodeSet, Role, Status, Term,
};
use quoring_ring::Records;
use rustc_hash::FxHashMap;

use crate::disk::Disk;
use crate::log::{AppState, Log};
use crate::node::Node;
use crate::{Id, InFlight, node};

type Nodes = BTreeMap<Id, Node>;

/// The checks, with everything that they must remember.
#[derive(Default)]
pub struct Oracle {
    /// The commit index before the first commit in each term.
    committed_before: BTreeMap<Term, LogIndex>,
    /// The voters of the new cluster.
    voters: NodeSet,
    /// Log matching: the hash of the log up to each entry.
    chains: FxHashMap<EntryId, u64>,
    /// State machine safety: the entries that were committed on any node.
    committed: Log,
    /// The generations after these entries.
    generations: Generations,
    /// Election safety: the leader of each term, with its log when it last led.
    pub leaders: BTreeMap<Term, (Id, Log)>,
    /// The commands that each forwarder sent, by client and number: a hash, and whether the next
    /// command belongs to the same batch.
    pub submitted: FxHashMap<(ClientId, u32), (u64, bool)>,
    /// The previous status of each running node.
    seen: BTreeMap<Id, Status>,
    /// The beginning of each node's log, and the last entry that its newest snapshot covers.
    disks: BTreeMap<Id, (LogIndex, LogIndex)>,
    /// The nodes that run on an old board, until it gives up its seat or has caught up.
    /// Such a board does not count.
    pub old_boards: BTreeSet<Id>,
    /// The nodes that have ever got a board with a log in place of another one, each with the last
    /// entry that the other one may have responded to.
    exchanged: BTreeMap<Id, LogIndex>,
}

impl Oracle {
    /// Returns the oracle of a new cluster whose logs begin after `base`.
    pub fn new(voters: NodeSet, base: EntryId) -> Self {
        Self { voters, committed: Log::after(AppState { after: base, chain: 0 }), ..Self::default() }
    }

    /// Returns the index of the last entry that is committed on any node.
    pub fn committed(&self) -> LogIndex {
        self.committed.last()
    }

    /// Lets a node start with another disk, whose snapshot may be older.
    pub fn change_disk(&mut self, id: Id, disk: &Disk) {
        self.disks.remove(&id);
        if disk.hard_state().is_voter {
            let last = self.leaders.values().next_back().map(|(_, log)| log.last());
            self.exchanged.insert(id, last.unwrap_or_default());
        }
        // Half of the voters may have committed entries without this board, and a generation that
        // is not committed yet may take its seat.
        self.old_boards.insert(id);
    }

    /// Returns whether a board has all that is committed, or may be with late responses of the
    /// board before it.
    fn has_caught_up(&self, id: Id, disk: &Disk) -> bool {
        self.exchanged.get(&id).is_none_or(|&last| last <= self.committed())
            && self.is_durable(disk, &self.committed, self.committed())
            && self.has_present_generation(id, disk)
    }

    fn has_present_generation(&self, id: Id, disk: &Disk) -> bool {
        let generation = disk.generations().newest().of(node(id));
        // Old firmware stores a generation without taking its seat.
        let has_taken_seat = generation == 0 || disk.hard_state().incarnation >= 0xC000_0000;
        has_taken_seat && generation == self.generations.of(node(id))
    }

    /// Returns the newest committed members.
    pub fn members(&self) -> Members {
        self.committed.members().unwrap_or(Members::voters(self.voters))
    }

    /// Checks a node after a step. If its status has changed, checks the disks of all nodes, too.
    pub fn check_node(&mut self, id: Id, nodes: &Nodes) {
        let node @ Node { disk, .. } = &nodes[&id];
        self.check_disk(id, disk);
        if self.old_boards.contains(&id) && (!disk.hard_state().is_voter || self.has_caught_up(id, disk)) {
            self.old_boards.remove(&id);
        }
        let Some(running) = &node.running else {
            self.seen.remove(&id);
            return;
        };
        running.raft().assert_invariants();
        let (status, log, covered) = (node.status(), &running.log, disk.covered());
        let check = |holds: bool, what: &str| assert!(holds, "{what}: {status:?}");
        let contradicts = disk.log.get(covered.index).is_some_and(|entry| entry.state.after != covered);
        let may_purge = running.raft().purgeable() >= covered.index;
        check(!contradicts || !may_purge, "the entry that contradicts the snapshot may be purged before the reset");
        let is_reset = running.pending.is_empty() && disk.log.start() == covered.index && !node.has_chunk();
        check(!is_reset || may_purge, "entries stay on the disk although the log was reset after them");
        let before = self.seen.insert(id, status);
        if before == Some(status) {
            return;
        }
        self.check_log_matching(log);
        before.inspect(|before| check_monotonic(before, &status));
        check(log.members().is_none_or(|newest| newest == status.members), "the members are not those of the log");
        let Status { committed, durable, snapshot, .. } = status;
        // A leader may commit again what was committed before its restart.
        let is_restored = committed == disk.committed && committed <= self.committed();
        let may_apply = committed.min(durable).max(snapshot);
        check(status.applied <= may_apply, "applied entries are not committed and durable (P5), nor restored (S4)");
        // The disk may hold a snapshot that contradicts the log and that the core does not know.
        let is_in_log = node.has_chunk() && self.state(&disk.log, durable) == self.state(log, durable);
        check(self.is_durable(disk, log, durable) || is_in_log, "the disk lacks entries that the core calls durable");
        let knows_snapshot = snapshot == covered.index || snapshot < covered.index && node.has_chunk();
        check(knows_snapshot, "the core does not know the newest snapshot on the disk");
        while self.committed() < committed {
            let before = self.committed();
            self.committed_before.entry(status.term).or_insert(before);
            let entry = *log.get(self.committed().next()).expect("the log lacks a committed entry");
            self.committed.entries.push(entry);
            if let Some(entry) = entry.generation {
                self.generations.set(entry);
                self.old_boards.insert(entry.node.get());
            }
        }
        let agrees = self.state(log, committed) == self.state(&self.committed, committed);
        check(agrees, "other nodes have committed a different entry (state machine safety)");
        self.check_quorum_durability(nodes);
        if status.role == Role::Leader {
            let commits = before.is_some_and(|before| before.role == Role::Leader && before.committed < committed);
            // With two voters, it is enough that the leader has an entry of its term.
            let last = if status.members.electorate().len() <= 2 { durable } else { committed };
            // A provisional no-op on a quorum commits only the entries before it.
            let next = committed.next();
            let lacks = |disk: &Disk| disk.hard_state().is_voter && !self.is_durable(disk, log, next);
            let lacking = nodes.values().filter(|each| lacks(&each.disk));
            let holding = status.members.electorate().difference(lacking.map(|each| crate::node(each.id)).collect());
            let is_own = self.term(log, last) == Some(status.term)
                || self.term(log, next) == Some(status.term) && status.members.is_quorum(holding);
            check(
                !commits || is_own || is_restored,
                "an entry of an earlier term is committed by counting replicas (L5)",
            );
            self.check_leader(id, status.term, log);
        }
    }

    /// Checks that the snapshot of a disk is the state of the committed log, and that it covers
    /// everything that was purged. Neither goes back, also across power cuts.
    fn check_disk(&mut self, id: Id, disk: &Disk) {
        let now @ (start, covered) = (disk.start(), disk.covered().index);
        assert!(start <= covered, "node {id} has purged up to {start}, but its snapshot ends at {covered} (S3)");
        let before = self.disks.insert(id, now).unwrap_or_default();
        assert!(before.0 <= start && before.1 <= covered, "node {id}: log or snapshot went back: {before:?} {now:?}");
        if let Some((snapshot, bytes)) = disk.snapshot.as_ref().filter(|_| before != now) {
            let state = AppState::restore(bytes).filter(|state| state.after == snapshot.last);
            self.check_applied(state.expect("the bytes of a snapshot do not match its description"));
        }
    }

    fn check_log_matching(&mut self, log: &Log) {
        let (mut streams, is_whole) = (BTreeMap::new(), log.start() == self.committed.start());
        for entry in &log.entries {
            let AppState { after, chain } = entry.state;
            assert_eq!(
                *self.chains.entry(after).or_insert(chain),
                chain,
                "two logs differ up to {after:?} (log matching)"
            );
            let Some((client, number, digest)) = entry.forwarded else { continue };
            let expected = streams.insert(client, number.wrapping_add(1)).unwrap_or(if is_whole { 0 } else { number });
            assert_eq!(number, expected, "{after:?}: stream {client} has a gap or a duplicate (C1)");
            let submitted = self.submitted.get(&(client, number)).map(|submitted| submitted.0);
            assert_eq!(submitted, Some(digest), "{after:?}: client {client} did not send this command");
        }
    }

    fn check_leader(&mut self, id: Id, term: Term, log: &Log) {
        if let Some((leader, before)) = self.leaders.insert(term, (id, log.clone())) {
            assert_eq!(leader, id, "term {term} has two leaders (election safety)");
            assert_eq!(
                log.state(before.last()),
                Some(before.end()),
                "the leader of term {term} has overwritten an entry"
            );
        } else {
            // Late votes can elect a leader after a later term has committed entries.
            let later = self.committed_before.iter().find(|(other, _)| **other > term);
            let needed = later.map_or(self.committed(), |(_, index)| *index);
            let is_complete = self.state(log, needed) == self.committed.state(needed);
            assert!(is_complete, "the leader of term {term} lacks a committed entry (leader completeness)");
        }
        let last = log.entries.last().and_then(|entry| entry.forwarded);
        let is_half = last.is_some_and(|(client, number, _)| self.submitted[&(client, number)].1);
        assert!(!is_half, "the leader of term {term} has appended only part of a batch (C4)");
    }

    /// Checks that a quorum holds every committed entry durably, in its log or in a snapshot. Nodes
    /// that are recovering do not vote, so they cannot elect a leader without the entry.
    pub fn check_quorum_durability(&self, nodes: &Nodes) {
        let (last, members) = (self.committed(), self.members());
        let lacks = |disk: &Disk| disk.hard_state().is_voter && !self.is_durable(disk, &self.committed, last);
        let counted = nodes.values().filter(|each| !self.old_boards.contains(&each.id));
        let lacking: NodeSet = counted.filter(|each| lacks(&each.disk)).map(|each| node(each.id)).collect();
        let holding = members.electorate().difference(lacking);
        // A leader whose log ends a change of voters no longer asks the outgoing ones.
        let ended = Some(Members { outgoing: NodeSet::EMPTY, ..members });
        let is_ending = || self.leaders.values().any(|(_, log)| log.members() == ended);
        let is_held = members.is_quorum(holding) || holding.is_quorum_of(members.voters) && is_ending();
        assert!(is_held, "entry {last} is committed, but nodes {lacking} lack it; {members}");
    }

    /// Checks a state that an application has reached by an entry or a snapshot.
    pub fn check_applied(&self, state: AppState) {
        let committed = self.committed.state(state.after.index);
        assert_eq!(Some(state), committed, "the state of an application is not that of the committed log (S4)");
    }

    /// Checks a read that began when everything up to `committed` was committed, and that sees
    /// everything up to `index`.
    pub fn check_read(&self, node: &Node, committed: LogIndex, index: LogIndex) {
        let status @ Status { id, .. } = node.status();
        assert!(
            committed <= index,
            "node {id}: stale read at {index}: {committed} was committed before it began (C12)"
        );
        assert!(index <= self.committed(), "node {id}: read at {index}, which is not committed");
        let knows_commit = !node.is_leader() || self.term(&node.running().log, status.committed) == Some(status.term);
        assert!(knows_commit, "a leader reads before it has committed an entry of its term (section 8): {status:?}");
    }

    /// Checks that the commands that a forwarder calls accepted are in the log of the leader.
    pub fn check_forwarded(&self, term: Term, forwarder: &ForwarderStatus) {
        let (_, log) = self.leaders.get(&term).expect("commands are accepted without a leader");
        let last = log.entries.iter().filter_map(|entry| entry.forwarded).rfind(|found| found.0 == forwarder.client);
        // The forwarder may also have sent commands of sessions, which have numbers of their own.
        // Then there is nothing to compare.
        let is_correct = last.is_none_or(|(_, last, _)| forwarder.accepted.wrapping_sub(last) as i32 <= 1);
        assert!(is_correct || log.start() > self.committed.start(), "{forwarder:?}, but the leader has only {last:?}");
    }

    /// Checks that a message says nothing that is wrong or not durable yet.
    pub fn check_message(&self, sent: &InFlight, term: Term, message: &Message<'_>, nodes: &Nodes) {
        let check = |holds: bool, what: &str| assert!(holds, "{what}: {sent}");
        let log_of_leader = |id: Id| match self.leaders.get(&term) {
            Some((leader, log)) if *leader == id => log,
            _ => panic!("node {id} does not lead: {sent}"),
        };
        let sender = &nodes[&sent.from];
        let hard = sender.disk.hard_state();
        // Otherwise the next incarnation could have the same number.
        let check_incarnation =
            |sent: u32| check(hard.incarnation.wrapping_sub(sent) as i32 >= 0, "the incarnation is not durable (R15)");
        let is_pre_vote = matches!(message, Message::PreVote(_) | Message::PreVoteResponse(_));
        check(is_pre_vote || hard.term == term, "the term is not durable");
        match message {
            Message::Vote(request) | Message::TransferVote(request) => {
                check((request.term, hard.vote) == (term, Some(node(sent.from))), "the own vote is not durable (E3)");
            }
            Message::VoteResponse(response) if response.granted => {
                check((response.term, hard.vote) == (term, Some(node(sent.to))), "the vote is not durable (E2)");
            }
            Message::Append(append) => self.check_append(sent, append, log_of_leader(sent.from), nodes),
            Message::AppendResponse(response) => {
                let log = log_of_leader(sent.to);
                check(
                    self.is_durable(&sender.disk, log, response.matched),
                    "acknowledged entries are not durable (L4)",
                );
                let [own, leaders] = [&sender.running().log, log].map(|log| self.state(log, response.received));
                check(own == leaders && own.is_some(), "the received entries are not those of the leader");
            }
            Message::InstallSnapshot(chunk) => {
                log_of_leader(sent.from);
                let bytes = sender.disk.read_snapshot(&chunk.snapshot);
                let is_part = bytes.is_some_and(|bytes| bytes[chunk.offset as usize..].starts_with(chunk.data));
                check(is_part, "the chunk is no part of a durable snapshot");
                check(chunk.snapshot.last.index <= self.committed(), "the snapshot is not committed");
            }
            Message::ReadIndex(read) => check_incarnation(read.incarnation),
            Message::Forward(forward) => {
                check(forward.client.node() == Some(node(sent.from)), "the client belongs to another node (C10)");
                check_incarnation(forward.client.incarnation());
            }
            Message::ReadIndexResponse(response) => {
                log_of_leader(sent.from);
                check(response.index <= self.committed(), "the read index is not committed");
            }
            Message::ConfirmLeadership(_) | Message::TimeoutNow(_) | Message::ForwardResponse(_) => {
                _ = log_of_leader(sent.from)
            }
            Message::SnapshotResponse(_) | Message::ConfirmLeadershipResponse(_) => _ = log_of_leader(sent.to),
            _ => {}
        }
    }

    /// Checks that an append has entries of the leader's log only, and a commit index up to which
    /// entries are committed and the peer holds them.
    fn check_append(&self, message: &InFlight, append: &Append<'_>, log: &Log, nodes: &Nodes) {
        let check = |holds: bool, what: &str| assert!(holds, "{what}: {message}");
        let mut last = append.prev;
        check(self.term(log, last).unwrap_or_default() == append.prev_fingerprint.term, "the previous term is wrong");
        for record in Records::new(append.records) {
            let header = record.expect("the message has part of a record").header;
            last = last.next();
            let is_own = (self.term(log, last), last.0 as u32) == (Some(Term(header.term)), header.index_low);
            check(is_own, "the leader's log has another entry");
        }
        check(append.commit <= self.committed(), "the commit index is too high");
        // A peer that has not recovered, or not as far as the leader knows, may commit what it has
        // received.
        let (peer, seen) = (&nodes[&message.to], nodes[&message.from].raft().peer_status(Instant(0), node(message.to)));
        let recovers = peer.is_running() && peer.status().is_recovering || seen.is_some_and(|seen| seen.is_recovering);
        let is_in_message = last > append.prev && append.commit <= last;
        let has_entries = is_in_message || self.is_durable(&peer.disk, log, append.commit);
        // The leader may also take the board for another one with its id.
        let has_new_generation = nodes[&message.from].raft().generations().of(node(message.to)) > 0;
        let is_replaced = has_new_generation || self.exchanged.contains_key(&message.to);
        check(recovers || is_replaced || has_entries, "the peer lacks entries that it is told to commit (L6)");
    }

    /// Whether a node that starts from this disk has the entries of `log` up to `index`.
    fn is_durable(&self, disk: &Disk, log: &Log, index: LogIndex) -> bool {
        let held =
            if index <= disk.covered().index { self.state(&self.committed, index) } else { disk.log.state(index) };
        held.is_some() && held == self.state(log, index)
    }

    /// Returns the state of a log at `index`. Everything before the log is committed, and nothing
    /// is known about entries before the cluster began.
    fn state(&self, log: &Log, index: LogIndex) -> Option<AppState> {
        let first = self.committed.start();
        if index < log.start().max(first) { self.committed.state(index.max(first)) } else { log.state(index) }
    }

    fn term(&self, log: &Log, index: LogIndex) -> Option<Term> {
        self.state(log, index).filter(|state| state.after.index == index).map(|state| state.after.term)
    }
}

/// Checks that terms and indices did not go back. Only `last` and `durable` may, when the log is
/// truncated.
fn check_monotonic(old: &Status, new: &Status) {
    let positions = [(old.accepted, new.accepted), (old.flushed, new.flushed), (new.flushed, new.accepted)];
    assert!(positions.iter().all(|(first, next)| !next.precedes(*first)), "positions out of order: {old:?} {new:?}");
    let indices = |status: &Status| [status.committed, status.applied, status.snapshot, status.start];
    let grows = old.term <= new.term && indices(old).into_iter().zip(indices(new)).all(|(old, new)| old <= new);
    assert!(grows, "the term or an index went back: {old:?} {new:?}");
}
