//! The first part of a recording: how the node was started.

use quoring_ring::{DEFAULT_CRC32C, Position, Writer};
use serde::{Deserialize, Serialize};

use super::{START, write};
use crate::base::capabilities::Capabilities;
use crate::{Admit, ClusterId, Config, Duration, Instant, NodeId, NodeSet, Recovered};

/// The start of a node: everything that its core was created from.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Start {
    /// The time on the node's clock.
    pub now: Instant,
    /// The maximum message size in bytes.
    pub frame_limit: u32,
    /// The size of the ring buffer in bytes, and the number of entries that it can find.
    pub ring: (u32, u32),
    /// What the node had read from its log.
    pub recovered: Recovered,
    id: NodeId,
    cluster: ClusterId,
    nodes: (NodeSet, NodeSet, Option<NodeId>),
    timeouts: (Duration, Duration),
    in_flight: (u32, u32),
    snapshot_after: u32,
    lease_drift: Option<u32>,
    capabilities: Capabilities,
    command_version: u8,
    time_stamps: bool,
    seed: u64,
    origin: Position,
}

impl Start {
    /// Records how a node starts, if its configuration has a recorder.
    pub fn record(config: &Config, message_limit: usize, recovered: &Recovered, ring: &Writer<'_>, now: Instant) {
        let Some(recorder) = config.recorder else { return };
        let start = Self {
            now,
            frame_limit: message_limit as u32,
            ring: (ring.capacity() as u32, ring.slots() as u32),
            recovered: recovered.clone(),
            id: config.id,
            cluster: config.cluster,
            nodes: (config.voters, config.spares, config.witness()),
            timeouts: (config.election_timeout, config.heartbeat_interval),
            in_flight: (config.max_in_flight as u32, config.max_in_flight_bytes),
            snapshot_after: config.snapshot_after,
            lease_drift: config.lease_drift,
            capabilities: config.capabilities,
            command_version: config.command_version,
            time_stamps: config.time_stamps,
            seed: config.seed,
            origin: config.origin,
        };
        write(Some(recorder), START, &start);
    }

    /// Returns the configuration of the node, with another check of commands.
    #[must_use]
    pub fn config(&self, admit: Admit) -> Config {
        let (voters, spares, witness) = self.nodes;
        Config {
            spares,
            witness,
            election_timeout: self.timeouts.0,
            heartbeat_interval: self.timeouts.1,
            max_in_flight: self.in_flight.0 as usize,
            max_in_flight_bytes: self.in_flight.1,
            snapshot_after: self.snapshot_after,
            lease_drift: self.lease_drift,
            capabilities: self.capabilities,
            command_version: self.command_version,
            time_stamps: self.time_stamps,
            seed: self.seed,
            origin: self.origin,
            admit,
            crc: DEFAULT_CRC32C,
            ..Config::new(self.id, self.cluster, voters)
        }
    }
}
