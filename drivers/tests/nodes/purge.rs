//! The log is purged also if the future that saved the snapshot was dropped.

use std::pin::pin;
use std::rc::Rc;

use embassy_futures::poll_once;
use quoring::{Committed, LogIndex, Node, Platform, Step};
use quoring_kit::{Application, Cluster, Mailboxes};

/// Saves one snapshot, and drops the future as soon as the snapshot is durable.
async fn apply<P: Platform>(_: Rc<Application>, node: Node<'static, P>, mut committed: Committed<'static, P>) {
    loop {
        match committed.next().await.expect("the node runs") {
            Step::Apply(entry) => entry.respond(b""),
            Step::Save(mut save) if node.status().snapshot == LogIndex::ZERO => {
                save.write(b"state").await.expect("there is space");
                let mut finish = pin!(save.finish());
                while node.status().snapshot == LogIndex::ZERO {
                    let _ = poll_once(finish.as_mut());
                }
            }
            _ => {}
        }
    }
}

/// covers: P9, S3
#[test]
fn a_snapshot_lets_the_log_be_purged_although_its_future_was_dropped() {
    let cluster =
        Cluster::<Mailboxes, { 64 * 1024 }, 1024>::sized::<256, 64, 16, 8>(|config| config.snapshot_after = 20);
    (0..3).for_each(|node| cluster.reboot_with(node, apply));
    cluster.run(async {
        let leader = cluster.leader().await;
        while cluster.status(leader).snapshot == LogIndex::ZERO {
            cluster.propose(leader, 0..1).await;
        }
        let covered = cluster.status(leader).snapshot;
        cluster.propose(leader, 0..10).await;
        let purgeable = cluster.store(leader).purgeable();
        assert!(purgeable >= covered, "the snapshot covers {covered:?}, the store may purge {purgeable:?}");
    });
}
