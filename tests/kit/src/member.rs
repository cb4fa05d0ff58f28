//! One node of a test cluster.

use std::cell::{Cell, RefCell};
use std::ops::{Deref, Range};
use std::rc::Rc;
use std::{fmt, iter};

use embassy_futures::block_on;
use quoring::clock::OnBoard;
use quoring::mutex::NoopRawMutex;
use quoring::plain;
use quoring::store::ram::Ram;
use quoring::{Committed, Config, Event, Instant, Node, NodeId, NodeSet, Platform, Resources, Response, Role};
use quoring::{Runner, Session, Stream, Witness};
use quoring_core::wire::Message;

use crate::cluster::{PlainProgram, Program, Setup, Task};
use crate::front_end::Started;
use crate::links::Polled;
use crate::main_loop::{PlainMemory, plain_sized};
use crate::{
    BoardClock, Boxed, CLUSTER, Drive, FrontEnd, Link, MIXED, MainLoop, NotStarted, Processor, Round, Store,
    TestApplication,
};
use crate::{clock, executor, leak, log, numbers, shared};

/// The largest number of peers of a node.
pub(crate) const PEERS: usize = 6;

/// The platform of a [`Member`] whose transport has a trailer of `T` bytes.
pub struct TestPlatform<const T: usize = 0>;

impl<const T: usize> Platform for TestPlatform<T> {
    type Mutex = NoopRawMutex;
    type Store = Store;
    type Transport = Link<Boxed, T>;
    type Clock = OnBoard<BoardClock>;
}

/// The handle of its application.
pub type Steps<const T: usize = 0> = Committed<'static, TestPlatform<T>>;

/// The parts that `quoring::new` returns.
type Parts<P> = (Node<'static, P>, Committed<'static, P>, Runner<'static, P, PEERS>);

/// A function that starts a node in new memory of certain sizes.
pub(crate) type Memory<const T: usize> =
    fn(Config, Store, Link<Boxed, T>, OnBoard<BoardClock>) -> Result<Parts<TestPlatform<T>>, NotStarted>;

/// Returns the memory with all parameters of [`Resources`] but the number of peers.
pub fn sized<
    const T: usize,
    const RING: usize,
    const ENTRIES: usize,
    const FRAME: usize,
    const CLIENTS: usize,
    const SESSIONS: usize,
    const FORWARD: usize,
    const BATCH: usize,
>() -> Memory<T> {
    |config, store, link, clock| {
        let memory = leak(Resources::<_, RING, ENTRIES, PEERS, FRAME, CLIENTS, SESSIONS, FORWARD, BATCH>::new());
        block_on(quoring::new(config, store, link, clock, memory))
    }
}

/// A node of a test cluster. An asynchronous one has all methods of the [`Node`] since its last
/// start, and a polled one has a [`MainLoop`].
pub type Member<const T: usize = 0> = &'static Slot<T>;

/// The place of a node in a cluster, with everything that survives a restart.
pub struct Slot<const T: usize> {
    /// Its place in the cluster.
    pub number: usize,
    pub id: NodeId,
    pub store: Store,
    /// The clock for its next start.
    pub clock: RefCell<OnBoard<BoardClock>>,
    pub processor: Processor,
    /// The setting for the next start.
    pub without_commissioning: Cell<bool>,
    setup: &'static Setup<T>,
    firmware: Cell<fn(&mut Config)>,
    memory: Cell<Memory<T>>,
    plain_memory: Cell<Option<PlainMemory>>,
    program: Cell<Option<Program<T>>>,
    plain_program: Cell<Option<PlainProgram<T>>>,
    /// The link for its next start, if it is not the transport of the setup.
    plain_link: Cell<Option<&'static mut dyn plain::Link>>,
    node: Cell<Option<Started<T>>>,
    application: Cell<&'static TestApplication>,
    tasks: RefCell<Vec<usize>>,
}

impl<const T: usize> Slot<T> {
    pub(crate) fn new(setup: &'static Setup<T>, number: usize) -> Member<T> {
        let slot = &*leak(Self {
            number,
            id: node_id(number),
            store: Store::new(log(setup.log, setup.snapshot), clock(), number as u64 + 77),
            processor: Processor::default(),
            without_commissioning: Cell::new(true),
            setup,
            firmware: Cell::new(|_| {}),
            memory: Cell::new(setup.memory),
            plain_memory: Cell::new(setup.plain_memory),
            program: Cell::new(setup.program),
            plain_program: Cell::new(setup.plain_program),
            clock: RefCell::new(chip(&[], 0)),
            plain_link: Cell::default(),
            node: Cell::default(),
            application: Cell::new(shared()),
            tasks: RefCell::default(),
        });
        // A main loop checks its node itself.
        executor().check(|| {
            if let Some(Started::Asynchronous(node)) = slot.node.get() {
                node.assert_invariants();
            }
        });
        slot
    }

    /// Stops the node if it runs, and starts it from its store. A witness starts blank.
    pub fn reboot(&'static self) {
        self.install(self.firmware.get());
    }

    /// Restarts the node with firmware that changes the configuration of the [`Setup`].
    pub fn install(&'static self, firmware: fn(&mut Config)) {
        self.try_install(firmware).expect("the node starts");
    }

    pub fn try_install(&'static self, firmware: fn(&mut Config)) -> Result<(), NotStarted> {
        self.kill();
        self.firmware.set(firmware);
        let mut config = Config::new(self.id, CLUSTER, NodeSet::first(self.setup.nodes as u32));
        config.without_commissioning = self.without_commissioning.get();
        (self.setup.tune)(&mut config);
        firmware(&mut config);
        let transport = (self.setup.connect)(self.number);
        assert!(transport.trailer == T || T == MIXED, "a trailer of {} bytes", transport.trailer);
        let link = self.setup.links.link(self.id, transport);
        if config.witness == Some(self.id) {
            self.spawn(witness(config, link));
            return Ok(());
        }
        self.application.set(shared());
        match self.setup.front_end {
            FrontEnd::Asynchronous => self.start_tasks(config, link),
            FrontEnd::Plain => self.start_main_loop(&config, link),
        }
    }

    fn start_tasks(&'static self, config: Config, link: Link<Boxed, T>) -> Result<(), NotStarted> {
        let clock = self.clock.borrow().clone();
        let (node, committed, runner) = self.memory.get()(config, self.store.clone(), link, clock)?;
        self.node.set(Some(Started::Asynchronous(leak(node))));
        (self.setup.spawn)(self, runner);
        self.spawn(self.program.get().unwrap_or(&Self::apply)(self, committed));
        Ok(())
    }

    fn start_main_loop(&'static self, config: &Config, transport: Link<Boxed, T>) -> Result<(), NotStarted> {
        assert_eq!(T, 0, "the plain nodes of the kit seal no messages");
        self.store.maintains.set(true);
        self.store.interrupt.replace(Some(self.processor.interrupt()));
        let interrupt = self.processor.interrupt();
        let link = self.plain_link.take().unwrap_or_else(|| leak(Polled { transport, interrupt }));
        let clock = self.clock.borrow().clone();
        let start = self.plain_memory.get().expect("memory that a polled node can have");
        let main_loop = MainLoop::new(start(config, self.store.clone(), link, clock.clone())?, &self.processor);
        self.node.set(Some(Started::Plain(main_loop)));
        let round = match (self.plain_program.get(), self.program.get()) {
            (Some(program), _) => program(self),
            (None, None) => self.round(),
            (None, Some(_)) => panic!("the test has a program only for asynchronous nodes"),
        };
        self.spawn(main_loop.run(round, clock));
        Ok(())
    }

    /// Returns the body of a main loop with the [`TestApplication`] of the node.
    pub fn round(&'static self) -> Round {
        self.application().round(self)
    }

    /// Runs the [`TestApplication`] of the node.
    pub fn apply(&'static self, committed: Steps<T>) -> Task {
        Box::pin(self.application().run(self, committed))
    }

    /// Restarts the node with another application, as in [`Setup::program`].
    pub fn reboot_with(&'static self, run: impl AsyncFn(Member<T>, Steps<T>) + 'static) {
        self.program.set(Some(Setup::boxed(run)));
        self.reboot();
    }

    /// Gives a polled node another application from its next start on: see
    /// [`Setup::plain_program`].
    pub fn set_plain_program(&self, start: impl Fn(Member<T>) -> Round + 'static) {
        self.plain_program.set(Some(leak(start)));
    }

    /// Restarts the node with a clock that shows a function of the virtual time.
    pub fn reboot_with_clock(&'static self, shown: impl Fn(Instant) -> Instant + 'static) {
        self.clock.replace(OnBoard::new(BoardClock(Rc::new(shown)), &[], 0));
        self.reboot();
    }

    /// Gives a polled node a link for its next start, which the [`Links`](crate::Links) do not
    /// control. The link must interrupt the [`Processor`] when a message has arrived.
    pub fn plug_in(&self, link: &'static mut dyn plain::Link) {
        self.plain_link.set(Some(link));
    }

    /// Gives the node space for this number of sessions, from its next start on.
    pub fn set_sessions<const SESSIONS: usize>(&self) {
        self.memory.set(sized::<T, 256, 64, 256, 16, SESSIONS, 256, 256>());
        self.plain_memory.set(Some(plain_sized::<16, SESSIONS>()));
    }

    /// Gives an asynchronous node other memory from its next start on: see [`sized`].
    pub fn set_memory(&self, memory: Memory<T>) {
        self.memory.set(memory);
        self.plain_memory.set(None);
    }

    /// Starts a task that ends when the node is killed.
    pub fn spawn(&self, task: impl Future + 'static) {
        self.tasks.borrow_mut().push(executor().spawn(async { _ = task.await }));
    }

    /// Drops all tasks of the node at their current await points.
    pub fn kill(&self) {
        self.tasks.take().into_iter().for_each(|task| executor().kill(task));
    }

    /// Stops the node if it runs, and makes its medium blank.
    pub fn erase(&self) {
        self.kill();
        self.store.set_image(&vec![0; self.store.image().len()]);
    }

    /// Restarts the node with a blank medium.
    pub fn replace(&'static self) {
        self.erase();
        self.reboot();
    }

    /// Polls each task of the node once, and no other task.
    pub fn poll(&self) {
        self.tasks.borrow().iter().for_each(|task| executor().poll(*task));
    }

    /// Cuts all links to and from the node.
    pub fn isolate(&self) {
        self.setup.links.isolate(self.number);
    }

    pub fn cut_to(&self, other: &Self) {
        self.setup.links.cut(self.number, other.number);
    }

    /// Loses these messages to the node, instead of those of an earlier filter.
    pub fn misses(&'static self, is_lost: fn(&Message<'_>) -> bool) {
        self.setup.links.filter(move |_, to, message| to != self.number || !is_lost(message));
    }

    /// Proposes a command, which must succeed, and returns its response.
    #[track_caller]
    pub fn commit(&self, command: &[u8]) -> Response {
        self.offer(command).wait().expect("it leads on")
    }

    /// Commits [`numbers`], one after the other.
    #[track_caller]
    pub fn commit_numbers(&self, values: Range<u64>) {
        for number in numbers(values) {
            self.commit(&number);
        }
    }

    #[track_caller]
    pub fn open_session(&self) -> Session<'static, TestPlatform<T>> {
        self.session().wait().expect("a session")
    }

    #[track_caller]
    pub fn open_stream(&self) -> Stream<'static, TestPlatform<T>> {
        self.stream().wait().expect("a stream")
    }

    /// Transfers leadership, which must succeed.
    #[track_caller]
    pub fn hand_over(&self, successor: &Self) {
        assert_eq!(self.request_transfer(Some(successor.id)).wait(), Ok(successor.as_successor()));
    }

    /// Returns the result of a transfer to this node. A polled node does not name its successor.
    pub fn as_successor(&self) -> Option<NodeId> {
        (self.setup.front_end == FrontEnd::Asynchronous).then_some(self.id)
    }

    /// Takes all events that the node has.
    pub fn events(&self) -> Vec<Event> {
        iter::from_fn(|| self.poll_event()).collect()
    }

    /// Returns whether the node was killed, or never started.
    pub fn is_off(&self) -> bool {
        self.tasks.borrow().is_empty()
    }

    /// Returns whether the node was neither killed nor has halted. A witness does not count.
    pub fn runs(&self) -> bool {
        !self.is_off() && self.node.get().is_some() && self.halted().is_none()
    }

    /// Returns whether the node runs as a leader.
    pub fn leads(&self) -> bool {
        self.runs() && self.status().role == Role::Leader
    }

    /// Returns the application of the node since its last start.
    pub fn application(&self) -> &'static TestApplication {
        self.application.get()
    }

    pub fn applied(&self) -> Vec<Vec<u8>> {
        self.application().applied()
    }

    /// Returns the applied commands as a text, such as `one, two`.
    pub fn history(&self) -> String {
        String::from_utf8_lossy(&self.applied().join(&b", "[..])).into()
    }

    /// Returns the polled node since its last start.
    pub fn main_loop(&self) -> &'static MainLoop {
        let Started::Plain(main_loop) = self.started() else { panic!("{self:?} is not plain") };
        main_loop
    }

    pub(crate) fn started(&self) -> Started<T> {
        self.node.get().expect("a witness is no node")
    }
}

impl<const T: usize> Deref for Slot<T> {
    type Target = Node<'static, TestPlatform<T>>;

    fn deref(&self) -> &Self::Target {
        let Started::Asynchronous(node) = self.started() else { panic!("{self:?} is not asynchronous") };
        node
    }
}

impl<const T: usize> PartialEq for Slot<T> {
    fn eq(&self, other: &Self) -> bool {
        self.id == other.id
    }
}

impl<const T: usize> fmt::Debug for Slot<T> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "node {}", self.number)
    }
}

async fn witness<const T: usize>(config: Config, link: Link<Boxed, T>) {
    let mut witness = Witness::new(&config, link, Ram::<64, 2>::new()).await.expect("it starts");
    loop {
        witness.step().await.expect("its medium works");
    }
}

/// Returns the clock of a chip with this unique id and random number.
pub fn chip(uid: &[u8], random: u64) -> OnBoard<BoardClock> {
    OnBoard::new(BoardClock(Rc::new(|now| now)), uid, random)
}

pub fn node_id(node: usize) -> NodeId {
    u8::try_from(node).ok().and_then(NodeId::new).expect("a small number")
}
