//! The ids of clients and of their requests.

use core::fmt;

use super::bytes::{u32_at, u64_at};
use super::types::NodeId;

/// The id of a client: a session or an open stream. No two clients of a cluster have the same id,
/// because each contains the incarnation of its node.
///
/// ```text
///  63     56                       24               0
///  +--------+------------------------+---------------+
///  | node   | incarnation            | number        |      numbers start at 1
///  +--------+------------------------+---------------+
/// ```
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Default)]
#[cfg_attr(feature = "defmt", derive(defmt::Format))]
#[cfg_attr(feature = "recording", derive(serde::Serialize, serde::Deserialize))]
pub struct ClientId(pub u64);

impl ClientId {
    /// No client.
    pub const NONE: Self = Self(0);
    /// The maximum number of clients in one incarnation.
    pub(crate) const NUMBERS: u32 = (1 << 24) - 1;

    /// Returns the id of client `number` in an incarnation of `node`.
    pub(crate) const fn new(node: NodeId, incarnation: u32, number: u32) -> Self {
        Self((node.get() as u64) << 56 | (incarnation as u64) << 24 | (number & Self::NUMBERS) as u64)
    }

    /// Returns the node that assigned the id, or `None` if there is no such node.
    pub const fn node(self) -> Option<NodeId> {
        NodeId::new((self.0 >> 56) as u8)
    }

    /// Returns the incarnation of that node.
    pub const fn incarnation(self) -> u32 {
        (self.0 >> 24) as u32
    }
}

impl fmt::Display for ClientId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}.{}.{}", self.0 >> 56, self.incarnation(), self.0 as u32 & Self::NUMBERS)
    }
}

/// The id of a request. It precedes the command in entries of the kinds
/// [`Session`](quoring_ring::Kind::Session) and [`Stream`](quoring_ring::Kind::Stream).
///
/// ```text
///  0        8          12        16
///  +--------+----------+---------+----------------
///  | client | sequence | session | command ...          little-endian
///  +--------+----------+---------+----------------
/// ```
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Default)]
#[cfg_attr(feature = "defmt", derive(defmt::Format))]
#[cfg_attr(feature = "recording", derive(serde::Serialize, serde::Deserialize))]
pub struct RequestId {
    /// The client.
    pub client: ClientId,
    /// The number of the request among the client's requests. In a session, request 0 opens it.
    pub sequence: u32,
    /// In a session, the low half of the index of the entry that opened it. In the request that
    /// opens a session, the number of sessions that the cluster keeps. 0 in a stream.
    pub session: u32,
}

impl RequestId {
    /// The encoded size in bytes.
    pub const SIZE: usize = 16;

    /// A *probe*, without its client: an [`Inquiry`] about a number that no command has. Its client
    /// has no session, and only learns that the entry was committed.
    pub const PROBE: Self = Inquiry::Odd.about(Self { client: ClientId::NONE, sequence: u32::MAX, session: 0 });

    /// Encodes the bytes before the command.
    pub const fn encode(&self) -> [u8; Self::SIZE] {
        (self.client.0 as u128 | (self.sequence as u128) << 64 | (self.session as u128) << 96).to_le_bytes()
    }

    /// Decodes the payload of an entry into the request id and the command.
    pub fn decode(payload: &[u8]) -> Option<(Self, &[u8])> {
        let (head, command) = payload.split_first_chunk::<{ Self::SIZE }>()?;
        let request = Self {
            client: ClientId(u64_at::<0, _>(head)),
            sequence: u32_at::<8, _>(head),
            session: u32_at::<12, _>(head),
        };
        Some((request, command))
    }
}

/// A request of a session that only asks for the outcome of another request. It has the same id,
/// except for one of the two highest bits of `session`. Nodes that do not support inquiries see an
/// expired session, so it has no effect on any node.
///
/// Successive inquiries alternate between the two bits, so that a duplicate is not mistaken for the
/// next inquiry.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
#[cfg_attr(feature = "defmt", derive(defmt::Format))]
#[non_exhaustive]
pub enum Inquiry {
    /// The first inquiry, the third one, and so on.
    Odd,
    /// The others.
    Even,
}

impl Inquiry {
    /// The bits of `session` that an inquiry may invert.
    pub(crate) const BITS: u32 = Self::Odd.bit() | Self::Even.bit();

    /// Returns the id of the inquiry about `request`.
    pub const fn about(self, request: RequestId) -> RequestId {
        RequestId { session: request.session ^ self.bit(), ..request }
    }

    /// Returns the form of the next inquiry.
    #[must_use]
    pub const fn next(self) -> Self {
        match self {
            Self::Odd => Self::Even,
            Self::Even => Self::Odd,
        }
    }

    const fn bit(self) -> u32 {
        match self {
            Self::Odd => 1 << 31,
            Self::Even => 1 << 30,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_request_identifies_node_incarnation_and_client() {
        let client = ClientId::new(NodeId::new(31).unwrap(), 0xDEAD_BEEF, 7);
        assert_eq!((client.node(), client.incarnation(), client.0 & 0xFF_FFFF), (NodeId::new(31), 0xDEAD_BEEF, 7));
        assert_eq!(std::format!("{client}"), "31.3735928559.7");
        let request = RequestId { client, sequence: 5, session: 8 };
        let bytes = [&request.encode()[..], b"on"].concat();
        assert_eq!(RequestId::decode(&bytes), Some((request, &b"on"[..])));
        assert_eq!(RequestId::decode(&bytes[..15]), None);
        assert_eq!(ClientId(u64::MAX).node(), None);
    }
}
