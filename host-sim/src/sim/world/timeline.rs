//! Virtual time. The simulation never waits: when no task is ready, time jumps to the next event.

use std::collections::BTreeMap;
use std::future::poll_fn;
use std::task::{Poll, Waker};

use super::{Delivery, World, uncounted};
use crate::sim::faults::Injection;
use crate::sim::node::{Request, Response};

/// Microseconds since the start of the simulation.
pub(crate) type Micros = u64;

pub(crate) enum SimEvent {
    MessageArrival(Delivery),
    /// A client begins or repeats commands.
    ClientTimer(usize),
    RequestArrival(Request),
    ResponseArrival(Response),
    /// The operator acts, if no later timer event is scheduled.
    OperatorTimer(u32),
    EpochStart,
    Injection(usize, Injection),
    /// A node loses power for this long.
    PowerLoss(usize, Micros),
    NodeStart(usize),
    /// The control loops of all boards run.
    ControlCycle,
    PauseEnd,
    Wake(Waker),
}

/// The scheduled events, by time. Events of one microsecond keep the order of their scheduling.
#[derive(Default)]
pub(crate) struct Timeline {
    now: Micros,
    scheduled: u64,
    pub(crate) upcoming: BTreeMap<(Micros, u64), SimEvent>,
}

impl Timeline {
    fn schedule(&mut self, at: Micros, event: SimEvent) -> (Micros, u64) {
        self.scheduled += 1;
        let key = (at.max(self.now), self.scheduled);
        uncounted(|| self.upcoming.insert(key, event));
        key
    }

    pub(crate) fn next_event(&mut self) -> Option<SimEvent> {
        let ((at, _), event) = self.upcoming.pop_first()?;
        self.now = at;
        Some(event)
    }
}

impl World {
    pub(crate) fn now(&self) -> Micros {
        self.timeline.borrow().now
    }

    /// Schedules an event. If `at` is in the past, it happens now.
    pub(crate) fn schedule(&self, at: Micros, event: SimEvent) {
        self.timeline.borrow_mut().schedule(at, event);
    }

    pub(crate) fn schedule_after(&self, pause: Micros, event: SimEvent) {
        self.schedule(self.now() + pause, event);
    }

    /// Drops the messages on their way that are lost.
    pub(crate) fn drop_messages(&self, is_lost: impl Fn(&Delivery) -> bool) {
        let upcoming = &mut self.timeline.borrow_mut().upcoming;
        upcoming.retain(|_, event| !matches!(event, SimEvent::MessageArrival(delivery) if is_lost(delivery)));
    }

    /// Waits until this time. Dropping the future cancels the wait.
    pub(crate) async fn sleep_until(&self, moment: Micros) {
        let mut sleep = None;
        poll_fn(|cx| {
            if self.now() >= moment {
                return Poll::Ready(());
            }
            let wake = || self.timeline.borrow_mut().schedule(moment, SimEvent::Wake(cx.waker().clone()));
            sleep.get_or_insert_with(|| Sleep { world: self, key: wake() });
            Poll::Pending
        })
        .await;
    }
}

/// A scheduled wake-up, which is canceled when this value is dropped.
struct Sleep<'w> {
    world: &'w World,
    key: (Micros, u64),
}

impl Drop for Sleep<'_> {
    fn drop(&mut self) {
        self.world.timeline.borrow_mut().upcoming.remove(&self.key);
    }
}
