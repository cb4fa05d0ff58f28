//! The order in which the tasks of a node run in one future, with a store that blocks.

use crate::*;

/// Starts three nodes with one future each, and returns them when they are idle.
fn start(setup: Setup) -> (Nodes, [Member; 3]) {
    let started = setup.in_one_future().elect();
    idle();
    started
}

/// Records what a node does from now on. The result has the number of batches that it had written
/// when it sent each message, and the number at the end.
fn watch(cluster: &Nodes, node: Member) -> impl Fn() -> (Vec<usize>, usize) {
    let (messages, appends) = (shared::<RefCell<Vec<usize>>>(), &node.store.appends);
    appends.set(0);
    cluster.links.filter(move |from, _, _| {
        messages.borrow_mut().extend((from == node.number).then(|| appends.get()));
        true
    });
    move || (messages.take(), appends.get())
}

/// The followers then write at the same time as the leader.
#[test]
fn entries_are_sent_before_they_are_written() {
    let (cluster, [leader, ..]) = start(Setup::new());
    let done = watch(&cluster, leader);
    let _proposal = leader.try_propose(b"first").unwrap();
    leader.poll();
    assert_eq!(done(), (vec![0, 0], 1));
}

/// Twelve commands of 64 bytes take four messages.
#[test]
fn one_write_takes_as_many_entries_as_the_batch_buffer() {
    let writes = |setup| {
        let (cluster, [leader, ..]) = start(setup);
        let done = watch(&cluster, leader);
        let proposals = [[7; 64]; 12].map(|command| leader.try_propose(&command).unwrap());
        assert!(proposals.into_iter().all(|proposal| proposal.wait().is_ok()));
        done().1
    };
    assert!(writes(Setup::new()) <= 4);
    assert_eq!(writes(Setup::new().memory(sized::<_, 256, 64, 256, 16, 8, 256, 1024>())), 1);
}

#[test]
fn several_received_messages_need_one_write_and_one_response() {
    let (cluster, [leader, follower, _]) = start(Setup::new());
    let done = watch(&cluster, leader);
    let proposals = [b"1", b"2", b"3"].map(|command| leader.try_propose(command).inspect(|_| leader.poll()).unwrap());
    assert_eq!(done(), (vec![0, 0, 1, 1, 2, 2], 3), "each command in its own messages");
    let done = watch(&cluster, follower);
    (0..20).for_each(|_| follower.poll());
    assert_eq!(done(), (vec![1], 1));
    (0..20).for_each(|_| leader.poll());
    assert_eq!(proposals.map(poll_once), [1, 2, 3].map(|count| Poll::Ready(Ok(response(count)))));
}

/// A lost wake-up would show as a wait for the next heartbeat.
#[test]
fn no_request_waits_for_a_timeout() {
    on_both_front_ends(|| {
        let limit = ms(20);
        for write_time in [Duration::ZERO, Duration(100)] {
            let (cluster, nodes) = start(Setup::small());
            cluster.iter().for_each(|node| node.store.write_time.set(write_time));
            for node in nodes {
                let mut session = node.request_session().within(limit).expect("a session in time").unwrap();
                // These are more than fit between two snapshots.
                for number in numbers(0..60) {
                    session.propose(&number).within(limit).expect("a response in time").unwrap();
                    node.request_read().within(limit).expect("a read in time").unwrap();
                }
            }
        }
    });
}

#[test]
fn a_follower_learns_of_the_last_commit_without_a_heartbeat() {
    on_both_front_ends(|| {
        let (cluster, [leader, ..]) = start(Setup::new());
        for count in 1..=20 {
            leader.offer(b"next").at_once().unwrap();
            assert_eq!(cluster.applied().len(), count);
        }
    });
}
