//! Snapshots on three nodes with small logs: saving, purging, installing and restoring.

use quoring::{Duration, LogIndex, Role};
use quoring_kit::{Client, SmallCluster, numbers};

/// covers: S1, S3, S7, P8, P9
#[test]
fn a_node_that_is_far_behind_gets_a_snapshot_and_then_entries() {
    let cluster = SmallCluster::small();
    cluster.run(async {
        let (leader, [away, _]) = cluster.roles().await;
        cluster.propose(leader, 0..20).await;
        cluster.kill(away);
        cluster.propose(leader, 20..1000).await;
        let status = cluster.status(leader);
        assert!(status.start > LogIndex(500), "the log was purged: {status:?}");
        assert!(status.start <= status.snapshot && status.snapshot > LogIndex(700), "{status:?}");
        cluster.reboot(away);
        cluster.agree_with(leader).await;
        assert!(cluster.application(away).restored() > 0);
        assert!(cluster.status(away).snapshot >= status.snapshot);
        cluster.propose(leader, 1000..1100).await;
        cluster.agree_with(leader).await;
    });
}

/// covers: S5, R11
#[test]
fn applications_restore_their_snapshots_after_a_loss_of_power() {
    let cluster = SmallCluster::small();
    cluster.run(async {
        let leader = cluster.leader().await;
        cluster.propose(leader, 0..300).await;
        cluster.agree_with(leader).await;
        (0..3).for_each(|node| cluster.kill(node));
        for node in 0..3 {
            cluster.reboot(node);
            let status = cluster.status(node);
            assert_eq!(status.committed, status.snapshot, "the entries that the snapshot covers are committed");
            assert!(status.committed > LogIndex(200) && status.committed <= status.durable, "{status:?}");
        }
        let leader = cluster.leader().await;
        cluster.agree_with(leader).await;
        cluster.propose(leader, 0..1).await;
        cluster.agree_with(leader).await;
        for node in 0..3 {
            assert_eq!(cluster.application(node).restored(), 1);
            assert_eq!(cluster.applied(node), numbers((0..300).chain([0])));
        }
    });
}

/// covers: P10, P12
#[test]
fn without_snapshots_the_log_fills_up_and_proposals_are_refused() {
    let cluster = SmallCluster::small();
    cluster.run(async {
        let leader = cluster.leader().await;
        let taken = cluster.fill_log(leader).await;
        assert!(taken > 100, "the log takes {taken} entries");
        assert_eq!((cluster.status(leader).role, cluster.status(leader).start), (Role::Leader, LogIndex::ZERO));
        // The full log still has space for votes.
        cluster.kill(leader);
        let next = cluster.leader().await;
        cluster.reboot(leader);
        cluster.sleep(Duration::from_millis(1000)).await;
        (0..3).for_each(|node| cluster.application(node).decline_snapshots(false));
        // An application that declined is asked again later.
        cluster.sleep(Duration::from_millis(20_000)).await;
        cluster.propose(next, taken..taken + 50).await;
        cluster.agree_with(next).await;
        assert_eq!(cluster.applied(next), numbers(0..taken + 50));
    });
}

/// The follower finds the damage when it has the whole snapshot. The leader only sees that it must
/// send it again. It does so more and more rarely, until the next snapshot is saved.
///
/// covers: S1, L14
#[test]
fn a_damaged_snapshot_is_sent_with_growing_pauses() {
    let cluster = SmallCluster::small();
    cluster.run(async {
        let (leader, [away, _]) = cluster.roles().await;
        cluster.propose(leader, 0..20).await;
        cluster.kill(away);
        cluster.propose(leader, 20..600).await;
        cluster.sleep(Duration::from_millis(5000)).await;
        cluster.store(leader).damage_snapshot();
        let before = cluster.store(away).counts().snapshots;
        cluster.reboot(away);
        cluster.sleep(Duration::from_millis(10_000)).await;
        let begun = cluster.store(away).counts().snapshots - before;
        assert!((2..10).contains(&begun), "begun {begun} times in ten seconds");
        assert_eq!(cluster.application(away).restored(), usize::from(before > 0), "a damaged snapshot is not restored");
        cluster.propose(leader, 600..700).await;
        cluster.agree_with(leader).await;
    });
}

/// covers: C12, S4
#[test]
fn reads_wait_while_the_application_restores_a_snapshot() {
    let cluster = SmallCluster::small();
    cluster.run(async {
        let (leader, [slow, _]) = cluster.roles().await;
        cluster.propose(leader, 0..20).await;
        cluster.agree_with(leader).await;
        let application = cluster.application(slow);
        application.stop();
        cluster.propose(leader, 20..21).await;
        cluster.sleep(Duration::from_millis(200)).await;
        let node = cluster.node(slow);
        let readers: Vec<_> = (0..30).map(|_| cluster.client(async move { node.read().await })).collect();
        cluster.sleep(Duration::from_millis(200)).await;
        assert!(!readers.iter().any(Client::is_done), "the entry is not applied yet");
        cluster.propose(leader, 21..1000).await;
        cluster.sleep(Duration::from_millis(2000)).await;
        let status = cluster.status(slow);
        assert!(status.applied < LogIndex(30) && status.snapshot > LogIndex(500), "{status:?}");
        application.finish_step();
        cluster.sleep(Duration::from_millis(10)).await;
        assert_eq!((cluster.applied(slow).len(), application.restored()), (21, 0), "it has begun to restore");
        assert!(!readers.iter().any(Client::is_done), "reads ended while the state was being replaced");
        application.resume();
        cluster.agree_with(leader).await;
        assert!(readers.iter().all(Client::is_done));
    });
}

/// A new leader can continue to send a snapshot that the last leader began to send, if both have
/// the same one. So a node that applies many entries at once must not save its snapshot later.
#[test]
fn all_nodes_save_snapshots_after_the_same_entries() {
    let cluster = SmallCluster::small();
    cluster.run(async {
        let leader = cluster.leader().await;
        for first in (0..420).step_by(7) {
            let commands = numbers(first..first + 7);
            let commands: Vec<&[u8]> = commands.iter().map(Vec::as_slice).collect();
            cluster.node(leader).try_propose_all(&commands).unwrap().await.unwrap();
        }
        cluster.agree_with(leader).await;
        assert_eq!([0, 1, 2].map(|node| cluster.status(node).snapshot), [LogIndex(400); 3]);
    });
}
