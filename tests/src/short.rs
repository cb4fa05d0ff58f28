//! Short forms for what tests write often.

use std::any::Any;

use quoring_core::wire::{Envelope, Message};
use quoring_core::{Duration, NodeId, NodeSet, Status, Term};
use quoring_ring::DEFAULT_CRC32C;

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

/// Delivers a message that its sender has not sent.
///
/// # Panics
/// The message is larger than 512 bytes.
pub fn send(cluster: &mut Cluster, (from, to): (u8, u8), term: u32, message: &Message<'_>) {
    let envelope =
        Envelope { cluster: CLUSTER, bootstrap_id: BOOTSTRAP_ID, node: node(from), instance: 0, crc: DEFAULT_CRC32C };
    let mut bytes = [0; 512];
    let len = envelope.encode(node(to), Term(term), message, &mut bytes).expect("it fits");
    cluster.deliver_bytes(node(to), &bytes[..len]);
}

/// Returns the message of a caught panic.
#[must_use]
pub fn panic_text(cause: Box<dyn Any + Send>) -> String {
    let text = cause.downcast::<String>().map(|text| *text);
    text.unwrap_or_else(|cause| cause.downcast_ref::<&str>().map_or("a panic without a message", |text| *text).into())
}
