//! How a follower handles messages that no correct leader sends.

use quoring_core::wire::{Append, Message, VoteRequest, VoteResponse};
use quoring_core::{Duration, LogIndex, NodeSet, Role, Term};
use quoring_tests::cluster::{CLUSTER, Cluster, Settings};
use quoring_tests::script::ScriptPlayer;
use quoring_tests::short::{append, node, send};

/// Sends a heartbeat from a node that claims to lead `term`. It names the previous entry `prev` of
/// term 1, and the commit index `commit`.
fn claim_leadership(cluster: &mut Cluster, (from, to): (u8, u8), term: u32, prev: u64, commit: u64) {
    let append = Append { commit: LogIndex(commit), ..append(prev, u32::MAX / 2, &[]) };
    send(cluster, (from, to), term, &Message::Append(append));
}

/// The rest of the follower's log may conflict with the leader's.
/// covers: L3
#[test]
fn a_follower_commits_only_entries_that_it_shares_with_its_leader() {
    let logs = ["cluster 1..3", "log 1: 1 1, term 1", "log 2: 1 1, term 1", "log 3: 1 1 1 1 1, term 1", "start"];
    let mut player = ScriptPlayer::played(&logs);
    ["elect 1 with 2", "settle 1 2"].iter().for_each(|line| drop(player.play(line)));
    let cluster = player.cluster();
    let term = cluster.nodes[&node(1)].status().expect("the node runs").term;
    claim_leadership(cluster, (1, 3), term.0, 2, 4);
    let status = cluster.nodes[&node(3)].status().expect("the node runs");
    assert_eq!((status.last, status.committed, status.leader), (LogIndex(5), LogIndex(2), Some(node(1))));
}

/// covers: E1
#[test]
fn a_second_leader_of_a_term_is_ignored() {
    let mut player = ScriptPlayer::played(&["cluster 1..3", "start", "elect 1", "settle"]);
    let cluster = player.cluster();
    let term = cluster.nodes[&node(1)].status().expect("the node runs").term;
    for (to, role) in [(3, Role::Follower), (1, Role::Leader)] {
        claim_leadership(cluster, (2, to), term.0, 1, 1);
        let status = cluster.nodes[&node(to)].status().expect("the node runs");
        assert_eq!((status.leader, status.role), (Some(node(1)), role));
        assert_eq!(cluster.nodes[&node(to)].refusals().expect("the node runs").invalid, 1);
    }
}

/// Bug: after a break, a follower did not report the committed entries that it had. Its leader
/// waited for the response to an earlier frame forever, and sent no more entries.
/// covers: L4
#[test]
fn a_follower_reports_its_committed_entries_after_a_break() {
    let mut player = ScriptPlayer::played(&["cluster 1..3", "start", "elect 1", "settle", "propose 1 x", "settle"]);
    let cluster = player.cluster();
    let status = cluster.nodes[&node(2)].status().expect("the node runs");
    assert_eq!((status.last, status.committed), (LogIndex(2), LogIndex(2)));
    cluster.time_out(node(2)).expect("it waits for its leader");
    cluster.network.frames.clear();
    claim_leadership(cluster, (1, 2), status.term.0, 2, 2);
    let response = cluster.network.frames.iter().find_map(|frame| match frame.decode(CLUSTER)?.message {
        Message::AppendResponse(response) => Some((response.matched, response.received)),
        _ => None,
    });
    assert_eq!(response, Some((LogIndex(2), LogIndex(2))));
}

/// A follower moves to a later term, so it knows no leader. The old leader may still rely on its
/// lease.
/// covers: C12
#[test]
fn a_lease_holds_after_the_voter_enters_a_later_term() {
    let settings = Settings { lease_drift: Some(0), ..Settings::new(NodeSet::first(3)) };
    let mut cluster = Cluster::with_leader(settings);
    cluster.run(Duration::from_millis(1000));
    cluster.settle(settings.voters);
    cluster.set_isolated(node(0), true);
    let (status, confirmed) = (cluster.nodes[&node(1)].status().expect("the node runs"), cluster.now);
    let term = Term(status.term.0 + 2);
    send(&mut cluster, (2, 1), term.0, &Message::VoteResponse(VoteResponse { term, granted: false }));
    assert_eq!(cluster.nodes[&node(1)].status().map(|status| (status.term, status.leader)), Some((term, None)));
    for (after, is_granted) in [(0, false), (800, false), (1100, true)] {
        cluster.now = confirmed + Duration::from_millis(after);
        cluster.clear_history();
        let request = VoteRequest { term, last: status.last, last_term: status.term };
        send(&mut cluster, (2, 1), term.0, &Message::Vote(request));
        let responses = ["vote-granted", "vote-refused"].map(|kind| cluster.count_sent(kind));
        assert_eq!(
            responses,
            [is_granted.into(), (!is_granted).into()],
            "{after} ms after the voter confirmed the leader"
        );
    }
}
