//! Virtual time. The simulation never waits: when no task is ready, time jumps to the next event.

use std::collections::BTreeMap;
use std::future::poll_fn;
use std::task::{Poll, Waker};

use super::{Delivery, World, uncounted};
use crate::faults::Injection;
use crate::node::{Request, Response};

/// Microseconds since the start of the simulation.
pub(crate) type Micros = u64;

#[derive(Debug)]
pub(crate) enum SimEvent {
    /// A frame reaches the end of its link.
    FrameArrival(Delivery),
    /// A client begins or repeats commands.
    ClientTimer(usize),
    /// A request reaches its node.
    RequestArrival(Request),
    /// A response reaches its client.
    ResponseArrival(Response),
    /// The operator acts, if no later timer event is scheduled.
    OperatorTimer(u32),
    /// A new epoch of faults begins.
    EpochStart,
    /// A fault is injected.
    Injection(Injection),
    /// A node loses power for this long.
    PowerLoss(usize, Micros),
    /// A node starts.
    NodeStart(usize),
    /// The pause of a node ends.
    PauseEnd,
    /// A task wakes up.
    Wake(Waker),
}

/// The scheduled events, by time. Events of one microsecond keep the order of their scheduling.
#[derive(Default)]
pub(crate) struct Timeline {
    now: Micros,
    scheduled: u64,
    /// The events by their time and number; `None` for one that was cancelled.
    upcoming: BTreeMap<(Micros, u64), Option<SimEvent>>,
}

impl Timeline {
    fn schedule(&mut self, at: Micros, event: SimEvent) -> (Micros, u64) {
        self.scheduled += 1;
        let key = (at.max(self.now), self.scheduled);
        uncounted(|| self.upcoming.insert(key, Some(event)));
        key
    }

    /// Advances time to the next event.
    pub(crate) fn next_event(&mut self) -> Option<SimEvent> {
        let (at, event) =
            std::iter::from_fn(|| self.upcoming.pop_first()).find_map(|(key, event)| Some((key.0, event?)))?;
        self.now = at;
        Some(event)
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.upcoming.is_empty()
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

/// A scheduled wake-up, which ends with this value.
struct Sleep<'w> {
    world: &'w World,
    key: (Micros, u64),
}

impl Drop for Sleep<'_> {
    fn drop(&mut self) {
        self.world.timeline.borrow_mut().upcoming.entry(self.key).and_modify(|event| *event = None);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn events_happen_in_order_of_time_and_then_of_scheduling_unless_they_are_cancelled() {
        let mut line = Timeline { now: 10, ..Timeline::default() };
        let keys =
            [(30, 3), (5, 1), (30, 4), (20, 2), (40, 5)].map(|(at, node)| line.schedule(at, SimEvent::NodeStart(node)));
        line.upcoming.insert(keys[4], None);
        for (at, node) in [(10, 1), (20, 2), (30, 3), (30, 4)] {
            assert!(matches!(line.next_event(), Some(SimEvent::NodeStart(next)) if next == node) && line.now == at);
        }
        assert!(line.next_event().is_none() && line.is_empty() && line.now == 30);
    }
}
