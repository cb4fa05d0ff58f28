//! Tests with real threads: a core that wins and loses leadership, a log writer, a replicator and
//! an applier.
//!
//! Miri runs a shorter version, in which loads may see old values.
#![cfg(not(loom))]

use std::collections::BTreeMap;
use std::io::Write;
use std::sync::Mutex;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering::*};
use std::task::Waker;
use std::thread;

use fastrand::Rng;
use futures_lite::future::block_on;
use quoring_ring::*;

/// The minimum and the maximum number of terms. On a busy machine, the replicator needs more than
/// the minimum to get its turns.
const MIN_TERMS: u32 = 30_000;
const MAX_TERMS: u32 = if cfg!(miri) { 6 } else { 1_000_000 };

/// The term of an entry, and the term of the entry before it. A mixture of two logs breaks this
/// chain.
type Chained = (u32, u32);

#[derive(Default)]
struct Cluster {
    /// The durable log, by index.
    store: Mutex<BTreeMap<u64, Chained>>,
    /// The commit index at the end of each term.
    commits: Vec<AtomicU64>,
    accepted: Wake<Cell>,
    flushed: Wake<Cell>,
    /// The replicator has often seen both a leader and a stale term.
    has_seen_both: AtomicBool,
    done: AtomicBool,
}

#[derive(Default)]
struct Cell(Mutex<Option<Waker>>);

impl WakerCell for Cell {
    fn register(&self, waker: &Waker) {
        *self.0.lock().unwrap() = Some(waker.clone());
    }

    fn wake(&self) {
        if let Some(waker) = self.0.lock().unwrap().take() {
            waker.wake();
        }
    }
}

fn checksum() -> Checksum {
    Checksum::new(0xC1, DEFAULT_CRC32C)
}

fn chained(bytes: &[u8], index: u64) -> Chained {
    let record = Record::parse(bytes).expect("a whole record");
    assert_eq!((checksum().verify(&record, 0), record.header.index_low), (Ok(()), index as u32));
    let before = record.payload.first_chunk().expect("a payload with a term");
    (record.header.term, u32::from_le_bytes(*before))
}

/// Appends as a leader in every second term, and as a follower in the others. Returns the committed
/// entries.
fn core(mut writer: Writer<'_>, cluster: &Cluster) -> BTreeMap<u64, u32> {
    let mut random = Rng::with_seed(3);
    let (mut log, mut committed) = (BTreeMap::from([(0, 0_u32)]), BTreeMap::new());
    for term in 1..MAX_TERMS {
        if term > MIN_TERMS && cluster.has_seen_both.load(Relaxed) {
            break;
        }
        let committed_by = &cluster.commits[term as usize];
        committed_by.store(writer.committed(), Release);
        if term % 2 == 1 {
            writer.lead(term);
        } else {
            writer.follow();
            let uncommitted = writer.last() - writer.committed();
            log.split_off(&(writer.last() + 1 - random.u64(..uncommitted + 1)));
        }
        for _ in 0..random.u64(..12) {
            let (&last, &before) = log.last_key_value().expect("entry 0");
            let mut payload = vec![term as u8; 4 + random.u64(..30) as usize];
            payload[..4].copy_from_slice(&before.to_le_bytes());
            loop {
                // Load this before the append: a flush right after the refusal already counts as
                // progress.
                let flushed = writer.flushed();
                match writer.append(Kind::Command, term, last + 1, &payload) {
                    Ok(_) => break,
                    Err(error) => assert_eq!(error, AppendError::Full),
                }
                block_on(cluster.flushed.until(|| (writer.flushed() != flushed).then_some(())));
            }
            cluster.accepted.notify();
            log.insert(last + 1, term);
            let index = writer.committed() + random.u64(..last + 1 - writer.committed());
            committed_by.store(index.max(writer.committed()), Release);
            writer.commit(index);
        }
        committed.extend(log.range(1..=writer.committed()));
        log = log.split_off(&writer.committed());
    }
    cluster.done.store(true, Release);
    cluster.accepted.notify();
    committed
}

/// Stores the records in order, in writes of random size.
fn log_writer(mut flusher: Flusher<'_>, cluster: &Cluster) {
    let mut random = Rng::with_seed(4);
    let mut page = [0; 512];
    loop {
        block_on(cluster.accepted.until(|| (flusher.pending() || cluster.done.load(Acquire)).then_some(())));
        let room = 64 + random.u64(..448) as usize;
        let batch = flusher.gather(&mut page[..room]);
        if batch.bytes == 0 && cluster.done.load(Acquire) && !flusher.pending() {
            return;
        }
        let mut store = cluster.store.lock().unwrap();
        for record in Records::new(&page[..batch.bytes]) {
            let record = record.expect("a whole record");
            let index = u64::from(record.header.index_low);
            store.split_off(&index);
            store.insert(index, chained(record.bytes, index));
        }
        drop(store);
        flusher.publish(batch.end);
        cluster.flushed.notify();
    }
}

/// Builds messages while this node leads.
fn replicator(reader: Reader<'_>, cluster: &Cluster) {
    let (mut sent, mut stale) = (0, 0);
    let mut buf = [0; 64];
    while !cluster.done.load(Acquire) {
        let term = reader.leading();
        let first = reader.last(0).saturating_sub(4);
        let entries = (first..first + 4).map_while(|index| {
            let copied = reader.copy(index, &mut buf).ok()?;
            Some(chained(&buf[..copied.size], index))
        });
        let entries: Vec<_> = entries.collect();
        let committed = reader.committed(0);
        if term == 0 || reader.leading() != term {
            stale += 1;
        } else if !entries.is_empty() {
            sent += 1;
            assert!(entries.is_sorted_by(|entry, next| next.1 == entry.0), "the logs are mixed: {entries:?}");
            assert!(entries.iter().all(|entry| entry.0 <= term), "an entry is of a later leader");
            assert!(committed <= cluster.commits[term as usize].load(Acquire), "by a later leader");
        }
        cluster.has_seen_both.store(sent > 20 && stale > 20, Relaxed);
        thread::yield_now();
    }
}

/// Applies entries that are committed and flushed. Returns them.
fn applier(mut applier: Applier<'_>, cluster: &Cluster) -> BTreeMap<u64, u32> {
    let reader = applier.reader();
    let mut applied = BTreeMap::new();
    let (mut buf, mut random) = ([0; 192], Rng::with_seed(7));
    loop {
        let done = cluster.done.load(Acquire);
        let committed = reader.committed(applier.applied());
        while applier.applied() < committed {
            let first = applier.applied() + 1;
            let room = 64 + random.u64(..128) as usize;
            match reader.copy_durable(first, committed, &mut buf[..room]) {
                Ok(span) if span.count == 0 => break,
                Ok(span) => {
                    for (index, record) in (first..).zip(Records::new(&buf[..span.bytes])) {
                        applied.insert(index, chained(record.expect("a whole record").bytes, index).0);
                    }
                    applier.publish(first + u64::from(span.count) - 1);
                }
                // This entry is flushed; otherwise it would be in the ring.
                Err(error) => {
                    assert_eq!(error, CopyError::Gone);
                    applied.insert(first, cluster.store.lock().unwrap()[&first].0);
                    applier.publish(first);
                }
            }
        }
        if done && applier.applied() == reader.committed(applier.applied()) {
            return applied;
        }
        thread::yield_now();
    }
}

#[test]
fn leaders_come_and_go_while_others_read() {
    // The other threads would wait forever for one that has failed.
    std::panic::set_hook(Box::new(|failure| {
        let _ = writeln!(std::io::stderr(), "leaders_come_and_go_while_others_read: {failure}");
        std::process::exit(101);
    }));
    let mut storage = Storage::<128, 16>::new();
    let origin = Origin { position: Position::new(u32::MAX - 999), ..Origin::default() };
    let ends = storage.split(origin, checksum());
    let cluster = Cluster { commits: (0..MAX_TERMS).map(|_| AtomicU64::new(0)).collect(), ..Cluster::default() };
    let (committed, applied) = thread::scope(|scope| {
        let log_writer = scope.spawn(|| log_writer(ends.flusher, &cluster));
        scope.spawn(|| replicator(ends.reader, &cluster));
        let applier = scope.spawn(|| applier(ends.applier, &cluster));
        let committed = core(ends.writer, &cluster);
        log_writer.join().unwrap();
        (committed, applier.join().unwrap())
    });
    assert_eq!(applied, committed, "what was committed is what was applied");
    assert!(!committed.is_empty());
    let durable: BTreeMap<_, _> = cluster.store.lock().unwrap().iter().map(|(&i, e)| (i, e.0)).collect();
    assert!(committed.iter().all(|entry| durable.get(entry.0) == Some(entry.1)), "and is durable");
    assert!(cfg!(miri) || cluster.has_seen_both.load(Relaxed), "the replicator has hardly run");
}
