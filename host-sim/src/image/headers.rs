//! The search for the headers of pages and snapshots in a dump, and for the beginning of their log.
//!
//! Page headers do not contain the number of their page, and the first pages may be erased, so the
//! start of the log must be inferred.

use std::collections::HashSet;

use quoring::store::paged::{Layout, PageHeader, SnapshotHeader};
use quoring_ring::DEFAULT_CRC32C;

use crate::dump::Dump;

/// The oldest version of the format that is supported.
pub(crate) const VERSION: u8 = 2;
const HEADER: usize = 64;
/// The number of headers of each kind after which the search ends: those of many large logs.
const HEADER_LIMIT: usize = 1 << 16;

/// The headers in a dump, each with its address.
pub(crate) struct Headers {
    /// The page headers, divided into logs.
    pub(super) logs: Vec<PageGroup>,
    pub(super) snapshots: Vec<(i64, SnapshotHeader)>,
    /// The first page header with an unsupported version, and this version.
    pub(super) other_version: Option<(i64, u8)>,
}

/// Pages in use whose layout matches that of one log. There is at least one.
pub(crate) struct PageGroup {
    /// The addresses and the headers of the pages, in the order of the addresses.
    pub(super) pages: Vec<(i64, PageHeader)>,
    /// The first header. The others have the same owner and the same sizes.
    pub(super) header: PageHeader,
    /// The addresses of the first and the last page in use.
    pub(super) first: i64,
    pub(super) last: i64,
    sequences: HashSet<u32>,
}

impl Headers {
    /// Searches a dump at all addresses.
    pub(super) fn find(dump: &Dump) -> Self {
        let (mut pages, mut other_version) = (Vec::new(), None);
        for address in dump.find(b"QPL") {
            match decode(dump, address, |bytes| PageHeader::parse(bytes, DEFAULT_CRC32C)) {
                Some(Ok(header)) if header.page as usize >= HEADER && pages.len() < HEADER_LIMIT => {
                    pages.push((address, header));
                }
                Some(Ok(_)) => {}
                Some(Err(version)) => other_version = other_version.or(Some((address, version))),
                None => other_version = other_version.or_else(|| unknown_header(dump, address)),
            }
        }
        let snapshots = dump.find(b"QPS").filter_map(|address| {
            Some((address, decode(dump, address, |bytes| SnapshotHeader::parse(bytes, DEFAULT_CRC32C))?))
        });
        let snapshots = snapshots.take(HEADER_LIMIT).collect();
        Self { logs: groups(first_copies(dump, &pages)), snapshots, other_version }
    }
}

/// Decodes the header at an address. The file may have left out those of its bytes that look
/// erased.
fn decode<T>(dump: &Dump, address: i64, parse: impl Fn(&[u8; HEADER]) -> Option<T>) -> Option<T> {
    [0xFF, 0x00].into_iter().find_map(|fill| parse(dump.read(address, HEADER, fill).first_chunk()?))
}

/// Returns the address and the version of two equal headers whose version has another checksum.
fn unknown_header(dump: &Dump, address: i64) -> Option<(i64, u8)> {
    let bytes = dump.read(address, 2 * HEADER, 0xFF);
    let (first, second) = bytes.split_at(HEADER);
    // Higher numbers are characters of a text.
    let version = Some(first[3]).filter(|version| (VERSION + 1..b'\t').contains(version))?;
    (first == second).then_some((address, version))
}

/// Returns one header for each page, with the address of the page. A page begins with two copies,
/// of which one may be damaged.
fn first_copies(dump: &Dump, headers: &[(i64, PageHeader)]) -> Vec<(i64, PageHeader)> {
    let distance = |header: &PageHeader| i64::from(header.word).max(HEADER as i64);
    let pages = || headers.chunk_by(|(at, first), (next, second)| first == second && at + distance(first) == *next);
    let grid = |address: i64, header: &PageHeader| (header.page, address.rem_euclid(header.page.into()));
    let whole = pages().filter(|copies| copies.len() > 1);
    let grids: HashSet<_> = whole.map(|copies| grid(copies[0].0, &copies[0].1)).collect();
    let resembles = |address: i64, other: i64| {
        let [header, other] = [address, other].map(|address| dump.read(address, HEADER, 0xFF));
        header.iter().zip(other).filter(|(byte, other)| **byte == *other).count() > HEADER * 3 / 4
    };
    let pages = pages().map(|copies| {
        let (address, header) = copies[0];
        let before = address - distance(&header);
        let is_second = copies.len() == 1 && (grids.contains(&grid(before, &header)) || resembles(address, before));
        (if is_second { before } else { address }, header)
    });
    pages.collect()
}

fn groups(pages: Vec<(i64, PageHeader)>) -> Vec<PageGroup> {
    let mut groups: Vec<PageGroup> = Vec::new();
    for (address, header) in pages {
        match groups.last_mut() {
            Some(group) if group.can_take(address, &header) => {
                group.pages.push((address, header));
                group.last = address;
                group.sequences.insert(header.sequence);
            }
            // The command of an entry may contain the header of another log.
            Some(group) if !group.is_of_kind(&header) && address < group.last + group.page() => {}
            _ => groups.push(PageGroup::new(address, header)),
        }
    }
    groups
}

impl PageGroup {
    fn new(first: i64, header: PageHeader) -> Self {
        Self { pages: vec![(first, header)], header, first, last: first, sequences: [header.sequence].into() }
    }

    pub(super) fn page(&self) -> i64 {
        self.header.page.into()
    }

    /// Returns the size of the log and its snapshots in bytes.
    pub(super) fn size(&self) -> i64 {
        i64::from(page_count(self.header.layout)) * self.page()
    }

    /// Whether both groups are parts of one log: a page of one follows a page of the other.
    pub(super) fn is_linked_to(&self, other: &Self) -> bool {
        let follows =
            |next: &Self, before: &Self| next.pages.iter().any(|(_, page)| before.sequences.contains(&page.previous));
        self.is_of_kind(&other.header)
            && self.sequences.is_disjoint(&other.sequences)
            && self.pages.len() + other.pages.len() <= self.header.layout.log_pages.into()
            && (follows(self, other) || follows(other, self))
    }

    /// Whether a header has the owner and the sizes of this group.
    pub(super) fn is_of_kind(&self, header: &PageHeader) -> bool {
        let kind = |header: &PageHeader| (header.owner, header.layout, header.page, header.word, header.ordered);
        kind(&self.header) == kind(header)
    }

    fn can_take(&self, address: i64, header: &PageHeader) -> bool {
        let distance = address - self.first;
        let is_in_log = distance % self.page() == 0 && distance / self.page() < header.layout.log_pages.into();
        self.is_of_kind(header) && is_in_log && !self.sequences.contains(&header.sequence)
    }
}

pub(crate) fn page_count(layout: Layout) -> u32 {
    u32::from(layout.log_pages) + 2 * u32::from(layout.snapshot_pages)
}

/// The first bytes of a log file.
pub(crate) const FILE_MAGIC: &[u8] = b"QUORLOG\0";
/// The number of bytes before the first page of a log file.
pub(crate) const FILE_HEADER: i64 = 4096;
/// The largest number of bits that erasing leaves on a page that is taken to be worn out.
const WORN_BITS: u32 = 16;

/// Returns the addresses at which a log can begin, the most probable one first. There is at least
/// one.
pub(crate) fn possible_starts(dump: &Dump, log: &PageGroup, snapshots: &[(i64, SnapshotHeader)]) -> Vec<i64> {
    let (page, log_pages) = (log.page(), i64::from(log.header.layout.log_pages));
    let lowest = log.last - (log_pages - 1) * page;
    let mut starts: Vec<i64> = (lowest..=log.first).step_by(page as usize).collect();
    let pages = (lowest..log.first + log_pages * page).step_by(page as usize);
    let free = pages.filter(|address| log.pages.binary_search_by_key(address, |(at, _)| *at).is_err());
    // The free pages that are not erased, and the number of their written bits.
    let written: Vec<(i64, u32)> =
        free.map(|address| (address, written_bits(dump, address, page))).filter(|(_, bits)| *bits > 0).collect();

    keep_best(&mut starts, |start| has_file_header(dump, start));
    let near: Vec<_> = snapshots.iter().filter(|(at, _)| (log.first..log.first + log.size()).contains(at)).collect();
    keep_best(&mut starts, |start| near.iter().filter(|snapshot| is_in_slot(log, start, snapshot)).count());
    // A new log uses its pages in their order, from the first one on. It skips those that are worn.
    let (address, oldest) = log.pages.iter().min_by_key(|(_, header)| header.sequence).unwrap_or(&log.pages[0]);
    let in_turn = address - (i64::from(oldest.sequence) - 1).rem_euclid(log_pages) * page;
    if i64::from(oldest.sequence) <= log_pages {
        keep_best(&mut starts, |start| {
            let worn = written.iter().filter(|(at, bits)| (start..*address).contains(at) && *bits <= WORN_BITS);
            start == in_turn || start == in_turn - worn.count() as i64 * page
        });
    }

    // The rest are only hints: an interrupted erase leaves data, and merges change the turn.
    let span = dump.span();
    let penalty = |&place: &usize| {
        let start = starts[place];
        let is_outside = start < span.start || start + log.size() > span.end;
        let foreign = written.iter().filter(|(at, _)| (start..start + log_pages * page).contains(at)).count();
        (span != (start..start + log.size()), foreign, is_outside, start != in_turn, start < span.start)
    };
    let best = (0..starts.len()).min_by_key(penalty).unwrap_or(0);
    starts.swap(0, best);
    starts
}

/// Whether a snapshot lies in its slot of a log that begins at `start`. Snapshots use the two slots
/// in turn, and the first one has the sequence number 1.
pub(crate) fn is_in_slot(log: &PageGroup, start: i64, (address, snapshot): &(i64, SnapshotHeader)) -> bool {
    let layout = log.header.layout;
    let before = if snapshot.sequence % 2 == 1 { 0 } else { layout.snapshot_pages };
    let slot = start + (i64::from(layout.log_pages) + i64::from(before)) * log.page();
    layout.snapshot_pages > 0 && snapshot.owner == log.header.owner && *address == slot
}

/// Whether the header of a log file precedes this address.
pub(crate) fn has_file_header(dump: &Dump, start: i64) -> bool {
    dump.read(start - FILE_HEADER, FILE_MAGIC.len(), 0) == FILE_MAGIC
}

fn keep_best<S: Ord>(starts: &mut Vec<i64>, score: impl Fn(i64) -> S) {
    let best = starts.iter().map(|start| score(*start)).max();
    starts.retain(|start| Some(score(*start)) == best);
}

/// Counts the bits of a page that differ from an erased one, be that of ones or of zeros. The count
/// ends soon after [`WORN_BITS`].
fn written_bits(dump: &Dump, address: i64, page: i64) -> u32 {
    let count = |erased: u8| {
        let bytes = dump.within(address..address + page).flat_map(|(_, bytes)| bytes);
        let written = bytes.filter(|byte| **byte != erased).take(WORN_BITS as usize + 1);
        written.map(|byte| (byte ^ erased).count_ones()).sum::<u32>()
    };
    count(0xFF).min(count(0x00))
}
