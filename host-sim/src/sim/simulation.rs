//! The main loop of a simulation. It polls one task at a time, injects faults, and ends when
//! everything is done or a checker has found a violation.
//!
//! ```text
//!   fault storms and minority faults, under load ---> no more faults ---> done, or a violation
//! ```

mod boards;
mod end;
mod id_conflict;
mod known_limits;
mod liveness;
mod members;
mod minority;
mod old_boards;
mod power;
mod probe;
mod rescue;
mod resets;
mod spares;
mod standby;

use std::rc::Rc;
use std::task::{Context, Waker};

use quoring::{NodeSet, Role, Status};

use self::boards::{Backup, Rollback};
use self::end::Failover;
pub(crate) use self::id_conflict::IdConflict;
use self::liveness::Liveness;
use self::old_boards::OldBoard;
use self::probe::PROBE;
use self::resets::ResetLoop;
use crate::sim::client::{Client, Clients, HistoryWriter, OPERATOR, Operator};
use crate::sim::faults::{
    Disturbance, FaultPlan, Injection, MembershipPlan, StandbyPlan, StormSchedule, choose_witness,
};
use crate::sim::node::{Chip, NodeFuture, ReadySet, Response};
use crate::sim::prng::Prng;
use crate::sim::world::{Micros, SimEvent, SlowLink, Source, Trace, World};
use crate::{Fault, FaultSet, FrontEnds, Options, Workload};

/// The time in which everything must be done after the last fault, plus a time for each command.
const HEALING_SPAN: Micros = 15_000_000;
const HEALING_SPAN_PER_ENTRY: Micros = 40_000;
/// More steps than this within one microsecond are an endless loop.
const MAX_STEPS_AT_ONCE: u64 = 200_000;
/// After the faults, a node is off for at most this long.
const LAST_OUTAGE: Micros = 200_000;
/// The pause before retrying a fault that needs the right moment.
const RETRY: Micros = 50_000;

/// A simulated cluster with its clients and faults.
pub(crate) struct Simulation {
    pub(crate) world: Rc<World>,
    options: Options,
    /// The nodes, and one slot more for a second board with the id of a node.
    slots: Vec<NodeSlot>,
    clients: Clients,
    operator: Operator,
    pub(crate) plan: FaultPlan,
    prng: Prng,
    schedule: StormSchedule,
    phase: Phase,
    period: Period,
    liveness: Liveness,
    /// All nodes lose power after this many steps, for this long.
    power_loss: Option<(u32, Micros)>,
    /// A medium that was rolled back, until its node has noticed it.
    rollback: Option<Rollback>,
    /// No fault begins before this time, because a second board has just stopped.
    quiet_until: Micros,
    failover: Option<Failover>,
    next_epoch: Micros,
    steps: u64,
    /// The time when it last advanced, and the number of steps until then.
    last_progress: (Micros, u64),
}

/// A node as the simulator sees it.
#[derive(Default)]
struct NodeSlot {
    /// The node while it has power, its ready tasks, and the waker for its start.
    running: Option<(NodeFuture, ReadySet, Waker)>,
    starts: u64,
    started_at: Micros,
    command_version: u8,
    /// The node loses power after this many steps, for this long.
    crash: Option<(u32, Micros)>,
    /// The node loses power during its next write, for this long.
    crash_in_write: Option<Micros>,
    paused_until: Micros,
    /// When the checks of its control loop pass again.
    unfit_until: Micros,
    /// Whether the store has failed and the node will be restarted.
    is_repair_planned: bool,
    backup: Option<Backup>,
    old_boards: Vec<OldBoard>,
    reset_loop: Option<ResetLoop>,
    is_misconfigured: bool,
    /// Whether a pause has begun and not yet delayed anything.
    is_pause_uncounted: bool,
    clock_ppm: i32,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum Phase {
    /// Faults are injected until this time.
    Faults(Micros),
    /// There are no faults, and everything must be done before this time.
    Healing(Micros),
}

/// The kind of the current epoch, until the faults end.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum Period {
    Storm,
    /// No fault, after a storm or a minority fault.
    Rest,
    MinorityFault,
}

impl Simulation {
    pub(crate) fn new(options: Options, front_ends: FrontEnds, trace: Trace, history: HistoryWriter) -> Self {
        let Options { seed, nodes, faults, .. } = options;
        let standby = StandbyPlan::new(&options);
        let is_calm = standby.is_some_and(|standby| standby.is_calm);
        let other_faults = if is_calm { FaultSet::None } else { faults };
        let plan = FaultPlan::new(seed, other_faults, nodes).with_standby(standby);
        let membership = match standby {
            Some(StandbyPlan { disturbance: Disturbance::Changes, .. }) => MembershipPlan::routine(seed, nodes),
            _ => MembershipPlan::new(seed, other_faults, nodes, choose_witness(&options)),
        };
        let world = Rc::new(World::new(&options, front_ends, &plan, membership.first_voters, trace));
        let mut prng = Prng::new(seed, "cluster");
        let schedule = if is_calm { StormSchedule::continuous(&options) } else { StormSchedule::alternating(&options) };
        let clients = Clients::new(&world, &options, (schedule, prng.octaves(1, 64)), history);
        Self {
            world,
            slots: (0..=nodes).map(|_| NodeSlot::default()).collect(),
            clients,
            operator: Operator::new(seed, membership),
            plan,
            prng,
            schedule,
            phase: Phase::Faults(schedule.end()),
            period: Period::Storm,
            liveness: Liveness::new(nodes),
            power_loss: None,
            rollback: None,
            quiet_until: 0,
            failover: None,
            next_epoch: 0,
            steps: 0,
            last_progress: (0, 0),
            options,
        }
    }

    /// Runs the simulation to its end. From time to time, `progress` gets the number of completed
    /// commands.
    pub(crate) fn run(&mut self, progress: &mut dyn FnMut(u64)) {
        self.world.trace(Source::Simulator, "hardware", self.world.hardware);
        self.world.trace(Source::Simulator, "variant", self.world.variant);
        for node in 0..self.options.nodes {
            match self.plan.late_start {
                Some((late, moment)) if late == node => self.world.schedule(moment, SimEvent::NodeStart(node)),
                _ => self.start(node),
            }
        }
        if let Some((node, moment)) = self.plan.boards.duplicate_id {
            self.world.schedule(moment, SimEvent::Injection(node, Injection::AddDuplicateId { tries: 100 }));
        }
        // The operator must add the other boards again.
        for &(moment, rescue) in self.plan.boards.rescues.iter().filter(|_| self.operator.plan.has_changes) {
            self.world.schedule(moment, SimEvent::Injection(0, rescue));
        }
        self.world.schedule(0, SimEvent::EpochStart);
        if let Some(standby) = self.plan.standby {
            self.world.trace(Source::Simulator, "standby", format_args!("{standby:?}"));
        }
        if self.world.has_control_loops || self.plan.standby.is_some() {
            self.world.schedule(0, SimEvent::ControlCycle);
        }
        self.watch_marginal_boards();
        self.clients.use_nodes(self.with_log(NodeSet::first(self.options.nodes as u32)));
        self.note_lasting_members();
        self.clients.each.iter_mut().for_each(Client::act);
        if !self.operator.is_done {
            self.operator.pause(&self.world);
        }
        let mut reported = 0;
        while !self.is_over() {
            if !self.step() {
                let event = self.world.timeline.borrow_mut().next_event();
                let is_wake = matches!(event, None | Some(SimEvent::Wake(_)));
                event.into_iter().for_each(|event| self.handle(event));
                if is_wake && self.world.timeline.borrow().upcoming.is_empty() && self.pick_node().is_none() {
                    return self.stuck("no task is ready and no event is scheduled");
                }
            }
            if self.clients.done() >= reported + 16 {
                reported = self.clients.done();
                progress(reported);
            }
        }
        progress(self.clients.done());
        if self.world.is_clean() {
            self.compare_nodes();
        }
    }

    /// Whether everything is done, or something is wrong.
    fn is_over(&mut self) -> bool {
        if !self.world.is_clean() {
            return true;
        }
        let now = self.world.now();
        if self.last_progress.0 != now {
            self.last_progress = (now, self.steps);
            self.check_liveness();
        }
        if self.steps - self.last_progress.1 > MAX_STEPS_AT_ONCE {
            self.stuck(&format!("these tasks wake each other endlessly: {}", self.world.recent_polls()));
        }
        match self.phase {
            Phase::Faults(_) if self.clients.are_done() => self.heal(),
            Phase::Faults(_) => {}
            Phase::Healing(deadline) => match self.unfinished() {
                None => return true,
                Some(what) if now > deadline => self.stuck(&format!("not everything was done in time; {what}")),
                Some(_) => self.follow_late_change(),
            },
        }
        false
    }

    /// Returns the status of a node that runs.
    fn status(&self, node: usize) -> Option<Status> {
        self.world.slots[node].status.get().filter(|_| self.slots[node].running.is_some())
    }

    /// Returns the statuses of all nodes that believe that they lead.
    fn leaders(&self) -> impl Iterator<Item = Status> {
        let statuses = self.world.slots[..self.options.nodes].iter().filter_map(|slot| slot.status.get());
        statuses.filter(|status| status.role == Role::Leader)
    }

    fn first_leader(&self) -> Option<usize> {
        self.leaders().next().map(|leader| leader.id.get().into())
    }

    fn newest_leader(&self) -> Option<Status> {
        self.leaders().max_by_key(|status| status.term)
    }

    // Steps.

    /// Polls one task of one node. Returns false if no task is ready.
    fn step(&mut self) -> bool {
        let Some(node) = self.pick_node() else { return false };
        let slot = &mut self.slots[node];
        let Some((running, ready, waker)) = &mut slot.running else { return false };
        ready.clear(ReadySet::START);
        if running.as_mut().poll(&mut Context::from_waker(waker)).is_ready() {
            // The node could not replay its log. An operator repairs the store, or replaces the
            // board.
            slot.running = None;
            self.world.chips[node].borrow_mut().has_failed = false;
            let outage = self.prng.octaves(1_000, 500_000);
            let is_worn_out = self.world.slots[node].halt.take() == Some(quoring::Halt::WornOut);
            if is_worn_out || self.world.checkers.borrow().nodes[node].is_damaged {
                self.restart_blank(node, outage);
            } else {
                self.world.schedule_after(outage, SimEvent::NodeStart(node));
            }
        }
        self.steps += 1;
        self.after_step(node);
        true
    }

    /// Chooses a random node that has a ready task.
    fn pick_node(&mut self) -> Option<usize> {
        let now = self.world.now();
        let mut ready_nodes = 0;
        for (node, slot) in self.slots.iter_mut().enumerate() {
            if slot.running.as_ref().is_some_and(|(_, ready, _)| ready.mask() != 0) {
                if slot.paused_until <= now {
                    ready_nodes |= 1 << node;
                } else if std::mem::take(&mut slot.is_pause_uncounted) {
                    self.world.count_fault(Fault::Pauses);
                }
            }
        }
        self.prng.pick_bit(ready_nodes).map(|node| node as usize)
    }

    /// Does what was scheduled after a number of steps, and handles the result of this step.
    fn after_step(&mut self, node: usize) {
        match self.world.slots[node].halt.take() {
            Some(halt) if node == self.options.nodes => self.on_second_board_halt(&halt),
            Some(halt) => self.on_halt(node, &halt),
            None => {}
        }
        let slot = &mut self.slots[node];
        if let Some(outage) = slot.crash_in_write.take_if(|_| self.world.chips[node].borrow().is_writing) {
            let Chip { latency, slowness, .. } = *self.world.chips[node].borrow();
            let at = self.world.now() + self.prng.below(2 * latency * slowness);
            self.world.schedule(at, SimEvent::PowerLoss(node, outage));
        }
        if let Some(outage) = count_down(&mut slot.crash) {
            self.crash(node, outage);
        }
        self.watch_application(node);
        self.watch_failover();
        self.watch_rollback();
        self.watch_second_board();
        self.disturb_bootstrap();
        if let Some(outage) = count_down(&mut self.power_loss) {
            self.cut_all_power(outage);
        }
    }

    // Events and faults.

    fn handle(&mut self, event: SimEvent) {
        let world = Rc::clone(&self.world);
        match event {
            SimEvent::MessageArrival(delivery) => world.arrive(delivery),
            SimEvent::ClientTimer(client) => self.clients.each[client].act(),
            SimEvent::RequestArrival(request) => world.receive_request(request),
            SimEvent::ResponseArrival(response) => self.deliver(&response),
            SimEvent::Injection(_, injection) if injection.needs_storm() && self.is_between_storms() => {
                world.schedule_after(self.schedule.between, event)
            }
            SimEvent::Injection(node, injection) => self.inject(node, injection),
            SimEvent::PowerLoss(..) | SimEvent::EpochStart | SimEvent::OperatorTimer(_) if self.are_faults_paused() => {
                world.schedule_after(10_000, event)
            }
            SimEvent::OperatorTimer(timer) => self.on_operator_timer(timer),
            SimEvent::EpochStart if self.next_epoch > world.now() => world.schedule(self.next_epoch, event),
            SimEvent::PowerLoss(node, outage) => self.crash(node, outage),
            SimEvent::EpochStart => self.begin_epoch(),
            // A board that starts now could be taken for the second board that has just stopped.
            SimEvent::NodeStart(_) if world.now() < self.quiet_until => world.schedule(self.quiet_until, event),
            SimEvent::NodeStart(node) => self.start(node),
            SimEvent::ControlCycle => self.run_control_cycle(),
            SimEvent::Wake(waker) => waker.wake(),
            SimEvent::PauseEnd => {}
        }
    }

    fn deliver(&mut self, response: &Response) {
        self.liveness.probe.on_response(response, self.liveness.core, self.world.now());
        let before = self.clients.done();
        match response.key.client {
            OPERATOR => self.inform_operator(response),
            PROBE => {}
            _ => self.clients.receive(response),
        }
        let (completed, counts) = (self.clients.done() - before, &mut self.world.counts.borrow_mut().liveness);
        match (self.phase, self.period) {
            (Phase::Healing(_), _) => {}
            (Phase::Faults(_), Period::Storm) => counts.commands_in_storms += completed,
            (Phase::Faults(_), _) => counts.commands_between_storms += completed,
        }
    }

    fn is_between_storms(&self) -> bool {
        matches!(self.phase, Phase::Faults(_)) && self.period != Period::Storm
    }

    fn begin_epoch(&mut self) {
        let (world, now) = (Rc::clone(&self.world), self.world.now());
        match self.phase {
            Phase::Healing(_) => return,
            Phase::Faults(end) if now >= end => return self.heal(),
            Phase::Faults(_) => {}
        }
        let epoch = match self.schedule.until_storm(now) {
            0 => {
                (self.period, self.operator.faulty) = (Period::Storm, None);
                self.plan.epoch(self.first_leader())
            }
            until_storm => self.minority_epoch(until_storm),
        };
        world.network.borrow_mut().loses_long_messages = self.period == Period::Storm;
        let what = format_args!("{} us, {:?}, cut {:x?}", epoch.length, epoch.links, epoch.blocked);
        world.trace(Source::Simulator, "epoch", what);
        world.network.borrow_mut().profile = epoch.links;
        world.set_blocked(epoch.blocked);
        world.writes_paused_until.set(if epoch.pauses_writes { now + epoch.length } else { 0 });
        world.chips.iter().for_each(|chip| chip.borrow_mut().slowness = 1);
        for (at, node, injection) in epoch.injections {
            world.schedule(now + at, SimEvent::Injection(node, injection));
        }
        world.schedule(now + epoch.length, SimEvent::EpochStart);
    }

    fn inject(&mut self, node: usize, injection: Injection) {
        let (world, now) = (Rc::clone(&self.world), self.world.now());
        let is_senseless = world.witness == Some(node) && injection.spares_witness();
        if matches!(self.phase, Phase::Healing(_)) || self.are_faults_paused() || is_senseless {
            return;
        }
        // These two may have to be repeated until the moment is right.
        if !matches!(injection, Injection::RollBackMedium { .. } | Injection::AddDuplicateId { .. }) {
            world.trace_fault(node, injection);
        }
        match injection {
            Injection::Crash { steps: 0, outage } => self.crash(node, outage),
            Injection::Crash { steps, outage } => self.slots[node].crash = Some((steps - 1, outage)),
            Injection::FailLeader { outage } => self.fail_leader(outage),
            Injection::CrashInWrite { outage } => self.slots[node].crash_in_write = Some(outage),
            Injection::PowerLoss { steps, outage } => self.power_loss = Some((steps, outage)),
            Injection::StallStore { span } => world.chips[node].borrow_mut().stall(now + span),
            Injection::SlowStore { slowness } => world.chips[node].borrow_mut().slowness = slowness,
            Injection::FailStore => world.chips[node].borrow_mut().fails_next = true,
            Injection::HangStore { span } => {
                world.chips[node].borrow_mut().hang(now + span);
                world.schedule(now + span, SimEvent::PowerLoss(node, self.prng.octaves(100, 500_000)));
            }
            Injection::FlipBits { tail, outage } => {
                self.crash(node, outage);
                self.corrupt(node, tail);
            }
            Injection::WearOut { spared } => self.wear_out(node, spared),
            Injection::StopClock { span } => {
                world.slots[node].clock.borrow_mut().stop(now, now + span);
                let from = &mut world.checkers.borrow_mut().submissions.clocks_run_from;
                *from = (now + span).max(*from);
            }
            Injection::ChangeClockRate { ppm } => {
                world.count_fault(Fault::ClockRateChanges);
                self.slots[node].clock_ppm = ppm;
                world.slots[node].clock.borrow_mut().set_rate(now, ppm);
            }
            Injection::Pause { span } => {
                (self.slots[node].paused_until, self.slots[node].is_pause_uncounted) = (now + span, true);
                world.schedule(now + span, SimEvent::PauseEnd);
            }
            Injection::ReplaceBoard { outage, again, moves } => self.replace_board(node, outage, again, moves),
            Injection::ReturnBoard { outage } => self.return_board(node, outage),
            Injection::Rescue { outage, has_partner } => self.rescue(outage, has_partner),
            Injection::BackUpMedium { outage, age } => self.back_up_medium(node, outage, age),
            Injection::RollBackMedium { tries } => self.roll_back_medium(node, tries),
            Injection::ChangeVoters { outage } => {
                self.crash(node, outage);
                self.slots[node].is_misconfigured = true;
            }
            Injection::AddDuplicateId { tries } => self.add_second_board(node, tries),
            Injection::ShortLink { span } => (0..self.options.nodes).for_each(|node| world.unplug(node, now + span)),
            Injection::Unplug { span } => world.unplug(node, now + span),
            Injection::MakeUnfit { span } => self.make_unfit(node, span),
            Injection::TransferLeadership { to } => self.operator.transfer(&world, node, to),
            Injection::FaultingCommand { span } => self.begin_faulting_command(span),
            Injection::ResetLoop { uptime, span, all } => self.begin_reset_loop((!all).then_some(node), uptime, span),
            Injection::SlowLink { frame_time, span } => {
                // The node has something to catch up with then.
                self.crash(node, span / 4);
                let nanos_per_byte = 1_000 * frame_time / world.size.message as u64;
                let link = SlowLink { node, nanos_per_byte, free_at: now, until: now + span };
                world.network.borrow_mut().slow_link = Some(link);
            }
        }
    }

    /// Ends the faults: repairs links and stores, and starts the nodes that are down.
    fn heal(&mut self) {
        let (world, now) = (Rc::clone(&self.world), self.world.now());
        let faulting_span = self.plan.dead_ends.last_faulting_span(&world.hardware);
        let entries = self.options.workload.entries();
        let deadline = now + faulting_span + self.saving_span() + HEALING_SPAN + entries * HEALING_SPAN_PER_ENTRY;
        world.trace(Source::Simulator, "faults end", format_args!("everything must be done before {deadline} us"));
        self.phase = Phase::Healing(deadline);
        world.have_faults_ended.set(true);
        world.network.borrow_mut().loses_long_messages = false;
        self.clear_faults();
        if faulting_span > 0 {
            self.begin_faulting_command(faulting_span);
        }
        // Every node must get the whole text.
        self.operator.finish(&world, matches!(self.options.workload, Workload::Lines(_)), self.unfit_voters());
        self.note_lasting_members();
        self.restart_soon(|_| true);
    }

    /// Schedules a start for each node that is off, if it `is_due`.
    fn restart_soon(&mut self, is_due: fn(&NodeSlot) -> bool) {
        for (node, slot) in self.slots.iter().enumerate().take(self.options.nodes) {
            if slot.running.is_none() && is_due(slot) {
                self.world.schedule_after(self.prng.octaves(1, LAST_OUTAGE), SimEvent::NodeStart(node));
            }
        }
    }

    /// Returns how long a node may spend on saving snapshots while it applies the whole workload.
    fn saving_span(&self) -> Micros {
        self.world.hardware.saving_span(self.options.workload.entries(), self.plan.store_latency)
    }

    /// Ends all current faults of links, stores and running nodes.
    fn clear_faults(&mut self) {
        let (world, now) = (&self.world, self.world.now());
        self.power_loss = None;
        world.faulting.set(None);
        world.network.borrow_mut().repair(self.plan.fair_links(), now);
        world.set_blocked(vec![0; self.slots.len()]);
        for (slot, chip) in self.slots.iter_mut().zip(&world.chips) {
            (slot.crash, slot.crash_in_write, slot.paused_until) = (None, None, slot.paused_until.min(now));
            slot.reset_loop = None;
            slot.unfit_until = slot.unfit_until.min(now);
            chip.borrow_mut().repair(now);
        }
    }
}

/// Counts a step before a power loss. Returns its duration when it is due.
fn count_down(planned: &mut Option<(u32, Micros)>) -> Option<Micros> {
    let (steps, outage) = planned.take()?;
    *planned = steps.checked_sub(1).map(|steps| (steps, outage));
    planned.is_none().then_some(outage)
}
