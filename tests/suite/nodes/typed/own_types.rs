//! Quoring's own ids in a typed state, its commands and its replies.

use super::*;

/// The nodes that have reported, and the last report.
#[derive(Clone, Default, PartialEq, Debug, Serialize, Deserialize)]
struct Reports {
    nodes: NodeSet,
    last: Report,
}

type Report = (NodeId, ClusterId, Term, LogIndex, EntryId);

impl TypedState for Reports {
    type Command = Report;
    type Reply = NodeSet;

    fn apply(&mut self, report: Report) -> NodeSet {
        (self.nodes, self.last) = (self.nodes.with(report.0), report);
        self.nodes
    }
}

#[test]
fn ids_survive_commands_replies_and_snapshots() {
    on_both_front_ends(|| {
        let (cluster, boards) = start::<Reports, 64>(&Reports::default());
        let report = |node| (node_id(node), ClusterId(7), Term(8), LogIndex(9), EntryId::default());
        for node in 0..32 {
            assert_eq!(boards[1].propose(&report(node)), Ok(NodeSet::first(node as u32 + 1)));
        }
        cluster.kill();
        let [board, ..] = boards.map(Board::restart);
        cluster.leader();
        assert_eq!(board.read(), Reports { nodes: NodeSet::first(32), last: report(31) });
    });
}

#[test]
fn a_node_id_above_31_is_not_decoded() {
    let decoded = [31, 32].map(|byte| postcard::from_bytes::<NodeId>(&[byte]).ok());
    assert_eq!(decoded, [Some(node_id(31)), None]);
}
