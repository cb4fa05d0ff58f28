//! The settings of a test cluster.

use quoring_core::{Admit, Capabilities, Config, Duration, EntryId, NodeSet, Planted};
use quoring_ring::Position;

use crate::{CLUSTER, Id, ms, node};

/// The settings of a test cluster. Those without a comment are fields of [`Config`].
#[derive(Clone, Copy, Debug)]
pub struct Settings {
    pub voters: NodeSet,
    /// Nodes that start with empty disks and may become members.
    pub spares: NodeSet,
    pub witness: Option<Id>,
    pub without_commissioning: bool,
    /// The size of the ring buffers: units of 8 bytes, and slots.
    pub ring: (usize, usize),
    /// The size of the largest message in bytes.
    pub message_size: usize,
    pub origin: Position,
    /// The entry after which the logs begin. All nodes have a snapshot that covers it.
    pub base: EntryId,
    pub snapshot_after: u32,
    pub election_timeout: Duration,
    pub heartbeat_interval: Duration,
    pub seed: u64,
    pub max_in_flight: usize,
    pub max_in_flight_bytes: u32,
    pub lease_drift: Option<u32>,
    /// Nodes that do not use leases even if `lease_drift` is set.
    pub without_leases: NodeSet,
    /// Nodes that are configured without any optional capability.
    pub without_capabilities: NodeSet,
    /// The bytes that a follower has for commands that it forwards.
    pub forward_buffer: usize,
    /// Whether a follower may forward a second message before the first one has a response.
    pub pipelines_forwarding: bool,
    /// Whether a leader uses the message for one peer for the next one too, if the core allows it.
    pub shares_appends: bool,
    pub admit: Admit,
    pub planted: Option<Planted>,
}

/// Nodes 0, 1 and 2, with large rings and messages and without leases.
pub const THREE: Settings = Settings {
    voters: NodeSet::first(3),
    spares: NodeSet::EMPTY,
    witness: None,
    without_commissioning: true,
    ring: (1024, 256),
    message_size: 512,
    origin: Position::new(0),
    base: EntryId::ZERO,
    snapshot_after: u32::MAX,
    election_timeout: ms(1000),
    heartbeat_interval: ms(100),
    seed: 0,
    max_in_flight: quoring_core::IN_FLIGHT,
    max_in_flight_bytes: 64 * 1024,
    lease_drift: None,
    without_leases: NodeSet::EMPTY,
    without_capabilities: NodeSet::EMPTY,
    forward_buffer: 256,
    pipelines_forwarding: true,
    shares_appends: false,
    admit: |_| Ok(()),
    planted: None,
};

impl Settings {
    /// Returns the settings of this many voters, and of this many spares with the next ids.
    pub const fn of(voters: u32, spares: u32) -> Self {
        let (all, voters) = (NodeSet::first(voters + spares), NodeSet::first(voters));
        Self { voters, spares: all.difference(voters), ..THREE }
    }

    pub const fn nodes(&self) -> NodeSet {
        self.voters.union(self.spares)
    }

    pub fn config(&self, id: Id) -> Config {
        let id = node(id);
        Config {
            spares: self.spares,
            witness: self.witness.map(node),
            without_commissioning: self.without_commissioning,
            lease_drift: self.lease_drift.filter(|_| !self.without_leases.contains(id)),
            capabilities: if self.without_capabilities.contains(id) { Capabilities::NONE } else { Capabilities::ALL },
            admit: self.admit,
            election_timeout: self.election_timeout,
            heartbeat_interval: self.heartbeat_interval,
            seed: self.seed,
            snapshot_after: self.snapshot_after,
            origin: self.origin,
            max_in_flight: self.max_in_flight,
            max_in_flight_bytes: self.max_in_flight_bytes,
            planted: self.planted,
            ..Config::new(id, CLUSTER, self.voters)
        }
    }
}

impl Default for Settings {
    fn default() -> Self {
        THREE
    }
}
