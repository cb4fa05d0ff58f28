//! What a node tells its operator: its status, its events, what it waits for, and refusals.

use std::sync::Mutex;
use std::thread;
use std::time::{Duration, Instant};

use futures_lite::future::block_on;
use quoring::transport::sealed::SealCounts;
use quoring::{LogIndex, Node, NodeSet, PeerStatus, Refusals, Role, Status, WaitReport};

use super::node::Host;

/// The last report of a long wait, and when it was made.
static LAST_REPORT: Mutex<Option<(WaitReport, Instant)>> = Mutex::new(None);

/// Prints what happens in the node, such as an election.
pub(crate) fn print_events(node: Node<'static, Host>) {
    let id = node.status().id;
    loop {
        let event = block_on(node.next_event());
        eprintln!("node {id} {event}");
    }
}

/// Prints each wait that lasts longer than usual, and its end.
pub(crate) fn print_waits(node: Node<'static, Host>) {
    let (id, mut watch) = (node.status().id, node.watch_waits());
    while let Some(report) = block_on(watch.next()) {
        *LAST_REPORT.lock().expect("no thread has panicked") = Some((report, Instant::now()));
        eprintln!("node {id} {report}");
    }
}

/// Returns the status of the node in one line.
pub(crate) fn line(node: Node<'static, Host>) -> String {
    let Status { id, role, leader, term, applied, snapshot, members, .. } = node.status();
    // Only a leader knows the state of the other nodes.
    let wait = wait(node).or_else(|| (role == Role::Leader).then(|| "all is well".into()));
    let role = match (role, leader) {
        (Role::Leader, _) => "leader".into(),
        (_, Some(leader)) => format!("follower of node {leader}"),
        (_, None) => "no leader".into(),
    };
    let wait = wait.map(|wait| format!("; {wait}")).unwrap_or_default();
    let (peers, refusals) = (peers(node), refusals(node));
    format!("node {id}: {role}, term {term}, applied {applied}, snapshot {snapshot}; {members}{wait}{peers}{refusals}")
}

/// Returns what the node waits for, and for how long if that is longer than usual.
pub(crate) fn wait(node: Node<'static, Host>) -> Option<String> {
    let wait = node.waits_for()?;
    let last = *LAST_REPORT.lock().expect("no thread has panicked");
    Some(match last.filter(|(report, _)| report.wait == Some(wait)) {
        Some((report, at)) => {
            format!("{wait} (for {} s)", (Duration::from_micros(report.duration.0) + at.elapsed()).as_secs())
        }
        None => wait.to_string(),
    })
}

/// Returns when each peer was last heard. A leader adds how many entries are durable there.
fn peers(node: Node<'static, Host>) -> String {
    let describe = |PeerStatus { id, silence, matched, send_failures, .. }| {
        let heard = silence
            .map_or_else(|| "never heard".into(), |silence| format!("heard {:.1} s ago", silence.0 as f64 / 1e6));
        let durable = if matched > LogIndex::ZERO { format!(", durable {matched}") } else { String::new() };
        let failures = if send_failures > 0 { format!(", {send_failures} messages not sent") } else { String::new() };
        format!("; node {id}: {heard}{durable}{failures}")
    };
    let Status { id, leader, .. } = node.status();
    // A follower receives messages only from its leader.
    let heard = leader.filter(|leader| *leader != id).map_or(NodeSet::first(32), |leader| NodeSet::EMPTY.with(leader));
    heard.iter().filter_map(|id| node.peer_status(id)).map(describe).collect()
}

/// The time without a refused message after which its cause counts as removed.
const RECENT: Duration = Duration::from_secs(10);

/// Each reason to refuse a message, and the advice for it if there is one.
const REASONS: [(&str, &str); 7] = [
    ("without a seal", ""),
    ("with a wrong seal (a few after a restart are normal)", ""),
    ("that were sent again", ""),
    ("with another key", "copy the key file from a node that has the data to those that have another one"),
    (
        "from another cluster",
        "a node has the log of another cluster; after `quoring recover`, keep the log that it has changed, and \
         delete those of the other nodes",
    ),
    ("for another node", "are addresses swapped?"),
    ("of another version", ""),
];

/// For each reason, the last count, and when it grew.
static SEEN: Mutex<[(u32, Option<Instant>); REASONS.len()]> = Mutex::new([(0, None); REASONS.len()]);

/// Prints advice about refused messages, which point to a wrong configuration or an attacker. It is
/// given only while their number grows: afterwards, an operator would repair a healthy cluster.
pub(crate) fn print_refusals(node: Node<'static, Host>) {
    let mut before = [(0, None::<Instant>); REASONS.len()];
    loop {
        // Only this thread prints, and without the lock: standard error may block.
        let now = update(node);
        for (((count, _), (last, grew)), (reason, advice)) in now.into_iter().zip(before).zip(REASONS) {
            if count != last && !advice.is_empty() && grew.is_none_or(|grew| grew.elapsed() >= RECENT) {
                eprintln!("node {} refuses messages {reason}: {advice}", node.status().id);
            }
        }
        before = now;
        thread::sleep(Duration::from_secs(1));
    }
}

/// Returns the counts of refused messages, for the status line.
fn refusals(node: Node<'static, Host>) -> String {
    let describe = |((count, grew), (reason, advice)): ((u32, Option<Instant>), (&str, &str))| {
        let note = match grew?.elapsed() {
            silence if silence >= RECENT => format!(", none for {} s", silence.as_secs()),
            _ if advice.is_empty() => String::new(),
            _ => format!(" ({advice})"),
        };
        Some(format!("; refused {count} messages {reason}{note}"))
    };
    update(node).into_iter().zip(REASONS).filter_map(describe).collect()
}

fn update(node: Node<'static, Host>) -> [(u32, Option<Instant>); REASONS.len()] {
    let mut seen = SEEN.lock().expect("no thread has panicked");
    let Refusals { cluster, receiver, version, .. } = node.refusals();
    let SealCounts { unsealed, forged, replayed, unknown_key, .. } = node.transport().counts();
    let counts = [unsealed, forged, replayed, unknown_key, cluster, receiver, version];
    for (count, (last, grew)) in counts.into_iter().zip(&mut *seen) {
        if count != *last {
            (*last, *grew) = (count, Some(Instant::now()));
        }
    }
    *seen
}
