//! Short forms for what tests write often.

use std::any::Any;

use quoring_core::wire::{Append, Envelope, Message};
use quoring_core::{Duration, Fingerprint, HardState, LogIndex, NodeId, NodeSet, Refusals, Status, Term};
use quoring_ring::{Checksum, DEFAULT_CRC32C, Header, Kind};

use crate::cluster::{BOOTSTRAP_ID, CLUSTER, Cluster, Settings};

/// Returns the id of a node.
///
/// # Panics
/// The number is above 31.
#[must_use]
pub fn node(id: u8) -> NodeId {
    NodeId::new(id).expect("0..=31")
}

/// Returns a duration in milliseconds.
#[must_use]
pub const fn ms(millis: u64) -> Duration {
    Duration::from_millis(millis)
}

/// Returns the settings of a cluster of nodes 0, 1 and 2.
#[must_use]
pub fn three_nodes() -> Settings {
    Settings::new(NodeSet::first(3))
}

/// Delivers all frames and completes all writes of all nodes, until nothing is left to do.
pub fn settle(cluster: &mut Cluster) {
    cluster.settle(cluster.settings.nodes());
}

/// Returns the status of a node.
///
/// # Panics
/// The node is down.
#[must_use]
pub fn status(cluster: &Cluster, id: u8) -> Status {
    cluster.nodes[&node(id)].status().expect("the node runs")
}

/// Returns the counts of the inputs that a node has refused.
///
/// # Panics
/// The node is down.
#[must_use]
pub fn refusals(cluster: &Cluster, id: u8) -> Refusals {
    cluster.nodes[&node(id)].refusals().expect("the node runs")
}

/// Returns the leader with the highest term.
#[must_use]
pub fn leader(cluster: &Cluster) -> Option<NodeId> {
    let leaders = cluster.nodes.values().filter(|node| node.is_leader());
    leaders.max_by_key(|node| node.status().map(|status| status.term)).map(|node| node.id)
}

/// Returns the set of these nodes.
#[must_use]
pub fn set(nodes: &[u8]) -> NodeSet {
    nodes.iter().map(|&id| node(id)).collect()
}

/// Returns the envelope of a node.
#[must_use]
pub fn envelope(id: u8) -> Envelope {
    Envelope { cluster: CLUSTER, bootstrap_id: BOOTSTRAP_ID, node: node(id), instance: 0, crc: DEFAULT_CRC32C }
}

/// Returns the frame of a message, with its records or snapshot data.
///
/// # Panics
/// The message is larger than 512 bytes.
#[must_use]
pub fn encode(from: Envelope, to: u8, term: u32, message: &Message<'_>) -> Vec<u8> {
    let mut bytes = [0; 512];
    let len = from.encode(node(to), Term(term), message, &mut bytes).expect("it fits");
    let rest = match message {
        Message::Append(append) => append.records,
        Message::InstallSnapshot(chunk) => chunk.data,
        _ => &[],
    };
    [&bytes[..len], rest].concat()
}

/// Delivers a message that its sender has not sent.
pub fn send(cluster: &mut Cluster, (from, to): (u8, u8), term: u32, message: &Message<'_>) {
    cluster.deliver_bytes(node(to), &encode(envelope(from), to, term, message));
}

/// Returns an append of these records after an entry of term 1. It commits nothing, and asks for a
/// response.
#[must_use]
pub const fn append(prev: u64, pipeline: u32, records: &[u8]) -> Append<'_> {
    Append {
        prev: LogIndex(prev),
        prev_fingerprint: Fingerprint { term: Term(1), checksum: 0 },
        is_acknowledged: false,
        commit: LogIndex::ZERO,
        pipeline,
        respond: true,
        bytes: records.len() as u16,
        records,
    }
}

/// Returns a record with a valid checksum.
#[must_use]
pub fn record(kind: Kind, term: u32, index: u64, payload: &[u8]) -> Vec<u8> {
    let header = Header { checksum: 0, term, index_low: index as u32, len: payload.len() as u16, kind, flags: 0 };
    seal(header, if kind.is_entry() { (index >> 32) as u32 } else { 0 }, payload)
}

/// Returns the record of a term, with the vote and the flags of `hard`.
#[must_use]
pub fn vote_record(term: u32, incarnation: u32, hard: &HardState) -> Vec<u8> {
    seal(Header { checksum: 0, term, index_low: incarnation, len: 0, kind: Kind::Vote, flags: hard.flags() }, 0, &[])
}

fn seal(header: Header, index_high: u32, payload: &[u8]) -> Vec<u8> {
    let checksum = Checksum::new(CLUSTER.0, DEFAULT_CRC32C).of(&header, index_high, payload);
    let mut bytes = [&Header { checksum, ..header }.encode()[..], payload].concat();
    bytes.resize(header.size(), 0);
    bytes
}

/// Returns the message of a caught panic.
#[must_use]
pub fn panic_text(cause: Box<dyn Any + Send>) -> String {
    let text = cause.downcast::<String>().map(|text| *text);
    text.unwrap_or_else(|cause| cause.downcast_ref::<&str>().map_or("a panic without a message", |text| *text).into())
}
