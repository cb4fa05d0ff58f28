//! Only the boards that have begun a cluster count without a generation of their own. The rules are
//! in `core/src/raft/rejoin/new_cluster.rs`.

use quoring_core::Planted;
use quoring_core::wire::Message;
use quoring_tests::disk::Disk;
use quoring_tests::node::Node;
use quoring_tests::{Cluster, Id, InFlight, Settings, THREE, assert_finds, node};

const PAIR_WITH_WITNESS: Settings = Settings { witness: Some(2), ..THREE };

/// Returns a cluster that blank boards have begun. It has kept all their messages.
fn founded(settings: Settings) -> Cluster {
    let mut cluster = Cluster::new(settings);
    cluster.play("erase-disk; start; run 20000; work");
    cluster
}

/// Returns the messages that were sent so far and match one of the descriptions.
fn sent(cluster: &Cluster, which: &[&str]) -> Vec<InFlight> {
    let messages = Vec::from_iter(cluster.sent.iter().filter(|message| which.iter().any(|it| message.is(it))).cloned());
    assert!(!messages.is_empty(), "no message is one of {which:?}");
    messages
}

fn receive_again(cluster: &mut Cluster, messages: &[InFlight]) {
    messages.iter().for_each(|message| cluster.receive(message.to, &message.bytes));
}

/// Returns whether all nodes have responded to the first request of this one.
fn asks_again(node: &Node) -> bool {
    node.raft().asks_again()
}

/// Lets the cluster settle, and checks that the board with this id has got this generation. A
/// witness, or a node that is added, has used the first one already.
fn assert_gets_generation(cluster: &mut Cluster, id: Id, generation: u8) {
    cluster.play("heal; run 20000; work");
    let leader = cluster.leader().expect("a leader");
    assert_eq!(cluster[leader].raft().generations().of(node(id)), generation, "{cluster}");
    assert!(cluster.running().all(|node| !node.status().is_recovering), "{cluster}");
}

/// The voters change from 0, 1 to 0, 2. If the second board of node 2 counted without a seat,
/// node 1 would then commit an entry that only one of the new voters has.
#[test]
fn a_new_voter_that_is_replaced_needs_a_seat_whatever_old_messages_it_gets() {
    let mut cluster = founded(Settings::of(2, 1));
    if cluster.leader() == Some(1) {
        cluster.play("transfer 1 to 0; run 3000");
    }
    cluster.play("change-to 0 1 learners 2; run 3000; hold disk 2; insist-on 0 2");
    // Node 0 sends the final configuration, and loses it in a power cut.
    cluster.play("hold disk 0; release disk 2; deliver append-ok 2>0; deliver 0>1; drop *");
    cluster.play("crash 0; release disk 0; start 0");
    let late = sent(&cluster, &["*>2 append", "*>2 recover"]);
    // Node 1 leads with the joint configuration. Only node 2 acknowledges its command.
    cluster.play("wait 5000; elect 1");
    let slow = cluster.message("append 1>0");
    cluster.play("drop 1>0; cut 1>0; propose 1 x; settle; cut 1<>2; replace 2");
    receive_again(&mut cluster, &late);
    for _ in 0..100 {
        if cluster[2].status().is_recovering {
            cluster.play("timeout 2; settle 0 2");
        }
    }
    cluster.play("cut 2; heal 0<>1");
    cluster.receive(0, &slow);
    cluster.settle();
    assert!(cluster[2].status().is_recovering, "{cluster}");
    assert_gets_generation(&mut cluster, 2, 2);
}

#[test]
fn no_late_message_of_the_founding_spares_a_voter_its_generation() {
    for settings in [Settings::of(2, 0), THREE, Settings::of(5, 0), PAIR_WITH_WITNESS] {
        for which in ["*>1 recover", "*>1"] {
            let mut cluster = founded(settings);
            let late = sent(&cluster, &[which]);
            cluster.play("replace 1");
            receive_again(&mut cluster, &late);
            assert_gets_generation(&mut cluster, 1, 1);
        }
    }
}

#[test]
fn no_late_message_of_the_founding_spares_a_learner_its_generation() {
    let mut cluster = founded(Settings::of(2, 1));
    let late = sent(&cluster, &["*>2 recover"]);
    cluster.play("change-to 0 1 learners 2; run 3000; replace 2");
    receive_again(&mut cluster, &late);
    assert_gets_generation(&mut cluster, 2, 2);
}

#[test]
fn no_late_message_of_the_founding_spares_a_witness_its_generation() {
    let mut cluster = founded(PAIR_WITH_WITNESS);
    let late = sent(&cluster, &["*>2"]);
    cluster.replace_witness(7);
    receive_again(&mut cluster, &late);
    assert_gets_generation(&mut cluster, 2, 2);
}

#[test]
fn a_late_message_to_the_witness_does_not_spare_a_node_its_generation() {
    let mut cluster = founded(PAIR_WITH_WITNESS);
    let late = sent(&cluster, &["*>2 witness-request"]);
    receive_again(&mut cluster, &late);
    cluster.play("replace 1");
    assert_gets_generation(&mut cluster, 1, 1);
}

/// No message is delayed here. Node 4 goes on with its second request, because it has heard nothing
/// since it responded to that of the others.
#[test]
fn a_node_that_has_missed_the_start_does_not_spare_a_board_its_generation() {
    let mut cluster = Cluster::new(Settings::of(5, 0));
    cluster.play("erase-disk; start");
    while !cluster.running().all(asks_again) {
        cluster.step();
    }
    cluster.run_losing(2000, |message| message.is("*>0 recover-response") || message.is("*>4 recover-response"));
    cluster.run_losing(10_000, |message| {
        message.to == 4 && !matches!(message.decode().message, Message::Recover(request) if request.bootstrap_id == 0)
    });
    cluster.play("drop *>4; cut *>4; replace 3; cut *>3; heal 4>3; run 500");
    assert!(cluster.leader().is_some() && asks_again(&cluster[4]), "{cluster}");
    assert_gets_generation(&mut cluster, 3, 1);
}

/// The technician tries a spare in the place of each other board, and then puts that one back.
#[test]
fn empty_logs_of_other_spares_do_not_spare_a_board_its_generation() {
    let mut cluster = founded(THREE);
    cluster.play("crash 0 1; replace 2; run 1500");
    let disks = [0, 1].map(|id| {
        let disk = cluster.replace(id, Disk::default());
        cluster.play(&format!("run 600; crash {id}"));
        (id, disk)
    });
    assert!(asks_again(&cluster[2]), "{cluster}");
    for (id, disk) in disks {
        cluster.replace(id, disk);
    }
    assert_gets_generation(&mut cluster, 2, 1);
}

/// Node 2 has responded to the others, but misses their responses until the cluster runs.
#[test]
fn a_board_that_is_late_for_the_first_entry_gets_a_generation() {
    let mut cluster = Cluster::new(THREE);
    cluster.play("erase-disk; start; run 10000 losing *>2 recover-response");
    assert!(cluster.leader().is_some() && cluster[2].status().is_recovering, "{cluster}");
    assert_gets_generation(&mut cluster, 2, 1);
}

/// The new board hears nothing but the responses that its predecessor got while all logs were
/// empty.
#[test]
fn responses_for_an_earlier_board_do_not_count() {
    assert_finds(Planted::RecoverByOldResponses, "entry 2 is committed, but nodes 0 lack it", |planted| {
        let mut cluster = founded(Settings { planted, ..Settings::of(2, 0) });
        let late = sent(&cluster, &["1>0 recover-response"]);
        cluster.play("cut 0; replace 0");
        // The first message of a board does not count, because its id may not be unique.
        for response in late.iter().flat_map(|response| [response; 2]) {
            cluster.run(1100);
            cluster.receive(0, &response.bytes);
        }
        cluster.run(1100);
        assert!(cluster[0].status().is_recovering, "it has started a cluster");
    });
}
