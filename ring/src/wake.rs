//! Wake-ups: a task can wait until a watermark has moved.

use crate::sync::{AtomicBool, Ordering::Relaxed, Ordering::SeqCst, Step, fence};
use core::future::poll_fn;
use core::task::{Context, Poll, Waker};

/// A cell with the waker of one task. Any number of publishers may wake it.
///
/// On threads, use an atomic cell. On bare metal, use a cell with a critical section: a task of
/// higher priority that interrupts `wake` and registers again would otherwise wake itself forever.
pub trait WakerCell {
    /// Stores `waker` for the next wake-up. It replaces an earlier one of the same task.
    fn register(&self, waker: &Waker);
    /// Wakes the stored waker, if there is one.
    fn wake(&self);
}

/// Wakes a task when a watermark has moved. Publishers use the waker cell only if the task is
/// waiting.
///
/// ```text
/// watcher                           publisher
/// register the waker                store the watermark (Release)
/// want = true                       fence(SeqCst)
/// fence(SeqCst)                     if want { want = false; wake }
/// look at the watermark, or sleep
/// ```
///
/// At least one side sees the other side's store, so no wake-up is lost. A task may be woken
/// spuriously.
#[derive(Debug, Default)]
pub struct Wake<C> {
    want: AtomicBool,
    cell: C,
}

impl<C> Wake<C> {
    /// Returns a value that no task waits on.
    #[cfg(not(loom))]
    #[must_use]
    pub const fn new(cell: C) -> Self {
        Self { want: AtomicBool::new(false), cell }
    }

    /// Returns a value that no task waits on.
    #[cfg(loom)]
    #[must_use]
    pub fn new(cell: C) -> Self {
        Self { want: AtomicBool::new(false), cell }
    }
}

impl<C: WakerCell> Wake<C> {
    /// Wakes the waiting task. Call this after a watermark was stored.
    pub fn notify(&self) {
        fence(Step::Notify, SeqCst);
        if self.want.load(Relaxed) {
            self.wake();
        }
    }

    /// Suppresses wake-ups of the task until it waits again. Call this only if the task will be
    /// polled in any case.
    pub fn mute(&self) {
        self.want.store(false, Relaxed);
    }

    /// Wakes the task that is waiting.
    fn wake(&self) {
        // Clear `want` first. In the other order, a new request of the woken task could be lost.
        self.want.store(false, Relaxed);
        self.cell.wake();
    }

    /// Returns `Ready` with the result of `condition`, or `Pending`. The task is woken when
    /// `condition` may have a result.
    pub fn poll_until<T>(&self, cx: &mut Context<'_>, mut condition: impl FnMut() -> Option<T>) -> Poll<T> {
        self.poll_watching(false, cx, &mut condition)
    }

    /// Like [`poll_until`](Self::poll_until), but registers before the check. Use it if there is
    /// probably no result.
    pub fn poll_next<T>(&self, cx: &mut Context<'_>, condition: impl FnOnce() -> Option<T>) -> Poll<T> {
        self.watch(cx.waker());
        condition().map_or(Poll::Pending, Poll::Ready)
    }

    /// Implements `poll_until`. `watches` indicates whether the waker is registered already.
    fn poll_watching<T>(
        &self,
        mut watches: bool,
        cx: &mut Context<'_>,
        condition: &mut impl FnMut() -> Option<T>,
    ) -> Poll<T> {
        // A loop instead of two checks in a row: `condition` is often large, and is inlined once
        // this way.
        loop {
            if let Some(found) = condition() {
                return Poll::Ready(found);
            }
            if watches {
                return Poll::Pending;
            }
            watches = true;
            self.watch(cx.waker());
        }
    }

    /// Waits like [`until`](Self::until), but registers before the first check. Use it if there is
    /// probably no result yet, for instance right after the previous one.
    ///
    /// Cancel-safe, like `until`.
    pub fn until_next<T>(&self, mut condition: impl FnMut() -> Option<T>) -> impl Future<Output = T> {
        let mut is_first = true;
        poll_fn(move |cx| {
            if is_first {
                self.watch(cx.waker());
            }
            let watches = core::mem::replace(&mut is_first, false);
            self.poll_watching(watches, cx, &mut condition)
        })
    }

    /// Registers `waker`. The caller must check its condition again afterwards.
    #[inline(never)]
    fn watch(&self, waker: &Waker) {
        self.cell.register(waker);
        self.want.store(true, Relaxed);
        fence(Step::Want, SeqCst);
    }

    /// Waits until `condition` returns a result.
    ///
    /// Cancel-safe: dropping the future costs at most one spurious wake-up. Polling it after it has
    /// completed checks the condition again and never panics.
    pub fn until<T>(&self, mut condition: impl FnMut() -> Option<T>) -> impl Future<Output = T> {
        poll_fn(move |cx| self.poll_until(cx, &mut condition))
    }
}

#[cfg(feature = "defmt")]
impl<C> defmt::Format for Wake<C> {
    fn format(&self, f: defmt::Formatter<'_>) {
        defmt::write!(f, "Wake {{ want: {=bool} }}", self.want.load(Relaxed));
    }
}
