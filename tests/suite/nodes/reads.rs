//! Linearizable reads on all nodes of a cluster.

use crate::*;

/// At the end, a read round and an entry are pending for each peer. They need two messages.
#[test]
fn a_read_on_any_node_sees_everything_committed_before_it() {
    let cluster = Setup::new().start();
    assert_eq!(cluster[0].read().wait(), Err(Refused::Recovering));
    let nodes @ [leader, ..] = cluster.roles();
    leader.commit(b"one");
    for node in nodes {
        assert_eq!((node.read().at_once(), &*node.history()), (Ok(leader.status().committed), "one"));
    }
    idle();
    let mut reading = leader.read();
    assert!(poll_once(&mut reading).is_pending());
    assert!(leader.try_propose(b"two").unwrap().at_once().is_ok() && reading.at_once().is_ok());
}

#[test]
fn a_read_brings_a_lagging_node_up_to_date() {
    on_both_front_ends(|| {
        let (cluster, [leader, _, lagging]) = elect();
        lagging.isolate();
        leader.commit(b"new");
        idle();
        cluster.links.heal();
        assert_eq!((lagging.request_read().wait(), &*lagging.history()), (Ok(()), "new"));
    });
}

/// It is lost at different times before the next deadline of the ticker.
#[test]
fn a_lost_read_request_is_repeated_after_a_heartbeat_interval() {
    on_both_front_ends(|| {
        let (cluster, [_, follower, _]) = elect();
        for _ in 0..20 {
            sleep(ms(330));
            cluster.links.lose_next(1, |message| matches!(message, Message::ReadIndex(_)));
            let before = now();
            assert!(follower.request_read().wait().is_ok());
            assert!(now() > before && now() - before <= ms(200), "{:?}", now() - before);
        }
    });
}

/// Each kind of message that a read needs is lost twice.
#[test]
fn a_read_survives_the_loss_of_any_of_its_messages() {
    on_both_front_ends(|| {
        let kinds: [fn(&Message<'_>) -> bool; 4] = [
            |message| matches!(message, Message::ReadIndex(_)),
            |message| matches!(message, Message::ConfirmLeadership(_)),
            |message| matches!(message, Message::ConfirmLeadershipResponse(_)),
            |message| matches!(message, Message::ReadIndexResponse(_)),
        ];
        for is_lost in kinds {
            let (cluster, [_, follower, _]) = elect();
            cluster.links.lose_next(2, is_lost);
            assert!(matches!(follower.request_read().within(ms(301)), Some(Ok(_))));
        }
    });
}

/// The first read starts a round. All others share the next one, and are woken only when they can
/// make progress.
#[test]
fn a_thousand_reads_share_two_rounds() {
    let (cluster, [leader, follower, _]) = elect();
    for (node, expected) in [(leader, 0), (follower, 2)] {
        let requests = shared::<Cell<usize>>();
        let confirms = cluster.links.count(|message| {
            requests.update(|count| count + usize::from(matches!(message, Message::ReadIndex(_))));
            matches!(message, Message::ConfirmLeadership(_))
        });
        let readers: Vec<_> = (0..1000).map(|_| node.read().start()).collect();
        idle();
        assert!(readers.iter().all(|reader| reader.outcome().is_ok() && reader.polls() <= 4));
        assert_eq!((confirms.get(), requests.get()), (2 * 2, expected));
    }
}

/// Scenario 50: the old leader does not know the new one yet, and lacks an entry that the new one
/// has committed.
#[test]
fn a_read_on_a_deposed_leader_fails() {
    // Node 0 stays leader for a long time without its followers, while these elect another one.
    let cluster = Setup::tuned(|config| config.election_timeout = ms(500)).start();
    cluster[0].install(|config| config.election_timeout = ms(5000));
    let [old, followers @ ..] = cluster.led_by_first();
    old.isolate();
    let new = cluster.leader_among(&followers);
    new.commit(b"new");
    let reader = old.read().start();
    sleep(ms(1000));
    assert!(old.leads() && !reader.is_done());
    cluster.links.heal();
    assert_eq!((cluster.leader(), reader.outcome()), (new, Err(Refused::NoLeader)));
    assert!(old.read().wait().is_ok() && old.history() == "new");
}

/// A follower that gets no more entries, because it was removed or is cut off, does not let its
/// clients wait forever.
#[test]
fn a_read_that_waits_for_an_entry_ends_when_the_node_loses_its_leader() {
    let (_, [leader, behind, _]) = elect();
    behind.misses(|message| matches!(message, Message::Append(_)));
    leader.commit(b"one");
    assert_eq!(behind.read().within(ms(5000)), Some(Err(Refused::NoLeader)));
}

#[test]
fn a_leader_with_a_lease_reads_without_sending_messages() {
    on_both_front_ends(|| {
        let (cluster, [leader, follower, _]) = Setup::tuned(|config| config.lease_drift = Some(1000)).elect();
        leader.commit(b"one");
        sleep(ms(500));
        let messages = cluster.links.count(|_| true);
        assert!((0..100).all(|_| leader.request_read().at_once().is_ok()) && messages.get() == 0);
        let confirms = cluster.links.count(|message| matches!(message, Message::ConfirmLeadership(_)));
        assert!(follower.request_read().at_once().is_ok() && confirms.get() == 0);
    });
}

#[test]
fn a_lease_ends_before_another_leader_can_be_elected() {
    for seed in 0..30 {
        let setup = Setup::tuned(move |config| (config.lease_drift, config.seed) = (Some(1000), seed));
        let (_, [leader, first, second]) = setup.elect();
        let reads = || matches!(poll_once(leader.read()), Poll::Ready(Ok(_)));
        sleep(ms(500));
        leader.isolate();
        let (isolated, mut last_read) = (now(), now());
        until_every(ms(1), || {
            last_read = if reads() { now() } else { last_read };
            first.leads() || second.leads()
        });
        assert!(last_read - isolated > ms(500) && last_read < now(), "seed {seed}: {isolated:?}, {last_read:?}");
    }
}

/// Runs a test on a node whose reads wait for their round, and on one whose application is stopped.
fn with_waiting_reads(test: impl Fn(&Nodes, Member, Member)) {
    on_leader_and_follower(Setup::new, |cluster, leader, node| {
        cluster.links.lose(|message| matches!(message, Message::ConfirmLeadershipResponse(_)));
        test(cluster, leader, node);
    });
    on_leader_and_follower(Setup::new, |cluster, leader, node| {
        node.application().stop();
        _ = leader.propose(b"more").start();
        idle();
        test(cluster, leader, node);
    });
}

#[test]
fn a_canceled_read_does_not_block_other_reads() {
    with_waiting_reads(|cluster, _, node| {
        let readers = [(); 10].map(|()| node.read().start());
        idle();
        assert!(!readers.iter().any(Client::is_done));
        for gone in [0, 4, 5, 9] {
            executor().cancel(&readers[gone]);
            idle();
        }
        cluster.links.heal();
        node.application().resume();
        sleep(ms(150));
        assert_eq!(Vec::from_iter((0..10).filter(|at| !readers[*at].is_done())), [0, 4, 5, 9]);
    });
}

#[test]
fn a_read_fails_when_its_node_halts() {
    with_waiting_reads(|_, leader, node| {
        let reader = node.read().start_waiting();
        halt(node, leader);
        assert_eq!([reader.outcome(), node.read().wait()], [Err(Refused::Halted); 2]);
    });
}

/// All reads are polled with the same waker. The first two race, and the loser is dropped.
#[test]
fn one_task_can_wait_for_many_reads() {
    on_leader_and_follower(Setup::new, |_, _, node| {
        let reads = async {
            select(node.read(), node.read()).await;
            for read in [(); 18].map(|()| node.read()) {
                assert!(read.await.is_ok());
            }
        };
        reads.at_once();
    });
}
