//! Boards that get the first records of the log in the factory.

use quoring::repair::Bootstrap;
use quoring::status::LogIndex;
use quoring::{Config, Event, NodeSet};
use quoring_core::wire::Message;
use quoring_kit::{CLUSTER, Drive, Member, Nodes, Setup, ms, node_id, on_both_front_ends, response, sleep, until};

/// Stops a node, and gives it a medium as it comes from the factory.
pub(crate) fn provision(node: Member) {
    let voters = NodeSet::first(3);
    let crc = Config::new(node_id(0), CLUSTER, voters).crc;
    node.erase();
    node.store.write(&Bootstrap { id: 0x1234_5677, voters }.records(CLUSTER, crc));
}

/// Returns three nodes from the factory that do not run yet.
fn from_the_factory() -> Nodes {
    let cluster = Setup::new().start();
    cluster.each(provision);
    cluster
}

#[test]
fn two_of_three_boards_begin_the_cluster_and_the_third_one_joins_it() {
    on_both_front_ends(|| {
        let cluster = from_the_factory();
        cluster[0].reboot();
        cluster[1].reboot();
        cluster.leader().commit(b"one");
        cluster[2].reboot();
        until(|| cluster[2].history() == "one" && !cluster[2].status().is_recovering);
        cluster.leader().kill();
        cluster.leader().commit(b"two");
    });
}

/// The late board cannot know that it replaces none. This is a known limit.
#[test]
fn a_board_that_first_starts_late_elects_no_leader_with_only_one_other() {
    on_both_front_ends(|| {
        let cluster = from_the_factory();
        // Otherwise the requests of the first election would wait for it.
        cluster[2].isolate();
        cluster[0].reboot();
        cluster[1].reboot();
        let leader = cluster.leader();
        let follower = cluster[1 - leader.number];
        leader.commit(b"one");
        until(|| follower.history() == "one");
        leader.kill();
        cluster.links.heal();
        cluster[2].reboot();
        sleep(ms(30_000));
        assert!(cluster[2].status().is_recovering && !follower.leads());
        leader.reboot();
        until(|| cluster[2].history() == "one" && !cluster[2].status().is_recovering);
    });
}

/// Only the leader and the old board have the second command. The spare hears the longer log of the
/// third node.
#[test]
fn a_spare_from_the_factory_elects_no_node_that_lacks_a_command() {
    on_both_front_ends(|| {
        let cluster = from_the_factory();
        cluster.reboot();
        let [leader, behind, replaced] = cluster.roles();
        leader.commit(b"one");
        cluster.agree(1);
        behind.isolate();
        leader.commit(b"two");
        leader.kill();
        // The old board takes the last messages of the leader.
        sleep(ms(100));
        provision(replaced);
        replaced.reboot();
        cluster.links.heal();
        sleep(ms(10_000));
        leader.reboot();
        sleep(ms(10_000));
        assert_eq!(cluster.history(), "one, two");
    });
}

#[test]
fn a_spare_from_the_factory_that_hears_a_leader_recovers_and_remembers_that() {
    on_both_front_ends(|| {
        let cluster = from_the_factory();
        cluster.reboot();
        let [leader, silent, replaced] = cluster.roles();
        leader.commit(b"one");
        silent.kill();
        provision(replaced);
        replaced.reboot();
        until(|| replaced.status().is_recovering);
        sleep(ms(100));
        replaced.reboot();
        assert!(replaced.status().is_recovering);
        silent.reboot();
        until(|| !replaced.status().is_recovering);
    });
}

/// Like a board from the factory, the node has only the first entry and no vote.
#[test]
fn a_board_that_began_blank_does_not_take_itself_for_a_spare() {
    on_both_front_ends(|| {
        let cluster = Setup::new().start();
        let is_request = |message: &Message<'_>| matches!(message, Message::PreVote(_) | Message::Vote(_));
        cluster.links.filter(move |from, to, message| !is_request(message) || from != 2 && to != 2);
        cluster.leader();
        sleep(ms(1000));
        cluster[2].reboot();
        assert_eq!(cluster[2].status().last, LogIndex(1));
        sleep(ms(1000));
        assert!(!cluster[2].events().iter().any(|event| matches!(event, Event::Recovering { .. })));
    });
}

/// Both boards open a session at their first start, before they have heard another node.
#[test]
fn a_spare_from_the_factory_does_not_go_on_in_the_session_of_the_old_board() {
    on_both_front_ends(|| {
        let cluster = from_the_factory();
        let send = |commands: [&[u8]; 2]| {
            let mut session = cluster[2].begin_session();
            commands.map(|command| session.propose(command).wait())
        };
        cluster.reboot();
        assert_eq!(send([b"a", b"b"]), [Ok(response(1)), Ok(response(2))]);
        cluster[2].kill();
        sleep(ms(5000));
        provision(cluster[2]);
        cluster[2].reboot();
        assert_eq!(send([b"c", b"d"]), [Ok(response(3)), Ok(response(4))]);
    });
}
