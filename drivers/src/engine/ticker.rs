//! The ticker tells the core that time has passed.

use quoring_core::{Instant, NodeId};

use super::FrontEnd;

/// Handles the deadlines up to `now`. `unlisted` is a node whose messages the link has dropped.
pub(crate) fn tick<'a>(front: &mut impl FrontEnd<'a>, now: Instant, unlisted: Option<NodeId>) {
    front.step_core(|raft| {
        if let Some(node) = unlisted {
            raft.handle_unlisted_node(now, node);
        }
        raft.handle_timeout(now);
    });
}
