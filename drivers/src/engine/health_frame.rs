//! The health of a node in eight bytes. `LINKS.md` specifies them.

use quoring_core::{Cause, NodeId, NodeSet, Role, Trouble};

use super::OutputLease;
use super::diagnosis::{Diagnosis, Symptoms};

/// The version of the format.
const VERSION: u8 = 1;

/// The roles in the order of their numbers.
const ROLES: [Role; 5] = [Role::Follower, Role::PreCandidate, Role::Candidate, Role::Leader, Role::Halted];

/// The four bits of a node if there is none.
const NO_NODE: u8 = 15;

/// The unit of [`Health::frame`], in bytes.
const FRAME_UNIT: u16 = 16;

/// A node's health, for a frame that the product sends with its own identifier.
///
/// The frame supports node ids 0 to 7, as used on CAN.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
#[cfg_attr(feature = "defmt", derive(defmt::Format))]
#[allow(clippy::struct_excessive_bools)] // They are the flags of the format.
pub struct Health {
    /// The node.
    pub id: NodeId,
    /// Its role.
    pub role: Role,
    /// Whether it is healthy enough to drive the output.
    pub is_fit: bool,
    /// Whether it has the lease, and so may drive the output now.
    pub holds_lease: bool,
    /// Whether it is configured with the clock drift bound that a lease needs.
    pub uses_lease: bool,
    /// The peers that it should hear, and has not heard for an election timeout. A follower of a
    /// leader misses none.
    pub missing: NodeSet,
    /// See [`Diagnosis::present`].
    pub present: Trouble,
    /// See [`Diagnosis::lasts`].
    pub lasts: bool,
    /// See [`Diagnosis::last`]. The frame keeps the lowest of its nodes.
    pub last: Trouble,
    /// See [`Diagnosis::count`]. It is at most 255.
    pub count: u8,
    /// The size of its largest message in bytes. The frame rounds it up to a multiple of 16, and to
    /// at most 4,080.
    pub frame: u16,
}

impl Symptoms<'_, '_> {
    /// Updates a diagnosis, and returns the node's health.
    pub fn health(&self, diagnosis: &mut Diagnosis) -> Health {
        self.update(diagnosis);
        let Self { common, raft, now, .. } = *self;
        Health {
            id: raft.config().id,
            role: raft.role(),
            is_fit: raft.is_fit(now),
            holds_lease: OutputLease::new(common).holds(now),
            uses_lease: common.uses_lease(),
            missing: raft.missing_peers(now),
            present: diagnosis.present(),
            lasts: diagnosis.lasts(),
            last: diagnosis.last(),
            count: diagnosis.count().try_into().unwrap_or(u8::MAX),
            frame: raft.frame_limit().try_into().unwrap_or(u16::MAX),
        }
    }
}

impl Health {
    /// Returns the data of the frame.
    pub fn encode(&self) -> [u8; 8] {
        let flags = u8::from(self.is_fit)
            | u8::from(self.holds_lease) << 1
            | u8::from(self.uses_lease) << 2
            | u8::from(self.lasts) << 3;
        let last_node = self.last.nodes.iter().next().map_or(NO_NODE, NodeId::get).min(NO_NODE);
        [
            self.id.get() & 7 | (self.role as u8) << 3 | VERSION << 6,
            flags | last_node << 4,
            self.missing.bits() as u8,
            self.present.cause.0,
            self.present.nodes.bits() as u8,
            self.last.cause.0,
            self.count,
            self.frame.div_ceil(FRAME_UNIT).try_into().unwrap_or(u8::MAX),
        ]
    }

    /// Reads the data of a frame. Returns `None` if it is not a health frame of this version.
    pub fn decode(data: &[u8]) -> Option<Self> {
        let &[head, flags, missing, cause, nodes, last_cause, count, frame] = data.first_chunk()?;
        let has_flag = |bit: u8| flags >> bit & 1 != 0;
        let last_node = NodeId::new(flags >> 4).filter(|node| node.get() != NO_NODE);
        let health = Self {
            id: NodeId::new(head & 7)?,
            role: *ROLES.get(usize::from(head >> 3 & 7))?,
            is_fit: has_flag(0),
            holds_lease: has_flag(1),
            uses_lease: has_flag(2),
            missing: NodeSet::from_bits(missing.into()),
            present: Trouble { cause: Cause(cause), nodes: NodeSet::from_bits(nodes.into()) },
            lasts: has_flag(3),
            last: Trouble { cause: Cause(last_cause), nodes: last_node.into_iter().collect() },
            count,
            frame: u16::from(frame) * FRAME_UNIT,
        };
        (head >> 6 == VERSION).then_some(health)
    }
}
