//! What a node reports to its operator: its status, its events, and what it waits for.

use std::sync::Mutex;
use std::time::{Duration, Instant};

use futures_lite::future::block_on;
use quoring::status::{LogIndex, PeerStatus, WaitReport};
use quoring::{Node, NodeSet, Role, Status, Wait};
use serde_json::{Map, Value, json};

use super::node::Host;
use super::{names, refusals};

/// The time after which a peer counts as missing.
const SILENCE: quoring::Duration = quoring::Duration::from_millis(1000);

/// The last report of a long wait, and when it was made.
static LAST_REPORT: Mutex<Option<(WaitReport, Instant)>> = Mutex::new(None);

/// Prints what happens in the node, such as an election.
pub(crate) fn print_events(node: Node<'static, Host>) {
    let id = node.status().id;
    loop {
        let event = block_on(node.next_event());
        say!("node {id} {event}");
    }
}

/// Prints each wait that lasts longer than usual, and its end.
pub(crate) fn print_waits(node: Node<'static, Host>) {
    let (id, mut watch) = (node.status().id, node.watch_waits());
    while let Some(report) = block_on(watch.next()) {
        *LAST_REPORT.lock().expect("no thread has panicked") = Some((report, Instant::now()));
        say!("node {id} {report}{}", report.wait.map(|wait| advice(node, wait)).unwrap_or_default());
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
    let (peers, refusals) = (peers(node), refusals::describe(node));
    format!("node {id}: {role}, term {term}, applied {applied}, snapshot {snapshot}; {members}{wait}{peers}{refusals}")
}

/// Returns the status of the node for monitoring. The guide lists the keys.
pub(crate) fn json(node: Node<'static, Host>) -> Value {
    let status = node.status();
    let ids = |nodes: NodeSet| Vec::from_iter(nodes.iter().map(|id| id.get()));
    let peers = NodeSet::first(32).iter().filter_map(|id| node.peer_status(id)).map(|peer| {
        json!({
            "id": peer.id.get(),
            "silence_us": peer.silence.map(|silence| silence.0),
            "durable": peer.matched.0,
            "send_failures": peer.send_failures,
        })
    });
    let counter = |(name, count): (&str, u32)| (name.to_owned(), json!(count));
    json!({
        "id": status.id.get(),
        "leader": status.leader.map(|leader| leader.get()),
        "is_leader": status.role == Role::Leader,
        "is_recovering": status.is_recovering,
        "tolerates_failure": node.tolerates_failure(),
        "waits_for": wait(node),
        "term": status.term.0,
        "committed": status.committed.0,
        "applied": status.applied.0,
        "snapshot": status.snapshot.0,
        "voters": ids(status.members.voters),
        "learners": ids(status.members.learners),
        "peers": Vec::from_iter(peers),
        "unencrypted": ids(node.transport().unencrypted_peers()),
        "refusals": Map::from_iter(node.refusals().iter().map(counter)),
        "seals": Map::from_iter(node.transport().counts().iter().map(counter)),
    })
}

/// Returns what the node waits for, and for how long if that is longer than usual.
pub(crate) fn wait(node: Node<'static, Host>) -> Option<String> {
    let wait = node.waits_for()?;
    let last = *LAST_REPORT.lock().expect("no thread has panicked");
    let duration = last.filter(|last| last.0.wait == Some(wait)).map(|(report, at)| {
        format!(" (for {} s)", (Duration::from_micros(report.duration.0) + at.elapsed()).as_secs())
    });
    Some(format!("{wait}{}{}", duration.unwrap_or_default(), advice(node, wait)))
}

/// Returns an addition to a wait: the command that ends it, or what may be wrong with the address
/// of a missing peer.
fn advice(node: Node<'static, Host>, wait: Wait) -> String {
    if let Wait::Commission { node } = wait {
        return format!("; if this is the first start, run `quoring control {node} commission` with its --dir");
    }
    let peers = NodeSet::first(32).iter().filter_map(|id| node.peer_status(id));
    let mut missing = peers.filter(|peer| peer.silence.is_none_or(|silence| silence > SILENCE));
    missing.find_map(|peer| names::problem_of(peer.id)).map(|problem| format!("; {problem}")).unwrap_or_default()
}

/// Returns when each peer was last heard. A leader adds how many entries are durable there.
fn peers(node: Node<'static, Host>) -> String {
    let describe = |PeerStatus { id, silence, matched, send_failures, .. }| {
        let heard = silence
            .map_or_else(|| "never heard".into(), |silence| format!("heard {:.1} s ago", silence.0 as f64 / 1e6));
        let durable = if matched > LogIndex::ZERO { format!(", durable {matched}") } else { String::new() };
        let failures = if send_failures > 0 { format!(", {send_failures} messages not sent") } else { String::new() };
        let is_old = node.transport().unencrypted_peers().contains(id);
        let cipher = if is_old { ", not encrypted until it is updated" } else { "" };
        format!("; node {id}: {heard}{durable}{failures}{cipher}")
    };
    let Status { id, leader, .. } = node.status();
    // A follower receives messages only from its leader.
    let heard = leader.filter(|leader| *leader != id).map_or(NodeSet::first(32), |leader| NodeSet::EMPTY.with(leader));
    heard.iter().filter_map(|id| node.peer_status(id)).map(describe).collect()
}
