//! A simulated polled node: one main loop around `quoring::plain::PlainNode`.
//!
//! The loop polls only at the time that the node has asked for, when a message arrives, and after a
//! request or a control cycle. Neither the chip nor a busy link wakes it.

mod requests;
mod state;

use std::future::poll_fn;
use std::rc::Rc;
use std::task::Poll;

use allocation_counter::measure;
use embassy_futures::select::select;
use embassy_futures::yield_now;
use quoring::parts::{Parts, Sizes};
use quoring::plain::{Link, PlainNode};
use quoring::state::OnDifference;
use quoring::{Instant, UpdateError};

use self::requests::Requests;
use self::state::State;
use super::{CLIENTS, NodeSpec, SESSIONS, SimClock, SimStore};
use crate::log_memory::LogMemory;
use crate::sim::faults::LONGEST_TASK_DELAY;
use crate::sim::prng::Prng;
use crate::sim::world::{Micros, PolledLink};
use crate::{Checker, Fault};

/// A node that asks for this many polls in a row without a pause would never let its chip sleep.
const MAX_POLLS_AT_ONCE: u32 = 1_000;
/// The number of entries between two comparisons of the state.
const DIGEST_INTERVAL: u32 = 16;

type SimPlainNode<'a, 'm> = PlainNode<'a, SimStore<'m>, PolledLink, SimClock>;

struct MainLoop<'a, 'm> {
    spec: &'a NodeSpec,
    node: SimPlainNode<'a, 'm>,
    state: State<'a>,
    requests: Requests<'a>,
    polls_at_once: u32,
    has_halted: bool,
}

/// Runs a node until it is dropped or fails to start.
pub(crate) async fn run_plain(spec: NodeSpec) {
    let (world, id) = (&spec.world, spec.node);
    let mut prng = spec.prng.clone();
    let memory = LogMemory::default();
    let mut store = SimStore::new(&spec, &memory);
    let mut link = PolledLink::new(world, id, &spec.config);
    let clock = SimClock { world: Rc::clone(world), node: id, seed: 0 };
    let sizes = Sizes {
        ring: world.size.ring,
        entries: world.size.entries,
        peers: world.nodes() - 1,
        frame: world.size.message + link.trailer(),
        trailer: link.trailer(),
        requests: CLIENTS,
        sessions: SESSIONS,
        // In a larger cluster, the sessions would displace each other all the time.
        parallel: if world.nodes() < SESSIONS { prng.between(1, 2) as usize } else { 1 },
    };
    let parts = Parts::take(&sizes, &mut &memory).expect("the memory grows");
    let started = PlainNode::start_in(&spec.config, &mut store, &mut link, clock, parts);
    let Some(mut node) = spec.check_start(started) else { return };
    node.compare_states(DIGEST_INTERVAL, OnDifference::Report);
    node.prefer_leader(world.preferred);
    spec.connect(&node.status());
    let state = State::new(&spec, Prng::new(prng.next(), "application"));
    let requests = Requests::new(&spec, sizes.parallel);
    MainLoop { spec: &spec, node, state, requests, polls_at_once: 0, has_halted: false }.run(prng).await;
}

impl MainLoop<'_, '_> {
    async fn run(&mut self, mut prng: Prng) {
        let world = &self.spec.world;
        loop {
            world.sleep_until(self.state.busy_until).await;
            if prng.chance(world.rates.delay) {
                world.count_fault(Fault::TaskDelays);
                world.sleep_until(world.now() + prng.octaves(1, LONGEST_TASK_DELAY)).await;
            }
            let mut next = None;
            let allocated = measure(|| next = self.step());
            world.record_poll(self.spec.node, "main loop", allocated);
            self.wait(next).await;
        }
    }

    /// Polls the node once, and serves its clients. Returns when it wants the next poll.
    fn step(&mut self) -> Option<Instant> {
        let Self { spec, node, state, requests, .. } = self;
        let slot = &spec.world.slots[spec.node];
        requests.begin_new(node);
        requests.withdraw(node);
        if let Some(deadline) = slot.fit_until.take() {
            node.set_fit_until(deadline);
        }
        let polled = node.poll(state);
        node.assert_invariants();
        while let Some(event) = node.poll_event() {
            spec.show_event(event);
        }
        let status = node.status();
        spec.show_status(&status, node.lease_end());
        spec.world.drive_output(spec.node, node.output_lease());
        state.show_early_commands();
        spec.world.trace_output(spec.node, node.output_lease().end());
        if !slot.has_faulted.get() {
            requests.answer(node, &status);
        }
        match polled {
            Ok(next) => return Some(next),
            Err(UpdateError::Halted(_)) if self.has_halted => {}
            Err(UpdateError::Halted(halt)) => {
                self.has_halted = true;
                slot.halt.set(Some(halt));
            }
            Err(error) => spec.world.report_failure(spec.node, error),
        }
        None
    }

    /// Waits until its clock shows `next`, a message or a request arrives, or a client gives up.
    async fn wait(&mut self, next: Option<Instant>) {
        let (world, id) = (&self.spec.world, self.spec.node);
        let next = next.map_or(Micros::MAX, |next| world.slots[id].clock.borrow().world_time(next.0));
        // A request stays overdue if the application has faulted. The board resets after the yield.
        let next = next.min(self.requests.next_timeout());
        if next <= world.now() {
            self.polls_at_once += 1;
            if self.polls_at_once == MAX_POLLS_AT_ONCE {
                world.report(Checker::Liveness, id, "asks to be polled at once without end");
            }
            return yield_now().await;
        }
        self.polls_at_once = 0;
        let mut has_waited = false;
        let arrival = poll_fn(|cx| {
            if std::mem::replace(&mut has_waited, true) {
                return Poll::Ready(());
            }
            world.network.borrow_mut().wake_on_arrival(id, cx.waker());
            world.slots[id].inbox.borrow_mut().wake_on_arrival(cx.waker());
            Poll::Pending
        });
        select(arrival, world.sleep_until(next)).await;
    }
}
