//! Fuzz target for the core (scenario 60): any sequence of messages and other inputs, with any
//! contents. No input may cause a panic, and no message may undo a term, a commit or a committed
//! entry.
//!
//! All checksums are 0 here, so that the fuzzer gets past them.
#![no_main]

use std::collections::BTreeMap;

use libfuzzer_sys::arbitrary::{self, Arbitrary};
use libfuzzer_sys::fuzz_target;
use quoring_core::wire::VERSION;
use quoring_core::{
    Capacity, ChunkResult, CloseReason, ClusterId, Config, Duration, EntryId, Fingerprint, Handled, HardState, Instant,
    Late, LogIndex, NodeId, NodeSet, Progress, Raft, ReadRound, Recovered, RequestId, Status, Term, Transmit,
};
use quoring_ring::{Applier, Checksum, Flusher, Handles, Kind, Origin, Records, Storage, extend};

const CLUSTER: ClusterId = ClusterId(7);
const FRAME: usize = 256;
const CHUNK_RESULTS: [ChunkResult; 3] = [ChunkResult::Stored, ChunkResult::Discarded, ChunkResult::TooLarge];

/// An input of the node.
#[derive(Arbitrary, Debug)]
enum Step<'i> {
    /// A message for this node. `term` is relative to the node's own term.
    Frame { kind: u8, from: u8, term: i8, body: &'i [u8] },
    /// Any bytes as a message.
    Bytes(&'i [u8]),
    /// This many milliseconds pass.
    Time(u16),
    /// A client proposes a command of this size.
    Propose(u8),
    /// A client starts a read.
    Read,
    /// A client opens or closes the forwarder.
    Forwarder { open: bool },
    /// A client forwards a batch of `count` commands, each of `len` bytes.
    Forward { count: u8, len: u8 },
    /// The node transfers its leadership, if it leads.
    Transfer { to: u8 },
    /// All accepted records become durable.
    Flush,
    /// All committed entries are applied.
    Apply,
    /// The node sends all pending messages.
    Transmit,
    /// The store reports this much free space.
    Capacity(u16),
    /// From now on, this number selects the result of storing a snapshot chunk.
    StoreResult(u8),
}

/// The node and the expected contents of its log.
struct Node<'a> {
    raft: &'a mut Raft<'a>,
    flusher: Flusher<'a>,
    applier: Applier<'a>,
    log: Log,
    chunk_result: ChunkResult,
    now: Instant,
    /// The reads that have no result yet.
    reads: Vec<ReadRound>,
}

/// The terms of all accepted entries, by index.
#[derive(Default)]
struct Log {
    start: EntryId,
    terms: BTreeMap<u64, Term>,
}

fuzz_target!(|steps: Vec<Step<'_>>| {
    let crc = |_, _: &[u8]| 0;
    let id = NodeId::new(1).expect("an id below 32");
    let config = Config {
        crc,
        snapshot_after: 16,
        lease_drift: Some(100),
        without_commissioning: true,
        ..Config::new(id, CLUSTER, NodeSet::first(3))
    };
    let mut storage = Storage::<64, 16>::new();
    let Handles { writer, flusher, applier, .. } = storage.split(Origin::default(), Checksum::new(CLUSTER.0, crc));
    let (mut place, mut peers, mut forward_buffer) = (Late::Empty, [Progress::EMPTY; 2], [0; 200]);
    let (hard, now) = (HardState { is_voter: true, ..HardState::default() }, Instant(0));
    let recovered = Recovered { hard, bootstrap_id: 1, ..Recovered::default() };
    let raft =
        Raft::start(&mut place, &config, FRAME, &recovered, writer, &mut peers, now).expect("a valid configuration");
    raft.set_forward_buffer(&mut forward_buffer, true);
    let (log, reads) = Default::default();
    let mut node = Node { raft, flusher, applier, log, chunk_result: ChunkResult::Stored, now, reads };
    steps.iter().for_each(|step| node.run(step));
});

impl Node<'_> {
    fn run(&mut self, step: &Step<'_>) {
        let before = self.raft.status();
        let committed = Vec::from_iter(self.log.terms.range(..=before.committed.0).map(|(&at, &term)| (at, term)));
        self.execute(step, &before);
        self.log.read_ring(&self.flusher);
        self.raft.assert_invariants();
        let after = self.raft.status();
        assert!(after.term >= before.term && after.committed >= before.committed, "{before:?} {after:?}");
        assert!(!after.accepted.precedes(before.accepted), "{before:?} {after:?}");
        assert_eq!(self.log.last(), after.last, "the last entry differs from the ring");
        let forwarder = self.raft.forwarder();
        let [left, unsent] = [forwarder.accepted, forwarder.sent].map(|done| forwarder.next.wrapping_sub(done));
        assert!(unsent <= left, "an item was accepted but never sent: {forwarder:?}");
        self.reads.retain(|&round| self.raft.poll_read(round).is_none());
        for (index, term) in committed {
            let is_kept = index <= self.log.start.index.0 || self.log.terms.get(&index) == Some(&term);
            assert!(is_kept, "committed entry {index} has changed");
        }
        while self.raft.poll_event().is_some() {}
    }

    fn execute(&mut self, step: &Step<'_>, status: &Status) {
        match *step {
            Step::Frame { kind, from, term, body } => {
                let term = status.term.0.wrapping_add_signed(term.into());
                let start = [0, 0, 0, 0, (VERSION << 5) | (kind % 21), 0, from % 4, 1];
                self.receive(&[&start[..], &CLUSTER.0.to_le_bytes(), &term.to_le_bytes(), body].concat());
            }
            Step::Bytes(bytes) => self.receive(bytes),
            Step::Time(millis) => {
                self.now = self.now + Duration::from_millis(millis.into());
                self.raft.handle_timeout(self.now);
            }
            Step::Propose(len) => drop(self.raft.propose(self.now, &[0xA5; 255][..len.into()])),
            Step::Read => self.reads.extend(self.raft.begin_read(self.now).ok()),
            Step::Forwarder { open: true } => drop(self.raft.open_forwarder(self.now)),
            Step::Forwarder { open: false } => self.raft.close_forwarder(CloseReason::ByClient),
            Step::Forward { count, len } => {
                let (forwarder, command) = (self.raft.forwarder(), &[0xA5; 255][..len.into()]);
                let request = |number| RequestId { client: forwarder.client, sequence: number, session: 0 };
                let requests = (0..u32::from(count)).map(|more| (request(forwarder.next.wrapping_add(more)), command));
                let _ = self.raft.forward(self.now, Kind::Stream, requests);
            }
            Step::Transfer { to } => drop(self.raft.transfer(self.now, NodeId::new(to % 4))),
            Step::Flush => {
                self.flusher.publish(self.raft.accepted());
                self.raft.handle_flushed(self.now);
            }
            Step::Apply => self.apply(status),
            Step::Transmit => self.transmit(),
            Step::Capacity(free) => {
                let start = self.raft.purgeable().min(status.applied);
                self.raft.handle_capacity(&Capacity { total: 1 << 16, free: free.into(), start });
            }
            Step::StoreResult(number) => self.chunk_result = CHUNK_RESULTS[usize::from(number) % 3],
        }
    }

    fn receive(&mut self, bytes: &[u8]) {
        for _ in 0..bytes.len() + 2 {
            match self.raft.handle_message(self.now, bytes) {
                Ok(Handled::NeedsFingerprint(index)) => {
                    let term = self.log.term(index).expect("the node asks only for entries of its log");
                    self.raft.provide_fingerprint(index, Fingerprint { term, checksum: 0 });
                }
                Ok(Handled::Chunk(chunk)) => return self.raft.handle_chunk(self.now, &chunk, self.chunk_result),
                Ok(Handled::Done | Handled::CommittedConflict(_) | Handled::DuplicateId) | Err(_) => return,
            }
        }
        panic!("the node asks for fingerprints without end");
    }

    /// Applies the committed entries, or restores the snapshot that replaced them.
    fn apply(&mut self, status: &Status) {
        if status.start > status.applied {
            self.raft.handle_snapshot_restored(status.snapshot);
            self.applier.publish(status.snapshot.0);
        } else {
            self.applier.publish(status.committed.min(status.durable).0);
        }
    }

    /// Polls all pending messages. All of them are lost.
    fn transmit(&mut self) {
        let mut frame = [0; FRAME];
        for peer in [0, 2].into_iter().cycle().take(64) {
            let peer = NodeId::new(peer).expect("an id below 32");
            match self.raft.poll_transmit(self.now, peer, &mut frame) {
                None => {}
                Some(Transmit::Frame(len)) => assert!(len <= FRAME),
                Some(Transmit::FromRing(batch)) => self.raft.retry_from_store(self.now, &batch),
                Some(Transmit::FromStore(batch)) => {
                    let prev = batch.first.previous();
                    let _ = self.raft.finish_append(self.now, &batch, Fingerprint::default(), prev, 0, &mut frame);
                }
                Some(Transmit::FromSnapshot(batch)) => drop(self.raft.finish_chunk(self.now, &batch, &mut frame)),
            }
        }
    }
}

impl Log {
    /// Records the entries that are not durable yet. Reading the same entries again changes
    /// nothing.
    fn read_ring(&mut self, flusher: &Flusher<'_>) {
        let mut bytes = [0; 64 * 8];
        let batch = flusher.gather(&mut bytes);
        for record in Records::new(&bytes[..batch.bytes]) {
            let record = record.expect("the ring contains whole records");
            let term = Term(record.header.term);
            match record.header.kind {
                Kind::Vote => {}
                Kind::Reset => {
                    let index = LogIndex(record.reset_index().expect("a reset record has an index"));
                    (self.start, self.terms) = (EntryId { term, index }, BTreeMap::new());
                }
                _ => {
                    let index = extend(self.last().0, record.header.index_low);
                    self.terms.retain(|&kept, _| kept < index);
                    self.terms.insert(index, term);
                }
            }
        }
    }

    fn last(&self) -> LogIndex {
        LogIndex(self.terms.last_key_value().map_or(self.start.index.0, |(&index, _)| index))
    }

    fn term(&self, index: LogIndex) -> Option<Term> {
        if index == self.start.index { Some(self.start.term) } else { self.terms.get(&index.0).copied() }
    }
}
