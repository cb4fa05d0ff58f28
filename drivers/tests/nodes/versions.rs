//! Firmware that is updated node by node, with new versions of the application's commands.

use std::cell::Cell;
use std::rc::Rc;

use quoring::{Config, Duration};
use quoring_kit::{Cluster, Mailboxes};

/// Three nodes that take snapshots, and the command versions that their firmware knows from the
/// next start on.
fn start() -> (Cluster<Mailboxes, { 16 * 1024 }, 4096>, Rc<[Cell<u8>; 3]>) {
    let versions: Rc<[Cell<u8>; 3]> = Rc::default();
    let known = Rc::clone(&versions);
    let tune = move |config: &mut Config| {
        config.command_version = known[usize::from(config.id.get())].get();
        config.snapshot_after = 20;
    };
    (Cluster::sized::<256, 64, 16, 8>(tune), versions)
}

/// Longer than it takes to elect a leader and to ask all members.
const SOON: Duration = Duration::from_millis(4000);

/// covers: K6
#[test]
fn the_version_increases_after_the_last_member_was_updated() {
    let (cluster, versions) = start();
    cluster.run(async {
        let mut next = 0..;
        for node in 0..3 {
            versions[node].set(2);
            cluster.reboot(node);
            let leader = cluster.leader().await;
            cluster.propose(leader, next.next().expect("endless")..next.start).await;
            cluster.sleep(SOON).await;
            for other in 0..3 {
                let expected = if node == 2 { 2 } else { 0 };
                assert_eq!(cluster.node(other).command_version(), expected, "after the update of node {node}");
            }
        }
        // A member that is silent does not hold up later leaders.
        let (leader, [successor, _]) = cluster.roles().await;
        cluster.kill(leader);
        cluster.sleep(SOON).await;
        assert_eq!(cluster.node(successor).command_version(), 2);
    });
}

/// covers: K6
#[test]
fn a_new_leader_with_old_firmware_does_not_lower_the_version() {
    let (cluster, versions) = start();
    versions.iter().for_each(|version| version.set(1));
    cluster.run(async {
        (0..3).for_each(|node| cluster.reboot(node));
        cluster.leader().await;
        cluster.sleep(SOON).await;
        // Newer firmware on two of three nodes changes nothing.
        versions[0].set(9);
        versions[1].set(4);
        for node in [0, 1] {
            cluster.reboot(node);
        }
        for _ in 0..4 {
            let leader = cluster.leader().await;
            cluster.node(leader).transfer(None).await.expect("all nodes are up to date");
            cluster.sleep(SOON).await;
            assert_eq!([0, 1, 2].map(|node| cluster.node(node).command_version()), [1; 3]);
        }
        versions[2].set(5);
        cluster.reboot(2);
        cluster.sleep(SOON).await;
        assert_eq!([0, 1, 2].map(|node| cluster.node(node).command_version()), [4; 3], "what all members know");
    });
}
