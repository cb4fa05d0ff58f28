//! The task that sends messages to one peer. It copies entries from the ring or the store.

use core::fmt;
use core::future::{pending, poll_fn};
use core::sync::atomic::Ordering;
use core::task::Poll;

use embassy_futures::yield_now;
use quoring_core::wire::CHUNK_HEADER;
use quoring_core::{ChunkBatch, Fingerprint, LogIndex, NodeId, RingBatch, StoreBatch, Term, Transmit};
use quoring_ring::{Expected, HEADER, Header};

use crate::clock::Clock;
use crate::engine::Halt;
use crate::node::Platform;
use crate::node::start::frame_limit;
use crate::shared::Shared;
use crate::shared::wake::{Doorbell, Wake};
use crate::store::{LogStore, ReadError, SnapshotError};
use crate::transport::Transport;

/// For how many rounds of the executor a commit index waits for the next entry, which would carry
/// it. The application must run first, and then its client.
pub(crate) const COMMIT_ROUNDS: u8 = 3;

/// The task that sends log entries, snapshots and other messages to one peer.
///
/// [`run`](Self::run) sends each frame with the node's transport. To send them in another way, such
/// as one datagram for several peers, write a loop of your own over [`next`](Self::next).
pub struct Replicator<'a, P: Platform> {
    shared: &'a Shared<'a, P>,
    peer: Option<(NodeId, &'a Doorbell<P::Mutex>)>,
    frame: &'a mut [u8],
}

impl<P: Platform> fmt::Debug for Replicator<'_, P> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("Replicator").field(&self.peer()).finish()
    }
}

impl<'a, P: Platform> Replicator<'a, P> {
    pub(crate) fn new(shared: &'a Shared<'a, P>, peer: Option<NodeId>, frame: &'a mut [u8]) -> Self {
        Self { shared, peer: peer.and_then(|peer| Some((peer, shared.replicator(peer)?))), frame }
    }

    /// Returns the peer that it sends to; `None` if the cluster has fewer peers than the
    /// [`Resources`](crate::Resources) have space for.
    pub fn peer(&self) -> Option<NodeId> {
        self.peer.map(|(peer, _)| peer)
    }

    /// Runs until the node halts, and returns the reason; runs forever if it has no peer. Not
    /// cancel-safe: if you drop this future, drop the whole node.
    pub fn run(self) -> impl Future<Output = Halt> {
        self.run_in::<false>()
    }

    /// Runs as a task of its own, or in the loop of all tasks, which ends when the node halts.
    #[allow(clippy::manual_async_fn)] // The future of an `async fn` would contain `self` twice.
    pub(crate) fn run_in<const IN_LOOP: bool>(mut self) -> impl Future<Output = Halt> {
        async move {
            let transport = self.shared.transport;
            loop {
                let sent = match self.next_in::<IN_LOOP>().await {
                    Ok((peer, frame)) => transport.send(peer, frame).await,
                    Err(halt) => return halt,
                };
                if sent.is_err() {
                    self.count_send_failure();
                }
            }
        }
    }

    /// Waits for the next frame, and returns it with the peer that must receive it. Waits forever
    /// if there is no peer.
    ///
    /// The frame is already [sealed](Transport::seal). It may be lost, like any frame. If it has
    /// log entries, they begin at [`ENTRIES_OFFSET`](crate::transport::ENTRIES_OFFSET).
    ///
    /// Cancel-safe. But a peer that is behind gets nothing if each call is dropped before the store
    /// has read its entries.
    ///
    /// # Errors
    /// The node has halted. Send nothing more.
    pub async fn next(&mut self) -> Result<(NodeId, &[u8]), Halt> {
        self.next_in::<false>().await
    }

    async fn next_in<const IN_LOOP: bool>(&mut self) -> Result<(NodeId, &[u8]), Halt> {
        let Some((peer, doorbell)) = self.peer else { return pending().await };
        let len = loop {
            if IN_LOOP {
                doorbell.idle.until(|| doorbell.is_set()).await;
            } else {
                let notified = doorbell.wake.until_next(|| match self.shared.halted() {
                    Some(halt) => Some(Err(halt)),
                    None => doorbell.is_set().then_some(Ok(())),
                });
                notified.await?;
            }
            let mut stored = None;
            let mut polled = self.poll(peer, doorbell, &mut stored, false);
            if let Polled::OnlyCommit = polled {
                if IN_LOOP {
                    // The loop then waits for all replicators.
                    self.shared.awaits_entry.store(true, Ordering::Relaxed);
                    yield_now().await;
                } else {
                    self.await_next_entry().await;
                }
                polled = self.poll(peer, doorbell, &mut stored, true);
            }
            let len = match (polled, &stored) {
                (Polled::Frame(len), _) => Some(len),
                (_, Some(Transmit::FromStore(batch))) => self.read_from_store(&doorbell.wake, batch).await?,
                (_, Some(Transmit::FromSnapshot(batch))) => self.read_chunk(&doorbell.wake, batch).await?,
                _ => None,
            };
            if let Some(len) = len.and_then(|len| self.shared.transport.seal(peer, self.frame, len)) {
                break len;
            }
        };
        Ok((peer, self.frame.get(..len).expected().unwrap_or_default()))
    }

    /// Lets the other tasks run until one of them has appended an entry, but only for a moment.
    fn await_next_entry(&self) -> impl Future<Output = ()> {
        let ring = &self.shared.ring;
        let (accepted, mut rounds) = (ring.accepted(), 0);
        poll_fn(move |cx| {
            // Send a new entry at once: the log writer may block the thread next.
            if rounds > 0 && (rounds == COMMIT_ROUNDS || ring.accepted() != accepted) {
                return Poll::Ready(());
            }
            rounds += 1;
            cx.waker().wake_by_ref();
            Poll::Pending
        })
    }

    /// Counts a frame that the link refused, for
    /// [`PeerStatus::send_failures`](crate::PeerStatus::send_failures). The node repeats what was
    /// lost, whether it was counted or not.
    pub fn count_send_failure(&self) {
        if let Some((peer, _)) = self.peer {
            self.shared.with(|state| state.raft.handle_send_failure(peer));
        }
    }

    /// Writes the next frame for the peer, if there is one. If its content must be read from the
    /// store, that request is put into `stored`: it is rare, and would make every result large.
    fn poll(
        &mut self,
        peer: NodeId,
        doorbell: &Doorbell<P::Mutex>,
        stored: &mut Option<Transmit>,
        sends_commit: bool,
    ) -> Polled {
        let shared = self.shared;
        // The transport may need the rest.
        let Some(frame) = self.frame.get_mut(..frame_limit::<P>(self.frame.len())).expected() else {
            return Polled::NoFrame;
        };
        let now = shared.clock.now();
        let (mut more, mut polls) = (false, true);
        let mut transmit = None;
        shared.with(|state| {
            polls = sends_commit || !state.raft.has_only_commit_pending(peer);
            if polls {
                doorbell.clear();
                transmit = state.raft.poll_transmit(now, peer, frame);
                more = state.raft.has_more(peer);
            }
        });
        if !polls {
            return Polled::OnlyCommit;
        }
        // The next round sends the rest. It also repeats this one if the future is dropped before
        // the store has read the entries.
        if more {
            doorbell.notify();
        }
        match &transmit {
            Some(Transmit::Frame(len)) => Polled::Frame(*len),
            Some(Transmit::FromRing(batch)) => self.copy_from_ring(batch).map_or(Polled::NoFrame, Polled::Frame),
            Some(Transmit::FromStore(_) | Transmit::FromSnapshot(_)) => {
                *stored = transmit;
                Polled::NoFrame
            }
            None => Polled::NoFrame,
        }
    }

    /// Copies a batch of entries from the ring into the frame, and returns the length of the frame.
    /// Returns `None` if the entries have left the ring, or if this node no longer leads in the
    /// term of the batch.
    fn copy_from_ring(&mut self, batch: &RingBatch) -> Option<usize> {
        let (shared, reader) = (self.shared, self.shared.ring);
        let records = self.frame.get_mut(batch.offset..batch.len).expected()?;
        if reader.copy_span(batch.start, records).is_err() {
            let now = shared.clock.now();
            shared.step(|state| state.raft.retry_from_store(now, batch));
            return None;
        }
        // After the copy (ring rule 5): if this node no longer leads, the entries may have been
        // replaced during the copy. The copy takes no lock, so a change of leader never waits.
        (reader.leading() == batch.term.0).then_some(batch.len)
    }

    /// Reads a batch of entries from the store into the frame, and returns the length of the frame.
    async fn read_from_store(&mut self, wake: &Wake<P::Mutex>, batch: &StoreBatch) -> Result<Option<usize>, Halt> {
        let shared = self.shared;
        let read = self.read_records(wake, batch).await;
        let now = shared.clock.now();
        match read {
            Ok(ReadBatch { prev_fingerprint, last, bytes }) => {
                Ok(shared.step(|state| state.raft.finish_append(now, batch, prev_fingerprint, last, bytes, self.frame)))
            }
            // A new leader may have replaced the entries while this task waited for the store.
            Err(LookupError::Missing(_)) if shared.ring.leading() != batch.term.0 => Ok(None),
            // The entry was purged. The core sends a snapshot instead.
            Err(LookupError::Missing(index)) if shared.is_purged(index) => Ok(None),
            Err(LookupError::Missing(index) | LookupError::Failed(index)) => Err(shared.halt(Halt::Read(index))),
        }
    }

    /// Reads a chunk of the snapshot into the frame, and returns the length of the frame.
    async fn read_chunk(&mut self, wake: &Wake<P::Mutex>, batch: &ChunkBatch) -> Result<Option<usize>, Halt> {
        let (shared, snapshot) = (self.shared, &batch.snapshot);
        let bytes = self.frame.get_mut(CHUNK_HEADER..CHUNK_HEADER + batch.len).expected().unwrap_or_default();
        let read = shared.use_store(wake).await.read_snapshot(snapshot, batch.offset, bytes).await;
        match read {
            Ok(len) if len == batch.len => {
                let now = shared.clock.now();
                Ok(shared.step(|state| state.raft.finish_chunk(now, batch, self.frame)))
            }
            Err(SnapshotError::Superseded) if shared.ring.leading() != batch.term.0 => Ok(None),
            // A newer snapshot has replaced it. The core sends that one.
            Err(SnapshotError::Superseded) if shared.with(|state| state.raft.snapshot() != Some(snapshot)) => Ok(None),
            _ => Err(shared.halt(Halt::Snapshot)),
        }
    }

    async fn read_records(&mut self, wake: &Wake<P::Mutex>, batch: &StoreBatch) -> Result<ReadBatch, LookupError> {
        // All entries of a frame under one lock. With one lock for each, a peer that is behind
        // would receive entries more slowly than the leader appends new ones, and never catch up.
        let records = self.frame.get_mut(batch.offset..batch.offset + batch.limit).expected().unwrap_or_default();
        read_batch(&mut *self.shared.use_store(wake).await, batch, records).await
    }
}

/// The result of asking the core for a frame.
#[derive(Clone, Copy)]
enum Polled {
    /// The frame is complete and has this length.
    Frame(usize),
    /// There is only a commit index to send, and it was told to wait.
    OnlyCommit,
    NoFrame,
}

/// Reads the entries of a batch that are in the store and fit into `records`.
async fn read_batch<S: LogStore>(
    store: &mut S,
    batch: &StoreBatch,
    records: &mut [u8],
) -> Result<ReadBatch, LookupError> {
    let prev = batch.first.previous();
    let prev_fingerprint = match batch.prev_fingerprint {
        Some(fingerprint) => fingerprint,
        None => read_fingerprint(store, prev).await?,
    };
    let mut read = ReadBatch { prev_fingerprint, last: prev, bytes: 0 };
    while read.last < batch.last {
        let index = read.last.next();
        let rest = records.get_mut(read.bytes..).expected().unwrap_or_default();
        if rest.len() < HEADER && read.bytes > 0 {
            break;
        }
        match store.read(index, rest).await {
            Ok(size) => (read.last, read.bytes) = (index, read.bytes + size),
            // The rest goes in a later frame.
            Err(ReadError::TooSmall(_)) => break,
            // The entries from here on are not durable yet. They are in the ring.
            Err(ReadError::Missing) if read.last >= batch.first => break,
            Err(ReadError::Missing) => return Err(LookupError::Missing(index)),
            // Not `break`: a failed read must not look like the end of the log.
            Err(ReadError::Store(_)) => return Err(LookupError::Failed(index)),
        }
    }
    Ok(read)
}

/// The reason why an entry was not read.
pub(super) enum LookupError {
    /// The store does not hold this entry. That is correct if it was replaced or purged.
    Missing(LogIndex),
    /// The store holds this entry but cannot read it. The medium has failed.
    Failed(LogIndex),
}

/// The result of reading a batch.
struct ReadBatch {
    prev_fingerprint: Fingerprint,
    last: LogIndex,
    bytes: usize,
}

impl<P: Platform> Shared<'_, P> {
    /// Returns whether the entry was purged from the log.
    pub(super) fn is_purged(&self, index: LogIndex) -> bool {
        self.with(|state| index <= state.raft.log_start())
    }
}

/// Reads the term and the checksum of an entry in the store.
pub(super) async fn read_fingerprint<S: LogStore>(store: &mut S, index: LogIndex) -> Result<Fingerprint, LookupError> {
    let mut header = [0; HEADER];
    match store.read(index, &mut header).await {
        Ok(_) | Err(ReadError::TooSmall(_)) => {}
        Err(ReadError::Missing) => return Err(LookupError::Missing(index)),
        Err(ReadError::Store(_)) => return Err(LookupError::Failed(index)),
    }
    let header = Header::decode(&header).ok();
    let header = header.filter(|header| header.is_entry_of(index.0));
    let fingerprint = header.map(|header| Fingerprint { term: Term(header.term), checksum: header.checksum });
    fingerprint.ok_or(LookupError::Failed(index))
}
