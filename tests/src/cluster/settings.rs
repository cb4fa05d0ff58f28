//! The settings of a test cluster.

use quoring_core::{Admit, Capabilities, Config, Duration, EntryId, NodeId, NodeSet};
use quoring_ring::Position;

use super::CLUSTER;
use crate::memory::RingSize;
use crate::node::ForwardBuffer;

/// The settings of a test cluster.
#[derive(Clone, Copy, Debug)]
pub struct Settings {
    /// The nodes that vote at first.
    pub voters: NodeSet,
    /// Nodes that start with empty disks and may become members.
    pub spares: NodeSet,
    /// The voter that is a witness. It has no entry in [`Cluster::nodes`](super::Cluster::nodes).
    pub witness: Option<NodeId>,
    /// The size of the ring buffers.
    pub ring: RingSize,
    /// The size of the largest frame in bytes.
    pub frame: usize,
    /// The ring position at which the nodes start.
    pub origin: Position,
    /// The entry after which the logs begin. All nodes have a snapshot that covers it.
    pub base: EntryId,
    /// The number of entries after which an application should save a snapshot.
    pub snapshot_after: u32,
    /// The minimum election timeout.
    pub election_timeout: Duration,
    /// The interval between heartbeats.
    pub heartbeat_interval: Duration,
    /// The seed of the random election timeouts.
    pub seed: u64,
    /// The limit for appends in flight to a peer.
    pub max_in_flight: usize,
    /// The limit for bytes in flight to a peer.
    pub max_in_flight_bytes: u32,
    /// The clock drift in parts per million that leases allow for. `None` turns leases off.
    pub lease_drift: Option<u32>,
    /// Nodes that do not use leases even if `lease_drift` is set.
    pub without_leases: NodeSet,
    /// Nodes that announce no capabilities, as an older version would: they cannot read the entries
    /// of sessions and streams.
    pub without_capabilities: NodeSet,
    /// Nodes with the firmware of version 0.1.0, as far as votes and recovery are concerned. A node
    /// changes its version when it starts again.
    pub released: NodeSet,
    /// The buffer of each follower for commands that it forwards.
    pub forward_buffer: ForwardBuffer,
    /// Whether a leader uses the frame for one peer for the next one too, if the core allows it.
    pub shares_appends: bool,
    /// The admission check for commands.
    pub admit: Admit,
    /// The planted fault of all nodes but the `released` ones.
    #[cfg(feature = "planted-faults")]
    pub planted: Option<quoring_core::Planted>,
}

impl Settings {
    /// Returns settings with large rings and frames and without leases.
    #[must_use]
    pub const fn new(voters: NodeSet) -> Self {
        Self {
            voters,
            spares: NodeSet::EMPTY,
            witness: None,
            ring: RingSize { units: 1024, slots: 256 },
            frame: 512,
            origin: Position::new(0),
            base: EntryId::ZERO,
            snapshot_after: u32::MAX,
            election_timeout: Duration::from_millis(1000),
            heartbeat_interval: Duration::from_millis(100),
            seed: 0,
            max_in_flight: quoring_core::IN_FLIGHT,
            max_in_flight_bytes: 64 * 1024,
            lease_drift: None,
            without_leases: NodeSet::EMPTY,
            without_capabilities: NodeSet::EMPTY,
            released: NodeSet::EMPTY,
            forward_buffer: ForwardBuffer { bytes: 256, pipelines: true },
            shares_appends: false,
            admit: |_| Ok(()),
            #[cfg(feature = "planted-faults")]
            planted: None,
        }
    }

    /// Returns all nodes, without the witness.
    #[must_use]
    pub fn nodes_with_log(&self) -> NodeSet {
        self.witness.map_or(self.nodes(), |witness| self.nodes().without(witness))
    }

    /// Returns all nodes.
    #[must_use]
    pub const fn nodes(&self) -> NodeSet {
        self.voters.union(self.spares)
    }

    /// Returns the configuration of a node.
    #[must_use]
    pub fn config(&self, id: NodeId) -> Config {
        Config {
            spares: self.spares,
            witness: self.witness,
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
            #[cfg(feature = "planted-faults")]
            planted: if self.released.contains(id) { Some(quoring_core::Planted::AskOnce) } else { self.planted },
            ..Config::new(id, CLUSTER, self.voters)
        }
    }
}
