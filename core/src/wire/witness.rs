//! The messages to and from a witness. `WIRE.md` describes their bytes.

use super::fixed_part::FixedPart;
use crate::base::types::{NodeId, Term};

/// Asks a witness for its last vote.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
#[cfg_attr(feature = "defmt", derive(defmt::Format))]
pub struct WitnessRequest {
    /// The number of the sender's recovery request. The response repeats it.
    pub nonce: u32,
    /// The bootstrap id of the sender's cluster; 0 if it does not know it.
    pub bootstrap_id: u32,
    /// The challenge of a blank witness that the sender adopts. 0 for none.
    pub adopted: u32,
}

/// A witness's last vote.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
#[cfg_attr(feature = "defmt", derive(defmt::Format))]
pub struct WitnessResponse {
    /// The nonce of the request.
    pub nonce: u32,
    /// The bootstrap id of the witness's cluster; 0 if it does not know it.
    pub bootstrap_id: u32,
    /// A random number that the witness draws when it starts, and that a leader repeats to adopt
    /// it; never 0.
    pub challenge: u32,
    /// The term of the vote.
    pub term: Term,
    /// The node that got the vote. `None` if the witness is blank.
    pub vote: Option<NodeId>,
}

impl WitnessRequest {
    pub(super) fn decode(part: &FixedPart) -> Self {
        Self { nonce: part.u32_at::<16>(), bootstrap_id: part.u32_at::<20>(), adopted: part.u32_at::<24>() }
    }

    pub(super) fn write(&self, part: &mut FixedPart) {
        part.put_u32::<16>(self.nonce);
        part.put_u32::<20>(self.bootstrap_id);
        part.put_u32::<24>(self.adopted);
    }
}

impl WitnessResponse {
    /// The code of a blank witness. It is no node id.
    const BLANK: u32 = 0xFF;

    pub(super) fn decode(part: &FixedPart) -> Self {
        Self {
            nonce: part.u32_at::<16>(),
            bootstrap_id: part.u32_at::<20>(),
            challenge: part.u32_at::<24>(),
            term: Term(part.u32_at::<28>()),
            vote: NodeId::new(part.u8_at::<32>()),
        }
    }

    pub(super) fn write(&self, part: &mut FixedPart) {
        part.put_u32::<16>(self.nonce);
        part.put_u32::<20>(self.bootstrap_id);
        part.put_u32::<24>(self.challenge);
        part.put_u32::<28>(self.term.0);
        part.put_u32::<32>(self.vote.map_or(Self::BLANK, |node| node.get().into()));
    }
}
