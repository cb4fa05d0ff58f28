//! The beginning of a log in a dump. Page headers do not contain the number of their page, and the
//! first pages may be erased, so other things must tell it.

use quoring::store::paged::SnapshotHeader;

use super::headers::PageGroup;
use crate::cli::dump::Dump;

/// The first bytes of a log file.
pub(super) const FILE_MAGIC: &[u8] = b"QUORLOG\0";
/// The number of bytes before the first page of a log file.
pub(super) const FILE_HEADER: i64 = 4096;
/// The largest number of bits that erasing leaves on a page that is taken to be worn out.
const WORN_BITS: u32 = 16;

/// Returns the addresses at which a log can begin, the most probable one first. There is at least
/// one.
pub(super) fn possible_starts(dump: &Dump, log: &PageGroup, snapshots: &[(i64, SnapshotHeader)]) -> Vec<i64> {
    let (page, log_pages) = (log.page(), i64::from(log.header().layout.log_pages));
    let lowest = log.last() - (log_pages - 1) * page;
    let mut starts: Vec<i64> = (lowest..=log.first()).step_by(page as usize).collect();
    let pages = (lowest..log.first() + log_pages * page).step_by(page as usize);
    let free = pages.filter(|address| log.pages.binary_search_by_key(address, |(at, _)| *at).is_err());
    // The free pages that are not erased, and the number of their written bits.
    let written: Vec<(i64, u32)> =
        free.map(|address| (address, written_bits(dump, address, page))).filter(|(_, bits)| *bits > 0).collect();

    keep_best(&mut starts, |start| has_file_header(dump, start));
    let near: Vec<_> =
        snapshots.iter().filter(|(at, _)| (log.first()..log.first() + log.size()).contains(at)).collect();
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
    starts.sort_by_cached_key(|&start| {
        let is_outside = start < span.start || start + log.size() > span.end;
        let foreign = written.iter().filter(|(at, _)| (start..start + log_pages * page).contains(at)).count();
        (span != (start..start + log.size()), foreign, is_outside, start != in_turn, start < span.start)
    });
    starts
}

/// Whether a snapshot lies in its slot of a log that begins at `start`. Snapshots use the two slots
/// in turn, and the first one has the sequence number 1.
pub(super) fn is_in_slot(log: &PageGroup, start: i64, (address, snapshot): &(i64, SnapshotHeader)) -> bool {
    let layout = log.header().layout;
    let before = if snapshot.sequence % 2 == 1 { 0 } else { layout.snapshot_pages };
    let slot = start + (i64::from(layout.log_pages) + i64::from(before)) * log.page();
    layout.snapshot_pages > 0 && snapshot.owner == log.header().owner && *address == slot
}

/// Whether the header of a log file precedes this address.
pub(super) fn has_file_header(dump: &Dump, start: i64) -> bool {
    dump.read(start - FILE_HEADER, FILE_MAGIC.len(), 0) == FILE_MAGIC
}

/// Keeps the starts with the highest score.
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
