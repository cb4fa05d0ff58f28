//! The example engine of `quoring-core`, with faults.
#![expect(unreachable_pub, reason = "the example's modules are written as a library")]

// These files have their own line width.
#[rustfmt::skip]
#[path = "../../../core/examples/engine/engine.rs"]
mod engine;
#[rustfmt::skip]
#[path = "../../../core/examples/engine/ports.rs"]
mod ports;
#[rustfmt::skip]
#[path = "../../../core/examples/engine/ram.rs"]
mod ram;

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::rc::Rc;

use quoring_core::wire::{Envelope, Message, VoteRequest};
use quoring_core::{
    Capacity, ClusterId, Config, Duration, EntryId, Event, Instant, LogIndex, NodeId, NodeSet, Snapshot, Term,
};
use quoring_kit::{Random, leak, short_or_full};
use quoring_ring::DEFAULT_CRC32C;

use self::engine::{Engine, Memory};
use self::ports::{Application, Halt, MESSAGE, STATE, Storage, Vote};
use self::ram::{Outbox, RamStorage};

const CLUSTER: ClusterId = ClusterId(7);
const NODES: NodeSet = NodeSet::first(3);
const STEP: Duration = Duration::from_millis(10);

#[test]
fn nodes_agree_despite_lost_messages_and_power_cuts() {
    let (seeds, mut total) = (short_or_full(40, 1000), Counts::default());
    for seed in 1..=seeds {
        println!("seed {seed}");
        let mut cluster = Cluster { counts: total, ..Cluster::new(seed) };
        (0..30).for_each(|_| cluster.run_with_faults());
        cluster.end_faults();
        cluster.assert_progress();
        // Each acknowledged command is in the history, which must survive this.
        (0..3).for_each(|node| cluster.restart(node));
        cluster.assert_progress();
        total = cluster.counts;
    }
    println!("{total:?}");
    let Counts { acknowledged, saved, installed, truncated, cuts_in_writes, cuts_in_snapshots, cuts_in_transfers } =
        total;
    assert!(acknowledged > 200 * seeds && saved > 20 * seeds && installed > 2 * seeds, "{total:?}");
    let faults = [truncated, cuts_in_writes, cuts_in_snapshots, cuts_in_transfers];
    assert!(faults.iter().all(|count| *count > seeds / 4), "{total:?}");
}

#[test]
fn a_blank_board_gets_the_log_and_a_new_generation() {
    let mut cluster = Cluster::new(1);
    cluster.assert_progress();
    cluster.disks[1] = Disk::default();
    cluster.start(1);
    cluster.assert_progress();
    cluster.assert_generations(&[0, 1]);

    // The entry with that generation is purged by now, so only snapshots contain it.
    cluster.disks[2] = Disk::default();
    cluster.start(2);
    cluster.assert_progress();
    cluster.assert_generations(&[0, 1, 1]);
    (0..3).for_each(|node| cluster.restart(node));
    cluster.assert_generations(&[0, 1, 1]);
}

#[test]
fn a_record_that_was_not_stored_does_not_count() {
    let mut cluster = Cluster::new(1);
    cluster.run(500);
    for engine in cluster.nodes.iter_mut().flatten().filter(|engine| engine.node.raft.leads().is_none()) {
        engine.storage.cut = Some(Cut::After(1));
    }
    cluster.propose();
    cluster.run(500);
    assert!(cluster.history.borrow().applied.is_empty());
    assert_eq!(cluster.nodes.iter().flatten().count(), 1);
}

#[test]
fn a_node_does_not_vote_again_in_a_term_after_a_power_cut() {
    let mut cluster = Cluster::new(1);
    cluster.run(500);
    let mut is_granted = |candidate, term| {
        cluster.restart(0);
        let now = cluster.now;
        let engine = cluster.engine(0);
        let (node, bootstrap_id) = (NodeId::new(candidate).unwrap(), engine.node.raft.bootstrap_id().get());
        let envelope = Envelope { cluster: CLUSTER, bootstrap_id, node, instance: 1, crc: DEFAULT_CRC32C };
        let request = Message::Vote(VoteRequest { term, last: LogIndex(99), last_term: Term(9) });
        let mut message = [0; MESSAGE];
        let length = envelope.encode(NodeId::new(0).unwrap(), term, &request, &mut message).unwrap();
        engine.receive(now, &message[..length]).unwrap();
        engine.poll(now).unwrap();
        std::iter::from_fn(|| engine.node.raft.poll_event()).any(|event| matches!(event, Event::VoteGranted { .. }))
    };
    assert!(is_granted(1, Term(10)));
    assert!(!is_granted(2, Term(10)));
    assert!(is_granted(2, Term(11)));
}

#[test]
fn a_node_with_a_damaged_snapshot_does_not_start() {
    let mut cluster = Cluster::new(1);
    cluster.assert_progress();
    cluster.cut_power(0);
    let (disk, zeros) = (&mut cluster.disks[0], [0; STATE]);
    let snapshot = disk.snapshot().unwrap();
    disk.save_snapshot(&snapshot, &zeros[..snapshot.length as usize]).unwrap();
    assert_eq!(cluster.open(0).err(), Some(Halt::Damaged));
}

#[test]
fn a_leader_with_a_damaged_snapshot_makes_way_for_a_node_that_can_send_one() {
    let mut cluster = Cluster::new(1);
    cluster.run(500);
    let leader = (0..3).find(|&node| cluster.engine(node).node.raft.leads().is_some()).unwrap();
    let follower = (leader + 1) % 3;
    cluster.cut_power(follower);
    cluster.commit(100);
    cluster.run(300);
    let disk = &mut cluster.engine(leader).storage;
    let snapshot = disk.snapshot().unwrap();
    disk.save_snapshot(&snapshot, &[0; STATE][..snapshot.length as usize]).unwrap();
    cluster.damaged = Some(leader);
    cluster.start(follower);
    cluster.run(1000);
    let length = cluster.history.borrow().applied.len();
    assert!(cluster.nodes[leader].is_none() && cluster.engine(follower).application.count == length);
}

#[test]
fn padded_messages_are_counted() {
    let mut cluster = Cluster::new(1);
    while cluster.messages.is_empty() {
        cluster.run(1);
    }
    let (_, to, message) = cluster.messages.remove(0);
    for padding in [0, 8] {
        cluster.receive(to, &[message.clone(), vec![0; padding]].concat());
    }
    assert_eq!(cluster.engine(to).node.raft.refusals().damaged, 1);
}

type Node = Engine<'static, Disk, Outbox, Checker>;

struct Cluster {
    /// `None` while the power is off.
    nodes: [Option<Node>; 3],
    /// The disks of the nodes that are off.
    disks: [Disk; 3],
    /// When each node must be polled. It is never polled sooner.
    deadlines: [Instant; 3],
    /// The messages in transit: arrival time, receiver and bytes.
    messages: Vec<(Instant, usize, Vec<u8>)>,
    faults: Faults,
    /// The node whose snapshot the test has damaged.
    damaged: Option<usize>,
    history: Rc<RefCell<History>>,
    counts: Counts,
    now: Instant,
    random: Random,
}

/// The network's faults. A rate is one in so many messages; none if it is 0.
#[derive(Default)]
struct Faults {
    loss: usize,
    duplication: usize,
    delay: usize,
    isolated: Option<usize>,
}

/// What the test has exercised.
#[derive(Clone, Copy, Default, Debug)]
struct Counts {
    acknowledged: u64,
    saved: u64,
    installed: u64,
    truncated: u64,
    cuts_in_writes: u64,
    cuts_in_snapshots: u64,
    cuts_in_transfers: u64,
}

impl Cluster {
    fn new(seed: u64) -> Self {
        let (nodes, disks, deadlines, messages, faults, damaged, history, counts, now) = Default::default();
        let random = Random::new(seed);
        let mut cluster = Self { nodes, disks, deadlines, messages, faults, damaged, history, counts, now, random };
        (0..3).for_each(|node| cluster.start(node));
        cluster
    }

    /// Runs for up to three seconds, with commands and a new set of faults.
    fn run_with_faults(&mut self) {
        let [loss, duplication, delay] = [(); 3].map(|()| [0, 0, 20, 5][self.random.below(4)]);
        let isolated = self.random.one_in(3).then(|| self.random.below(3));
        self.faults = Faults { loss, duplication, delay, isolated };
        for _ in 0..self.random.below(300) {
            let node = self.random.below(3);
            match &mut self.nodes[node] {
                None if self.random.one_in(20) => self.start(node),
                Some(_) if self.random.one_in(1000) => self.cut_power(node),
                Some(engine) if self.random.one_in(300) => {
                    let cuts = [Cut::After(self.random.below(8)), Cut::InSnapshot];
                    engine.storage.cut = Some(cuts[self.random.below(2)]);
                }
                _ => (0..self.random.below(3)).for_each(|_| self.propose()),
            }
            self.run(1);
        }
    }

    fn end_faults(&mut self) {
        self.faults = Faults::default();
        for node in 0..3 {
            match &mut self.nodes[node] {
                Some(engine) => engine.storage.cut = None,
                None => self.start(node),
            }
        }
    }

    /// Checks that the cluster commits several logs full of commands, and that all nodes then have
    /// the whole history.
    fn assert_progress(&mut self) {
        self.commit(100);
        self.run(300);
        let length = self.history.borrow().applied.len();
        assert!((0..3).all(|node| self.engine(node).application.count == length), "a node lacks commands");
    }

    /// Runs until clients have got this many more acknowledgments.
    fn commit(&mut self, commands: u64) {
        let (target, deadline) = (self.counts.acknowledged + commands, self.now + Duration::from_secs(20));
        while self.counts.acknowledged < target {
            assert!(self.now < deadline, "no progress");
            self.propose();
            self.run(1);
        }
    }

    fn assert_generations(&self, expected: &[u8]) {
        for engine in self.nodes.iter().flatten() {
            assert_eq!(engine.node.raft.generations().as_bytes(), expected);
        }
    }

    /// Offers a new command to all nodes. Its length is random, up to the limit.
    fn propose(&mut self) {
        for (engine, deadline) in self.nodes.iter_mut().zip(&mut self.deadlines) {
            let Some(engine) = engine.as_mut().filter(|engine| engine.node.raft.leads().is_some()) else { continue };
            let length = 1 + self.random.below(engine.node.raft.command_limit());
            let command = self.random.bytes(length);
            if let Ok(entry) = engine.node.raft.propose(self.now, &command) {
                let earlier = self.history.borrow_mut().proposed.insert((entry.term.0, entry.index), command);
                assert_eq!(earlier, None, "two leaders in one term");
                engine.application.awaited.push(entry);
                *deadline = self.now;
            }
        }
    }

    fn run(&mut self, steps: usize) {
        for _ in 0..steps {
            self.now = self.now + STEP;
            let now = self.now;
            for (_, to, message) in self.messages.extract_if(.., |message| message.0 <= now).collect::<Vec<_>>() {
                self.receive(to, &message);
            }
            (0..3).for_each(|node| self.poll(node));
        }
    }

    fn receive(&mut self, node: usize, message: &[u8]) {
        let Some(engine) = &mut self.nodes[node] else { return };
        self.deadlines[node] = self.now;
        if let Err(halt) = engine.receive(self.now, message) {
            return self.handle_halt(node, halt);
        }
        if self.random.one_in(self.faults.loss * 4) && is_chunk(message) {
            self.counts.cuts_in_transfers += 1;
            self.cut_power(node);
        }
    }

    fn poll(&mut self, node: usize) {
        let Some(engine) = self.nodes[node].as_mut().filter(|_| self.deadlines[node] <= self.now) else { return };
        let polled = engine.poll(self.now);
        self.counts.acknowledged += std::mem::take(&mut engine.application.acknowledged);
        while let Some(event) = engine.node.raft.poll_event() {
            match event {
                Event::SnapshotSaved { .. } => self.counts.saved += 1,
                Event::SnapshotInstalled { .. } => self.counts.installed += 1,
                Event::LogTruncated { .. } => self.counts.truncated += 1,
                _ => {}
            }
        }
        engine.node.raft.assert_invariants();
        for (to, message) in std::mem::take(&mut engine.network) {
            self.transmit(node, usize::from(to.get()), &message);
        }
        match polled {
            Ok(deadline) => self.deadlines[node] = deadline,
            Err(halt) => self.handle_halt(node, halt),
        }
    }

    fn transmit(&mut self, from: usize, to: usize, message: &[u8]) {
        let Faults { loss, duplication, delay, isolated } = self.faults;
        if isolated == Some(from) || isolated == Some(to) || self.random.one_in(loss) {
            return;
        }
        for _ in 0..=usize::from(self.random.one_in(duplication)) {
            let longest = [5, 5, 5, 200][self.random.below(4)];
            let steps = if self.random.one_in(delay) { self.random.below(longest) } else { 0 };
            self.messages.push((self.now + STEP.times(steps as u32), to, message.to_vec()));
        }
    }

    /// Checks that only an injected fault stops a node, and that it stays stopped.
    fn handle_halt(&mut self, node: usize, halt: Halt) {
        if halt == Halt::Damaged && self.damaged == Some(node) {
            return self.cut_power(node);
        }
        let now = self.now;
        let engine = self.engine(node);
        assert!(halt == Halt::Storage && engine.storage.is_dead, "node {node} halts: {halt:?}");
        let cut = engine.storage.cut.take();
        assert_eq!(engine.poll(now), Err(halt));
        match cut {
            Some(Cut::InSnapshot) => self.counts.cuts_in_snapshots += 1,
            _ => self.counts.cuts_in_writes += 1,
        }
        if self.random.one_in(4) {
            // Only the process has died, so the disk's cache keeps all writes.
            self.disks[node].versions = self.nodes[node].take().unwrap().storage.versions;
        } else {
            self.cut_power(node);
        }
    }

    /// Stops a node. Its disk keeps a random number of the writes since the last `sync`.
    fn cut_power(&mut self, node: usize) {
        let mut versions = self.nodes[node].take().unwrap().storage.versions;
        let kept = versions.swap_remove(self.random.below(versions.len()));
        self.disks[node] = Disk { versions: vec![kept], ..Disk::default() };
    }

    fn restart(&mut self, node: usize) {
        self.cut_power(node);
        self.start(node);
    }

    fn start(&mut self, node: usize) {
        self.nodes[node] = Some(self.open(node).unwrap());
        self.deadlines[node] = self.now;
        assert_eq!(self.engine(node).storage.versions.len(), 1, "the node starts from writes that are not durable");
    }

    fn open(&mut self, node: usize) -> Result<Node, Halt> {
        let (id, seed) = (NodeId::new(node as u8).unwrap(), self.random.below(1 << 30) as u64);
        let config = Config { seed, without_commissioning: true, ..Config::new(id, CLUSTER, NODES) };
        let disk = std::mem::take(&mut self.disks[node]);
        let checker = Checker { history: self.history.clone(), ..Checker::default() };
        Engine::start(leak(Memory::new()), &config, (disk, Outbox::new(), checker), self.now)
    }

    fn engine(&mut self, node: usize) -> &mut Node {
        self.nodes[node].as_mut().unwrap()
    }
}

fn is_chunk(message: &[u8]) -> bool {
    let envelope = Envelope::for_receiver(CLUSTER, DEFAULT_CRC32C, message).unwrap();
    matches!(envelope.decode(message).unwrap().message, Message::InstallSnapshot(_))
}

/// What all nodes have proposed and applied.
#[derive(Default)]
struct History {
    /// The commands by term and index.
    proposed: BTreeMap<(u32, LogIndex), Vec<u8>>,
    /// The longest sequence that any node has applied, with the digest after each command.
    applied: Vec<(EntryId, u32)>,
}

/// An application that compares each of its states with the history.
#[derive(Default)]
struct Checker {
    count: usize,
    digest: u32,
    history: Rc<RefCell<History>>,
    /// The entries for which this node's clients wait.
    awaited: Vec<EntryId>,
    acknowledged: u64,
}

impl Checker {
    /// Returns the saved state. It has varying lengths, and takes several chunks.
    fn bytes(&self) -> Vec<u8> {
        [self.count as u32, self.digest].map(u32::to_le_bytes).concat().repeat(1 + self.count % (STATE / 8 - 8))
    }
}

impl Application for Checker {
    fn apply(&mut self, entry: EntryId, command: &[u8]) {
        let mut history = self.history.borrow_mut();
        assert_eq!(history.proposed[&(entry.term.0, entry.index)], command);
        self.digest = DEFAULT_CRC32C(self.digest, command);
        if self.count == history.applied.len() {
            assert!(history.applied.last().is_none_or(|(last, _)| last.index < entry.index), "applied twice");
            history.applied.push((entry, self.digest));
        }
        assert_eq!(history.applied[self.count], (entry, self.digest), "the nodes disagree");
        self.count += 1;
        self.acknowledged += u64::from(self.awaited.contains(&entry));
        self.awaited.retain(|awaited| awaited.index > entry.index);
    }

    fn save(&self, buffer: &mut [u8; STATE]) -> usize {
        let bytes = self.bytes();
        buffer[..bytes.len()].copy_from_slice(&bytes);
        bytes.len()
    }

    fn restore(&mut self, state: &[u8]) {
        let count = u32::from_le_bytes(*state.first_chunk().unwrap()) as usize;
        assert!(count >= self.count, "the state goes back");
        self.count = count;
        self.digest = count.checked_sub(1).map_or(0, |last| self.history.borrow().applied[last].1);
        assert_eq!(state, self.bytes(), "the snapshot is no state of the history");
    }
}

/// The example's storage, with a write cache and a power supply that fails.
struct Disk {
    /// The contents at the last `sync`, and after each write since.
    versions: Vec<RamStorage>,
    cut: Option<Cut>,
    is_dead: bool,
}

/// When the power fails.
#[derive(Clone, Copy)]
enum Cut {
    /// After this many more writes and syncs.
    After(usize),
    /// While the next snapshot is written.
    InSnapshot,
}

impl Default for Disk {
    fn default() -> Self {
        Self { versions: vec![RamStorage::default()], cut: None, is_dead: false }
    }
}

impl Disk {
    fn newest(&self) -> &RamStorage {
        self.versions.last().unwrap()
    }

    fn write(&mut self, write: impl FnOnce(&mut RamStorage) -> Result<(), Halt>) -> Result<(), Halt> {
        let mut next = self.newest().clone();
        write(&mut next).expect("the log does not overflow");
        self.versions.push(next);
        self.check_power()
    }

    fn check_power(&mut self) -> Result<(), Halt> {
        assert!(!self.is_dead, "the engine continues after an error");
        match &mut self.cut {
            Some(Cut::After(0)) => self.is_dead = true,
            Some(Cut::After(left)) => *left -= 1,
            Some(Cut::InSnapshot) | None => {}
        }
        if self.is_dead { Err(Halt::Storage) } else { Ok(()) }
    }
}

impl Storage for Disk {
    fn vote(&self) -> Vote {
        self.newest().vote()
    }

    fn save_vote(&mut self, vote: Vote) -> Result<(), Halt> {
        self.write(|storage| storage.save_vote(vote))
    }

    fn start(&self) -> EntryId {
        self.newest().start()
    }

    fn capacity(&self) -> Capacity {
        self.newest().capacity()
    }

    fn read(&self, index: LogIndex, buffer: &mut [u8; MESSAGE]) -> Result<Option<usize>, Halt> {
        self.newest().read(index, buffer)
    }

    fn append(&mut self, index: LogIndex, record: &[u8]) -> Result<(), Halt> {
        self.write(|storage| storage.append(index, record))
    }

    fn purge(&mut self, start: EntryId) -> Result<(), Halt> {
        self.write(|storage| storage.purge(start))
    }

    fn reset(&mut self, start: EntryId) -> Result<(), Halt> {
        self.write(|storage| storage.reset(start))
    }

    fn snapshot(&self) -> Option<Snapshot> {
        self.newest().snapshot()
    }

    fn read_snapshot(&self, offset: usize, buffer: &mut [u8]) -> Result<(), Halt> {
        self.newest().read_snapshot(offset, buffer)
    }

    fn save_snapshot(&mut self, snapshot: &Snapshot, bytes: &[u8]) -> Result<(), Halt> {
        self.write(|storage| storage.save_snapshot(snapshot, bytes))?;
        self.is_dead = matches!(self.cut, Some(Cut::InSnapshot));
        if self.is_dead { Err(Halt::Storage) } else { Ok(()) }
    }

    fn sync(&mut self) -> Result<(), Halt> {
        self.check_power()?;
        self.versions.drain(..self.versions.len() - 1);
        Ok(())
    }
}
