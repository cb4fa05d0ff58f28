//! Stubs for `digests.rs` and `compare.rs` without the feature `digests`.

use crate::base::types::NodeId;
use crate::raft::Raft;
use crate::report::output::Transmit;

#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Default)]
pub(crate) struct Digests {}

impl Raft<'_> {
    pub(crate) const fn reset_digests(&mut self) {}

    pub(crate) const fn tick_digests(&mut self) {}

    pub(crate) const fn has_digest_for(&self, _peer: NodeId) -> bool {
        false
    }

    pub(crate) const fn poll_digest(&mut self, _to: NodeId, _buffer: &mut [u8]) -> Option<Transmit> {
        None
    }
}
