//! Two nodes with logs and a witness, node 2: the loss of any one of the three.

use quoring_core::wire::{Message, WitnessRequest};
use quoring_core::{Event, MembersError, Wait, Witness};
use quoring_tests::disk::Disk;
use quoring_tests::{Cluster, Settings, THREE, members, ms, node};

use crate::elections::candidacy;
use crate::wire::with_byte;

/// Returns a cluster whose witness has voted for node 1, which has then handed over to node 0.
/// Plays a script on it.
fn pair(script: &str) -> Cluster {
    pair_with(THREE, script)
}

fn pair_with(settings: Settings, script: &str) -> Cluster {
    let mut cluster = Cluster::started(Settings { witness: Some(2), ..settings });
    cluster.play("elect 1; run 5000; transfer 1 to 0; run 5000");
    assert!(has_voted(&cluster) && cluster.leader() == Some(0), "{:#?}", cluster.lines);
    cluster.clear_history();
    cluster.play(script);
    cluster
}

fn has_voted(cluster: &Cluster) -> bool {
    cluster.witness.as_ref().and_then(Witness::vote).is_some()
}

/// Returns how often a leader has begun to rely on the witness.
fn relies(cluster: &Cluster) -> usize {
    cluster.events.iter().filter(|event| matches!(event, Event::ReliesOnWitness { .. })).count()
}

fn assert_no_leader(cluster: &mut Cluster) {
    cluster.run(20_000);
    assert_eq!(cluster.leader(), None);
}

#[test]
fn a_pair_survives_the_loss_of_any_one_node() {
    let mut cluster = pair("");
    for round in 0..30 {
        let leader = cluster.leader().expect("a leader");
        let lost = [leader, 1 - leader, 2][round % 3];
        let (fail, repair) = if lost == 2 { ("cut", "heal") } else { ("crash", "start") };
        cluster.clear_history();
        cluster.play(&format!("work; {fail} {lost}; run 4000; work; {repair} {lost}; run 4000; work"));
        assert_eq!(relies(&cluster), usize::from(lost != 2), "{:#?}", cluster.lines);
    }
}

/// A read and a write that begin with the failure wait for little more than half an election
/// timeout.
#[test]
fn a_leader_goes_on_soon_after_the_other_node_fails() {
    let cluster = pair("crash 1; propose 0 x; read 0; run 800");
    assert_eq!((cluster[0].status().applied, cluster.clients.completed), (cluster[0].status().last, 1));
}

/// The leader commits an entry with the vote of the witness and fails. The other node returns
/// without that entry.
#[test]
fn a_node_without_the_newest_entries_cannot_lead() {
    let mut cluster = pair("crash 1; run 2000; work; crash 0; start 1");
    assert_no_leader(&mut cluster);
    cluster.play("start 0; run 10000; work");
}

/// The leader fails before it receives the vote. The other node has all entries, but the witness
/// cannot know that. Only the return of the leader with its log helps.
#[test]
fn a_witness_that_voted_in_vain_keeps_the_other_node_from_leading() {
    let mut cluster = pair("");
    cluster.run_losing(800, |message| {
        message.to == 1 || message.is("vote-granted") || message.to_string().contains("voted for 0")
    });
    assert_eq!((relies(&cluster), cluster[0].disk.log.last()), (0, cluster[1].disk.log.last()));
    cluster.play("crash 0");
    assert_no_leader(&mut cluster);
    let witness = cluster.witness.clone();
    cluster.replace_witness(2);
    assert_no_leader(&mut cluster);
    cluster.witness = witness;
    let log = cluster.replace(0, Disk::default());
    assert_no_leader(&mut cluster);
    cluster.replace(0, log);
    cluster.play("run 10000; work");
}

#[test]
fn a_replaced_witness_votes_after_both_nodes_have_confirmed_a_leader() {
    let mut cluster = pair("crash 1");
    cluster.replace_witness(2);
    assert_no_leader(&mut cluster);
    assert!(!has_voted(&cluster));
    cluster.play("start 1; run 10000");
    assert!(has_voted(&cluster));
    cluster.play(&format!("crash {}; run 5000; work", cluster.leader().expect("a leader")));
}

/// The node that was away may be replaced. The one that has the newest entries may not: its entries
/// exist nowhere else, and the cluster stops instead of losing them silently.
#[test]
fn a_node_that_was_away_can_be_replaced() {
    pair("crash 1; run 2000; work; crash 0; erase-disk 1; start; run 20000; work");
    assert_no_leader(&mut pair("crash 1; run 2000; work; crash 0; erase-disk 0; start"));
}

#[test]
fn a_single_node_gets_another_one_and_a_witness_and_loses_them_again() {
    let mut cluster = Cluster::started(Settings { witness: Some(2), ..Settings::of(1, 2) });
    cluster.run(10_000);
    assert_eq!(cluster.ask_for(members(&[0, 2], &[])), Err(MembersError::NoVoters));
    for voters in [&[0, 1, 2][..], &[0, 1], &[0, 1, 2], &[0]] {
        assert_eq!(cluster.ask_for(members(voters, &[])), Ok(()), "{voters:?}");
        cluster.run(10_000);
        assert_eq!(cluster.oracle.members(), members(voters, &[]), "{:#?}", cluster.lines);
        if let Some(leader) = cluster.leader().filter(|_| voters.len() == 3) {
            cluster.play(&format!("crash {0}; run 5000; work; start {0}; run 5000", 1 - leader));
        }
    }
}

/// The vote of the witness acknowledges what the leader has stored, so it counts together with the
/// leader only.
///
/// Bug: the acknowledgment of the other node and the vote committed an entry that the leader had
/// not stored yet. After a power cut, the witness voted for the leader without the entry.
#[test]
fn the_witness_does_not_acknowledge_what_the_leader_has_not_stored() {
    let cluster = pair("cut 1; run 700; heal; hold disk 0; propose 0 x; timeout 0; settle");
    let (leader, follower) = (cluster[0].status(), cluster[1].status());
    assert_eq!((relies(&cluster), follower.durable), (1, leader.last));
    assert_eq!([leader.durable, leader.committed], [leader.last.previous(); 2]);
}

/// The other node recovers, and its link to the witness is cut.
///
/// Bug: it refused its vote, and this counted as a response. So the candidate did not ask the
/// witness.
#[test]
fn the_witness_votes_if_the_other_node_recovers() {
    assert_eq!(pair("crash 0; cut 1>2; replace 1; run 2000; start 0; run 10000; work").leader(), Some(0));
}

/// The witness may have voted again since it responded to an earlier start of the node.
#[test]
fn an_earlier_response_of_the_witness_does_not_count() {
    let mut cluster = pair("crash 0 1; erase-disk 1");
    let responses = [true, false].map(|is_earlier| {
        let mut response = Vec::new();
        cluster.play("restart 1");
        cluster.run_losing(3000, |message| message.is("2>1").then(|| response.clone_from(&message.bytes)).is_some());
        (response, is_earlier)
    });
    for (response, is_earlier) in responses {
        assert!(!response.is_empty());
        cluster.receive(1, &response);
        assert_eq!(cluster[1].status().unanswered.contains(node(2)), is_earlier, "{:?}", cluster.events);
    }
}

/// The other node is back, but the leader has not renewed its term yet.
#[test]
fn a_leader_tolerates_no_failure_while_it_has_the_vote_of_the_witness() {
    let mut cluster = pair("run 700 losing *>1; run 300 losing timeout-now");
    let state =
        |cluster: &mut Cluster, id| cluster.call(id, |raft, now| (raft.waits_for(now), raft.tolerates_failure(now)));
    assert_eq!(state(&mut cluster, 0), (Some(Wait::Witness { witness: node(2) }), false));
    cluster.run(3000);
    assert_eq!(state(&mut cluster, 0), (None, true));
}

/// The store of the other node hangs, while its network works.
///
/// Bug: the leader asked the witness only if the other node was silent. It committed nothing for
/// eight election timeouts.
#[test]
fn the_witness_replaces_a_node_whose_store_hangs() {
    let mut cluster = pair("hold disk 1");
    for _ in 0..10 {
        // No renewal is tried, which the other node could not complete.
        cluster.play("propose 0 x; run 800");
        assert_eq!(cluster[0].status().committed, cluster[0].status().last);
    }
    cluster.play("release disk 1; run 2000; work; crash 0; run 3000");
    assert_eq!(cluster.leader(), Some(1));
}

/// The leader hears nobody, but its messages arrive.
///
/// Bug: it asked the witness, which then voted for no other node.
#[test]
fn a_leader_whose_receiver_fails_does_not_stop_the_cluster() {
    assert_eq!(pair("cut *>0; run 5000; work").leader(), Some(1));
}

/// Late requests of its own candidate, and requests to adopt it, must not take its vote back.
#[test]
fn the_vote_of_a_witness_never_goes_back() {
    /// The nonce of a leader whose log has the present generation of the witness.
    const FIRST_GENERATION: u32 = 0x0100_001C;
    let mut cluster = pair("");
    let vote = cluster.witness.as_ref().and_then(Witness::vote).expect("it has voted");
    for (term, response) in [(vote.term.0 - 1, "vote-refused"), (vote.term.0, "vote-granted")] {
        cluster.forge((1, 2), term, &Message::Vote(candidacy(term, 0)));
        assert_eq!(cluster.messages("2>1 last")[0].kind, response);
    }
    let mut request = WitnessRequest { nonce: FIRST_GENERATION, bootstrap_id: vote.bootstrap_id, adopted: 0 };
    for _ in 0..2 {
        cluster.forge((0, 2), 0, &Message::WitnessRequest(request));
        let messages = cluster.messages("2>0 last");
        let Message::WitnessResponse(response) = messages[0].decode().message else { panic!("{}", messages[0]) };
        assert_eq!((response.vote, response.term), (Some(vote.node), vote.term));
        request.adopted = response.challenge;
    }
}

/// Two nodes with the id 1 are candidates of one term. Only one of them asks the witness.
#[test]
fn a_vote_of_the_witness_counts_only_for_the_instance_that_asked() {
    for other_instance in [0, 0x80] {
        let mut cluster = pair("crash 0");
        while cluster.messages("request-vote 1>2").is_empty() {
            cluster.play(if cluster.network.messages.is_empty() { "timeout 1" } else { "deliver first" });
        }
        let request = cluster.message("request-vote 1>2");
        cluster.receive(2, &with_byte(&request, 5, request[5] ^ other_instance));
        cluster.play("deliver 2>1");
        assert_eq!(cluster[1].is_leader(), other_instance == 0);
    }
}

/// The silent nodes may have elected another leader with the vote of the old witness.
#[test]
fn a_blank_witness_is_adopted_only_after_a_quorum_has_its_generation() {
    let mut cluster = Cluster::started(Settings { witness: Some(4), ..Settings::of(5, 0) });
    cluster.play("elect 0; run 10000; cut 2 3");
    cluster.replace_witness(2);
    cluster.run(10_000);
    assert!(!has_voted(&cluster));
    cluster.play("heal; cut 3; run 10000");
    assert!(has_voted(&cluster));
}

#[test]
fn a_witness_that_refuses_a_vote_keeps_its_last_one() {
    let mut cluster = pair("");
    let before = cluster.witness.as_ref().and_then(Witness::vote);
    cluster.forge((0, 2), 9, &Message::Vote(candidacy(9, 0)));
    assert_eq!(cluster.witness.as_ref().and_then(Witness::vote), before);
    assert_eq!(cluster.messages("vote-refused 2>0").len(), 1);
}

/// The witness stands for node 0, and cannot tell the spare from the board that it replaces.
#[test]
fn a_spare_from_the_factory_does_not_win_with_the_vote_that_its_predecessor_had() {
    let mut cluster = Cluster::new(Settings { witness: Some(2), ..THREE });
    (0..2).for_each(|id| cluster[id].disk = Disk::from_the_factory(THREE.voters));
    cluster.play("start; run 10000; work");
    let leader = cluster.leader().expect("a leader");
    let other = 1 - leader;
    cluster.play(&format!("crash {other}; run 3000; work"));
    cluster.replace(leader, Disk::from_the_factory(THREE.voters));
    cluster.play("run 20000");
    assert_eq!(cluster.leader(), None, "{cluster}");
    assert!(cluster[leader].status().is_recovering, "{cluster}");
}

#[test]
fn a_leader_whose_store_hangs_does_not_bind_the_witness() {
    let mut cluster = pair("hold disk 0; propose 0 x; run 6000");
    assert_eq!(cluster.leader(), Some(1));
    cluster.play("release disk 0; work");
}

/// Each stall outlasts the election timeout, but may be an erase.
const STALL: &str = "run 500; hold disk 0; propose 0 x; run 1000";
const QUICK: Settings = Settings { election_timeout: ms(300), heartbeat_interval: ms(30), ..THREE };

#[test]
fn a_stalled_leader_fails_over_early_only_if_no_output_is_lost_and_a_follower_can_win() {
    for (lease_drift, fault, leader) in
        [(None, "", 1), (Some(0), "", 0), (None, "cut 2;", 0), (None, "hold disk 1;", 0)]
    {
        let mut cluster = pair_with(Settings { lease_drift, ..QUICK }, &format!("{fault} {STALL}"));
        assert_eq!(cluster.leader(), Some(leader), "{lease_drift:?}, {fault}{cluster}");
        cluster.play("release disk; heal; run 2000; work");
    }
}

#[test]
fn long_erases_cost_at_most_one_failover_after_each_start() {
    let mut cluster = pair_with(QUICK, STALL);
    for (restart, leader) in [("", 0), ("restart 0;", 1)] {
        cluster.play(&format!("release disk; run 2000; {restart} run 2000"));
        if cluster.leader() == Some(1) {
            cluster.play("transfer 1 to 0");
        }
        cluster.play(STALL);
        assert_eq!(cluster.leader(), Some(leader), "{cluster}");
    }
}
