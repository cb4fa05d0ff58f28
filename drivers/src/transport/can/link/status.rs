//! The bus status that a CAN transport reports.

use quoring_core::NodeSet;

use crate::transport::can::BusState;

/// The state of the bus as one node sees it, and counters since its start. The counters wrap.
#[derive(Clone, Copy, PartialEq, Eq, Default, Debug)]
#[cfg_attr(feature = "defmt", derive(defmt::Format))]
#[non_exhaustive]
pub struct CanStatus {
    /// The error state of the controller.
    pub bus: BusState,
    /// How often the controller was found in bus-off.
    pub bus_offs: u32,
    /// Whether the controller has taken no frame for an election timeout.
    pub is_blocked: bool,
    /// Frames that the driver has refused with an error. See [`BusState::Failed`].
    pub failed_writes: u32,
    /// The share of bus time that the cluster may use, in percent.
    pub share: u8,
    /// The peers that are known to be on the bus. The others get no messages.
    pub peers: NodeSet,
    /// Whether the node sends nothing, because it listens for another node with its id. It does so
    /// after its start, and while it hears one.
    ///
    /// Of two such nodes, the newcomer falls silent first. It halts if the peers keep exchanging
    /// heartbeats with the other one. With authentication, such frames only delay a node, and the
    /// peers decide which one halts.
    pub is_listening: bool,
    /// Frames of another device with this node's identifiers: two nodes have one id, or the
    /// identifiers are not free.
    pub duplicate_id_frames: u32,
    /// Frames with other identifiers of the cluster that are not from a peer: no node sends such
    /// bytes, or the configuration does not list the sender.
    pub foreign_frames: u32,
    /// Messages that were sent in a short form, once for each receiver.
    pub sent_short: u32,
    /// Messages that were sent in full.
    pub sent_full: u32,
    /// Messages that were dropped, because the bus was off for long or took no frames.
    pub unsent: u32,
    /// Messages of which a part was lost or damaged. If this grows on a bus without errors, a
    /// receive queue is too short, or a controller changes the order of frames.
    pub incomplete: u32,
    /// Short messages that could not be rebuilt, mostly because an earlier one was lost.
    pub not_rebuilt: u32,
    /// Of those, the messages that had a wrong tag.
    pub wrong_tags: u32,
    /// Whether the node accepts only messages in full, because there were too many wrong tags.
    pub refuses_short_tags: bool,
}

/// Adds one to a counter.
pub(crate) const fn count(counter: &mut u32) {
    *counter = counter.wrapping_add(1);
}
