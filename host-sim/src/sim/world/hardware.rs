//! The flash chips of a run, and how often the application saves a snapshot. The seed decides both;
//! they are the same for all nodes.

use std::fmt;

use quoring::plain::PIECE;
use quoring::store::medium::Geometry;
use quoring::store::paged::Layout;

use super::Micros;
use crate::sim::node::{MAX_JOURNAL, SESSIONS, STATE_SIZE};
use crate::sim::prng::Prng;
use crate::{Options, Workload};

/// The sizes of chips, logs and snapshots.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) struct Hardware {
    pub(crate) geometry: Geometry,
    pub(crate) layout: Layout,
    pub(crate) snapshot_after: u32,
    /// The length of the application's journal. It determines the size of a snapshot.
    pub(crate) journal: usize,
}

/// Size in bytes of a page header of the log.
const HEADER: u32 = 64;
/// A log has space for the records of at least this many messages, in batches of any size.
const MIN_MESSAGES: u32 = 4;
/// Size in bytes of the largest session table, which precedes the application's state in a
/// snapshot.
const SESSION_TABLE: usize = 3 + SESSIONS * (25 + quoring::state::RESPONSE_LIMIT);
/// The largest number of pages in a log.
pub(crate) const LOG_PAGES: u32 = 32;
/// The fewest entries between two snapshots that a run is configured with.
const MIN_SNAPSHOT_AFTER: u64 = 8;

impl Hardware {
    /// Draws the hardware for nodes with messages of up to this many bytes.
    pub(crate) fn new(options: &Options, message_size: usize) -> Self {
        let mut prng = Prng::new(options.seed, "hardware");
        let word = 1 << [0, 2, 3, 4, 5, 8][prng.below(6) as usize];
        let erased = [Some(0xFF), Some(0xFF), Some(0xFF), Some(0x00), None][prng.below(5) as usize];
        let ordered = match erased {
            Some(_) => Prng::new(options.seed, "order of flash").below(2) == 0,
            None => prng.below(2) == 0,
        };
        let text = match (&options.workload, &options.subject) {
            (_, Some(subject)) => subject.largest as u32,
            (Workload::Registers(_), _) => 0,
            (Workload::Lines(lines), _) => lines.iter().map(Vec::len).sum::<usize>() as u32,
        };
        let (page, min_count) = page_sizes(message_size as u32, word, text, prng.below(3) as u32);
        let log_pages = prng.octaves(min_count.into(), LOG_PAGES.into()) as u32;
        let journal = if prng.below(4) == 0 { 0 } else { prng.octaves(1, MAX_JOURNAL as u64) as usize };
        let entries = options.workload.entries();
        // If snapshots are long, saving one every few entries would take all the time.
        let soonest = (journal as u64 / 16).max(entries / 64).max(MIN_SNAPSHOT_AFTER);
        let snapshot_after = match prng.below(6) {
            0 => 1_000_000,
            _ => prng.octaves(soonest, soonest.max(entries / 4)) as u32,
        };
        let state = (STATE_SIZE + 8 * journal + SESSION_TABLE) as u32 + text;
        // A record before the state says that the snapshot is complete.
        let snapshot_pages = (state + 2 * word.max(HEADER)).div_ceil(page);
        let geometry = Geometry { word, page, pages: log_pages + 2 * snapshot_pages, erased, ordered };
        let layout = Layout { log_pages: log_pages as u16, snapshot_pages: snapshot_pages as u16 };
        Self { geometry, layout, snapshot_after, journal }
    }

    /// Returns how long a node may spend on saving its journal during this many entries. A small
    /// log needs its snapshots earlier than `snapshot_after`, so that number does not count.
    pub(crate) const fn saving_span(&self, entries: u64, latency: Micros) -> Micros {
        let pieces = (8 * self.journal).div_ceil(PIECE) as u64;
        // Allow two operations of the chip for each piece, each of up to twice its latency.
        entries / MIN_SNAPSHOT_AFTER * pieces * 4 * latency
    }
}

/// Returns the size in bytes of a page for records of up to a message, and the smallest number of
/// pages. They are `doublings` powers of two larger than necessary. A longer text gets a longer
/// log: every snapshot contains the whole text, and each time that the log is full there is one.
fn page_sizes(message_size: u32, word: u32, text: u32, doublings: u32) -> (u32, u32) {
    let unit = word.max(16);
    // Two headers, the mark, the largest record, and a few small batches.
    let least = 2 * unit.max(HEADER) + message_size + 9 * unit;
    let guaranteed = |page: u32| (page - least) / (unit + 16) * 16;
    let min_count = |page| ((MIN_MESSAGES * message_size).div_ceil(guaranteed(page)) + 2).max(text / 8 / page);
    let mut page = (least + least / 4).next_power_of_two() << doublings;
    while min_count(page) > LOG_PAGES / 2 {
        page *= 2;
    }
    (page, min_count(page))
}

impl fmt::Display for Hardware {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { geometry: Geometry { word, page, erased, ordered, .. }, layout, snapshot_after, .. } = self;
        let Layout { log_pages, snapshot_pages } = layout;
        let kind = match (erased, ordered) {
            (Some(erased), true) => format!("erased to {erased:#04x}"),
            (Some(erased), false) => format!("erased to {erased:#04x}, programmed by up to 256 bytes in any order"),
            (None, true) => "no erasing".into(),
            (None, false) => "no erasing, written in any order until a sync".into(),
        };
        write!(f, "words of {word}, pages of {page} bytes, {kind}; ")?;
        write!(f, "{log_pages} pages of log, {snapshot_pages} for each of 2 snapshots")?;
        write!(f, "; a snapshot every {snapshot_after} entries")
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Seed 98029091 had such a state and chip, and saved for 0.9 s after every 16 entries.
    #[test]
    fn only_a_large_state_on_a_slow_chip_gets_much_time_for_its_snapshots() {
        let hardware = Hardware::new(&Options::new(1, 3, Workload::Registers(300)), 256);
        let span = |journal, latency| Hardware { journal, ..hardware }.saving_span(300, latency);
        assert!(span(MAX_JOURNAL, 2000) > 300 / 16 * 900_000);
        assert!(span(MAX_JOURNAL, 20) < 500_000 && span(8, 2000) < 500_000);
        assert_eq!(span(0, 2000), 0);
    }

    #[test]
    fn every_word_size_occurs_and_the_log_and_the_snapshots_grow_with_the_text() {
        let word = |seed| Hardware::new(&Options::new(seed, 3, Workload::Registers(500)), 256).geometry.word;
        assert_eq!(std::collections::HashSet::from_iter((0..200).map(word)), [1, 4, 8, 16, 32, 256].into());
        let options = Options::new(1, 3, Workload::lines(&vec![b'x'; 3_000_000]));
        let Hardware { geometry, layout, .. } = Hardware::new(&options, 8256);
        assert!(u32::from(layout.log_pages) * geometry.page > 3_000_000 / 8);
        assert!(u32::from(layout.snapshot_pages) * geometry.page > 3_000_000);
    }
}
