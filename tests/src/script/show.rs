//! How scripts show the state of a node.

use quoring_core::{LogIndex, Role};

use crate::disk::Log;
use crate::node::Node;

/// Returns the status line of a node: `1 leads term 3: 1-1..2 | 3-3, committed 2`. Entries after
/// the bar are not durable. Two dots at the beginning stand for purged entries: `1 leads term 3: ..
/// 1-2 | 3-3, committed 2, snapshot 2`.
#[must_use]
pub fn status_line(node: &Node<'_>) -> String {
    let (id, Some(running)) = (node.id, &node.running) else {
        let (log, covered) = (node.disk.log(), node.disk.snapshots().covered().index);
        let log = log_after(log, node.disk.start(), log.last());
        return format!("{} is down: {log}{}", node.id, snapshot(covered));
    };
    let status = running.raft.status();
    let (term, log) = (status.term, log_after(running.log(), status.start, status.durable));
    let role = match (status.role, status.leader) {
        (Role::Leader, _) => format!("leads term {term}"),
        (Role::Follower, Some(leader)) => format!("follows {leader} in term {term}"),
        (Role::Follower, None) => format!("follows no leader in term {term}"),
        (Role::PreCandidate, _) => format!("is a pre-candidate in term {term}"),
        (Role::Candidate, _) => format!("is a candidate in term {term}"),
        (Role::Halted, _) => format!("has halted in term {term}"),
    };
    let applied =
        if status.applied == status.committed { String::new() } else { format!(", applied {}", status.applied) };
    let snapshot = snapshot(status.snapshot);
    format!("{id} {role}: {log}, committed {}{applied}{snapshot}", status.committed)
}

fn snapshot(covered: LogIndex) -> String {
    if covered > LogIndex::ZERO { format!(", snapshot {covered}") } else { String::new() }
}

/// Returns the entries of a log by term: `1-1..3 | 4-4..5`. Entries after the bar are not durable.
#[must_use]
pub fn log_line(log: &Log, durable: LogIndex) -> String {
    log_after(log, LogIndex::ZERO, durable)
}

/// Returns the entries after `start`, with two dots for those before it.
fn log_after(log: &Log, start: LogIndex, durable: LogIndex) -> String {
    let mut runs: Vec<(u32, u64, u64, bool)> = Vec::new();
    for (index, entry) in log.iter().filter(|&(index, _)| index > start) {
        let is_durable = index <= durable;
        match runs.last_mut() {
            Some((term, _, end, same)) if *term == entry.term.0 && *same == is_durable => *end = index.0,
            _ => runs.push((entry.term.0, index.0, index.0, is_durable)),
        }
    }
    let mut parts: Vec<String> = (start > LogIndex::ZERO).then(|| "..".into()).into_iter().collect();
    for (place, &(term, first, end, is_durable)) in runs.iter().enumerate() {
        if !is_durable && (place == 0 || runs[place - 1].3) {
            parts.push("|".into());
        }
        parts.push(if first == end { format!("{term}-{first}") } else { format!("{term}-{first}..{end}") });
    }
    if parts.is_empty() { "empty log".into() } else { parts.join(" ") }
}

/// Returns the counters of refused inputs that are not zero, or `None` if all are.
pub(super) fn refusals_line(node: &Node<'_>) -> Option<String> {
    let refusals = node.refusals()?;
    // This counts events that the test did not take.
    let counted = refusals.iter().filter(|(what, count)| *what != "lost_events" && *count > 0);
    let counters: Vec<_> = counted.map(|(what, count)| format!("{} {count}", what.replace('_', " "))).collect();
    if counters.is_empty() { None } else { Some(counters.join(", ")) }
}
