//! Progress of a slow follower: a leader must not abandon one snapshot transfer after another while
//! they advance. Under load, the follower would never catch up.

use std::collections::HashMap;

use quoring_core::wire::{Frame, InstallSnapshot, Message};
use quoring_core::{LogIndex, NodeId, Term};

use super::CheckResult;
use crate::sim::node::ELECTION_TIMEOUT;

/// A leader may have begun to save the next snapshot before a transfer, but not repeatedly.
const MAX_ABANDONED: u32 = 2;

/// The newest transfer to each node in each term.
#[derive(Default)]
pub(crate) struct CatchUpChecker(HashMap<(NodeId, Term), Transfer>);

#[derive(Clone, Copy, Default)]
struct Transfer {
    last: LogIndex,
    offset: u64,
    pipeline: u32,
    /// When the leader last advanced to a later chunk; `None` before that, and after the last one.
    advanced_at: Option<u64>,
    /// The number of consecutive earlier transfers that the leader abandoned while they advanced.
    abandoned: u32,
}

impl CatchUpChecker {
    /// A node starts, and has lost the part of a snapshot that it had.
    pub(super) fn on_start(&mut self, node: NodeId) {
        for (_, transfer) in self.0.iter_mut().filter(|((to, _), _)| *to == node) {
            *transfer = Transfer { last: transfer.last, ..Transfer::default() };
        }
    }

    /// Returns the last entry of the snapshot that this term's leader has last sent to a node.
    pub(crate) fn snapshot_for(&self, node: NodeId, term: Term) -> Option<LogIndex> {
        self.0.get(&(node, term)).map(|transfer| transfer.last)
    }

    pub(super) fn check_message(&mut self, decoded: &Frame<'_>, now: u64) -> CheckResult {
        let Message::InstallSnapshot(InstallSnapshot { snapshot, offset, data, pipeline }) = decoded.message else {
            return Ok(());
        };
        let transfer = self.0.entry((decoded.to, decoded.term)).or_default();
        let last = snapshot.last.index;
        if transfer.pipeline != pipeline {
            // After a recovery request, even a late one, the leader probes the log again first.
            let is_replaced = transfer.last != last && pipeline == transfer.pipeline.wrapping_add(1);
            let has_advanced = transfer.advanced_at.is_some_and(|at| now - at < ELECTION_TIMEOUT.0);
            let abandoned = if is_replaced && has_advanced { transfer.abandoned + 1 } else { 0 };
            *transfer = Transfer { last, offset, pipeline, advanced_at: None, abandoned };
        } else if transfer.offset != offset {
            let is_last_chunk = offset + data.len() as u64 == snapshot.length;
            transfer.advanced_at = (transfer.offset < offset && !is_last_chunk).then_some(now);
            transfer.offset = offset;
        }
        let (count, to) = (transfer.abandoned, decoded.to);
        require!(count <= MAX_ABANDONED, "gave up {count} snapshots in a row while node {to} was taking them")
    }
}
