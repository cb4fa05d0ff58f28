//! The parts of a machine that outlast a reset: the buses, the boards' slots, and the checks.

use std::boxed::Box;
use std::cell::{Cell, RefCell};
use std::rc::Rc;
use std::vec::Vec;

use quoring_flash_log::mock::MockFlash;
use quoring_ports::Medium;

use super::actuators::Actuators;
use super::availability::AvailabilityRules;
use super::bench::BenchSettings;
use super::cable::{BUSES, Cable};
use super::chip::EXACT;
use super::field::FieldState;
use super::firmware::{AnyHandle, BoardFirmware, Observed};
use super::flash;
use super::frames::{FrameHistory, SentFrame};
use super::incidents::Incidents;
use super::ledger::Ledger;
use super::observer::Observation;
use super::senders::ProductSenders;
use super::wishes::Wishes;
use crate::controller::{Button, FlashTiming, Input, PINS, Report, Settings, SetupError};
use crate::parts::controller::{BOARDS, MaintenanceFrame};
use crate::status::Health;
use crate::testing::{Executor, Random, VirtualClock};
use crate::transport::can::{CanFrame, raw_id};
use crate::typed::TypedState;
use crate::{Clock, Instant};

/// The error of an ordinary crystal, in ppm.
const CRYSTAL_ERROR: u64 = 50;

pub(super) struct Cabinet {
    pub(super) time: VirtualClock,
    pub(super) cables: Vec<Cable>,
    pub(super) slots: Vec<BoardSlot>,
    /// The slot of the witness.
    pub(super) witness: Option<usize>,
    pub(super) flash_timing: Cell<FlashTiming>,
    pub(super) actuators: RefCell<Actuators>,
    pub(super) frames: RefCell<FrameHistory>,
    pub(super) ledger: RefCell<Ledger>,
    pub(super) senders: RefCell<ProductSenders>,
    pub(super) wishes: RefCell<Wishes>,
    pub(super) incidents: RefCell<Incidents>,
    pub(super) observation: RefCell<Option<Observation>>,
    pub(super) field: Rc<FieldState>,
    /// The availability check, while one runs.
    pub(super) rules: RefCell<Option<AvailabilityRules>>,
    pub(super) bench: BenchSettings,
    random: RefCell<Random>,
}

/// The place of a board, and the board in it.
pub(super) struct BoardSlot {
    pub(super) firmware: RefCell<Rc<BoardFirmware>>,
    pub(super) flash: Rc<RefCell<MockFlash>>,
    #[cfg(feature = "sealed")]
    pub(super) keys: super::keys::StoredKeys,
    pub(super) uid: Cell<u64>,
    /// The microseconds that its clock counts in a second.
    pub(super) clock_rate: Cell<u64>,
    pub(super) jumper: Cell<u8>,
    pub(super) is_hung: Cell<bool>,
    /// Whether the board has been in a machine before.
    pub(super) is_used: Cell<bool>,
    pub(super) held: RefCell<Vec<Button>>,
    /// What a maintenance tool has pressed since the last cycle.
    pub(super) pressed: Cell<Option<Button>>,
    /// The inputs that it does not receive.
    pub(super) blocked: Rc<RefCell<Vec<Input>>>,
    /// The `Handle` of its running program.
    pub(super) handle: RefCell<Option<Rc<dyn AnyHandle>>>,
    /// Its task, while it has power.
    pub(super) task: Cell<Option<usize>>,
    /// Its last cycle since it has started. A witness has only the report.
    pub(super) report: Cell<Option<Report>>,
    pub(super) observed: Cell<Option<Observed>>,
    pub(super) health: Cell<Option<Health>>,
}

impl Cabinet {
    pub(super) fn new<S: TypedState, const BYTES: usize, const FRAME: usize>(
        executor: &Executor,
        settings: &Settings<S, BYTES, FRAME>,
        firmware: &Rc<BoardFirmware>,
    ) -> Rc<Self> {
        let witness = settings.witness.map(|_| usize::from(settings.boards));
        let boards = usize::from(settings.boards) + usize::from(witness.is_some());
        assert!((1..=BOARDS).contains(&boards), "the settings are refused: {}", SetupError::Boards);
        let cabinet = Rc::new(Self {
            time: executor.clock(),
            cables: [settings.bus]
                .into_iter()
                .chain(settings.second_bus)
                .map(|bus| Cable::new(executor, bus))
                .collect(),
            slots: (0..boards).map(|_| BoardSlot::new(firmware)).collect(),
            witness,
            flash_timing: FlashTiming::STM32G0.into(),
            actuators: Actuators::new(boards).into(),
            frames: RefCell::default(),
            ledger: Ledger::new(boards).into(),
            senders: RefCell::default(),
            wishes: RefCell::default(),
            incidents: RefCell::default(),
            observation: RefCell::default(),
            field: Rc::default(),
            rules: RefCell::default(),
            bench: BenchSettings::default(),
            random: Random::new(1).into(),
        });
        for (bus, cable) in cabinet.cables.iter().enumerate() {
            let weak = Rc::downgrade(&cabinet);
            cable.bus.wires().tap = Some(Box::new(move |board, frame| {
                weak.upgrade().inspect(|cabinet| cabinet.receive(board, bus, frame));
            }));
        }
        cabinet
    }

    /// Puts a new board into a slot.
    pub(super) fn insert_blank(&self, board: usize) {
        let slot = &self.slots[board];
        slot.flash.replace_with(|old| MockFlash::new(old.geometry()).with_seed(self.random()));
        self.cables.iter().for_each(|cable| cable.plug(board));
        slot.blocked.take();
        #[cfg(feature = "sealed")]
        slot.keys.erase();
        slot.uid.set(self.random());
        slot.clock_rate.set(EXACT - CRYSTAL_ERROR + self.random() % (2 * CRYSTAL_ERROR));
        slot.jumper.set(board as u8);
        slot.is_used.set(false);
        slot.health.set(None);
        self.ledger.borrow_mut().note_blank(board);
        self.incidents.borrow_mut().note_blank(board);
    }

    /// Does what a reset or a power loss does to the peripherals of a board.
    pub(super) fn stop(&self, board: usize) {
        let (slot, now) = (&self.slots[board], self.time.now());
        slot.is_hung.set(false);
        slot.report.set(None);
        slot.observed.set(None);
        slot.pressed.set(None);
        self.cables.iter().for_each(|cable| cable.detach(board));
        slot.handle.take();
        (0..PINS).for_each(|pin| self.drive(board, pin, now, now));
        self.ledger.borrow_mut().note_restart(board);
        self.notify(|observer| observer.note_stop(board));
        self.bench.is_handing_over[board].set(false);
        self.with_rules(|rules| rules.note_stop(board));
    }

    /// Keeps a pin of a board on until `end`, or switches it off if that has passed.
    pub(super) fn drive(&self, board: usize, pin: usize, now: Instant, end: Instant) {
        self.actuators.borrow_mut().drive(board, pin, now, end, self.slots[board].firmware.borrow().releases[pin]);
    }

    #[track_caller]
    pub(super) fn cable(&self, bus: usize) -> &Cable {
        assert!(bus < BUSES, "there is no bus {bus}: the first bus is 0, and the second 1");
        self.cables.get(bus).expect("the machine has no second bus: call `Settings::with_second_bus`")
    }

    pub(super) fn set_seed(&self, seed: u64) {
        self.random.replace(Random::from_any(seed));
    }

    pub(super) fn random(&self) -> u64 {
        let random = &mut *self.random.borrow_mut();
        (0..4).fold(0, |number, _| number << 16 | random.below(1 << 16) as u64)
    }

    fn receive(&self, board: usize, bus: usize, frame: &CanFrame) {
        let (firmware, id) = (self.slots[board].firmware.borrow(), raw_id(frame.id()).0);
        self.frames.borrow_mut().add(SentFrame { time: self.time.now(), board, bus, frame: *frame });
        if firmware.outputs.contains(&(bus, frame.id())) {
            self.actuators.borrow().check_output(board, id);
            self.with_rules(|rules| rules.note_output(self, board));
        }
        if let Some(MaintenanceFrame::Health(health)) = MaintenanceFrame::decode(firmware.health_id, id, frame.data()) {
            self.slots[board].health.set(Some(health));
        }
    }
}

impl BoardSlot {
    fn new(firmware: &Rc<BoardFirmware>) -> Self {
        Self {
            firmware: Rc::clone(firmware).into(),
            flash: Rc::new(MockFlash::new(flash::geometry(firmware.snapshot_pages)).into()),
            #[cfg(feature = "sealed")]
            keys: super::keys::StoredKeys::default(),
            uid: Cell::default(),
            clock_rate: EXACT.into(),
            jumper: Cell::default(),
            is_hung: false.into(),
            is_used: false.into(),
            held: RefCell::default(),
            pressed: Cell::default(),
            blocked: Rc::default(),
            handle: RefCell::default(),
            task: Cell::default(),
            report: Cell::default(),
            observed: Cell::default(),
            health: Cell::default(),
        }
    }
}
