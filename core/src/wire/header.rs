//! The header of every message: checksum, version, kind, sender, receiver, cluster and term.

use core::fmt;
use core::hash::{Hash, Hasher};
use core::num::NonZeroU32;

use quoring_ring::{Crc32c, Expected, continue_crc32c};

use super::fixed_part::FixedPart;
use super::kinds::{FORWARD, HEADER, INSTALL_SNAPSHOT, VERSION, fixed_size, has_bootstrap_id};
use crate::base::bytes::{put_bytes, put_u32, u8_at, u32_at};
use crate::base::types::{ClusterId, NodeId, Term};

/// The number of bits for the kind. The version takes the rest of the byte.
const KIND_BITS: u32 = 5;

/// The values that a node writes to the header of its messages, and expects in the messages that it
/// receives.
#[derive(Clone, Copy, Debug)]
pub struct Envelope {
    /// The cluster id.
    pub cluster: ClusterId,
    /// The cluster's bootstrap id; 0 if the node does not know it yet. It separates the cluster
    /// from an earlier one with the same id.
    pub bootstrap_id: u32,
    /// The id of this node.
    pub node: NodeId,
    /// The instance number of this node: random at each start, so that two nodes with one id have
    /// different ones.
    pub instance: u8,
    /// The checksum function.
    pub crc: Crc32c,
}

/// The sender of a message.
#[derive(Clone, Copy)]
pub(crate) struct Sender {
    pub(crate) node: NodeId,
    /// Its instance number.
    pub(crate) instance: u8,
    pub(crate) term: Term,
}

/// Why a message was refused. The message was ignored.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
#[cfg_attr(feature = "defmt", derive(defmt::Format))]
#[non_exhaustive]
#[repr(u32)] // With a one-byte tag, a microcontroller would copy the error byte by byte.
pub enum FrameError {
    /// The message has the wrong length for its kind.
    Length,
    /// The message has this unsupported version.
    Version(u8),
    /// The message was damaged.
    Checksum,
    /// The message belongs to another cluster.
    Cluster(ClusterId),
    /// The message is for another node, or its sender is invalid.
    Address,
    /// The message has an unknown kind or an invalid field.
    Malformed,
}

// Function pointers cannot be compared reliably, and all checksum functions compute the same.
impl PartialEq for Envelope {
    fn eq(&self, other: &Self) -> bool {
        self.fields() == other.fields()
    }
}

impl Eq for Envelope {}

impl Hash for Envelope {
    fn hash<H: Hasher>(&self, state: &mut H) {
        self.fields().hash(state);
    }
}

impl Envelope {
    const fn fields(&self) -> (ClusterId, u32, NodeId, u8) {
        (self.cluster, self.bootstrap_id, self.node, self.instance)
    }

    /// Returns the values with which the receiver of a message decodes it, for tools that observe a
    /// link.
    pub fn for_receiver(cluster: ClusterId, crc: Crc32c, bytes: &[u8]) -> Option<Self> {
        let header = bytes.first_chunk::<HEADER>()?;
        let node = NodeId::new(u8_at::<7, HEADER>(header))?;
        let bootstrap_id = if has_bootstrap_id(kind(bytes)) { u32_at::<8, HEADER>(header) ^ cluster.0 } else { 0 };
        Some(Self { cluster, bootstrap_id, node, instance: 0, crc })
    }

    /// Returns the bootstrap id of the cluster, once the node knows it.
    pub(crate) fn bootstrap_id(&self) -> NonZeroU32 {
        NonZeroU32::new(self.bootstrap_id).unwrap_or(NonZeroU32::MIN)
    }

    /// Decodes the body of a message with `decode`.
    pub(crate) fn read<'b, M>(
        &self,
        bytes: &'b [u8],
        decode: impl FnOnce(&'b [u8], Crc32c) -> Result<M, FrameError>,
    ) -> Result<M, FrameError> {
        let header = bytes.first_chunk::<HEADER>().ok_or(FrameError::Length)?;
        match u8_at::<4, HEADER>(header) >> KIND_BITS {
            VERSION => decode(bytes, self.crc),
            version => Err(FrameError::Version(version)),
        }
    }

    /// Returns the sender of a message, and checks the receiver and the cluster. Call it after
    /// [`read`](Self::read), which verifies the checksum.
    pub(crate) fn sender(&self, bytes: &[u8]) -> Result<Sender, FrameError> {
        let header = bytes.first_chunk::<HEADER>().ok_or(FrameError::Length)?;
        let cluster = ClusterId(u32_at::<8, HEADER>(header));
        if cluster != self.cluster_field(kind(bytes)) {
            return Err(FrameError::Cluster(cluster));
        }
        let node = NodeId::new(u8_at::<6, HEADER>(header));
        match node.filter(|&node| node != self.node && u8_at::<7, HEADER>(header) == self.node.get()) {
            Some(node) => {
                Ok(Sender { node, instance: u8_at::<5, HEADER>(header), term: Term(u32_at::<12, HEADER>(header)) })
            }
            None => Err(FrameError::Address),
        }
    }

    /// Writes the header except for the checksum.
    pub(crate) fn write_header(&self, to: NodeId, term: Term, kind: u8, header: &mut [u8; HEADER]) {
        put_u32::<4, HEADER>(
            header,
            u32::from_le_bytes([VERSION << KIND_BITS | kind, self.instance, self.node.get(), to.get()]),
        );
        put_u32::<8, HEADER>(header, self.cluster_field(kind).0);
        put_u32::<12, HEADER>(header, term.0);
    }

    /// Returns the cluster field for this kind: the cluster's id, XOR its bootstrap id. Recovery
    /// messages contain the id alone, because nodes learn the bootstrap id from them.
    const fn cluster_field(&self, kind: u8) -> ClusterId {
        ClusterId(if has_bootstrap_id(kind) { self.cluster.0 ^ self.bootstrap_id } else { self.cluster.0 })
    }
}

/// Returns the kind of a message; 0, which is invalid, if the message is too short.
pub(crate) fn kind(bytes: &[u8]) -> u8 {
    bytes.first_chunk::<HEADER>().map_or(0, u8_at::<4, HEADER>) & ((1 << KIND_BITS) - 1)
}

/// Returns whether a message is an append, or the response of a follower that has accepted one.
pub fn is_replication(bytes: &[u8]) -> bool {
    matches!(kind(bytes), super::APPEND | super::APPEND_RESPONSE)
}

/// Returns the sender of a message, if it is from another node and for node `to`.
#[inline]
pub fn sender_to(bytes: &[u8], to: NodeId) -> Option<NodeId> {
    let header = bytes.first_chunk::<HEADER>()?;
    NodeId::new(u8_at::<6, HEADER>(header)).filter(|&from| from != to && u8_at::<7, HEADER>(header) == to.get())
}

/// Returns the sender's instance number; 0 if the message is too short.
pub(crate) fn instance(bytes: &[u8]) -> u8 {
    bytes.first_chunk::<HEADER>().map_or(0, u8_at::<5, HEADER>)
}

/// Returns the fixed part of a message, `N` bytes long, if its checksum is correct. Without `crc`,
/// the checksum is not verified.
#[inline(always)]
pub(super) fn check<const N: usize>(bytes: &[u8], crc: Option<Crc32c>) -> Result<&[u8; N], FrameError> {
    let fixed = bytes.first_chunk::<N>().ok_or(FrameError::Length)?;
    match crc {
        Some(crc) if u32_at::<0, N>(fixed) != checksum(fixed, crc) => Err(FrameError::Checksum),
        _ => Ok(fixed),
    }
}

/// Copies the fixed part of a message of any other kind, and returns the rest. Only snapshot chunks
/// and forwarded commands have a rest.
pub(super) fn check_rare<'b>(
    kind: u8,
    bytes: &'b [u8],
    crc: Crc32c,
    fixed: &mut FixedPart,
) -> Result<&'b [u8], FrameError> {
    let size = fixed_size(kind).ok_or(FrameError::Malformed)?;
    let (head, rest) = bytes.split_at_checked(size).ok_or(FrameError::Length)?;
    let (sum, counted) = head.split_first_chunk().expected().ok_or(FrameError::Length)?;
    if !rest.is_empty() && !matches!(kind, INSTALL_SNAPSHOT | FORWARD) {
        return Err(FrameError::Length);
    }
    if u32_at::<0, 4>(sum) != crc(0, counted) {
        return Err(FrameError::Checksum);
    }
    put_bytes(&mut fixed.0, head).expected();
    Ok(rest)
}

/// Writes the checksum of the fixed part and returns its length.
#[inline(always)]
pub(super) fn finish<const N: usize>(fixed: &mut [u8; N], crc: Crc32c) -> usize {
    put_u32::<0, N>(fixed, checksum(fixed, crc));
    N
}

#[inline(always)]
fn checksum<const N: usize>(fixed: &[u8; N], crc: Crc32c) -> u32 {
    continue_crc32c(crc, 0, fixed.get(4..).expected().unwrap_or_default())
}

impl fmt::Display for FrameError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Length => f.write_str("frame of the wrong length"),
            Self::Version(version) => write!(f, "frame of version {version}; this node has version {VERSION}"),
            Self::Checksum => f.write_str("frame with a wrong checksum"),
            Self::Cluster(cluster) => {
                write!(f, "frame of another cluster, or of an earlier one with this id: {:#x}", cluster.0)
            }
            Self::Address => f.write_str("frame for another node"),
            Self::Malformed => f.write_str("frame of an unknown kind or with an invalid field"),
        }
    }
}

impl core::error::Error for FrameError {}
