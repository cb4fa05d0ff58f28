//! The changes that an input caused. They tell the caller which tasks have work.

use crate::base::node_set::NodeSet;

/// The changes since the last call of [`Raft::take_changes`](crate::Raft::take_changes).
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Default)]
#[cfg_attr(feature = "defmt", derive(defmt::Format))]
pub struct Changes {
    /// The peers for which [`Raft::poll_transmit`](crate::Raft::poll_transmit) may return a
    /// message.
    pub peers: NodeSet,
    bits: u16,
}

impl Changes {
    /// Records were added to the ring. The log writer makes them durable.
    pub const ACCEPTED: u16 = 1;
    /// Entries were committed. The application applies them.
    pub const COMMITTED: u16 = 2;
    /// The application should make a snapshot.
    pub const SNAPSHOT: u16 = 4;
    /// The next timeout may be earlier than before.
    pub const DEADLINE: u16 = 8;
    /// This node lost its leadership. The outcome of its clients' commands is unknown.
    pub const RESIGNED: u16 = 16;
    /// The leader or the term may have changed.
    pub const LEADER: u16 = 32;
    /// A read round or a leadership transfer ended, so waiting clients can continue.
    pub const CLIENTS: u16 = 64;
    /// The forwarder's state changed, or the leader accepted forwarded commands.
    pub const FORWARDER: u16 = 128;
    /// Role, leader or members changed, or recovery started or ended.
    pub const STATUS: u16 = 256;
    /// There is an [event](crate::Raft::poll_event).
    pub const EVENT: u16 = 512;
    /// The application should report a digest of its state, or its state may differ from the
    /// majority's.
    pub const DIGEST: u16 = 1024;

    /// Returns whether one of these changes happened.
    pub const fn has(self, change: u16) -> bool {
        self.bits & change != 0
    }

    pub(crate) const fn add(&mut self, change: u16) {
        self.bits |= change;
    }
}
