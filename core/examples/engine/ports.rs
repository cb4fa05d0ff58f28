//! The three parts that you implement: storage, network and application.

use quoring_core::{Capacity, EntryId, HardState, LogIndex, NodeId, OpenError, Snapshot};

/// The maximum size of a message in bytes, and of a log record.
pub const MESSAGE: usize = 128;
/// The maximum size of the application's saved state in bytes.
pub const STATE: usize = 256;

/// A vote, a log and a snapshot that survive a power loss.
///
/// 1. **Atomic:** a power loss leaves all of a write, or none of it.
/// 2. **Ordered:** if a write survives, all earlier writes survive.
/// 3. **Durable:** all writes before a successful `sync` survive.
///
/// Reads see all writes, even before `sync`.
pub trait Storage {
    /// Returns the last saved vote, or the default on a blank medium.
    fn vote(&self) -> Vote;
    /// Replaces the vote.
    fn save_vote(&mut self, vote: Vote) -> Result<(), Halt>;

    /// Returns the entry before the log's first one, or `EntryId::ZERO` on a blank medium.
    fn start(&self) -> EntryId;
    /// Returns how many bytes of records are guaranteed to fit into the log, in total and now, at
    /// any record size. So a fixed slot counts only as the smallest record, which has 16 bytes.
    fn capacity(&self) -> Capacity;
    /// Copies the record of an entry, and returns its size. `None` if the log lacks the entry.
    fn read(&self, index: LogIndex, buffer: &mut [u8; MESSAGE]) -> Result<Option<usize>, Halt>;
    /// Makes `record` the last entry. It replaces any entries from `index` on.
    fn append(&mut self, index: LogIndex, record: &[u8]) -> Result<(), Halt>;
    /// Removes the entries up to and including `start`, which becomes the log's start.
    fn purge(&mut self, start: EntryId) -> Result<(), Halt>;
    /// Removes all entries, and makes `start` the log's start.
    fn reset(&mut self, start: EntryId) -> Result<(), Halt>;

    /// Returns the description of the last saved snapshot. `Members::bits` and `from_bits` convert
    /// its members to and from integers.
    fn snapshot(&self) -> Option<Snapshot>;
    /// Fills `buffer` with the snapshot's bytes from `offset` on.
    fn read_snapshot(&self, offset: usize, buffer: &mut [u8]) -> Result<(), Halt>;
    /// Replaces the snapshot.
    fn save_snapshot(&mut self, snapshot: &Snapshot, bytes: &[u8]) -> Result<(), Halt>;

    /// Waits until all writes are durable.
    fn sync(&mut self) -> Result<(), Halt>;
}

/// What the core keeps in vote records. Store all fields.
#[derive(Clone, Copy, Default)]
pub struct Vote {
    /// The term and the vote. `HardState::flags` and `decode` convert them to and from integers.
    pub hard: HardState,
    /// The longest lease that this node has granted. It matters only if you enable leases.
    pub promise: [u8; 4],
    /// A recent commit index. After a restart of all nodes, it helps a full follower free its log.
    pub commit: LogIndex,
}

/// A datagram link to the other nodes.
///
/// A message must arrive with its exact length. If the link pads it, as raw Ethernet and CAN FD do,
/// send the length too, and remove the padding. Otherwise `raft.refusals().damaged` grows, and no
/// cluster forms.
pub trait Network {
    /// Sends a message without waiting. It may be lost, duplicated or reordered, and delayed by
    /// less than 64 heartbeat intervals. Later ones look like those of a second node with the same
    /// id, which halts a node.
    fn send(&mut self, to: NodeId, message: &[u8]);
}

/// A deterministic state machine. It starts empty, and the engine rebuilds it after a restart.
pub trait Application {
    /// Applies a committed command. `entry` is what `propose` returned for it.
    fn apply(&mut self, entry: EntryId, command: &[u8]);
    /// Writes the whole state, and returns its size.
    fn save(&self, buffer: &mut [u8; STATE]) -> usize;
    /// Replaces the whole state by one that `save` wrote, on any node.
    fn restore(&mut self, state: &[u8]);
}

/// Why a node does not start, or has stopped. The other nodes continue without it.
#[derive(Clone, Copy, PartialEq, Debug)]
pub enum Halt {
    /// The core refuses the configuration or the log; see the error.
    Open(OpenError),
    /// A read or write failed. Restart the node.
    Storage,
    /// An entry or the snapshot is lost or corrupt. Erase the storage, and restart the node.
    Damaged,
    /// Another node has this id, or other committed entries. Check the nodes' configurations.
    Conflict,
}
