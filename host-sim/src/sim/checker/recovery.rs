//! Recovery: after a power loss, a store finds everything that it had acknowledged, in order. It
//! may also find some records of the batch that was being written, and the snapshot that was being
//! finished, and nothing else.

// D2, D3, S3

use quoring_core::{NodeSet, Snapshot};
use quoring_ring::Records;

use super::{CheckResult, CommitChecker, DurableLog, DurableLogs};
use crate::sim::node::{DurableRecord, PendingWrite, ReplayResult, ReplayedState, describe_vote, id_of};

/// The number of durable records of a batch, and whether a snapshot was finished.
type Written = (usize, bool);

/// Finds out how much of the last write the medium contains.
pub(super) fn match_write(log: &DurableLog, found: &ReplayedState, pending: &PendingWrite) -> Result<Written, String> {
    let Err(difference) = compare(log, found) else { return Ok((0, false)) };
    if pending.snapshot.is_some() && compare(&with_snapshot(log, pending.snapshot), found).is_ok() {
        return Ok((0, true));
    }
    let mut log = log.clone();
    for (count, record) in (1..).zip(Records::new(&pending.batch).map_while(Result::ok)) {
        log.append(DurableRecord::of(&record, log.last()));
        if compare(&log, found).is_ok() {
            return Ok((count, false));
        }
    }
    Err(difference)
}

fn with_snapshot(log: &DurableLog, snapshot: Option<Snapshot>) -> DurableLog {
    let mut log = log.clone();
    log.snapshot = snapshot;
    log
}

/// Compares the replayed state with this log. More of the log may have been purged.
pub(super) fn compare(log: &DurableLog, found: &ReplayedState) -> CheckResult {
    let (last, end) = (log.last(), found.start + found.entries.len() as u64);
    require!(last == end, "the log ends with entry {last}; recovery found a log that ends with entry {end}")?;
    let (start, covered, after) = (log.start, log.covered(), found.start);
    let durable = format_args!("the log begins after entry {start} and a snapshot ends at entry {covered}");
    require!((start..=start.max(covered)).contains(&after), "{durable}; recovery found a log after entry {after}")?;
    for (index, entry) in (after + 1..).zip(&found.entries) {
        require!(log.get(index) == Some(entry), "recovery found an entry {index} that differs from the written one")?;
    }
    let [durable, vote] = [(log.term(), log.vote()), (found.term, found.vote)]
        .map(|(term, vote)| format!("term {term} and {}", describe_vote(vote)));
    require!((log.term(), log.vote()) == (found.term, found.vote), "{durable} were durable; recovery found {vote}")?;
    let [durable, role] = [log.is_voter, found.is_voter].map(|votes| if votes { "a voter" } else { "recovering" });
    require!(durable == role, "the node is {durable}; recovery found that it is {role}")?;
    // A recovering node continues above the incarnations that it finds in client ids.
    let (newest, incarnation) = (log.incarnation, found.incarnation);
    let is_newest = incarnation == newest || incarnation > newest && !found.is_voter;
    require!(is_newest, "the newest incarnation is {newest}; recovery found {incarnation}")?;
    let (newest, snapshot) = (log.snapshot, found.snapshot);
    require!(newest == snapshot, "the newest snapshot is {newest:?}; recovery found {snapshot:?}")
}

/// Checks a node that has recovered after the loss of its log. It must have all committed entries
/// that it had acknowledged as a voter, unless a quorum without it has them, and must not be able
/// to vote twice in a term.
pub(super) fn check_rejoin(logs: &DurableLogs, node: usize, voted: (u32, u8), commit: &CommitChecker) -> CheckResult {
    let ((term, vote), own, Some(lost)) = (voted, id_of(node), logs.lost_log(node)) else { return Ok(()) };
    for index in 1..=commit.last().min(lost.end()) {
        let entry = commit.get(index);
        if lost.holds(index, entry) && !logs[node].holds(index, entry) {
            let others = entry.map_or(NodeSet::EMPTY, |entry| logs.holders(index, entry).without(own));
            let is_safe_without_it =
                commit.members_at(index).is_some_and(|all| !all.electorate().contains(own) || all.is_quorum(others));
            require!(is_safe_without_it, "recovered without the committed entry {index}, which it had acknowledged")?;
        }
    }
    let (may_vote_again, first) = (lost.term() == term && lost.vote() != 0 && vote == 0, lost.vote() & 31);
    require!(!may_vote_again, "recovered, and may vote again in term {term}, in which it voted for node {first}")
}

/// The effect of flipped bits on a medium.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Corruption {
    /// None: the bits were not in use.
    Harmless,
    /// The node continues from its older snapshot. No store can detect that, and it is harmless if
    /// the log still has all entries after it.
    FellBack,
    /// The node refuses to start.
    Detected,
    /// The node would start without entries that it had acknowledged.
    Undetected,
    /// The node finds a log without the right to vote, and recovers from the others.
    NeedsRecovery,
}

impl DurableLog {
    /// Bits have flipped on the medium with this log, which now contains `found`. Returns the
    /// effect.
    pub(crate) fn on_bit_rot(&mut self, found: &ReplayResult) -> Corruption {
        let Ok(found) = found else { return Corruption::Detected };
        let older = with_snapshot(self, found.snapshot);
        if compare(self, found).is_ok() {
            Corruption::Harmless
        } else if !found.is_voter {
            Corruption::NeedsRecovery
        } else if (found.start..=self.covered()).contains(&older.covered()) && compare(&older, found).is_ok() {
            *self = older;
            Corruption::FellBack
        } else {
            Corruption::Undetected
        }
    }
}
