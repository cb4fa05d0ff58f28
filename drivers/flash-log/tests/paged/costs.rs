//! Bounds for what the log asks of its medium. Writes and erases wear flash out, and a node waits
//! for each sync and each read.

use quoring_core::LogIndex;
use quoring_flash_log::mock::{Counters, MockFlash};
use quoring_flash_log::paged::{Layout, PagedLog};
use quoring_ports::{Geometry, LogStore, Medium};

use crate::rig::{MockLog, RECORD, append, entry, now, owner, read, scan, vote};

const PAGE: u64 = 8192;
const PAGES: u64 = 4;

/// The bytes of each entry of these tests, with its header.
const ENTRY: u64 = RECORD as u64;

/// The bytes that a batch has besides its entries.
const BATCH_OVERHEAD: u64 = 16;

/// The number of batches in each measurement. They fill all pages at least once.
const BATCHES: u64 = 400;

/// A log that has used all of its pages, and gets batches of equal size.
struct Workload {
    log: MockLog,
    entries_per_batch: u64,
    last: u64,
}

impl Workload {
    fn new(word: u32, erased: Option<u8>, entries_per_batch: u64) -> Self {
        let geometry = Geometry { word, page: PAGE as u32, pages: PAGES as u32, erased, ordered: true };
        let layout = Layout { log_pages: PAGES as u16, snapshot_pages: 0 };
        let mut log = MockLog::new(MockFlash::new(geometry), owner(), layout).unwrap();
        scan(&mut log).unwrap();
        let mut workload = Self { log, entries_per_batch, last: 0 };
        workload.append_batches();
        workload
    }

    /// Returns workloads with single entries and with larger batches, on flash and on FRAM.
    fn all() -> impl Iterator<Item = Self> {
        let media = [(1, None), (1, Some(0xFF)), (8, Some(0xFF)), (32, Some(0)), (256, Some(0xFF))];
        media.into_iter().flat_map(|(word, erased)| [1, 8].map(|entries| Self::new(word, erased, entries)))
    }

    fn append_batches(&mut self) {
        for _ in 0..BATCHES {
            self.log.purge(LogIndex(self.last));
            let indices = self.last + 1..=self.last + self.entries_per_batch;
            append(&mut self.log, &Vec::from_iter(indices.flat_map(|index| entry(1, index, &[1; RECORD - 16]))));
            self.last += self.entries_per_batch;
            while self.log.needs_maintenance() && now(self.log.maintain()).unwrap() {}
        }
    }

    /// Returns by how much `work` increases a counter of the medium.
    fn cost(&mut self, counter: fn(Counters) -> u64, work: impl FnOnce(&mut Self)) -> u64 {
        let before = counter(self.log.medium().counters());
        work(self);
        counter(self.log.medium().counters()) - before
    }

    fn word(&self) -> u64 {
        self.log.medium().geometry().word.into()
    }

    /// Returns the bytes that a batch takes on the medium.
    fn batch_bytes(&self) -> u64 {
        (self.entries_per_batch * ENTRY + BATCH_OVERHEAD).next_multiple_of(self.word())
    }

    /// Returns how many bytes a measurement may fill. A quarter more than its batches leaves space
    /// for the headers of pages, and for batches that are split at their ends.
    fn most_bytes(&self) -> u64 {
        BATCHES * self.batch_bytes() * 5 / 4
    }

    fn most_pages(&self) -> u64 {
        self.most_bytes().div_ceil(PAGE)
    }

    #[track_caller]
    fn assert_at_most(&self, cost: u64, bound: u64) {
        let (geometry, entries) = (self.log.medium().geometry(), self.entries_per_batch);
        assert!(cost <= bound, "{cost} is more than {bound}, with batches of {entries} on {geometry:?}");
    }
}

#[test]
fn a_batch_programs_little_more_than_its_own_words() {
    for mut workload in Workload::all() {
        let words = workload.cost(|counters| counters.words, Workload::append_batches);
        // A medium that cannot erase clears its pages by writing them.
        let passes = if workload.log.medium().geometry().erased.is_some() { 1 } else { 2 };
        workload.assert_at_most(words * workload.word(), passes * workload.most_bytes());
    }
}

#[test]
fn a_page_is_erased_once_each_time_that_it_is_filled() {
    for mut workload in Workload::all() {
        let erases = workload.cost(|counters| counters.erases, Workload::append_batches);
        workload.assert_at_most(erases, workload.most_pages());
    }
}

/// A merge would erase all three pages in a row.
#[test]
fn three_pages_need_no_merge_if_the_purge_follows_soon() {
    const KEPT: u64 = 10;
    let geometry = Geometry { word: 4, page: PAGE as u32, pages: 3, erased: Some(0xFF), ordered: true };
    let mut log = MockLog::new(MockFlash::new(geometry), owner(), Layout { log_pages: 3, snapshot_pages: 0 }).unwrap();
    scan(&mut log).unwrap();
    for index in 1..=4 * BATCHES {
        let erases = log.medium().counters().erases;
        append(&mut log, &entry(1, index, &[1; 16]));
        log.purge(LogIndex(index.saturating_sub(KEPT)));
        while log.needs_maintenance() && now(log.maintain()).unwrap() {}
        assert!(index == 1 || log.medium().counters().erases - erases <= 1, "entry {index}");
    }
}

#[test]
fn a_batch_takes_one_sync_unless_it_begins_a_page() {
    /// For the erase, for the header, and for the rest of a batch that was split.
    const SYNCS_PER_PAGE: u64 = 3;
    for mut workload in Workload::all() {
        let syncs = workload.cost(|counters| counters.syncs, Workload::append_batches);
        workload.assert_at_most(syncs, BATCHES + SYNCS_PER_PAGE * workload.most_pages());
    }
}

#[test]
fn appending_reads_the_medium_only_to_check_it() {
    /// One to see that a page is blank, and the others for the batches, whose reads overlap.
    const PASSES: u64 = 4;
    for mut workload in Workload::all() {
        let bytes = workload.cost(|counters| counters.bytes_read, Workload::append_batches);
        workload.assert_at_most(bytes, PASSES * workload.most_bytes());
    }
}

/// The buffer has space for the largest record, and most batches are far smaller.
#[test]
fn only_the_batch_that_was_written_is_read_back() {
    for word in [1, 8, 32] {
        let geometry = Geometry { word, page: PAGE as u32, pages: PAGES as u32, erased: Some(0xFF), ordered: true };
        let layout = Layout { log_pages: PAGES as u16, snapshot_pages: 0 };
        let mut log: PagedLog<_, 4, 32, 1024> = PagedLog::new(MockFlash::new(geometry), owner(), layout).unwrap();
        scan(&mut log).unwrap();
        now(log.append(&entry(1, 1, b"begins a page"))).unwrap();
        for (index, payload) in (2..).zip([0, 16, 100, 992]) {
            let (batch, before) = (entry(1, index, &vec![1; payload]), log.medium().counters().bytes_read);
            now(log.append(&batch)).unwrap();
            let written = (batch.len() as u64 + BATCH_OVERHEAD).next_multiple_of(word.into());
            assert_eq!(log.medium().counters().bytes_read - before, written, "word {word}, payload {payload}");
        }
    }
}

/// Returns a log of `PAGES` pages with a buffer of 128 bytes, like that of a node on CAN.
fn log_of_small_node(word: u32, page: u64) -> PagedLog<MockFlash, 4, 32, 128> {
    let geometry = Geometry { word, page: page as u32, pages: PAGES as u32, erased: Some(0xFF), ordered: true };
    let layout = Layout { log_pages: PAGES as u16, snapshot_pages: 0 };
    let mut log = PagedLog::new(MockFlash::new(geometry), owner(), layout).unwrap();
    scan(&mut log).unwrap();
    log
}

/// The output is off during a start.
#[test]
fn a_start_reads_small_batches_about_once() {
    /// The headers of a page are read several times, each time with a whole buffer.
    const HEADER_READS: u64 = 7 * 128;
    for (word, page, payload) in [(8, 2048, 8), (8, 2048, 32), (4, 4096, 8), (32, 128 << 10, 24)] {
        let (mut log, mut last) = (log_of_small_node(word, page), 0);
        while log.capacity().free >= 256 {
            last += 1;
            let term = 1 + last as u32 / 20;
            if last % 20 == 0 {
                now(log.append(&vote(term, 0x81))).unwrap();
            }
            now(log.append(&entry(term, last, &vec![1; payload]))).unwrap();
        }
        let before = log.medium().counters().bytes_read;
        assert_eq!(scan(&mut log).unwrap().last(), LogIndex(last));
        let bytes = log.medium().counters().bytes_read - before;
        // One page is free. A batch that the end of the buffer cuts is read again.
        let bound = (PAGES - 1) * page * 13 / 10 + PAGES * HEADER_READS;
        assert!(bytes <= bound, "{bytes} is more than {bound}, with {payload} bytes on {:?}", log.medium().geometry());
    }
}

/// The time of a start must not grow with the square of the size of a page.
#[test]
fn a_start_reads_batches_that_are_larger_than_the_buffer_about_twice() {
    /// A batch is checked before its records are passed on, and some of the reads overlap.
    const PASSES: u64 = 3;
    for mut workload in Workload::all() {
        let bytes = workload.cost(|counters| counters.bytes_read, |workload| _ = scan(&mut workload.log).unwrap());
        workload.assert_at_most(bytes, PASSES * PAGES * PAGE);
    }
}

/// A follower that catches up asks for one entry after the other.
#[test]
fn reading_entries_in_order_does_not_search_for_each_one() {
    /// One for the headers, and one for the records.
    const PASSES: u64 = 2;
    for mut workload in Workload::all() {
        let indices = workload.log.capacity().start.0 + 1..=workload.last;
        let read_all = |workload: &mut Workload| indices.for_each(|index| _ = read(&mut workload.log, index).unwrap());
        let bytes = workload.cost(|counters| counters.bytes_read, read_all);
        workload.assert_at_most(bytes, PASSES * PAGES * PAGE);
    }
}
