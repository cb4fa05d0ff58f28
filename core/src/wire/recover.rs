//! The message of a node's recovery. `WIRE.md` describes its bytes.

use super::bytes::{put_u32, put_u64, u8_at, u32_at, u64_at};
use super::frame::{FixedPart, FrameError, HEADER};
use super::message::CHUNK_HEADER;
use crate::base::members::Members;
use crate::base::types::{EntryId, LogIndex, Term};

pub(super) const RECOVER_SIZE: usize = HEADER + 32;
const RECOVERING: u32 = 1;
const MAY_BE_JOINT: u32 = 2;

/// The state of the sender, in a recovery request and in the response (Viewstamped Replication
/// Revisited, section 4.3).
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
#[cfg_attr(feature = "defmt", derive(defmt::Format))]
pub struct Recover {
    /// The number of the request, new at each start.
    pub nonce: u32,
    /// The bootstrap id of the sender's cluster; 0 if it does not know it.
    pub bootstrap_id: u32,
    /// The newest members that the sender knows, without learners.
    pub members: Members,
    /// The last entry of the sender.
    pub last: EntryId,
    /// Whether the sender is recovering.
    pub is_recovering: bool,
    /// Whether the joint configuration before these members may still be in force, because the
    /// sender does not know that the newest one is committed.
    pub may_be_joint: bool,
}

impl Recover {
    pub(super) fn decode(frame: &FixedPart) -> Result<Self, FrameError> {
        let index = LogIndex(u64_at::<16, CHUNK_HEADER>(frame));
        let flags = u32::from(u8_at::<40, CHUNK_HEADER>(frame));
        if flags > RECOVERING | MAY_BE_JOINT {
            return Err(FrameError::Malformed);
        }
        Ok(Self {
            last: EntryId { term: Term(u32_at::<24, CHUNK_HEADER>(frame)), index },
            nonce: u32_at::<28, CHUNK_HEADER>(frame),
            bootstrap_id: u32_at::<32, CHUNK_HEADER>(frame),
            members: Members::from_bits([u32_at::<36, CHUNK_HEADER>(frame), u32_at::<44, CHUNK_HEADER>(frame), 0]),
            is_recovering: flags & RECOVERING != 0,
            may_be_joint: flags & MAY_BE_JOINT != 0,
        })
    }

    pub(super) fn write(&self, frame: &mut FixedPart) {
        let [voters, outgoing, _] = self.members.bits();
        put_u64::<16, CHUNK_HEADER>(frame, self.last.index.0);
        put_u32::<24, CHUNK_HEADER>(frame, self.last.term.0);
        put_u32::<28, CHUNK_HEADER>(frame, self.nonce);
        put_u32::<32, CHUNK_HEADER>(frame, self.bootstrap_id);
        put_u32::<36, CHUNK_HEADER>(frame, voters);
        let flags = if self.is_recovering { RECOVERING } else { 0 } | if self.may_be_joint { MAY_BE_JOINT } else { 0 };
        put_u32::<40, CHUNK_HEADER>(frame, flags);
        put_u32::<44, CHUNK_HEADER>(frame, outgoing);
    }
}
