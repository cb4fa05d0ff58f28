//! Snapshots that are written while commands are applied.

use std::cell::RefCell;
use std::rc::Rc;

use quoring::{Clock, Committed, Duration, Halt, LogIndex, Node, Platform, Save, SaveError, Step};
use quoring_kit::{Client, Cluster, Fault, Mailboxes, SmallCluster, Store, TestPlatform, VirtualClock};

/// How long each write to a store takes: a batch of the log, or a piece of a snapshot.
const WRITE: Duration = Duration::from_millis(1);

/// Nodes whose logs never have to be purged.
type Large = Cluster<Mailboxes, { 256 * 1024 }, { 16 * 1024 }>;
/// The detached snapshot of an application that does not write it.
type Held = Rc<RefCell<Option<Save<'static, 'static, TestPlatform>>>>;

/// Sends commands in a session until the node has saved a snapshot. Returns the longest response
/// time before that, and while the snapshot was saved.
async fn measure<P: Platform>(node: Node<'static, P>, store: Store, clock: VirtualClock) -> [Duration; 2] {
    let mut session = node.session().await.expect("there is a leader");
    let mut longest = [Duration::ZERO; 2];
    while node.status().snapshot == LogIndex::ZERO {
        let start = clock.now();
        session.propose(&[0; 8]).await.expect("the session goes on");
        let longest = &mut longest[usize::from(store.counts().snapshots > 0)];
        *longest = (*longest).max(clock.now() - start);
    }
    longest
}

/// Measures the response times of clients at different nodes, the first one at the leader. The
/// snapshots contain 4 KiB, in pieces of 64 bytes.
fn response_times(clients: usize, detaches: bool) -> Vec<[Duration; 2]> {
    // A no-op, the sessions, and 455 commands of 8 bytes and a length.
    let entries = 1 + clients as u32 + 455;
    let cluster: Large = Cluster::sized::<256, 64, 16, 8>(move |config| config.snapshot_after = entries);
    cluster.run(async {
        let (leader, [follower, other]) = cluster.roles().await;
        for node in 0..3 {
            cluster.application(node).detach_snapshots(detaches);
            cluster.store(node).set_write_time(WRITE);
        }
        let client = |node| cluster.client(measure(cluster.node(node), cluster.store(node).clone(), cluster.clock()));
        let clients: Vec<_> = [leader, follower, other].into_iter().take(clients).map(client).collect();
        while !clients.iter().all(Client::is_done) {
            cluster.sleep(WRITE).await;
        }
        assert!(cluster.store(leader).snapshot_bytes().len() > 4096);
        clients.iter().map(Client::outcome).collect()
    })
}

/// covers: K4
#[test]
fn response_times_at_most_double_while_a_detached_snapshot_is_saved() {
    assert_eq!(response_times(1, true), [[WRITE, Duration(2 * WRITE.0)]]);
    for [usual, saving] in response_times(3, true) {
        assert!(saving.0 <= 2 * usual.0, "{usual:?} before, {saving:?} while the snapshot is saved");
    }
    // Without `detach`, no command is applied while 64 pieces are written.
    assert_eq!(response_times(1, false), [[WRITE, Duration(66 * WRITE.0)]]);
}

/// covers: K4, S6
#[test]
fn a_detached_snapshot_has_the_state_and_the_sessions_after_its_entry() {
    let cluster = SmallCluster::small();
    cluster.run(async {
        let (leader, followers) = cluster.roles().await;
        for node in 0..3 {
            cluster.store(node).set_write_time(WRITE);
            // The leader saves in the other way, so that its bytes can be compared.
            cluster.application(node).detach_snapshots(node != leader);
        }
        let mut session = cluster.node(followers[0]).session().await.expect("there is a leader");
        for number in 0..70_u64 {
            session.propose(&number.to_le_bytes()).await.expect("the session goes on");
        }
        cluster.agree_with(leader).await;
        cluster.sleep(Duration::from_millis(100)).await;
        for node in followers {
            assert_eq!(cluster.application(node).saved(), 1);
            assert_eq!(cluster.store(node).snapshot(), cluster.store(leader).snapshot());
            assert_eq!(cluster.store(node).snapshot_bytes(), cluster.store(leader).snapshot_bytes());
        }
        // The entries after the snapshot are applied again, to the state that it contains.
        let applied = cluster.applied(leader);
        (0..3).for_each(|node| cluster.reboot(node));
        let leader = cluster.leader().await;
        cluster.agree(70).await;
        assert_eq!((cluster.application(leader).restored(), cluster.applied(leader)), (1, applied));
    });
}

/// Applies commands, and keeps the detached snapshot until the test takes it.
async fn hold(held: Held, mut committed: Committed<'static, TestPlatform>) {
    loop {
        match committed.next().await {
            Ok(Step::Apply(entry)) => entry.respond(b""),
            Ok(Step::Save(save)) => {
                let save = save.detach().await.expect("the store works");
                assert!(held.replace(Some(save)).is_none(), "one snapshot at a time");
            }
            Ok(Step::Restore(mut restore)) => {
                while restore.read(&mut [0; 64]).await.expect("the store works") > 0 {}
                restore.finish().expect("it was read to its end");
            }
            Ok(Step::Timer(_)) => {}
            Err(_) => return,
        }
    }
}

/// Starts a cluster in which one follower holds its first snapshot, and returns the leader and it.
async fn start_holding(cluster: &SmallCluster, held: &Held) -> (usize, usize) {
    let (leader, [follower, _]) = cluster.roles().await;
    cluster.reboot_with(follower, |_, _, committed| hold(Rc::clone(held), committed));
    cluster.propose(leader, 0..150).await;
    while cluster.status(follower).applied < LogIndex(150) {
        cluster.sleep(WRITE).await;
    }
    assert!(held.borrow().as_ref().is_some_and(|save| save.index() <= LogIndex(60)), "{held:?}");
    assert_eq!(cluster.status(follower).snapshot, LogIndex::ZERO);
    (leader, follower)
}

#[test]
fn a_dropped_snapshot_lets_the_node_request_the_next_one() {
    let (cluster, held) = (SmallCluster::small(), Held::default());
    cluster.run(async {
        let (_, follower) = start_holding(&cluster, &held).await;
        drop(held.take());
        cluster.sleep(Duration::from_millis(10)).await;
        let save = held.take().expect("the next snapshot");
        assert_eq!(save.index(), cluster.status(follower).applied);
        save.finish().await.expect("the store works");
        assert!(cluster.status(follower).snapshot >= LogIndex(150));
    });
}

/// covers: S2
#[test]
fn a_snapshot_from_the_leader_replaces_a_detached_one() {
    let (cluster, held) = (SmallCluster::small(), Held::default());
    cluster.run(async {
        let (leader, follower) = start_holding(&cluster, &held).await;
        cluster.links().isolate(follower);
        cluster.propose(leader, 150..1000).await;
        cluster.links().heal();
        cluster.until(|| cluster.status(follower).applied >= LogIndex(1000)).await;
        let installed = cluster.status(follower).snapshot;
        assert!(installed > LogIndex(500), "{installed}");
        let mut save = held.take().expect("the old snapshot");
        assert_eq!(save.write(b"late").await, Err(SaveError::Superseded));
        assert_eq!(save.finish().await, Err(SaveError::Superseded));
        assert_eq!(cluster.status(follower).snapshot, installed);
    });
}

#[test]
fn a_detached_snapshot_of_a_halted_node_cannot_be_written() {
    let (cluster, held) = (SmallCluster::small(), Held::default());
    cluster.run(async {
        let (leader, follower) = start_holding(&cluster, &held).await;
        cluster.store(follower).set_fault(Fault::Fails);
        cluster.propose(leader, 150..151).await;
        cluster.sleep(Duration::from_millis(100)).await;
        let mut save = held.take().expect("the snapshot");
        assert_eq!(save.write(b"late").await, Err(SaveError::Halted(Halt::Append)));
    });
}
