//! Running a machine, and what an operator does at it.

use std::any::Any;
use std::convert::Infallible;
use std::future::pending;
use std::rc::Rc;

use embassy_futures::select::{Either, select};
use quoring_core::{Members, NodeSet, Status};

use super::Machine;
use crate::controller::{Button, Handle};
use crate::typed::TypedState;
use crate::{Clock, Duration};

const SECOND: Duration = Duration::from_millis(1000);
/// A button acts after a hold of 3 to 15 seconds, and a repair after 10 seconds without a leader.
const HOLD: Duration = SECOND.times(4);
const NO_LEADER: Duration = SECOND.times(10);
/// Longer than the debouncing.
const PAUSE: Duration = Duration::from_millis(200);
/// How long a test waits for a condition, and the time between two checks.
const PATIENCE: Duration = SECOND.times(120);
const STEP: Duration = Duration::from_millis(1);

impl<S: TypedState + 'static> Machine<S> {
    /// Runs until another task on a board has finished with that board's [`Handle`], and returns
    /// its result: `machine.run_task(0, async |handle| handle.view().await)`.
    ///
    /// # Panics
    /// The board is off, is the witness, or has another state type. Or the task has not finished in
    /// two minutes, as when the board resets meanwhile.
    #[track_caller]
    pub fn run_task<R>(&self, board: usize, task: impl AsyncFnOnce(&Handle<S>) -> R) -> R {
        self.check_start();
        let handle =
            self.slot(board).handle.borrow().clone().and_then(|handle| (handle as Rc<dyn Any>).downcast().ok());
        let Some(handle) = handle else { panic!("board {board} runs no controller with this state:\n{self}") };
        self.finish_task(task(&handle))
    }
}

impl<S> Machine<S> {
    /// Holds BEGIN on board 0 of a new machine, and runs until the machine is ready.
    #[track_caller]
    pub fn commission(&self) {
        self.check_slots(&self.slot(0).firmware.borrow());
        self.hold(0, Button::Begin);
        self.run_until_ready();
    }

    /// Holds BEGIN on the only surviving board, and runs until the machine is ready. First
    /// [`replace`](Self::replace) all other boards. A witness must be on.
    #[track_caller]
    pub fn rescue(&self, survivor: usize) {
        self.run_for(Duration(NO_LEADER.0 + 2 * self.election_timeout().0));
        self.hold(survivor, Button::Begin);
        self.run_until_ready();
    }

    /// Runs until a board has [handed over](Handle::hand_over), whatever its state type.
    ///
    /// # Panics
    /// The board is not the leader, or no standby takes over.
    #[track_caller]
    pub fn hand_over(&self, board: usize) {
        self.check_start();
        let handle = self.slot(board).handle.borrow().clone();
        let Some(handle) = handle else { panic!("board {board} runs no controller:\n{self}") };
        self.cabinet.with_rules(|rules| rules.expect_handover(self.now(), board));
        if let Err(error) = self.finish_task(handle.hand_over()) {
            panic!("board {board} has not handed over: {error}\n{self}");
        }
    }

    /// Runs for a time.
    pub fn run_for(&self, time: Duration) {
        let end = self.now() + time;
        // The executor limits a single wait.
        while self.now() < end {
            self.resume(self.executor.sleep(PATIENCE.min(end - self.now())));
        }
    }

    /// Runs until a condition holds, and returns how long that took.
    #[track_caller]
    pub fn run_until(&self, condition: impl FnMut() -> bool) -> Duration {
        self.wait("the condition has not come true", condition)
    }

    /// Runs until a board is active, and all boards on a bus have its state and know that. If no
    /// board of a machine with a witness is missing, it also runs until any one of them may fail.
    #[track_caller]
    pub fn run_until_ready(&self) -> Duration {
        let members = Members::voters(NodeSet::first(self.boards().len() as u32));
        // Under a stream of commands, the standby boards never have the very last one.
        let mut goal: Option<Status> = None;
        let mut tolerant_since = None;
        self.wait("the machine has not become ready", || {
            let active = self.active().and_then(|board| self.slot(board).observed.get());
            tolerant_since = active.filter(|seen| seen.tolerates_failure).and(tolerant_since.or(Some(self.now())));
            let Some(seen) = active.filter(|seen| !seen.waits_for_time) else { return false };
            let Some(active) = seen.status.filter(|active| active.members == members) else { return false };
            let goal = goal.insert(goal.filter(|goal| goal.term == active.term).unwrap_or(active));
            let is_ready = |board: usize| {
                if Some(board) != self.cabinet.witness {
                    let status =
                        self.slot(board).observed.get().filter(|it| !it.follows_outage).and(self.status(board));
                    return status.is_some_and(|it| !it.is_recovering && it.applied >= goal.last);
                }
                // Only the leader knows whether the witness counts, and notices a change late.
                tolerant_since.is_some_and(|since| self.now() >= since + seen.election_timeout)
                    || !self.boards().all(|board| self.is_present(board))
            };
            self.boards().filter(|board| self.is_present(*board)).all(is_ready)
        })
    }

    /// Holds a button for four seconds, during which the machine runs.
    pub fn hold(&self, board: usize, button: Button) {
        for (held, time) in [(None, PAUSE), (Some(button), HOLD), (None, PAUSE)] {
            self.set_buttons(board, held.as_slice());
            self.run_for(time);
        }
    }

    /// Calls [`Controller::press`](crate::controller::Controller::press) on a board.
    #[track_caller]
    pub fn press(&self, board: usize, button: Button) {
        assert!(Some(board) != self.cabinet.witness, "board {board} is the witness, which has no buttons");
        self.slot(board).pressed.set(Some(button));
    }

    /// Stores keys on a board or the witness, which passes them to
    /// [`Controller::set_keys`](crate::controller::Controller::set_keys) in its next cycle and at
    /// each start. A spare has only the key of the settings.
    #[cfg(feature = "sealed")]
    pub fn set_keys(&self, board: usize, key: [u8; 16], other: Option<[u8; 16]>) {
        self.slot(board).keys.store(key, other);
    }

    /// Lets a board run without a key, from its next start until it is replaced.
    #[cfg(feature = "sealed")]
    #[doc(hidden)]
    pub fn remove_key(&self, board: usize) {
        self.slot(board).keys.remove();
    }

    /// Returns whether a board has power and a bus.
    fn is_present(&self, board: usize) -> bool {
        self.has_power(board) && self.cabinet.cables.iter().any(|cable| cable.reaches(board))
    }

    #[track_caller]
    fn wait(&self, failure: &str, mut condition: impl FnMut() -> bool) -> Duration {
        let start = self.now();
        while !condition() {
            assert!(self.now() < start + PATIENCE, "{failure} in two minutes:\n{self}");
            self.run_for(STEP);
        }
        self.now() - start
    }

    #[track_caller]
    fn finish_task<R>(&self, task: impl Future<Output = R>) -> R {
        match self.resume(select(task, self.executor.sleep(PATIENCE))) {
            Either::First(result) => result,
            Either::Second(()) => panic!("the task has not finished in two minutes:\n{self}"),
        }
    }

    /// Runs the machine until `main` has finished.
    fn resume<T>(&self, main: impl Future<Output = T>) -> T {
        let Either::Second(result) = self.executor.run(select(self.supervise(), main));
        self.cabinet.frames.borrow_mut().paused_at = self.now();
        result
    }

    /// Ends the field faults and applies the availability rules, each when it is due.
    async fn supervise(&self) -> Infallible {
        while let Some(next) = [self.end_due_faults(), self.apply_rules()].into_iter().flatten().min() {
            self.executor.clock().sleep_until(next).await;
        }
        pending().await
    }
}
