//! The task that sends messages to one peer. It copies entries from the ring or the store.

use core::fmt;
use core::future::pending;

use quoring_core::{ChunkBatch, NodeId, StoreBatch, Transmit};
use quoring_ports::{LogStore, Transport};
use quoring_ring::Expected;

use super::schedule::{OwnWaker, Schedule, until};
use crate::asynchronous::Platform;
use crate::asynchronous::shared::Shared;
use crate::asynchronous::shared::wake::{Doorbell, Wake};
use crate::asynchronous::start::message_limit;
use crate::engine::replicator::{self, BatchReader, LoneCommit, ReplicatorNeed};
use crate::engine::{Halt, Halted};

/// The task that sends log entries, snapshots and other messages to one peer.
///
/// [`run`](Self::run) sends each message with the node's transport. To send them in another way,
/// such as one datagram for several peers, write a loop of your own over [`next`](Self::next).
pub struct Replicator<'a, P: Platform> {
    shared: &'a Shared<'a, P>,
    peer: Option<(NodeId, &'a Doorbell<P::Mutex>)>,
    buffer: &'a mut [u8],
}

impl<P: Platform> fmt::Debug for Replicator<'_, P> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("Replicator").field(&self.peer()).finish()
    }
}

impl<'a, P: Platform> Replicator<'a, P> {
    pub(crate) fn new(shared: &'a Shared<'a, P>, peer: Option<NodeId>, buffer: &'a mut [u8]) -> Self {
        Self { shared, peer: peer.and_then(|peer| Some((peer, shared.replicator(peer)?))), buffer }
    }

    /// Returns the peer that it sends to; `None` if the cluster has fewer peers than the
    /// [`Resources`](crate::Resources) have space for.
    pub fn peer(&self) -> Option<NodeId> {
        self.peer.map(|(peer, _)| peer)
    }

    /// Runs until the node halts, and returns the reason; runs forever if it has no peer. Not
    /// cancel-safe: if you drop this future, drop the whole node.
    pub fn run(self) -> impl Future<Output = Halt> {
        self.run_in::<OwnWaker>()
    }

    #[allow(clippy::manual_async_fn)] // The future of an `async fn` would contain `self` twice.
    pub(super) fn run_in<S: Schedule>(mut self) -> impl Future<Output = Halt> {
        async move {
            let transport = self.shared.transport;
            loop {
                let sent = match self.next_in::<S>().await {
                    Ok((peer, message)) => transport.send(peer, message).await,
                    Err(halt) => return halt,
                };
                if sent.is_err() {
                    self.count_send_failure();
                }
            }
        }
    }

    /// Waits for the next message, and returns it with the peer that must receive it. Waits forever
    /// if there is no peer.
    ///
    /// The message is already [sealed](Transport::seal). It may be lost, like any message. If it
    /// has log entries, they start at [`ENTRIES_OFFSET`](crate::transport::ENTRIES_OFFSET).
    ///
    /// Cancel-safe. But a peer that is behind gets nothing if each call is dropped before the store
    /// has read its entries.
    ///
    /// # Errors
    /// The node has halted. Send nothing more.
    pub async fn next(&mut self) -> Result<(NodeId, &[u8]), Halt> {
        self.next_in::<OwnWaker>().await
    }

    async fn next_in<S: Schedule>(&mut self) -> Result<(NodeId, &[u8]), Halt> {
        let Some((peer, doorbell)) = self.peer else { return pending().await };
        let shared = self.shared;
        let mut lone_commit = LoneCommit::Hold;
        loop {
            until::<S>(&doorbell.task, move || doorbell.flag.is_raised() || shared.is_halted()).await;
            shared.check_halted()?;
            let mut transmit = None;
            let len = match self.poll(peer, doorbell, lone_commit, &mut transmit) {
                ReplicatorNeed::Nothing => None,
                ReplicatorNeed::Pause => {
                    S::await_next_entry(shared).await;
                    lone_commit = LoneCommit::Send;
                    continue;
                }
                ReplicatorNeed::Send(len) => Some(len),
                // The next round returns the reason for a halt.
                ReplicatorNeed::Entries(batch) => self.read_entries(&doorbell.task.wake, batch).await.unwrap_or(None),
                ReplicatorNeed::Chunk(batch) => self.read_chunk(&doorbell.task.wake, batch).await.unwrap_or(None),
            };
            if let Some(len) = len.and_then(|len| shared.transport.seal(peer, self.buffer, len)) {
                return Ok((peer, self.buffer.get(..len).expected().unwrap_or_default()));
            }
            lone_commit = LoneCommit::Hold;
        }
    }

    /// Counts a message that the link refused, for
    /// [`PeerStatus::send_failures`](crate::status::PeerStatus::send_failures). The node repeats
    /// what was lost, whether it was counted or not.
    pub fn count_send_failure(&self) {
        if let Some((peer, _)) = self.peer {
            self.shared.with(|state| state.raft.handle_send_failure(peer));
        }
    }

    /// Asks the engine for the next message. The doorbell stays on if there is more.
    #[inline(always)]
    fn poll<'t>(
        &mut self,
        peer: NodeId,
        doorbell: &Doorbell<P::Mutex>,
        lone_commit: LoneCommit,
        transmit: &'t mut Option<Transmit>,
    ) -> ReplicatorNeed<'t> {
        // The transport may need the rest.
        let limit = message_limit::<P>(self.buffer.len());
        let buffer = self.buffer.get_mut(..limit).expected().unwrap_or_default();
        doorbell.flag.lower();
        let (need, has_more) = replicator::poll(&mut self.shared, peer, buffer, lone_commit, transmit);
        if has_more {
            doorbell.flag.raise();
        }
        need
    }

    async fn read_entries(&mut self, wake: &Wake<P::Mutex>, batch: &StoreBatch) -> Result<Option<usize>, Halted> {
        let mut reader = BatchReader::new(batch, self.buffer);
        {
            let mut store = self.shared.use_store(wake).await;
            while let Some((index, space)) = reader.next_read() {
                let read = store.read(index, space).await;
                reader.handle_read(read);
            }
        }
        reader.finish(&mut self.shared)
    }

    async fn read_chunk(&mut self, wake: &Wake<P::Mutex>, batch: &ChunkBatch) -> Result<Option<usize>, Halted> {
        let space = replicator::chunk_space(batch, self.buffer);
        let read = self.shared.use_store(wake).await.read_snapshot(&batch.snapshot, batch.offset, space).await;
        replicator::finish_chunk(&mut self.shared, batch, read, self.buffer)
    }
}
