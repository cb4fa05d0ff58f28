//! The task that receives frames and passes them to the core.

use core::fmt;
use core::future::poll_fn;
use core::sync::atomic::{AtomicBool, Ordering};
use core::task::Poll;

use embassy_futures::select::{Either, select};
use embassy_futures::yield_now;
use quoring_core::{Chunk, ChunkResult, Handled, LogIndex};
use quoring_ring::Expected;

use super::replicator::{LookupError, read_fingerprint};
use crate::clock::Clock;
use crate::engine::Halt;
use crate::node::Platform;
use crate::shared::Shared;
use crate::store::{LogStore, SnapshotError};
use crate::transport::Transport;

/// How many frames are handled in a row before the other tasks run. Their entries then need only
/// one write and one response.
const MAX_BURST: u32 = 16;

/// The task that receives frames. It also writes the leader's snapshots to the store.
pub struct Receiver<'a, P: Platform> {
    shared: &'a Shared<'a, P>,
    buffer: &'a mut [u8],
}

impl<P: Platform> fmt::Debug for Receiver<'_, P> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Receiver")
    }
}

impl<'a, P: Platform> Receiver<'a, P> {
    pub(crate) const fn new(shared: &'a Shared<'a, P>, buffer: &'a mut [u8]) -> Self {
        Self { shared, buffer }
    }

    pub(crate) const fn shared(&self) -> &'a Shared<'a, P> {
        self.shared
    }

    /// Runs until the node halts, and returns the reason. Not cancel-safe: a write to the store may
    /// be unfinished. If you drop this future, drop the whole node.
    pub fn run(self) -> impl Future<Output = Halt> {
        self.run_in::<false>()
    }

    /// Runs as a task of its own, or in the loop of all tasks, which ends when the node halts.
    pub(crate) async fn run_in<const IN_LOOP: bool>(self) -> Halt {
        let shared = self.shared;
        let (mut burst, mut latest) = (0, shared.clock.now());
        loop {
            // Set if there was no frame to receive at once. Atomic, because some executors move
            // tasks between threads.
            let waited = AtomicBool::new(false);
            let halted = poll_fn(|cx| {
                waited.store(true, Ordering::Relaxed);
                if IN_LOOP { Poll::Pending } else { shared.wakers.receiver.poll_next(cx, || shared.halted()) }
            });
            let received = match select(shared.transport.receive(self.buffer), halted).await {
                Either::First(received) => received,
                Either::Second(halt) => return halt,
            };
            let Ok(len) = received else {
                // A link that always fails at once must not starve the other tasks.
                let pause = shared.with(|state| state.raft.config().heartbeat_interval);
                shared.clock.sleep_until(shared.clock.now() + pause).await;
                continue;
            };
            burst = if waited.load(Ordering::Relaxed) { 0 } else { burst + 1 };
            if burst == MAX_BURST {
                // Nor must a link that always has another frame.
                burst = 0;
                yield_now().await;
            }
            let frame = self.buffer.get(..len).unwrap_or_default();
            // Ends after a while: with each lookup the core gets past one entry of the frame.
            loop {
                let now = shared.checked_now(&mut latest);
                match shared.step(|state| state.raft.handle_message(now, frame)) {
                    // The core counts invalid frames. They are as good as lost.
                    Ok(Handled::Done) | Err(_) => break,
                    Ok(Handled::NeedsFingerprint(index)) => {
                        if let Err(halt) = look_up_fingerprint(shared, index).await {
                            return halt;
                        }
                    }
                    Ok(Handled::Chunk(chunk)) => match store_chunk(shared, &chunk, frame).await {
                        Ok(()) => break,
                        Err(halt) => return halt,
                    },
                    Ok(Handled::CommittedConflict(index)) => return shared.halt(Halt::CommittedConflict(index)),
                    Ok(Handled::DuplicateId) => return shared.halt(Halt::DuplicateId),
                }
            }
        }
    }
}

/// Reads an entry that the core must compare with a frame.
async fn look_up_fingerprint<P: Platform>(shared: &Shared<'_, P>, index: LogIndex) -> Result<(), Halt> {
    let fingerprint = read_fingerprint(&mut *shared.use_store(&shared.wakers.receiver).await, index).await;
    match fingerprint {
        Ok(fingerprint) => shared.with(|state| state.raft.provide_fingerprint(index, fingerprint)),
        // The entry was purged meanwhile, and the core does not need it any more.
        Err(LookupError::Missing(_)) if shared.is_purged(index) => {}
        Err(_) => return Err(shared.halt(Halt::Read(index))),
    }
    Ok(())
}

/// Writes a chunk of the leader's snapshot from the frame to the store.
async fn store_chunk<P: Platform>(shared: &Shared<'_, P>, chunk: &Chunk, frame: &[u8]) -> Result<(), Halt> {
    let bytes = frame.get(chunk.at..chunk.at + chunk.len).expected().unwrap_or_default();
    let fits = chunk.snapshot.length <= shared.snapshot_limit;
    let stored = {
        let mut store = shared.use_store(&shared.wakers.receiver).await;
        shared.check_halted()?;
        let written = if fits { write_chunk(&mut *store, chunk, bytes).await } else { Err(SnapshotError::TooLarge) };
        let generations = match written {
            Ok(()) if chunk.is_last() => {
                let read = crate::generations::read(&mut *store, Some(&chunk.snapshot)).await;
                Some(read.ok_or_else(|| shared.halt(Halt::Snapshot))?)
            }
            _ => None,
        };
        let stored = match written {
            Ok(()) => ChunkResult::Stored,
            Err(SnapshotError::TooLarge) => ChunkResult::TooLarge,
            Err(SnapshotError::Superseded | SnapshotError::Mismatch) => ChunkResult::Discarded,
            Err(SnapshotError::Store(error)) => {
                return Err(shared.halt(Halt::Snapshot.or_defect(P::Store::defect(&error))));
            }
        };
        // Before the store is released: the application may be saving a snapshot of its own, which
        // must not replace this one.
        let now = shared.clock.now();
        shared.step(|state| {
            if let Some(generations) = &generations {
                state.raft.handle_snapshot_generations(chunk.snapshot.last, generations);
            }
            state.raft.handle_chunk(now, chunk, stored);
        });
        stored
    };
    if stored == ChunkResult::Stored && chunk.is_last() {
        shared.handle_durable_snapshot();
    }
    Ok(())
}

async fn write_chunk<S: LogStore>(store: &mut S, chunk: &Chunk, bytes: &[u8]) -> Result<(), SnapshotError<S::Error>> {
    let (snapshot, last) = (&chunk.snapshot, chunk.snapshot.last);
    if chunk.offset == 0 {
        store.begin_snapshot(last).await.map_err(SnapshotError::Store)?;
    }
    store.write_snapshot(last, chunk.offset, bytes).await?;
    if chunk.is_last() { store.finish_snapshot(snapshot).await } else { Ok(()) }
}
