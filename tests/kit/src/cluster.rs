//! A test cluster.

use std::cell::{Cell, RefCell};
use std::marker::PhantomData;
use std::ops::{Deref, Range};
use std::pin::Pin;
use std::rc::Rc;

use embassy_futures::block_on;
use embassy_sync::blocking_mutex::raw::NoopRawMutex;
use quoring::transport::memory::{MemoryNetwork, MemoryTransport};
use quoring::{
    Committed, Config, Duration, Node, NodeId, NodeSet, Platform, Replicator, Resources, Role, Runner, Status, Tasks,
    Transport,
};

use crate::{Application, CLUSTER, Executor, Link, Links, Store, VirtualClock, log, numbers};

/// Bytes of a log that never has to remove entries.
const LARGE: usize = 256 * 1024;

/// The largest number of peers of a node.
const PEERS: usize = 6;

/// A memory network with mailboxes for `DEPTH` frames of `FRAME` bytes.
pub type Mailboxes<const FRAME: usize = 256, const DEPTH: usize = 16> =
    MemoryTransport<'static, NoopRawMutex, FRAME, DEPTH>;

/// The platform of a node in a [`Cluster`]. The sizes of the log are no part of it, because each
/// platform compiles the whole node again.
#[derive(Debug)]
pub struct TestPlatform<T = Mailboxes>(PhantomData<T>);

impl<T: Transport> Platform for TestPlatform<T> {
    type Mutex = NoopRawMutex;
    type Store = Store;
    type Transport = Link<T>;
    type Clock = VirtualClock;
}

/// The parts that `quoring::new` returns.
type Started<B> = (Node<'static, B>, Committed<'static, B>, Runner<'static, B, PEERS>);

/// A function that starts a node in memory of certain sizes.
type Start<B> = fn(Config, <B as Platform>::Store, <B as Platform>::Transport, <B as Platform>::Clock) -> Started<B>;

/// A function that returns the task which runs the replicators of a node.
type Replicate<B> = fn(Node<'static, B>, [Replicator<'static, B>; PEERS]) -> Pin<Box<dyn Future<Output = ()>>>;

/// A cluster of nodes with their applications, and the executor that runs them.
///
/// `T` is the transport of the nodes. Each node has `LOG` bytes of log, and snapshots of up to
/// `SNAPSHOT` bytes.
pub struct Cluster<T: Transport + 'static = Mailboxes, const LOG: usize = LARGE, const SNAPSHOT: usize = 0> {
    executor: Executor,
    links: Links,
    connect: Box<dyn Fn(usize) -> T>,
    tune: Box<dyn Fn(&mut Config)>,
    is_one_task: Cell<bool>,
    replicate: Cell<Option<Replicate<TestPlatform<T>>>>,
    members: Vec<Member<TestPlatform<T>>>,
}

/// A node slot: its store survives restarts of the node.
struct Member<B: Platform + 'static> {
    store: B::Store,
    start: Cell<Start<B>>,
    life: RefCell<Option<Life<B>>>,
}

/// A running node with its tasks.
struct Life<B: Platform + 'static> {
    node: Node<'static, B>,
    application: Rc<Application>,
    tasks: Vec<usize>,
}

impl Cluster {
    /// Creates three nodes on a memory network. Each has 2 KiB of ring, 64 slots, and space for 16
    /// waiting clients and 8 sessions.
    #[must_use]
    #[allow(clippy::new_without_default)] // A running cluster is no neutral default value.
    pub fn new() -> Self {
        Self::tuned(|_| {})
    }

    /// Creates the same nodes with a configuration that `tune` changes.
    #[must_use]
    pub fn tuned(tune: impl Fn(&mut Config) + 'static) -> Self {
        Self::sized::<256, 64, 16, 8>(tune)
    }
}

/// Nodes whose logs hold 200 entries.
pub type SmallCluster = Cluster<Mailboxes, { 16 * 1024 }, { 16 * 1024 }>;

impl SmallCluster {
    /// Creates three nodes that have space for 4 sessions, and save a snapshot after 50 entries.
    #[must_use]
    pub fn small() -> Self {
        Self::sized::<256, 64, 16, 4>(|config| config.snapshot_after = 50)
    }
}

impl<const FRAME: usize, const DEPTH: usize, const LOG: usize, const SNAPSHOT: usize>
    Cluster<Mailboxes<FRAME, DEPTH>, LOG, SNAPSHOT>
{
    /// Creates three nodes on a memory network, with [`Resources`] of these sizes.
    #[must_use]
    pub fn sized<const RING: usize, const ENTRIES: usize, const CLIENTS: usize, const SESSIONS: usize>(
        tune: impl Fn(&mut Config) + 'static,
    ) -> Self {
        let network: &'static MemoryNetwork<NoopRawMutex, 3, FRAME, DEPTH> = Box::leak(Box::default());
        let connect = |id| network.endpoint(node_id(id)).expect("one of three nodes");
        let start = start::<_, RING, ENTRIES, FRAME, CLIENTS, SESSIONS, FRAME, FRAME>;
        Self::start(Executor::default(), 3, connect, tune, start)
    }

    /// Changes how many bytes a node writes to its store at once, from its next start on. Its other
    /// sizes are those of [`Cluster::new`].
    pub fn set_batch<const BATCH: usize>(&self, node: usize) {
        self.members[node].start.set(start::<_, 256, 64, FRAME, 16, 8, FRAME, BATCH>);
    }

    /// Changes the number of sessions for which a node has space, from its next start on. Its other
    /// sizes are those of [`Cluster::new`].
    pub fn set_sessions<const SESSIONS: usize>(&self, node: usize) {
        self.members[node].start.set(start::<_, 256, 64, FRAME, 16, SESSIONS, FRAME, FRAME>);
    }
}

impl<T: Transport + 'static, const LOG: usize, const SNAPSHOT: usize> Cluster<T, LOG, SNAPSHOT> {
    /// Creates a cluster of `nodes` nodes on an executor. `connect` creates their transports.
    #[must_use]
    pub fn over(
        executor: Executor,
        nodes: usize,
        connect: impl Fn(usize) -> T + 'static,
        tune: impl Fn(&mut Config) + 'static,
    ) -> Self {
        Self::start(executor, nodes, connect, tune, start::<_, 256, 64, 256, 16, 8, 256, 256>)
    }

    /// Creates the same with a larger ring, and with `FORWARD` bytes for commands on their way to
    /// the leader.
    #[must_use]
    pub fn with_long_links<const FORWARD: usize>(
        executor: Executor,
        connect: impl Fn(usize) -> T + 'static,
        tune: impl Fn(&mut Config) + 'static,
    ) -> Self {
        Self::start(executor, 3, connect, tune, start::<_, 2048, 512, 512, 16, 8, FORWARD, 512>)
    }

    fn start(
        executor: Executor,
        nodes: usize,
        connect: impl Fn(usize) -> T + 'static,
        tune: impl Fn(&mut Config) + 'static,
        start: Start<TestPlatform<T>>,
    ) -> Self {
        let member = |id| Member {
            store: Store::new(log(LOG, SNAPSHOT), executor.clock(), id as u64 + 77),
            start: Cell::new(start),
            life: RefCell::default(),
        };
        let members = (0..nodes).map(member).collect();
        let (connect, tune) = (Box::new(connect), Box::new(tune));
        let (links, is_one_task, replicate) = (Links::default(), Cell::default(), Cell::default());
        let cluster = Self { executor, links, connect, tune, is_one_task, replicate, members };
        (0..nodes).for_each(|node| cluster.reboot(node));
        cluster
    }

    /// Stops the node if it runs, and starts it from its store.
    pub fn reboot(&self, node: usize) {
        self.reboot_with(node, Application::run);
    }

    /// Stops the node if it runs, and starts it with `run` as its application. That may end with a
    /// call of [`Application::run`].
    ///
    /// # Panics
    /// The node does not start.
    pub fn reboot_with<F: Future<Output = ()> + 'static>(
        &self,
        node: usize,
        run: impl FnOnce(Rc<Application>, Node<'static, TestPlatform<T>>, Committed<'static, TestPlatform<T>>) -> F,
    ) {
        self.kill(node);
        let (id, member) = (node_id(node), &self.members[node]);
        let mut config = Config::new(id, CLUSTER, NodeSet::first(self.members.len() as u32));
        (self.tune)(&mut config);
        let link = self.links.link(id, (self.connect)(node));
        let (node, committed, runner) = member.start.get()(config, member.store.clone(), link, self.clock());
        let application = Rc::<Application>::default();
        let mut tasks = self.spawn_tasks(node, runner);
        tasks.push(self.spawn(run(Rc::clone(&application), node, committed)));
        self.check(move || node.assert_invariants());
        *member.life.borrow_mut() = Some(Life { node, application, tasks });
    }

    fn spawn_tasks(
        &self,
        node: Node<'static, TestPlatform<T>>,
        runner: Runner<'static, TestPlatform<T>, PEERS>,
    ) -> Vec<usize> {
        // A test that wants to know why a task ended asks the node.
        if self.is_one_task.get() {
            return vec![self.spawn(async { _ = runner.run().await })];
        }
        let Tasks { log_writer, replicators, receiver, ticker } = runner.split();
        let mut tasks: Vec<_> = match self.replicate.get() {
            Some(replicate) => vec![self.spawn(replicate(node, replicators))],
            None => replicators.map(Replicator::run).map(|task| self.spawn(async { _ = task.await })).into(),
        };
        tasks.push(self.spawn(async { _ = log_writer.run().await }));
        tasks.push(self.spawn(async { _ = receiver.run().await }));
        tasks.push(self.spawn(async { _ = ticker.run().await }));
        tasks
    }

    /// Drops all tasks of the node at their current await points.
    pub fn kill(&self, node: usize) {
        if let Some(life) = &mut *self.members[node].life.borrow_mut() {
            life.tasks.drain(..).for_each(|task| self.executor.kill(task));
        }
    }

    /// Stops the node if it runs, and makes its medium blank.
    pub fn erase(&self, node: usize) {
        self.kill(node);
        self.store(node).set_image(&vec![0; self.store(node).image().len()]);
    }

    /// Appends records to the stores of all nodes, and restarts the nodes.
    pub fn write_and_reboot(&self, records: &[u8]) {
        for (node, member) in self.members.iter().enumerate() {
            self.kill(node);
            member.store.write(records);
            self.reboot(node);
        }
    }

    /// Restarts all nodes, each as the single future [`Runner::run`]. Otherwise each task of a node
    /// is a task of the executor.
    pub fn reboot_in_one_future(&self) {
        self.is_one_task.set(true);
        (0..self.members.len()).for_each(|node| self.reboot(node));
    }

    /// Restarts all nodes with a replication loop of the test's own.
    pub fn reboot_with_loop(&self, replicate: Replicate<TestPlatform<T>>) {
        self.replicate.set(Some(replicate));
        (0..self.members.len()).for_each(|node| self.reboot(node));
    }

    /// Polls each task of the node once, and no other task.
    pub fn poll(&self, node: usize) {
        let tasks = self.life(node, |life| life.tasks.clone());
        tasks.into_iter().for_each(|task| self.executor.poll(task));
    }

    /// Returns the handle of the node since its last start.
    #[must_use]
    pub fn node(&self, node: usize) -> Node<'static, TestPlatform<T>> {
        self.life(node, |life| life.node)
    }

    /// Returns the status of the node.
    #[must_use]
    pub fn status(&self, node: usize) -> Status {
        self.node(node).status()
    }

    /// Returns the application of the node since its last start.
    #[must_use]
    pub fn application(&self, node: usize) -> Rc<Application> {
        self.life(node, |life| Rc::clone(&life.application))
    }

    /// Returns the commands that the application of the node has applied.
    #[must_use]
    pub fn applied(&self, node: usize) -> Vec<Vec<u8>> {
        self.application(node).applied()
    }

    /// Returns the store of the node.
    #[must_use]
    pub fn store(&self, node: usize) -> &Store {
        &self.members[node].store
    }

    /// Returns the links between the nodes.
    #[must_use]
    pub const fn links(&self) -> &Links {
        &self.links
    }

    /// Waits until all running nodes follow the same leader, and returns it.
    pub async fn leader(&self) -> usize {
        let runs = |&node: &usize| self.life(node, |life| !life.tasks.is_empty() && life.node.halted().is_none());
        self.leader_of(|| (0..self.members.len()).filter(runs).collect()).await
    }

    /// Waits until both `nodes` follow the same one of them, and returns it. The other nodes do not
    /// matter.
    pub async fn leader_among(&self, nodes: [usize; 2]) -> usize {
        self.leader_of(|| nodes.into()).await
    }

    async fn leader_of(&self, nodes: impl Fn() -> Vec<usize>) -> usize {
        loop {
            let known: Vec<_> = nodes().into_iter().map(|node| (node, self.status(node))).collect();
            if let Some((leader, of)) = known.iter().find(|(_, status)| status.role == Role::Leader)
                && known.iter().all(|(_, status)| (status.term, status.leader) == (of.term, Some(of.id)))
            {
                return *leader;
            }
            self.sleep(Duration::from_millis(10)).await;
        }
    }

    /// Waits for a leader in a cluster of three, and returns it and its followers.
    pub async fn roles(&self) -> (usize, [usize; 2]) {
        let leader = self.leader().await;
        (leader, [(leader + 1) % 3, (leader + 2) % 3])
    }

    /// Transfers leadership to a node, unless it leads.
    ///
    /// # Panics
    /// It does not become the leader.
    pub async fn elect(&self, node: usize) {
        let leader = self.leader().await;
        if leader != node {
            self.node(leader).transfer(Some(node_id(node))).await.expect("the node takes over");
        }
        assert_eq!(self.leader().await, node);
    }

    /// Waits until a condition holds. It is checked every 10 ms.
    pub async fn until(&self, holds: impl Fn() -> bool) {
        while !holds() {
            self.sleep(Duration::from_millis(10)).await;
        }
    }

    /// Waits until each application has applied `count` commands.
    pub async fn agree(&self, count: usize) {
        self.until(|| (0..self.members.len()).all(|node| self.application(node).count.get() == count)).await;
    }

    /// Waits until all applications have the same state as that of `node`.
    pub async fn agree_with(&self, node: usize) {
        let has_same_state = |other| self.application(other).state == self.application(node).state;
        self.until(|| (0..self.members.len()).all(has_same_state)).await;
    }

    /// Proposes [`numbers`] to the leader, one after the other.
    ///
    /// # Panics
    /// A proposal is refused or lost.
    pub async fn propose(&self, leader: usize, values: Range<u64>) {
        for number in numbers(values) {
            self.node(leader).propose(&number).await.expect("it leads on");
        }
    }

    /// Lets no application save snapshots, and proposes [`numbers`] to the leader until its log is
    /// full. Returns how many were accepted.
    ///
    /// # Panics
    /// A proposal is lost.
    pub async fn fill_log(&self, leader: usize) -> u64 {
        (0..self.members.len()).for_each(|node| self.application(node).decline_snapshots(true));
        let (mut taken, mut refused) = (0_u64, 0);
        while refused < 100 {
            match self.node(leader).try_propose(&taken.to_le_bytes()) {
                Ok(pending) => {
                    pending.await.expect("it leads on");
                    taken += 1;
                }
                Err(_) => {
                    refused += 1;
                    self.sleep(Duration::from_millis(20)).await;
                }
            }
        }
        taken
    }

    fn life<R>(&self, node: usize, look: impl FnOnce(&Life<TestPlatform<T>>) -> R) -> R {
        look(self.members[node].life.borrow().as_ref().expect("all nodes were started"))
    }
}

impl<T: Transport, const LOG: usize, const SNAPSHOT: usize> Deref for Cluster<T, LOG, SNAPSHOT> {
    type Target = Executor;

    fn deref(&self) -> &Executor {
        &self.executor
    }
}

/// Starts a node in new memory of these sizes.
fn start<
    B: Platform,
    const RING: usize,
    const ENTRIES: usize,
    const FRAME: usize,
    const CLIENTS: usize,
    const SESSIONS: usize,
    const FORWARD: usize,
    const BATCH: usize,
>(
    config: Config,
    store: B::Store,
    link: B::Transport,
    clock: B::Clock,
) -> Started<B> {
    let memory = Resources::<_, RING, ENTRIES, PEERS, FRAME, CLIENTS, SESSIONS, FORWARD, BATCH>::new();
    let memory = Box::leak(Box::new(memory));
    block_on(quoring::new(config, store, link, clock, memory)).expect("the node starts")
}

/// Returns the id of a node.
///
/// # Panics
/// There is no such id.
#[must_use]
pub fn node_id(node: usize) -> NodeId {
    u8::try_from(node).ok().and_then(NodeId::new).expect("a small number")
}
