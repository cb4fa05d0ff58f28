//! Boards are replaced, and the old ones come back with their logs. The rules are in
//! `core/src/raft/rejoin/seat.rs`.

use quoring_core::{Event, Planted};
use quoring_tests::disk::Disk;
use quoring_tests::{Cluster, Id, Settings, THREE, assert_finds, node};

/// Puts a blank board in place of a node, and lets it get its seat. Returns the old disk.
fn replace(cluster: &mut Cluster, id: Id) -> Disk {
    let old = cluster.replace(id, Disk::default());
    cluster.run(4000);
    assert!(!cluster[id].status().is_recovering, "{cluster}");
    old
}

/// Returns the generations according to the log of a node.
fn generations(cluster: &Cluster, id: Id) -> &[u8] {
    cluster[id].raft().generations().as_bytes()
}

/// Commits a command that node 1 misses. Then the leader fails, and node 2 starts from this disk.
fn lose_both_copies(cluster: &mut Cluster, disk: Disk) {
    cluster.play("cut 1; propose 0 x; settle; crash 0");
    cluster.replace(2, disk);
    cluster.play("heal; run 10000");
    assert_eq!(cluster.leader(), None);
    cluster.play("start 0; run 10000; work");
}

#[test]
fn the_vote_of_an_old_board_does_not_count() {
    assert_finds(Planted::CountOldVote, "leader completeness", |planted| {
        let mut cluster = Cluster::with_leader(Settings { planted, ..THREE });
        let old = replace(&mut cluster, 2);
        lose_both_copies(&mut cluster, old);
        assert_eq!(generations(&cluster, 0), [0, 0, 2]);
    });
}

#[test]
fn the_vote_of_a_board_without_a_seat_does_not_count() {
    assert_finds(Planted::CountWithoutSeat, "leader completeness", |planted| {
        let mut cluster = Cluster::with_leader(THREE);
        replace(&mut cluster, 1);
        cluster.settings.planted = planted;
        lose_both_copies(&mut cluster, Disk::default());
    });
}

/// The two boards take turns. The leader has restarted, so it does not know what the other one has
/// acknowledged.
#[test]
fn an_old_board_gives_up_its_seat_before_it_stores_the_new_generation() {
    assert_finds(Planted::KeepSeat, "lacks a committed entry", |planted| {
        let mut cluster = Cluster::with_leader(Settings { planted, ..THREE });
        let first = replace(&mut cluster, 2);
        let second = cluster.replace(2, first);
        cluster.play("restart 0 1; elect 0; run 4000");
        lose_both_copies(&mut cluster, second);
        assert!(cluster.events.contains(&Event::Replaced));
    });
}

/// Versions 0.1.0 and 0.1.1 behave like the injected bug.
#[test]
fn an_old_board_that_has_stored_the_new_generation_with_old_firmware_has_no_seat_after_its_update() {
    let mut cluster = Cluster::with_leader(THREE);
    let first = replace(&mut cluster, 2);
    cluster.settings.planted = Some(Planted::KeepSeat);
    let second = cluster.replace(2, first);
    cluster.settings.planted = None;
    cluster.play("restart 0 1; elect 0; run 4000");
    assert_eq!(generations(&cluster, 2), [0, 0, 1]);
    let first = cluster.replace(2, second);
    cluster.play("restart 0 1; elect 0; run 4000");
    lose_both_copies(&mut cluster, first);
}

#[test]
fn an_old_board_gives_up_its_seat_before_it_stores_a_snapshot() {
    let mut cluster = Cluster::with_leader(THREE);
    let old = replace(&mut cluster, 2);
    cluster.play("propose 0 x; run 500; save 0; purge 0; restart 0 1");
    cluster.replace(2, old);
    cluster.play("elect 0");
    while cluster[2].disk.snapshot.is_none() {
        cluster.step();
    }
    assert!(!cluster[2].disk.hard_state().is_voter);
    cluster.play("restart 2; run 5000; work");
    assert_eq!(generations(&cluster, 2), [0, 0, 2]);
}

/// The new board has helped to elect another leader, of which the old board knows nothing.
#[test]
fn the_confirmation_of_an_old_board_does_not_count() {
    assert_finds(Planted::CountOldConfirmation, "stale read", |planted| {
        let mut cluster = Cluster::with_leader(Settings { planted, ..THREE });
        let old = replace(&mut cluster, 2);
        cluster.play("cut 0; wait 2000; elect 1; propose 1 x; settle");
        assert!(cluster[1].is_leader());
        cluster.replace(2, old);
        cluster.play("drop *; heal; read 0; settle 0 2");
    });
}

#[test]
fn a_board_gets_its_seat_only_when_the_others_have_committed_its_generation() {
    let mut cluster = Cluster::with_leader(THREE);
    cluster.play("hold disk 1; replace 2; run 4000");
    assert_eq!((generations(&cluster, 2), cluster[2].status().is_recovering), ([0, 0, 1].as_slice(), true));
    cluster.play("release disk 1; run 500");
    assert!(!cluster[2].status().is_recovering);
}

#[test]
fn a_board_takes_its_seat_only_with_the_entry_of_its_generation() {
    let mut cluster = Cluster::with_leader(THREE);
    cluster.play("replace 2");
    while generations(&cluster, 0).is_empty() {
        cluster.step();
    }
    cluster.run_losing(800, |message| message.to == 2 && message.kind == "append");
    assert!(cluster[2].status().is_recovering && cluster[0].status().committed == cluster[0].status().last);
    cluster.run(1000);
    assert!(!cluster[2].status().is_recovering);
}

/// The old board may have granted a lease until just before.
#[test]
fn a_board_that_has_just_taken_its_seat_grants_no_vote() {
    let mut cluster = Cluster::with_leader(THREE);
    cluster.play("replace 2");
    while cluster[2].status().is_recovering {
        cluster.step();
    }
    cluster.play("crash 0; suspect 2 1; run 900");
    assert_eq!(cluster.leader(), None);
    cluster.play("run 3000; work");
}

#[test]
fn half_of_the_voters_goes_on_if_all_others_are_blank() {
    for voters in [2, 4] {
        let mut cluster = Cluster::with_leader(Settings::of(voters, 0));
        cluster.play("propose 0 x; settle");
        (voters / 2..voters).for_each(|id| _ = cluster.replace(id as Id, Disk::default()));
        cluster.play("restart 0; run 20000; work");
        assert!(cluster.running().all(|node| !node.status().is_recovering), "{cluster}");
    }
}

/// There is no leader from which the old board could get the entry.
#[test]
fn two_nodes_go_on_with_an_old_board() {
    let mut cluster = Cluster::with_leader(Settings::of(2, 0));
    let old = replace(&mut cluster, 1);
    cluster.play("restart 0");
    cluster.replace(1, old);
    cluster.play("run 10000; work");
    assert_eq!(generations(&cluster, 1), [0, 2]);
}

/// No board was replaced before.
#[test]
fn a_replacement_needs_only_a_quorum() {
    for (witness, dead) in [(None, 3), (Some(4), 3), (Some(4), 4)] {
        let mut cluster = Cluster::started(Settings { witness, ..Settings::of(5, 0) });
        cluster.play(&format!("elect 1; run 5000; cut {dead}"));
        replace(&mut cluster, 2);
        assert_eq!(generations(&cluster, 1)[2], 1);
    }
}

/// The voters change from 0, 1, 2 to 0, 3, 4. Only nodes 0 and 3 have the final configuration and a
/// command after it.
#[test]
fn a_cluster_stops_if_most_new_voters_are_replaced_while_a_change_ends() {
    let mut cluster = Cluster::with_leader(Settings::of(3, 2));
    cluster.play("change-to 0 1 2 learners 3 4; run 3000; hold disk 3 4; insist-on 0 3 4");
    cluster.play("cut 1 2 4; release disk 3 4; settle; propose 0 x; settle");
    assert_eq!(cluster[0].status().committed, cluster[0].status().last);
    cluster.play("replace 0 3; heal; run 20000");
    assert_eq!(cluster.leader(), None);
}

/// The leader has heard nothing of the blank boards when it is asked for the change.
#[test]
fn a_change_of_voters_waits_until_most_new_voters_have_seats() {
    let mut cluster = Cluster::with_leader(Settings::of(5, 0));
    cluster.play("change-to 0 1 2 3 4; read 0; settle; replace 3 4; ask-for 0 3 4; settle");
    assert!(!cluster[0].status().members.is_joint());
    cluster.play("restart 0; run 10000; change-to 0 3 4; work");
}

#[test]
fn generations_outlast_snapshots_and_restarts() {
    let mut cluster = Cluster::with_leader(THREE);
    replace(&mut cluster, 1);
    cluster.play("save 0; purge 0");
    replace(&mut cluster, 2);
    cluster.play("restart 0 1 2; run 5000; work");
    assert!((0..3).all(|id| generations(&cluster, id) == [0, 1, 1]));
}

#[test]
fn the_nodes_of_a_new_cluster_begin_without_a_generation() {
    for (seed, witness) in (0..40).zip([None, Some(2)].into_iter().cycle()) {
        let mut cluster = Cluster::new(Settings { seed, witness, ..THREE });
        cluster.play(&format!("erase-disk; start 0 1; run {}", 100 * seed));
        if witness.is_none() {
            cluster.start(2);
        }
        cluster.play("run 10000; work");
        assert_eq!(generations(&cluster, 0), witness.map_or(&[][..], |_| &[0, 0, 1]), "seed {seed}");
    }
}

/// Returns two nodes and a witness, of which node 0 leads.
fn pair_with_witness() -> Cluster {
    let mut cluster = Cluster::started(Settings { witness: Some(2), ..THREE });
    cluster.play("elect 1; run 4000; transfer 1 to 0; run 1000");
    assert_eq!(cluster.leader(), Some(0));
    assert!(cluster.witness.as_ref().is_some_and(|witness| witness.vote().is_some()));
    cluster
}

/// Returns this many nodes and a witness, of which node 1 leads.
fn nodes_with_witness(nodes: Id) -> Cluster {
    let mut cluster = Cluster::started(Settings { witness: Some(nodes), ..Settings::of(u32::from(nodes) + 1, 0) });
    cluster.play("elect 1; run 5000");
    assert_eq!(cluster.leader(), Some(1));
    cluster
}

/// Only node 1 can get the vote of the witness, and node 0 must let it go first.
#[test]
fn two_of_four_nodes_and_the_witness_give_seats_to_the_other_two() {
    let mut cluster = nodes_with_witness(4);
    cluster.play("crash 2 3; run 3000; work; restart 0 1; replace 2 3; run 60000; work");
    assert!(cluster.running().all(|node| !node.status().is_recovering), "{cluster}");
}

/// The witness stands for node 1, which loses an entry that it has sent to node 0.
#[test]
fn the_witness_votes_like_the_node_that_it_stands_for() {
    let mut cluster = nodes_with_witness(4);
    cluster.play("crash 2 3; run 3000; work; hold disk 1; propose 1 y; settle; restart 1; release disk 1");
    assert!(cluster[1].status().last < cluster[0].status().last);
    cluster.play("replace 2 3; run 60000; work");
    assert!(cluster.running().all(|node| !node.status().is_recovering), "{cluster}");
}

/// The same while the other nodes are off.
#[test]
fn a_restart_of_the_node_that_the_witness_stands_for_does_not_stop_a_majority() {
    for (nodes, others) in [(3, "2"), (4, "2 3")] {
        let mut cluster = nodes_with_witness(nodes);
        cluster.play(&format!("crash {others}; run 3000; work"));
        cluster.play("hold disk 1; propose 1 y; settle; restart 1; release disk 1");
        assert!(cluster[1].status().last < cluster[0].status().last);
        cluster.play("run 10000; work");
        assert_eq!(cluster.leader(), Some(0));
    }
}

/// Nodes 0 and 1 commit with the witness. Nodes 2 and 3 lack that entry, and vote for each other.
#[test]
fn the_witness_follows_no_other_sponsor() {
    assert_finds(Planted::WitnessFollowsAnySponsor, "leader completeness", |planted| {
        let mut cluster = nodes_with_witness(4);
        replace(&mut cluster, 3);
        cluster.witness.as_mut().expect("a witness").plant(planted);
        cluster.play("crash 2 3; run 3000; work; crash 0 1; start 2 3; run 20000");
        assert_eq!(cluster.leader(), None);
    });
}

#[test]
fn two_of_three_nodes_give_seats_to_the_third_one_and_to_the_witness() {
    let mut cluster = nodes_with_witness(3);
    cluster.replace_witness(7);
    cluster.play("replace 2; restart 0 1; run 60000; work");
    let leader = cluster.leader().expect("a leader");
    assert!(cluster[leader].raft().tolerates_failure(cluster.now), "{cluster}");
}

#[test]
fn the_voters_can_change_while_the_witness_is_dead() {
    let mut cluster = nodes_with_witness(4);
    cluster.play("cut 4; change-to 0 1 4; work");
}

/// The board has reported its recovery, so the technician may already replace the next one.
#[test]
fn late_messages_of_a_board_do_not_take_its_seat_again() {
    let mut cluster = Cluster::with_leader(THREE);
    let mut response = Vec::new();
    let mut request = Vec::new();
    cluster.play("replace 2");
    while cluster[2].status().is_recovering {
        response = cluster.messages("2>0 append-ok").pop().map_or(response, |message| message.bytes);
        request = cluster.messages("2>0 recover").pop().map_or(request, |message| message.bytes);
        cluster.step();
    }
    // The leader hears of the seat only by a confirmation, and then nothing but the late messages.
    cluster.play("drop 2>0; read 0; run 200 losing 2>0 append-ok; cut 2");
    for _ in 0..10 {
        cluster.receive(0, &response);
        cluster.receive(0, &request);
        cluster.run(200);
    }
    assert_eq!(generations(&cluster, 0), [0, 0, 1]);
}

/// A new generation would take the seat from the witness while the leader may need its vote.
#[test]
fn a_late_response_of_a_blank_witness_begins_no_generation() {
    let mut cluster = pair_with_witness();
    let mut responses = Vec::new();
    cluster.replace_witness(7);
    cluster.run_losing(5000, |message| {
        responses.extend(message.is("2>0 witness-response").then(|| message.bytes.clone()));
        false
    });
    assert_eq!(cluster.leader(), Some(0));
    let before = generations(&cluster, 0).to_vec();
    responses.iter().for_each(|response| cluster.receive(0, response));
    assert_eq!(generations(&cluster, 0), before);
}

/// The new witness has stood in for node 1. The old one would vote for it.
#[test]
fn the_vote_of_an_old_witness_does_not_count() {
    let mut cluster = pair_with_witness();
    let old = cluster.witness.clone();
    cluster.replace_witness(7);
    cluster.play("run 5000; crash 1; run 8000; work; crash 0");
    cluster.witness = old;
    cluster.play("start 1; run 10000");
    assert_eq!(cluster.leader(), None);
    cluster.play("start 0; run 10000; work");
    let (record, leader) = (cluster.witness.as_ref().and_then(|witness| witness.record()), cluster.leader().unwrap());
    assert_eq!(record.map(|record| record.generation), Some(cluster[leader].raft().generations().of(node(2))));
}

/// The witness has voted for the new board of node 1. It must not take the old one for the same.
#[test]
fn the_witness_tells_the_boards_of_a_node_apart() {
    assert_finds(Planted::WitnessIgnoresGeneration, "leader completeness", |planted| {
        let mut cluster = pair_with_witness();
        let old = replace(&mut cluster, 1);
        cluster.play("run 3000; crash 0; run 8000; work");
        cluster.witness.as_mut().expect("a witness").plant(planted);
        cluster.replace(1, old);
        cluster.run(10_000);
        assert_eq!(cluster.leader(), None);
    });
}
