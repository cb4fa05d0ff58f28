//! The ticker tells the core that time has passed.

use quoring_core::wire::{Envelope, Message, TimeoutNow};
use quoring_core::{ClusterId, Instant, LogIndex, NodeId, Term};

use super::{Core, FrontEnd};

/// Handles the deadlines up to `now`. `unlisted` is a node whose frames the link has dropped.
pub(crate) fn tick<'a>(front: &mut impl FrontEnd<'a>, now: Instant, unlisted: Option<NodeId>) {
    front.step_core(|raft| {
        if let Some(node) = unlisted {
            report_unlisted(raft, now, node);
        }
        raft.handle_timeout(now);
    });
}

/// Lets a blank core hear a node whose frames the link has dropped. The frame in their place has
/// the id of another cluster, so the core refuses it and only notes its sender.
#[cold]
fn report_unlisted(raft: &mut Core<'_>, now: Instant, node: NodeId) {
    let config = raft.config();
    let cluster = ClusterId(!config.cluster.0);
    let envelope = Envelope { cluster, bootstrap_id: 0, node, instance: 0, crc: config.crc };
    let message = Message::TimeoutNow(TimeoutNow { last: LogIndex::ZERO });
    let mut frame = [0; 24];
    if raft.status().last == LogIndex::ZERO && envelope.encode(config.id, Term::ZERO, &message, &mut frame).is_some() {
        let _ = raft.handle_message(now, &frame);
    }
}
