//! The headers of pages and of snapshots.

use core::num::NonZeroU32;

use quoring_core::{ClusterId, EntryId, LogIndex, Members, NodeId, Snapshot, Term};
use quoring_ring::Crc32c;

use super::buffers::Aligned;
use super::format::{HEADER, LENGTH_UNIT, Layout, MAX_PAGE_SIZE, Owner, field, join};

/// The flag in the word field of a page header for media whose words are written in no order.
const UNORDERED: u8 = 0x80;
const VERSION: u8 = 2;
const PAGE_MAGIC: [u8; 3] = *b"QPL";
const SLOT_MAGIC: [u8; 3] = *b"QPS";
/// The offset of the checksum in a header.
const SUM: usize = 60;

/// Why a page was opened.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
#[cfg_attr(feature = "defmt", derive(defmt::Format))]
pub enum Origin {
    /// The page before was full.
    Opened,
    /// The page contains the live records of older pages. It is valid only with its first batch.
    Merged,
}

/// The header of a page, written twice at its beginning. `STORE.md` shows its bytes.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
#[cfg_attr(feature = "defmt", derive(defmt::Format))]
pub struct PageHeader {
    /// The node that the log belongs to.
    pub owner: Owner,
    /// The division of the medium.
    pub layout: Layout,
    /// Bytes of a word, when the page was opened.
    pub word: u32,
    /// Whether the medium writes words in order. It decides where batches begin after a restart.
    pub ordered: bool,
    /// Bytes of a page.
    pub page: u32,
    /// Why the page was opened.
    pub origin: Origin,
    /// The sequence number of the page. It rises by one with each page that is opened.
    pub sequence: u32,
    /// The first rank of the page in the order of the log.
    pub first_rank: u32,
    /// The last rank. A merged page has the ranks of all pages that it replaces.
    pub last_rank: u32,
    /// The sequence number of the page before, when this one was opened.
    pub previous: u32,
    /// The number of batches on the page before, at that time.
    pub previous_batches: u16,
    /// The last entry of the log before this page.
    pub before: EntryId,
    /// The newest term, when the page was opened.
    pub term: Term,
    /// The flags of the newest vote record of that term; 0 for none.
    pub vote: u8,
    /// The newest incarnation at that time; 0 for none.
    pub incarnation: u32,
    /// A random number in the checksums of this page, on media that need one. Clients cannot
    /// predict checksums with it.
    pub salt: u32,
}

impl PageHeader {
    pub(super) fn encode(&self, crc: Crc32c) -> Aligned<HEADER> {
        let word = self.word.trailing_zeros() as u8 | if self.ordered { 0 } else { UNORDERED };
        let fields = [
            first_field(PAGE_MAGIC, VERSION),
            self.owner.cluster.0,
            u32::from_le_bytes([self.owner.node.get(), word, self.origin as u8, self.vote]),
            join((self.page / LENGTH_UNIT) as u16, self.previous_batches),
            join(self.layout.log_pages, self.layout.snapshot_pages),
            self.sequence,
            self.first_rank,
            self.last_rank,
            self.previous,
            self.incarnation,
            self.before.index.0 as u32,
            (self.before.index.0 >> 32) as u32,
            self.before.term.0,
            self.term.0,
            self.salt,
        ];
        seal(&fields, crc)
    }

    /// Decodes 64 bytes, also for tools that search a dump. Returns `None` if they are no page
    /// header, and `Err` with the version of the format if that is not supported.
    pub fn parse(bytes: &[u8; HEADER], crc: Crc32c) -> Option<Result<Self, u8>> {
        let version = opened(bytes, PAGE_MAGIC, crc)?;
        if version != VERSION {
            return Some(Err(version));
        }
        let [node, word, origin, vote] = get(bytes, 8).to_le_bytes();
        let origin = match origin {
            0 => Origin::Opened,
            1 => Origin::Merged,
            _ => return None,
        };
        let owner = Owner { cluster: ClusterId(get(bytes, 4)), node: NodeId::new(node)? };
        let layout = Layout { log_pages: get(bytes, 16) as u16, snapshot_pages: get(bytes, 18) as u16 };
        let index = LogIndex(get_long(bytes, 40));
        let header = Self {
            owner,
            layout,
            word: 1_u32.checked_shl(u32::from(word & !UNORDERED))?,
            ordered: word & UNORDERED == 0,
            page: page_size(get(bytes, 12) as u16),
            origin,
            sequence: get(bytes, 20),
            first_rank: get(bytes, 24),
            last_rank: get(bytes, 28),
            previous: get(bytes, 32),
            previous_batches: get(bytes, 14) as u16,
            before: EntryId { term: Term(get(bytes, 48)), index },
            term: Term(get(bytes, 52)),
            vote,
            incarnation: get(bytes, 36),
            salt: get(bytes, 56),
        };
        (header.first_rank <= header.last_rank).then_some(Ok(header))
    }
}

/// Decodes the size of a page. The largest one does not fit the field and is stored as 0.
const fn page_size(steps: u16) -> u32 {
    if steps == 0 { MAX_PAGE_SIZE } else { steps as u32 * LENGTH_UNIT }
}

/// The header of a snapshot, written last: a snapshot without one is unfinished. `STORE.md` shows
/// its bytes.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
#[cfg_attr(feature = "defmt", derive(defmt::Format))]
pub struct SnapshotHeader {
    /// The node that the snapshot belongs to.
    pub owner: Owner,
    /// The sequence number of the snapshot. It rises by one with each finished snapshot.
    pub sequence: u32,
    /// The last entry, length, checksum and configuration of the snapshot.
    pub snapshot: Snapshot,
}

impl SnapshotHeader {
    pub(super) fn encode(&self, crc: Crc32c) -> Aligned<HEADER> {
        let Snapshot { last, length, checksum, members, bootstrap_id } = self.snapshot;
        let [voters, outgoing, learners] = members.bits();
        let fields = [
            first_field(SLOT_MAGIC, VERSION),
            self.owner.cluster.0,
            u32::from(self.owner.node.get()),
            self.sequence,
            last.index.0 as u32,
            (last.index.0 >> 32) as u32,
            last.term.0,
            length as u32,
            (length >> 32) as u32,
            checksum,
            voters,
            bootstrap_id.get(),
            outgoing,
            learners,
            0,
        ];
        seal(&fields, crc)
    }

    /// Decodes 64 bytes, also for tools that search a dump. Returns `None` if they are no snapshot
    /// header of a supported version.
    pub fn parse(bytes: &[u8; HEADER], crc: Crc32c) -> Option<Self> {
        if opened(bytes, SLOT_MAGIC, crc)? != VERSION {
            return None;
        }
        let node = get(bytes, 8) as u8;
        let index = LogIndex(get_long(bytes, 16));
        let snapshot = Snapshot {
            last: EntryId { term: Term(get(bytes, 24)), index },
            length: get_long(bytes, 28),
            checksum: get(bytes, 36),
            members: Members::from_bits([get(bytes, 40), get(bytes, 48), get(bytes, 52)]),
            bootstrap_id: NonZeroU32::new(get(bytes, 44))?,
        };
        let owner = Owner { cluster: ClusterId(get(bytes, 4)), node: NodeId::new(node)? };
        Some(Self { owner, sequence: get(bytes, 12), snapshot })
    }
}

/// Returns the first field of a header.
const fn first_field([a, b, c]: [u8; 3], version: u8) -> u32 {
    u32::from_le_bytes([a, b, c, version])
}

/// Returns a header with these fields and their checksum.
#[inline(never)]
fn seal(fields: &[u32; SUM / 4], crc: Crc32c) -> Aligned<HEADER> {
    let mut header = Aligned([0; HEADER]);
    if let Some((bytes, sum)) = header.0.split_last_chunk_mut() {
        for (place, field) in bytes.as_chunks_mut().0.iter_mut().zip(fields) {
            *place = field.to_le_bytes();
        }
        *sum = crc(0, bytes).to_le_bytes();
    }
    header
}

/// Returns the bits in which the checksum of a header is wrong.
pub(super) fn syndrome(bytes: &[u8; HEADER], crc: Crc32c) -> u32 {
    crc(0, bytes.get(..SUM).unwrap_or_default()) ^ get(bytes, SUM)
}

/// Returns whether a page that starts with these bytes belongs to a log or to its snapshots.
#[doc(hidden)]
#[must_use]
pub fn starts_log_page(bytes: &[u8]) -> bool {
    matches!(bytes.first_chunk(), Some(&(PAGE_MAGIC | SLOT_MAGIC)))
}

/// Returns the version of a header if its magic number and checksum are right.
fn opened(bytes: &[u8; HEADER], magic: [u8; 3], crc: Crc32c) -> Option<u8> {
    let [_, _, _, version, ..] = *bytes;
    (get(bytes, 0) == first_field(magic, version) && syndrome(bytes, crc) == 0).then_some(version)
}

/// Returns the 4 bytes at `at`.
// Cores without atomics, such as the Cortex-M0, also lack loads without alignment.
#[cfg_attr(not(target_has_atomic = "32"), inline(never))]
fn get(bytes: &[u8; HEADER], at: usize) -> u32 {
    field(bytes, at)
}

/// Returns the 8 bytes at `at`.
fn get_long(bytes: &[u8; HEADER], at: usize) -> u64 {
    u64::from(get(bytes, at)) | u64::from(get(bytes, at + 4)) << 32
}
