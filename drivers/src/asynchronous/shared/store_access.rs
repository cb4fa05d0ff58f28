//! Exclusive access to the store, which log writer, replicators, receiver and application share.

use core::ops::{Deref, DerefMut};
use core::sync::atomic::{Ordering, fence};

use embassy_futures::yield_now;
use embassy_sync::mutex::MutexGuard;

use crate::asynchronous::Platform;
use crate::asynchronous::shared::Shared;
use crate::asynchronous::shared::wake::Wake;

impl<'a, P: Platform> Shared<'a, P> {
    /// Waits for the store, to append to it. Only for the log writer, which goes before all other
    /// tasks: they wait for what it makes durable.
    pub(crate) async fn write_store(&self) -> StoreGuard<'_, 'a, P> {
        // Before the wait, so that the others are told even if this future is dropped.
        let notifier = ReleaseNotifier(self);
        let store = self.wakers.log_writer.wake.until(|| self.try_write()).await;
        self.writer_is_waiting.store(false, Ordering::Relaxed);
        StoreGuard { store, _notifier: notifier }
    }

    /// Waits for the store. `wake` is the waker of the calling task. Keep the store for one message
    /// or one piece of a snapshot only, because the log writer must wait meanwhile.
    pub(crate) async fn use_store(&self, wake: &Wake<P::Mutex>) -> StoreGuard<'_, 'a, P> {
        // A task that uses the store again and again must let the others in.
        yield_now().await;
        let notifier = ReleaseNotifier(self);
        let store = wake.until(|| self.try_use()).await;
        StoreGuard { store, _notifier: notifier }
    }

    // The tasks wait with their own wakers. An async mutex has one waker cell, in which two waiting
    // tasks would replace and wake each other for as long as a slow medium takes.

    fn try_write(&self) -> Option<MutexGuard<'_, P::Mutex, P::Store>> {
        self.writer_is_waiting.store(true, Ordering::Relaxed);
        self.store.try_lock().ok().or_else(|| self.retry_lock(|| self.store.try_lock().ok()))
    }

    fn try_use(&self) -> Option<MutexGuard<'_, P::Mutex, P::Store>> {
        let try_lock =
            || if self.writer_is_waiting.load(Ordering::Relaxed) { None } else { self.store.try_lock().ok() };
        try_lock().or_else(|| self.retry_lock(try_lock))
    }

    /// Notes that a task waits for the store, then tries once more: the store may have been
    /// released before the note.
    fn retry_lock<G>(&self, try_lock: impl FnOnce() -> Option<G>) -> Option<G> {
        self.store_is_awaited.store(true, Ordering::Relaxed);
        fence(Ordering::SeqCst);
        try_lock()
    }
}

/// Exclusive access to the store.
pub(crate) struct StoreGuard<'s, 'a, P: Platform> {
    // Dropped before the notifier: the other tasks are woken when the store is free.
    store: MutexGuard<'s, P::Mutex, P::Store>,
    _notifier: ReleaseNotifier<'s, 'a, P>,
}

impl<P: Platform> Deref for StoreGuard<'_, '_, P> {
    type Target = P::Store;

    fn deref(&self) -> &P::Store {
        &self.store
    }
}

impl<P: Platform> DerefMut for StoreGuard<'_, '_, P> {
    fn deref_mut(&mut self) -> &mut P::Store {
        &mut self.store
    }
}

/// Wakes the tasks when it is dropped, if one of them waits for the store.
struct ReleaseNotifier<'s, 'a, P: Platform>(&'s Shared<'a, P>);

impl<P: Platform> Drop for ReleaseNotifier<'_, '_, P> {
    #[cfg_attr(target_pointer_width = "32", inline(never))]
    fn drop(&mut self) {
        fence(Ordering::SeqCst);
        if self.0.store_is_awaited.load(Ordering::Relaxed) {
            self.0.store_is_awaited.store(false, Ordering::Relaxed);
            self.0.notify_all();
        }
    }
}
