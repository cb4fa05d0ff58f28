//! Boards that are replaced, and come back with their logs.

use quoring::Event;
use quoring_kit::{Member, Setup, idle, ms, node_id, on_both_front_ends, sleep, until};

/// Gives a node a blank medium, and waits until it has recovered. Returns the old medium.
fn replace(node: Member) -> Vec<u8> {
    node.kill();
    let old = node.store.image();
    node.replace();
    until(|| !node.status().is_recovering);
    old
}

/// Only the leader and the new board have the last command. Snapshots cover the entry of the new
/// generation, so the node that is behind knows of it from its snapshot alone.
#[test]
fn an_old_board_elects_no_node_that_lacks_a_command() {
    on_both_front_ends(|| {
        let (cluster, [leader, behind, replaced]) = Setup::small().elect();
        let old = replace(replaced);
        cluster.commit(0..300);
        // No message of the leader may wait in a mailbox until its receiver starts again.
        behind.isolate();
        behind.kill();
        leader.commit(b"last");
        idle();
        leader.kill();
        replaced.kill();
        cluster.links.heal();
        replaced.store.set_image(&old);
        replaced.reboot();
        behind.reboot();
        sleep(ms(10_000));
        assert!(!behind.leads() && !replaced.leads());
        assert!(replaced.events().contains(&Event::Replaced));
        leader.reboot();
        until(|| replaced.generations().of(replaced.status().id) == 2 && !replaced.status().is_recovering);
        cluster.agree(301);
    });
}

#[test]
fn a_snapshot_has_the_generations_of_all_ids() {
    on_both_front_ends(|| {
        let (cluster, _) = Setup::small().elect();
        replace(cluster[1]);
        cluster.commit(0..300);
        let [version, _, _, count, first, second, ..] = cluster[0].store.snapshot_bytes()[..] else {
            panic!("too short")
        };
        assert_eq!([version, count, first, second], [3, 2, 0, 1]);
        replace(cluster[2]);
        cluster.reboot();
        cluster.commit(300..301);
        assert!(cluster.iter().all(|node| node.generations().as_bytes() == [0, 1, 1]));
    });
}

#[test]
fn the_generations_are_read_from_a_store_that_returns_a_snapshot_in_short_pieces() {
    on_both_front_ends(|| {
        let (cluster, _) = Setup::small().elect();
        replace(cluster[1]);
        cluster.commit(0..300);
        cluster[0].store.read_limit.set(Some(2));
        cluster[0].reboot();
        cluster.commit(300..301);
        assert_eq!(cluster[0].generations().as_bytes(), [0, 1]);
    });
}

/// Otherwise the old board could come back, and vote for a node that lacks committed commands.
#[test]
fn a_board_that_is_replaced_in_a_trial_gets_a_generation() {
    on_both_front_ends(|| {
        let (cluster, _) = Setup::new().tune(|config| config.hold_command_version(0)).elect();
        cluster.commit(0..5);
        replace(cluster[1]);
        assert_eq!(cluster[1].generations().of(node_id(1)), 1);
    });
}
