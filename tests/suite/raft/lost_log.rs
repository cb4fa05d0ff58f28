//! A node loses its log while messages from before the loss are still under way.

use quoring_core::wire::Message;
use quoring_core::{Event, NodeSet, Planted, Refused, Wait};
use quoring_tests::disk::Disk;
use quoring_tests::{Cluster, Id, InFlight, Settings, THREE, assert_finds, members, set};

use crate::wire::with_byte;

/// Makes node 1 a candidate with the pre-vote of node 2. Its requests do not arrive. Returns the
/// one to node 2.
fn campaign(cluster: &mut Cluster) -> Vec<u8> {
    cluster.play("suspect 2; drop *; suspect 1; deliver request-pre-vote; deliver pre-vote-granted");
    let request = cluster.message("request-vote 1>2");
    cluster.play("drop *");
    request
}

/// Two nodes with the id 1 and equal logs are candidates of one term. The other one asks first.
#[test]
fn two_nodes_with_one_id_do_not_share_a_vote() {
    let wins = |planted, other_instance: u8| {
        let mut cluster = Cluster::with_leader(Settings { planted, ..THREE });
        let request = campaign(&mut cluster);
        cluster.receive(2, &with_byte(&request, 5, request[5] ^ other_instance));
        cluster.receive(2, &request);
        assert_eq!(cluster.messages("vote-granted").len(), 2);
        cluster.play("settle 1 2");
        cluster[1].is_leader()
    };
    assert!(wins(None, 0));
    assert_finds(Planted::CountForgottenVote, "it has won", |planted| assert!(!wins(planted, 0x80), "it has won"));
}

/// Both boards of a pair are replaced by blank ones. One of these has heard of the log of the other
/// old board, so they found no new cluster beside it. Then that board comes back.
#[test]
fn no_new_cluster_is_founded_beside_a_log() {
    assert_finds(Planted::FoundBesideLog, "entry 2 is committed, but nodes 0 lack it", |planted| {
        let mut cluster = Cluster::with_leader(Settings { planted, ..Settings::of(2, 0) });
        cluster.play("propose 0 x; run 1000; replace 1; run 3000 losing append");
        let log = cluster.replace(0, Disk::default());
        cluster.run(5000);
        cluster.replace(0, log);
        cluster.run(5000);
        assert!(cluster.applied().0 >= 2);
    });
}

/// A cluster grows from node 0 to three nodes. Node 0 has not written a command yet that both new
/// nodes have.
#[test]
fn a_change_of_voters_ends_when_all_entries_are_committed() {
    assert_finds(Planted::EndChangeEarly, "the change has ended", |planted| {
        let mut cluster = Cluster::with_leader(Settings { planted, ..Settings::of(1, 2) });
        cluster.play("run 1000; hold disk 0");
        while !cluster[0].status().members.is_joint() {
            cluster.play("flush 0");
            _ = cluster.call(0, |raft, now| raft.set_members(now, &members(&[0, 1, 2], &[])));
            cluster.run(10);
        }
        cluster.play("propose 0 x; flush 0 1; run 10");
        assert!(cluster[0].status().members.is_joint(), "the change has ended");
        cluster.play("release disk 0; run 200");
        assert!(!cluster[0].status().members.is_joint());
    });
}

/// Bug: a node told of its recovery before the record of it was durable. If the next board was
/// replaced then, two nodes were recovering after a power cut.
#[test]
fn a_node_has_recovered_when_the_record_of_it_is_durable() {
    let mut cluster = Cluster::with_leader(THREE);
    cluster.play("hold disk 1; replace 1");
    assert_eq!(cluster.read(1), Err(Refused::Recovering));
    let has_recovered = (0..100).any(|_| {
        cluster.run(100);
        let (is_durable, waits) = (cluster[1].disk.hard_state().is_voter, cluster[1].raft().waits_for(cluster.now));
        let signs = [!cluster[1].status().is_recovering, waits.is_none(), cluster.events.contains(&Event::Recovered)];
        assert_eq!(signs, [is_durable; 3]);
        cluster.flush(1, 1);
        is_durable
    });
    assert!(has_recovered);
}

/// A node with a log would take such a jump of the term for a forgery.
#[test]
fn a_blank_node_enters_any_term() {
    let logs = "log 1: 1, term 4000000000; log 2: 1, term 4000000000";
    Cluster::scripted(&format!("cluster 1..3; {logs}; erase-disk 3; start; run 20000; work"));
}

/// Entry 3 is only on node 2: nodes 0 and 1 lose it. Node 1 has acknowledged it, and gets a new
/// board. Node 2 responds to the new board before it has the entry, which is then committed with
/// the old acknowledgment. Node 0 leads, and loses power before the entry is durable there.
#[test]
fn a_late_acknowledgment_of_a_replaced_board_loses_no_entry() {
    let mut cluster = Cluster::with_leader(THREE);
    cluster.play("hold disk 0; cut 0>2; propose 0 x; propose 0 y; settle; heal; replace 1");
    let is_lost = |message: &InFlight| message.is("append") || !message.is("2");
    cluster.run_losing(900, is_lost);
    // A leader whose disk writes nothing would step down.
    cluster.flush(0, 1);
    cluster.run_losing(700, is_lost);
    assert!(cluster.count("recover-response") > 0, "node 2 does not respond");
    cluster.play("run 300 losing 1");
    assert_eq!(cluster.oracle.committed().0, 3);
    cluster.play("crash 0; release disk 0; start 0; run 5000 losing 2; run 5000");
    assert!(cluster.applied().0 > 3);
}

/// Node 1 gets no seat, because its generation cannot be committed without node 2.
#[test]
fn a_recovering_node_takes_entries_but_does_not_count() {
    let mut cluster = Cluster::with_leader(THREE);
    cluster.play("crash 2; replace 1; run 1000; propose 0 x; run 1000");
    let blank = cluster[1].status();
    assert_eq!((blank.is_recovering, blank.durable.0, cluster[0].status().committed.0), (true, 3, 1));
}

/// The blank node 1 hears of the log of node 0, and then nothing for a long time. A second board
/// with id 0 is blank, too.
#[test]
fn no_new_cluster_is_founded_with_a_second_board_however_long_the_first_one_is_silent() {
    let mut cluster = Cluster::with_leader(Settings::of(2, 0));
    cluster.play("propose 0 x; run 1000; replace 1; run 3000 losing append; cut 0; run 30000");
    let log = cluster.replace(0, Disk::default());
    cluster.play("heal; run 30000");
    assert!(matches!(cluster[1].raft().waits_for(cluster.now), Some(Wait::LostLogs { .. })), "{cluster}");
    cluster.replace(0, log);
    cluster.run(10_000);
    assert!(cluster.applied().0 >= 2);
}

/// Returns the nodes whose logs are lost according to node `id`.
fn lost_logs(cluster: &Cluster, id: Id) -> NodeSet {
    match cluster[id].raft().waits_for(cluster.now) {
        Some(Wait::LostLogs { recovering }) => recovering,
        _ => NodeSet::EMPTY,
    }
}

/// Runs the cluster for 10 s, in which node `id` must always name these lost logs.
fn assert_names(cluster: &mut Cluster, id: Id, lost: &[Id]) {
    for _ in 0..200 {
        assert_eq!(lost_logs(cluster, id), set(lost), "{cluster}");
        cluster.run(50);
    }
}

/// The blank nodes wait for the dead one, but must not stop asking the survivor.
#[test]
fn a_survivor_names_a_blank_majority_beside_another_survivor_or_a_dead_node() {
    for other in ["", "crash 1"] {
        let mut cluster = Cluster::with_leader(Settings::of(5, 0));
        cluster.play(&format!("propose 0 x; run 1000; crash 2 3 4; run 5000; {other}; replace 2 3 4; run 5000"));
        assert_names(&mut cluster, 0, &[2, 3, 4]);
    }
}

/// Node 2 has a response only from the blank board with id 0. Node 1 does not respond to it after
/// it has heard of the log.
#[test]
fn a_blank_node_asks_again_when_a_board_with_a_log_replaces_one_that_has_responded() {
    let mut cluster = Cluster::with_leader(THREE);
    cluster.play("propose 0 x; run 1000; crash 0 1 2; run 5000");
    let log = cluster.replace(0, Disk::default());
    cluster.play("replace 2; run 5000");
    cluster.replace(0, log);
    cluster.play("cut 2; replace 1; run 5000; heal; run 10000");
    assert_names(&mut cluster, 0, &[1, 2]);
}

/// Node 1 has no leader, and hears the recovery of one node after the other.
#[test]
fn finished_recoveries_do_not_add_up_to_a_lost_majority() {
    let mut cluster = Cluster::with_leader(Settings::of(5, 0));
    cluster.play("propose 0 x; run 1000; cut 0>1; run 3000");
    for id in 2..5 {
        cluster.replace(id, Disk::default());
        assert_names(&mut cluster, 1, &[]);
        assert!(!cluster[id].status().is_recovering, "{cluster}");
    }
}

#[test]
fn a_board_that_returns_with_its_log_is_not_named_as_blank_after_its_first_message() {
    let mut cluster = Cluster::with_leader(THREE);
    cluster.play("propose 0 x; run 1000; crash 1 2; run 5000; replace 1");
    let log = cluster.replace(2, Disk::default());
    cluster.run(5000);
    assert_eq!(lost_logs(&cluster, 0), set(&[1, 2]));
    cluster.replace(2, log);
    cluster.play("drop *");
    while cluster.messages("2>0").is_empty() {
        cluster.play("timeout 0; deliver 0>2");
    }
    cluster.play("deliver 2>0");
    assert_names(&mut cluster, 0, &[]);
}

/// Returns whether a message has entries after the first `kept` ones.
fn extends(message: &InFlight, kept: u64) -> bool {
    matches!(message.decode().message, Message::Append(append) if append.bytes > 0 && append.prev.0 >= kept)
}

/// Returns a new cluster of four in which node 1 is recovering. The leader, node 0, has three
/// entries, node 1 has two of them, and the others have `common`.
fn with_recovering_node_ahead(common: u64) -> Cluster {
    let mut cluster = Cluster::new(Settings::of(4, 0));
    cluster.play("erase-disk; start");
    while cluster.leader().is_none() {
        cluster
            .run_losing(10, |message| extends(message, common) || message.is("request-pre-vote") && message.from != 0);
    }
    cluster.play("propose 0 300 bytes 2 times; replace 1");
    cluster.run_losing(3000, |message| extends(message, if message.to == 1 { 1 } else { common }));
    assert_eq!([1, 2, 3].map(|id| cluster[id].status().last.0), [2, common, common]);
    cluster
}

/// The leader loses its log, too. The next one needs the vote of a recovering node.
#[test]
fn four_voters_go_on_if_only_a_recovering_one_has_the_newest_entry() {
    for common in [0, 1] {
        for restarted in ["0", "1", "2 3", "1 2 3"] {
            let mut cluster = with_recovering_node_ahead(common);
            cluster.play(&format!("drop *; replace 0; restart {restarted}; run 40000; work"));
        }
    }
}

/// Node 3 takes part in founding the cluster, but misses the end of that. The first entry reaches
/// only the new board of node 1, which asks for a seat and so cannot lead.
#[test]
fn a_late_board_does_not_wait_for_an_entry_of_a_board_without_a_seat() {
    let mut cluster = Cluster::new(Settings::of(4, 0));
    let is_lost = |message: &InFlight| {
        let is_response = matches!(message.decode().message, Message::RecoverResponse(_));
        is_response && message.to == 3 || extends(message, 0) && message.to != 1
    };
    cluster.play("erase-disk; start");
    while (0..3).any(|id| !cluster[id].disk.hard_state().is_voter) {
        cluster.run_losing(10, is_lost);
    }
    cluster.play("wait 5000; drop *; timeout 0; deliver request-pre-vote; deliver pre-vote-granted");
    cluster.play("hold disk 0; deliver request-vote; deliver vote-granted; drop *; replace 1");
    cluster.run_losing(3000, is_lost);
    cluster.play("restart 0; release disk 0; drop *");
    assert_eq!([0, 1, 2, 3].map(|id| cluster[id].status().last.0), [0, 1, 0, 0], "{cluster}");
    cluster.play("run 40000; work");
}
