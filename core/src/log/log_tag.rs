//! A number that identifies the state of a node's log.

use core::fmt;

use quoring_ring::Crc32c;

use super::replay::Recovered;
use crate::base::types::{EntryId, NodeId};
use crate::config::Config;

/// A number that identifies the state of one node's log: its cluster, its node and its last entry.
///
/// A repair takes the tag of the log that an operator has chosen, and changes no other log. So it
/// does no harm if it is repeated, or if a spare board has the same firmware.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
#[cfg_attr(feature = "defmt", derive(defmt::Format))]
pub struct LogTag(pub u32);

impl LogTag {
    /// The tag of a log without entries, and of a medium without a log.
    pub const NONE: Self = Self(0);

    /// Returns the tag of the log that the node with this configuration has found in its store.
    pub fn of(log: &Recovered, config: &Config) -> Self {
        Self::new(log.bootstrap_id, config.id, EntryId { term: log.terms.last_term(), index: log.last }, config.crc)
    }

    pub(crate) fn new(bootstrap_id: u32, node: NodeId, last: EntryId, crc: Crc32c) -> Self {
        let words = [bootstrap_id, node.get().into(), last.term.0, last.index.0 as u32];
        let sum = words.iter().fold(1, |sum, word| crc(sum, &word.to_le_bytes()));
        if last.index.0 == 0 { Self::NONE } else { Self(sum.max(1)) }
    }
}

impl fmt::Display for LogTag {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:#010x}", self.0)
    }
}
