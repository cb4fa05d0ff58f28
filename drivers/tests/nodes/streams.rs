//! Streams on all nodes of a cluster, in virtual time.

use std::cell::Cell;
use std::rc::Rc;

use quoring::{Capabilities, CloseReason, Duration, Instant, Lost, Refused, Rejection, SendError};
use quoring_core::wire::{Items, Message};
use quoring_kit::{Cluster, Fault, commands, node_id, response};

/// Rejects commands that begin with "bad".
fn admit(command: &[u8]) -> Result<(), Rejection> {
    if command.starts_with(b"bad") { Err(Rejection(7)) } else { Ok(()) }
}

const REFUSED: CloseReason = CloseReason::Rejected(Rejection(7));

/// covers: C1, C2, C6, C8
#[test]
fn commands_of_a_stream_are_applied_in_order_and_get_their_responses() {
    let cluster = Cluster::new();
    cluster.run(async {
        let (leader, followers) = cluster.roles().await;
        let mut expected = Vec::new();
        for node in [leader, followers[0], followers[1]] {
            let mut stream = cluster.node(node).stream().await.unwrap();
            assert!(stream.pipelines());
            let before = cluster.now();
            let mut sent = Vec::new();
            for number in 0..40 {
                let command = format!("{node}-{number}");
                sent.push(stream.send(command.as_bytes()).await.unwrap());
                expected.push(command.into_bytes());
                if sent.len() == 8 {
                    let first = expected.len() - 8;
                    for (index, sent) in sent.drain(..).enumerate() {
                        assert_eq!(sent.await, Ok(response(first + index + 1)));
                    }
                }
            }
            assert!(stream.try_send_batch([]).unwrap().is_empty());
            let batch = stream.send_batch([b"a", b"b", b"c"].map(|command| &command[..])).await.unwrap();
            expected.extend(commands(&["a", "b", "c"]));
            for (index, sent) in batch.into_iter().enumerate() {
                assert_eq!(sent.await, Ok(response(expected.len() - 2 + index)));
            }
            assert_eq!((stream.closed(), cluster.now()), (None, before));
        }
        cluster.idle().await;
        (0..3).for_each(|node| assert_eq!(cluster.applied(node), expected));
    });
}

/// On the leader, a command is in the log when `try_send` returns, and no message is sent for it.
///
/// covers: C2, C10
#[test]
fn a_stream_appends_on_the_leader_and_forwards_on_a_follower() {
    let cluster = Cluster::new();
    cluster.run(async {
        let (leader, [follower, _]) = cluster.roles().await;
        let forwards = cluster.links().count(|message| matches!(message, Message::Forward(_)));
        let mut here = cluster.node(leader).stream().await.unwrap();
        let last = cluster.node(leader).status().last;
        let sent = here.try_send(b"here").unwrap();
        assert_eq!((cluster.node(leader).status().last, forwards.get()), (last.next(), 0));
        assert_eq!(sent.await, Ok(response(1)));
        let mut there = cluster.node(follower).stream().await.unwrap();
        assert_eq!(there.send(b"there").await.unwrap().await, Ok(response(2)));
        assert_eq!(there.send(b"again").await.unwrap().await, Ok(response(3)));
        assert!(forwards.get() >= 3);
        cluster.idle().await;
        for node in 0..3 {
            let requests: Vec<_> =
                cluster.application(node).requests().into_iter().skip(1).map(Option::unwrap).collect();
            assert!(requests.iter().all(|request| request.client.node() == Some(node_id(follower))));
            assert_eq!(requests.iter().map(|request| request.sequence).collect::<Vec<_>>(), [0, 1]);
        }
    });
}

/// covers: C3, C5
#[test]
fn opening_a_stream_fails_with_a_reason() {
    let cluster = Cluster::tuned(|config| config.seed = 5);
    cluster.run(async {
        assert_eq!(cluster.node(0).stream().await.unwrap_err(), Refused::NoLeader);
        let (leader, [follower, halted]) = cluster.roles().await;
        let stream = cluster.node(leader).stream().await.unwrap();
        assert_eq!(cluster.node(leader).stream().await.unwrap_err(), Refused::InUse);
        drop(stream);
        // The follower receives from the leader, but the leader does not receive from it.
        cluster.links().cut(follower, leader);
        let before = cluster.now();
        assert_eq!(cluster.node(follower).stream().await.unwrap_err(), Refused::NoResponse);
        let took = cluster.now() - before;
        let two_election_timeouts = Duration::from_millis(2000)..Duration::from_millis(2300);
        assert!(two_election_timeouts.contains(&took), "{took:?}");
        cluster.links().heal();
        assert!(cluster.node(follower).stream().await.is_ok());
        cluster.store(halted).set_fault(Fault::Fails);
        cluster.node(leader).propose(b"one").await.unwrap();
        cluster.idle().await;
        assert_eq!(cluster.node(halted).stream().await.unwrap_err(), Refused::Halted);
    });
}

/// The node without support is the leader, the node of the client, or the third one.
///
/// covers: C3, C9
#[test]
fn streams_are_refused_if_a_node_does_not_support_them() {
    for old in 0..3 {
        let cluster = Cluster::tuned(move |config| {
            if config.id == node_id(old) {
                config.capabilities = Capabilities::NONE;
            }
        });
        cluster.run(async {
            let (leader, followers) = cluster.roles().await;
            // The read makes the leader ask its peers for their capabilities.
            cluster.node(leader).read().await.unwrap();
            cluster.sleep(Duration::from_millis(200)).await;
            for follower in followers {
                assert_eq!(cluster.node(follower).stream().await.unwrap_err(), Refused::Unsupported, "{old}");
            }
            assert_eq!(cluster.node(leader).propose(b"plain").await, Ok(response(1)));
        });
    }
}

/// covers: C3
#[test]
fn a_link_without_pipelining_carries_one_command_at_a_time() {
    let cluster = Cluster::new();
    cluster.links().disable_pipelining();
    (0..3).for_each(|node| cluster.reboot(node));
    cluster.run(async {
        let (leader, [follower, _]) = cluster.roles().await;
        let most = Rc::<Cell<usize>>::default();
        let items = Rc::clone(&most);
        cluster.links().filter(move |_, _, message| {
            if let Message::Forward(forward) = message {
                items.set(items.get().max(Items::new(forward.items).count()));
            }
            true
        });
        assert!(cluster.node(leader).stream().await.unwrap().pipelines());
        let mut stream = cluster.node(follower).stream().await.unwrap();
        assert!(!stream.pipelines());
        let first = stream.try_send(b"1").unwrap();
        assert_eq!(stream.try_send(b"2").unwrap_err(), SendError::NotReady);
        let before = cluster.now();
        let second = stream.send(b"2").await.unwrap();
        assert_eq!((first.await, second.await), (Ok(response(1)), Ok(response(2))));
        assert_eq!((most.get(), cluster.now()), (1, before));
    });
}

/// The node of the client refuses the command, or only the leader does, whose rules are newer.
///
/// Scenario 49.
///
/// covers: C4, C5, C6
#[test]
fn a_refused_command_closes_the_stream_and_no_later_command_is_stored() {
    for knows in [true, false] {
        let cluster = Cluster::tuned(move |config| {
            config.admit = if config.id == node_id(2) && !knows { |_| Ok(()) } else { admit };
        });
        cluster.run(async {
            let leader = 0;
            cluster.elect(leader).await;
            for (round, node) in [(0, leader), (1, 2)] {
                let mut stream = cluster.node(node).stream().await.unwrap();
                let watch = stream.watch();
                let ended = cluster.client(async move { watch.until_closed().await });
                let good = cluster.client(stream.try_send(b"good").unwrap());
                let refused = stream.try_send(b"bad");
                if node == 2 && !knows {
                    let refused = cluster.client(refused.unwrap());
                    let behind = cluster.client(stream.try_send(b"behind").unwrap());
                    cluster.idle().await;
                    assert_eq!((refused.outcome(), behind.outcome()), (Err(Lost::NotStored), Err(Lost::NotStored)));
                } else {
                    assert_eq!(refused.unwrap_err(), SendError::Closed(REFUSED));
                }
                assert_eq!(stream.try_send(b"more").unwrap_err(), SendError::Closed(REFUSED));
                assert_eq!(stream.send(b"more").await.unwrap_err(), REFUSED);
                cluster.idle().await;
                assert_eq!(
                    (good.outcome(), ended.outcome(), watch.closed()),
                    (Ok(response(round + 1)), REFUSED, Some(REFUSED))
                );
            }
            cluster.idle().await;
            (0..3).for_each(|node| assert_eq!(cluster.applied(node), commands(&["good", "good"])));
        });
    }
}

/// covers: C4, C8
#[test]
fn a_batch_is_stored_completely_or_not_at_all() {
    let cluster = Cluster::tuned(move |config| {
        config.admit = if config.id == node_id(2) { |_| Ok(()) } else { admit };
    });
    cluster.run(async {
        let leader = 0;
        cluster.elect(leader).await;
        for (node, refused) in [(leader, "refused by the leader"), (2, "refused by the leader for a follower")] {
            let mut stream = cluster.node(node).stream().await.unwrap();
            assert!(stream.send_batch([]).await.unwrap().is_empty());
            let [one, two] = stream.send_batch([&b"one"[..], b"two"]).await.unwrap();
            assert!(one.await.is_ok() && two.await.is_ok());
            match stream.send_batch([&b"three"[..], b"bad", b"four"]).await {
                Err(closed) => assert_eq!(closed, REFUSED),
                Ok(batch) => {
                    for sent in batch {
                        assert_eq!(sent.await, Err(Lost::NotStored), "{refused}");
                    }
                }
            }
            assert_eq!(stream.closed(), Some(REFUSED));
        }
        cluster.idle().await;
        (0..3).for_each(|node| assert_eq!(cluster.applied(node), commands(&["one", "two", "one", "two"])));
    });
}

/// covers: C4, L10
#[test]
fn a_command_that_is_too_large_closes_the_stream_and_is_not_stored() {
    let cluster = Cluster::new();
    cluster.run(async {
        let (leader, [follower, _]) = cluster.roles().await;
        for node in [leader, follower] {
            let limit = cluster.node(node).command_limit();
            let mut stream = cluster.node(node).stream().await.unwrap();
            assert!(stream.send(&vec![1; limit - 16]).await.unwrap().await.is_ok());
            assert_eq!(stream.try_send(&vec![1; limit + 1]).unwrap_err(), SendError::Closed(CloseReason::TooLarge));
            assert_eq!(stream.closed(), Some(CloseReason::TooLarge));
        }
        let mut stream = cluster.node(follower).stream().await.unwrap();
        let long = [1; 100];
        assert_eq!(stream.send_batch([&long[..]; 3]).await.unwrap_err(), CloseReason::TooLarge);
        cluster.idle().await;
        (0..3).for_each(|node| assert_eq!(cluster.applied(node).len(), 2));
    });
}

/// The task is polled once to begin and once when the stream closes.
///
/// covers: C5
#[test]
fn a_watcher_is_woken_only_when_the_stream_closes() {
    let cluster = Cluster::new();
    cluster.run(async {
        let (leader, [follower, _]) = cluster.roles().await;
        for node in [leader, follower] {
            let mut stream = cluster.node(node).stream().await.unwrap();
            let watch = stream.watch();
            let watcher = cluster.client(async move { watch.until_closed().await });
            for _ in 0..20 {
                stream.send(b"more").await.unwrap().await.unwrap();
                cluster.sleep(Duration::from_millis(100)).await;
            }
            assert_eq!((watcher.polls(), watch.closed()), (1, None));
            let before = cluster.now();
            stream.close();
            cluster.idle().await;
            assert_eq!((watcher.polls(), watcher.outcome(), cluster.now()), (2, CloseReason::ByClient, before));
            // The reason stays the same, whatever happens later.
            drop(stream);
            cluster.links().isolate(node);
            cluster.sleep(Duration::from_millis(4000)).await;
            cluster.links().heal();
            assert_eq!(watch.closed(), Some(CloseReason::ByClient));
            cluster.leader().await;
        }
    });
}

/// covers: C5, C6
#[test]
fn commands_sent_before_the_client_closes_the_stream_get_their_responses() {
    let cluster = Cluster::new();
    cluster.run(async {
        let (leader, [follower, _]) = cluster.roles().await;
        for (node, count) in [(leader, 1), (follower, 2)] {
            let mut stream = cluster.node(node).stream().await.unwrap();
            let sent = stream.try_send(b"sent").unwrap();
            stream.close();
            assert_eq!(stream.try_send(b"more").unwrap_err(), SendError::Closed(CloseReason::ByClient));
            drop(stream);
            assert_eq!(sent.await, Ok(response(count)));
        }
        cluster.idle().await;
        assert_eq!(cluster.applied(leader), commands(&["sent", "sent"]));
    });
}

/// covers: C5, C6, D6
#[test]
fn a_halt_closes_the_stream_and_ends_the_waits_for_its_commands() {
    for at_leader in [true, false] {
        let cluster = Cluster::new();
        cluster.run(async {
            let (leader, [follower, _]) = cluster.roles().await;
            let node = if at_leader { leader } else { follower };
            let mut stream = cluster.node(node).stream().await.unwrap();
            let watch = stream.watch();
            let watcher = cluster.client(async move { watch.until_closed().await });
            stream.send(b"one").await.unwrap().await.unwrap();
            cluster.store(node).set_fault(Fault::Fails);
            let sent = cluster.client(stream.try_send(b"two").unwrap());
            cluster.idle().await;
            assert!(cluster.node(node).halted().is_some());
            assert_eq!((sent.outcome(), watcher.outcome()), (Err(Lost::Halted), CloseReason::Halted));
            assert_eq!(stream.try_send(b"three").unwrap_err(), SendError::Closed(CloseReason::Halted));
        });
    }
}

/// Returns the time between both instants in milliseconds.
fn millis_between(now: Instant, from: Instant) -> u64 {
    (now - from).0 / 1000
}

/// covers: C7
#[test]
fn the_backoff_time_doubles_up_to_an_election_timeout_and_ends_with_a_response() {
    let cluster = Cluster::new();
    cluster.run(async {
        let (leader, [follower, other]) = cluster.roles().await;
        [leader, other].into_iter().for_each(|node| cluster.kill(node));
        cluster.until(|| cluster.node(follower).status().leader.is_none()).await;
        let mut waits = Vec::new();
        for _ in 0..7 {
            let before = cluster.now();
            assert_eq!(cluster.node(follower).stream().await.unwrap_err(), Refused::NoLeader);
            waits.push(millis_between(cluster.now(), before));
        }
        assert_eq!(waits, [0, 100, 200, 400, 800, 1000, 1000]);
        [leader, other].into_iter().for_each(|node| cluster.reboot(node));
        cluster.leader().await;
        let mut stream = cluster.node(follower).stream().await.unwrap();
        stream.send(b"one").await.unwrap().await.unwrap();
        drop(stream);
        // The response has ended the backoff.
        cluster.kill(leader);
        cluster.kill(other);
        cluster.until(|| cluster.node(follower).status().leader.is_none()).await;
        let before = cluster.now();
        for _ in 0..2 {
            assert_eq!(cluster.node(follower).stream().await.unwrap_err(), Refused::NoLeader);
        }
        assert_eq!(millis_between(cluster.now(), before), 100);
    });
}

/// covers: C4, L10
#[test]
fn the_largest_command_of_a_stream_is_the_same_on_every_node() {
    let cluster = Cluster::new();
    cluster.run(async {
        let (leader, [follower, _]) = cluster.roles().await;
        let limit = cluster.node(leader).command_limit();
        let mut accepted = Vec::new();
        for node in [leader, follower] {
            let mut stream = cluster.node(node).stream().await.unwrap();
            accepted.push((stream.command_limit(), stream.send(&vec![1; limit]).await.map(|_| ())));
        }
        assert_eq!(accepted, [(limit - 16, Err(CloseReason::TooLarge)); 2]);
    });
}

/// covers: C10
#[test]
fn a_command_of_a_stream_has_the_client_id_of_its_node() {
    let cluster = Cluster::new();
    cluster.run(async {
        let (leader, [follower, _]) = cluster.roles().await;
        for node in [leader, follower] {
            let mut stream = cluster.node(node).stream().await.unwrap();
            stream.send(b"x").await.unwrap().await.unwrap();
        }
        let clients: Vec<_> =
            cluster.application(leader).requests().into_iter().map(|request| request?.client.node()).collect();
        assert_eq!(clients, [Some(node_id(leader)), Some(node_id(follower))]);
    });
}

/// The backoff time begins when the stream closes, and doubles until a command gets a response.
///
/// covers: C7
#[test]
fn opening_waits_after_a_lost_leader_but_not_after_a_client_closed_the_stream() {
    let cluster = Cluster::new();
    cluster.run(async {
        let (mut leader, _) = cluster.roles().await;
        let (mut waits, mut closed_at) = (Vec::new(), cluster.now());
        for _ in 0..4 {
            let stream = cluster.node(2).stream().await.unwrap();
            waits.push(millis_between(cluster.now(), closed_at));
            cluster.node(leader).transfer(Some(node_id((leader + 1) % 3))).await.unwrap();
            closed_at = cluster.now();
            leader = cluster.leader().await;
            assert_eq!(stream.closed(), Some(CloseReason::LeaderLost));
        }
        assert_eq!(waits, [0, 100, 200, 400]);
        let mut stream = cluster.node(2).stream().await.unwrap();
        stream.send(b"works").await.unwrap().await.unwrap();
        let before = cluster.now();
        for _ in 0..3 {
            stream.close();
            stream.close();
            drop(stream);
            stream = cluster.node(2).stream().await.unwrap();
        }
        assert_eq!(cluster.now(), before);
    });
}

/// covers: C2, C4
#[test]
fn the_largest_batch_of_a_stream_is_the_same_on_every_node() {
    let cluster = Cluster::new();
    cluster.run(async {
        let (leader, followers) = cluster.roles().await;
        let mut accepted = Vec::new();
        for node in [leader, followers[0]] {
            let mut stream = cluster.node(node).stream().await.unwrap();
            accepted.push(stream.try_send_batch([&[1; 80][..]; 4]).map(drop).map_err(|_| stream.closed()));
        }
        assert_eq!(accepted[0], accepted[1]);
    });
}

/// covers: C17
#[test]
fn a_stream_that_worked_opens_again_at_once_after_a_handover() {
    let cluster = Cluster::new();
    cluster.run(async {
        let (leader, [successor, other]) = cluster.roles().await;
        let mut stream = cluster.node(other).stream().await.unwrap();
        stream.push(&[b"one"]).await.unwrap();
        stream.until_applied(1).await.unwrap();
        let before = cluster.now();
        cluster.node(leader).transfer(Some(node_id(successor))).await.unwrap();
        cluster.idle().await;
        assert_eq!(stream.closed(), Some(CloseReason::LeaderLost));
        drop(stream);
        let mut stream = cluster.node(other).stream().await.unwrap();
        stream.push(&[b"two", b"three"]).await.unwrap();
        stream.until_applied(2).await.unwrap();
        assert_eq!(cluster.now(), before, "nothing waits for a timeout");
    });
}

/// covers: C14, C15
#[test]
fn commands_without_handles_are_counted_and_need_no_slots() {
    let cluster = Cluster::new();
    cluster.run(async {
        let (leader, [follower, _]) = cluster.roles().await;
        for node in [leader, follower] {
            let mut stream = cluster.node(node).stream().await.unwrap();
            assert_eq!(stream.push(&[]).await, Ok(0));
            for length in 1..=20_u32 {
                let commands: Vec<_> = (0..length % 4 + 1).map(|_| &b"push"[..]).collect();
                stream.push(&commands).await.unwrap();
            }
            let sent = stream.push(&[b"last"]).await.unwrap();
            assert_eq!(sent, 51);
            stream.until_applied(sent).await.unwrap();
            assert_eq!(stream.applied(), sent);
            stream.close();
            assert_eq!(stream.until_applied(sent + 1).await, Err(CloseReason::ByClient));
        }
        assert_eq!(cluster.applied(leader).len(), 102);
    });
}

/// covers: C15, C16
#[test]
fn a_batch_is_stored_whole_and_a_write_can_depend_on_the_term() {
    let cluster = Cluster::new();
    cluster.run(async {
        let (leader, [successor, _]) = cluster.roles().await;
        let node = cluster.node(leader);
        let commands: Vec<_> = (0..9).map(|_| &b"batch"[..]).collect();
        assert_eq!(node.try_propose_all(&commands).unwrap().await, Ok(response(9)));
        assert!(matches!(node.try_propose_all(&[&[0; 200][..]; 9]), Err(Refused::TooLarge { .. })));
        let term = cluster.status(leader).term;
        assert_eq!(node.try_propose_in_term(term, b"now").unwrap().await, Ok(response(10)));
        node.transfer(Some(node_id(successor))).await.unwrap();
        assert_eq!(cluster.leader().await, successor);
        cluster.node(successor).transfer(Some(node_id(leader))).await.unwrap();
        assert_eq!(cluster.leader().await, leader);
        assert_eq!(node.try_propose_in_term(term, b"late").map(drop), Err(Refused::TermEnded));
        assert_eq!(cluster.applied(leader).len(), 10);
    });
}
