//! The task that receives messages and passes them to the core.

use core::fmt;
use core::sync::atomic::{AtomicBool, Ordering};

use embassy_futures::select::{Either, select};
use embassy_futures::yield_now;
use quoring_core::{Chunk, LogIndex};
use quoring_ports::{Clock, LogStore, Transport, let_others_run};
use quoring_ring::HEADER;

use super::schedule::{OwnWaker, Schedule, until};
use crate::asynchronous::Platform;
use crate::asynchronous::shared::{Shared, snapshots};
use crate::engine::clock_check::EraseWatch;
use crate::engine::receiver::{self, MAX_BURST, ReceiverNeed, ReceiverState};
use crate::engine::{Halt, Halted};

/// The task that receives messages. It also writes the leader's snapshots to the store.
pub struct Receiver<'a, P: Platform> {
    shared: &'a Shared<'a, P>,
    receiver: ReceiverState<'a>,
}

impl<P: Platform> fmt::Debug for Receiver<'_, P> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Receiver")
    }
}

impl<'a, P: Platform> Receiver<'a, P> {
    pub(crate) const fn new(shared: &'a Shared<'a, P>, receiver: ReceiverState<'a>) -> Self {
        Self { shared, receiver }
    }

    pub(crate) const fn shared(&self) -> &'a Shared<'a, P> {
        self.shared
    }

    /// Runs until the node halts, and returns the reason. Not cancel-safe: a write to the store may
    /// be unfinished. If you drop this future, drop the whole node.
    pub fn run(self) -> impl Future<Output = Halt> {
        self.run_in::<OwnWaker>()
    }

    pub(super) async fn run_in<S: Schedule>(mut self) -> Halt {
        let shared = self.shared;
        let mut burst = 0;
        loop {
            if let Some(halt) = shared.halted() {
                return halt;
            }
            // Set if there was no message to receive at once. Atomic, because some executors move
            // tasks between threads.
            let has_waited = AtomicBool::new(false);
            let halted = until::<S>(&shared.wakers.receiver, || {
                has_waited.store(true, Ordering::Relaxed);
                shared.is_halted()
            });
            let Either::First(received) = select(shared.transport.receive(self.receiver.buffer), halted).await else {
                continue;
            };
            let Ok(len) = received else {
                // A link that always fails at once must not starve the other tasks.
                let pause = shared.with(|state| state.raft.config().heartbeat_interval);
                shared.clock.sleep_until(shared.now() + pause).await;
                continue;
            };
            burst = if has_waited.load(Ordering::Relaxed) { 0 } else { burst + 1 };
            if burst == MAX_BURST {
                // The same applies to a link that always has another message.
                burst = 0;
                yield_now().await;
            }
            // The next round returns the reason for a halt.
            let (Ok(()) | Err(Halted)) = self.handle_message(len).await;
        }
    }

    async fn handle_message(&mut self, len: usize) -> Result<(), Halted> {
        let mut need = None;
        loop {
            self.receiver.handle_message(&mut self.shared, len, &mut need)?;
            match &need {
                None => return Ok(()),
                Some(ReceiverNeed::Header(index)) => self.read_header(*index).await?,
                Some(ReceiverNeed::Write(chunk)) => return self.write_chunk(chunk).await,
            }
        }
    }

    async fn read_header(&mut self, index: LogIndex) -> Result<(), Halted> {
        let mut header = [0; HEADER];
        let read = self.shared.use_store(&self.shared.wakers.receiver.wake).await.read(index, &mut header).await;
        receiver::handle_header(&mut self.shared, index, read, &header)
    }

    async fn write_chunk(&mut self, chunk: &Chunk) -> Result<(), Halted> {
        let shared = self.shared;
        let mut store = shared.use_store(&shared.wakers.receiver.wake).await;
        shared.check_halted()?;
        let erase_watch = EraseWatch::begin(&mut self.shared, &mut *store);
        let written = match &self.receiver.piece(&shared.common, chunk) {
            Ok(piece) => snapshots::write(&mut *store, piece).await,
            Err(error) => Err(*error),
        };
        let has_erased = erase_watch.check(&mut self.shared, &mut *store);
        let generations = match written {
            Ok(()) if chunk.is_last() => snapshots::read_generations(&mut *store, Some(&chunk.snapshot)).await,
            _ => None,
        };
        receiver::handle_written(&mut self.shared, &*store, chunk, written, generations.as_ref())?;
        if has_erased {
            let_others_run().await;
        }
        Ok(())
    }
}
