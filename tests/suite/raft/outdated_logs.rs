//! Node 1 starts from a log that names the first voters, 0 and 1, and a blank board gets the id 0.
//! Together they look like a pair that is being repaired. The rules are in
//! `core/src/raft/rejoin/outdated.rs`.

use quoring_core::{Planted, Wait};
use quoring_tests::disk::Disk;
use quoring_tests::{Cluster, InFlight, Settings, assert_finds, node, set};

/// Where the outdated log comes from.
#[derive(Clone, Copy, Debug)]
enum Source {
    Factory,
    ReplacedBoard,
    Copy,
}

const SOURCES: [Source; 3] = [Source::Factory, Source::ReplacedBoard, Source::Copy];

/// Nodes 0 and 1 are the first voters, and three more nodes can become members.
const PAIR: Settings = Settings::of(2, 3);

/// Returns a cluster that node 0 leads after a change to these members, and an outdated log of
/// node 1.
fn changed(settings: Settings, source: Source, members: &str) -> (Cluster, Disk) {
    let first = Disk::from_the_factory(settings.voters);
    let mut cluster = Cluster::new(settings);
    (0..2).for_each(|id| cluster[id].disk = first.clone());
    cluster.play("start; wait 1000; elect 0; run 3000; work");
    let outdated = match source {
        Source::Factory => first,
        Source::ReplacedBoard => cluster.replace(1, Disk::default()),
        Source::Copy => cluster[1].disk.clone(),
    };
    cluster.play(&format!("run 5000; change-to {members}; work"));
    assert_eq!(cluster.leader(), Some(0));
    (cluster, outdated)
}

/// Runs a blank board with the id 0, while node 2 also hears the leader with that id.
fn run_second_board(cluster: &mut Cluster, outdated: Disk) {
    let heartbeat = cluster.sent.iter().rfind(|message| message.is("0>2 append")).expect("an append").bytes.clone();
    cluster.replace(1, outdated);
    cluster.replace(0, Disk::default());
    // After 64 heartbeat intervals, node 2 would stop the second board.
    for _ in 0..60 {
        cluster.receive(2, &heartbeat);
        cluster.run(100);
    }
}

#[test]
fn a_second_board_with_the_id_of_the_leader_elects_no_outdated_node() {
    for source in SOURCES {
        assert_finds(Planted::RecoverBesideLog, "leader completeness", |planted| {
            let (mut cluster, outdated) = changed(PAIR, source, "0 learners 2");
            cluster.settings.planted = planted;
            run_second_board(&mut cluster, outdated);
            assert_eq!(cluster.leader(), None, "{source:?}");
            assert!(cluster[0].status().unanswered.contains(node(2)));
        });
    }
}

/// While these messages are lost, node 1 is the only candidate.
fn is_campaign_of_others(message: &InFlight) -> bool {
    message.from > 1 && message.kind == "request-pre-vote"
}

/// Node 1 was removed, or is one of five voters by now.
#[test]
fn a_board_without_a_seat_elects_no_outdated_node() {
    for source in SOURCES {
        for members in ["0 2", "0 2 3", "0 1 2 3 4"] {
            assert_finds(Planted::HelpOutdatedCandidate, "leader completeness", |planted| {
                let (mut cluster, outdated) = changed(PAIR, source, members);
                cluster.settings.planted = planted;
                cluster.replace(1, outdated);
                cluster.replace(0, Disk::default());
                cluster.run_losing(10_000, is_campaign_of_others);
                assert_eq!(cluster.leader(), None, "{source:?}, {members}");
                cluster.play("run 20000; work");
                assert!(!cluster[0].status().is_recovering, "{cluster}");
            });
        }
    }
}

/// The learner responds while it may still hear the board before, and then dies.
#[test]
fn a_board_stops_waiting_for_a_log_that_has_fallen_silent() {
    let (mut cluster, _) = changed(PAIR, Source::Copy, "0 1 learners 2");
    cluster.replace(0, Disk::default());
    cluster.clear_history();
    while cluster.count("2>0 recover-response") == 0 {
        cluster.step();
    }
    cluster.play("crash 2; run 800");
    assert_eq!(cluster[0].raft().waits_for(cluster.now), Some(Wait::Responses { unanswered: set(&[2]) }));
    cluster.play("run 10000; work");
    assert!(!cluster[0].status().is_recovering, "{cluster}");
}

/// Only the learner has the last entry, which is not committed.
#[test]
fn a_board_without_a_seat_elects_a_node_whose_log_is_only_shorter() {
    let (mut cluster, _) = changed(PAIR, Source::Copy, "0 1 learners 2");
    cluster.play("cut 0>1; propose 0 x; settle; heal; replace 0; run 10000; work");
    assert_eq!(cluster.leader(), Some(1));
}

/// Node 1 asks for the pre-vote before the spare has sent a request.
#[test]
fn a_spare_from_the_factory_elects_no_outdated_node_before_it_has_asked() {
    let (mut cluster, outdated) = changed(PAIR, Source::Copy, "0 2");
    cluster.play("crash 0");
    cluster.replace(1, outdated);
    cluster.run_losing(5000, is_campaign_of_others);
    cluster.replace(0, Disk::from_the_factory(PAIR.voters));
    cluster.run_losing(10_000, |message| is_campaign_of_others(message) || message.is("0>* recover"));
    assert_eq!(cluster.leader(), None);
}
