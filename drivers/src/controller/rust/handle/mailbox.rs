//! One call at a time from other tasks to the controller, with the question `Q` and the answer `A`.
//!
//! ```text
//!         caller           controller            controller            caller
//! Idle ----------> Asked ------------> Busy ----------------> Done ----------> Idle
//! ```
//!
//! A caller that is canceled leaves any of these. The next one waits until the mailbox is not busy,
//! and then overwrites it, so it never gets the answer to another question.

use core::future::poll_fn;
use core::mem::replace;
use core::task::Poll;

use embassy_sync::blocking_mutex::CriticalSectionMutex;
use embassy_sync::blocking_mutex::raw::CriticalSectionRawMutex;
use embassy_sync::mutex::Mutex;
use embassy_sync::waitqueue::CriticalSectionWaker;
use quoring_core::Instant;

use crate::plain::Request;

pub(super) struct CallMailbox<Q, A> {
    /// The caller keeps it locked until it has the answer.
    turn: Mutex<CriticalSectionRawMutex, ()>,
    // A lock-free waker would spin in a caller whose interrupt has preempted `wake`.
    caller: CriticalSectionWaker,
    stage: CriticalSectionMutex<CallStage<Q, A>>,
    /// The times of the first cycle and of the last one. A caller has no clock.
    cycles: CriticalSectionMutex<Option<(Instant, Instant)>>,
}

enum CallStage<Q, A> {
    Idle,
    /// The call began at this time, or later.
    Asked(Q, Instant),
    /// The controller has taken the question, and may have passed it to its node.
    Busy(Option<(Request, Instant)>),
    Done(A),
}

/// What the controller has done with a question.
pub(super) enum CallStart<A> {
    Pending(Request),
    Done(A),
}

impl<T, E> From<Result<Request, E>> for CallStart<Result<T, E>> {
    fn from(request: Result<Request, E>) -> Self {
        request.map_or_else(|error| Self::Done(Err(error)), Self::Pending)
    }
}

impl<Q, A> CallMailbox<Q, A> {
    pub(super) const fn new() -> Self {
        let stage = CriticalSectionMutex::new(CallStage::Idle);
        let cycles = CriticalSectionMutex::new(None);
        Self { turn: Mutex::new(()), caller: CriticalSectionWaker::new(), stage, cycles }
    }

    pub(super) async fn call(&self, question: Q) -> A {
        let begin = self.cycles.lock(|cycles| cycles.unwrap_or_default().1);
        let _turn = self.turn.lock().await;
        let mut question = Some(question);
        poll_fn(|cx| {
            self.caller.register(cx.waker());
            self.with_stage(|stage| {
                if matches!(stage, CallStage::Busy(_)) {
                    return Poll::Pending;
                }
                match question.take().map_or_else(|| replace(stage, CallStage::Idle), |it| CallStage::Asked(it, begin))
                {
                    CallStage::Done(answer) => return Poll::Ready(answer),
                    other => *stage = other,
                }
                Poll::Pending
            })
        })
        .await
    }

    /// Sets the time at which the next calls begin.
    pub(super) fn set_time(&self, time: Instant) {
        self.cycles.lock(|cycles| *cycles = Some((cycles.map_or(time, |(first, _)| first), time)));
    }

    /// Returns when the call began whose question waits.
    pub(super) fn asked_at(&self) -> Option<Instant> {
        self.with_stage(|stage| if let CallStage::Asked(_, begin) = stage { Some(*begin) } else { None })
            .map(|begin| self.since_start(begin))
    }

    /// The time before the first cycle does not count.
    fn since_start(&self, begin: Instant) -> Instant {
        begin.max(self.cycles.lock(|cycles| cycles.unwrap_or_default().0))
    }

    /// Passes a waiting question and the beginning of its call to `start`, with interrupts on.
    /// Returns whether it is pending.
    pub(super) fn start(&self, start: impl FnOnce(Q, Instant) -> CallStart<A>) -> bool {
        let asked = self
            .with_stage(|stage| matches!(stage, CallStage::Asked(..)).then(|| replace(stage, CallStage::Busy(None))));
        let Some(CallStage::Asked(question, begin)) = asked else { return false };
        let begin = self.since_start(begin);
        match start(question, begin) {
            CallStart::Pending(request) => self.set(CallStage::Busy(Some((request, begin)))),
            CallStart::Done(answer) => {
                self.set(CallStage::Done(answer));
                return false;
            }
        }
        true
    }

    /// Asks `result` for the answer to a pending question.
    pub(super) fn finish(&self, result: impl FnOnce(Request, Instant) -> Poll<A>) {
        let request = self.with_stage(|stage| if let CallStage::Busy(request) = stage { *request } else { None });
        if let Some(Poll::Ready(answer)) = request.map(|(request, begin)| result(request, begin)) {
            self.set(CallStage::Done(answer));
        }
    }

    fn set(&self, new: CallStage<Q, A>) {
        self.with_stage(|stage| *stage = new);
        self.caller.wake();
    }

    fn with_stage<R>(&self, access: impl FnOnce(&mut CallStage<Q, A>) -> R) -> R {
        self.stage.lock(access)
    }
}
