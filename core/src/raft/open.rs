//! Node startup in one call, for custom engines. See `start.rs` for the rules.

#[cfg(test)]
mod tests;

use core::fmt;

use quoring_ring::{Applier, Checksum, Flusher, Handles, Reader, Storage};

use super::Raft;
use super::replication::progress::Progress;
use crate::base::late::Late;
use crate::base::types::Instant;
use crate::config::{Config, ConfigError};
use crate::log::generations::Generations;
use crate::log::replay::{Recovery, RecoveryError};

/// All memory of a [`Raft`] and its ring. It is all zeros, so a static needs no flash.
///
/// The ring has `UNITS` times 8 bytes for up to `ENTRIES` entries; both are powers of two. `PEERS`
/// is the number of other nodes.
pub struct RaftMemory<'a, const UNITS: usize, const ENTRIES: usize, const PEERS: usize> {
    ring: Storage<UNITS, ENTRIES>,
    peers: [Progress; PEERS],
    raft: Late<Raft<'a>>,
}

/// A node that [`Raft::open`] has started, with the caller's handles to its ring.
#[derive(Debug)]
#[non_exhaustive]
pub struct Opened<'a> {
    /// The state machine. It moves `accepted` and `committed`.
    pub raft: &'a mut Raft<'a>,
    /// Hands out the records to store, and moves `flushed`.
    pub flusher: Flusher<'a>,
    /// Moves `applied`.
    pub applier: Applier<'a>,
    /// Copies entries from the ring.
    pub reader: Reader<'a>,
}

/// Why [`Raft::open`] did not start a node.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
#[cfg_attr(feature = "defmt", derive(defmt::Format))]
#[non_exhaustive]
pub enum OpenError {
    /// The configuration is invalid, or does not fit the memory. Correct it.
    Config(ConfigError),
    /// The log is inconsistent. Start the node with a blank store: it then gets the log from the
    /// other nodes.
    Recovery(RecoveryError),
    /// The log has a snapshot, but its generations were not passed in. Keep
    /// [`Raft::generations_at`] in each snapshot.
    NoGenerations,
}

impl<'a> Raft<'a> {
    /// Starts a node as a follower, with all the state from its log. See [`Raft`] for an example.
    ///
    /// `message_limit` is the maximum message size in bytes. `log` has replayed all records of the
    /// store, if any. `in_snapshot` are the [generations](Self::generations_at) in the newest
    /// snapshot; `None` if there is no snapshot.
    ///
    /// # Errors
    /// See [`OpenError`].
    pub fn open<const UNITS: usize, const ENTRIES: usize, const PEERS: usize>(
        memory: &'a mut RaftMemory<'a, UNITS, ENTRIES, PEERS>,
        config: &Config,
        message_limit: usize,
        mut log: Recovery,
        in_snapshot: Option<&Generations>,
        now: Instant,
    ) -> Result<Opened<'a>, OpenError> {
        let in_snapshot = match log.newest_snapshot() {
            Some(_) => in_snapshot.ok_or(OpenError::NoGenerations)?,
            None => &Generations::FIRST,
        };
        log.add_snapshot_generations(in_snapshot);
        let recovered = log.finish_in_place()?;
        let checksum = Checksum::new(config.cluster.0, config.crc);
        let Handles { writer, flusher, applier, reader } = memory.ring.split(recovered.origin(config.origin), checksum);
        let raft = Self::start(&mut memory.raft, config, message_limit, recovered, writer, &mut memory.peers, now)?;
        Ok(Opened { raft, flusher, applier, reader })
    }
}

impl<const UNITS: usize, const ENTRIES: usize, const PEERS: usize> RaftMemory<'_, UNITS, ENTRIES, PEERS> {
    /// Returns the memory for one start of a node.
    #[must_use]
    pub const fn new() -> Self {
        Self { ring: Storage::new(), peers: [Progress::EMPTY; PEERS], raft: Late::Empty }
    }
}

impl<const UNITS: usize, const ENTRIES: usize, const PEERS: usize> Default for RaftMemory<'_, UNITS, ENTRIES, PEERS> {
    fn default() -> Self {
        Self::new()
    }
}

impl<const UNITS: usize, const ENTRIES: usize, const PEERS: usize> fmt::Debug
    for RaftMemory<'_, UNITS, ENTRIES, PEERS>
{
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("RaftMemory").finish_non_exhaustive()
    }
}

impl From<ConfigError> for OpenError {
    fn from(error: ConfigError) -> Self {
        Self::Config(error)
    }
}

impl From<RecoveryError> for OpenError {
    fn from(error: RecoveryError) -> Self {
        Self::Recovery(error)
    }
}

impl fmt::Display for OpenError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Config(error) => write!(f, "configuration: {error}"),
            Self::Recovery(error) => write!(f, "the log in the store is inconsistent: {error}"),
            Self::NoGenerations => f.write_str("the log has a snapshot: pass in the generations that it contains"),
        }
    }
}

impl core::error::Error for OpenError {}
