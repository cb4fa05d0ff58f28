//! Founders: the blank boards of a new cluster. They replace no board, so they need no generation,
//! and follow the rules of `ask_all.rs` even if the first entry arrives before they have finished.
//!
//! # The rules
//! 1. A board becomes a founder when all configured nodes have responded to its own request that
//!    their logs are empty. A request from another node proves nothing: it may be delayed, or its
//!    sender may have missed the start of the cluster.
//! 2. A board that learns the bootstrap id from a node with a log is no longer a founder. The empty
//!    logs may have been those of spare boards.
//! 3. A witness sends no requests, so the leader decides for it. It is a founder if it responded to
//!    the first request of the leader, and all logs were still empty at the second request.
//!
//! # Why a founder replaces no board
//! A response echoes the nonce, so each other node was blank at some time after this board had
//! started. Suppose that the cluster had started before. Then all its boards were replaced since,
//! and none of them counts without a generation. The founder needs a response from a voter that
//! counts. That response names the generation, and the board then asks for a seat.
//!
//! # Why a new cluster can always start
//! The first leader is elected by a majority that finished recovery while there was no entry. These
//! nodes can give a seat to any board that was too late to become a founder.

use crate::raft::Raft;

impl Raft<'_> {
    /// Records that all configured nodes have responded, and that none of them has an entry.
    pub(super) fn note_empty_logs(&mut self) {
        self.state.recovering.support.is_founder = !self.has_heard_log();
    }
}
