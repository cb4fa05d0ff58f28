//! A test cluster, and how it is set up.

use std::ops::{Deref, Range};
use std::pin::Pin;

use quoring::tasks::{Replicator, Tasks};
use quoring::{Config, Runner};

use crate::main_loop::{PlainMemory, plain_sized};
use crate::member::{Memory, PEERS, sized};
use crate::{Boxed, Drive, FrontEnd, Links, MIXED, Member, Round, SEAL, Slot, Steps, TestPlatform};
use crate::{front_end, idle, leak, mailboxes, ms, reset_time, sleep, until};

/// The task of a node's application.
pub(crate) type Task = Pin<Box<dyn Future<Output = ()>>>;

/// A function that returns it.
pub(crate) type Program<const T: usize> = &'static dyn Fn(Member<T>, Steps<T>) -> Task;

/// A function that returns the body of a polled node's main loop.
pub(crate) type PlainProgram<const T: usize> = &'static dyn Fn(Member<T>) -> Round;

/// A function that starts the tasks of a node.
type Spawn<const T: usize> = Box<dyn Fn(Member<T>, Runner<'static, TestPlatform<T>, PEERS>)>;

type Replicators<const T: usize> = [Replicator<'static, TestPlatform<T>>; PEERS];

/// A function that creates the transport of a node at each start.
type Connect = Box<dyn Fn(usize) -> Boxed>;

/// Lets this crate compile the node for each trailer, so that the test programs need not.
pub static COMPILED: fn(fn(usize) -> Boxed) = |connect| {
    Setup::<0>::over(connect).in_one_future().start();
    Setup::<SEAL>::over(connect).start();
    Setup::<MIXED>::over(connect).in_one_future().start();
};

/// Starts the usual three nodes. Returns them, and also their leader and its followers.
pub fn elect() -> (Nodes, [Member; 3]) {
    Setup::new().elect()
}

/// Lets three nodes elect a leader over these transports, and commit and apply 100 commands.
pub fn elect_and_commit<const TRAILER: usize>(transports: [Boxed; 3]) {
    let cluster = Setup::<TRAILER>::over(move |node| transports[node]).start();
    for number in 0..100_u32 {
        while cluster.leader().propose(&[&number.to_le_bytes()[..], &[0; 60]].concat()).wait().is_err() {}
    }
    until(|| cluster[0].applied().len() >= 100);
    cluster.agree_with(cluster[0]);
}

/// The description of a cluster whose transports have a trailer of `T` bytes.
#[must_use]
pub struct Setup<const T: usize = 0> {
    pub(crate) front_end: FrontEnd,
    pub(crate) nodes: usize,
    pub(crate) log: usize,
    pub(crate) snapshot: usize,
    pub(crate) links: Links,
    pub(crate) connect: Connect,
    pub(crate) tune: Box<dyn Fn(&mut Config)>,
    pub(crate) memory: Memory<T>,
    /// `None` if the test has chosen memory that only asynchronous nodes can have.
    pub(crate) plain_memory: Option<PlainMemory>,
    /// The application, unless it is the [`TestApplication`](crate::TestApplication).
    pub(crate) program: Option<Program<T>>,
    pub(crate) plain_program: Option<PlainProgram<T>>,
    pub(crate) spawn: Spawn<T>,
}

impl Setup {
    /// Resets the time, and describes three nodes on a memory network.
    #[allow(clippy::new_without_default)] // A default value would not reset the time.
    pub fn new() -> Self {
        reset_time();
        let connect = mailboxes();
        Self::over(move |node| Boxed::usual(connect(node)))
    }

    /// Describes the same with a configuration that `tune` changes.
    pub fn tuned(tune: impl Fn(&mut Config) + 'static) -> Self {
        Self::new().tune(tune)
    }

    /// Describes three nodes whose logs hold 200 entries. They have space for 4 sessions, and save
    /// a snapshot after 50 entries.
    pub fn small() -> Self {
        Self::tuned(|config| config.snapshot_after = 50).logs(16 * 1024, 16 * 1024).sessions::<4>()
    }
}

impl<const T: usize> Setup<T> {
    /// Resets the time, and describes three nodes on a memory network with mailboxes for `DEPTH`
    /// messages of `FRAME` bytes. `wrap` makes the transport of a node from its end of the network.
    pub fn wrapped<const FRAME: usize, const DEPTH: usize>(wrap: impl Fn(Boxed, usize) -> Boxed + 'static) -> Self {
        reset_time();
        let connect = mailboxes::<FRAME, DEPTH>();
        Self::over(move |node| wrap(Boxed::new(connect(node)), node))
    }

    /// Describes three nodes whose transports `connect` creates at each start.
    ///
    /// Each has a log that never needs a snapshot, 2 KiB of ring, 64 slots, messages of 256 bytes,
    /// and space for 16 waiting clients and 8 sessions. Each of its tasks is one of the executor.
    pub fn over(connect: impl Fn(usize) -> Boxed + 'static) -> Self {
        Self::with_defaults(Box::new(connect))
    }

    // Not generic over the function, which would compile the node again for each one.
    fn with_defaults(connect: Connect) -> Self {
        Self {
            front_end: front_end(),
            nodes: 3,
            log: 256 * 1024,
            snapshot: 0,
            links: Links::default(),
            connect,
            tune: Box::new(|_| {}),
            memory: sized::<T, 256, 64, 256, 16, 8, 256, 256>(),
            plain_memory: Some(plain_sized::<16, 8>()),
            program: None,
            plain_program: None,
            spawn: Self::split(|node, replicators| replicators.into_iter().for_each(|each| node.spawn(each.run()))),
        }
    }

    /// Makes the nodes polled ones.
    pub fn plain(self) -> Self {
        Self { front_end: FrontEnd::Plain, ..self }
    }

    pub fn nodes(self, nodes: usize) -> Self {
        Self { nodes, ..self }
    }

    /// Sets the bytes of each log, and of its largest snapshot.
    pub fn logs(self, log: usize, snapshot: usize) -> Self {
        Self { log, snapshot, ..self }
    }

    /// Adds a change of the configuration, which is made at each start.
    pub fn tune(self, tune: impl Fn(&mut Config) + 'static) -> Self {
        let before = self.tune;
        let tune = move |config: &mut Config| {
            before(config);
            tune(config);
        };
        Self { tune: Box::new(tune), ..self }
    }

    /// Sets the usual memory, but with space for this number of waiting clients.
    pub fn clients<const CLIENTS: usize>(self) -> Self {
        let memory = sized::<T, 256, 64, 256, CLIENTS, 8, 256, 256>();
        Self { memory, plain_memory: Some(plain_sized::<CLIENTS, 8>()), ..self }
    }

    /// Sets the usual memory, but with space for this number of sessions.
    pub fn sessions<const SESSIONS: usize>(self) -> Self {
        let memory = sized::<T, 256, 64, 256, 16, SESSIONS, 256, 256>();
        Self { memory, plain_memory: Some(plain_sized::<16, SESSIONS>()), ..self }
    }

    /// Sets the memory of asynchronous nodes: see [`sized`].
    pub fn memory(self, memory: Memory<T>) -> Self {
        Self { memory, plain_memory: None, ..self }
    }

    /// Sets the application of asynchronous nodes. It may end with [`Slot::apply`].
    pub fn program(self, run: impl AsyncFn(Member<T>, Steps<T>) + 'static) -> Self {
        Self { program: Some(Self::boxed(run)), ..self }
    }

    /// Sets the application of polled nodes: a function that is called at each start.
    pub fn plain_program(self, start: impl Fn(Member<T>) -> Round + 'static) -> Self {
        Self { plain_program: Some(leak(start)), ..self }
    }

    /// Runs each asynchronous node as the single future [`Runner::run`].
    pub fn in_one_future(self) -> Self {
        Self { spawn: Box::new(|node, runner| node.spawn(runner.run())), ..self }
    }

    /// Sets a function that starts a replication loop of the test's own.
    pub fn replicate(self, spawn: impl Fn(Member<T>, Replicators<T>) + 'static) -> Self {
        Self { spawn: Self::split(spawn), ..self }
    }

    /// Starts the nodes with blank logs.
    pub fn start(self) -> Nodes<T> {
        let cluster = self.build();
        cluster.reboot();
        cluster
    }

    /// Creates the boards, but starts no node.
    pub fn build(self) -> Nodes<T> {
        let setup = &*leak(self);
        let members = (0..setup.nodes).map(|number| Slot::new(setup, number)).collect::<Vec<_>>().leak();
        Nodes { members, links: &setup.links }
    }

    /// Starts three nodes. Returns them, and also their leader and its followers.
    pub fn elect(self) -> (Nodes<T>, [Member<T>; 3]) {
        let cluster = self.start();
        (cluster, cluster.roles())
    }

    pub(crate) fn boxed(run: impl AsyncFn(Member<T>, Steps<T>) + 'static) -> Program<T> {
        let run = &*leak(run);
        leak(move |node, committed| -> Task { Box::pin(run(node, committed)) })
    }

    fn split(replicate: impl Fn(Member<T>, Replicators<T>) + 'static) -> Spawn<T> {
        Box::new(move |node, runner| {
            let Tasks { log_writer, replicators, receiver, ticker } = runner.split();
            replicate(node, replicators);
            node.spawn(log_writer.run());
            node.spawn(receiver.run());
            node.spawn(ticker.run());
        })
    }
}

/// The nodes of a running cluster, as a slice in the order of their ids.
#[derive(Clone, Copy)]
pub struct Nodes<const T: usize = 0> {
    members: &'static [Member<T>],
    pub links: &'static Links,
}

impl<const T: usize> Nodes<T> {
    /// Stops all nodes, as in a power cut.
    pub fn kill(&self) {
        self.iter().for_each(|node| node.kill());
    }

    pub fn reboot(&self) {
        self.iter().for_each(|node| node.reboot());
    }

    /// Appends records to the stores of all nodes, and restarts them.
    pub fn with_records(self, records: &[u8]) -> Self {
        self.kill();
        self.iter().for_each(|node| node.store.write(records));
        self.reboot();
        self
    }

    /// Waits until all running nodes follow the same leader, and returns it.
    pub fn leader(&self) -> Member<T> {
        self.leader_among(self)
    }

    /// Waits until those of `nodes` that run follow the same one of them, and returns it.
    pub fn leader_among(&self, nodes: &[Member<T>]) -> Member<T> {
        until(|| common_leader(nodes).is_some());
        common_leader(nodes).expect("no task has run since")
    }

    /// Waits for a leader in a cluster of three, and returns it and its followers.
    pub fn roles(&self) -> [Member<T>; 3] {
        self.starting_at(self.leader().number)
    }

    /// Returns a node of the first three, and the two after it.
    pub fn starting_at(&self, node: usize) -> [Member<T>; 3] {
        [0, 1, 2].map(|after| self[(node + after) % 3])
    }

    /// Makes node 0 the leader, and returns all three nodes.
    pub fn led_by_first(&self) -> [Member<T>; 3] {
        let leader = self.leader();
        if leader != self[0] {
            leader.hand_over(self[0]);
        }
        assert_eq!(self.leader(), self[0]);
        self.roles()
    }

    /// Waits until each application has applied `count` commands.
    pub fn agree(&self, count: usize) {
        until(|| self.iter().all(|node| node.application().count.get() == count));
    }

    /// Waits until all applications have the same state as that of `node`.
    pub fn agree_with(&self, node: Member<T>) {
        until(|| self.iter().all(|other| other.application().state == node.application().state));
    }

    /// Lets the leader commit `numbers`, and waits until all nodes have applied them.
    #[track_caller]
    pub fn commit(&self, values: Range<u64>) {
        let leader = self.leader();
        leader.commit_numbers(values);
        self.agree_with(leader);
    }

    /// Returns the commands that were applied when no task is ready. All nodes must have the same.
    #[track_caller]
    pub fn applied(&self) -> Vec<Vec<u8>> {
        idle();
        self.iter().for_each(|node| assert_eq!(node.applied(), self[0].applied(), "{node:?} and node 0"));
        self[0].applied()
    }

    /// Returns the same as a text, such as `one, two`.
    #[track_caller]
    pub fn history(&self) -> String {
        self.applied();
        self[0].history()
    }

    pub fn each<V>(&self, value: impl Fn(Member<T>) -> V) -> Vec<V> {
        self.iter().map(|node| value(node)).collect()
    }

    /// Lets no application save snapshots, and proposes `numbers` to the leader until its log is
    /// full. Returns how many were accepted.
    pub fn fill_log(&self) -> u64 {
        let (leader, mut taken, mut refused) = (self.leader(), 0_u64, 0);
        self.iter().for_each(|node| node.application().declines.set(true));
        while refused < 100 {
            if let Ok(proposal) = leader.try_propose(&taken.to_le_bytes()) {
                proposal.wait().expect("it leads on");
                taken += 1;
            } else {
                refused += 1;
                sleep(ms(20));
            }
        }
        taken
    }
}

impl<const T: usize> Deref for Nodes<T> {
    type Target = [Member<T>];

    fn deref(&self) -> &Self::Target {
        self.members
    }
}

fn common_leader<const T: usize>(nodes: &[Member<T>]) -> Option<Member<T>> {
    let leader = *nodes.iter().find(|node| node.leads())?;
    let view = |node: Member<T>| (node.status().term, node.status().leader);
    nodes.iter().all(|node| !node.runs() || view(node) == view(leader)).then_some(leader)
}
