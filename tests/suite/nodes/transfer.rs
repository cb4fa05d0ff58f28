//! Transfer of leadership.

use crate::*;

fn is_timeout_now(message: &Message<'_>) -> bool {
    matches!(message, Message::TimeoutNow(_))
}

#[test]
fn leadership_moves_from_a_leader_to_the_chosen_node_if_that_is_alive() {
    on_both_front_ends(|| {
        let (cluster, refused) = (Setup::new().start(), |reason| Err(TransferError::Refused(reason)));
        assert_eq!(cluster[0].request_transfer(None).wait(), refused(Refused::NoLeader));
        let [first, gone, chosen] = cluster.roles();
        first.commit(b"one");
        let before = now();
        first.hand_over(chosen);
        assert!(cluster.leader() == chosen && now() - before < ms(100));
        assert_eq!(first.request_transfer(None).wait(), refused(Refused::NotLeader { leader: chosen.id }));
        gone.kill();
        sleep(ms(1500));
        assert_eq!(
            [gone, chosen].map(|to| chosen.request_transfer(Some(to.id)).wait()),
            [Err(TransferError::NoSuccessor); 2]
        );
        assert_eq!(chosen.commit(b"two"), response(2));
        halt(chosen, chosen);
        assert_eq!(chosen.request_transfer(None).wait(), refused(Refused::Halted));
    });
}

/// A polled node makes such transfers one after the other.
#[test]
fn a_second_transfer_replaces_the_first_one() {
    let (cluster, [leader, first, second]) = elect();
    first.misses(is_timeout_now);
    let to_first = leader.transfer(Some(first.id)).start();
    sleep(ms(300));
    leader.hand_over(second);
    assert_eq!(cluster.leader(), second);
    idle();
    assert!(to_first.is_done());
}

#[test]
fn a_transfer_at_once_replaces_an_earlier_one() {
    on_both_front_ends(|| {
        let (cluster, [leader, first, second]) = elect();
        first.misses(is_timeout_now);
        let to_first = leader.request_transfer(Some(first.id)).start();
        sleep(ms(300));
        assert_eq!(leader.request_transfer_at_once(Some(second.id)).at_once(), Ok(second.as_successor()));
        assert_eq!(cluster.leader(), second);
        idle();
        assert!(to_first.is_done());
    });
}

#[test]
fn proposals_that_wait_during_a_transfer_are_refused_after_it() {
    on_both_front_ends(|| {
        let (cluster, [leader, target, _]) = elect();
        target.store.set_fault(Fault::Hangs);
        leader.commit(b"one");
        let transfer = leader.request_transfer(Some(target.id)).start_waiting();
        assert_eq!(leader.try_offer(b"now"), Err(Refused::Busy));
        let waiting = leader.offer(b"wait").start();
        sleep(ms(200));
        assert!(!waiting.is_done() && !transfer.is_done());
        target.store.set_fault(Fault::None);
        assert_eq!((&*cluster.history(), transfer.outcome()), ("one", Ok(target.as_successor())));
        assert_eq!(waiting.outcome(), Err(Refused::NoLeader.into()), "the node does not know the new leader yet");
    });
}

/// One client at a time, because on an idle leader nothing else could wake it. The leader checks
/// the election timeout within 200 ms.
#[test]
fn a_transfer_to_an_unreachable_node_times_out_and_waiting_clients_go_on() {
    on_both_front_ends(|| {
        let clients = [("none", 0), ("plain", 0), ("session", 0), ("session", 2), ("stream", 0), ("stream", 2)];
        for (kind, role) in clients.into_iter().filter(|(kind, _)| *kind != "stream" || has_streams()) {
            let (cluster, nodes @ [leader, target, _]) = elect();
            let (node, term) = (nodes[role], leader.status().term);
            let (mut session, stream) = (node.begin_session(), has_streams().then(|| node.open_stream()));
            idle();
            target.misses(is_timeout_now);
            let transfer = leader.request_transfer(Some(target.id)).start_waiting();
            let client = executor().client(async move {
                match kind {
                    "plain" => leader.offer(b"plain").await.is_ok(),
                    "session" => session.propose(b"session").await.is_ok(),
                    "stream" => stream.unwrap().send(b"stream").await.unwrap().await.is_ok(),
                    _ => true,
                }
            });
            sleep(ms(999));
            assert!(!transfer.is_done() && client.is_done() == (kind == "none"));
            assert!(until(|| transfer.is_done()) <= ms(210) && transfer.outcome() == Err(TransferError::TimedOut));
            sleep(ms(500));
            assert!(client.is_done() && client.outcome(), "{kind} on {node:?}");
            assert_eq!((cluster.leader(), leader.status().term), (leader, term));
            leader.commit(b"on");
        }
    });
}

fn preferring_node_2(setup: Setup) -> Nodes {
    let setup = setup.program(async |node, committed| {
        node.spawn(node.prefer_leader(node_id(2)));
        node.apply(committed).await;
    });
    let setup = setup.plain_program(|node| {
        node.main_loop().node().prefer_leader(Some(node_id(2)));
        node.round()
    });
    setup.start()
}

#[test]
fn a_preferred_node_that_keeps_failing_waits_twice_as_long_each_time_until_it_has_been_steady() {
    const TIMEOUT: Duration = ms(50);
    on_both_front_ends(|| {
        let cluster = preferring_node_2(Setup::tuned(|config| {
            (config.election_timeout, config.heartbeat_interval) = (TIMEOUT, ms(10));
        }));
        until(|| cluster[2].leads());
        // Otherwise it could win the election after its restart.
        cluster.links.filter(|from, _, message| from != 2 || !matches!(message, Message::PreVote(_)));
        let waits = [0, 60, 120, 240, 480, 960, 1920, 1920].map(|wait| (1, wait));
        for (leads_for, wait) in waits.into_iter().chain([(601, 0), (590, 60)]) {
            (0..leads_for).for_each(|_| sleep(TIMEOUT));
            cluster[2].reboot();
            let waited = until_every(TIMEOUT, || cluster[2].leads()).0 / TIMEOUT.0;
            assert!((wait..wait + 6).contains(&waited), "{waited} election timeouts instead of {wait}");
        }
    });
}

#[test]
fn the_preferred_node_leads_whenever_it_can() {
    on_both_front_ends(|| {
        let cluster = preferring_node_2(Setup::new());
        for _ in 0..2 {
            sleep(ms(3000));
            assert_eq!(cluster.leader(), cluster[2]);
            cluster[2].commit(b"preferred");
            cluster[2].kill();
            cluster.leader().commit_numbers(0..50);
            cluster[2].reboot();
        }
    });
}

/// No commands are accepted during a transfer, so a leader must not often try one in vain.
#[test]
fn a_preferred_node_is_asked_only_if_it_is_up_to_date_and_rarely_if_it_does_not_take_over() {
    on_both_front_ends(|| {
        let (cluster, [leader, preferred, _]) = elect();
        let is_paused = |_: &u32| {
            sleep(ms(100));
            leader.try_offer(b"on").is_err()
        };
        cluster.links.lose(is_timeout_now);
        preferred.store.set_fault(Fault::Hangs);
        leader.commit(b"ahead");
        let task = match front_end() {
            FrontEnd::Asynchronous => Some(leader.prefer_leader(preferred.id).start()),
            FrontEnd::Plain => {
                leader.main_loop().node().prefer_leader(Some(preferred.id));
                None
            }
        };
        assert_eq!((0..30).filter(is_paused).count(), 0);
        preferred.store.set_fault(Fault::None);
        assert!((9..13).contains(&(0..80).filter(is_paused).count()), "one transfer takes an election timeout");
        // The second attempt follows after 10 election timeouts, and the third one after 60 more.
        assert!((9..13).contains(&(0..600).filter(is_paused).count()));
        assert!((9..13).contains(&(0..100).filter(is_paused).count()));
        halt(leader, leader);
        sleep(ms(11_000));
        assert!(task.iter().all(Client::is_done));
    });
}

#[test]
fn followers_that_suspect_their_leader_elect_another_one_at_once() {
    on_both_front_ends(|| {
        let (_, [leader, one, other]) = elect();
        leader.kill();
        [one, other].iter().for_each(|node| node.suspect_leader());
        assert!(until(|| one.leads() || other.leads()) < ms(500));
    });
}
