//! A test cluster that runs your application.

use std::boxed::Box;
use std::cell::{Cell, RefCell};
use std::rc::Rc;
use std::vec::Vec;
use std::{array, fmt};

use embassy_futures::block_on;
use embassy_sync::blocking_mutex::raw::NoopRawMutex;
use quoring_core::{ClusterId, Config, Duration, Instant, NodeId, NodeSet, Response, Role};
use quoring_flash_log::mock::MockFlash;
use quoring_flash_log::{Layout, Medium, Owner, PagedLog};

use super::flash::TestFlash;
use super::{Executor, VirtualClock};
use crate::client::SessionId;
use crate::readable::Readable;
use crate::transport::memory::{Error, MemoryNetwork, MemoryTransport};
use crate::{Application, Node, Platform, Resources, Transport};

/// The largest number of nodes in a test cluster.
const MAX_NODES: usize = 7;
/// Size in bytes of the largest message.
const FRAME: usize = 1024;
const LOG_PAGES: usize = 8;
/// Pages for each snapshot: 64 KiB.
const SNAPSHOT_PAGES: u16 = 16;
/// The number of entries between snapshots. Restarted nodes soon have to restore one.
const SNAPSHOT_AFTER: u32 = 8;

/// The id of the test clusters.
const CLUSTER: ClusterId = ClusterId(0x7E57);

type Network = MemoryNetwork<NoopRawMutex, MAX_NODES, FRAME, 16>;
type Endpoint = MemoryTransport<'static, NoopRawMutex, FRAME, 16>;

/// The platform of the nodes in a test cluster.
#[derive(Debug)]
pub struct TestPlatform;

impl Platform for TestPlatform {
    type Mutex = NoopRawMutex;
    type Store = PagedLog<TestFlash, LOG_PAGES, 4, FRAME>;
    type Transport = TestLink;
    type Clock = VirtualClock;
}

/// The handle of a node in a test cluster.
pub type TestNode = Node<'static, TestPlatform>;

/// A cluster of up to seven nodes that runs your application in one process, in virtual time. The
/// nodes use the tasks that firmware uses, and simulated flash.
///
/// Tests are deterministic. All methods run the cluster until they are done, and panic if that
/// never happens, for example because too few nodes run. Nodes are numbered from 0.
pub struct Cluster<const NODES: usize, A = ()> {
    executor: Executor,
    network: &'static Network,
    /// The nodes whose links are cut.
    isolated: Rc<Cell<NodeSet>>,
    create: Box<dyn Fn() -> A>,
    configure: Box<dyn Fn(&mut Config)>,
    members: [Member<A>; NODES],
    /// The session of [`Cluster::propose`], and the number of its next command.
    session: Cell<Option<(SessionId, u32)>>,
}

/// One of the nodes. Its flash survives restarts.
struct Member<A> {
    flash: TestFlash,
    state: Rc<RefCell<A>>,
    node: Cell<Option<TestNode>>,
    tasks: Cell<Vec<usize>>,
}

impl<const NODES: usize> Cluster<NODES> {
    /// Starts a cluster. Each node starts with a clone of `application`. If clones share their
    /// state, as with an `Arc`, use [`with_factory`](Self::with_factory).
    #[allow(clippy::new_ret_no_self)] // So that `Cluster::<3>::new` needs no second parameter.
    pub fn new<A: Application + Clone + 'static>(application: A) -> Cluster<NODES, A> {
        Self::with_config(application, |_| {})
    }

    /// Starts a cluster with your settings, such as timestamps or a command version. `configure` is
    /// called at each start of a node. With timestamps, this returns once cluster time is running.
    pub fn with_config<A: Application + Clone + 'static>(
        application: A,
        configure: impl Fn(&mut Config) + 'static,
    ) -> Cluster<NODES, A> {
        Self::with_factory(move || application.clone(), configure)
    }

    /// Starts a cluster that calls `create` for the application at each start of a node.
    pub fn with_factory<A: Application + Clone + 'static>(
        create: impl Fn() -> A + 'static,
        configure: impl Fn(&mut Config) + 'static,
    ) -> Cluster<NODES, A> {
        const { assert!(NODES >= 1 && NODES <= MAX_NODES, "a test cluster has 1 to 7 nodes") };
        let member = |_| Member {
            flash: TestFlash::new(LOG_PAGES as u32 + 2 * u32::from(SNAPSHOT_PAGES)),
            state: Rc::new(RefCell::new(create())),
            node: Cell::default(),
            tasks: Cell::default(),
        };
        let cluster = Cluster {
            executor: Executor::default(),
            network: Box::leak(Box::default()),
            isolated: Rc::default(),
            members: array::from_fn(member),
            create: Box::new(create),
            configure: Box::new(configure),
            session: Cell::default(),
        };
        (0..NODES).for_each(|node| cluster.restart(node));
        #[cfg(feature = "time")]
        cluster.run_until_time_runs();
        cluster
    }
}

impl<const NODES: usize, A: Application + Clone + 'static> Cluster<NODES, A> {
    /// Sends a command to a running node, and returns the response. The command takes effect
    /// exactly once.
    ///
    /// # Panics
    /// The command is refused, for example because it is too long.
    pub fn propose(&self, command: &[u8]) -> Response {
        let node = self.node(self.reachable().next().expect("a node runs"));
        self.run(async {
            let mut session = match self.session.get() {
                Some((id, next)) => node.resume_session(id, next),
                None => node.session().await.expect("the cluster has space for a session"),
            };
            let response = session.propose(command).await;
            self.session.set(Some((session.id(), session.next_sequence())));
            response.unwrap_or_else(|error| panic!("the command {}: {error}", Readable(command)))
        })
    }

    /// Returns the state of the application after all commands so far. It must be the same on all
    /// nodes that run and are not isolated.
    ///
    /// # Panics
    /// The states differ: [`Application::apply`] is not deterministic, or a snapshot lacks a field
    /// on which the saved ones depend.
    pub fn state(&self) -> A {
        let states: Vec<_> = self.states().iter().map(|(node, state)| (*node, saved(state))).collect();
        let (first, expected) = states.first().expect("a node runs");
        if self.session.get().is_some() && saved(&(self.create)()) == *expected {
            // Only a test that fails shows this.
            std::eprintln!(
                "note: a new application has the state after all commands. If these change it, the nodes share it, \
                 as through an `Arc` or a static: create one for each node with `Cluster::with_factory`"
            );
        }
        if let Some((other, state)) = states.iter().find(|(_, state)| state != expected) {
            panic!("node {first} has the state {}, and node {other} has {}", Readable(expected), Readable(state));
        }
        self.members[*first].state.borrow().clone()
    }

    /// Returns each node that runs and is not isolated, and its state after all commands so far.
    pub(crate) fn states(&self) -> Vec<(usize, A)> {
        self.run(async {
            for node in self.reachable() {
                while self.node(node).read().await.is_err() {
                    self.executor.sleep(Duration::from_millis(10)).await;
                }
            }
            // The leader may have appended an entry for a timer meanwhile.
            let applied = || self.reachable().map(|node| self.node(node).status().applied);
            while applied().min() != applied().max() {
                self.executor.sleep(Duration::from_millis(1)).await;
            }
        });
        self.reachable().map(|node| (node, self.members[node].state.borrow().clone())).collect()
    }

    /// Waits until all nodes that run and are not isolated follow the same leader, and returns it.
    pub fn leader(&self) -> usize {
        let leads = |node: &usize| self.node(*node).status().role == Role::Leader;
        let follow = |leader| self.reachable().all(|node| self.node(node).status().leader == Some(id_of(leader)));
        self.run(async {
            loop {
                match self.reachable().find(leads).filter(|leader| follow(*leader)) {
                    Some(leader) => return leader,
                    None => self.executor.sleep(Duration::from_millis(10)).await,
                }
            }
        })
    }

    /// Stops a node, as a power loss does. Its flash keeps the log.
    pub fn kill(&self, node: usize) {
        let member = &self.members[node];
        member.node.set(None);
        member.tasks.take().into_iter().for_each(|task| self.executor.kill(task));
    }

    /// Starts a node from its flash. If it runs, it is stopped before.
    ///
    /// # Panics
    /// The node does not start.
    pub fn restart(&self, node: usize) {
        self.kill(node);
        let (id, member) = (id_of(node), &self.members[node]);
        let owner = Owner { cluster: CLUSTER, node: id };
        let layout = Layout { log_pages: LOG_PAGES as u16, snapshot_pages: SNAPSHOT_PAGES };
        let store = PagedLog::new(member.flash.clone(), owner, layout).expect("the layout fits the flash");
        let endpoint = self.network.endpoint(id).expect("the network has a place for each node");
        let link = TestLink { id, endpoint, isolated: Rc::clone(&self.isolated) };
        let mut config = Config::new(id, CLUSTER, NodeSet::first(NODES as u32));
        (config.snapshot_after, config.seed) = (SNAPSHOT_AFTER, node as u64);
        config.without_commissioning = true;
        (self.configure)(&mut config);
        let memory = Box::leak(Box::new(Resources::<TestPlatform, 1024, 128, { MAX_NODES - 1 }, FRAME>::new()));
        let started = block_on(crate::new(config, store, link, self.executor.clock(), memory));
        let (handle, mut committed, runner) = started.unwrap_or_else(|error| panic!("node {node}: {error}"));

        // A copy, because others look at the state while `update` has borrowed the application.
        let state = Rc::clone(&member.state);
        let mut application = (self.create)();
        state.replace(application.clone());
        let apply = async move {
            loop {
                match committed.update(&mut application).await {
                    Ok(()) => state.replace(application.clone()),
                    Err(error) => panic!("node {node}: {error}"),
                };
            }
        };
        let run = async move { _ = runner.run().await };
        member.tasks.set([self.executor.spawn(apply), self.executor.spawn(run)].into());
        member.node.set(Some(handle));
    }

    /// Replaces the board of a node: starts it with blank flash. It recovers from the others.
    pub fn replace(&self, node: usize) {
        self.kill(node);
        self.members[node].flash.0.replace_with(|old| MockFlash::new(old.geometry()));
        self.restart(node);
    }

    /// Lets each page of a node's flash wear out after `erases` to twice as many erases.
    /// [`Node::worn_pages`] reports when that has started.
    pub fn wear_out(&self, node: usize, erases: u32) {
        self.members[node].flash.0.borrow_mut().set_endurance(erases);
    }

    /// Cuts all links of a node.
    pub fn isolate(&self, node: usize) {
        self.isolated.set(self.isolated.get().with(id_of(node)));
    }

    /// Repairs all links.
    pub fn reconnect(&self) {
        self.isolated.set(NodeSet::EMPTY);
    }

    /// Returns the handle of a node, for example to read or to open a stream in [`run`](Self::run).
    ///
    /// # Panics
    /// The node does not run.
    pub fn node(&self, node: usize) -> TestNode {
        self.members[node].node.get().unwrap_or_else(|| panic!("node {node} does not run"))
    }

    /// Runs a client until it ends, and returns its result.
    pub fn run<T>(&self, client: impl Future<Output = T>) -> T {
        self.executor.run(client)
    }

    /// Returns the virtual time, which the clocks of all nodes show.
    pub fn now(&self) -> Instant {
        self.executor.now()
    }

    /// Lets virtual time pass.
    pub fn sleep(&self, span: Duration) {
        self.run(self.executor.sleep(span));
    }

    /// Moves the virtual time forward in one step, in which no node runs.
    #[cfg(all(feature = "typed", feature = "time"))]
    pub(crate) fn skip(&self, span: Duration) {
        self.executor.clock().pass(span);
    }

    /// Waits until cluster time is running, if it is switched on for all nodes.
    #[cfg(feature = "time")]
    fn run_until_time_runs(&self) {
        let any_has = |error| (0..NODES).any(|node| self.node(node).check_time() == Err(error));
        if !any_has(crate::state::TimeError::SwitchedOff) {
            self.run(async {
                while any_has(crate::state::TimeError::NotRunning) {
                    self.executor.sleep(Duration::from_millis(10)).await;
                }
            });
        }
    }

    /// Returns the command version in use. If it is below `wanted`, it gets time to rise.
    #[cfg(feature = "typed")]
    pub(crate) fn command_version(&self, wanted: u8) -> u8 {
        let in_use = || self.reachable().map(|node| self.node(node).command_version()).max().unwrap_or(0);
        if in_use() < wanted {
            self.leader();
            self.sleep(Duration::from_millis(10_000));
        }
        in_use()
    }

    /// Returns the nodes that run and are not isolated.
    fn reachable(&self) -> impl Iterator<Item = usize> {
        let isolated = self.isolated.get();
        (0..NODES).filter(move |&node| self.members[node].node.get().is_some() && !isolated.contains(id_of(node)))
    }
}

/// A link to all nodes, which a test can cut.
#[derive(Debug)]
pub struct TestLink {
    id: NodeId,
    endpoint: Endpoint,
    isolated: Rc<Cell<NodeSet>>,
}

impl Transport for TestLink {
    type Error = Error;

    async fn send(&self, peer: NodeId, message: &[u8]) -> Result<(), Error> {
        let ends = NodeSet::EMPTY.with(self.id).with(peer);
        let is_cut = !self.isolated.get().intersection(ends).is_empty();
        if is_cut { Ok(()) } else { self.endpoint.send(peer, message).await }
    }

    async fn receive(&self, buffer: &mut [u8]) -> Result<usize, Error> {
        self.endpoint.receive(buffer).await
    }
}

impl<const NODES: usize, A: fmt::Debug> fmt::Debug for Cluster<NODES, A> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let states = self.members.iter().map(|member| &member.state);
        f.debug_struct("Cluster").field("states", &states.collect::<Vec<_>>()).finish_non_exhaustive()
    }
}

fn id_of(node: usize) -> NodeId {
    u8::try_from(node).ok().and_then(NodeId::new).expect("a test cluster has few nodes")
}

/// Returns the bytes that the application saves.
fn saved(application: &impl Application) -> Vec<u8> {
    let mut bytes = Vec::new();
    block_on(application.save(&mut bytes)).unwrap_or_else(|error| panic!("{error}"));
    bytes
}
