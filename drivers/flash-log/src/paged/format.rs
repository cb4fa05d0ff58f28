//! The on-flash format: sizes, offsets, headers and checksums. `STORE.md` describes it. All numbers
//! are little-endian, all checksums are CRC-32C.

use core::num::NonZeroU32;

use quoring_core::{ClusterId, EntryId, LogIndex, Members, NodeId, Snapshot, Term};
use quoring_ring::{ALIGN, Crc32c, continue_crc32c};

use super::error::LayoutError;
use quoring_ports::Geometry;

/// Bytes of a [`PageHeader`] and of a [`SnapshotHeader`].
pub(super) const HEADER: usize = 64;
/// Bytes of a [`BatchHeader`].
pub(super) const BATCH_HEADER: u32 = 12;
/// Bytes of the checksum at the end of a batch.
pub(super) const TRAILER: u32 = 4;
/// The unit of a batch's length field.
pub(super) const LENGTH_UNIT: u32 = ALIGN as u32;
/// Bytes of the largest page.
const MAX_PAGE_SIZE: u32 = 1 << 20;
/// The largest number of record bytes in a batch.
pub(super) const MAX_BATCH_BODY: u32 = u16::MAX as u32 * LENGTH_UNIT;

/// The flag in the word field of a page header for media whose words are written in no order.
const UNORDERED: u8 = 0x80;
/// The largest number of bytes that flash programs at once.
pub(super) const PROGRAM: u32 = 256;

const VERSION: u8 = 2;
const PAGE_MAGIC: [u8; 3] = *b"QPL";
const SLOT_MAGIC: [u8; 3] = *b"QPS";
/// The offset of the checksum in a header.
const SUM: usize = 60;

const _: () = assert!(MAX_PAGE_SIZE / LENGTH_UNIT == 1 << 16, "the largest page, and no other, leaves 0 in 16 bits");
const _: () = assert!(BATCH_HEADER + TRAILER == LENGTH_UNIT, "records of a batch end as aligned as it began");

/// The node that a log belongs to.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
#[cfg_attr(feature = "defmt", derive(defmt::Format))]
pub struct Owner {
    /// The cluster.
    pub cluster: ClusterId,
    /// The node.
    pub node: NodeId,
}

impl Owner {
    /// Returns this node of this cluster.
    #[must_use]
    pub const fn new(cluster: ClusterId, node: NodeId) -> Self {
        Self { cluster, node }
    }
}

/// The division of a medium: first the pages of the log, then those of two snapshots.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
#[cfg_attr(feature = "defmt", derive(defmt::Format))]
pub struct Layout {
    /// Pages of the log, at least 3.
    pub log_pages: u16,
    /// Pages of each of the two snapshots; 0 for a log without snapshots.
    pub snapshot_pages: u16,
}

impl Layout {
    /// Returns a layout with this many pages for the log, and for each of the two snapshots.
    #[must_use]
    pub const fn new(log_pages: u16, snapshot_pages: u16) -> Self {
        Self { log_pages, snapshot_pages }
    }
}

/// The parameters of the format.
#[derive(Clone, Copy, Debug)]
pub(super) struct Format {
    pub(super) owner: Owner,
    pub(super) layout: Layout,
    pub(super) geometry: Geometry,
    pub(super) crc: Crc32c,
}

impl Format {
    /// Validates the parameters. The rest of the store relies on these checks.
    pub(super) fn new(
        owner: Owner,
        layout: Layout,
        geometry: Geometry,
        crc: Crc32c,
        largest: u32,
    ) -> Result<Self, LayoutError> {
        let format = Self { owner, layout, geometry, crc };
        let Geometry { word, page, pages, .. } = geometry;
        let used = format.pages() as u32;
        if !word.is_power_of_two() || word > 256 {
            return Err(LayoutError::WordSize(word));
        }
        if !page.is_multiple_of(format.unit()) || page > MAX_PAGE_SIZE {
            return Err(LayoutError::PageSize(page));
        }
        if layout.log_pages < 3 {
            return Err(LayoutError::TooFewPages(layout.log_pages));
        }
        if used > pages || u64::from(page) * u64::from(pages) > u64::from(u32::MAX) {
            return Err(LayoutError::TooManyPages(used));
        }
        let least = format.data() + format.extent(largest) + format.extent(0) + format.extent(2 * LENGTH_UNIT) * 4;
        if page < least + least / 4 {
            return Err(LayoutError::PageTooSmall(least + least / 4));
        }
        Ok(format)
    }

    pub(super) const fn page(&self) -> u32 {
        self.geometry.page
    }

    /// Returns the alignment of batches and headers.
    pub(super) const fn unit(&self) -> u32 {
        if self.geometry.word > LENGTH_UNIT { self.geometry.word } else { LENGTH_UNIT }
    }

    /// Rounds `bytes` up to whole units.
    const fn in_units(&self, bytes: u32) -> u32 {
        // The compiler does not know that units are powers of two. It would emit a division, which
        // is a slow loop on small cores.
        let below = self.geometry.word.wrapping_sub(1) | (LENGTH_UNIT - 1);
        (bytes + below) & !below
    }

    /// Returns the bytes that a header occupies.
    #[cfg_attr(target_pointer_width = "32", inline(never))]
    pub(super) const fn header(&self) -> u32 {
        self.in_units(HEADER as u32)
    }

    /// Returns the offset of the mark in a page, after both copies of the header.
    pub(super) const fn mark(&self) -> u32 {
        2 * self.header()
    }

    /// Returns the offset of the first batch in a page, after the mark.
    #[cfg_attr(target_pointer_width = "32", inline(never))]
    pub(super) const fn data(&self) -> u32 {
        self.mark() + self.unit()
    }

    /// Returns the number of pages of the log and of both snapshots.
    pub(super) const fn pages(&self) -> usize {
        self.layout.log_pages as usize + 2 * self.layout.snapshot_pages as usize
    }

    /// Returns the bytes of a page that are available for batches.
    pub(super) const fn usable(&self) -> u32 {
        self.page().saturating_sub(self.data())
    }

    /// Returns the bytes that a batch with `body` bytes of records occupies.
    #[cfg_attr(target_pointer_width = "32", inline(never))]
    pub(super) const fn extent(&self, body: u32) -> u32 {
        self.in_units(body + BATCH_HEADER + TRAILER)
    }

    /// Returns the bytes of records that are guaranteed to fit into `room` bytes. In the worst
    /// case, each batch holds one of the smallest records, and a record of `largest` bytes just
    /// does not fit at the end.
    pub(super) const fn guaranteed(&self, room: u32, largest: u32) -> u32 {
        if room == 0 {
            return 0;
        }
        let room = (room + self.unit()).saturating_sub(self.in_units(largest + LENGTH_UNIT));
        // The extent of the smallest batch is a power of two as well.
        (room >> self.in_units(2 * LENGTH_UNIT).trailing_zeros()) * LENGTH_UNIT
    }

    /// Returns the length of the end of a batch that an interrupted write of its last word can
    /// damage.
    pub(super) const fn tail(&self) -> u32 {
        if self.geometry.word > TRAILER { self.geometry.word } else { TRAILER }
    }

    /// Returns the bytes of the last page that entries leave free for votes.
    pub(super) const fn reserve(&self) -> u32 {
        let (least, share) = (self.extent(2 * LENGTH_UNIT) * 2, self.usable() / 8);
        if share > least { share & !(self.unit() - 1) } else { least }
    }

    /// Returns the reserve for votes, rounded up by one unit because of alignment.
    pub(super) const fn vote_reserve(&self) -> u32 {
        self.reserve() + self.unit()
    }

    /// Returns the offset of page `number`.
    pub(super) const fn base(&self, number: usize) -> u32 {
        number as u32 * self.page()
    }

    /// Returns the offset of snapshot slot 0 or 1.
    pub(super) const fn slot(&self, slot: usize) -> u32 {
        (self.layout.log_pages as u32 + slot as u32 * self.layout.snapshot_pages as u32) * self.page()
    }

    /// Returns the bytes of the largest snapshot.
    pub(super) const fn slot_bytes(&self) -> u32 {
        (self.layout.snapshot_pages as u32 * self.page()).saturating_sub(self.header())
    }

    /// Returns the number of bytes to clear before a page is reused on a medium without erase.
    pub(super) const fn clear_length(&self) -> u32 {
        if self.geometry.ordered { self.page() } else { self.data() }
    }

    /// Returns whether no operation programs the bytes before `at` together with those after it.
    /// Flash that programs several words at once does so within aligned blocks of 256 bytes.
    pub(super) fn is_program_boundary(&self, at: u32) -> bool {
        self.geometry.ordered || self.geometry.erased.is_none() || at.is_multiple_of(PROGRAM)
    }

    /// Returns the first such boundary at or after offset `at` of page `number`.
    pub(super) fn next_program_boundary(&self, number: usize, at: u32) -> u32 {
        let offset = self.base(number) + at;
        if self.is_program_boundary(offset) { at } else { at + offset.wrapping_neg() % PROGRAM }
    }

    /// Returns the checksum seed of a page. It depends on the log's owner and the sequence number,
    /// so old batches are never valid after the page is reused.
    pub(super) fn page_seed(&self, sequence: u32, salt: u32) -> u32 {
        let owner = (self.crc)(u32::from(self.owner.node.get()), &self.owner.cluster.0.to_le_bytes());
        (self.crc)((self.crc)(owner, &salt.to_le_bytes()), &sequence.to_le_bytes())
    }

    /// Returns the checksum seed of the batch at offset `at` of a page.
    pub(super) fn batch_seed(&self, seed: u32, at: u32) -> u32 {
        continue_crc32c(self.crc, seed, &at.to_le_bytes())
    }

    /// Returns the opposite of an erased bit 0.
    fn written_bit(&self) -> u16 {
        self.geometry.erased.map_or(0, |erased| u16::from(!erased & 1))
    }

    /// Returns the value of a blank byte: zero on media without erase.
    pub(super) fn blank(&self) -> u8 {
        self.geometry.erased.unwrap_or(0)
    }

    pub(super) fn is_blank(&self, bytes: &[u8]) -> bool {
        let (words, rest) = bytes.as_chunks::<4>();
        words.iter().all(|word| *word == [self.blank(); 4]) && rest.iter().all(|byte| *byte == self.blank())
    }
}

/// The reason why a page was begun.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
#[cfg_attr(feature = "defmt", derive(defmt::Format))]
pub enum Origin {
    /// The page before was full.
    Opened,
    /// The page holds the live records of older pages. It is valid only with its first batch.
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
    /// Bytes of a word, when the page was begun.
    pub word: u32,
    /// Whether the medium writes words in order. It decides where batches begin after a restart.
    pub ordered: bool,
    /// Bytes of a page.
    pub page: u32,
    /// The reason why the page was begun.
    pub origin: Origin,
    /// The sequence number of the page. It rises by one with each page that is begun.
    pub sequence: u32,
    /// The first rank of the page in the order of the log.
    pub first_rank: u32,
    /// The last rank. A merged page has the ranks of all pages that it replaces.
    pub last_rank: u32,
    /// The sequence number of the page before, when this one was begun.
    pub previous: u32,
    /// The number of batches on the page before, at that time.
    pub previous_batches: u16,
    /// The last entry of the log before this page.
    pub before: EntryId,
    /// The newest term, when the page was begun.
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
    pub(super) fn encode(&self, crc: Crc32c) -> [u8; HEADER] {
        let mut bytes = [0; HEADER];
        put(&mut bytes, 0, &PAGE_MAGIC);
        put(&mut bytes, 3, &[VERSION]);
        put(&mut bytes, 4, &self.owner.cluster.0.to_le_bytes());
        let word = self.word.trailing_zeros() as u8 | if self.ordered { 0 } else { UNORDERED };
        put(&mut bytes, 8, &[self.owner.node.get(), word, self.origin as u8, self.vote]);
        put(&mut bytes, 12, &((self.page / LENGTH_UNIT) as u16).to_le_bytes());
        put(&mut bytes, 14, &self.previous_batches.to_le_bytes());
        put(&mut bytes, 16, &self.layout.log_pages.to_le_bytes());
        put(&mut bytes, 18, &self.layout.snapshot_pages.to_le_bytes());
        put(&mut bytes, 20, &self.sequence.to_le_bytes());
        put(&mut bytes, 24, &self.first_rank.to_le_bytes());
        put(&mut bytes, 28, &self.last_rank.to_le_bytes());
        put(&mut bytes, 32, &self.previous.to_le_bytes());
        put(&mut bytes, 36, &self.incarnation.to_le_bytes());
        put(&mut bytes, 40, &self.before.index.0.to_le_bytes());
        put(&mut bytes, 48, &self.before.term.0.to_le_bytes());
        put(&mut bytes, 52, &self.term.0.to_le_bytes());
        put(&mut bytes, 56, &self.salt.to_le_bytes());
        seal(bytes, crc)
    }

    /// Decodes a header. Returns `None` if it is invalid, and `Err` with the version if that is not
    /// supported.
    pub(super) fn decode(bytes: &[u8; HEADER], crc: Crc32c) -> Option<Result<Self, u8>> {
        let version = opened(bytes, &PAGE_MAGIC, crc)?;
        if version != VERSION {
            return Some(Err(version));
        }
        let [node, word, origin, vote] = get(bytes, 8);
        let origin = match origin {
            0 => Origin::Opened,
            1 => Origin::Merged,
            _ => return None,
        };
        let owner = Owner { cluster: ClusterId(u32::from_le_bytes(get(bytes, 4))), node: NodeId::new(node)? };
        let layout = Layout {
            log_pages: u16::from_le_bytes(get(bytes, 16)),
            snapshot_pages: u16::from_le_bytes(get(bytes, 18)),
        };
        let index = LogIndex(u64::from_le_bytes(get(bytes, 40)));
        let header = Self {
            owner,
            layout,
            word: 1_u32.checked_shl(u32::from(word & !UNORDERED))?,
            ordered: word & UNORDERED == 0,
            page: page_size(u16::from_le_bytes(get(bytes, 12))),
            origin,
            sequence: u32::from_le_bytes(get(bytes, 20)),
            first_rank: u32::from_le_bytes(get(bytes, 24)),
            last_rank: u32::from_le_bytes(get(bytes, 28)),
            previous: u32::from_le_bytes(get(bytes, 32)),
            previous_batches: u16::from_le_bytes(get(bytes, 14)),
            before: EntryId { term: Term(u32::from_le_bytes(get(bytes, 48))), index },
            term: Term(u32::from_le_bytes(get(bytes, 52))),
            vote,
            incarnation: u32::from_le_bytes(get(bytes, 36)),
            salt: u32::from_le_bytes(get(bytes, 56)),
        };
        (header.first_rank <= header.last_rank).then_some(Ok(header))
    }
}

/// Decodes the size of a page. The largest one does not fit the field and is stored as 0.
const fn page_size(steps: u16) -> u32 {
    if steps == 0 { MAX_PAGE_SIZE } else { steps as u32 * LENGTH_UNIT }
}

/// The header of a batch, before its records. `STORE.md` shows its bytes.
///
/// `prefix` is the checksum of the records without the batch's last word. It tells an interrupted
/// write, which damages only the end, from other damage.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) struct BatchHeader {
    pub(super) number: u16,
    pub(super) length: u16,
    pub(super) prefix: u32,
}

impl BatchHeader {
    /// Returns the bytes of the records.
    pub(super) const fn body(&self) -> u32 {
        self.length as u32 * LENGTH_UNIT
    }

    pub(super) fn encode(&self, format: &Format, batch_seed: u32) -> [u8; BATCH_HEADER as usize] {
        let first = u32::from(self.number << 1 | format.written_bit()) | u32::from(self.length) << 16;
        let fields = (u64::from(first) | u64::from(self.prefix) << 32).to_le_bytes();
        let check = continue_crc32c(format.crc, batch_seed, &fields);
        let mut bytes = [0; BATCH_HEADER as usize];
        put(&mut bytes, 0, &fields);
        put(&mut bytes, 8, &check.to_le_bytes());
        bytes
    }

    pub(super) fn decode(bytes: &[u8; BATCH_HEADER as usize], format: &Format, batch_seed: u32) -> Option<Self> {
        let header = Self {
            number: u16::from_le_bytes(get(bytes, 0)) >> 1,
            length: u16::from_le_bytes(get(bytes, 2)),
            prefix: u32::from_le_bytes(get(bytes, 4)),
        };
        (header.encode(format, batch_seed) == *bytes).then_some(header)
    }
}

impl Format {
    /// Encodes a batch with these records into `batch`, which must have its length.
    pub(super) fn encode_batch(&self, batch: &mut [u8], number: u16, batch_seed: u32, body: &[u8]) {
        let to_last_word = batch.len().saturating_sub(self.tail() as usize).saturating_sub(BATCH_HEADER as usize);
        let Some((header, rest)) = batch.split_first_chunk_mut() else { return };
        let Some((rest, sum)) = rest.split_last_chunk_mut() else { return };
        let Some((records, zeros)) = rest.split_at_mut_checked(body.len()) else { return };
        records.copy_from_slice(body);
        zeros.fill(0);
        let (first, last) = rest.split_at_checked(to_last_word).unwrap_or((rest, &[]));
        let prefix = (self.crc)(batch_seed, first);
        *sum = if last.is_empty() { prefix } else { (self.crc)(prefix, last) }.to_le_bytes();
        *header =
            BatchHeader { number, length: (body.len() as u32 / LENGTH_UNIT) as u16, prefix }.encode(self, batch_seed);
    }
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
    pub(super) fn encode(&self, crc: Crc32c) -> [u8; HEADER] {
        let mut bytes = [0; HEADER];
        put(&mut bytes, 0, &SLOT_MAGIC);
        put(&mut bytes, 3, &[VERSION]);
        put(&mut bytes, 4, &self.owner.cluster.0.to_le_bytes());
        put(&mut bytes, 8, &[self.owner.node.get()]);
        put(&mut bytes, 12, &self.sequence.to_le_bytes());
        put(&mut bytes, 16, &self.snapshot.last.index.0.to_le_bytes());
        put(&mut bytes, 24, &self.snapshot.last.term.0.to_le_bytes());
        put(&mut bytes, 28, &self.snapshot.length.to_le_bytes());
        put(&mut bytes, 36, &self.snapshot.checksum.to_le_bytes());
        let [voters, outgoing, learners] = self.snapshot.members.bits();
        put(&mut bytes, 40, &voters.to_le_bytes());
        put(&mut bytes, 44, &self.snapshot.bootstrap_id.get().to_le_bytes());
        put(&mut bytes, 48, &outgoing.to_le_bytes());
        put(&mut bytes, 52, &learners.to_le_bytes());
        seal(bytes, crc)
    }

    pub(super) fn decode(bytes: &[u8; HEADER], crc: Crc32c) -> Option<Self> {
        if opened(bytes, &SLOT_MAGIC, crc)? != VERSION {
            return None;
        }
        let [node] = get(bytes, 8);
        let index = LogIndex(u64::from_le_bytes(get(bytes, 16)));
        let snapshot = Snapshot {
            last: EntryId { term: Term(u32::from_le_bytes(get(bytes, 24))), index },
            length: u64::from_le_bytes(get(bytes, 28)),
            checksum: u32::from_le_bytes(get(bytes, 36)),
            members: Members::from_bits([40, 48, 52].map(|at| u32::from_le_bytes(get(bytes, at)))),
            bootstrap_id: NonZeroU32::new(u32::from_le_bytes(get(bytes, 44)))?,
        };
        let owner = Owner { cluster: ClusterId(u32::from_le_bytes(get(bytes, 4))), node: NodeId::new(node)? };
        Some(Self { owner, sequence: u32::from_le_bytes(get(bytes, 12)), snapshot })
    }
}

/// Adds the checksum to a header.
fn seal(mut bytes: [u8; HEADER], crc: Crc32c) -> [u8; HEADER] {
    let sum = crc(0, bytes.get(..SUM).unwrap_or_default());
    put(&mut bytes, SUM, &sum.to_le_bytes());
    bytes
}

/// Returns the version of a header if its magic number and checksum are right.
fn opened(bytes: &[u8; HEADER], magic: &[u8; 3], crc: Crc32c) -> Option<u8> {
    let sum = crc(0, bytes.get(..SUM)?);
    let [version] = get(bytes, 3);
    (bytes.starts_with(magic) && get(bytes, SUM) == sum.to_le_bytes()).then_some(version)
}

/// Returns the field of `N` bytes at `at`. All fields lie within the header.
fn get<const N: usize>(bytes: &[u8], at: usize) -> [u8; N] {
    bytes.get(at..).and_then(|rest| rest.first_chunk()).copied().unwrap_or([0; N])
}

fn put(bytes: &mut [u8], at: usize, field: &[u8]) {
    bytes.iter_mut().skip(at).zip(field).for_each(|(to, &byte)| *to = byte);
}
