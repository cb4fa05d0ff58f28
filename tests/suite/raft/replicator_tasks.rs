//! The replicator tasks of the drivers, whose node loses leadership or whose store fails while they
//! work. Node 0 runs with all driver tasks. The test plays nodes 1 and 2.

use std::cell::Cell;
use std::pin::Pin;
use std::rc::Rc;
use std::task::{Context, Poll, Waker};

use embassy_futures::{block_on, poll_once};
use embassy_sync::blocking_mutex::raw::NoopRawMutex;
use quoring::status::{LogIndex, Term};
use quoring::tasks::Tasks;
use quoring::transport::memory::{MemoryNetwork, MemoryTransport};
use quoring::{Clock, Config, Halt, Instant, Node, Platform, Resources, Role, Transport};
use quoring_core::wire::{Append, AppendRefusal, Message, VoteRequest, VoteResponse};
use quoring_core::{Bootstrap, Fingerprint};
use quoring_kit::{Fault, Store, VirtualClock, clock, leak, log, ms, reset_time, sleep};
use quoring_ring::{DEFAULT_CRC32C, Kind, Records};
use quoring_tests::disk::fingerprint;
use quoring_tests::{BOOTSTRAP_ID, CLUSTER, Id, InFlight, THREE, append, append_ok, encode, envelope, node, record};

use crate::wire::with_byte;

/// The byte with the version and the kind of a granted vote.
const VOTE: u8 = 0x57;

const MESSAGE: usize = 256;
/// The number of entries in node 0's store at the start. They are of term 1.
const STORED: u64 = 20;

struct TestPlatform;

impl Platform for TestPlatform {
    type Mutex = NoopRawMutex;
    type Store = Store;
    type Transport = MemoryTransport<'static, NoopRawMutex, MESSAGE, 64>;
    type Clock = PreemptingClock;
}

/// A task of node 0. It is `None` while it is polled and after it has ended.
type Task = Rc<Cell<Option<Pin<Box<dyn Future<Output = Halt>>>>>>;

fn task(future: impl Future<Output = Halt> + 'static) -> Task {
    Rc::new(Cell::new(Some(Box::pin(future))))
}

thread_local! {
    /// A function that runs when the clock has been read `READINGS_LEFT` more times.
    static INTERRUPT: Cell<Option<Box<dyn FnOnce()>>> = const { Cell::new(None) };
    static READINGS_LEFT: Cell<u32> = const { Cell::new(0) };
}

/// A clock that runs the interrupt, as an executor with preemption would.
struct PreemptingClock(VirtualClock);

impl Clock for PreemptingClock {
    fn now(&self) -> Instant {
        if READINGS_LEFT.replace(READINGS_LEFT.get().saturating_sub(1)) == 1 {
            INTERRUPT.take().into_iter().for_each(|interrupt| interrupt());
        }
        self.0.now()
    }

    async fn sleep_until(&self, deadline: Instant) {
        self.0.sleep_until(deadline).await;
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
    network: &'static MemoryNetwork<NoopRawMutex, 3, MESSAGE, 64>,
}

impl TestNode {
    /// Starts node 0, which gets these messages of node 2 and then becomes the leader of term 2 by
    /// the vote of node 1. From then on, its store has this fault.
    fn new(before: &[Message<'_>], fault: Fault) -> Self {
        reset_time();
        let network = &*leak(MemoryNetwork::new());
        let store = Store::new(log(16 * 1024, 0), VirtualClock::default(), 1);
        let bootstrap = Bootstrap { id: BOOTSTRAP_ID, voters: THREE.voters }.records(CLUSTER, DEFAULT_CRC32C);
        let entries = (2..=STORED).flat_map(|index| record(Kind::NoOp, 1, index, &[]));
        store.write(&Vec::from_iter(bootstrap.into_iter().chain(entries)));
        let resources = leak(Resources::<TestPlatform, 128, 64, 2, MESSAGE>::new());
        let (config, transport) = (
            Config { without_commissioning: true, ..Config::new(node(0), CLUSTER, THREE.voters) },
            network.endpoint(node(0)).unwrap(),
        );
        let started = block_on(quoring::new(config, store.clone(), transport, PreemptingClock(clock()), resources));
        let (node, mut committed, runner) = started.unwrap_or_else(|error| panic!("{error}"));
        let Tasks { log_writer, replicators: [first, second], receiver, ticker } = runner.split();
        let application = async move {
            loop {
                // An entry counts as applied when it is dropped.
                if let Err(halt) = committed.next().await {
                    return halt;
                }
            }
        };
        let (first, second, ticker) = (task(first.run()), task(second.run()), task(ticker.run()));
        let tasks = [task(receiver.run()), first, second, ticker, task(log_writer.run()), task(application)];
        let test = Self { node, tasks, halt: Rc::default(), store, network };
        test.run_tasks();
        before.iter().for_each(|message| test.receive(2, 1, message));
        sleep(ms(2000));
        test.run_tasks();
        test.receive(1, 1, &Message::PreVoteResponse(VoteResponse { term: Term(2), granted: true }));
        test.store.set_fault(fault);
        test.grant_vote();
        assert_eq!(test.node.status().role, Role::Leader);
        test
    }

    fn poll(&self, task: &Task) {
        let Some(mut running) = task.take() else { return };
        match running.as_mut().poll(&mut Context::from_waker(Waker::noop())) {
            Poll::Ready(halt) => self.halt.set(Some(halt)),
            Poll::Pending => task.set(Some(running)),
        }
    }

    /// Polls all tasks until they wait.
    fn run_tasks(&self) {
        self.tasks.iter().cycle().take(240).for_each(|task| self.poll(task));
    }

    fn receive(&self, from: Id, term: u32, message: &Message<'_>) {
        self.receive_bytes(from, &encode(envelope(from), 0, term, message));
    }

    fn receive_bytes(&self, from: Id, bytes: &[u8]) {
        block_on(self.network.endpoint(node(from)).unwrap().send(node(0), bytes)).expect("the network accepts it");
        self.run_tasks();
    }

    /// Lets node 1 grant its vote. That repeats the last entry of the node, and its instance
    /// number.
    fn grant_vote(&self) {
        let (end, mut sent) = (self.network.endpoint(node(1)).unwrap(), [0; MESSAGE]);
        block_on(end.receive(&mut sent)).expect("a message of the node");
        let last = VoteRequest { last: self.node.status().last, last_term: Term(1), term: Term(sent[5].into()) };
        self.receive_bytes(1, &with_byte(&encode(envelope(1), 0, 2, &Message::Vote(last)), 4, VOTE));
    }

    /// Makes node 2 the leader of term 3. Its no-op replaces all entries after `prev`. From now on,
    /// the store works.
    fn depose(&self, prev: u64) {
        let prev_fingerprint = Fingerprint { term: Term(1 + u32::from(prev > STORED)), checksum: 0 };
        let no_op = record(Kind::NoOp, 3, prev + 1, &[]);
        self.receive(2, 3, &Message::Append(Append { prev_fingerprint, ..append(prev, 7, &no_op) }));
        assert_eq!((self.node.status().last, self.node.status().role), (LogIndex(prev + 1), Role::Follower));
        self.store.set_fault(Fault::None);
        self.run_tasks();
    }

    /// Returns the appends that node 0 has sent to a node: pipeline, previous entry, records.
    fn appends_to(&self, to: Id) -> Vec<(u32, u64, Vec<u8>)> {
        let (end, mut appends, mut buffer) = (self.network.endpoint(node(to)).unwrap(), Vec::new(), [0; MESSAGE]);
        while let Poll::Ready(Ok(len)) = poll_once(end.receive(&mut buffer)) {
            if let Message::Append(append) = InFlight::new(0, to, buffer[..len].into()).decode().message {
                appends.push((append.pipeline, append.prev.0, append.records.into()));
            }
        }
        appends
    }

    /// Checks that node 1 was sent exactly this many commands after the no-op, and intact.
    fn assert_sent_commands(&self, count: u8) {
        let mut sent = Vec::new();
        for (_, prev, records) in self.appends_to(1) {
            let records = Records::new(&records).map(|record| record.expect("a whole record").bytes.to_vec());
            sent.extend((prev + 1..).zip(records));
        }
        let commands = (22..).zip(0..count).map(|(index, byte)| (index, record(Kind::Command, 2, index, &[byte; 80])));
        assert_eq!((sent, self.halt.get()), (commands.collect(), None));
    }

    /// Makes a node acknowledge all entries of node 0.
    fn acknowledge(&self, id: Id) {
        let ((pipeline, ..), last) = (self.appends_to(id).pop().expect("an append"), self.node.status().last.0);
        self.receive(id, 2, &append_ok(pipeline, last, last));
    }

    /// Makes node 1 refuse the newest append, with `hint` as its last possibly matching entry.
    fn refuse(&self, hint: u64) {
        let (pipeline, prev, _) = self.appends_to(1).pop().expect("an append");
        let (refused, hint, hint_term) = (LogIndex(prev), LogIndex(hint), Term(u32::from(hint > 0)));
        self.receive(1, 2, &Message::AppendRefusal(AppendRefusal { pipeline, credit: 4096, refused, hint, hint_term }));
    }

    fn propose(&self, command: u8) {
        drop(self.node.try_propose(&[command; 80]).expect("the log has space"));
    }

    /// Proposes five commands, of which two fit into a message for node 1. Runs `interrupt` after
    /// the core has planned the second message, and before the replicator copies its entries.
    fn interrupted(interrupt: impl FnOnce(Self) + 'static) -> Self {
        let test = Self::new(&[], Fault::None);
        test.acknowledge(1);
        (0..5).for_each(|command| test.propose(command));
        let copy = test.clone();
        INTERRUPT.set(Some(Box::new(move || interrupt(copy))));
        // The replicator reads the clock before each plan and before each copy.
        READINGS_LEFT.set(4);
        test.poll(&test.tasks[1]);
        assert!(INTERRUPT.take().is_none(), "the replicator should have come to its second copy");
        test.run_tasks();
        test
    }
}

#[test]
fn a_follower_far_behind_is_served_from_the_store() {
    let test = TestNode::new(&[], Fault::None);
    test.refuse(0);
    let (_, prev, bytes) = test.appends_to(1).pop().expect("an append");
    assert_eq!((prev, bytes.is_empty(), test.halt.get()), (0, false, None));
}

/// Catches: the leader lacks the checksum of the previous entry. It looks in the store for entries
/// that are only in the ring buffer, and reports a broken medium.
#[test]
fn a_missing_checksum_is_not_searched_among_unwritten_entries() {
    let prev_fingerprint = fingerprint(&record(Kind::NoOp, 1, 15, &[]));
    let test = TestNode::new(&[Message::Append(Append { prev_fingerprint, ..append(15, 7, &[]) })], Fault::None);
    assert_eq!((test.halt.get(), test.appends_to(1).pop().expect("an append").1), (None, STORED));
}

/// Catches: the leader skips entries that it cannot read, and tells the follower that there are no
/// more.
#[test]
fn a_node_that_cannot_read_its_store_halts_and_sends_nothing() {
    let test = TestNode::new(&[], Fault::None);
    test.store.set_fault(Fault::Unreadable);
    test.refuse(0);
    assert_eq!((test.appends_to(1), test.halt.get()), (vec![], Some(Halt::Read(LogIndex(1)))));
}

/// The node loses leadership while its replicator waits for the store. Catches: the entries are
/// truncated, and the node takes that for a broken medium and halts. Or they are replaced by those
/// of another leader, and the replicator sends them.
#[test]
fn a_deposed_leader_does_not_send_the_entries_of_its_successor() {
    for kept in [5, 15] {
        // The log writer uses the store. Node 1 needs the entries from 16 on, which are there.
        let test = TestNode::new(&[], Fault::Hangs);
        test.refuse(15);
        assert_eq!(test.appends_to(1), vec![], "the replicator waits for the store");
        test.depose(kept);
        assert_eq!((test.halt.get(), test.appends_to(1), test.node.status().durable.0), (None, vec![], kept + 1));
    }
}

#[test]
fn a_leader_that_is_deposed_before_the_copy_sends_nothing_more() {
    TestNode::interrupted(|test| test.depose(21)).assert_sent_commands(2);
}

/// Catches: other entries have replaced the planned ones in the ring buffer, and the replicator
/// sends them.
#[test]
fn entries_that_leave_the_ring_before_the_copy_come_from_the_store() {
    let test = TestNode::interrupted(|test| {
        for command in 5..15 {
            test.run_tasks();
            test.acknowledge(2);
            test.propose(command);
        }
    });
    test.assert_sent_commands(4);
}

#[test]
fn a_node_that_halts_names_the_committed_entry_that_its_leader_contradicts() {
    let test = TestNode::new(&[], Fault::None);
    test.acknowledge(1);
    let (no_op, prev_fingerprint) = (STORED + 1, Fingerprint { term: Term(3), checksum: 0 });
    test.receive(2, 3, &Message::Append(Append { prev_fingerprint, ..append(no_op, 7, &[]) }));
    assert_eq!(test.halt.get(), Some(Halt::CommittedConflict(LogIndex(no_op))));
}

/// The ring buffer has 64 KiB, and a message has 4 KiB. There is no space for a queue of entries.
#[test]
fn another_peer_needs_memory_for_only_one_message_and_its_progress() {
    type Memory<const PEERS: usize> = Resources<'static, TestPlatform, 8192, 1024, PEERS, 4096>;
    let more = size_of::<Memory<3>>() - size_of::<Memory<2>>();
    assert!(more <= 4096 + 1024, "{more} bytes");
}
