//! What a follower knows about its leader, and the responses that are due.

use crate::base::capabilities::Capabilities;
use crate::base::types::{EntryId, LogIndex};

/// The state of a follower in its term.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Default)]
pub(crate) struct Following {
    /// The newest pipeline of the leader. Responses contain this number.
    pub(super) pipeline: u32,
    /// Whether the leader has started a pipeline.
    pub(super) has_pipeline: bool,
    /// The last entry that is known to match the leader's log. It need not be durable yet. It never
    /// decreases while the leader is the same.
    pub(super) received: LogIndex,
    /// The last entry that was acknowledged to the leader.
    pub(super) acknowledged: LogIndex,
    /// Whether to send a response even if no new entry is durable.
    must_respond: bool,
    /// The previous entry of an append that did not match the log, until the refusal is sent.
    pub(super) mismatch: Option<EntryId>,
    /// The snapshot progress to report: its last entry, and the number of bytes received.
    pub(super) chunk_progress: Option<(LogIndex, u64)>,
    pub(super) confirm_round: u32,
    pub(super) capabilities: Option<Capabilities>,
    /// Whether this node has made the promise that the leader asks for: see `output/promise.rs`.
    has_promised: bool,
}

impl Following {
    pub(super) const fn enter_pipeline(&mut self, pipeline: u32) {
        self.pipeline = pipeline;
        self.has_pipeline = true;
    }

    /// Returns the entry to refuse, unless it has matched since.
    pub(super) fn take_mismatch(&mut self) -> Option<EntryId> {
        self.mismatch.take().filter(|prev| prev.index > self.received)
    }

    /// Makes a response due if `is_needed`, even if no new entry is durable.
    pub(super) const fn respond_if(&mut self, is_needed: bool) {
        self.must_respond |= is_needed;
    }

    /// Records a response that acknowledges the entries up to `index`.
    pub(super) const fn acknowledge(&mut self, index: LogIndex) {
        self.must_respond = false;
        self.acknowledged = index;
    }

    /// Returns whether to send a response if the entries up to `index` can be acknowledged.
    pub(super) fn is_response_due(&self, index: LogIndex) -> bool {
        index > self.acknowledged || self.must_respond
    }

    /// Returns whether there is a refusal or the progress of a snapshot to send.
    pub(super) const fn has_rare_response(&self) -> bool {
        self.mismatch.is_some() || self.chunk_progress.is_some()
    }

    /// Returns the newest read round that the leader wants to have confirmed.
    pub(crate) const fn confirm_round(&self) -> u32 {
        self.confirm_round
    }

    /// Records that this node has made the promise that the leader asks for.
    pub(crate) const fn note_promised(&mut self) {
        self.has_promised = true;
    }

    pub(crate) const fn has_promised(&self) -> bool {
        self.has_promised
    }

    /// Returns the capabilities in the leader's last request.
    pub(crate) const fn leader_capabilities(&self) -> Option<Capabilities> {
        self.capabilities
    }

    /// Returns whether the leader has this feature; `None` until it has reported its features.
    pub(crate) fn leader_has(&self, feature: Capabilities) -> Option<bool> {
        self.capabilities.map(|leader| leader.has(feature))
    }

    /// Lets the leader ask for a response at any moment, for the explorer.
    #[cfg(feature = "planted-faults")]
    pub(crate) const fn normalize(&mut self) {
        self.acknowledged = LogIndex::ZERO;
        self.must_respond = true;
    }

    pub(crate) fn assert_invariants(&self, last: LogIndex) {
        assert!(self.received <= last, "the received index is beyond the last entry");
    }
}
