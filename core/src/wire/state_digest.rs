//! The message with a digest of the application state. `WIRE.md` describes its bytes.

use quoring_ring::Crc32c;

use super::header::{Envelope, FrameError, check, finish};
use super::kinds::{STATE_DIGEST, STATE_DIGEST_SIZE as SIZE};
use crate::base::bytes::{put_u32, put_u64, u32_at, u64_at};
use crate::base::types::{LogIndex, NodeId, Term};

/// A digest of the application state after an entry.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Default)]
#[cfg_attr(feature = "defmt", derive(defmt::Format))]
pub struct StateDigest {
    /// The last entry that the state contains.
    pub index: LogIndex,
    /// The digest.
    pub value: u32,
}

impl StateDigest {
    pub(crate) fn decode(bytes: &[u8], crc: Crc32c) -> Result<Self, FrameError> {
        if bytes.len() != SIZE {
            return Err(FrameError::Length);
        }
        let message: &[u8; SIZE] = check(bytes, Some(crc))?;
        Ok(Self { index: LogIndex(u64_at::<16, SIZE>(message)), value: u32_at::<24, SIZE>(message) })
    }

    /// Encodes the whole message. Returns its length, or `None` if it does not fit.
    pub(crate) fn encode(&self, envelope: &Envelope, to: NodeId, term: Term, buffer: &mut [u8]) -> Option<usize> {
        let message = buffer.first_chunk_mut::<SIZE>()?;
        envelope.write_header(to, term, STATE_DIGEST, message.first_chunk_mut()?);
        put_u64::<16, SIZE>(message, self.index.0);
        put_u32::<24, SIZE>(message, self.value);
        put_u32::<28, SIZE>(message, 0);
        Some(finish(message, envelope.crc))
    }
}

#[cfg(test)]
mod tests {
    use std::format;
    use std::string::String;

    use quoring_ring::DEFAULT_CRC32C;

    use super::*;
    use crate::base::types::ClusterId;

    fn envelope(node: NodeId) -> Envelope {
        Envelope { cluster: ClusterId(0xC0_FFEE), bootstrap_id: 0, node, instance: 0, crc: DEFAULT_CRC32C }
    }

    #[test]
    fn the_vector_of_the_page_matches_the_code() {
        let [from, to] = [2, 1].map(|id| NodeId::new(id).unwrap());
        let digest = StateDigest { index: LogIndex(9), value: 0x0A0B_0C0D };
        let mut message = [0; 40];
        let len = digest.encode(&envelope(from), to, Term(7), &mut message).unwrap();
        let hex: String = message[..len].iter().map(|byte| format!("{byte:02x}")).collect();
        let (_, vector) = include_str!("../../WIRE.md").split_once("```digest ").unwrap();
        let vector: String = vector.lines().nth(1).unwrap().split(' ').collect();
        assert_eq!(hex, vector);
        assert_eq!(StateDigest::decode(&message[..len], DEFAULT_CRC32C), Ok(digest));
        assert_eq!(StateDigest::decode(&message, DEFAULT_CRC32C), Err(FrameError::Length));
        message[20] ^= 1;
        assert_eq!(StateDigest::decode(&message[..len], DEFAULT_CRC32C), Err(FrameError::Checksum));
    }
}
