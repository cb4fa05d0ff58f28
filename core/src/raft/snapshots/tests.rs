//! Single-node tests of edge cases that a whole cluster rarely reaches.

use crate::raft::tests::{NOW, id, leader};
use crate::wire::SnapshotResponse;
use crate::{EntryId, LogIndex, Members, NodeSet, Term};

#[test]
fn only_a_response_about_the_snapshot_that_is_sent_counts() {
    let (last, members) = (EntryId { term: Term(2), index: LogIndex(1) }, Members::voters(NodeSet::first(3)));
    let snapshot = crate::Snapshot { last, length: 64, checksum: 0, bootstrap_id: core::num::NonZeroU32::MIN, members };
    for (is_sent, index, received, offset) in [(true, 1, 64, 64), (true, 1, 65, 0), (true, 2, 8, 0), (false, 1, 8, 0)] {
        let raft = leader();
        raft.handle_snapshot_saved(&snapshot);
        if is_sent {
            raft.peers[0].start_snapshot(last.index, NOW);
        }
        let response = SnapshotResponse { pipeline: raft.peers[0].pipeline, last: LogIndex(index), received };
        raft.at(NOW).handle_snapshot_response(id(1), &response);
        assert_eq!((raft.peers[0].snapshot_offset, raft.refusals.stale_response), (offset, u32::from(offset == 0)));
    }
}
