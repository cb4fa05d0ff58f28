//! A simulated node from start to power loss: the driver tasks of the crate `quoring`, the
//! application, and the tasks that serve clients.
//!
//! | module | what it simulates |
//! |---|---|
//! | `config` | the memory and the configuration |
//! | `variant`, `executor` | the tasks, and the order in which they run |
//! | `clock`, `chip`, `bus`, `store` | the devices below the drivers; links are part of the world |
//! | `application`, `snapshots` | the application |
//! | `subject` | a user's application, which runs beside it |
//! | `inbox`, `requests`, `sessions`, `streams` | the handling of client requests |
//! | `plain` | a polled node: a main loop in place of the tasks, with the same devices |
//! | `witness` | a node that is a witness, with the same devices |

mod application;
mod bus;
mod chip;
mod clock;
mod config;
mod executor;
mod inbox;
mod plain;
mod requests;
mod sessions;
mod snapshots;
mod store;
mod streams;
mod subject;
mod variant;
mod witness;

use std::fmt::Debug;
use std::future::poll_fn;
use std::marker::PhantomData;
use std::rc::Rc;
use std::task::Poll;

use allocation_counter::measure;
use embassy_sync::blocking_mutex::raw::NoopRawMutex;
use quoring::state::{Entry, Step};
use quoring::status::{EntryId, Term};
use quoring::{
    CommandContext, Committed, Config, ConfigError, Event, Halt, Instant, NodeId, Runner, StartError, Status, Timestamp,
};

pub(crate) use self::application::*;
pub(crate) use self::bus::*;
pub(crate) use self::chip::*;
pub(crate) use self::clock::*;
pub(crate) use self::config::*;
pub(crate) use self::executor::*;
pub(crate) use self::inbox::*;
pub(crate) use self::plain::run_plain;
use self::requests::*;
use self::snapshots::*;
pub(crate) use self::store::*;
use self::streams::*;
pub use self::subject::Subject;
pub(crate) use self::subject::Subjects;
use self::variant::Scheduler;
pub(crate) use self::variant::{FrontEnd, Variant};
pub(crate) use self::witness::*;
use crate::log_memory::LogMemory;
use crate::sim::client::OPERATOR;
use crate::sim::faults::LONGEST_TASK_DELAY;
use crate::sim::faults::NEW;
use crate::sim::prng::Prng;
use crate::sim::world::{SimEvent, SimLink, World, uncounted};
use crate::{Action, Checker, Fault, PlantedFault};

pub(crate) fn id_of(node: usize) -> NodeId {
    NodeId::new(node as u8).unwrap_or_default()
}

/// The number of proposals that can wait for their responses.
const CLIENTS: usize = 12;
/// The number of sessions that the cluster keeps. There can be more clients, so that some sessions
/// expire.
pub(crate) const SESSIONS: usize = 4;

/// The platform of a simulated node.
pub(crate) struct Sim<'a>(PhantomData<&'a LogMemory>);

impl<'a> quoring::Platform for Sim<'a> {
    type Mutex = NoopRawMutex;
    type Store = SimStore<'a>;
    type Transport = SimLink;
    type Clock = SimClock;
}

type SimNode<'a> = quoring::Node<'a, Sim<'a>>;

/// Everything that a node needs to start.
pub(crate) struct NodeSpec {
    pub(crate) world: Rc<World>,
    pub(crate) node: usize,
    pub(crate) config: Config,
    /// A random number that decides what kind of application and store the node has.
    pub(crate) choice: u64,
    /// The configuration names other voters than the log.
    pub(crate) is_misconfigured: bool,
    /// No client may use the node yet: its medium was rolled back, or it has the id of another
    /// node.
    pub(crate) is_quarantined: bool,
    pub(crate) ready: ReadySet,
    /// Decides the order in which the tasks run.
    pub(crate) prng: Prng,
    /// The number of this start of the node, counted from 1.
    pub(crate) start_count: u64,
}

type NodeMemory<'a, const RING: usize, const ENTRIES: usize, const PEERS: usize, const FRAME: usize> =
    quoring::Resources<'a, Sim<'a>, RING, ENTRIES, PEERS, FRAME, CLIENTS, SESSIONS>;

/// Runs a node until it is dropped or fails to start. This function is compiled for each size of a
/// node, so it leaves all that it can to [`run_tasks`].
async fn run_node<const RING: usize, const ENTRIES: usize, const PEERS: usize, const FRAME: usize>(spec: NodeSpec) {
    let (world, id, memory) = (&spec.world, spec.node, LogMemory::default());
    let mut resources = NodeMemory::<RING, ENTRIES, PEERS, FRAME>::new();
    let (store, transport) = (SimStore::new(&spec, &memory), SimLink::new(world, id, &spec.config));
    let clock = SimClock { world: Rc::clone(world), node: id, seed: 0 };
    let started = quoring::new(spec.config, store, transport, clock, &mut resources).await;
    let Some((node, committed, runner)) = spec.check_start(started) else { return };
    run_tasks(&spec, node, committed, spawn_drivers(&spec, runner)).await;
}

/// Returns an executor with the tasks of the drivers.
fn spawn_drivers<'a, const PEERS: usize>(spec: &NodeSpec, runner: Runner<'a, Sim<'a>, PEERS>) -> Executor<'a> {
    let mut tasks = Executor { ready: spec.ready.clone(), tasks: Vec::new() };
    match spec.world.variant.scheduler {
        Scheduler::OneFuture => tasks.spawn("runner", runner.run()),
        Scheduler::SeparateTasks => {
            let quoring::tasks::Tasks { log_writer, replicators, receiver, ticker } = runner.split();
            tasks.spawn("log writer", log_writer.run());
            tasks.spawn("receiver", receiver.run());
            tasks.spawn("ticker", ticker.run());
            for replicator in replicators.into_iter().filter(|replicator| replicator.peer().is_some()) {
                tasks.spawn("replicator", replicator.run());
            }
        }
    }
    tasks
}

/// Runs the drivers of a started node, its application and its clients. Each poll polls one task
/// once.
async fn run_tasks<'a>(spec: &NodeSpec, node: SimNode<'a>, committed: Committed<'a, Sim<'a>>, drivers: Executor<'a>) {
    let (world, id) = (&spec.world, spec.node);
    spec.connect(&node.status());

    let (workers, items, detached) = (Workers::default(), SentItems::default(), Detached::new());
    let mut tasks = drivers;
    let mut prng = spec.prng.clone();
    let applying = run_steps(spec, committed, &detached, Prng::new(prng.next(), "application"));
    tasks.spawn("application", futures_lite::future::or(applying, write_detached(world, id, &detached)));
    tasks.spawn("inbox", dispatch_requests(spec, node, &workers));
    tasks.spawn("stream", serve_streams(spec, node, &items, Prng::new(prng.next(), "stream")));
    tasks.spawn("collector", collect(spec, &items));
    (0..WORKERS).for_each(|number| tasks.spawn("client", run_worker(spec, node, &workers, number)));
    if let Some(preferred) = world.preferred {
        tasks.spawn("preference", async move {
            node.prefer_leader(preferred).await;
            std::future::pending().await
        });
    }
    poll_fn(|_| {
        step(spec, &mut prng, &node, &mut tasks);
        Poll::Pending
    })
    .await
}

/// Polls one task, and shows the result to the checkers.
fn step(spec: &NodeSpec, prng: &mut Prng, node: &SimNode<'_>, tasks: &mut Executor<'_>) {
    let (world, id) = (&spec.world, spec.node);
    if let Some(deadline) = world.slots[id].fit_until.take() {
        node.set_fit_until(deadline);
        world.drive_output(id, node.output_lease());
    }
    let Some(task) = tasks.choose(prng) else { return };
    if prng.chance(world.rates.delay) {
        world.count_fault(Fault::TaskDelays);
        return world
            .schedule_after(prng.octaves(1, LONGEST_TASK_DELAY), SimEvent::Wake(tasks.tasks[task].waker.clone()));
    }
    let mut seen = None;
    let allocated = measure(|| {
        let polled = tasks.poll(task);
        node.assert_invariants();
        seen = Some((polled, node.status(), node.lease_end()));
    });
    let Some((Some((name, halt)), status, lease)) = seen else { return };
    world.record_poll(id, name, allocated);
    while let Some(event) = node.poll_event() {
        spec.show_event(event);
    }
    spec.show_status(&status, lease);
    world.drive_output(id, node.output_lease());
    world.slots[id].halt.update(|before| halt.or(before));
    world.trace_output(id, node.output_lease().end());
}

/// Applies and answers committed commands, saves and restores snapshots.
async fn run_steps<'a>(spec: &NodeSpec, mut steps: Committed<'a, Sim<'a>>, saves: &Detached<'a>, prng: Prng) -> Halt {
    let (world, id, mut prng, mut previous) = (&spec.world, spec.node, prng, [0; REPLY_SIZE]);
    loop {
        if spec.config.time_stamps {
            steps.set_timer(uncounted(|| world.next_deadline(id)));
        }
        let mut is_timer = false;
        match steps.next().await {
            Ok(Step::Apply(entry)) => apply(spec, entry, &mut previous, &mut prng).await,
            Ok(Step::Save(step)) => save(spec, step, saves, &mut prng).await,
            Ok(Step::Restore(step)) => restore(world, id, step, &mut prng).await,
            Ok(Step::Timer(_)) => is_timer = true,
            Err(halt) => return halt,
        }
        if is_timer {
            spec.fire_timer(steps.deadline_context());
            if !world.is_clean() {
                // The run ends here. The same timer might fire forever.
                return std::future::pending().await;
            }
        }
    }
}

/// Applies an entry and responds to it. `previous` is the response to the one before.
async fn apply(spec: &NodeSpec, entry: Entry<'_, '_, Sim<'_>>, previous: &mut [u8; REPLY_SIZE], prng: &mut Prng) {
    let (world, id, index) = (&spec.world, spec.node, entry.index().0);
    match index {
        300 if world.has_planted(PlantedFault::Allocate) => drop(std::hint::black_box(vec![1u8; 24])),
        300 if world.has_planted(PlantedFault::Panic) => panic!("as planted"),
        300 if world.has_planted(PlantedFault::SkipEntry) => return,
        _ => {}
    }
    if world.is_faulting(index) {
        world.slots[id].has_faulted.set(true);
        return std::future::pending().await;
    }
    if prng.chance(world.rates.slow_apply) {
        world.count_fault(Fault::SlowApply);
        world.sleep_until(world.now() + prng.octaves(10, 20_000)).await;
    }
    let place = EntryId { index: entry.index(), term: entry.term() };
    world.observe(id, |checkers| checkers.on_apply(id, place, entry.request(), entry.command()));
    let Some(response) = uncounted(|| spec.apply(entry.term(), entry.context(), entry.command())) else { return };
    let previous = std::mem::replace(previous, response);
    if world.has_response(index) {
        entry.respond(if world.has_planted(PlantedFault::WrongResponse) { &previous } else { &response });
    }
}

// Code that both front ends share.
impl NodeSpec {
    /// Checks the result of a start. Returns the node if it should run.
    fn check_start<N>(&self, started: Result<N, StartError<impl Debug>>) -> Option<N> {
        let (world, id) = (&self.world, self.node);
        match started {
            Ok(_) if self.is_misconfigured => {
                world.report_failure(id, "started although its configuration lacks a member that its log names");
            }
            Ok(node) => return Some(node),
            Err(StartError::Config(ConfigError::Members { .. } | ConfigError::Witness)) if self.is_misconfigured => {
                world.count_fault(Fault::WrongVoters);
            }
            Err(StartError::Config(ConfigError::LogTooSmall)) if world.chips[id].borrow().worn_pages() > 0 => {
                world.slots[id].halt.set(Some(Halt::WornOut));
            }
            // The recovery checker decides whether the node had a reason.
            Err(StartError::Store(_) | StartError::Recovery(_)) => {}
            Err(error) => world.report_failure(id, format!("did not start: {error:?}")),
        }
        None
    }

    /// Shows a node that has started to the checkers, and lets messages and requests reach it.
    fn connect(&self, status: &Status) {
        let (world, id) = (&self.world, self.node);
        world.observe(id, |checkers| checkers.on_start(id, status));
        world.network.borrow_mut().set_open(id, true);
        world.slots[id].inbox.borrow_mut().is_open |= !self.is_quarantined;
        if self.prng.clone().chance(world.rates.greeting) {
            self.greet();
        }
    }

    /// Lets the firmware send a command before its node has heard any other.
    fn greet(&self) {
        self.world.receive_request(Request::greeting(OPERATOR, self.node, self.world.new_ticket()));
    }

    fn show_event(&self, event: Event) {
        let (world, id) = (&self.world, self.node);
        match event {
            Event::BecameLeader { term } => {
                world.check(Checker::ElectionSafety, id, |checkers| checkers.election.check_leader(id, term.0));
            }
            Event::NewGeneration { node, generation } => {
                world.checkers.borrow_mut().nodes[usize::from(node.get())].note_generation(generation);
            }
            Event::SnapshotSaved { .. } => world.snapshots_saved.update(|count| count + 1),
            Event::SnapshotInstalled { .. } => world.count_fault(Fault::SnapshotsInstalled),
            Event::StateDiffers { .. } => world.report(Checker::StateMachineSafety, id, event),
            _ => {}
        }
        world.trace(id, "event", event);
    }

    fn show_status(&self, status: &Status, lease: Option<Instant>) {
        let (world, id) = (&self.world, self.node);
        world.trace_status(id, world.slots[id].status.replace(Some(*status)), status);
        world.slots[id].lease.set(lease.map(|end| (status.term, end)));
        world.observe(id, |checkers| checkers.on_status(id, status));
        world.check_leases();
    }

    fn fire_timer(&self, context: CommandContext) {
        let now = context.time().unwrap_or_default();
        let (world, id) = (&self.world, self.node);
        world.count_action(Action::Timers);
        world.trace(id, "timer", format_args!("at {} us", now.0));
        if let Err(difference) = uncounted(|| world.handle_deadlines(id, context)) {
            world.report(Checker::StateMachineSafety, id, difference);
        }
    }

    /// Applies a command, and returns the encoded reply.
    fn apply(&self, term: Term, context: CommandContext, command: &[u8]) -> Option<[u8; REPLY_SIZE]> {
        let (world, id) = (&self.world, self.node);
        if Command::has_new_form(command) {
            world.count_action(Action::NewCommands);
            if self.config.command_version < NEW {
                world.report_failure(id, "applied a command that its firmware does not know");
            }
        }
        world.apply(id, term, context, command).map(Reply::encode)
    }
}

impl World {
    /// Whether the command in this entry resets a node that applies it now.
    fn is_faulting(&self, index: u64) -> bool {
        self.faulting.get().is_some_and(|(first, until)| index >= first && self.now() < until)
    }

    /// Whether the application responds to this entry. The client must get an outcome in any case.
    /// All nodes decide the same, because the response to a session command is replicated state.
    fn has_response(&self, index: u64) -> bool {
        digest(index, b"answers") % 1_000_000 >= u64::from(self.rates.slow_apply / 4)
    }

    fn apply(&self, node: usize, term: Term, context: CommandContext, command: &[u8]) -> Option<Reply> {
        let application = &mut *self.slots[node].application.borrow_mut();
        let index = context.index().0;
        let reply = application.apply(index, command);
        if let Some(subjects) = &mut *self.subjects.borrow_mut()
            && let Some(Reply { effect: Effect::Applied(_), .. }) = reply
            && let Some(Command { op: Op::Line(line), .. }) = Command::decode(command)
        {
            // The state of the application under test takes the place of the text in snapshots.
            let state = subjects.apply(node, context, line);
            self.check(Checker::StateMachineSafety, node, |_| state.map(|state| application.text = state));
        }
        application.note(context.time().unwrap_or(Timestamp(0)), context.command_version());
        self.check(Checker::StateMachineSafety, node, |all| all.state_machine.check_state(index, application.digest()));
        if let Some(Reply { client, sequence, effect, .. }) = reply {
            let what = format_args!("entry {index} of term {term}, command {sequence} of c{client}: {effect:?}");
            self.trace(node, "apply", what);
        }
        reply
    }
}
