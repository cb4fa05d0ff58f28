//! What a link knows about its own faults.

use quoring_core::{NodeSet, Trouble};

/// A link's contribution to the diagnosis of its node. Start with [`NONE`](Self::NONE), and set
/// what the link knows. The counters start at 0 with the link, and wrap.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
#[cfg_attr(feature = "defmt", derive(defmt::Format))]
#[non_exhaustive]
pub struct LinkReport {
    /// What keeps the link from working now.
    pub fault: Trouble,
    /// Frames of other devices with the addresses of the cluster.
    pub foreign_frames: u32,
    /// The number of bus-off events.
    pub bus_offs: u32,
    /// How often the node has seen so many errors on the bus that its controller left the normal
    /// state. Any device on the bus may have caused them.
    pub bus_errors: u32,
    /// Messages of which a part was lost or damaged.
    pub lost_messages: u32,
    /// The peers that seem to have another key, or none.
    pub other_keys: NodeSet,
}

impl LinkReport {
    /// The report of a link that knows of no fault.
    pub const NONE: Self = Self {
        fault: Trouble::NONE,
        foreign_frames: 0,
        bus_offs: 0,
        bus_errors: 0,
        lost_messages: 0,
        other_keys: NodeSet::EMPTY,
    };
}
