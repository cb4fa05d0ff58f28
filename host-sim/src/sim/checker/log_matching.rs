//! Log matching (Raft section 5.3): if two logs have an entry with the same index and term, they
//! are equal up to that entry. This is checked for everything that was ever durable or sent.

use std::collections::HashMap;
use std::ops::Index;

use quoring_core::{
    EntryId, Generations, LogIndex, Members, NewGeneration, NodeId, NodeSet, RequestId, Snapshot, Term,
};
use quoring_ring::{Kind, Record, Records, extend};

use super::{CheckResult, CommitChecker};
use crate::sim::node::{DurableRecord, digest, id_of};

/// The flag of a vote record that says that the node may vote.
pub(crate) const VOTER: u8 = 0x40;

/// Returns the flags of a vote record for this candidate.
pub(crate) const fn vote_for(candidate: NodeId) -> u8 {
    0x80 | candidate.get()
}

/// The identity of an entry, with a digest in place of its payload.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) struct EntryDigest {
    pub(super) term: u32,
    pub(super) kind: Kind,
    /// The request id, if the entry is a command of a session.
    pub(super) request: Option<RequestId>,
    pub(super) members: Option<Members>,
    pub(super) generation: Option<NewGeneration>,
    digest: u64,
}

impl EntryDigest {
    pub(crate) fn new(term: u32, kind: Kind, payload: &[u8]) -> Self {
        let request = RequestId::decode(payload).filter(|_| kind == Kind::Session).map(|(request, _)| request);
        let members = Members::decode(payload).filter(|_| kind == Kind::Configuration).map(|(_, members)| members);
        let generation = NewGeneration::decode(kind, payload);
        Self { term, kind, request, members, generation, digest: digest(kind as u64, payload) }
    }

    /// Returns the digest of the log up to this entry. `before` is the digest of the log before it.
    fn chain(&self, before: u64) -> u64 {
        digest(before, [self.digest, self.term.into()].map(u64::to_le_bytes).as_flattened())
    }
}

/// The durable log of a node, with its purged entries, and its snapshot.
#[derive(Clone, Debug, Default)]
pub(crate) struct DurableLog {
    /// The log begins after this entry.
    base: EntryId,
    /// The digest of the log up to there.
    before: u64,
    /// The entries, each with the digest of the log up to it.
    entries: Vec<(EntryDigest, u64)>,
    /// The highest term of all records.
    term: u32,
    /// The vote in that term, as in the flags of a vote record; 0 for none.
    vote: u8,
    /// Whether the newest vote record allows the node to vote. Otherwise it must recover first.
    pub(crate) is_voter: bool,
    /// The generation for which the board last got a seat.
    pub(super) generation: u8,
    /// The highest incarnation of all vote records.
    pub(crate) incarnation: u32,
    /// The entries up to this index were purged from the medium.
    pub(crate) start: u64,
    /// The members from each of these entries on. The first one is the end of a snapshot, if the
    /// log was reset to it.
    configurations: Vec<(u64, Members)>,
    pub(super) snapshot: Option<Snapshot>,
}

impl DurableLog {
    pub(crate) fn last(&self) -> u64 {
        self.base.index.0 + self.entries.len() as u64
    }

    /// Returns the last index of the log or the snapshot, whichever is higher.
    pub(crate) fn end(&self) -> u64 {
        self.last().max(self.covered())
    }

    /// Returns the last index that the snapshot covers.
    pub(crate) fn covered(&self) -> u64 {
        self.snapshot.map_or(0, |snapshot| snapshot.last.index.0)
    }

    pub(super) fn get(&self, index: u64) -> Option<&EntryDigest> {
        self.chained(index).map(|(entry, _)| entry)
    }

    fn chained(&self, index: u64) -> Option<&(EntryDigest, u64)> {
        self.entries.get(index.checked_sub(self.base.index.0 + 1)? as usize)
    }

    /// Returns the newest configuration up to entry `index`, and the index of its entry.
    pub(crate) fn configuration_at(&self, index: u64) -> Option<(u64, Members)> {
        self.configurations.iter().rfind(|(from, _)| *from <= index).copied()
    }

    /// Returns the generations at the end of this log.
    pub(super) fn generations(&self, commit: &CommitChecker) -> Generations {
        let mut generations = commit.generations_at(self.covered().max(self.base.index.0));
        let later = (self.covered() + 1..=self.last_after_restart()).filter_map(|index| self.get(index));
        later.filter_map(|entry| entry.generation).for_each(|entry| generations.set(entry));
        generations
    }

    /// Whether this entry is durable here, in the log or in the snapshot.
    pub(super) fn holds(&self, index: u64, entry: Option<&EntryDigest>) -> bool {
        index <= self.covered() || self.get(index) == entry
    }

    fn contains(&self, other: &Self) -> bool {
        let (own, others) = (self.chained(other.last()), other.chained(other.last()));
        self.last() >= other.end() && own.is_some() && own == others
    }

    /// Whether the log does not reach the end of its snapshot, or contradicts it.
    pub(crate) fn needs_reset(&self) -> bool {
        let covered = self.snapshot.map_or(EntryId::ZERO, |snapshot| snapshot.last);
        let is_in_log = self.get(covered.index.0).is_some_and(|entry| entry.term == covered.term.0);
        covered != self.base && !is_in_log
    }

    /// Returns the last index of a node that starts with this log.
    pub(super) fn last_after_restart(&self) -> u64 {
        if self.needs_reset() { self.covered() } else { self.last() }
    }

    pub(crate) fn members_after_restart(&self) -> Option<Members> {
        match self.snapshot {
            Some(snapshot) if self.last_after_restart() != self.last() => Some(snapshot.members),
            _ => self.configurations.last().map(|(_, members)| *members),
        }
    }

    /// Returns the highest durable term.
    pub(crate) fn term(&self) -> u32 {
        self.term.max(self.snapshot.map_or(0, |snapshot| snapshot.last.term.0))
    }

    /// Returns the vote in the highest term, as in the flags of a vote record; 0 for none.
    pub(super) fn vote(&self) -> u8 {
        if self.term == self.term() { self.vote } else { 0 }
    }

    /// Returns whether the vote in the highest term is for this node.
    pub(crate) fn has_vote_for(&self, node: usize) -> bool {
        self.vote() == vote_for(id_of(node))
    }

    /// Appends a record. Entries that do not continue the log are ignored.
    pub(super) fn append(&mut self, record: DurableRecord<'_>) {
        match record {
            DurableRecord::Vote { term, flags, incarnation } => {
                self.see_term(term);
                (self.incarnation, self.is_voter) = (self.incarnation.max(incarnation), flags & VOTER != 0);
                if term == self.term && flags & !VOTER != 0 {
                    self.vote = flags & !VOTER;
                }
            }
            DurableRecord::Entry { index, term, kind, payload } => {
                self.push(index, EntryDigest::new(term, kind, payload))
            }
            DurableRecord::Reset { index, term } => self.reset(index, term, 0),
        }
    }

    fn push(&mut self, index: u64, entry: EntryDigest) {
        self.see_term(entry.term);
        let Some(place) = index.checked_sub(self.base.index.0 + 1) else { return };
        self.entries.truncate(place as usize);
        self.entries.push((entry, entry.chain(self.chain())));
        self.configurations.retain(|(from, _)| *from < index);
        self.configurations.extend(entry.members.map(|members| (index, members)));
        self.start = self.start.min(index - 1);
    }

    /// Returns the digest of the whole log.
    fn chain(&self) -> u64 {
        self.entries.last().map_or(self.before, |(_, chain)| *chain)
    }

    fn reset(&mut self, index: u64, term: u32, before: u64) {
        self.see_term(term);
        (self.base, self.before, self.start) = (EntryId { term: Term(term), index: LogIndex(index) }, before, index);
        self.entries.clear();
        let snapshot = self.snapshot.filter(|snapshot| snapshot.last.index.0 == index);
        self.configurations = snapshot.iter().map(|snapshot| (index, snapshot.members)).collect();
    }

    fn see_term(&mut self, term: u32) {
        if term > self.term {
            (self.term, self.vote) = (term, 0);
        }
    }
}

/// The durable logs of all nodes, and digests of all logs that were ever seen.
#[derive(Default)]
pub(crate) struct DurableLogs {
    pub(crate) each: Vec<DurableLog>,
    /// The number of nodes. There can be one more log, of a second board with the id of a node.
    nodes: usize,
    /// The id in whose name that board has responded. While the first one is silent, it looks like
    /// a replacement.
    pub(super) second_board: Option<NodeId>,
    /// For each node whose medium was replaced: its log at that time, until it has recovered.
    lost_logs: Vec<Option<DurableLog>>,
    /// For each node, the logs that it lost while it was recovering. It may have reported entries
    /// of them, which half of the voters can commit.
    lost_copies: Vec<Vec<DurableLog>>,
    /// The witness, whose response is not needed if half of the voters agree.
    pub(super) excused: NodeSet,
    /// The witness, and the node whose log it acknowledges.
    pub(super) witness: Option<(NodeId, NodeId)>,
    /// The digest of the log up to the entry with this index and term.
    chains: HashMap<(u64, u32), u64>,
    /// The number of durable entries that another leader's entries replaced.
    pub(crate) replaced: u64,
}

impl Index<usize> for DurableLogs {
    type Output = DurableLog;

    fn index(&self, node: usize) -> &DurableLog {
        &self.each[node]
    }
}

impl DurableLogs {
    /// Returns `count` empty logs, of which the first `nodes` belong to nodes.
    pub(super) fn new(count: usize, nodes: usize) -> Self {
        let (lost_logs, lost_copies) = (vec![None; count], vec![Vec::new(); count]);
        Self { each: vec![DurableLog::default(); count], nodes, lost_logs, lost_copies, ..Self::default() }
    }

    /// Returns the log that the node had when its medium was replaced, until it has recovered.
    pub(crate) fn lost_log(&self, node: usize) -> Option<&DurableLog> {
        self.lost_logs[node].as_ref()
    }

    /// Returns the logs that count when entries are committed. For a node that has lost its log,
    /// this is the old log until the node has recovered.
    pub(super) fn counted(&self) -> impl Iterator<Item = (NodeId, &DurableLog)> {
        let counted = |node| self.lost_log(node).or(Some(&self[node]).filter(|log| log.is_voter));
        (0..self.nodes).filter_map(move |node| Some((id_of(node), counted(node)?)))
    }

    /// Returns the nodes whose counted logs contain this entry, and the witness if it acknowledges
    /// one of these logs.
    pub(super) fn holders(&self, index: u64, entry: &EntryDigest) -> NodeSet {
        let nodes = self.counted().filter(|(_, log)| log.get(index) == Some(entry));
        let nodes: NodeSet = nodes.map(|(node, _)| node).collect();
        self.witness.filter(|(_, leader)| nodes.contains(*leader)).map_or(nodes, |(witness, _)| nodes.with(witness))
    }

    /// Returns the nodes that have this entry on their present media, or had it before these were
    /// replaced.
    pub(super) fn copies(&self, index: u64, entry: &EntryDigest) -> NodeSet {
        let has = |log: &DurableLog| log.get(index) == Some(entry);
        let has_copy = |&node: &usize| has(&self[node]) || self.lost_copies[node].iter().any(has);
        let second_board = self.second_board.filter(|_| has(&self[self.nodes]));
        (0..self.nodes).filter(has_copy).map(id_of).chain(second_board).collect()
    }

    /// Whether the newest members in one of the logs are at most two voters.
    fn is_pair(&self) -> bool {
        let mut newest = self.each.iter().filter_map(|log| log.configuration_at(log.last()));
        newest.any(|(_, members)| members.electorate().len() <= 2)
    }

    pub(super) fn on_medium_replaced(&mut self, node: usize, log: DurableLog) {
        let before = std::mem::replace(&mut self.each[node], log);
        if before.is_voter && self.lost_log(node).is_some_and(|lost| before.generation < lost.generation) {
            // It is the log of an old board, which has never counted since its return.
            return;
        }
        // With two voters, the leader counts what a board without a seat acknowledges.
        if (before.is_voter || self.is_pair()) && self.lost_log(node).is_none_or(|lost| lost.end() <= before.end()) {
            self.lost_logs[node] = Some(before);
        } else {
            self.lost_copies[node].push(before);
        }
    }

    /// The board with the lost log is back, and still has its seat.
    pub(super) fn forget_lost_log(&mut self, node: usize) {
        self.lost_copies[node].extend(self.lost_logs[node].take());
    }

    /// The cluster that had the lost logs is gone.
    pub(super) fn forget_lost_logs(&mut self) {
        self.lost_logs.fill(None);
        self.lost_copies.fill(Vec::new());
    }

    /// Whether a vote record with these flags ends the node's recovery.
    pub(super) fn ends_recovery(&self, node: usize, flags: u8) -> bool {
        flags & VOTER != 0 && !self[node].is_voter
    }

    pub(super) fn append_vote(&mut self, node: usize, term: u32, flags: u8, incarnation: u32) {
        if self.ends_recovery(node, flags) {
            self.lost_logs[node] = None;
            self.lost_copies[node].clear();
        }
        self.each[node].append(DurableRecord::Vote { term, flags, incarnation });
    }

    /// The node's log is empty and continues after this entry.
    pub(super) fn reset(&mut self, node: usize, index: u64, term: u32) -> CheckResult {
        let before = self.chains.get(&(index, term)).copied();
        self.each[node].reset(index, term, before.unwrap_or(0));
        require!(before.is_some(), "reset its log to entry {index} of term {term}, which never existed")
    }

    /// An entry is durable. It replaces everything from its index on.
    pub(super) fn append_entry(&mut self, node: usize, index: u64, entry: EntryDigest) -> CheckResult {
        let log = &mut self.each[node];
        let (base, last) = (log.base.index.0, log.last());
        let fits = base < index && index <= last + 1;
        require!(fits, "wrote entry {index} to a log that begins after entry {base} and ends with entry {last}")?;
        self.replaced += last + 1 - index;
        log.push(index, entry);
        // A medium that was rolled back may get all missing entries before its node notices.
        self.lost_logs[node].take_if(|lost| log.is_voter && log.contains(lost));
        self.check_chain(index, entry.term, self[node].chain())
    }

    /// Checks records that were sent as the successors of entry `prev`.
    pub(super) fn check_sent(&mut self, prev: u64, prev_term: u32, records: &[u8]) -> CheckResult {
        let known = if prev == 0 { Some(0) } else { self.chains.get(&(prev, prev_term)).copied() };
        let Some(mut chain) = known else { return Ok(()) };
        for (place, record) in (prev + 1..).zip(Records::new(records)) {
            let Record { header, payload, .. } = record.map_err(|error| format!("sent an invalid record: {error}"))?;
            let index = extend(place, header.index_low);
            require!(index == place, "sent entry {index} in the place of entry {place}")?;
            chain = EntryDigest::new(header.term, header.kind, payload).chain(chain);
            self.check_chain(index, header.term, chain)?;
        }
        Ok(())
    }

    fn check_chain(&mut self, index: u64, term: u32, chain: u64) -> CheckResult {
        const WHAT: &str = "differs from another entry with this index and term, or follows a different log";
        require!(*self.chains.entry((index, term)).or_insert(chain) == chain, "entry {index} of term {term} {WHAT}")
    }
}
