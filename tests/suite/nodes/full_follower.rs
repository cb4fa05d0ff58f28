//! All boards restart, and the majority needs a follower that cannot hold the leader's log. See
//! `core/src/raft/replication/stored_commit.rs`.

use quoring::store::medium::Geometry;
use quoring::store::mock::MockFlash;
use quoring::store::paged::{Layout, Owner, PagedLog};

use crate::*;

/// The number of log pages and their bytes.
type Pages = (u16, u32);

/// Starts three nodes with logs on flash, of which node 1 has the `small` one. Node 0 leads.
fn with_logs(large: Pages, small: Pages) -> (Nodes, [Member; 3]) {
    let cluster = Setup::tuned(|config| config.snapshot_after = u32::MAX).start();
    cluster.kill();
    for (node, (log_pages, page)) in cluster.iter().zip([large, small, large]) {
        let snapshot_pages = (64 * 1024 / page) as u16;
        let pages = u32::from(log_pages + 2 * snapshot_pages);
        let flash = MockFlash::new(Geometry { word: 4, page, pages, erased: Some(0xFF), ordered: true });
        let owner = Owner { cluster: CLUSTER, node: node.id };
        node.store.set_log(PagedLog::new(flash, owner, Layout { log_pages, snapshot_pages }).unwrap());
    }
    cluster.reboot();
    (cluster, cluster.led_by_first())
}

/// Proposes a command this many times, each in a write of its own. The leader may refuse it.
fn propose_slowly(leader: Member, command: &[u8], times: u64) {
    for _ in 0..times {
        _ = leader.try_offer(command);
        sleep(ms(5));
    }
}

/// Cuts the power, starts only these two nodes, and checks that they apply a new command.
#[track_caller]
fn assert_goes_on(cluster: Nodes, pair: [Member; 2]) {
    let count = pair[0].application().count.get();
    cluster.kill();
    pair.iter().for_each(|node| node.reboot());
    cluster.leader().commit(b"after the restart");
    until(|| pair[0].application().state == pair[1].application().state);
    assert!(pair[1].application().count.get() > count);
}

#[test]
fn a_follower_with_a_smaller_log_catches_up_after_all_boards_restart() {
    on_both_front_ends(|| {
        for small in [(8, 2048), (4, 4096), (3, 8192)] {
            for missed in (300..2400).step_by(333) {
                let (cluster, [leader, follower, _]) = with_logs((8, 32 * 1024), small);
                cluster.commit(0..missed / 10);
                follower.kill();
                leader.commit_numbers(0..missed);
                assert_goes_on(cluster, [leader, follower]);
            }
        }
    });
}

/// The nodes free whole pages, and these begin at different entries.
#[test]
fn a_follower_with_an_equal_log_catches_up_with_a_full_one() {
    for pages in [(3, 4096), (4, 4096), (8, 2048)] {
        for before in (0..200).step_by(13) {
            let (cluster, [leader, follower, _]) = with_logs(pages, pages);
            follower.kill();
            leader.commit_numbers(0..before);
            follower.reboot();
            cluster.commit(0..150);
            cluster.fill_log();
            assert_goes_on(cluster, [leader, follower]);
        }
    }
}

/// The leader is cut off, and takes as many commands as its ring of 2 KiB allows.
#[test]
fn a_log_of_four_rings_has_space_for_the_entries_that_are_not_committed() {
    for pages in [(3, 2816), (4, 2048), (8, 1024)] {
        for command in [&[7; 8][..], &[7; 100], &[7; 190]] {
            for committed in (0..60).step_by(3) {
                let (cluster, [leader, follower, _]) = with_logs(pages, pages);
                cluster.commit(0..committed * 7 % 50);
                cluster.iter().for_each(|node| node.application().declines.set(true));
                propose_slowly(leader, command, committed);
                cluster.iter().filter(|node| **node != leader).for_each(|node| node.kill());
                propose_slowly(leader, command, 50);
                assert_goes_on(cluster, [leader, follower]);
            }
        }
    }
}

/// The leader's snapshot does not show that the change has ended, so it cannot rule out a third
/// candidate.
#[test]
fn two_voters_go_on_with_a_full_log_after_a_change_of_voters() {
    let (cluster, [leader, follower, _]) = with_logs((8, 32 * 1024), (8, 2048));
    assert_eq!(leader.set_members(Members::voters(set(&[leader, follower]))).wait(), Ok(()));
    follower.application().declines.set(true);
    while leader.status().committed == leader.status().last {
        propose_slowly(leader, &[7; 40], 1);
    }
    propose_slowly(leader, &[7; 40], 20);
    assert_goes_on(cluster, [leader, follower]);
}
