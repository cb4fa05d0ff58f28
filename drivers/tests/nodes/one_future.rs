//! The order in which the tasks of a node run in one future, with a store that blocks.

use std::cell::RefCell;
use std::rc::Rc;
use std::task::Poll;

use embassy_futures::poll_once;
use quoring_kit::{Cluster, response};

/// Starts three nodes with one future each, and returns their leader.
fn start() -> (Cluster, usize) {
    let cluster = Cluster::new();
    let leader = restart(&cluster);
    (cluster, leader)
}

/// Starts all nodes again, with one future each, and returns their leader.
fn restart(cluster: &Cluster) -> usize {
    cluster.reboot_in_one_future();
    cluster.run(async {
        let leader = cluster.leader().await;
        cluster.idle().await;
        leader
    })
}

/// Records what a node does from now on. The result has the number of batches that it had written
/// when it sent each frame, and the number at the end.
fn watch(cluster: &Cluster, node: usize) -> impl Fn() -> (Vec<usize>, usize) {
    let (store, frames) = (cluster.store(node).clone(), Rc::<RefCell<Vec<usize>>>::default());
    let before = store.counts().appends;
    let written = move || store.counts().appends - before;
    let (sent, written_by_then) = (Rc::clone(&frames), written.clone());
    cluster.links().filter(move |from, _, _| {
        if from == node {
            sent.borrow_mut().push(written_by_then());
        }
        true
    });
    move || (frames.take(), written())
}

/// The followers then write at the same time as the leader.
///
/// covers: P6
#[test]
fn entries_are_sent_before_they_are_written() {
    let (cluster, leader) = start();
    let done = watch(&cluster, leader);
    let _pending = cluster.node(leader).try_propose(b"first").expect("it leads");
    cluster.poll(leader);
    assert_eq!(done(), (vec![0, 0], 1));
}

/// Twelve commands of 64 bytes take four frames.
#[test]
fn one_write_takes_as_many_entries_as_the_batch_buffer() {
    let writes = |set_batch: fn(&Cluster, usize)| {
        let cluster = Cluster::new();
        (0..3).for_each(|node| set_batch(&cluster, node));
        let leader = restart(&cluster);
        let done = watch(&cluster, leader);
        let pending = [[7; 64]; 12].map(|command| cluster.node(leader).try_propose(&command).expect("there is space"));
        for pending in pending {
            cluster.run(pending).expect("it is committed");
        }
        done().1
    };
    assert_eq!(writes(Cluster::set_batch::<256>), 4);
    assert_eq!(writes(Cluster::set_batch::<1024>), 1);
}

#[test]
fn several_received_frames_need_one_write_and_one_response() {
    let (cluster, leader) = start();
    let done = watch(&cluster, leader);
    let pending = [b"1", b"2", b"3"].map(|command| {
        let pending = cluster.node(leader).try_propose(command).expect("there is space");
        cluster.poll(leader);
        pending
    });
    assert_eq!(done(), (vec![0, 0, 1, 1, 2, 2], 3), "each command in its own frames");
    let follower = (leader + 1) % 3;
    let done = watch(&cluster, follower);
    (0..20).for_each(|_| cluster.poll(follower));
    assert_eq!(done(), (vec![1], 1));
    (0..20).for_each(|_| cluster.poll(leader));
    for (count, pending) in (1..).zip(pending) {
        assert_eq!(poll_once(pending), Poll::Ready(Ok(response(count))));
    }
}
