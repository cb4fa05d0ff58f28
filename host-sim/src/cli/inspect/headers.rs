//! The search for the headers of pages and snapshots in a dump.

use std::collections::HashSet;

use quoring::store::paged::{Layout, PageHeader, SnapshotHeader};
use quoring_ring::DEFAULT_CRC32C;

use crate::cli::dump::Dump;

/// The oldest version of the format that is supported.
pub(super) const VERSION: u8 = 2;
/// Size in bytes of a header.
const HEADER: usize = 64;
/// The number of headers of each kind after which the search ends: those of many large logs.
const HEADER_LIMIT: usize = 1 << 16;

/// The headers in a dump, each with its address.
#[derive(Debug)]
pub(super) struct Headers {
    /// The page headers, divided into logs.
    pub(super) logs: Vec<PageGroup>,
    pub(super) snapshots: Vec<(i64, SnapshotHeader)>,
    /// The first page header with an unsupported version, and this version.
    pub(super) other_version: Option<(i64, u8)>,
}

/// Pages in use that lie as those of one log do. There is at least one.
#[derive(Debug)]
pub(super) struct PageGroup {
    /// The addresses and the headers of the pages, in the order of the addresses.
    pub(super) pages: Vec<(i64, PageHeader)>,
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

/// Divides pages into logs.
fn groups(pages: Vec<(i64, PageHeader)>) -> Vec<PageGroup> {
    let mut groups: Vec<PageGroup> = Vec::new();
    for (address, header) in pages {
        match groups.last_mut() {
            Some(group) if group.can_take(address, &header) => {
                group.pages.push((address, header));
                group.sequences.insert(header.sequence);
            }
            // The command of an entry may contain the header of another log.
            Some(group) if !group.is_of_kind(&header) && group.is_inside_last_page(address) => {}
            _ => groups.push(PageGroup { pages: vec![(address, header)], sequences: [header.sequence].into() }),
        }
    }
    groups
}

impl PageGroup {
    /// Returns the first header. The others have the same owner and the same sizes.
    pub(super) fn header(&self) -> &PageHeader {
        &self.pages[0].1
    }

    /// Returns the address of the first page in use.
    pub(super) fn first(&self) -> i64 {
        self.pages[0].0
    }

    /// Returns the address of the last page in use.
    pub(super) fn last(&self) -> i64 {
        self.pages[self.pages.len() - 1].0
    }

    /// Returns the size of a page in bytes.
    pub(super) fn page(&self) -> i64 {
        self.header().page.into()
    }

    /// Returns the size of the log and its snapshots in bytes.
    pub(super) fn size(&self) -> i64 {
        i64::from(page_count(self.header().layout)) * self.page()
    }

    /// Whether both groups are parts of one log: a page of one follows a page of the other.
    pub(super) fn is_linked_to(&self, other: &Self) -> bool {
        let follows =
            |next: &Self, before: &Self| next.pages.iter().any(|(_, page)| before.sequences.contains(&page.previous));
        self.is_of_kind(other.header())
            && self.sequences.is_disjoint(&other.sequences)
            && self.pages.len() + other.pages.len() <= self.header().layout.log_pages.into()
            && (follows(self, other) || follows(other, self))
    }

    /// Whether a header has the owner and the sizes of this group.
    pub(super) fn is_of_kind(&self, header: &PageHeader) -> bool {
        let kind = |header: &PageHeader| (header.owner, header.layout, header.page, header.word, header.ordered);
        kind(self.header()) == kind(header)
    }

    fn can_take(&self, address: i64, header: &PageHeader) -> bool {
        let distance = address - self.first();
        self.is_of_kind(header)
            && distance % self.page() == 0
            && distance / self.page() < header.layout.log_pages.into()
            && !self.sequences.contains(&header.sequence)
    }

    fn is_inside_last_page(&self, address: i64) -> bool {
        address < self.last() + self.page()
    }
}

/// Returns the number of pages of a log and its two snapshots.
pub(super) fn page_count(layout: Layout) -> u32 {
    u32::from(layout.log_pages) + 2 * u32::from(layout.snapshot_pages)
}
