//! The calls of a recorded core. Each one records its input, and passes it on.

use quoring_ring::Kind;

use super::{
    APPLICATION_TIMEOUT, CLOCK_STOP, COMMISSION, DEGRADED, DIGEST, FIT_UNTIL, HAS_JOB, Input, LOCAL_TIMER,
    RecordedRaft, SNAPSHOT_GENERATIONS, TIME_STAMPS, TRANSFER_AT_ONCE, TYPED_STATE, UNLISTED_NODE, write,
};
use crate::wire::{FrameError, StateDigest};
use crate::{
    Capabilities, Capacity, Chunk, ChunkBatch, ChunkResult, ClientId, CloseReason, CommissionError, EntryId, Event,
    Fingerprint, Handled, Instant, LogIndex, LogState, Members, MembersError, NodeId, Raft, ReadRound, Refused,
    RequestId, RingBatch, Snapshot, StoreBatch, Timestamp, TransferError, Transmit,
};

/// The methods of [`Raft`] that change it. Their documentation is there.
#[allow(missing_docs, clippy::missing_errors_doc, clippy::must_use_candidate)]
impl<'a> RecordedRaft<'a> {
    // These have no effect on later states and messages.

    pub fn poll_event(&mut self) -> Option<Event> {
        self.raft.poll_event()
    }

    pub fn has_more(&mut self, peer: NodeId) -> bool {
        self.raft.has_more(peer)
    }

    pub fn take_changes(&mut self) -> crate::Changes {
        self.raft.take_changes()
    }

    // Messages.

    pub fn handle_message(&mut self, now: Instant, bytes: &[u8]) -> Result<Handled, FrameError> {
        self.input(Some(now), Input::Message(bytes), |raft| raft.handle_message(now, bytes))
    }

    pub fn poll_transmit(&mut self, now: Instant, peer: NodeId, buffer: &mut [u8]) -> Option<Transmit> {
        self.input(Some(now), Input::Transmit(peer), |raft| raft.poll_transmit(now, peer, buffer))
    }

    pub fn handle_unlisted_node(&mut self, now: Instant, node: NodeId) {
        self.part(UNLISTED_NODE, &(now, node), |raft| raft.handle_unlisted_node(now, node));
    }

    pub fn handle_send_failure(&mut self, peer: NodeId) {
        self.input(None, Input::SendFailure(peer), |raft| raft.handle_send_failure(peer));
    }

    pub fn retry_from_store(&mut self, now: Instant, batch: &RingBatch) {
        self.input(Some(now), Input::RetryFromStore(*batch), |raft| raft.retry_from_store(now, batch));
    }

    pub fn finish_append(
        &mut self,
        now: Instant,
        batch: &StoreBatch,
        prev_fingerprint: Fingerprint,
        last: LogIndex,
        bytes: usize,
        buffer: &mut [u8],
    ) -> Option<usize> {
        let input = Input::FinishAppend { batch: *batch, prev_fingerprint, last, bytes: bytes as u32 };
        self.input(Some(now), input, |raft| raft.finish_append(now, batch, prev_fingerprint, last, bytes, buffer))
    }

    pub fn finish_chunk(&mut self, now: Instant, batch: &ChunkBatch, buffer: &mut [u8]) -> Option<usize> {
        self.input(Some(now), Input::FinishChunk(*batch), |raft| raft.finish_chunk(now, batch, buffer))
    }

    // Timers, the store and the application.

    pub fn handle_timeout(&mut self, now: Instant) {
        self.input(Some(now), Input::Timeout, |raft| raft.handle_timeout(now));
    }

    pub fn suspect_leader(&mut self, now: Instant) {
        self.input(Some(now), Input::SuspectLeader, |raft| raft.suspect_leader(now));
    }

    pub fn commission(&mut self, now: Instant) -> Result<(), CommissionError> {
        self.part(COMMISSION, &now, |raft| raft.commission(now))
    }

    pub fn handle_clock_stop(&mut self) {
        self.part(CLOCK_STOP, &(), Raft::handle_clock_stop);
    }

    /// A recording has the rejections themselves.
    pub const fn set_admit(&mut self, admit: crate::Admit) {
        self.raft.set_admit(admit);
    }

    pub fn use_typed_state(&mut self) {
        self.part(TYPED_STATE, &(), Raft::use_typed_state);
    }

    #[doc(hidden)]
    pub fn set_local_timer(&mut self, deadline: Timestamp, end: Instant) {
        self.part(LOCAL_TIMER, &(deadline, end), |raft| raft.set_local_timer(deadline, end));
    }

    #[doc(hidden)]
    pub fn want_time_stamps(&mut self) {
        self.part(TIME_STAMPS, &(), Raft::want_time_stamps);
    }

    #[doc(hidden)]
    pub fn set_gate(&mut self, now: Instant, gate: crate::Gate) {
        self.part(super::GATE, &(now, gate), |raft| raft.set_gate(now, gate));
    }

    #[doc(hidden)]
    pub fn set_unsettled_from(&mut self, term: Option<crate::Term>) {
        self.part(super::UNSETTLED_FROM, &term, |raft| raft.set_unsettled_from(term));
    }

    pub fn set_has_job(&mut self, has_job: bool) {
        self.part(HAS_JOB, &has_job, |raft| raft.set_has_job(has_job));
    }

    pub fn set_degraded(&mut self, is_degraded: bool) {
        self.part(DEGRADED, &is_degraded, |raft| raft.set_degraded(is_degraded));
    }

    pub fn set_fit_until(&mut self, now: Instant, deadline: Instant) {
        self.part(FIT_UNTIL, &(now, deadline), |raft| raft.set_fit_until(now, deadline));
    }

    pub fn set_application_timeout(&mut self, timeout: crate::Duration) {
        self.part(APPLICATION_TIMEOUT, &timeout, |raft| raft.set_application_timeout(timeout));
    }

    pub fn handle_snapshot_started(&mut self) {
        self.part(super::SNAPSHOT_STARTED, &(), Raft::handle_snapshot_started);
    }

    pub fn handle_flushed(&mut self, now: Instant) {
        self.input(Some(now), Input::Flushed, |raft| raft.handle_flushed(now));
    }

    pub fn handle_applied(&mut self) {
        self.input(None, Input::Applied, Raft::handle_applied);
    }

    pub fn handle_capacity(&mut self, capacity: &Capacity) {
        self.input(None, Input::Capacity(*capacity), |raft| raft.handle_capacity(capacity));
    }

    pub fn provide_fingerprint(&mut self, index: LogIndex, fingerprint: Fingerprint) {
        let input = Input::ProvideFingerprint(index, fingerprint);
        self.input(None, input, |raft| raft.provide_fingerprint(index, fingerprint));
    }

    pub fn incarnation(&mut self) -> Option<u32> {
        self.input(None, Input::Incarnation, Raft::incarnation)
    }

    pub fn handle_log_state(&mut self, log: &LogState) {
        self.input(None, Input::LogState(*log), |raft| raft.handle_log_state(log));
    }

    pub fn set_timer(&mut self, timer: Option<Timestamp>) {
        self.input(None, Input::Timer(timer), |raft| raft.set_timer(timer));
    }

    pub fn halt(&mut self) {
        self.input(None, Input::Halt, Raft::halt);
    }

    pub fn handle_digest(&mut self, digest: StateDigest) {
        self.part(DIGEST, &(digest.index, digest.value), |raft| raft.handle_digest(digest));
    }

    // Snapshots.

    pub fn handle_snapshot_generations(&mut self, last: EntryId, generations: &crate::Generations) {
        write(self.recorder, SNAPSHOT_GENERATIONS, &(last, generations));
        self.raft.handle_snapshot_generations(last, generations);
    }

    pub fn handle_chunk(&mut self, now: Instant, chunk: &Chunk, stored: ChunkResult) {
        self.input(Some(now), Input::Chunk(*chunk, stored), |raft| raft.handle_chunk(now, chunk, stored));
    }

    pub fn handle_snapshot_declined(&mut self, now: Instant, applied: LogIndex) {
        let input = Input::SnapshotDeclined(applied);
        self.input(Some(now), input, |raft| raft.handle_snapshot_declined(now, applied));
    }

    pub fn handle_snapshot_saved(&mut self, snapshot: &Snapshot) {
        self.input(None, Input::SnapshotSaved(*snapshot), |raft| raft.handle_snapshot_saved(snapshot));
    }

    pub fn handle_snapshot_restored(&mut self, index: LogIndex) {
        self.input(None, Input::SnapshotRestored(index), |raft| raft.handle_snapshot_restored(index));
    }

    // Clients and operators.

    pub fn propose(&mut self, now: Instant, command: &[u8]) -> Result<EntryId, Refused> {
        self.input(Some(now), Input::Propose(command), |raft| raft.propose(now, command))
    }

    pub fn propose_all(&mut self, now: Instant, commands: &[&[u8]]) -> Result<EntryId, Refused> {
        let request = RequestId { client: ClientId::NONE, sequence: 0, session: 0 };
        self.requests(now, commands.iter().map(|command| (request, *command)));
        self.input(Some(now), Input::ProposeAll, |raft| raft.propose_all(now, commands))
    }

    pub fn propose_request(
        &mut self,
        now: Instant,
        kind: Kind,
        request: &RequestId,
        command: &[u8],
    ) -> Result<EntryId, Refused> {
        self.propose_batch(now, kind, core::iter::once((*request, command)))
    }

    pub fn propose_batch<'c>(
        &mut self,
        now: Instant,
        kind: Kind,
        requests: impl Iterator<Item = (RequestId, &'c [u8])> + Clone,
    ) -> Result<EntryId, Refused> {
        self.requests(now, requests.clone());
        self.input(Some(now), Input::ProposeBatch(kind), |raft| raft.propose_batch(now, kind, requests))
    }

    pub fn set_forward_buffer(&mut self, buffer: &'a mut [u8], pipelines: bool) {
        let input = Input::ForwardBuffer { length: buffer.len() as u32, pipelines };
        self.input(None, input, |raft| raft.set_forward_buffer(buffer, pipelines));
    }

    pub fn new_client_id(&mut self) -> ClientId {
        self.input(None, Input::NewClientId, Raft::new_client_id)
    }

    pub fn open_forwarder(&mut self, now: Instant) -> Result<ClientId, Refused> {
        self.input(Some(now), Input::OpenForwarder, |raft| raft.open_forwarder(now))
    }

    pub fn forward<'c, I>(&mut self, now: Instant, kind: Kind, requests: I) -> Result<u32, Refused>
    where
        I: Iterator<Item = (RequestId, &'c [u8])> + Clone,
    {
        self.requests(now, requests.clone());
        self.input(Some(now), Input::Forward(kind), |raft| raft.forward(now, kind, requests))
    }

    pub fn close_forwarder(&mut self, reason: CloseReason) {
        self.input(None, Input::CloseForwarder(reason), |raft| raft.close_forwarder(reason));
    }

    pub fn check_support(&mut self, now: Instant, feature: Capabilities) -> Result<(), Refused> {
        self.input(Some(now), Input::CheckSupport(feature), |raft| raft.check_support(now, feature))
    }

    pub fn begin_read(&mut self, now: Instant) -> Result<ReadRound, Refused> {
        self.input(Some(now), Input::BeginRead, |raft| raft.begin_read(now))
    }

    pub fn set_members(&mut self, now: Instant, target: &Members) -> Result<(), MembersError> {
        self.input(Some(now), Input::SetMembers(*target), |raft| raft.set_members(now, target))
    }

    pub fn transfer(&mut self, now: Instant, to: Option<NodeId>) -> Result<NodeId, TransferError> {
        self.input(Some(now), Input::Transfer(to), |raft| raft.transfer(now, to))
    }

    pub fn transfer_at_once(&mut self, now: Instant, to: Option<NodeId>) -> Result<NodeId, TransferError> {
        self.part(TRANSFER_AT_ONCE, &(now, to), |raft| raft.transfer_at_once(now, to))
    }
}
