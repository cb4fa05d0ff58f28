//! A simulated node from start to loss of power: the driver tasks of the crate `quoring`, the
//! application, and the tasks that serve clients.
//!
//! | module | what it simulates |
//! |---|---|
//! | `config`, `executor` | the memory and the configuration, and the order in which tasks run |
//! | `clock`, `chip`, `bus`, `store` | the devices below the drivers; links are part of the world |
//! | `application`, `snapshots` | the application |
//! | `subject` | a user's application, which runs beside it |
//! | `inbox`, `requests`, `streams` | the service for clients |
//! | `witness` | a node that is a witness, with the same devices |

mod application;
mod bus;
mod chip;
mod clock;
mod config;
mod executor;
mod inbox;
mod requests;
mod snapshots;
mod store;
mod streams;
mod subject;
mod witness;

use std::future::poll_fn;
use std::marker::PhantomData;
use std::rc::Rc;
use std::task::Poll;

use allocation_counter::measure;
use embassy_sync::blocking_mutex::raw::NoopRawMutex;
use quoring::{
    Committed, Config, ConfigError, Entry, Event, Halt, Node, NodeId, Platform, Resources, StartError, Step,
    Tasks as DriverTasks,
};
use quoring_core::EntryId;

pub(crate) use self::application::{
    Application, COMMAND_HEADER, Command, Effect, ITEM_SIZE, MAX_CLIENTS, MAX_JOURNAL, Op, Query, REGISTERS,
    REPLY_SIZE, Reply, Route, STATE_SIZE, admit, digest,
};
pub(crate) use self::bus::Bus;
pub(crate) use self::chip::{Chip, ChipError, ChipOperation};
pub(crate) use self::clock::{LocalClock, SimClock};
pub(crate) use self::config::{ELECTION_TIMEOUT, HEARTBEAT, NodeFuture, NodeSize};
pub(crate) use self::executor::{Executor, ReadySet, WaitingTask};
pub(crate) use self::inbox::{
    Inbox, QueueKind, Request, RequestBody, RequestKey, RequestKind, RequestOutcome, Response, SubmitMode,
};
pub(crate) use self::requests::{WORKERS, Workers, dispatch_requests, run_worker};
pub(crate) use self::snapshots::{DetachedSnapshots, restore, save, write_detached};
#[cfg(test)]
pub(crate) use self::store::encode_record;
pub(crate) use self::store::{
    DurableRecord, PendingWrite, RecoveredState, RecoveryResult, SimStore, describe_recovery, describe_vote,
};
pub(crate) use self::streams::{SentItems, collect, serve_streams};
pub use self::subject::Subject;
pub(crate) use self::subject::Subjects;
pub(crate) use self::witness::run_witness;
use crate::faults::NEW;
use crate::log_memory::LogMemory;
use crate::prng::Prng;
use crate::world::{SimEvent, SimLink, World, uncounted};
use crate::{Action, Checker, Fault, PlantedFault};

pub(crate) fn id_of(node: usize) -> NodeId {
    NodeId::new(node as u8).unwrap_or_default()
}

/// The number of proposals that can wait for their responses.
pub(crate) const CLIENTS: usize = 12;
/// The number of sessions that the cluster keeps. There can be more clients, so that some sessions
/// expire.
pub(crate) const SESSIONS: usize = 4;

pub(crate) struct SimPlatform<'a>(PhantomData<&'a LogMemory>);

impl<'a> Platform for SimPlatform<'a> {
    type Mutex = NoopRawMutex;
    type Store = SimStore<'a>;
    type Transport = SimLink;
    type Clock = SimClock;
}

pub(crate) type SimNode<'a> = Node<'a, SimPlatform<'a>>;

/// Everything that a node needs to start.
#[derive(Clone)]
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

pub(crate) type NodeMemory<'a, const RING: usize, const ENTRIES: usize, const PEERS: usize, const FRAME: usize> =
    Resources<'a, SimPlatform<'a>, RING, ENTRIES, PEERS, FRAME, CLIENTS, SESSIONS>;

/// Runs a node until it is dropped or fails to start. Each poll polls one task once.
pub(crate) async fn run_node<const RING: usize, const ENTRIES: usize, const PEERS: usize, const FRAME: usize>(
    spec: NodeSpec,
) {
    let (world, id, memory) = (Rc::clone(&spec.world), spec.node, LogMemory::default());
    let mut resources = NodeMemory::<RING, ENTRIES, PEERS, FRAME>::new();
    let store = SimStore::new(Rc::clone(&world), id, spec.choice as u32, &memory);
    let transport = SimLink::new(&world, id, &spec.config);
    let clock = SimClock { world: Rc::clone(&world), node: id, seed: 0 };
    let (node, committed, runner) = match quoring::new(spec.config, store, transport, clock, &mut resources).await {
        Ok(_) if spec.is_misconfigured => {
            return world.report_failure(id, "started although its configuration lacks a member that its log names");
        }
        Ok(parts) => parts,
        Err(StartError::Config(ConfigError::Members { .. } | ConfigError::Witness)) if spec.is_misconfigured => {
            return world.count_fault(Fault::WrongVoters);
        }
        // The recovery checker decides whether the node had a reason.
        Err(StartError::Store(_) | StartError::Recovery(_)) => return,
        Err(error) => return world.report_failure(id, format!("did not start: {error:?}")),
    };
    world.observe(id, |checkers| checkers.on_start(id, &node.status()));
    world.network.borrow_mut().set_open(id, true);
    if !spec.is_quarantined {
        world.open_inbox(id);
    }

    let (workers, items, detached) = (Workers::default(), SentItems::default(), DetachedSnapshots::new());
    let mut tasks = Executor::new(spec.ready.clone());
    let DriverTasks { log_writer, replicators, receiver, ticker } = runner.split();
    tasks.spawn("log writer", async { Some(log_writer.run().await) });
    tasks.spawn("receiver", async { Some(receiver.run().await) });
    tasks.spawn("ticker", async { Some(ticker.run().await) });
    for replicator in replicators.into_iter().filter(|replicator| replicator.peer().is_some()) {
        tasks.spawn("replicator", async { Some(replicator.run().await) });
    }
    let mut prng = spec.prng.clone();
    let applying = apply(&spec, committed, &detached, Prng::new(prng.next(), "application"));
    tasks.spawn("application", futures_lite::future::or(applying, write_detached(&world, id, &detached)));
    tasks.spawn("inbox", dispatch_requests(&spec, node, &workers));
    tasks.spawn("stream", serve_streams(&spec, node, &items, Prng::new(prng.next(), "stream")));
    tasks.spawn("collector", collect(&spec, &items));
    (0..WORKERS).for_each(|number| tasks.spawn("client", run_worker(&spec, node, &workers, number)));
    poll_fn(|_| {
        step(&spec, &mut prng, &node, &mut tasks);
        Poll::<()>::Pending
    })
    .await;
}

/// Polls one task, and shows the result to the checkers.
fn step(spec: &NodeSpec, prng: &mut Prng, node: &SimNode<'_>, tasks: &mut Executor<'_>) {
    let (world, id) = (&spec.world, spec.node);
    let Some(task) = tasks.choose(prng) else { return };
    if prng.chance(world.task_faults.delay_rate) {
        world.count_fault(Fault::TaskDelays);
        return world.schedule_after(prng.octaves(1, 5_000), SimEvent::Wake(tasks.waker(task)));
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
        match event {
            Event::BecameLeader { term } => {
                world.check(Checker::ElectionSafety, id, |checkers| checkers.election.check_leader(id, term.0));
            }
            Event::SnapshotSaved { .. } => world.snapshots_saved.update(|count| count + 1),
            Event::SnapshotInstalled { .. } => world.count_fault(Fault::SnapshotsInstalled),
            _ => {}
        }
        world.trace(id, "event", event);
    }
    world.trace_status(id, world.slots[id].status.replace(Some(status)), &status);
    world.slots[id].lease.set(lease.map(|end| (status.term, end)));
    world.observe(id, |checkers| checkers.on_status(id, &status));
    world.check_leases();
    world.slots[id].halt.update(|before| halt.or(before));
}

/// Applies and answers committed commands, saves and restores snapshots.
async fn apply<'a>(
    spec: &NodeSpec,
    mut committed: Committed<'a, SimPlatform<'a>>,
    detached: &DetachedSnapshots<'a>,
    mut prng: Prng,
) -> Option<Halt> {
    let (world, id) = (&spec.world, spec.node);
    let mut previous = [0; REPLY_SIZE];
    loop {
        if spec.config.time_stamps {
            committed.set_timer(uncounted(|| world.next_deadline(id)));
        }
        let entry = match committed.next().await {
            Ok(Step::Apply(entry)) => entry,
            Ok(Step::Save(step)) => {
                // On half of the nodes, the application goes on while the snapshot is written.
                let detached = (spec.choice & 1 == 1).then_some(detached);
                save(world, id, step, detached, &mut prng).await;
                continue;
            }
            Ok(Step::Restore(step)) => {
                restore(world, id, step, &mut prng).await;
                continue;
            }
            Ok(Step::Timer(now)) => {
                world.count_action(Action::Timers);
                world.trace(id, "timer", format_args!("at {} us", now.0));
                if let Err(difference) = uncounted(|| world.handle_deadlines(id, now)) {
                    world.report(Checker::StateMachineSafety, id, difference);
                    // The run ends here. The same timer might fire for ever.
                    return std::future::pending().await;
                }
                continue;
            }
            Err(halt) => return Some(halt),
        };
        let index = entry.index().0;
        match index {
            300 if world.has_planted(PlantedFault::Allocate) => drop(std::hint::black_box(vec![1u8; 24])),
            300 if world.has_planted(PlantedFault::Panic) => panic!("as planted"),
            300 if world.has_planted(PlantedFault::SkipEntry) => continue,
            _ => {}
        }
        if prng.chance(world.task_faults.slow_apply_rate) {
            world.count_fault(Fault::SlowApply);
            world.sleep_until(world.now() + prng.octaves(10, 20_000)).await;
        }
        if Command::has_new_form(entry.command()) {
            world.count_action(Action::NewCommands);
            if spec.config.command_version < NEW {
                world.report_failure(id, "applied a command that its firmware does not know");
            }
        }
        let Some(reply) = uncounted(|| world.apply(id, &entry)) else { continue };
        let response = reply.encode();
        let previous_reply = std::mem::replace(&mut previous, response);
        // Sometimes the application gives no response. The client must get an outcome all the same.
        // All nodes do alike, because the response to a session command is replicated state.
        if digest(index, b"answers") % 1_000_000 >= u64::from(world.task_faults.slow_apply_rate / 4) {
            entry.respond(if world.has_planted(PlantedFault::WrongResponse) { &previous_reply } else { &response });
        }
    }
}

impl World {
    fn apply(&self, node: usize, entry: &Entry<'_, '_, impl Platform>) -> Option<Reply> {
        let application = &mut *self.slots[node].application.borrow_mut();
        let (index, term, command) = (entry.index().0, entry.term().0, entry.command());
        let id = EntryId { index: entry.index(), term: entry.term() };
        self.observe(node, |checkers| checkers.on_apply(node, id, entry.request(), command));
        let reply = application.apply(index, command);
        if let Some(subjects) = &mut *self.subjects.borrow_mut()
            && let Some(Reply { effect: Effect::Applied(_), .. }) = reply
            && let Some(Command { op: Op::Line(line), .. }) = Command::decode(command)
        {
            // The state of the application under test takes the place of the text in snapshots.
            let state = subjects.apply(node, entry.context(), line);
            self.check(Checker::StateMachineSafety, node, |_| state.map(|state| application.text = state));
        }
        application.note(entry.time(), entry.command_version());
        self.check(Checker::StateMachineSafety, node, |all| all.state_machine.check_state(index, application.digest()));
        if let Some(Reply { client, sequence, effect, .. }) = reply {
            let what = format_args!("entry {index} of term {term}, command {sequence} of c{client}: {effect:?}");
            self.trace(node, "apply", what);
        }
        reply
    }
}
