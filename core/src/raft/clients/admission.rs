//! Admission control: how much of the ring and the store each kind of record may use.

use quoring_ring::{HEADER, Kind, Position, UNIT, Writer, record_size};

use crate::base::request::RequestId;
use crate::base::types::NodeId;
use crate::log::capacity::Capacity;
use crate::wire::APPEND_HEADER;

/// The free space of the store, in bytes of records. Each kind of record leaves space for the kinds
/// that are more important:
///
/// ```text
///   0                                                            free
///   | clients | a leader's entries | no-ops, configurations | votes |
/// ```
///
/// Records that are in the ring but not durable yet count against this space.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub(crate) struct StoreSpace {
    /// The capacity of an empty log, at most `usize::MAX`.
    pub(super) capacity: usize,
    pub(super) fill: Fill,
    /// The limit for no-op and configuration entries. Without them, no leader could make progress
    /// with a full log.
    pub(super) control: usize,
    /// The limit for entries from the leader.
    pub(super) commands: usize,
    /// The limit for new proposals of clients.
    pub(super) clients: usize,
    /// The size of the largest possible entry.
    pub(super) largest: usize,
}

/// The fill level of the log.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
pub(crate) enum Fill {
    /// Less than half full.
    Low,
    /// At least half full.
    Half,
    /// At least three quarters full, or too full for the largest entry or a waiting batch.
    AlmostFull,
}

impl StoreSpace {
    #[cfg_attr(target_pointer_width = "32", inline(never))]
    pub(crate) fn new(capacity: &Capacity, ring: usize, largest: usize) -> Self {
        let bytes = |bytes: u64| usize::try_from(bytes).unwrap_or(usize::MAX);
        Self::of_bytes(bytes(capacity.total), bytes(capacity.free), ring, largest)
    }

    #[inline(never)]
    fn of_bytes(capacity: usize, free: usize, ring: usize, largest: usize) -> Self {
        const VOTES: usize = 4 * HEADER;
        const NO_OPS: usize = 8 * HEADER;
        let control = free.saturating_sub(VOTES);
        let commands = control.saturating_sub(NO_OPS);
        let clients = commands.saturating_sub(reserve(capacity, ring));
        let fill = match free {
            free if free < capacity / 4 || clients < largest => Fill::AlmostFull,
            free if free < capacity / 2 => Fill::Half,
            _ => Fill::Low,
        };
        Self { capacity, fill, control, commands, clients, largest }
    }

    /// Returns the capacity of an empty log.
    pub(crate) const fn capacity(&self) -> usize {
        self.capacity
    }

    /// Returns the size of the reserve for a leader's entries.
    #[cfg(feature = "versions")]
    pub(crate) fn reserve(&self, ring: usize) -> usize {
        reserve(self.capacity, ring)
    }

    /// Returns the size of the largest possible entry.
    pub(crate) const fn largest(&self) -> usize {
        self.largest
    }

    /// Returns whether the log can fill up.
    pub(crate) const fn is_limited(&self) -> bool {
        self.capacity < usize::MAX
    }

    /// Returns the bytes that records take, or that are reserved for votes.
    pub(crate) fn used(&self) -> usize {
        self.capacity.saturating_sub(self.control)
    }

    /// Returns the fill level.
    pub(crate) const fn fill(&self) -> Fill {
        self.fill
    }

    /// Returns whether entries of clients with this many bytes fit after half of the log was
    /// purged.
    pub(super) fn fits_half_full_log(&self, bytes: usize, ring: usize) -> bool {
        bytes <= self.in_half_full_log(ring)
    }

    /// Returns the space that clients have in a log that is half full.
    pub(super) fn in_half_full_log(&self, ring: usize) -> usize {
        Self::of_bytes(self.capacity, self.capacity / 2, ring, self.largest).clients
    }

    /// Notes that clients need this many bytes at once, and returns whether they lack them. A batch
    /// can be larger than any entry, so the log then counts as almost full until the next write.
    pub(super) const fn note_need(&mut self, bytes: usize) -> bool {
        let lacks_space = bytes > self.clients;
        if lacks_space {
            self.fill = Fill::AlmostFull;
        }
        lacks_space
    }
}

fn reserve(capacity: usize, ring: usize) -> usize {
    (capacity / 8).min(ring)
}

/// The end of the space for client entries. It only grows while the store does not change, so it is
/// computed again only when it is used up.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Default)]
pub(crate) struct ClientLimit {
    pub(super) end: Position,
    /// The last index that may be used; 0 if the limit is unknown.
    pub(super) last: u64,
}

impl ClientLimit {
    /// Returns whether `count` more entries with `size` bytes in all stay within the limit.
    pub(super) fn allows(&self, ring: &Writer<'_>, size: usize, count: u32) -> bool {
        let (left, capacity) = (self.end.since(ring.accepted()) as usize, ring.capacity() / UNIT);
        // The distance to a position that was already passed is almost 2^32 units. Compare it
        // before the multiplication, which would overflow on a 32-bit machine.
        left <= capacity && size <= left * UNIT && ring.last().wrapping_add(count.into()) <= self.last
    }
}

/// A summary of a batch of requests: the space that it needs, and whether it opens a session.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Default)]
pub(crate) struct Batch {
    /// The size of their records in bytes.
    pub(super) size: usize,
    pub(super) count: u32,
    /// Whether one of them opens a session.
    pub(super) opens: bool,
}

impl Batch {
    pub(super) fn add(&mut self, kind: Kind, request: &RequestId, command: &[u8]) {
        self.size = record_size(RequestId::SIZE + command.len()).saturating_add(self.size);
        self.count += 1;
        self.opens |= opens_session(kind, request);
    }
}

pub(super) fn opens_session(kind: Kind, request: &RequestId) -> bool {
    kind == Kind::Session && request.sequence == 0
}

/// The reservation for a waiting batch; see `fair_share.rs`.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Default)]
pub(crate) struct FairShare {
    /// The position at which the reservation started, or before which the next one must not start.
    pub(super) not_before: Position,
    /// The peer that has the reservation, or had the last one.
    pub(super) peer: NodeId,
    /// The remaining heartbeat ticks of the reservation; 0 if there is none.
    pub(super) ticks: u8,
    /// Whether any forwarded batch is waiting for space in the log.
    pub(super) has_waiting_batch: bool,
}

/// The space that a waiting batch needs.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Default)]
pub(crate) struct Budget {
    /// The size of their records in bytes.
    pub(super) size: usize,
    pub(super) count: u32,
}

/// Returns the maximum size of a command in bytes, so that every entry fits a ring of `capacity`
/// bytes and messages of `message` bytes. `None` if these are too small.
pub const fn command_limit(capacity: usize, message: usize) -> Option<usize> {
    let Some(in_message) = message.checked_sub(APPEND_HEADER) else { return None };
    // The message stores the length of its records in 16 bits.
    let in_message = if in_message > u16::MAX as usize { u16::MAX as usize } else { in_message };
    let record = if capacity / 2 < in_message { capacity / 2 } else { in_message };
    // Records are padded to a multiple of the header size.
    (record / HEADER * HEADER).checked_sub(HEADER)
}
