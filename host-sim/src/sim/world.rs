//! The world of one simulation: everything that its nodes and clients share.
//!
//! | module | contents |
//! |---|---|
//! | `timeline` | virtual time and scheduled events |
//! | `network`, `polled_link`, `hardware` | links and flash chips |
//! | `attacker` | authenticated links, and an attacker on them |
//! | `trace` | what is shown of a run |

mod attacker;
mod hardware;
mod network;
mod polled_link;
mod timeline;
mod trace;

use std::cell::{Cell, RefCell};
use std::fmt::Display;
use std::rc::Rc;

use allocation_counter::{AllocationInfo, opt_out};
use quoring::repair::Bootstrap;
use quoring::status::Term;
use quoring::{ClusterId, Halt, Instant, NodeId, NodeSet, OutputLease, Status};

pub(crate) use self::attacker::{Attacker, SimLink, unsealed};
pub(crate) use self::hardware::{Hardware, LOG_PAGES};
pub(crate) use self::network::{Delivery, LinkError, LinkProfile, Network, SimTransport, SlowLink};
pub(crate) use self::polled_link::PolledLink;
pub(crate) use self::timeline::{Micros, SimEvent, Timeline};
pub(crate) use self::trace::{Source, Trace, decode_message};
use crate::sim::checker::{CheckResult, Checkers};
use crate::sim::faults::{FaultPlan, FaultRates, choose_witness};
use crate::sim::node::{
    Application, Chip, Inbox, LocalClock, NodeSize, PendingWrite, ReplayResult, Subjects, Variant, id_of,
};
use crate::sim::simulation::IdConflict;
use crate::{Action, Checker, Counts, Fault, FrontEnds, Options, PlantedFault, Workload};

pub(crate) const CLUSTER: ClusterId = ClusterId(0x5155_4F52);

/// The state of one simulation. Nodes reach it only through their devices. What a device allocates
/// does not count as an allocation of the node.
pub(crate) struct World {
    pub(crate) timeline: RefCell<Timeline>,
    pub(crate) network: RefCell<Network>,
    /// The attacker, if the links are authenticated.
    pub(crate) attacker: Option<RefCell<Attacker>>,
    pub(crate) hardware: Hardware,
    pub(crate) variant: Variant,
    pub(crate) witness: Option<usize>,
    /// The bootstrap record, if it is written to all media before the first start.
    pub(crate) bootstrap: Option<Bootstrap>,
    pub(crate) size: NodeSize,
    pub(crate) rates: FaultRates,
    /// Whether the boards renew health deadlines.
    pub(crate) has_control_loops: bool,
    /// The node that all nodes prefer as their leader.
    pub(crate) preferred: Option<NodeId>,
    /// Two boards with one id, while there are any. The second board has the slot after the last
    /// node.
    pub(crate) conflict: Cell<Option<IdConflict>>,
    /// The chip and everything else of each node, and of the second board.
    pub(crate) chips: Vec<RefCell<Chip>>,
    pub(crate) slots: Vec<SharedSlot>,
    pub(crate) subjects: RefCell<Option<Subjects>>,
    /// Clients send only reads before this time.
    pub(crate) writes_paused_until: Cell<Micros>,
    pub(crate) have_faults_ended: Cell<bool>,
    /// When the last late message arrives whose sender had only the first entry.
    pub(crate) first_election_until: Cell<Micros>,
    /// The nodes that are members from now on. There are none while the members may change.
    pub(crate) lasting_members: Cell<NodeSet>,
    /// The first entry whose command resets a node, and the time when the firmware is corrected.
    pub(crate) faulting: Cell<Option<(u64, Micros)>>,
    pub(crate) checkers: RefCell<Checkers>,
    /// The tasks that were polled last, the newest last.
    recent_tasks: RefCell<[&'static str; 8]>,
    /// The number of clock reads in the current poll.
    clock_reads: Cell<u32>,
    pub(crate) counts: RefCell<Counts>,
    /// The number and the size in bytes of the allocations of all started nodes.
    pub(crate) allocations: Cell<(u64, u64)>,
    pub(crate) snapshots_saved: Cell<u64>,
    pub(crate) trace: Trace,
    planted: Option<PlantedFault>,
}

/// The state of a node that both its tasks and the simulator use.
#[derive(Default)]
pub(crate) struct SharedSlot {
    pub(crate) pending_write: RefCell<PendingWrite>,
    /// A version of the contents of its chip, and the state that it would replay from that.
    pub(crate) replayed: RefCell<Option<(u64, Rc<ReplayResult>)>>,
    pub(crate) clock: RefCell<LocalClock>,
    pub(crate) inbox: RefCell<Inbox>,
    pub(crate) status: Cell<Option<Status>>,
    /// The term and the end of its lease. The end is a time of its own clock.
    pub(crate) lease: Cell<Option<(Term, Instant)>>,
    /// When its timer switches the output off: the latest end of its output lease so far.
    pub(crate) output_end: Cell<Instant>,
    /// The deadline that its control loop has set, until the node is told.
    pub(crate) fit_until: Cell<Option<Instant>>,
    /// The fencing token and the end of its output lease that the checker knows.
    shown_output: Cell<Option<(Term, Instant)>>,
    /// The end of its output lease that the trace shows.
    pub(crate) traced_output: Cell<Instant>,
    pub(crate) application: RefCell<Application>,
    /// The last entry covered by the snapshot that its application saved last.
    pub(crate) saving_up_to: Cell<Option<u64>>,
    /// Whether the application has aborted that save.
    pub(crate) has_aborted_save: Cell<bool>,
    /// Whether its log was at least half full after the last write.
    pub(crate) is_log_half_full: Cell<bool>,
    /// Whether a command has made its application fault, so that it must reset.
    pub(crate) has_faulted: Cell<bool>,
    /// The reason why it has stopped.
    pub(crate) halt: Cell<Option<Halt>>,
}

/// Runs code of the simulator within a task. What it allocates does not count for the node.
pub(crate) fn uncounted<T>(action: impl FnOnce() -> T) -> T {
    let mut result = None;
    opt_out(|| result = Some(action()));
    result.expect("the action has run")
}

impl World {
    pub(crate) fn new(
        options: &Options,
        front_ends: FrontEnds,
        plan: &FaultPlan,
        voters: NodeSet,
        trace: Trace,
    ) -> Self {
        let (seed, slots, size) = (options.seed, options.nodes + 1, options.node_size());
        let (hardware, witness) = (Hardware::new(options, size.message), choose_witness(options));
        let state = Application::new(hardware.journal).digest();
        let longest = plan.longest_message(size.message).filter(|_| !matches!(options.workload, Workload::Lines(_)));
        // A cluster starts only with all its nodes, unless the media contain the bootstrap record.
        let is_provisioned = plan.boards.is_provisioned || plan.late_start.is_some();
        let mut network = Network::new(slots, seed, plan.fair_links(), longest.unwrap_or(usize::MAX));
        if plan.boards.disturbs_bootstrap {
            network.delay_bootstrap();
        }
        Self {
            timeline: RefCell::default(),
            network: network.into(),
            attacker: Attacker::new(options).map(RefCell::new),
            hardware,
            variant: Variant::of(options, front_ends),
            witness,
            bootstrap: is_provisioned.then_some(Bootstrap { id: seed as u32 | 1, voters }),
            size,
            rates: plan.rates,
            has_control_loops: plan.has_control_loops(),
            preferred: plan.standby.and_then(|standby| standby.preferred).map(id_of),
            conflict: Cell::new(None),
            chips: (0..slots).map(|slot| Chip::new(seed, slot, hardware.geometry, plan.store_latency).into()).collect(),
            slots: (0..slots).map(|_| SharedSlot::default()).collect(),
            subjects: options.subject.clone().map(|source| Subjects::new(source, slots)).into(),
            writes_paused_until: Cell::new(0),
            have_faults_ended: Cell::new(false),
            first_election_until: Cell::new(0),
            lasting_members: Cell::default(),
            faulting: Cell::new(None),
            checkers: Checkers::new(options.nodes, state, plan.lax_nodes, witness).into(),
            recent_tasks: RefCell::default(),
            clock_reads: Cell::new(0),
            counts: RefCell::default(),
            allocations: Cell::default(),
            snapshots_saved: Cell::new(0),
            trace,
            planted: options.planted,
        }
    }

    /// Returns the number of nodes. A second board with the id of a node is not counted.
    pub(crate) fn nodes(&self) -> usize {
        self.chips.len() - 1
    }

    /// Returns the id of the node in this slot.
    pub(crate) fn node_id(&self, slot: usize) -> usize {
        if slot == self.nodes() { self.conflict.get().map_or(slot, |conflict| conflict.node) } else { slot }
    }

    pub(crate) fn is_lasting_member(&self, node: usize) -> bool {
        self.lasting_members.get().contains(id_of(node))
    }

    pub(crate) fn new_ticket(&self) -> u32 {
        self.observe(None, |checkers| checkers.submissions.new_ticket())
    }

    pub(crate) fn count_fault(&self, fault: Fault) {
        self.counts.borrow_mut().faults[fault as usize] += 1;
    }

    pub(crate) fn count_action(&self, action: Action) {
        self.counts.borrow_mut().actions[action as usize] += 1;
    }

    pub(crate) fn has_planted(&self, fault: PlantedFault) -> bool {
        self.planted == Some(fault)
    }

    pub(crate) fn is_clean(&self) -> bool {
        self.checkers.borrow().report.violations.is_empty()
    }

    /// Shows the checkers an event of a node, or of none.
    pub(crate) fn observe<T>(&self, node: impl Into<Option<usize>>, event: impl FnOnce(&mut Checkers) -> T) -> T {
        let checkers = &mut *self.checkers.borrow_mut();
        (checkers.report.now, checkers.report.node) = (self.now(), node.into());
        uncounted(|| event(checkers))
    }

    pub(crate) fn check(&self, checker: Checker, node: usize, check: impl FnOnce(&mut Checkers) -> CheckResult) {
        if let Err(what) = self.observe(node, check) {
            self.report(checker, node, what);
        }
    }

    pub(crate) fn report(&self, checker: Checker, node: impl Into<Option<usize>>, what: impl Display) {
        self.observe(node, |checkers| checkers.report.check(checker, Err(what.to_string())));
    }

    /// Reports a node that has failed although nothing was wrong with its store.
    pub(crate) fn report_failure(&self, node: usize, why: impl Display) {
        self.report(Checker::Contracts, node, format_args!("failed unexpectedly: {why}"));
    }

    /// Records that a task was polled. A started node must never allocate.
    pub(crate) fn record_poll(&self, node: usize, task: &'static str, allocated: AllocationInfo) {
        // P13
        self.recent_tasks.borrow_mut().copy_within(1.., 0);
        self.recent_tasks.borrow_mut()[7] = task;
        self.clock_reads.set(0);
        let AllocationInfo { count_total: count, bytes_total: bytes, .. } = allocated;
        if count > 0 {
            self.allocations.update(|sums| (sums.0 + count, sums.1 + bytes));
            let what = format_args!("the task '{task}' allocated {count} times, {bytes} bytes in all");
            self.report(Checker::ConstantMemory, node, what);
        }
    }

    /// Records that a task reads its clock.
    ///
    /// # Panics
    /// The task has read its clock 100,000 times without returning.
    pub(crate) fn record_clock_read(&self) {
        let reads = self.clock_reads.replace(self.clock_reads.get() + 1);
        let recent = || self.recent_polls();
        assert!(reads < 100_000, "a task reads its clock without end; the last polled tasks were {}", recent());
    }

    /// Returns the names of the tasks that were polled last, the newest last.
    pub(crate) fn recent_polls(&self) -> String {
        self.recent_tasks.borrow().join(", ")
    }

    /// Does what the firmware does with its output lease after each poll.
    pub(crate) fn drive_output(&self, node: usize, lease: OutputLease<'_>) {
        let end = lease.end();
        self.set_timer(node, end);
        self.show_output(node, lease.token(Instant(end.0.saturating_sub(1))).map(|token| (token, end)));
    }

    /// Shows a node's fencing token and output lease end to the checker, if they have changed.
    pub(crate) fn show_output(&self, node: usize, lease: Option<(Term, Instant)>) {
        let (slot, now) = (&self.slots[node], self.now());
        if slot.shown_output.replace(lease) == lease {
            return;
        }
        let lease = lease.map(|(token, end)| (token, slot.clock.borrow().world_time(end.0)));
        let Some((token, end)) = lease.filter(|&(_, end)| now < end) else {
            return self.checkers.borrow_mut().output.on_output_off(node, now);
        };
        self.check(Checker::Liveness, node, |all| all.output.check_successor(node, now));
        self.check(Checker::Leases, node, |all| all.output.check_token(node, token, now, end));
    }

    /// Sets the timer of a node's output to `end`, and checks that no other output is on then.
    fn set_timer(&self, node: usize, end: Instant) {
        if end <= self.slots[node].output_end.get() {
            return;
        }
        self.slots[node].output_end.set(end);
        let is_on = |slot: &SharedSlot| slot.clock.borrow().local_time(self.now()) < slot.output_end.get().0;
        if self.slots.iter().filter(|slot| is_on(slot)).count() > 1 {
            self.report(Checker::Leases, node, "drives the output while the timer of another node still does");
        }
    }

    /// Checks the leases of all nodes. A step of any node can elect a new leader.
    pub(crate) fn check_leases(&self) {
        for (node, slot) in self.slots.iter().enumerate() {
            if let Some((term, end)) = slot.lease.get() {
                let clock = Instant(slot.clock.borrow().local_time(self.now()));
                self.check(Checker::Leases, node, |checkers| checkers.election.check_lease(term, end - clock));
            }
        }
    }
}
