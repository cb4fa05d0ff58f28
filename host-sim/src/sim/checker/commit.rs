//! Commitment (Raft section 5.4.2): when a node considers an entry committed, it is durable on a
//! quorum of the members and never replaced on any node.

use std::collections::HashMap;

use quoring_core::{Generations, Members, NodeId, NodeSet, Role, Status};
use quoring_ring::Kind;

use super::{CheckResult, DurableLog, DurableLogs, EntryDigest};

/// The committed entries, as the media show them.
#[derive(Default)]
pub(crate) struct CommitChecker {
    /// The entries from index 1 on, each with the term of the node that committed it first.
    entries: Vec<(EntryDigest, u32)>,
    /// The index of the last entry with a client's command.
    pub(crate) last_command: u64,
    /// The number of entries that were committed when only a quorum with the witness had them.
    pub(crate) with_witness: u64,
    /// The committed configurations, and the indices of their entries.
    configurations: Vec<(u64, Members)>,
    /// The same for the generations.
    generations: Vec<(u64, Generations)>,
    /// For each node, the last entry whose durable copy was compared with the committed one.
    pub(super) compared: HashMap<usize, u64>,
}

impl CommitChecker {
    /// Returns the index of the last committed entry.
    pub(crate) fn last(&self) -> u64 {
        self.entries.len() as u64
    }

    pub(super) fn get(&self, index: u64) -> Option<&EntryDigest> {
        self.entries.get(index.checked_sub(1)? as usize).map(|(entry, _)| entry)
    }

    /// Returns the members as of the committed entry `index`, if there was a cluster by then.
    pub(super) fn members_at(&self, index: u64) -> Option<Members> {
        self.configurations.iter().rfind(|(from, _)| *from <= index).map(|(_, members)| *members)
    }

    /// Returns the generations as of the committed entry `index`.
    pub(super) fn generations_at(&self, index: u64) -> Generations {
        self.generations.iter().rfind(|(from, _)| *from <= index).map_or(Generations::FIRST, |(_, all)| *all)
    }

    /// Returns the index of the newest committed configuration, and its members. Without a cluster,
    /// there are none.
    pub(crate) fn configuration(&self) -> (u64, Members) {
        self.configurations.last().copied().unwrap_or_default()
    }

    /// Whether a committed configuration has lacked this node.
    pub(crate) fn has_left_out(&self, node: NodeId) -> bool {
        self.configurations.iter().any(|(_, members)| !members.all().contains(node))
    }

    /// Returns the index of the last entry that was committed before this term.
    pub(super) fn last_before(&self, term: u32) -> u64 {
        // Leaders of later terms commit later entries, so the terms are in order.
        self.entries.partition_point(|(_, by)| *by < term) as u64
    }

    /// Checks the commit index of a node, and compares its durable entries with the committed ones.
    pub(super) fn check_status(&mut self, node: usize, status: &Status, logs: &DurableLogs) -> CheckResult {
        if self.last() < status.committed.0 {
            self.advance(node, status, logs)?;
        }
        let compared = self.compared.get(&node).copied().unwrap_or(0);
        for index in compared + 1..=status.committed.min(status.durable).0 {
            let is_same = logs[node].holds(index, self.get(index));
            require!(is_same, "considers its entry {index} committed, but another entry is committed there")?;
            self.compared.insert(node, index);
        }
        Ok(())
    }

    /// Adds the entries that a node is the first to commit.
    fn advance(&mut self, node: usize, status: &Status, logs: &DurableLogs) -> CheckResult {
        let (committed, term) = (status.committed.0, status.term.0);
        let (log, needs_witness) = find_on_quorum(committed, node, &status.members, logs)?;
        self.with_witness += if needs_witness { committed - self.last() } else { 0 };
        // The entries before it are in all logs that contain it.
        self.add_entries(log, committed, term);
        // A leader must commit earlier entries through one of its own term (Raft figure 8). With
        // two voters, it is enough that it has such an entry.
        let has_own_entry = logs[node].get(logs[node].last()).is_some_and(|entry| entry.term == term);
        let end = self.get(committed).map_or(0, |entry| entry.term);
        // A provisional no-op on a quorum commits only the entries before it.
        let next = || {
            find_on_quorum(committed + 1, node, &status.members, logs).ok().and_then(|(log, _)| log.get(committed + 1))
        };
        let is_safe = end == term
            || next().is_some_and(|next| (next.term, next.kind) == (term, Kind::NoOp))
            || status.members.electorate().len() <= 2 && has_own_entry;
        let what = format_args!("committed entry {committed} of the earlier term {end} by counting replicas");
        require!(status.role != Role::Leader || is_safe, "the leader of term {term} {what}")
    }

    /// Marks the entries of this log up to `committed` as committed in `term`.
    pub(super) fn add_entries(&mut self, log: &DurableLog, committed: u64, term: u32) {
        for (index, entry) in (self.last() + 1..=committed).map_while(|index| Some((index, log.get(index)?))) {
            if matches!(entry.kind, Kind::Command | Kind::Session | Kind::Stream) {
                self.last_command = index;
            }
            self.configurations.extend(entry.members.map(|members| (index, members)));
            if let Some(entry) = entry.generation {
                let mut generations = self.generations_at(index);
                generations.set(entry);
                self.generations.push((index, generations));
            }
            self.entries.push((*entry, term));
        }
    }

    /// Checks a write of entry `index`, which truncates the log if the entry is not the next one.
    pub(super) fn check_write(&self, log: &DurableLog, index: u64, entry: &EntryDigest) -> CheckResult {
        let replaces = self.get(index).is_some_and(|committed| log.get(index) == Some(committed) && committed != entry);
        require!(!replaces, "replaced the committed entry {index} by one of term {}", entry.term)?;
        self.check_truncation(log, index)
    }

    pub(super) fn check_truncation(&self, log: &DurableLog, index: u64) -> CheckResult {
        for place in index + 1..=log.last().min(self.last()) {
            let is_committed = log.get(place) == self.get(place);
            require!(!is_committed, "removed the committed entry {place}: the log now ends with entry {index}")?;
        }
        Ok(())
    }

    /// Checks that the command at `index` may be reported as applied. `term` is the term of the
    /// proposal, if the node knows it.
    pub(super) fn check_acknowledged(&self, index: u64, term: Option<u32>) -> CheckResult {
        let (entry, last) = (self.get(index), self.last());
        require!(entry.is_some(), "told a client that entry {index} is applied; only {last} entries are committed")?;
        let what = format_args!("its command is applied at index {index}; another entry is committed there");
        require!(term.is_none() || term == entry.map(|entry| entry.term), "told a client that {what}")
    }
}

/// Returns whether each set of voters has a majority in `seated`, or half of it there and the other
/// half in `seatless`.
pub(super) fn is_quorum_with(members: &Members, seated: NodeSet, seatless: NodeSet) -> bool {
    [members.voters, members.outgoing].into_iter().all(|voters| {
        let twice = 2 * voters.intersection(seated).len();
        twice > voters.len() || twice == voters.len() && voters.difference(seated.union(seatless)).is_empty()
    })
}

/// Returns a log whose entry `index` is durable on a quorum, and whether this quorum needs the
/// witness. Either the members at this entry count or the newest ones of the node that commits it:
/// after a joint configuration, the new voters may commit the entries before the final one.
///
/// Lost logs count, so an entry that nobody has committed can seem to be on a quorum, too. So
/// the entry that `node` itself has comes first.
fn find_on_quorum<'l>(
    index: u64,
    node: usize,
    newest: &Members,
    logs: &'l DurableLogs,
) -> Result<(&'l DurableLog, bool), String> {
    let members = |log: &DurableLog| [*newest, log.configuration_at(index).map_or(*newest, |(_, members)| members)];
    let is_quorum = |log, nodes| members(log).iter().any(|members| members.is_quorum(nodes));
    let holders = |log: &DurableLog| {
        let Some(entry) = log.get(index) else { return NodeSet::EMPTY };
        // With two voters, a recovering node acknowledges what it got since it lost its log.
        let is_pair = members(log).iter().any(|members| members.electorate().len() <= 2);
        let (holders, copies) = (logs.holders(index, entry), logs.copies(index, entry));
        let has_half = members(log).iter().any(|members| is_quorum_with(members, holders, copies.union(logs.excused)));
        if is_pair || has_half { holders.union(copies) } else { holders }
    };
    let counted = || logs.counted().map(|(_, log)| (log, holders(log)));
    let on_quorum = || counted().filter(|&(log, nodes)| is_quorum(log, nodes));
    let own = on_quorum().find(|(log, _)| log.get(index) == logs[node].get(index));
    let Some((log, nodes)) = own.or_else(|| on_quorum().next()) else {
        let most = counted().map(|(_, nodes)| nodes).max_by_key(|nodes| nodes.len()).unwrap_or_default();
        let holders = format!("of the members ({newest}) only nodes {most} hold it");
        return Err(format!("considers entry {index} committed, but {holders}"));
    };
    Ok((log, logs.witness.is_some_and(|(witness, _)| !is_quorum(log, nodes.without(witness)))))
}
