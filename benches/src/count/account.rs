//! Where the instructions of a command go, by part of Quoring. Inlined code counts for the file in
//! which it is written, and that of the standard library for the function that contains it.

use std::collections::BTreeSet;

use quoring_results::{figure, row};

use crate::callgrind::Counts;

/// The purpose of each source file. The first path that matches counts.
const PARTS: [(&str, &str); 37] = [
    ("ring/src/checksum", "checksums of records and messages"),
    ("sse42.rs", "checksums of records and messages"),
    ("core/src/wire/", "messages: encoding and decoding"),
    ("core/src/base/bytes.rs", "messages: encoding and decoding"),
    ("ring/src/arena.rs", "ring: copying bytes in and out"),
    ("ring/src/writer", "ring: appending and committing"),
    ("ring/src/record.rs", "ring: record headers"),
    ("ring/src/", "ring: reading and publishing positions"),
    ("core/src/raft/clients/propose.rs", "leader: accepting commands"),
    ("core/src/raft/replication/responses.rs", "leader: responses and the commit rule"),
    ("core/src/raft/replication/commit.rs", "leader: responses and the commit rule"),
    ("core/src/raft/replication/quorum.rs", "leader: responses and the commit rule"),
    ("core/src/raft/transmit.rs", "choosing what to send"),
    ("core/src/raft/replication/send.rs", "choosing what to send"),
    ("core/src/raft/replication/progress.rs", "choosing what to send"),
    ("core/src/raft/replication/follow", "follower: checking and appending entries"),
    ("core/src/raft/replication/append.rs", "follower: checking and appending entries"),
    ("core/src/raft/replication/acknowledge.rs", "follower: checking and appending entries"),
    ("core/src/raft/", "other rules: store, timers, snapshots"),
    ("core/src/log/term_cache.rs", "terms of log entries"),
    ("core/src/raft.rs", "dispatching inputs"),
    ("core/src/", "indices, node sets, quorums"),
    ("heapless", "list of appends in flight"),
    ("drivers/flash-log/", "log in RAM"),
    ("drivers/src/asynchronous/app", "applying commands, saving snapshots"),
    ("drivers/src/asynchronous/client", "clients and their responses"),
    ("drivers/src/asynchronous/shared/waiter_", "clients and their responses"),
    ("drivers/src/engine/clients", "clients and their responses"),
    ("drivers/src/engine/applier", "applying commands, saving snapshots"),
    ("drivers/src/asynchronous/task/", "tasks"),
    ("drivers/src/engine/", "tasks"),
    ("drivers/src/transport/", "links in memory"),
    ("drivers/", "lock and wake-ups"),
    ("embassy-", "lock and wake-ups"),
    ("atomic-waker", "lock and wake-ups"),
    ("benches/src/executor.rs", "executor and clock"),
    ("benches/src/", "application and test harness"),
];

/// Returns the part to which a source file belongs.
pub(crate) fn part(file: &str) -> Option<&'static str> {
    let is_own = !file.split('/').any(|folder| folder == "library") || file.ends_with("sse42.rs");
    PARTS.iter().find(|(path, _)| is_own && file.contains(path)).map(|(_, part)| *part)
}

/// Returns a row for each part, the most expensive first, with a cell for each run.
pub(crate) fn rows(runs: &[Counts]) -> Vec<Vec<String>> {
    let costs = |part| runs.iter().map(move |run| run.parts.get(part).map_or(0, |cost| cost.round() as u64));
    let parts = runs.iter().flat_map(|run| run.parts.keys()).map(|part| (costs(*part).sum::<u64>(), *part));
    let parts = parts.filter(|(sum, _)| *sum > 0).collect::<BTreeSet<_>>();
    let cell = |cost: u64| if cost < 10 { cost.to_string() } else { figure(cost as f64) };
    parts.iter().rev().map(|(_, part)| row(part, costs(part).map(cell))).collect()
}
