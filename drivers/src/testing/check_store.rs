//! The test of a log store. The rules are those of [`LogStore`].

mod vote_payload;

use std::collections::BTreeMap;
use std::future::poll_fn;
use std::num::NonZeroU32;
use std::ops::Range;
use std::task::Poll;
use std::vec;
use std::vec::Vec;

use embassy_futures::select::select;
use quoring_core::{ClusterId, EntryId, LogIndex, Members, NodeSet, Recovered, Recovery, Snapshot, Term};
use quoring_ring::{Checksum, DEFAULT_CRC32C, Header, Kind};

pub use self::vote_payload::check_vote_payload;
use crate::store::{LogStore, ReadError};

/// The largest record that the test writes, if the store takes it.
const LARGEST: usize = 256;

/// Tests a [`LogStore`]: entries, votes, truncation, snapshots, purging, a full log, and writes
/// that are cancelled. Call [`check_vote_payload`], too.
///
/// `open` opens the store on the same medium each time, as a node does after a restart. The medium
/// is blank at first. `cluster` is the id of the store's cluster, if it knows one.
///
/// The test cannot cut the power of your medium. If you write a store for flash, implement
/// [`Medium`](crate::store::medium::Medium) under `PagedLog` instead: that log is tested with power
/// cuts at every word.
///
/// ```
/// use quoring::ClusterId;
/// use quoring::store::file::{FileLog, FileSize};
/// use quoring::testing::check_store;
/// # use quoring::NodeId;
/// # let folder = std::env::temp_dir().join(format!("quoring-check-{}", std::process::id()));
///
/// let (cluster, id) = (ClusterId(7), NodeId::new(0).unwrap());
/// let size = FileSize { page: 4096, log_pages: 8, snapshot_pages: 1 };
/// let open = || FileLog::<256>::open(&folder, cluster, id, size).unwrap();
/// futures_lite::future::block_on(check_store(cluster, open));
/// # std::fs::remove_dir_all(folder).unwrap();
/// ```
///
/// # Panics
/// The store breaks a rule. The panic message explains which one.
pub async fn check_store<S: LogStore>(cluster: ClusterId, open: impl FnMut() -> S) {
    let mut test = Test { cluster, open, expected: Expected::default() };
    let mut store = test.reopen().await;
    let largest = store.record_limit().min(LARGEST) - 16;

    // Records of all sizes.
    for len in (0..=largest).step_by(7) {
        test.append(&mut store, &[(Kind::Command, len)]).await;
    }
    store = test.reopen_after(store).await;
    test.append(&mut store, &[(Kind::Vote, 0), (Kind::Command, 5), (Kind::Command, 0)]).await;
    store = test.reopen_after(store).await;

    // A new leader replaces entries, also some that were written before a restart.
    test.truncate(test.expected.last - 4);
    test.append(&mut store, &[(Kind::Command, 9)]).await;
    test.check_entries(&mut store).await;
    store = test.reopen_after(store).await;

    for polls in 0..4 {
        store = test.cancel(store, 0..polls).await;
    }
    if store.snapshot_limit() > 0 {
        store = test.save_and_purge(store).await;
    }
    if store.capacity().free < u64::MAX {
        test.fill(&mut store).await;
        test.reopen_after(store).await;
    }
}

/// What the store must contain.
#[derive(Clone, Default)]
struct Expected {
    /// The records of the entries.
    entries: BTreeMap<u64, Vec<u8>>,
    last: u64,
    term: u32,
    incarnation: u32,
    snapshot: Option<Snapshot>,
    /// The last entry that may be purged.
    purgeable: u64,
}

struct Test<F> {
    cluster: ClusterId,
    open: F,
    expected: Expected,
}

impl<S: LogStore, F: FnMut() -> S> Test<F> {
    /// Opens the store and compares what it replays.
    async fn reopen(&mut self) -> S {
        let mut store = (self.open)();
        let found = Self::replay(self.cluster, &mut store).await;
        let expected = &self.expected;
        assert_eq!(found.last.0, expected.last, "rule 1: the last entry of an acknowledged batch");
        assert_eq!(found.hard.term.0, expected.term, "rule 7: the newest term");
        assert_eq!(found.hard.incarnation, expected.incarnation, "rule 7: the highest incarnation");
        assert_eq!(found.snapshot, expected.snapshot, "rule 8: the newest finished snapshot");
        store.purge(LogIndex(expected.purgeable));
        self.check_entries(&mut store).await;
        store
    }

    async fn reopen_after(&mut self, store: S) -> S {
        drop(store);
        self.reopen().await
    }

    async fn replay(cluster: ClusterId, store: &mut S) -> Recovered {
        let mut recovery = Recovery::new(cluster, DEFAULT_CRC32C);
        store.recover(&mut recovery).await.expect("the store can be read");
        recovery.finish().expect("rule 3: the records are whole and in their order")
    }

    async fn check_entries(&self, store: &mut S) {
        let mut buffer = vec![0; LARGEST];
        let start = store.capacity().start.0;
        assert!(start <= self.expected.purgeable, "rule 7: entry {start} was removed and is still needed");
        for (&index, record) in self.expected.entries.range(start + 1..) {
            let read = store.read(LogIndex(index), &mut buffer).await;
            let len = read.unwrap_or_else(|error| panic!("rule 6: entry {index} cannot be read: {error:?}"));
            assert!(buffer[..len] == record[..], "rule 6: entry {index} has other bytes than the newest ones");
            let small = store.read(LogIndex(index), &mut buffer[..8]).await;
            let is_refused = matches!(small, Err(ReadError::TooSmall(size)) if size == record.len());
            assert!(is_refused, "entry {index} does not fit into 8 bytes, but `read` returns {small:?}");
        }
        let beyond = store.read(LogIndex(self.expected.last + 1), &mut buffer).await;
        assert!(matches!(beyond, Err(ReadError::Missing)), "rule 6: an entry after the last one: {beyond:?}");
    }

    /// Appends one batch with records of these kinds and lengths.
    async fn append(&mut self, store: &mut S, records: &[(Kind, usize)]) {
        let batch = self.batch(records);
        store.append(&batch).await.expect("the store takes a batch that fits");
    }

    /// Returns the bytes of a batch, and expects them to be in the store.
    fn batch(&mut self, records: &[(Kind, usize)]) -> Vec<u8> {
        let mut batch = Vec::new();
        for &(kind, len) in records {
            let expected = &mut self.expected;
            let index = if kind == Kind::Vote {
                (expected.term, expected.incarnation) = (expected.term + 1, expected.incarnation + 1);
                expected.incarnation.into()
            } else {
                expected.last += 1;
                expected.last
            };
            expected.term = expected.term.max(1);
            let payload: Vec<_> = (0..len).map(|at| (index as usize * 31 + at) as u8).collect();
            let record = self.record(kind, self.expected.term, index, &payload);
            batch.extend_from_slice(&record);
            if kind != Kind::Vote {
                self.expected.entries.insert(index, record);
            }
        }
        batch
    }

    /// Returns the bytes of a record.
    fn record(&self, kind: Kind, term: u32, index: u64, payload: &[u8]) -> Vec<u8> {
        let len = payload.len() as u16;
        let mut header = Header { checksum: 0, term, index_low: index as u32, len, kind, flags: 0 };
        let high = if kind.is_entry() { (index >> 32) as u32 } else { 0 };
        header.checksum = Checksum::new(self.cluster.0, DEFAULT_CRC32C).of(&header, high, payload);
        let mut record = [&header.encode(), payload].concat();
        record.resize(header.size(), 0);
        record
    }

    async fn maintain(store: &mut S) {
        while store.needs_maintenance() && store.maintain().await.expect("the store can tidy up") {}
    }

    /// Starts a new term, whose first entry replaces the entries after `last`.
    fn truncate(&mut self, last: u64) {
        (self.expected.last, self.expected.term) = (last, self.expected.term + 1);
        self.expected.entries.split_off(&(last + 1));
    }

    /// Drops an append after some polls, and opens the store again.
    async fn cancel(&mut self, mut store: S, mut polls: Range<usize>) -> S {
        let before = self.expected.clone();
        let batch = self.batch(&[(Kind::Command, 40), (Kind::Command, 41)]);
        let give_up = poll_fn(|_| polls.next().map_or(Poll::Ready(()), |_| Poll::Pending));
        select(give_up, store.append(&batch)).await;
        drop(store);
        // The store is opened twice, because the expectation depends on what it has kept.
        let found = Self::replay(self.cluster, &mut (self.open)()).await.last.0;
        assert!((before.last..=self.expected.last).contains(&found), "rule 5: a prefix of the write, not {found}");
        self.expected.entries.split_off(&(found + 1));
        self.expected.last = found;
        if found == before.last {
            self.expected = before;
        }
        self.reopen().await
    }

    /// Saves two snapshots, and starts a third one.
    async fn save_and_purge(&mut self, mut store: S) -> S {
        for round in 0..3_u8 {
            self.append(&mut store, &[(Kind::Command, 3)]).await;
            let bytes = vec![round; store.snapshot_limit().min(300) as usize];
            let last = EntryId { term: Term(self.expected.term), index: LogIndex(self.expected.last) };
            store.begin_snapshot(last).await.expect("the store can begin a snapshot");
            for (number, piece) in bytes.chunks(100).enumerate() {
                let written = store.write_snapshot(last, number as u64 * 100, piece).await;
                written.unwrap_or_else(|error| panic!("a snapshot below the limit is written: {error:?}"));
            }
            let snapshot = Snapshot {
                last,
                length: bytes.len() as u64,
                checksum: DEFAULT_CRC32C(0, &bytes),
                bootstrap_id: NonZeroU32::MIN,
                members: Members::voters(NodeSet::first(3)),
            };
            if round < 2 {
                let finished = store.finish_snapshot(&snapshot).await;
                finished.unwrap_or_else(|error| panic!("a whole snapshot is finished: {error:?}"));
                (self.expected.snapshot, self.expected.purgeable) = (Some(snapshot), last.index.0);
                let mut found = vec![0; bytes.len()];
                let read = store.read_snapshot(&snapshot, 0, &mut found).await;
                assert!(matches!(read, Ok(len) if len == bytes.len()), "rule 8: a finished snapshot: {read:?}");
                assert!(found == bytes, "rule 8: the snapshot has other bytes than those written");
            }
            store = self.reopen_after(store).await;
        }
        store
    }

    /// Appends entries until the store has no more space, then a vote.
    async fn fill(&mut self, store: &mut S) {
        let record = 16 + 48;
        while store.capacity().free >= record {
            self.append(store, &[(Kind::Command, 48)]).await;
            Self::maintain(store).await;
        }
        let vote = self.batch(&[(Kind::Vote, 0)]);
        let written = store.append(&vote).await;
        assert!(written.is_ok(), "rule 9: a vote does not fit into a full log: {written:?}");
    }
}
