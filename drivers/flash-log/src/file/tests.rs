//! Tests of a log in a folder: ownership, locking, disk space and replay.

mod cache;
mod syncs;
#[cfg(target_os = "linux")]
mod system;

#[cfg(unix)]
use std::os::unix::fs::{MetadataExt, symlink};
use std::path::PathBuf;
use std::string::ToString;
use std::vec::Vec;
use std::{fs, io, vec};

use embassy_futures::block_on;
use quoring_core::{Members, NodeSet, Recovered, Term};
use quoring_ring::{Checksum, DEFAULT_CRC32C, Header, Kind};

use super::named::NamedFile;
use super::sync_thread::SyncThread;
use super::*;

const CLUSTER: ClusterId = ClusterId(0xC1A5_7E12);
const NODE: NodeId = NodeId::new(1).unwrap();
/// A small size, so that pages are reused often.
const SIZE: FileSize = FileSize { page: 1024, log_pages: 4, snapshot_pages: 2 };
const RECORD: usize = 256;
const HEADER: FileHeader = FileHeader { owner: Owner { cluster: CLUSTER, node: NODE }, size: SIZE };

type Log = FileLog<RECORD>;

fn open(folder: impl AsRef<Path>) -> Result<Log, Error> {
    Log::open(folder, CLUSTER, NODE, SIZE)
}

/// A folder that is deleted after the test.
struct Scratch(PathBuf);

impl Scratch {
    fn new() -> Self {
        let name = std::format!("quoring-file-{:x}", RandomState::new().build_hasher().finish());
        let memory = PathBuf::from("/dev/shm"); // None of these tests cuts the power.
        let folder = if memory.is_dir() { memory } else { std::env::temp_dir() }.join(name);
        fs::create_dir_all(&folder).unwrap();
        Self(folder)
    }

    /// Creates a folder with an empty log.
    fn with_log() -> Self {
        let scratch = Self::new();
        scratch.start().unwrap();
        scratch
    }

    fn log(&self) -> PathBuf {
        self.0.join("log")
    }

    fn bytes(&self) -> Vec<u8> {
        fs::read(self.log()).unwrap()
    }

    fn start(&self) -> Result<(Log, Recovered), Error> {
        replay(open(&self.0)?)
    }

    fn medium(&self) -> FileMedium {
        FileMedium::new(NamedFile::open_existing(self.log()).unwrap(), &HEADER)
    }

    /// Returns a medium with a sync thread. In place of each sync, that calls `sync` with the pages
    /// that the file has at this moment.
    fn medium_with_thread(&self, mut sync: impl FnMut(Vec<u8>) -> io::Result<()> + Send + 'static) -> FileMedium {
        let path = self.log();
        let sync_pages = move || sync(fs::read(&path)?.split_off(RESERVED as usize));
        let mut medium = self.medium();
        medium.thread = Some(SyncThread::start(sync_pages, || true).unwrap());
        medium
    }

    /// Returns the error if the folder has nothing but this log file, which must stay unchanged.
    fn refuse(&self, bytes: &[u8]) -> Error {
        fs::remove_file(self.0.join("lock")).unwrap();
        fs::write(self.log(), bytes).unwrap();
        let error = self.start().unwrap_err();
        assert_eq!(self.bytes(), bytes);
        error
    }
}

impl Drop for Scratch {
    fn drop(&mut self) {
        let _ = fs::remove_dir_all(&self.0);
    }
}

/// The expected content of a log.
#[derive(Clone, Default)]
struct Content {
    /// All entries, also those that were purged.
    entries: Vec<Vec<u8>>,
    /// How often a new term has replaced entries.
    truncations: u32,
    /// The number of entries that the newest snapshot covers.
    saved: usize,
}

impl Content {
    /// Adds an entry, and returns its record.
    fn add(&mut self, payload: &[u8]) -> Vec<u8> {
        self.entries.push(record(Kind::Command, 1 + self.truncations, self.entries.len() as u32 + 1, 0, payload));
        self.entries.last().unwrap().clone()
    }

    /// Starts a term that keeps so many entries.
    fn truncate(&mut self, kept: usize) {
        self.entries.truncate(kept);
        self.truncations += 1;
    }

    /// Covers all entries with a snapshot of these bytes, and returns it.
    fn save(&mut self, bytes: &[u8]) -> Snapshot {
        self.saved = self.entries.len();
        let last = EntryId { term: Term(1 + self.truncations), index: LogIndex(self.saved as u64) };
        let (length, checksum) = (bytes.len() as u64, DEFAULT_CRC32C(0, bytes));
        Snapshot { last, length, checksum, bootstrap_id: NonZeroU32::MIN, members: Members::voters(NodeSet::first(3)) }
    }

    /// Returns whether the log has these entries and no more, except for those that may be purged.
    fn is_in(&self, log: &mut impl LogStore) -> bool {
        let (start, mut buffer) = (log.capacity().start.0 as usize, [0; 1024]);
        start <= self.saved
            && (start..=self.entries.len()).all(|at| match block_on(log.read(LogIndex(at as u64 + 1), &mut buffer)) {
                Ok(len) => self.entries.get(at).is_some_and(|entry| buffer[..len] == *entry),
                Err(error) => at == self.entries.len() && matches!(error, ReadError::Missing),
            })
    }

    /// Returns whether a log has replayed exactly this content.
    fn is_replayed(&self, (log, found): &mut (impl LogStore, Recovered)) -> bool {
        let saved = found.snapshot.map_or(0, |snapshot| snapshot.last.index.0);
        let has_indices = (found.last.0, saved) == (self.entries.len() as u64, self.saved as u64);
        has_indices && found.start.index.0 <= saved && self.is_in(log)
    }
}

fn record(kind: Kind, term: u32, index_low: u32, flags: u8, payload: &[u8]) -> Vec<u8> {
    let mut header = Header { checksum: 0, term, index_low, len: payload.len().try_into().unwrap(), kind, flags };
    header.checksum = Checksum::new(CLUSTER.0, DEFAULT_CRC32C).of(&header, 0, payload);
    let mut bytes = [&header.encode(), payload].concat();
    bytes.resize(header.size(), 0);
    bytes
}

/// Returns a vote record of term 1 for node 0.
fn vote() -> Vec<u8> {
    record(Kind::Vote, 1, 0, 0x80, b"")
}

fn replay<L: LogStore>(mut log: L) -> Result<(L, Recovered), L::Error> {
    let mut found = Recovery::new(CLUSTER, DEFAULT_CRC32C);
    block_on(log.recover(&mut found))?;
    Ok((log, found.finish().unwrap()))
}

/// Replays a log with this size on any medium.
fn start_on<M: Medium>(medium: M) -> (Pages<M, RECORD>, Recovered) {
    replay(pages(medium, &HEADER).unwrap().with_salt(7)).unwrap()
}

/// Writes a snapshot in pieces, and allows the removal of the entries that it covers.
fn save(log: &mut impl LogStore, snapshot: &Snapshot, bytes: &[u8]) -> Option<()> {
    block_on(log.begin_snapshot(snapshot.last)).ok()?;
    for (offset, piece) in (0..).step_by(700).zip(bytes.chunks(700)) {
        block_on(log.write_snapshot(snapshot.last, offset, piece)).ok()?;
    }
    block_on(log.finish_snapshot(snapshot)).ok()?;
    log.purge(snapshot.last.index);
    Some(())
}

#[track_caller]
fn assert_says(error: &Error, text: &str) {
    assert!(error.to_string().contains(text), "{error}");
}

#[test]
fn a_log_keeps_its_content_when_it_is_reopened_and_never_outgrows_its_file() {
    let (scratch, mut content) = (Scratch::new(), Content::default());
    for round in 1..=100 {
        let (mut started, mut back) = (scratch.start().unwrap(), [0; 1500]);
        assert!(content.is_replayed(&mut started));
        let log = &mut if round % 2 == 1 { started.0.with_sync_thread(|| true).unwrap() } else { started.0 };
        (0..9).for_each(|_| block_on(log.append(&[vote(), content.add(&[round; 20])].concat())).unwrap());
        content.truncate(content.entries.len() - 1);
        block_on(log.append(&content.add(b"replaced"))).unwrap();
        assert!(content.is_in(log));
        // In the next round, the entries must come from the log.
        if round % 2 == 1 {
            continue;
        }
        let snapshot = content.save(&[round; 1500]);
        save(log, &snapshot, &[round; 1500]).unwrap();
        assert_eq!((block_on(log.read_snapshot(&snapshot, 0, &mut back)).unwrap(), back), (1500, [round; 1500]));
        while block_on(log.maintain()).unwrap() {}
        assert_eq!(fs::metadata(scratch.log()).unwrap().len(), SIZE.file());
    }
}

#[cfg(target_os = "linux")]
#[test]
fn a_full_disk_prevents_the_creation_of_a_log() {
    let scratch = Scratch::new();
    symlink("/dev/full", scratch.0.join("log.new")).unwrap();
    let error = open(&scratch.0).unwrap_err();
    assert!(matches!(&error, Error::Io(IoError { action: "write", cause, .. })
        if cause.kind() == io::ErrorKind::StorageFull));
    assert_says(&error, "log.new");
    assert!(!scratch.log().exists());
    fs::remove_file(scratch.0.join("log.new")).unwrap();
    assert_eq!(scratch.start().unwrap().1.last, LogIndex::ZERO);
}

/// A read-only file simulates a disk that fails.
#[test]
fn after_a_failed_write_the_log_is_halted() {
    let (scratch, mut content) = (Scratch::new(), Content::default());
    block_on(scratch.start().unwrap().0.append(&content.add(b"first"))).unwrap();
    let (mut log, _) = start_on(FileMedium::open_read_only(scratch.log()).unwrap());
    let second = content.add(b"second");
    assert!(matches!(block_on(log.append(&second)), Err(paged::Error::Medium(IoError { action: "write", .. }))));
    assert!(matches!(block_on(log.append(&second)), Err(paged::Error::Halted)));
    assert_eq!(scratch.start().unwrap().1.last, LogIndex(1));
}

#[test]
fn the_error_for_damage_names_the_file() {
    let (scratch, mut content) = (Scratch::new(), Content::default());
    let (mut log, _) = scratch.start().unwrap();
    (0..10).for_each(|_| block_on(log.append(&content.add(&[1; 100]))).unwrap());
    drop(log);
    let mut bytes = scratch.bytes();
    bytes[RESERVED as usize + 300] ^= 1;
    let error = scratch.refuse(&bytes);
    assert!(matches!(&error, Error::Log { error: paged::Error::Corrupt { page: 0, .. }, .. }), "{error}");
    assert!(error.to_string().starts_with(&*scratch.log().to_string_lossy()), "{error}");
}

/// A read-only file shows when the log writes.
#[test]
fn a_replay_writes_what_is_in_doubt_at_once_unless_that_is_deferred() {
    let scratch = Scratch::with_log();
    let read_only = || {
        let mut log = open(&scratch.0).unwrap();
        log.log.medium_mut().file = NamedFile::open_read_only(scratch.log()).unwrap();
        log
    };
    let has_written = |result| matches!(result, Err(Error::Io(IoError { action: "write", .. })));
    assert!(has_written(replay(read_only()).map(drop)));
    assert!(has_written(read_only().blocking_recover(&mut Recovery::new(CLUSTER, DEFAULT_CRC32C))));

    let mut log = read_only();
    log.defer_repairs();
    assert!(has_written(replay(log).unwrap().0.finish_repairs()));
}

#[test]
fn a_start_fails_if_the_file_loses_what_replay_has_read() {
    let scratch = Scratch::with_log();
    let on_disk = scratch.bytes();
    block_on(scratch.start().unwrap().0.append(&vote())).unwrap();
    let mut log = open(&scratch.0).unwrap();
    log.defer_repairs();
    let (mut log, _) = replay(log).unwrap();
    fs::write(scratch.log(), on_disk).unwrap();
    assert_says(&log.finish_repairs().unwrap_err(), "has changed during the start");
}

#[test]
fn joined_writes_can_be_read_at_once_and_are_in_the_file_after_a_sync() {
    let (scratch, mut read) = (Scratch::with_log(), [0; 48]);
    let mut medium = scratch.medium();
    // Adjacent, then over the first one.
    [(0, 1), (16, 2), (0, 3)].iter().for_each(|&(at, byte)| medium.write(at, &[byte; 16]).unwrap());
    medium.read(0, &mut read).unwrap();
    assert_eq!((read[0], read[16]), (3, 2));
    medium.write(32, &[4; 16]).unwrap();
    block_on(medium.sync()).unwrap();
    assert_eq!(scratch.bytes()[RESERVED as usize..][..48], [[3; 16], [2; 16], [4; 16]].concat());
}

#[test]
fn every_flipped_bit_in_the_file_header_is_detected() {
    let scratch = Scratch::with_log();
    let good = scratch.bytes();
    for at in 0..32 {
        let mut bytes = good.clone();
        bytes[at] ^= 1 << (at % 8);
        match (scratch.refuse(&bytes), at) {
            (Error::NotALog(_), 0..8) | (Error::Version { .. }, 8..10) | (Error::Header(_), 10..32) => {}
            (error, _) => panic!("byte {at}: {error}"),
        }
    }
}

#[test]
fn files_with_a_wrong_length_or_content_are_refused_and_unchanged() {
    let scratch = Scratch::with_log();
    let (good, script) = (scratch.bytes(), b"#!/bin/sh\necho this is a script and no log\n");
    for bytes in [&b""[..], &vec![0; good.len()], b"Q", &good[..31], script, &[7; 5000]] {
        assert!(matches!(scratch.refuse(bytes), Error::NotALog(path) if *path == *scratch.log()));
    }
    for bytes in [&good[..good.len() - 1], &good[..4096], &[&good[..], &[0]].concat()] {
        assert!(matches!(scratch.refuse(bytes), Error::Length { found, .. } if found == bytes.len() as u64));
    }
}

/// A disk that loses blocks may return zeros. A new log is different, because it has a mark.
#[test]
fn a_file_of_zeros_is_refused_and_unchanged() {
    let scratch = Scratch::new();
    drop(open(&scratch.0).unwrap());
    assert_eq!(scratch.start().unwrap().1.last, LogIndex::ZERO);
    let mut bytes = scratch.bytes();
    bytes[RESERVED as usize..].fill(0);
    let error = scratch.refuse(&bytes);
    assert!(matches!(&error, Error::Zeros(path) if **path == *scratch.log()), "{error}");
    assert_says(&error, "contains only zeros: check its disk; if the log is lost, start the node");
}

#[test]
fn the_log_of_another_node_cluster_or_size_is_refused() {
    let scratch = Scratch::with_log();
    for (cluster, node) in [(CLUSTER, NodeId::new(2).unwrap()), (ClusterId(1), NODE)] {
        let error = Log::open(&scratch.0, cluster, node, SIZE).unwrap_err();
        assert!(matches!(error, Error::WrongOwner { owner, .. } if owner == HEADER.owner));
        assert_says(&error, "belongs to node 1 of cluster 0xc1a57e12: keep the log, and check");
    }
    let error = Log::open(&scratch.0, CLUSTER, NODE, FileSize::default()).unwrap_err();
    assert!(matches!(error, Error::WrongSize { found: SIZE, .. }));
    assert_says(&error, "4 log pages and 2 pages per snapshot, of 1024 bytes each");
}

#[test]
fn invalid_sizes_are_refused_before_a_file_is_created() {
    let pages = [1000, 0, 512].map(|page| FileSize { page, ..SIZE });
    let logs = [2, PAGES as u16 + 1].map(|log_pages| FileSize { log_pages, ..SIZE });
    for size in pages.into_iter().chain(logs).chain([FileSize::new(1 << 20, 200, u16::MAX)]) {
        let scratch = Scratch::new();
        let error = Log::open(&scratch.0, CLUSTER, NODE, size).unwrap_err();
        assert!(matches!(error, Error::Layout(_)) && !scratch.log().exists(), "{size}: {error}");
    }
}

#[test]
fn a_log_of_the_default_size_accepts_the_largest_record() {
    let (scratch, mut back) = (Scratch::new(), vec![0; LARGEST]);
    let (mut log, _) = replay(<FileLog>::open(&scratch.0, CLUSTER, NODE, FileSize::default()).unwrap()).unwrap();
    let largest = Content::default().add(&vec![9; u16::MAX as usize]);
    block_on(log.append(&largest)).unwrap();
    assert_eq!((block_on(log.read(LogIndex(1), &mut back)).unwrap(), back), (LARGEST, largest));
}

/// This also holds for another path to the folder, and if someone has deleted `lock`.
#[cfg(unix)]
#[test]
fn a_folder_cannot_be_opened_twice() {
    let scratch = Scratch::new();
    let (first, link) = (open(&scratch.0).unwrap(), scratch.0.join("link"));
    let is_locked = |at: &Path| matches!(open(at), Err(Error::Locked(path)) if *path == *at);
    symlink(&scratch.0, &link).unwrap();
    assert!(is_locked(&scratch.0) && is_locked(&link));
    fs::remove_file(scratch.0.join("lock")).unwrap();
    (0..2).for_each(|_| assert!(is_locked(&scratch.0)));
    drop(first);
    assert!(scratch.start().is_ok());
}

#[cfg(unix)]
#[test]
fn a_link_to_a_missing_log_is_an_error_and_remains() {
    let (scratch, disk) = (Scratch::with_log(), Scratch::new());
    fs::rename(scratch.log(), disk.log()).unwrap();
    symlink(disk.log(), scratch.log()).unwrap();
    assert!(scratch.start().is_ok());
    fs::rename(disk.log(), disk.0.join("unmounted")).unwrap();
    // This also holds if only the link shows that there was a log.
    for _ in 0..2 {
        let error = scratch.start().unwrap_err();
        assert!(matches!(&error, Error::Missing(path) if **path == *scratch.log()), "{error}");
        assert_says(&error, "mount its disk");
        assert!(scratch.log().is_symlink() && !disk.log().exists());
        fs::remove_file(scratch.0.join("lock")).unwrap();
    }
}

#[test]
fn a_deleted_log_is_reported_and_not_replaced() {
    let scratch = Scratch::with_log();
    assert!(Log::open_existing(&scratch.0, CLUSTER, NODE, SIZE).is_ok());
    fs::remove_file(scratch.log()).unwrap();
    assert!(matches!(scratch.start(), Err(Error::Missing(path)) if *path == *scratch.log()));
    assert!(!scratch.log().exists());

    let scratch = Scratch::new();
    for folder in [scratch.0.clone(), scratch.0.join("not/mounted")] {
        let error = Log::open_existing(&folder, CLUSTER, NODE, SIZE).unwrap_err();
        assert!(matches!(&error, Error::Missing(path) if **path == *folder.join("log")), "{error}");
    }
    assert_eq!(fs::read_dir(&scratch.0).unwrap().count(), 0, "the folder is still empty");
}

/// Before the log file gets its name, there is `lock` or a partial file.
#[test]
fn a_log_is_created_with_all_its_blocks_even_after_a_crash_during_its_creation() {
    for (name, len) in [("unrelated", 0), ("lock", 0), ("log.new", 100_000)] {
        let scratch = Scratch::new();
        fs::write(scratch.0.join(name), vec![7; len]).unwrap();
        assert_eq!((scratch.start().unwrap().1.last, scratch.bytes().len() as u64), (LogIndex::ZERO, SIZE.file()));
        #[cfg(unix)]
        assert!(fs::metadata(scratch.log()).unwrap().blocks() * 512 >= SIZE.file());
    }
}

#[test]
fn parent_folders_are_created() {
    let scratch = Scratch::new();
    drop(open(scratch.0.join("a/b")).unwrap());
    assert_says(&open(scratch.0.join("a/b/log/c")).unwrap_err(), "a/b/log");
}

#[test]
#[should_panic(expected = "is the thread wanted?")]
fn a_log_with_a_sync_thread_asks_before_a_sync() {
    let scratch = Scratch::new();
    let mut log = scratch.start().unwrap().0.with_sync_thread(|| panic!("is the thread wanted?")).unwrap();
    block_on(log.append(&vote())).unwrap();
}

#[test]
fn a_write_beyond_the_last_page_is_refused() {
    let scratch = Scratch::with_log();
    let file = NamedFile::open_read_only(scratch.0.join("log")).unwrap();
    // These writes stay in the buffer, so they need no access to the file.
    let (mut medium, end) = (FileMedium::new(file, &HEADER), SIZE.page * SIZE.pages());
    assert_eq!([end, end - 1].map(|offset| medium.write(offset, &[1]).is_ok()), [false, true]);
}

#[test]
fn writes_of_any_size_reach_the_file_in_their_order() {
    const PAGE: u32 = 1 << 16;
    let scratch = Scratch::with_log();
    let header = FileHeader { size: FileSize { page: PAGE, ..SIZE }, ..HEADER };
    let mut medium = FileMedium::new(NamedFile::open_existing(scratch.log()).unwrap(), &header);
    // Each write covers the end of the one before, or continues it.
    let writes = [(0, 16), (16, 10_000), (10_016, 10_000), (20_000, 100_000), (119_984, 32), (120_016, 100_000)];
    let mut expected = Vec::new();
    for (byte, (offset, len)) in (1..).zip(writes) {
        medium.write(offset, &vec![byte; len]).unwrap();
        expected.truncate(offset as usize);
        expected.resize(offset as usize + len, byte);
    }
    block_on(medium.sync()).unwrap();
    assert!(scratch.bytes()[RESERVED as usize..] == expected);
}

#[test]
fn a_polled_log_keeps_its_entries_and_its_snapshot() {
    let scratch = Scratch::new();
    let start = || {
        let mut log = open(&scratch.0).unwrap();
        log.blocking_recover(&mut Recovery::new(CLUSTER, DEFAULT_CRC32C)).unwrap();
        log
    };
    let mut content = Content::default();
    let entry = content.add(b"on");
    let snapshot = content.save(b"state");
    let piece = quoring_ports::SnapshotPiece { snapshot: &snapshot, offset: 0, bytes: b"state", is_last: true };
    for write in [Write::Append(&entry), Write::Snapshot(piece)] {
        assert_eq!(start().poll_write(&write), Poll::Ready(Ok(true)));
    }
    let mut buffer = [0; RECORD];
    let size = start().blocking_read(LogIndex(1), &mut buffer).unwrap();
    assert_eq!(buffer[..size], entry);
    let size = start().blocking_read_snapshot(&snapshot, 0, &mut buffer).unwrap();
    assert_eq!(buffer[..size], *b"state");
}
