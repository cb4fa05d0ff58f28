//! The test of rule 10 of [`LogStore`].

use quoring_core::{ClusterId, Recovery};
use quoring_ring::{DEFAULT_CRC32C, Kind, Record};

use super::{Expected, Test};
use crate::store::LogStore;

/// The most entries between two snapshots. Some stores never fill up.
const MAX_ENTRIES: usize = 4096;

/// Tests that a [`LogStore`] keeps the payload of a vote record while its log is purged and reset.
///
/// Call it like [`check_store`](super::check_store), on another blank medium. That function does
/// not test this rule.
///
/// # Panics
/// The store breaks a rule. The panic message explains which one.
pub async fn check_vote_payload<S: LogStore>(cluster: ClusterId, open: impl FnMut() -> S) {
    let mut test = Test { cluster, open, expected: Expected::default() };
    let mut store = test.reopen().await;
    let with_index = test.batch(&[(Kind::Vote, 12)]);
    store = test.write_and_purge(store, &with_index).await;

    let promise_only = test.batch(&[(Kind::Vote, 4)]);
    store = test.write_and_purge(store, &promise_only).await;

    test.reset(&mut store).await;
    test.compare_payload(store, &promise_only).await;
}

impl<S: LogStore, F: FnMut() -> S> Test<F> {
    /// Writes a vote record, and checks its payload while later records take its place.
    async fn write_and_purge(&mut self, mut store: S, vote: &[u8]) -> S {
        store.append(vote).await.expect("rule 9: a vote always fits");
        self.append(&mut store, &[(Kind::Vote, 0)]).await;
        store = self.compare_payload(store, vote).await;
        if store.snapshot_limit() == 0 {
            return store;
        }
        for _ in 0..3 {
            self.fill_half(&mut store).await;
            store = self.save_and_purge(store).await;
            store = self.compare_payload(store, vote).await;
        }
        store
    }

    /// Opens the store again, and checks that it replays the payload of this vote record.
    async fn compare_payload(&mut self, mut store: S, vote: &[u8]) -> S {
        Self::maintain(&mut store).await;
        drop(store);
        let [mut found, mut expected] = [(); 2].map(|()| Recovery::new(self.cluster, DEFAULT_CRC32C));
        (self.open)().recover(&mut found).await.expect("the store can be read");
        expected.record(&Record::parse(vote).expect("a whole record")).expect("a valid record");
        assert_eq!(found.promise(), expected.promise(), "rule 10: the newest promise");
        assert_eq!(found.committed(), expected.committed(), "rule 10: the newest commit index");
        self.reopen().await
    }

    /// Appends entries that take about half of the free space.
    async fn fill_half(&mut self, store: &mut S) {
        let half = store.capacity().free / 2;
        for _ in 0..MAX_ENTRIES {
            if store.capacity().free <= half {
                return;
            }
            self.append(store, &[(Kind::Command, 48)]).await;
            Self::maintain(store).await;
        }
    }

    /// Lets the log start again after the newest snapshot.
    async fn reset(&mut self, store: &mut S) {
        let last = self.expected.snapshot.map(|snapshot| snapshot.last).unwrap_or_default();
        let record = self.record(Kind::Reset, last.term.0, last.index.0, &last.index.0.to_le_bytes());
        store.append(&record).await.expect("rule 9: a reset record always fits");
        self.expected.last = last.index.0;
        self.expected.entries.clear();
    }
}
