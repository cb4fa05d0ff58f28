//! Snapshots: they cover only committed entries and name the members as of the last one. A newer
//! one is never replaced by an older one, and the log is purged only as far as a snapshot covers
//! it.

// S2, S3

use quoring_core::{Snapshot, Status};

use super::{CheckResult, CommitChecker, DurableLog};

/// Checks a snapshot that the node wants to make its newest.
pub(super) fn check_new(log: &DurableLog, snapshot: &Snapshot, commit: &CommitChecker) -> CheckResult {
    let (last, named) = (snapshot.last.index.0, snapshot.members);
    let Some(entry) = commit.get(last) else {
        return Err(format!("its snapshot covers entry {last}; only entries up to {} are committed", commit.last()));
    };
    let is_committed = entry.term == snapshot.last.term.0;
    require!(is_committed, "its snapshot ends with an entry {last} that differs from the committed one")?;
    let members = commit.members_at(last).unwrap_or(named);
    require!(members == named, "its snapshot up to entry {last} names these members: {named}; right are: {members}")?;
    require!(last > log.covered(), "a snapshot up to entry {last} replaces one up to entry {}", log.covered())
}

/// Checks that the snapshot that the node considers durable is.
pub(super) fn check_status(log: &DurableLog, status: &Status) -> CheckResult {
    let (last, end) = (status.snapshot.0, log.covered());
    require!(last <= end, "considers a snapshot up to entry {last} durable; the newest durable one ends at entry {end}")
}

pub(super) fn check_purge(log: &DurableLog, start: u64) -> CheckResult {
    require!(start >= log.start, "entries after {start} are back, although entries up to {} were purged", log.start)?;
    check_covered(log, start, "purged its log up to")
}

/// Checks that the log may begin after entry `index`.
pub(super) fn check_covered(log: &DurableLog, index: u64, what: &str) -> CheckResult {
    let covered = log.covered();
    require!(index <= log.start.max(covered), "{what} entry {index}; its newest snapshot ends at entry {covered}")
}
