//! The program of a board, from power-on to power loss.

use std::any::Any;
use std::boxed::Box;
use std::future::pending;
use std::pin::Pin;
use std::rc::Rc;
use std::vec::Vec;

use embassy_futures::select::select3;
use quoring_core::{ClusterId, EntryId, NodeId, Role, Status};

use super::board::VirtualBoard;
use super::cabinet::Cabinet;
use super::cable::BusId;
use super::chip::{ChipClock, Effect};
use super::peripherals::Peripherals;
use super::senders::ProductSender;
use super::state_type::StateType;
use super::wishes::Wish;
use super::witness;
use crate::controller::{
    Controller, Cycle, Handle, LongFrameMemory, Memory, PINS, Reason, Report, SecondBusMemory, Settings, SetupError,
};
use crate::parts::controller::BOARDS;
use crate::plain::RequestError;
use crate::typed::TypedState;
use crate::{Clock, Duration, Instant};

/// The time from a reset to `main`.
const BOOT_TIME: Duration = Duration::from_millis(5);
/// The memory of each board suits the largest machine.
pub(super) const PEERS: usize = BOARDS - 1;

/// A product's `main`, which returns at a reset or a power loss.
type Program = Box<dyn Fn(Rc<Peripherals>) -> Pin<Box<dyn Future<Output = ()>>>>;

/// The [`Handle`] of a program with any state type.
pub(super) trait AnyHandle: Any {
    fn hand_over(&self) -> Pin<Box<dyn Future<Output = Result<(), RequestError>> + '_>>;
}

impl<S: TypedState + 'static> AnyHandle for Handle<S> {
    fn hand_over(&self) -> Pin<Box<dyn Future<Output = Result<(), RequestError>> + '_>> {
        Box::pin(Self::hand_over(self))
    }
}

/// A program, and what the machine needs to know of its settings.
pub(super) struct BoardFirmware {
    program: Program,
    pub(super) state_type: StateType,
    pub(super) outputs: Vec<BusId>,
    /// The time that the load on each pin takes to go off.
    pub(super) releases: [Duration; PINS],
    pub(super) health_id: u32,
    pub(super) snapshot_pages: u16,
    /// The `SLOTS` that its memory needs.
    pub(super) slots: usize,
}

impl BoardFirmware {
    /// `create(board)` returns the control function at each start.
    pub(super) fn new<S: TypedState + Default, const BYTES: usize, const FRAME: usize, F>(
        settings: Settings<S, BYTES, FRAME>,
        create: impl Fn(usize) -> F + 'static,
    ) -> Rc<Self>
    where
        F: FnMut(&mut Cycle<'_, S>) + 'static,
    {
        let outputs = settings.outputs.iter().map(|output| output.address);
        Rc::new(Self {
            program: Box::new(move |parts| {
                if parts.cabinet.witness == Some(parts.board) {
                    return Box::pin(witness::main(parts, settings));
                }
                let control = create(parts.board);
                Box::pin(main(parts, settings, control))
            }),
            state_type: StateType::of::<S>(),
            outputs: outputs.filter_map(|address| Some((address.bus.into(), address.can_id()?))).collect(),
            releases: std::array::from_fn(|number| {
                let pin = settings.pins.iter().find(|pin| usize::from(pin.number) == number);
                pin.and_then(|pin| pin.release).unwrap_or(settings.default_release())
            }),
            health_id: settings.health_id,
            snapshot_pages: settings.snapshot_pages,
            slots: settings.slots(),
        })
    }
}

/// A controller after a cycle.
#[derive(Clone, Copy)]
pub(super) struct Observed {
    /// When the cycle has finished its work, in the time of the machine.
    pub(super) time: Instant,
    pub(super) status: Option<Status>,
    pub(super) machine_id: Option<ClusterId>,
    pub(super) inherited: EntryId,
    pub(super) could_drive: bool,
    /// Whether it has yet to see a board drive.
    pub(super) follows_outage: bool,
    /// In the time of the machine.
    pub(super) lease_end: Instant,
    pub(super) election_timeout: Duration,
    pub(super) longest_gap: Duration,
    /// A new machine has no timestamps yet, so it would refuse a command that needs a timer.
    pub(super) waits_for_time: bool,
    pub(super) tolerates_failure: bool,
}

/// Runs a board, and restarts it after each reset, until the power fails in a flash operation.
pub(super) async fn power(cabinet: Rc<Cabinet>, board: usize) {
    let slot = &cabinet.slots[board];
    let firmware = Rc::clone(&slot.firmware.borrow());
    while slot.flash.borrow().is_on() {
        let parts = Peripherals::start(&cabinet, board);
        select3((firmware.program)(Rc::clone(&parts)), parts.tick(), parts.watchdog()).await;
        cabinet.stop(board);
        if slot.flash.borrow().is_on() {
            cabinet.time.sleep(BOOT_TIME).await;
        }
    }
    slot.task.set(None);
}

async fn main<S: TypedState + Default, const BYTES: usize, const FRAME: usize>(
    parts: Rc<Peripherals>,
    settings: Settings<S, BYTES, FRAME>,
    mut control: impl FnMut(&mut Cycle<'_, S>),
) {
    let (chip, slot) = (&parts.chip, parts.slot());
    let mut memory = Memory::<_, PEERS, FRAME, 32, 64>::new();
    let (mut second_bus, mut long_frames) = (SecondBusMemory::new(), LongFrameMemory::new());
    let memory = memory.with_second_bus(&mut second_bus).with_long_frames(&mut long_frames);
    #[cfg(feature = "sealed")]
    let (settings, mut key) = (slot.keys.start(settings), crate::controller::KeyMemory::new());
    #[cfg(feature = "sealed")]
    let memory = if settings.key.is_some() { memory.with_key(&mut key) } else { memory };
    let mut controller =
        Controller::new(settings, VirtualBoard::new(&parts), memory).unwrap_or_else(|error| refuse(parts.board, error));
    let handle = Rc::new(Handle::<S>::new());
    slot.handle.replace(Some(Rc::clone(&handle) as _));
    let (mut state, mut active_term) = (Vec::new(), None);
    while !slot.is_hung.get() {
        #[cfg(feature = "sealed")]
        slot.keys.apply(parts.board, |key, other| controller.set_keys(key, other));
        slot.pressed.take().into_iter().for_each(|button| controller.press(button));
        if let (Some(preferred), Some(node)) = (parts.cabinet.bench.preferred.get(), controller.node()) {
            node.prefer_leader(NodeId::new(preferred as u8));
        }
        let next = controller.step(|cycle| {
            // Only once in a term: a board that overruns its lease does not take over again.
            let term = cycle.status().term;
            if cycle.is_active() && active_term.replace(term) != Some(term) {
                chip.cause(Effect::TakeOver);
            }
            let leads = cycle.is_active() || cycle.status().role == Role::Leader;
            parts.sender.set(Some(ProductSender { id: cycle.board(), leads }));
            let last_active = parts.cabinet.actuators.borrow().successor();
            if parts
                .cabinet
                .field
                .fails_check(parts.board, if cycle.is_active() { Some(parts.board) } else { last_active })
            {
                cycle.unfit();
            }
            control(cycle);
            parts.sender.set(None);
            let (situation, has_submitted) = cycle.wish();
            let wish = Wish { time: chip.reached(), is_active: cycle.is_active(), situation, has_submitted };
            parts.cabinet.wishes.borrow_mut().check(parts.board, wish);
        });
        if chip.is_stopped.get() {
            return parts.catch_up().await;
        }
        let next = if controller.serve(&handle) { Instant(0) } else { next };
        let node = controller.node().map(|node| (node.status(), node.output_lease().end(), node.is_restoring()));
        let lease_end = node.map_or(Instant(0), |(_, end, _)| end);
        #[cfg(feature = "time")]
        let waits_for_time =
            controller.node().is_some_and(|node| node.check_time() == Err(crate::state::TimeError::NotRunning));
        #[cfg(not(feature = "time"))]
        let waits_for_time = false;
        node.into_iter().for_each(|(status, ..)| parts.spend_on_entries(&status));
        let observed = Observed {
            time: chip.reached(),
            status: node.map(|(status, ..)| status),
            machine_id: controller.node().map(|node| node.raft().config().cluster),
            inherited: controller.node().map(|node| node.raft().last_inherited()).unwrap_or_default(),
            could_drive: controller
                .node()
                .is_some_and(|node| node.raft().could_drive(ChipClock(Rc::clone(chip)).now())),
            follows_outage: controller.follows_outage(),
            lease_end: chip.machine_time(lease_end),
            election_timeout: controller.election_timeout(),
            longest_gap: controller.longest_gap(),
            waits_for_time,
            tolerates_failure: controller.node().is_some_and(|node| node.tolerates_failure()),
        };
        let is_whole = node.is_some_and(|(.., is_restoring)| !is_restoring);
        // A cycle can end between two calls of a deadline's handler.
        #[cfg(feature = "time")]
        let is_whole = {
            let deadline = controller.state().next_deadline();
            is_whole && !controller.node().is_some_and(|node| node.is_handling(deadline))
        };
        state.clear();
        postcard::to_extend(controller.state(), &mut state).expect("serde can encode the state");
        let report = controller.report();
        if parts.cabinet.observe_cycle(parts.board, &report, &observed) {
            check(&parts, &report, &observed, is_whole.then_some(&state));
        }
        slot.observed.set(Some(observed));
        parts.publish(report);
        #[cfg(feature = "time")]
        if observed.status.is_some_and(|status| status.leader.is_some() && status.applied == status.last) {
            let deadline = controller.state().next_deadline();
            let is_kept = deadline.is_some_and(|it| controller.node().is_some_and(|node| it <= node.applied_time()));
            parts.cabinet.incidents.borrow_mut().note_deadline(parts.board, is_kept);
        }
        parts.end_cycle().await;
        parts.cabinet.with_rules(|rules| rules.note_cycle(&parts.cabinet, parts.board));
        controller.wait_until(next).await;
        parts.sit_out_stall().await;
    }
    pending().await
}

pub(super) fn refuse(board: usize, error: SetupError) -> ! {
    panic!("board {board} refuses its settings: {error}")
}

fn check(parts: &Peripherals, report: &Report, observed: &Observed, state: Option<&[u8]>) {
    let ledger = &mut *parts.cabinet.ledger.borrow_mut();
    if report.reason == Some(Reason::NoMachineId) {
        ledger.note_blank(parts.board);
    }
    let Some(status) = &observed.status else { return };
    ledger.note_log(parts.board, status);
    ledger.check_leader(parts.board, status);
    if parts.chip.reached() < observed.lease_end {
        ledger.check_active(parts.board, status);
    }
    let state_type = parts.slot().firmware.borrow().state_type;
    state.into_iter().for_each(|state| ledger.check_state(parts.board, status, state_type, state));
}
