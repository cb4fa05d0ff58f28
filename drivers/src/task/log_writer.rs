//! The task that makes accepted entries durable.

use core::fmt;
use core::sync::atomic::Ordering;

use embassy_futures::yield_now;
use quoring_core::{Instant, LogIndex};
use quoring_ring::{Expected, Flusher};

use crate::engine::Halt;
use crate::node::Platform;
use crate::shared::Shared;
use crate::store::LogStore;
use crate::store::medium::Defect;
use crate::transport::Transport;

/// The task that appends accepted entries to the store. When it is idle, it purges old entries and
/// lets the store do maintenance.
pub struct LogWriter<'a, P: Platform> {
    shared: &'a Shared<'a, P>,
    flusher: Flusher<'a>,
    buffer: &'a mut [u8],
    /// The index up to which the store may purge, as it was last told.
    purgeable: LogIndex,
    /// The latest time that this task has read.
    latest: Instant,
}

impl<P: Platform> fmt::Debug for LogWriter<'_, P> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("LogWriter")
    }
}

impl<'a, P: Platform> LogWriter<'a, P> {
    pub(crate) const fn new(shared: &'a Shared<'a, P>, flusher: Flusher<'a>, buffer: &'a mut [u8]) -> Self {
        Self { shared, flusher, buffer, purgeable: LogIndex::ZERO, latest: Instant(0) }
    }

    /// Runs until the node halts, and returns the reason. Not cancel-safe: if you drop this future,
    /// drop the whole node.
    pub fn run(self) -> impl Future<Output = Halt> {
        self.run_in::<false>()
    }

    /// Runs as a task of its own, or in the loop of all tasks.
    pub(crate) async fn run_in<const IN_LOOP: bool>(mut self) -> Halt {
        let shared = self.shared;
        shared.provide_incarnation();
        // There may be maintenance left from before the restart.
        let mut needs_maintenance = true;
        loop {
            let mut checks = 0;
            let mut has_work = || {
                checks += 1;
                needs_maintenance || shared.has_work_for_store() || shared.is_halted()
            };
            if IN_LOOP {
                shared.writer_idle.until(has_work).await;
            } else {
                shared.wakers.log_writer.until(|| has_work().then_some(())).await;
            }
            let appends = self.flusher.pending();
            if checks == 1 {
                // This task did not have to wait. Others may wait for the store: let them go first.
                yield_now().await;
            }
            if let Some(halt) = shared.halted() {
                return halt;
            }
            let done = if appends { self.append().await } else { self.maintain().await };
            match done {
                Ok(more) => needs_maintenance = more,
                Err(Failure(defect)) => {
                    return shared.halt(if appends { Halt::Append } else { Halt::Maintenance }.or_defect(defect));
                }
            }
        }
    }

    /// Appends everything that was accepted during the last write (group commit). Returns whether
    /// there is maintenance to do.
    async fn append(&mut self) -> Result<bool, Failure> {
        let shared = self.shared;
        let batch = self.flusher.gather(self.buffer);
        let records = self.buffer.get(..batch.bytes).expected().unwrap_or_default();
        let (purgeable, needs_maintenance) = {
            let mut store = shared.write_store().await;
            if !records.is_empty() {
                if shared.is_halted() {
                    return Err(Failure(None));
                }
                let appended = store.append(records).await;
                appended.map_err(|error| Failure::of(&*store, &error))?;
            }
            let now = shared.checked_now(&mut self.latest);
            (shared.handle_stored(now, &store, Some((&mut self.flusher, batch.end))), store.needs_maintenance())
        };
        shared.provide_incarnation();
        Ok(purgeable != self.purgeable || needs_maintenance)
    }

    /// Tells the store what it may purge, and lets it do one piece of maintenance. Returns whether
    /// there is more to do.
    async fn maintain(&mut self) -> Result<bool, Failure> {
        let shared = self.shared;
        shared.purge_pending.store(false, Ordering::Relaxed);
        let purgeable = shared.with(|state| state.raft.purgeable());
        let more = {
            let mut store = shared.write_store().await;
            if shared.is_halted() {
                return Err(Failure(None));
            }
            store.purge(purgeable);
            let maintained = store.maintain().await;
            let more = maintained.map_err(|error| Failure::of(&*store, &error))?;
            // Proposals may have waited for the space that is free now.
            shared.handle_stored(shared.checked_now(&mut self.latest), &store, None);
            more
        };
        self.purgeable = purgeable;
        Ok(more)
    }
}

/// The reason why the store was not written. Unlike a [`Halt`], it fits into a register. Without a
/// defect, the store has failed, or the node has stopped and keeps its first reason.
struct Failure(Option<Defect>);

impl Failure {
    fn of<S: LogStore>(store: &S, error: &S::Error) -> Self {
        Self(S::defect(error).or((store.worn_pages() > 0).then_some(Defect::WornOut)))
    }
}

impl<P: Platform> Shared<'_, P> {
    /// Returns whether there are records to write, or entries may have become purgeable.
    pub(crate) fn has_work_for_store(&self) -> bool {
        self.ring.accepted() != self.ring.flushed() || self.purge_pending.load(Ordering::Acquire)
    }

    /// Makes sure that this start has its own incarnation, if the transport needs one, and passes
    /// it on when it is durable.
    fn provide_incarnation(&self) {
        if self.transport.needs_incarnation()
            && let Some(incarnation) = self.step(|state| state.raft.incarnation())
        {
            self.transport.set_incarnation(incarnation);
        }
    }
}
