//! The executor of a node. It polls only the tasks that were woken.

use core::cell::Cell;
use core::future::poll_fn;
use core::pin::Pin;
use core::sync::atomic::{AtomicU32, Ordering::Relaxed};
use core::task::{Context, Poll};

use quoring::Instant;

use crate::arena::waker;
use crate::code::Code;
use crate::config::RawClock;

/// The most rounds over the tasks in one poll. The caller has other work, too.
const ROUNDS: u32 = 16;
/// After how many microseconds a busy device is asked again.
const BUSY_INTERVAL: u64 = 500;

/// What the tasks of a node wait for. Each set of tasks has one bit for each of them.
pub struct Scheduler {
    clock: RawClock,
    /// The tasks to poll. Atomic, because wakers must be; only one thread uses it at a time.
    woken: AtomicU32,
    /// The task that is being polled.
    current: Cell<u32>,
    /// The tasks that wait for a frame. The caller polls when one has arrived.
    listening: Waiting,
    /// The tasks that wait for a busy device.
    busy: Waiting,
    /// The last of them that got its turn.
    last_served: Cell<u32>,
    /// The tasks that sleep, and the earliest of their deadlines.
    sleeping: Waiting,
    deadline: Cell<u64>,
    /// Whether the caller has a result to fetch.
    has_result: Cell<bool>,
}

/// Tasks that wait for the same thing.
#[derive(Default)]
pub struct Waiting(Cell<u32>);

/// The means to wake one task.
pub struct Signal {
    woken: &'static AtomicU32,
    bit: u32,
}

impl Signal {
    pub fn raise(&self) {
        // Two steps, because a Cortex-M0 cannot do it in one.
        self.woken.store(self.woken.load(Relaxed) | self.bit, Relaxed);
    }
}

/// A future that ends when the node stops, with the reason.
pub trait Task {
    fn run(self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<Code>;
}

impl<F: Future<Output: Into<Code>>> Task for F {
    fn run(self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<Code> {
        self.poll(cx).map(Into::into)
    }
}

/// The place of a task in the order in which tasks are polled.
pub struct TaskSlot {
    pub task: Cell<Option<Pin<&'static mut dyn Task>>>,
    signal: Signal,
}

impl Scheduler {
    /// Creates a scheduler whose tasks are all woken.
    pub fn new(clock: RawClock, tasks: usize) -> Self {
        Self {
            clock,
            woken: AtomicU32::new((1 << tasks) - 1),
            current: Cell::new(0),
            listening: Waiting::default(),
            busy: Waiting::default(),
            last_served: Cell::new(0),
            sleeping: Waiting::default(),
            deadline: Cell::new(u64::MAX),
            has_result: Cell::new(false),
        }
    }

    /// Returns the empty slot of the task with this number.
    pub const fn slot(&'static self, number: usize) -> TaskSlot {
        TaskSlot { task: Cell::new(None), signal: Signal { woken: &self.woken, bit: 1 << number } }
    }

    /// Polls the tasks that can go on, and returns the time of the next poll.
    ///
    /// # Errors
    /// A task has ended. Poll no more.
    pub fn poll(&self, slots: &'static [TaskSlot]) -> Result<u64, Code> {
        let now = self.clock.now();
        if now >= self.deadline.get() {
            self.deadline.set(u64::MAX);
            self.wake(&self.sleeping);
        }
        self.wake(&self.listening);
        // Tasks take turns at a busy device. On a line to several peers, the first replicator would
        // otherwise keep the others from sending.
        let busy = self.busy.0.take();
        if busy != 0 {
            let later = busy & !(self.last_served.get() << 1).wrapping_sub(1);
            self.wake(&Waiting(Cell::new(busy)));
            self.poll_round(slots, later)?;
            self.poll_round(slots, busy & !later)?;
        }
        for _ in 0..ROUNDS {
            self.poll_round(slots, u32::MAX)?;
            if self.woken.load(Relaxed) == 0 {
                self.has_result.set(false);
                let retry = if self.busy.0.get() == 0 { u64::MAX } else { now.saturating_add(BUSY_INTERVAL) };
                // The highest number means that the node has stopped.
                return Ok(self.deadline.get().min(retry).min(u64::MAX - 1));
            }
            // The caller may send its next command now. The new commit index then needs no frames
            // of its own.
            if self.has_result.take() {
                break;
            }
        }
        Ok(now)
    }

    /// Polls each of these tasks once if it is woken, in the order of their slots.
    fn poll_round(&self, slots: &'static [TaskSlot], mut left: u32) -> Result<(), Code> {
        loop {
            let woken = self.woken.load(Relaxed);
            let Some(slot) = slots.get((woken & left).trailing_zeros() as usize) else { return Ok(()) };
            let bit = slot.signal.bit;
            self.woken.store(woken & !bit, Relaxed);
            self.current.set(bit);
            left &= !(bit | (bit - 1));
            let Some(mut task) = slot.task.take() else { continue };
            if let Poll::Ready(reason) = task.as_mut().run(&mut Context::from_waker(&waker(&slot.signal))) {
                return Err(reason);
            }
            slot.task.set(Some(task));
        }
    }

    /// Adds the task that is being polled to `waiting`.
    pub fn wait<T>(&self, waiting: &Waiting) -> Poll<T> {
        waiting.0.set(waiting.0.get() | self.current.get());
        Poll::Pending
    }

    /// Wakes the tasks in `waiting`.
    pub fn wake(&self, waiting: &Waiting) {
        self.woken.store(self.woken.load(Relaxed) | waiting.0.take(), Relaxed);
    }

    /// Lets the task that is being polled wait for the next call of the caller.
    pub fn wait_for_frame<T>(&self) -> Poll<T> {
        self.wait(&self.listening)
    }

    /// Ends the poll after this round.
    pub fn announce_result(&self) {
        self.has_result.set(true);
    }

    pub fn now(&self) -> Instant {
        Instant(self.clock.now())
    }

    pub fn sleep_until(&self, deadline: Instant) -> impl Future<Output = ()> {
        poll_fn(move |_| {
            if self.now() >= deadline {
                return Poll::Ready(());
            }
            self.deadline.set(self.deadline.get().min(deadline.0));
            self.wait(&self.sleeping)
        })
    }

    /// Calls a device until it is no longer busy.
    pub fn until_done(&self, mut call: impl FnMut() -> Code) -> impl Future<Output = Result<(), Code>> {
        let mut has_waited = false;
        poll_fn(move |_| match call() {
            Code::BUSY => {
                has_waited = true;
                self.wait(&self.busy)
            }
            result => {
                if has_waited {
                    self.last_served.set(self.current.get());
                }
                Poll::Ready(result.check())
            }
        })
    }
}
