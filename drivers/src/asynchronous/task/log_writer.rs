//! The task that makes accepted entries durable.

use core::fmt;

use embassy_futures::yield_now;
use quoring_ports::{LogStore, SnapshotError, Transport, Write, let_others_run};

use super::schedule::{OwnWaker, Schedule, until};
use crate::asynchronous::Platform;
use crate::asynchronous::shared::Shared;
use crate::engine::clock_check::EraseWatch;
use crate::engine::log_writer::{Job, LogWriterState, provide_incarnation};
use crate::engine::{Halt, Halted};

/// The task that appends accepted entries to the store. When it is idle, it purges old entries and
/// lets the store do maintenance.
pub struct LogWriter<'a, P: Platform> {
    shared: &'a Shared<'a, P>,
    writer: LogWriterState<'a>,
}

impl<P: Platform> fmt::Debug for LogWriter<'_, P> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("LogWriter")
    }
}

impl<'a, P: Platform> LogWriter<'a, P> {
    pub(crate) const fn new(shared: &'a Shared<'a, P>, writer: LogWriterState<'a>) -> Self {
        Self { shared, writer }
    }

    /// Runs until the node halts, and returns the reason. Not cancel-safe: if you drop this future,
    /// drop the whole node.
    pub fn run(self) -> impl Future<Output = Halt> {
        self.run_in::<OwnWaker>()
    }

    #[allow(clippy::manual_async_fn)] // The future of an `async fn` would contain `self` twice.
    pub(super) fn run_in<S: Schedule>(mut self) -> impl Future<Output = Halt> {
        async move {
            let shared = self.shared;
            loop {
                if shared.transport.needs_incarnation() {
                    provide_incarnation(&mut self.shared, |incarnation| shared.transport.set_incarnation(incarnation));
                }
                let has_work = || self.writer.has_work(&shared.common) || shared.is_halted();
                let is_busy = has_work();
                until::<S>(&shared.wakers.log_writer, has_work).await;
                let job = self.writer.next_job();
                if is_busy {
                    // This task did not have to wait. Others may wait for the store: they go first.
                    yield_now().await;
                }
                if self.write(job).await.is_err()
                    && let Some(halt) = shared.halted()
                {
                    return halt;
                }
            }
        }
    }

    async fn write(&mut self, job: Job) -> Result<(), Halted> {
        let shared = self.shared;
        shared.check_halted()?;
        let mut store = shared.write_store().await;
        shared.check_halted()?;
        self.writer.begin(&mut self.shared, job, &mut *store);
        let erase_watch = EraseWatch::begin(&mut self.shared, &mut *store);
        let written = match self.writer.write() {
            Some(Write::Append(records)) => store.append(records).await.map(|()| true),
            Some(_) => store.maintain().await,
            None => Ok(false),
        };
        let has_erased = erase_watch.check(&mut self.shared, &mut *store);
        let written = written.map_err(|error| SnapshotError::Store(P::Store::defect(&error)));
        self.writer.handle_written(&mut self.shared, &*store, written)?;
        // A task may have to feed a watchdog. The store is kept, because its next write may erase.
        if has_erased {
            let_others_run().await;
        }
        Ok(())
    }
}
