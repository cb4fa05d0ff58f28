//! A test's view of each cycle and each reset, for rules that the machine itself does not check.

use std::boxed::Box;
use std::cell::RefCell;
use std::rc::Rc;

use quoring_core::{ClusterId, EntryId, Status};
use quoring_flash_log::mock::MockFlash;

use super::Machine;
use super::cabinet::Cabinet;
use super::firmware::Observed;
use super::ledger::Ledger;
use crate::controller::Report;
use crate::transport::can::raw_id;
use crate::{Clock, Instant};

/// Follows the boards of a [`Machine`], except the witness's cycles.
pub trait BoardObserver {
    /// Notes a cycle that has ended. `node` is `None` unless the board's node has started.
    fn note_cycle(&mut self, board: usize, now: Instant, report: &Report, node: Option<&NodeView>);

    /// Notes the frame of a sensor or a tool, which the CAN controllers of `boards` have accepted.
    fn note_frame(&mut self, _now: Instant, _id: u32, _data: &[u8], _boards: &[usize]) {}

    /// Notes that a controller resets its board, even if the power has failed earlier in the cycle.
    fn note_reset(&mut self, board: usize, now: Instant, flash: &MockFlash);

    /// Notes that a board's program has ended, by a reset or a power loss.
    fn note_stop(&mut self, board: usize);

    /// Returns a number for the history that a board's log belongs to, or `None` to exempt the
    /// board from the machine's checks for lost commands and diverging states. These checks start
    /// again whenever the number changes.
    fn history_of(&self, board: usize) -> Option<u32>;
}

/// A board's node after a cycle.
#[derive(Clone, Copy, Debug)]
pub struct NodeView {
    /// Its status.
    pub status: Status,
    /// The id of its machine.
    pub machine_id: ClusterId,
    /// Whether it leads, and any one node may fail.
    pub tolerates_failure: bool,
    /// The last entry of its log that it has not appended as the current leader.
    pub inherited: EntryId,
    /// Whether it would have the lease if its gate were open.
    pub could_drive: bool,
    /// The end of its lease, in the time of the machine.
    pub lease_end: Instant,
    /// When the cycle has finished its work, in the time of the machine.
    pub cycle_end: Instant,
}

pub(super) struct Observation {
    observer: Rc<RefCell<dyn BoardObserver>>,
    /// The history that the ledger contains.
    history: Option<u32>,
}

impl<S> Machine<S> {
    /// Shows all further cycles, frames and resets to `observer`.
    #[doc(hidden)]
    pub fn observe(&self, observer: Rc<RefCell<dyn BoardObserver>>) {
        self.cabinet.observation.replace(Some(Observation { observer, history: None }));
        for cable in &self.cabinet.cables {
            let weak = Rc::downgrade(&self.cabinet);
            cable.bus.wires().device_tap = Some(Box::new(move |frame, boards| {
                let Some(cabinet) = weak.upgrade() else { return };
                cabinet.notify(|it| it.note_frame(cabinet.time.now(), raw_id(frame.id()).0, frame.data(), boards));
            }));
        }
    }
}

impl Cabinet {
    pub(super) fn notify(&self, note: impl FnOnce(&mut dyn BoardObserver)) {
        if let Some(observation) = &*self.observation.borrow() {
            note(&mut *observation.observer.borrow_mut());
        }
    }

    /// Shows a cycle to the observer, and returns whether the ledger must check it.
    pub(super) fn observe_cycle(&self, board: usize, report: &Report, observed: &Observed) -> bool {
        let Some(Observation { observer, history }) = &mut *self.observation.borrow_mut() else { return true };
        let node = observed.status.zip(observed.machine_id).map(|(status, machine_id)| NodeView {
            status,
            machine_id,
            tolerates_failure: observed.tolerates_failure,
            inherited: observed.inherited,
            could_drive: observed.could_drive,
            lease_end: observed.lease_end,
            cycle_end: observed.time,
        });
        observer.borrow_mut().note_cycle(board, self.time.now(), report, node.as_ref());
        let Some(present) = observer.borrow().history_of(board) else { return false };
        if history.replace(present) != Some(present) {
            self.ledger.replace(Ledger::new(self.slots.len()));
        }
        true
    }
}
