//! A whole message: its header and its body.

use super::fixed_part::FixedPart;
use super::header::{Envelope, FrameError, Sender};
use super::kinds::{VOTE_FOR_LOG, fixed_size};
use super::message::{Message, VoteRequest};
use crate::base::bytes::{put_bytes, put_u32};
use crate::base::types::{NodeId, Term};

/// A message with its header:
///
/// ```text
///  0        4               5          6      7    8         12     16
/// +--------+---------------+----------+------+----+---------+------+-----------+-----------------+
/// | crc32c | version, kind | instance | from | to | cluster | term | body..    | records, if any |
/// +--------+---------------+----------+------+----+---------+------+-----------+-----------------+
///          '-------------------- covered by the checksum ---------------------' '- have their own'
/// ```
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
#[cfg_attr(feature = "defmt", derive(defmt::Format))]
pub struct Frame<'b> {
    /// The sender.
    pub from: NodeId,
    /// The receiver.
    pub to: NodeId,
    /// The sender's term.
    pub term: Term,
    /// The body.
    pub message: Message<'b>,
}

impl Envelope {
    /// Adds the bootstrap id to a snapshot, whose chunks do not contain it.
    pub(crate) fn add_bootstrap_id(&self, message: &mut Message<'_>) {
        if let Message::InstallSnapshot(chunk) = message {
            chunk.snapshot.bootstrap_id = self.bootstrap_id();
        }
    }

    /// Decodes a message.
    ///
    /// # Errors
    /// See [`FrameError`]. The checksums of records are not verified.
    pub fn decode<'b>(&self, bytes: &'b [u8]) -> Result<Frame<'b>, FrameError> {
        let mut message = self.read(bytes, Message::decode)?;
        let Sender { node: from, term, .. } = self.sender(bytes)?;
        self.add_bootstrap_id(&mut message);
        Ok(Frame { from, to: self.node, term, message })
    }

    /// Encodes a message into `buffer`, without records that follow it. Returns its length, or
    /// `None` if it does not fit.
    pub fn encode(&self, to: NodeId, term: Term, message: &Message<'_>, buffer: &mut [u8]) -> Option<usize> {
        self.encode_kind(to, term, message.kind(), message, buffer)
    }

    /// Encodes the vote for a candidate that has sent this request with this instance number.
    /// Returns as [`encode`](Self::encode).
    pub(crate) fn encode_vote(
        &self,
        to: NodeId,
        request: &VoteRequest,
        instance: u8,
        buffer: &mut [u8],
    ) -> Option<usize> {
        self.encode_kind(to, request.term, VOTE_FOR_LOG, &request.vote(instance), buffer)
    }

    /// Encodes a message of this kind with the content of `message`. Returns as
    /// [`encode`](Self::encode).
    pub(crate) fn encode_kind(
        &self,
        to: NodeId,
        term: Term,
        kind: u8,
        message: &Message<'_>,
        buffer: &mut [u8],
    ) -> Option<usize> {
        let mut fixed = FixedPart::new();
        self.write_header(to, term, kind, fixed.0.first_chunk_mut()?);
        let items = message.write(&mut fixed, self.crc)?;
        let fixed = fixed.0.get_mut(..fixed_size(kind)?)?;
        let (sum, counted) = fixed.split_first_chunk_mut()?;
        put_u32::<0, 4>(sum, (self.crc)(0, counted));
        put_bytes(put_bytes(buffer, fixed)?, items)?;
        Some(fixed.len() + items.len())
    }
}
