//! Tasks that wait for changes of a node's status and for events.

use std::sync::Arc;
use std::task::{Context, Wake, Waker};

use crate::*;

/// Returns a watch that has seen the current status.
fn watch(node: Member) -> &'static mut NodeWatch<'static, TestPlatform> {
    let watch = leak(node.watch());
    assert_eq!(watch.changed().at_once(), node.status());
    watch
}

/// Starts a task that waits for the next change.
fn watcher(node: Member) -> Client<Status> {
    watch(node).changed().start_waiting()
}

#[test]
fn each_change_of_the_leader_wakes_all_tasks_that_watch() {
    let (_, [leader, successor, other]) = elect();
    let watchers: Vec<_> = [leader, other].repeat(5).into_iter().map(watcher).collect();
    leader.commit(b"one");
    idle();
    assert!(watchers.iter().all(|watcher| watcher.polls() == 1), "a command wakes none of them");
    leader.transfer(Some(successor.id)).at_once().unwrap();
    idle();
    for status in watchers.iter().map(Client::outcome) {
        assert!(status.role == Role::Follower && status.leader != Some(leader.id), "{status:?}");
    }
}

#[test]
fn a_change_between_two_calls_is_seen_by_the_next_one_even_if_it_was_undone() {
    let (cluster, [leader, follower, _]) = elect();
    let (watches, before) = ([follower; 2].map(watch), follower.status());
    follower.isolate();
    until(|| follower.status().leader.is_none());
    cluster.links.heal();
    assert_eq!((cluster.leader(), follower.status()), (leader, before), "pre-vote keeps the term");
    for watch in watches {
        assert_eq!([poll_once(watch.changed()), poll_once(watch.changed())], [Poll::Ready(before), Poll::Pending]);
    }
}

#[test]
fn a_dropped_future_loses_no_change_and_does_not_cut_off_other_tasks() {
    let (_, [leader, ..]) = elect();
    let (first, dropped) = ([leader; 3].map(watcher), watch(leader));
    assert!(poll_once(dropped.changed()).is_pending());
    let last = [leader; 3].map(watcher);
    executor().cancel(&last[1]);
    leader.transfer(None).wait().unwrap();
    idle();
    assert_eq!(first.iter().chain(&last).filter(|watcher| watcher.is_done()).count(), 5);
    assert!(poll_once(dropped.changed()).is_ready());
}

#[test]
fn a_watch_shows_new_members_and_the_end_of_recovery() {
    let cluster = Setup::new().start();
    let (mut watch, two) = (cluster[0].watch(), Members::voters(NodeSet::first(2)));
    assert!(watch.changed().wait().is_recovering, "its store is blank");
    while watch.changed().wait().is_recovering {}
    let change = cluster.leader_among(&cluster[..2]).set_members(two).start();
    while watch.changed().wait().members != two {}
    idle();
    assert_eq!(change.outcome(), Ok(()));
}

/// Another thread can run a woken task at once, before the node has done anything else.
#[test]
fn a_node_that_halts_wakes_all_tasks_and_already_knows_the_reason() {
    thread_local! {
        static NODE: Cell<Option<Member>> = const { Cell::new(None) };
        static REASON: Cell<Option<Halt>> = const { Cell::new(None) };
    }
    struct AskForReason;
    impl Wake for AskForReason {
        fn wake(self: Arc<Self>) {
            REASON.set(NODE.get().expect("the node that wakes").halted());
        }
    }

    let (_, [leader, node, _]) = elect();
    node.events();
    let (event, watchers) = (node.next_event().start(), [node; 3].map(watcher));
    halt(node, leader);
    assert_eq!((event.outcome(), watchers.map(|watcher| watcher.outcome().role)), (Event::Halted, [Role::Halted; 3]));

    let (_, [leader, node, _]) = elect();
    NODE.set(Some(node));
    let (mut changed, waker) = (pin!(watch(node).changed()), Waker::from(Arc::new(AskForReason)));
    assert!(changed.as_mut().poll(&mut Context::from_waker(&waker)).is_pending());
    halt(node, leader);
    assert_eq!(REASON.get(), Some(Halt::Append));
}

#[test]
fn an_event_wakes_a_task_although_the_status_is_the_same() {
    let (_, [leader, ..]) = Setup::small().elect();
    leader.events();
    let (event, watch) = (leader.next_event().start(), watch(leader));
    leader.commit_numbers(0..60);
    idle();
    assert_eq!(event.outcome(), Event::SnapshotSaved { last: leader.status().snapshot });
    assert!(poll_once(watch.changed()).is_pending());
}

/// Two tasks share the events of each node.
#[test]
fn each_event_wakes_one_task_that_waits_for_it() {
    let (cluster, events) = (Setup::new().start(), shared::<RefCell<Vec<_>>>());
    for node in [0, 0, 1, 1, 2, 2].map(|number| cluster[number]) {
        node.spawn(async move {
            loop {
                let event = node.next_event().await;
                events.borrow_mut().push((now(), node, event));
            }
        });
    }
    for _ in 0..10 {
        let leader = cluster.leader();
        idle();
        let (before, term) = (now(), leader.status().term.next().unwrap());
        leader.transfer(None).wait().unwrap();
        let elected = (before, cluster.leader(), Event::BecameLeader { term });
        idle();
        assert_eq!(events.take().iter().filter(|event| **event == elected).count(), 1);
    }
    assert_eq!(cluster.each(|node| node.refusals().lost_events), [0; 3]);
}

#[test]
fn the_watermarks_show_what_is_committed_and_applied() {
    let (_, [leader, ..]) = elect();
    let (mut watermarks, first) = (leader.watermarks(), leader.try_propose(b"one").unwrap());
    let index = first.index();
    first.wait().unwrap();
    leader.application().stop();
    let _second = leader.propose(b"two").start_waiting();
    assert_eq!((watermarks.applied(), watermarks.committed()), (index, index.next()));
}
