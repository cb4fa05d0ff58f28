//! The status of a node.
//!
//! Its watermarks are the term, the last, durable, committed and applied index, the snapshot, and
//! the positions of its ring. They never decrease while the node runs, and keep their order. After
//! a restart they continue from what is durable.

// P4, P5

use quoring::status::{Position, Term};
use quoring::{Role, Status};

use super::{CheckResult, CommitChecker, DurableLog};

/// Checks the first status after a start against the durable log.
pub(super) fn check_start(status: &Status, log: &DurableLog) -> CheckResult {
    let (last, term, durable, durable_term) = (status.last.0, status.term.0, log.last_after_restart(), log.term());
    let what = format_args!("{durable} entries and term {durable_term} were durable");
    require!((last, term) == (durable, durable_term), "started with {last} entries in term {term}; {what}")?;
    check_watermarks(None, status, log)
}

pub(super) fn check_watermarks(before: Option<Status>, status: &Status, log: &DurableLog) -> CheckResult {
    let Status { term, last, committed, applied, durable, snapshot, start, flushed, accepted, .. } = *status;
    if let Some(before) = before {
        for (name, before, after) in [
            ("the term", before.term.0.into(), term.0.into()),
            ("the commit index", before.committed.0, committed.0),
            ("the applied index", before.applied.0, applied.0),
            ("the snapshot index", before.snapshot.0, snapshot.0),
            ("the first index", before.start.0, start.0),
        ] {
            require!(before <= after, "{name} went back from {before} to {after}")?;
        }
        check_order("the earlier flushed position", before.flushed, "the current one", flushed)?;
        check_order("the earlier accepted position", before.accepted, "the current one", accepted)?;
    }
    check_order("the flushed position", flushed, "the accepted position", accepted)?;
    let is_ordered = applied <= committed.min(durable) && committed.max(durable) <= last;
    let indices = format_args!("applied {applied}, durable {durable}, committed {committed}, last {last}");
    require!(is_ordered, "the indices are out of order: {indices}")?;
    let end = log.end();
    require!(durable.0 <= end, "considers entries up to {durable} durable; its medium holds entries up to {end}")
}

fn check_order(low_name: &str, low: Position, high_name: &str, high: Position) -> CheckResult {
    require!(!high.precedes(low), "{low_name} {} is after {high_name} {}", low.get(), high.get())
}

/// Checks that a node uses the newest configuration in its log (Raft section 6), as soon as all of
/// the log is durable.
pub(super) fn check_members(status: &Status, log: &DurableLog) -> CheckResult {
    let (used, is_durable) = (status.members, status.flushed == status.accepted && status.last.0 == log.last());
    let Some((index, members)) = log.configuration_at(log.last()).filter(|_| is_durable) else { return Ok(()) };
    require!(members == used, "uses these members: {used}; entry {index} of its log names: {members}")
}

/// Checks leader completeness (Raft section 5.4) for one node: a new leader has every entry that
/// was committed in an earlier term.
#[derive(Clone, Copy, Default)]
pub(crate) struct CompletenessChecker {
    /// The last term in which the node was leader.
    term: Term,
    /// The check of the log that it was elected with. The log must be durable up to this position
    /// of the ring first, and must contain the committed entries up to this index.
    pub(super) unchecked: Option<(Position, u64)>,
}

impl CompletenessChecker {
    pub(super) fn check(&mut self, status: &Status, log: &DurableLog, commit: &CommitChecker) -> CheckResult {
        let Status { role, term, last, accepted, flushed, .. } = *status;
        if role != Role::Leader {
            self.unchecked = None;
        } else if self.term != term {
            let needed = commit.last_before(term.0);
            *self = Self { term, unchecked: Some((accepted, needed)) };
            let what = format_args!("became leader of term {term} with {last} entries");
            require!(last.0 >= needed, "{what}, but {needed} were committed before")?;
        }
        // Entries that are accepted and not flushed may still replace durable ones.
        let due = self.unchecked.take_if(|(accepted, _)| !flushed.precedes(*accepted));
        for index in 1..=due.map_or(0, |(_, needed)| needed) {
            let has_entry = log.holds(index, commit.get(index));
            require!(has_entry, "became leader of term {term} without the committed entry {index}")?;
        }
        Ok(())
    }
}
