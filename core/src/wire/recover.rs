//! The message of a node's recovery. `WIRE.md` describes its bytes.

use super::fixed_part::FixedPart;
use super::header::FrameError;
use crate::base::members::Members;
use crate::base::types::{EntryId, LogIndex, Term};

const RECOVERING: u32 = 1;
/// A flag that version 0.1.6 may set. It has no effect.
const IGNORED: u32 = 2;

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
}

impl Recover {
    pub(super) fn decode(part: &FixedPart) -> Result<Self, FrameError> {
        let index = LogIndex(part.u64_at::<16>());
        let flags = u32::from(part.u8_at::<40>());
        if flags > RECOVERING | IGNORED {
            return Err(FrameError::Malformed);
        }
        Ok(Self {
            last: EntryId { term: Term(part.u32_at::<24>()), index },
            nonce: part.u32_at::<28>(),
            bootstrap_id: part.u32_at::<32>(),
            members: Members::from_bits([part.u32_at::<36>(), part.u32_at::<44>(), 0]),
            is_recovering: flags & RECOVERING != 0,
        })
    }

    pub(super) fn write(&self, part: &mut FixedPart) {
        let [voters, outgoing, _] = self.members.bits();
        part.put_u64::<16>(self.last.index.0);
        part.put_u32::<24>(self.last.term.0);
        part.put_u32::<28>(self.nonce);
        part.put_u32::<32>(self.bootstrap_id);
        part.put_u32::<36>(voters);
        part.put_u32::<40>(if self.is_recovering { RECOVERING } else { 0 });
        part.put_u32::<44>(outgoing);
    }
}
