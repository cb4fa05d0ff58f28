//! The replicator tasks of the drivers, whose node loses leadership or whose store fails while they
//! work. Node 0 runs with all driver tasks. The test plays nodes 1 and 2.

use std::cell::{Cell, RefCell};
use std::future::{Future, poll_fn};
use std::pin::Pin;
use std::rc::Rc;
use std::sync::Arc;
use std::task::{Context, Poll, Wake, Waker};

use embassy_futures::{block_on, poll_once};
use embassy_sync::blocking_mutex::raw::NoopRawMutex;
use quoring::transport::memory::{MemoryNetwork, MemoryTransport};
use quoring::{
    Clock, Config, Halt, Instant, LogIndex, Node, NodeSet, Platform, Resources, Role, Tasks, Term, Transport,
};
use quoring_core::wire::{Append, AppendRefusal, AppendResponse, Envelope, Message, VoteResponse};
use quoring_core::{Bootstrap, Fingerprint};
use quoring_kit::{CLUSTER, Fault, Store, VirtualClock, log};
use quoring_ring::{Checksum, DEFAULT_CRC32C, Header, Kind, Record, Records};
use quoring_tests::short::{append, node as id};

const BOOTSTRAP_ID: u32 = 7;
const FRAME: usize = 256;
/// The number of entries in node 0's store at the start. They are of term 1.
const STORED: u64 = 20;

#[derive(Clone, Default)]
struct ManualClock(Rc<Cell<u64>>);

impl Clock for ManualClock {
    fn now(&self) -> Instant {
        Instant(self.0.get())
    }

    async fn sleep_until(&self, deadline: Instant) {
        poll_fn(|_| if self.now() < deadline { Poll::Pending } else { Poll::Ready(()) }).await;
    }
}

struct TestPlatform;

impl Platform for TestPlatform {
    type Mutex = NoopRawMutex;
    type Store = Store;
    type Transport = MemoryTransport<'static, NoopRawMutex, FRAME, 64>;
    type Clock = ManualClock;
}

fn record(kind: Kind, term: u32, index: u64) -> Vec<u8> {
    let header = Header { checksum: 0, term, index_low: index as u32, len: 0, kind, flags: 0 };
    let checksum = Checksum::new(CLUSTER.0, DEFAULT_CRC32C).of(&header, 0, &[]);
    Header { checksum, ..header }.encode().to_vec()
}

/// A task of node 0. It is `None` while it is polled and after it has ended.
type Task = Rc<RefCell<Option<Pin<Box<dyn Future<Output = Halt>>>>>>;

thread_local! {
    /// A function that runs when the next task wakes another one.
    static INTERRUPT: RefCell<Option<Box<dyn FnOnce()>>> = const { RefCell::new(None) };
}

/// A waker that runs the interrupt at once, as an executor with preemption would.
struct PreemptingWaker;

impl Wake for PreemptingWaker {
    fn wake(self: Arc<Self>) {
        if let Some(interrupt) = INTERRUPT.take() {
            interrupt();
        }
    }
}

/// Polls a task once. Returns why the node halted if the task ends.
fn poll(task: &Task) -> Option<Halt> {
    let mut running = task.take()?;
    let waker = Waker::from(Arc::new(PreemptingWaker));
    match running.as_mut().poll(&mut Context::from_waker(&waker)) {
        Poll::Ready(halt) => Some(halt),
        Poll::Pending => {
            task.replace(Some(running));
            None
        }
    }
}

/// Node 0, and the links of the other nodes.
#[derive(Clone)]
struct TestNode {
    node: Node<'static, TestPlatform>,
    /// Receiver, replicators to nodes 1 and 2, ticker, log writer, application.
    tasks: [Task; 6],
    halt: Rc<Cell<Option<Halt>>>,
    store: Store,
    clock: ManualClock,
    network: &'static MemoryNetwork<NoopRawMutex, 3, FRAME, 64>,
}

impl TestNode {
    /// Starts node 0, which becomes the leader of term 2 by the vote of node 1. Its store works or
    /// hangs.
    fn new(hangs: bool) -> Self {
        Self::new_after(hangs, |_| {})
    }

    /// The same, with events before that while node 0 is a follower.
    fn new_after(hangs: bool, before: impl FnOnce(&Self)) -> Self {
        let network: &'static _ = Box::leak(Box::new(MemoryNetwork::new()));
        let (store, clock) = (Store::new(log(16 * 1024, 0), VirtualClock::default(), 1), ManualClock::default());
        let bootstrap = Bootstrap { id: BOOTSTRAP_ID, voters: NodeSet::first(3) }.records(CLUSTER, DEFAULT_CRC32C);
        let entries = (2..=STORED).flat_map(|index| record(Kind::NoOp, 1, index));
        let entries: Vec<u8> = bootstrap.into_iter().chain(entries).collect();
        store.write(&entries);
        let resources: &'static mut _ = Box::leak(Box::new(Resources::<TestPlatform, 128, 64, 2, FRAME>::new()));
        let config = Config::new(id(0), CLUSTER, NodeSet::first(3));
        let transport = network.endpoint(id(0)).expect("a node of the network");
        let started = quoring::new(config, store.clone(), transport, clock.clone(), resources);
        let (node, mut committed, runner) = block_on(started).unwrap_or_else(|error| panic!("{error}"));
        let Tasks { log_writer, replicators: [first, second], receiver, ticker } = runner.split();
        let task = |task: Pin<Box<dyn Future<Output = Halt>>>| Rc::new(RefCell::new(Some(task)));
        let tasks = [
            task(Box::pin(receiver.run())),
            task(Box::pin(first.run())),
            task(Box::pin(second.run())),
            task(Box::pin(ticker.run())),
            task(Box::pin(log_writer.run())),
            task(Box::pin(async move {
                loop {
                    // An entry counts as applied when it is dropped.
                    if let Err(halt) = committed.next().await {
                        return halt;
                    }
                }
            })),
        ];
        let test = Self { node, tasks, halt: Rc::default(), store, clock, network };
        test.run_tasks();
        before(&test);
        test.clock.0.set(2_000_000);
        test.run_tasks();
        test.receive(1, Term(1), &Message::PreVoteResponse(VoteResponse { term: Term(2), granted: true }), &[]);
        test.store.set_fault(if hangs { Fault::Hangs } else { Fault::None });
        test.receive(1, Term(2), &Message::VoteResponse(VoteResponse { term: Term(2), granted: true }), &[]);
        assert_eq!(test.node.status().role, Role::Leader);
        test
    }

    /// Polls all tasks until they wait.
    fn run_tasks(&self) {
        for _ in 0..40 {
            if let Some(halt) = self.tasks.iter().find_map(poll) {
                self.halt.set(Some(halt));
            }
        }
    }

    fn receive(&self, from: u8, term: Term, message: &Message<'_>, records: &[u8]) {
        let mut frame = [0; FRAME];
        let envelope =
            Envelope { cluster: CLUSTER, bootstrap_id: BOOTSTRAP_ID, node: id(from), instance: 0, crc: DEFAULT_CRC32C };
        let len = envelope.encode(id(0), term, message, &mut frame).expect("it fits");
        frame[len..len + records.len()].copy_from_slice(records);
        let end = self.network.endpoint(id(from)).expect("a node of the network");
        block_on(end.send(id(0), &frame[..len + records.len()])).expect("the network accepts the frame");
        self.run_tasks();
    }

    /// Makes node 2 the leader of term 3. Its no-op replaces all entries after `prev`.
    fn depose(&self, prev: u64) {
        let prev_fingerprint = Fingerprint { term: Term(1 + u32::from(prev > STORED)), checksum: 0 };
        let append = Append { prev_fingerprint, ..append(prev, 7, &[0; 16]) };
        self.receive(2, Term(3), &Message::Append(append), &record(Kind::NoOp, 3, prev + 1));
        assert_eq!((self.node.status().last, self.node.status().role), (LogIndex(prev + 1), Role::Follower));
    }

    /// Returns the appends that node 0 has sent to a node: pipeline, previous entry, bytes of
    /// records.
    fn appends_to(&self, node: u8) -> Vec<(u32, LogIndex, u16)> {
        let end = self.network.endpoint(id(node)).expect("a node of the network");
        let envelope =
            Envelope { cluster: CLUSTER, bootstrap_id: BOOTSTRAP_ID, node: id(node), instance: 0, crc: DEFAULT_CRC32C };
        let (mut appends, mut buffer) = (Vec::new(), [0; FRAME]);
        while let Poll::Ready(Ok(len)) = poll_once(end.receive(&mut buffer)) {
            if let Ok(Message::Append(append)) = envelope.decode(&buffer[..len]).map(|frame| frame.message) {
                appends.push((append.pipeline, append.prev, append.bytes));
            }
        }
        appends
    }

    /// Returns the entries that node 0 has sent to a node, after checking that they are intact:
    /// index, term and the first byte of the command.
    fn entries_to(&self, node: u8) -> Vec<(u64, u32, u8)> {
        let end = self.network.endpoint(id(node)).expect("a node of the network");
        let envelope =
            Envelope { cluster: CLUSTER, bootstrap_id: BOOTSTRAP_ID, node: id(node), instance: 0, crc: DEFAULT_CRC32C };
        let checksum = Checksum::new(CLUSTER.0, DEFAULT_CRC32C);
        let (mut entries, mut buffer) = (Vec::new(), [0; FRAME]);
        while let Poll::Ready(Ok(len)) = poll_once(end.receive(&mut buffer)) {
            if let Ok(Message::Append(append)) = envelope.decode(&buffer[..len]).map(|frame| frame.message) {
                for (index, record) in (append.prev.0 + 1..).zip(Records::new(append.records)) {
                    let record = record.expect("a whole record");
                    assert_eq!(checksum.verify(&record, 0), Ok(()), "entry {index}");
                    assert_eq!(record.header.index_low, index as u32);
                    entries.push((index, record.header.term, record.payload.first().copied().unwrap_or_default()));
                }
            }
        }
        entries
    }

    /// Makes a node acknowledge all entries of node 0.
    fn acknowledge(&self, node: u8) {
        let (pipeline, ..) = *self.appends_to(node).last().expect("an append");
        let last = self.node.status().last;
        let response = AppendResponse { pipeline, credit: 4096, matched: last, received: last };
        self.receive(node, Term(2), &Message::AppendResponse(response), &[]);
    }

    fn propose(&self, command: u8) {
        drop(self.node.try_propose(&[command; 80]).expect("the log has space"));
    }

    /// Proposes five commands, of which two fit into a frame for node 1. Runs `interrupt` after the
    /// core has planned the second frame, and before the replicator copies its entries.
    fn interrupt_replicator(&self, interrupt: impl FnOnce(&Self) + 'static) {
        self.acknowledge(1);
        (0..5).for_each(|command| self.propose(command));
        let test = self.clone();
        INTERRUPT.set(Some(Box::new(move || interrupt(&test))));
        poll(&self.tasks[1]);
        assert!(INTERRUPT.take().is_none(), "the core should wake the replicator again before it copies");
        self.run_tasks();
    }

    /// Makes node 1 refuse the newest append, with `hint` as its last possibly matching entry.
    fn refuse(&self, hint: u64) {
        let (pipeline, refused, _) = *self.appends_to(1).last().expect("an append");
        let (hint, hint_term) = (LogIndex(hint), Term(u32::from(hint > 0)));
        let refusal = AppendRefusal { pipeline, credit: 4096, refused, hint, hint_term };
        self.receive(1, Term(2), &Message::AppendRefusal(refusal), &[]);
    }
}

/// covers: L12, P8
#[test]
fn a_follower_far_behind_is_served_from_the_store() {
    let test = TestNode::new(false);
    test.refuse(0);
    let (_, prev, bytes) = *test.appends_to(1).last().expect("an append");
    assert_eq!((prev, usize::from(bytes) > 0, test.halt.get()), (LogIndex(0), true, None));
}

/// Catches: the leader lacks the checksum of the previous entry. It looks in the store for entries
/// that are only in the ring buffer, and reports a broken medium.
/// covers: L12, D6
#[test]
fn a_missing_checksum_is_not_searched_among_unwritten_entries() {
    let test = TestNode::new_after(false, |test| {
        let bytes = record(Kind::NoOp, 1, 15);
        let header = Record::parse(&bytes).expect("a record").header;
        let append =
            Append { prev_fingerprint: Fingerprint { term: Term(1), checksum: header.checksum }, ..append(15, 7, &[]) };
        test.receive(2, Term(1), &Message::Append(append), &[]);
    });
    let (_, prev, _) = *test.appends_to(1).last().expect("an append");
    assert_eq!((test.halt.get(), prev), (None, LogIndex(STORED)));
}

/// Catches: the leader skips entries that it cannot read, and tells the follower that there are no
/// more.
/// covers: L12, D6
#[test]
fn a_node_that_cannot_read_its_store_halts_and_sends_nothing() {
    let test = TestNode::new(false);
    test.store.set_fault(Fault::Unreadable);
    test.refuse(0);
    assert_eq!((test.appends_to(1), test.halt.get()), (vec![], Some(Halt::Read(LogIndex(1)))));
}

/// Catches: the node loses leadership while its replicator waits for the store, and the entries are
/// truncated. The node takes the missing entries for a broken medium and halts.
/// covers: P7, L12
#[test]
fn a_deposed_leader_does_not_halt_because_of_truncated_entries() {
    // The log writer uses the store. Node 1 needs the entries from 16 on, which are in the store.
    let test = TestNode::new(true);
    test.refuse(15);
    assert_eq!(test.appends_to(1), vec![], "the replicator waits for the store");
    test.depose(5);
    test.store.set_fault(Fault::None);
    test.run_tasks();
    assert_eq!((test.halt.get(), test.appends_to(1)), (None, vec![]));
    assert_eq!(test.node.status().durable, LogIndex(6));
}

/// Catches: the entries in the store are replaced by those of another leader while a replicator
/// waits for the store, and the replicator sends them.
/// covers: P7, R3
#[test]
fn a_deposed_leader_does_not_send_the_entries_of_its_successor() {
    let test = TestNode::new(true);
    test.refuse(15);
    test.depose(15);
    test.store.set_fault(Fault::None);
    test.run_tasks();
    assert_eq!((test.entries_to(1), test.node.status().durable, test.halt.get()), (vec![], LogIndex(16), None));
}

/// Returns the first entries after the no-op of node 0.
fn commands(count: u8) -> Vec<(u64, u32, u8)> {
    (0..count).map(|command| (22 + u64::from(command), 2, command)).collect()
}

/// covers: P7, R3
#[test]
fn a_leader_that_is_deposed_before_the_copy_sends_nothing_more() {
    let test = TestNode::new(false);
    test.interrupt_replicator(|test| test.depose(21));
    assert_eq!((test.entries_to(1), test.halt.get()), (commands(2), None));
}

/// Catches: other entries have replaced the planned ones in the ring buffer, and the replicator
/// sends them.
/// covers: P7, P8
#[test]
fn entries_that_leave_the_ring_before_the_copy_come_from_the_store() {
    let test = TestNode::new(false);
    test.interrupt_replicator(|test| {
        for command in 5..15 {
            test.run_tasks();
            test.acknowledge(2);
            test.propose(command);
        }
    });
    assert_eq!((test.entries_to(1), test.halt.get()), (commands(4), None));
}
