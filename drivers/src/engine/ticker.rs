//! The ticker tells the core that time has passed.

use quoring_core::{Instant, NodeId};

use super::FrontEnd;

/// Handles the deadlines up to `now`. `unlisted` is a node whose frames the link has dropped, and
/// `has_lost_link` says whether the link has failed since the last tick.
pub(crate) fn tick<'a>(front: &mut impl FrontEnd<'a>, now: Instant, unlisted: Option<NodeId>, has_lost_link: bool) {
    front.step_core(|raft| {
        if has_lost_link {
            raft.handle_link_loss(now);
        }
        if let Some(node) = unlisted {
            raft.handle_unlisted_node(now, node);
        }
        raft.handle_timeout(now);
    });
}
