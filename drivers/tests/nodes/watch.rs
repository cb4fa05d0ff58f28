//! Tasks that wait for changes of a node's status and for events, in virtual time.

use std::cell::{Cell, RefCell};
use std::pin::pin;
use std::rc::Rc;
use std::sync::Arc;
use std::task::{Context, Poll, Wake, Waker};

use embassy_futures::poll_once;
use quoring::{Clock, Duration, Event, Halt, Members, Node, NodeSet, NodeWatch, Role, Status};
use quoring_kit::{Client, Cluster, Fault, SmallCluster, TestPlatform, node_id};

/// More than twice the election timeout.
const LONG: Duration = Duration::from_millis(2500);

/// Returns a watch that has seen the current status.
async fn watch(cluster: &Cluster, node: usize) -> NodeWatch<'static, TestPlatform> {
    let mut watch = cluster.node(node).watch();
    assert_eq!(watch.changed().await, cluster.status(node));
    watch
}

/// Starts `count` tasks that wait for the next change.
async fn watchers(cluster: &Cluster, node: usize, count: usize) -> Vec<Client<Status>> {
    let mut watchers = Vec::new();
    for _ in 0..count {
        let mut watch = watch(cluster, node).await;
        watchers.push(cluster.client(async move { watch.changed().await }));
    }
    cluster.idle().await;
    assert!(watchers.iter().all(|watcher| watcher.polls() == 1 && !watcher.is_done()));
    watchers
}

/// covers: K3
#[test]
fn each_change_of_the_leader_wakes_all_tasks_that_watch() {
    let cluster = Cluster::new();
    cluster.run(async {
        let (leader, [successor, other]) = cluster.roles().await;
        let watchers = [watchers(&cluster, leader, 5).await, watchers(&cluster, other, 5).await];
        cluster.node(leader).propose(b"one").await.unwrap();
        cluster.idle().await;
        assert!(watchers.iter().flatten().all(|watcher| watcher.polls() == 1), "a command wakes none of them");
        let before = cluster.now();
        cluster.node(leader).transfer(Some(node_id(successor))).await.unwrap();
        cluster.idle().await;
        assert_eq!(cluster.now(), before, "no task waits for a timeout");
        for watcher in watchers.iter().flatten() {
            let status = watcher.outcome();
            assert_eq!(status.role, Role::Follower);
            assert_ne!(status.leader, Some(node_id(leader)));
        }
    });
}

/// covers: K3
#[test]
fn a_change_between_two_calls_is_seen_by_the_next_one_even_if_it_was_undone() {
    let cluster = Cluster::new();
    cluster.run(async {
        let (leader, [follower, _]) = cluster.roles().await;
        let mut watches = [watch(&cluster, follower).await, watch(&cluster, follower).await];
        let before = cluster.status(follower);
        cluster.links().isolate(follower);
        cluster.sleep(LONG).await;
        assert_eq!(cluster.status(follower).leader, None);
        cluster.links().heal();
        assert_eq!(cluster.leader().await, leader);
        assert_eq!(cluster.status(follower), before, "pre-vote keeps the term");
        for watch in &mut watches {
            assert_eq!(poll_once(watch.changed()), Poll::Ready(before));
            assert!(poll_once(watch.changed()).is_pending());
        }
    });
}

/// covers: K3
#[test]
fn a_dropped_future_loses_no_change_and_does_not_cut_off_other_tasks() {
    let cluster = Cluster::new();
    cluster.run(async {
        let leader = cluster.leader().await;
        let first = watchers(&cluster, leader, 3).await;
        let mut dropped = watch(&cluster, leader).await;
        assert!(poll_once(dropped.changed()).is_pending());
        let last = watchers(&cluster, leader, 3).await;
        cluster.cancel(&last[1]);
        cluster.node(leader).transfer(None).await.unwrap();
        cluster.idle().await;
        assert_eq!(first.iter().chain(&last).filter(|watcher| watcher.is_done()).count(), 5);
        assert!(poll_once(dropped.changed()).is_ready());
    });
}

/// covers: K3
#[test]
fn a_watch_shows_new_members_and_the_end_of_recovery() {
    let cluster = Cluster::new();
    let mut watch = cluster.node(0).watch();
    let two = Members::voters(NodeSet::first(2));
    cluster.run(async {
        assert!(watch.changed().await.is_recovering, "its store is blank");
        while watch.changed().await.is_recovering {}
        let leader = cluster.leader_among([0, 1]).await;
        let node = cluster.node(leader);
        let change = cluster.client(async move { node.set_members(two).await });
        while watch.changed().await.members != two {}
        cluster.idle().await;
        assert_eq!(change.outcome(), Ok(()));
    });
}

/// covers: K3
#[test]
fn a_node_that_halts_wakes_all_tasks() {
    let cluster = Cluster::new();
    cluster.run(async {
        let (leader, [halts, _]) = cluster.roles().await;
        let node = cluster.node(halts);
        while node.poll_event().is_some() {}
        let event = cluster.client(async move { node.next_event().await });
        let watchers: Vec<_> = (0..3)
            .map(|_| {
                let mut watch = node.watch();
                cluster.client(async move {
                    while watch.changed().await.role != Role::Halted {}
                    node.halted()
                })
            })
            .collect();
        cluster.idle().await;
        cluster.store(halts).set_fault(Fault::Fails);
        cluster.node(leader).propose(b"one").await.unwrap();
        cluster.idle().await;
        watchers.iter().for_each(|watcher| assert_eq!(watcher.outcome(), Some(Halt::Append)));
        assert_eq!(event.outcome(), Event::Halted);
    });
}

/// Another thread can run a woken task at once, before the node has done anything else.
///
/// covers: K3
#[test]
fn the_reason_for_a_halt_is_known_when_a_task_is_woken() {
    thread_local! {
        static NODE: Cell<Option<Node<'static, TestPlatform>>> = const { Cell::new(None) };
        static REASON: Cell<Option<Halt>> = const { Cell::new(None) };
    }
    struct AskForReason;
    impl Wake for AskForReason {
        fn wake(self: Arc<Self>) {
            REASON.set(NODE.get().expect("the node that wakes").halted());
        }
    }

    let cluster = Cluster::new();
    cluster.run(async {
        let (leader, [halts, _]) = cluster.roles().await;
        NODE.set(Some(cluster.node(halts)));
        let (mut watch, waker) = (watch(&cluster, halts).await, Waker::from(Arc::new(AskForReason)));
        let mut changed = pin!(watch.changed());
        assert!(changed.as_mut().poll(&mut Context::from_waker(&waker)).is_pending());
        cluster.store(halts).set_fault(Fault::Fails);
        cluster.node(leader).propose(b"one").await.unwrap();
        cluster.idle().await;
        assert_eq!(REASON.get(), Some(Halt::Append));
    });
}

/// covers: K3
#[test]
fn an_event_wakes_a_task_although_the_status_is_the_same() {
    let cluster = SmallCluster::small();
    cluster.run(async {
        let leader = cluster.leader().await;
        let node = cluster.node(leader);
        while node.poll_event().is_some() {}
        let event = cluster.client(async move { node.next_event().await });
        let mut watch = node.watch();
        watch.changed().await;
        cluster.propose(leader, 0..60).await;
        cluster.idle().await;
        assert_eq!(event.outcome(), Event::SnapshotSaved { last: cluster.status(leader).snapshot });
        assert!(poll_once(watch.changed()).is_pending());
    });
}

/// Two tasks share the events of each node.
///
/// covers: K3
#[test]
fn each_event_wakes_one_task_that_waits_for_it() {
    let cluster = Cluster::new();
    let events = Rc::<RefCell<Vec<_>>>::default();
    for node in [0, 0, 1, 1, 2, 2] {
        let (handle, events, clock) = (cluster.node(node), Rc::clone(&events), cluster.clock());
        cluster.spawn(async move {
            loop {
                let event = handle.next_event().await;
                events.borrow_mut().push((clock.now(), node, event));
            }
        });
    }
    cluster.run(async {
        for _ in 0..10 {
            let leader = cluster.leader().await;
            cluster.idle().await;
            let (before, term) = (cluster.now(), cluster.status(leader).term);
            events.borrow_mut().clear();
            cluster.node(leader).transfer(None).await.unwrap();
            let successor = cluster.leader().await;
            cluster.idle().await;
            let elected = Event::BecameLeader { term: term.next().expect("a low term") };
            let of_successor = events.borrow().iter().filter(|event| **event == (before, successor, elected)).count();
            assert_eq!(of_successor, 1, "{:?}", events.borrow());
        }
        (0..3).for_each(|node| assert_eq!(cluster.node(node).refusals().lost_events, 0));
    });
}
