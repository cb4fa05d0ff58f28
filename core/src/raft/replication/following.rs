//! The state of a follower in its term. `follower.rs` writes it.

use crate::base::capabilities::Capabilities;
use crate::base::types::{EntryId, LogIndex};

/// The state of a follower in its term.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Default)]
pub(crate) struct Following {
    pipeline: u32,
    has_pipeline: bool,
    matched: LogIndex,
    /// The last entry that was acknowledged to the leader.
    acknowledged: LogIndex,
    /// Whether to send a response even if no new entry is durable.
    must_respond: bool,
    /// The previous entry of an append that did not match the log, until the refusal is sent.
    mismatch: Option<EntryId>,
    /// The snapshot progress to report: its last entry, and the number of bytes received.
    chunk_progress: Option<(LogIndex, u64)>,
    confirm_round: u32,
    capabilities: Option<Capabilities>,
}

impl Following {
    pub(crate) const fn enter_pipeline(&mut self, pipeline: u32) {
        (self.pipeline, self.has_pipeline) = (pipeline, true);
    }

    /// Records that the log matches the leader's up to `index`.
    pub(crate) const fn match_up_to(&mut self, index: LogIndex) {
        self.matched = index;
    }

    /// Records that the log lacks this entry of the leader.
    pub(crate) const fn refuse(&mut self, prev: EntryId) {
        self.mismatch = Some(prev);
    }

    /// Returns the entry to refuse, unless it has matched since.
    pub(crate) fn take_mismatch(&mut self) -> Option<EntryId> {
        self.mismatch.take().filter(|prev| prev.index > self.matched)
    }

    /// Records how many bytes of the snapshot up to `last` have been received.
    pub(crate) const fn receive_chunk(&mut self, last: LogIndex, received: u64) {
        self.chunk_progress = Some((last, received));
    }

    pub(crate) const fn take_chunk_progress(&mut self) -> Option<(LogIndex, u64)> {
        self.chunk_progress.take()
    }

    /// Makes a response due if `is_needed`, even if no new entry is durable.
    pub(crate) const fn respond_if(&mut self, is_needed: bool) {
        self.must_respond |= is_needed;
    }

    /// Records a response that acknowledges the entries up to `index`.
    pub(crate) const fn acknowledge(&mut self, index: LogIndex) {
        (self.must_respond, self.acknowledged) = (false, index);
    }

    /// Records the leader's request to confirm a read round.
    pub(crate) const fn confirm(&mut self, round: u32, capabilities: Capabilities) {
        (self.confirm_round, self.capabilities) = (round, Some(capabilities));
    }

    /// Returns whether the leader has started a pipeline.
    pub(crate) const fn has_pipeline(&self) -> bool {
        self.has_pipeline
    }

    /// Returns the newest pipeline of the leader. Responses contain this number.
    pub(crate) const fn pipeline(&self) -> u32 {
        self.pipeline
    }

    /// Returns the last entry that is known to match the leader's log. It never decreases while the
    /// leader is the same.
    pub(crate) const fn matched(&self) -> LogIndex {
        self.matched
    }

    /// Returns whether to send a response if the entries up to `index` can be acknowledged.
    pub(crate) fn is_response_due(&self, index: LogIndex) -> bool {
        index > self.acknowledged || self.must_respond
    }

    /// Returns whether there is a refusal or the progress of a snapshot to send.
    pub(crate) const fn has_rare_response(&self) -> bool {
        self.mismatch.is_some() || self.chunk_progress.is_some()
    }

    /// Returns the newest read round that the leader wants to have confirmed.
    pub(crate) const fn confirm_round(&self) -> u32 {
        self.confirm_round
    }

    /// Returns whether the leader has said that it lacks this feature.
    pub(crate) fn leader_lacks(&self, feature: Capabilities) -> bool {
        self.capabilities.is_some_and(|leader| !leader.has(feature))
    }
}
