//! Linearizable reads on all nodes of a cluster, in virtual time.

use std::cell::Cell;
use std::rc::Rc;

use embassy_futures::poll_once;
use embassy_futures::select::select;
use quoring::{Config, Duration, LogIndex, Refused, Role};
use quoring_core::wire::Message;
use quoring_kit::{Client, Cluster, Fault, commands, node_id, response};

type Read = Client<Result<LogIndex, Refused>>;

fn read(cluster: &Cluster, node: usize) -> Read {
    let node = cluster.node(node);
    cluster.client(async move { node.read().await })
}

fn with_lease(config: &mut Config) {
    config.lease_drift = Some(1000);
}

/// covers: C12
#[test]
fn a_read_on_any_node_sees_everything_committed_before_it() {
    let cluster = Cluster::new();
    cluster.run(async {
        let (leader, followers) = cluster.roles().await;
        assert_eq!(cluster.node(leader).propose(b"one").await, Ok(response(1)));
        let (before, committed) = (cluster.now(), cluster.node(leader).status().committed);
        for node in [leader, followers[0], followers[1]] {
            assert_eq!(cluster.node(node).read().await, Ok(committed));
            assert_eq!(cluster.applied(node), commands(&["one"]));
        }
        assert_eq!(cluster.now(), before);
    });
}

/// A follower repeats its request after a heartbeat interval, long before its election timeout.
///
/// covers: C12, F3
#[test]
fn a_lost_read_request_is_repeated_after_a_heartbeat_interval() {
    let cluster = Cluster::new();
    cluster.run(async {
        let (_, followers) = cluster.roles().await;
        let (losses, lost) = (Rc::new(Cell::new(0)), Cell::new(0));
        let due = Rc::clone(&losses);
        cluster.links().filter(move |_, _, message| {
            let loses = matches!(message, Message::ReadIndex(_)) && lost.get() < due.get();
            lost.set(lost.get() + i32::from(loses));
            !loses
        });
        // At different times before the next deadline of the ticker.
        for _ in 0..20 {
            cluster.sleep(Duration::from_millis(330)).await;
            losses.set(losses.get() + 1);
            let before = cluster.now();
            assert!(cluster.node(followers[0]).read().await.is_ok());
            let waited = cluster.now() - before;
            assert!(waited > Duration::ZERO && waited <= Duration::from_millis(200), "{waited:?}");
        }
    });
}

/// A read round and an entry are pending for each peer. They need two frames.
///
/// covers: P9, C12, R9
#[test]
fn several_pending_frames_are_sent_without_delay() {
    let cluster = Cluster::new();
    cluster.run(async {
        let (leader, _) = cluster.roles().await;
        let node = cluster.node(leader);
        cluster.idle().await;
        let before = cluster.now();
        let mut reading = node.read();
        assert!(poll_once(&mut reading).is_pending());
        let pending = node.try_propose(b"one").unwrap();
        assert_eq!((pending.await, reading.await.is_ok()), (Ok(response(1)), true));
        assert_eq!(cluster.now(), before);
    });
}

/// The first read starts a round. All others share the next one.
///
/// covers: C12, R7
#[test]
fn a_thousand_reads_share_two_rounds() {
    let cluster = Cluster::new();
    cluster.run(async {
        let (leader, followers) = cluster.roles().await;
        for (node, asked) in [(leader, 0), (followers[0], 2)] {
            let confirms = Rc::<Cell<usize>>::default();
            let reads = Rc::<Cell<usize>>::default();
            let counters = (Rc::clone(&confirms), Rc::clone(&reads));
            cluster.links().filter(move |_, _, message| {
                match message {
                    Message::ConfirmLeadership(_) => counters.0.set(counters.0.get() + 1),
                    Message::ReadIndex(_) => counters.1.set(counters.1.get() + 1),
                    _ => {}
                }
                true
            });
            let before = cluster.now();
            let readers: Vec<_> = (0..1000).map(|_| read(&cluster, node)).collect();
            cluster.idle().await;
            assert!(readers.iter().all(|reader| reader.is_done() && reader.outcome().is_ok()));
            assert_eq!((confirms.get(), reads.get(), cluster.now()), (2 * 2, asked, before));
            // Each read is woken only when it can make progress.
            assert!(readers.iter().all(|reader| reader.polls() <= 4));
        }
    });
}

/// Scenario 50: the old leader does not know the new one yet, and lacks an entry that the new one
/// has committed.
///
/// covers: C12, R7
#[test]
fn a_read_on_a_deposed_leader_fails() {
    let cluster = Cluster::tuned(|config| {
        // Node 0 stays leader for a long time without its followers, while these elect another one.
        let timeout = if config.id == node_id(0) { 5000 } else { 500 };
        config.election_timeout = Duration::from_millis(timeout);
    });
    cluster.run(async {
        cluster.elect(0).await;
        cluster.links().isolate(0);
        let leader = cluster.leader_among([1, 2]).await;
        assert_eq!(cluster.node(leader).propose(b"new").await, Ok(response(1)));
        assert_eq!(cluster.node(0).status().role, Role::Leader);
        let reader = read(&cluster, 0);
        cluster.sleep(Duration::from_millis(1000)).await;
        assert_eq!((cluster.node(0).status().role, reader.is_done()), (Role::Leader, false));
        cluster.links().heal();
        assert_eq!(cluster.leader().await, leader);
        assert_eq!(reader.outcome(), Err(Refused::NoLeader));
        assert_eq!(cluster.node(0).read().await.map(|_| cluster.applied(0)), Ok(commands(&["new"])));
    });
}

/// covers: C12, R7
#[test]
fn a_read_fails_when_the_leader_is_lost() {
    let cluster = Cluster::new();
    cluster.run(async {
        assert_eq!(cluster.node(0).read().await, Err(Refused::Recovering));
        let (leader, followers) = cluster.roles().await;
        cluster.kill(leader);
        let at_follower = read(&cluster, followers[0]);
        cluster.leader().await;
        assert_eq!(at_follower.outcome(), Err(Refused::NoLeader));
        let (leader, _) = cluster.roles().await;
        (0..3).filter(|&node| node != leader).for_each(|node| cluster.kill(node));
        let at_leader = read(&cluster, leader);
        cluster.sleep(Duration::from_millis(3000)).await;
        assert_eq!(at_leader.outcome(), Err(Refused::NoLeader));
    });
}

/// covers: C12
#[test]
fn a_leader_with_a_lease_reads_without_sending_messages() {
    let cluster = Cluster::tuned(with_lease);
    cluster.run(async {
        let (leader, [follower, _]) = cluster.roles().await;
        cluster.node(leader).propose(b"one").await.unwrap();
        cluster.sleep(Duration::from_millis(500)).await;
        let frames = cluster.links().count(|_| true);
        let before = cluster.now();
        for _ in 0..100 {
            assert!(cluster.node(leader).read().await.is_ok());
        }
        assert_eq!((frames.get(), cluster.now()), (0, before));
        let confirms = cluster.links().count(|message| matches!(message, Message::ConfirmLeadership(_)));
        assert!(cluster.node(follower).read().await.is_ok());
        assert_eq!((confirms.get(), cluster.now()), (0, before));
    });
}

/// covers: C12
#[test]
fn a_lease_ends_before_another_leader_can_be_elected() {
    for seed in 0..30 {
        let cluster = Cluster::tuned(move |config| {
            with_lease(config);
            config.seed = seed;
        });
        cluster.run(async {
            let (leader, followers) = cluster.roles().await;
            cluster.sleep(Duration::from_millis(500)).await;
            cluster.links().isolate(leader);
            let (isolated, mut last_read) = (cluster.now(), None);
            while followers.iter().all(|&node| cluster.status(node).role != Role::Leader) {
                if let std::task::Poll::Ready(Ok(_)) = poll_once(cluster.node(leader).read()) {
                    last_read = Some(cluster.now());
                }
                cluster.sleep(Duration::from_millis(1)).await;
            }
            let (elected, last_read) = (cluster.now(), last_read.expect("it has a lease when it is cut off"));
            assert!(last_read - isolated > Duration::from_millis(500), "the lease lasts for a while");
            assert!(last_read < elected, "{last_read:?} {elected:?}");
        });
    }
}

/// covers: C12, R7, R9
#[test]
fn a_cancelled_read_does_not_block_other_reads() {
    let cluster = Cluster::new();
    cluster.run(async {
        let (leader, [follower, _]) = cluster.roles().await;
        for node in [leader, follower] {
            // The reads wait for the round, or for the application.
            for application in [false, true] {
                if application {
                    cluster.application(node).stop();
                    let proposer = cluster.node(leader);
                    _ = cluster.client(async move { proposer.propose(b"more").await });
                    cluster.idle().await;
                } else {
                    cluster.links().filter(|_, _, message| !matches!(message, Message::ConfirmLeadershipResponse(_)));
                }
                let readers: Vec<_> = (0..10).map(|_| read(&cluster, node)).collect();
                cluster.idle().await;
                assert!(readers.iter().all(|reader| !reader.is_done()));
                for gone in [0, 4, 5, 9] {
                    cluster.cancel(&readers[gone]);
                    cluster.idle().await;
                }
                cluster.links().heal();
                cluster.application(node).resume();
                cluster.sleep(Duration::from_millis(150)).await;
                for (index, reader) in readers.iter().enumerate() {
                    assert_eq!(reader.is_done(), ![0, 4, 5, 9].contains(&index), "{index}");
                }
            }
        }
    });
}

/// covers: C12, R7, R9
#[test]
fn a_read_waits_for_the_application_and_not_longer() {
    let cluster = Cluster::new();
    cluster.run(async {
        let (leader, [follower, _]) = cluster.roles().await;
        cluster.application(follower).stop();
        for _ in 0..3 {
            cluster.node(leader).propose(b"more").await.unwrap();
        }
        let before = cluster.now();
        let reader = read(&cluster, follower);
        cluster.idle().await;
        assert!(!reader.is_done());
        cluster.application(follower).resume();
        cluster.idle().await;
        let index = reader.outcome().unwrap();
        assert_eq!((index, cluster.now()), (cluster.node(leader).status().committed, before));
        assert_eq!(cluster.applied(follower).len(), 3);
    });
}

/// covers: C12, D6, R7
#[test]
fn a_read_fails_when_its_node_halts() {
    for at_leader in [true, false] {
        for application in [true, false] {
            let cluster = Cluster::new();
            cluster.run(async {
                let (leader, [follower, _]) = cluster.roles().await;
                let node = if at_leader { leader } else { follower };
                if application {
                    cluster.application(node).stop();
                    let proposer = cluster.node(leader);
                    _ = cluster.client(async move { proposer.propose(b"more").await });
                    cluster.idle().await;
                } else {
                    cluster.links().filter(|_, _, message| !matches!(message, Message::ConfirmLeadershipResponse(_)));
                }
                let reader = read(&cluster, node);
                cluster.idle().await;
                assert!(!reader.is_done());
                cluster.store(node).set_fault(Fault::Fails);
                let proposer = cluster.node(leader);
                _ = cluster.client(async move { proposer.propose(b"last").await });
                cluster.idle().await;
                assert!(cluster.node(node).halted().is_some());
                assert_eq!(reader.outcome(), Err(Refused::Halted), "leader: {at_leader}, {application}");
                assert_eq!(cluster.node(node).read().await, Err(Refused::Halted));
            });
        }
    }
}

/// Each kind of message that a read needs is lost twice.
///
/// covers: C12, R7
#[test]
fn a_read_survives_the_loss_of_any_of_its_messages() {
    let kinds: [fn(&Message<'_>) -> bool; 4] = [
        |message| matches!(message, Message::ReadIndex(_)),
        |message| matches!(message, Message::ConfirmLeadership(_)),
        |message| matches!(message, Message::ConfirmLeadershipResponse(_)),
        |message| matches!(message, Message::ReadIndexResponse(_)),
    ];
    for is_lost in kinds {
        let cluster = Cluster::new();
        cluster.run(async {
            let (_, [follower, _]) = cluster.roles().await;
            let mut left = 2;
            cluster.links().filter(move |_, _, message| {
                let lost = is_lost(message) && left > 0;
                left -= usize::from(lost);
                !lost
            });
            let before = cluster.now();
            assert!(cluster.node(follower).read().await.is_ok());
            assert!(cluster.now() - before <= Duration::from_millis(300));
        });
    }
}

/// All reads are polled with the same waker.
///
/// covers: C12
#[test]
fn one_task_can_wait_for_many_reads() {
    let cluster = Cluster::new();
    cluster.run(async {
        let (leader, [follower, _]) = cluster.roles().await;
        for node in [leader, follower].map(|node| cluster.node(node)) {
            let reads = cluster.client(async move {
                let mut reads: Vec<_> = (0..20).map(|_| Box::pin(node.read())).collect();
                // The first two race, and the loser is dropped.
                let (second, first) = (reads.pop().unwrap(), reads.pop().unwrap());
                select(first, second).await;
                for read in reads {
                    assert!(read.await.is_ok());
                }
            });
            cluster.idle().await;
            assert!(reads.is_done());
        }
    });
}

/// A follower that gets no more entries, because it was removed or is cut off, does not let its
/// clients wait forever.
///
/// covers: C12, M4
#[test]
fn a_read_that_waits_for_an_entry_ends_when_the_node_loses_its_leader() {
    let cluster = Cluster::new();
    cluster.run(async {
        let (leader, followers) = cluster.roles().await;
        let behind = followers[0];
        cluster.links().filter(move |_, to, message| to != behind || !matches!(message, Message::Append(_)));
        assert!(cluster.node(leader).propose(b"one").await.is_ok());
        let before = cluster.now();
        assert_eq!(cluster.node(behind).read().await, Err(Refused::NoLeader));
        assert!(cluster.now() - before < Duration::from_millis(5000));
    });
}
