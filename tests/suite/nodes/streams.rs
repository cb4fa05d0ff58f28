//! Streams on all nodes of a cluster.

use quoring_core::wire::Items;

use crate::*;

const REFUSED: CloseReason = CloseReason::Rejected(BAD);

fn is_forward(message: &Message<'_>) -> bool {
    matches!(message, Message::Forward(_))
}

#[test]
fn commands_of_a_stream_are_applied_in_order_and_get_their_responses() {
    let ((cluster, nodes), all) = (elect(), numbers(1..=3 * 43));
    for (node, commands) in nodes.into_iter().zip(all.chunks(43)) {
        let mut stream = node.open_stream();
        for eight in commands[..40].chunks(8) {
            let sent: Vec<_> = eight.iter().map(|command| stream.send(command).at_once().unwrap()).collect();
            // Each command is its own number, and so is its response.
            assert!(sent.into_iter().zip(eight).all(|(sent, command)| *sent.at_once().unwrap() == **command));
        }
        assert!(stream.try_send_batch([]).unwrap().is_empty() && stream.send_batch([]).at_once().unwrap().is_empty());
        let batch = stream.send_batch([40, 41, 42].map(|at| &commands[at][..])).at_once().unwrap();
        assert_eq!(batch.map(|sent| sent.at_once().unwrap().to_vec()), commands[40..]);
        assert!(stream.pipelines() && stream.closed().is_none());
    }
    assert_eq!(cluster.applied(), all);
}

/// On the leader, a command is in the log when `try_send` returns, and no message is sent for it.
/// Each command has the client id of its node.
#[test]
fn a_stream_appends_on_the_leader_and_forwards_on_a_follower() {
    let (cluster, [leader, follower, _]) = elect();
    let (forwards, mut here) = (cluster.links.count(is_forward), leader.open_stream());
    let (last, sent) = (leader.status().last, here.try_send(b"here").unwrap());
    assert_eq!((leader.status().last, forwards.get(), sent.wait()), (last.next(), 0, Ok(response(1))));
    let mut there = follower.open_stream();
    assert_eq!([b"there", b"again"].map(|command| send(&mut there, command)), [Ok(response(2)), Ok(response(3))]);
    assert!(forwards.get() >= 3);
    idle();
    for node in cluster.iter() {
        let requests: Vec<_> = node.application().requests.take().into_iter().map(Option::unwrap).collect();
        let clients = requests.iter().map(|request| request.client.node().unwrap());
        assert!(clients.eq([leader.id, follower.id, follower.id]));
        assert_eq!([requests[1].sequence, requests[2].sequence], [0, 1]);
    }
}

#[test]
fn opening_a_stream_fails_with_a_reason() {
    let cluster = Setup::tuned(|config| config.seed = 5).start();
    let refusal = |node: Member| node.stream().wait().unwrap_err();
    assert_eq!(refusal(cluster[0]), Refused::NoLeader);
    let [leader, follower, halted] = cluster.roles();
    let _stream = leader.open_stream();
    assert_eq!(refusal(leader), Refused::InUse);
    follower.cut_to(leader);
    let before = now();
    assert_eq!(refusal(follower), Refused::NoResponse);
    assert!((ms(2000)..ms(2300)).contains(&(now() - before)), "two election timeouts: {:?}", now() - before);
    cluster.links.heal();
    follower.open_stream();
    halt(halted, leader);
    assert_eq!(refusal(halted), Refused::Halted);
}

#[test]
fn a_link_without_pipelining_carries_one_command_at_a_time() {
    let cluster = Setup::new().start();
    cluster.links.disable_pipelining();
    cluster.reboot();
    let [leader, follower, _] = cluster.roles();
    let has_several = |sent: &Message<'_>| matches!(sent, Message::Forward(it) if Items::new(it.items).count() > 1);
    let several = cluster.links.count(has_several);
    let mut stream = follower.open_stream();
    assert!(leader.open_stream().pipelines() && !stream.pipelines());
    let first = stream.try_send(b"1").unwrap();
    assert_eq!(stream.try_send(b"2").unwrap_err(), SendError::NotReady);
    let second = stream.send(b"2").at_once().unwrap();
    assert_eq!((first.at_once(), second.at_once(), several.get()), (Ok(response(1)), Ok(response(2)), 0));
}

/// Starts a cluster in which node 0 leads and refuses bad commands. Node 1 does so too, but the
/// rules of node 2 are older.
fn with_rules() -> (Nodes, [Member; 3]) {
    let cluster = Setup::new().start();
    cluster[..2].iter().for_each(|node| node.install(reject_bad));
    (cluster, cluster.led_by_first())
}

/// Scenario 49.
#[test]
fn a_refused_command_closes_the_stream_and_no_later_command_is_stored() {
    let (cluster, nodes @ [.., old]) = with_rules();
    for (count, node) in (1..).zip(nodes) {
        let mut stream = node.open_stream();
        let watch = leak(stream.watch());
        let (ended, good) = (watch.until_closed().start(), stream.try_send(b"good").unwrap());
        let bad = stream.try_send(b"bad");
        if node == old {
            let sent = [bad, stream.try_send(b"behind")];
            assert_eq!(sent.map(|sent| sent.unwrap().at_once()), [Err(Lost::NotStored); 2]);
        } else {
            assert_eq!(bad.unwrap_err(), SendError::Closed(REFUSED));
        }
        assert_eq!(stream.try_send(b"more").unwrap_err(), SendError::Closed(REFUSED));
        assert_eq!((stream.send(b"more").wait().unwrap_err(), good.at_once()), (REFUSED, Ok(response(count))));
        idle();
        assert_eq!((ended.outcome(), watch.closed()), (REFUSED, Some(REFUSED)));
    }
    assert_eq!(cluster.history(), "good, good, good");
}

#[test]
fn a_batch_is_stored_completely_or_not_at_all() {
    let (cluster, [leader, _, old]) = with_rules();
    for node in [leader, old] {
        let mut stream = node.open_stream();
        assert!(stream.send_batch([b"one", b"two"]).wait().unwrap().into_iter().all(|sent| sent.wait().is_ok()));
        let outcomes = stream.send_batch([b"three", b"bad", b"four"]).wait().map(|batch| batch.map(Drive::wait));
        assert_eq!(outcomes, if node == old { Ok([Err(Lost::NotStored); 3]) } else { Err(REFUSED) });
        assert_eq!(stream.closed(), Some(REFUSED));
    }
    assert_eq!(cluster.history(), "one, two, one, two");
}

/// The limits are the same on every node. A batch with more commands than slots would never fit.
#[test]
fn a_command_or_batch_that_is_too_large_closes_the_stream_and_is_not_stored() {
    const TOO_LARGE: CloseReason = CloseReason::TooLarge;
    on_leader_and_follower(Setup::new, |cluster, _, node| {
        let (mut stream, limit) = (node.open_stream(), node.command_limit());
        assert_eq!((stream.command_limit(), send(&mut stream, &vec![1; limit - 16])), (limit - 16, Ok(response(1))));
        assert_eq!(stream.try_send(&vec![1; limit + 1]).unwrap_err(), SendError::Closed(TOO_LARGE));
        assert_eq!(stream.closed(), Some(TOO_LARGE));
        drop(stream);
        assert_eq!(node.open_stream().send(&vec![1; limit]).wait().unwrap_err(), TOO_LARGE);
        assert_eq!(node.open_stream().send_batch([&[1; 100][..]; 3]).wait().unwrap_err(), TOO_LARGE);
        assert_eq!(node.open_stream().try_send_batch([&[1; 80][..]; 4]).unwrap_err(), SendError::Closed(TOO_LARGE));
        assert_eq!(cluster.applied().len(), 1);
    });
    on_leader_and_follower(with_slots::<2>, |_, _, node| {
        assert_eq!(node.open_stream().send_batch([&b"x"[..]; 3]).wait().unwrap_err(), TOO_LARGE);
    });
}

/// The task is polled once to begin and once when the stream closes. A command that was sent before
/// still gets its response.
#[test]
fn a_watcher_is_woken_only_when_the_stream_closes() {
    on_leader_and_follower(Setup::new, |cluster, _, node| {
        let mut stream = node.open_stream();
        let watch = leak(stream.watch());
        let watcher = watch.until_closed().start();
        for _ in 0..20 {
            send(&mut stream, b"more").unwrap();
            sleep(ms(100));
        }
        assert_eq!((watcher.polls(), watch.closed()), (1, None));
        let sent = stream.try_send(b"sent").unwrap();
        stream.close();
        assert_eq!(stream.try_send(b"more").unwrap_err(), SendError::Closed(CloseReason::ByClient));
        drop(stream);
        assert_eq!((sent.wait(), cluster.applied().len()), (Ok(response(21)), 21));
        assert_eq!((watcher.polls(), watcher.outcome()), (2, CloseReason::ByClient));
        // The reason stays the same, whatever happens later.
        node.isolate();
        sleep(ms(4000));
        assert_eq!(watch.closed(), Some(CloseReason::ByClient));
    });
}

#[test]
fn a_halt_closes_the_stream_and_ends_the_waits_for_its_commands() {
    on_leader_and_follower(Setup::new, |_, _, node| {
        let mut stream = node.open_stream();
        let watcher = leak(stream.watch()).until_closed().start();
        send(&mut stream, b"one").unwrap();
        node.store.set_fault(Fault::Fails);
        assert_eq!(stream.try_send(b"two").unwrap().at_once(), Err(Lost::Halted));
        idle();
        assert_eq!(watcher.outcome(), CloseReason::Halted);
        assert_eq!(stream.try_send(b"three").unwrap_err(), SendError::Closed(CloseReason::Halted));
    });
}

#[test]
fn the_backoff_time_doubles_up_to_an_election_timeout_and_ends_with_a_response() {
    let (cluster, [leader, follower, other]) = elect();
    for waits in [&[0, 100, 200, 400, 800, 1000, 1000][..], &[0, 100]] {
        [leader, other].into_iter().for_each(Slot::kill);
        until(|| follower.status().leader.is_none());
        for &wait in waits {
            let before = now();
            assert_eq!((follower.stream().wait().unwrap_err(), now() - before), (Refused::NoLeader, ms(wait)));
        }
        [leader, other].into_iter().for_each(Slot::reboot);
        cluster.leader();
        send(&mut follower.open_stream(), b"one").unwrap();
    }
}

/// The backoff time begins when the stream closes, and doubles until a command gets a response.
#[test]
fn opening_waits_after_a_lost_leader_but_not_after_a_client_closed_the_stream() {
    let ((cluster, _), mut closed_at) = (elect(), now());
    for wait in [0, 100, 200, 400] {
        let (stream, [leader, successor, _]) = (cluster[2].open_stream(), cluster.roles());
        assert_eq!(now() - closed_at, ms(wait));
        leader.hand_over(successor);
        closed_at = now();
        cluster.leader();
        assert_eq!(stream.closed(), Some(CloseReason::LeaderLost));
    }
    send(&mut cluster[2].open_stream(), b"works").unwrap();
    for _ in 0..3 {
        let mut stream = cluster[2].stream().at_once().unwrap();
        stream.close();
        stream.close();
    }
}

#[test]
fn a_stream_that_worked_opens_again_at_once_after_a_handover() {
    let (_, [leader, successor, other]) = elect();
    let mut stream = other.open_stream();
    stream.push(&[b"one"]).wait().unwrap();
    stream.until_applied(1).wait().unwrap();
    leader.transfer(Some(successor.id)).at_once().unwrap();
    idle();
    assert_eq!(stream.closed(), Some(CloseReason::LeaderLost));
    drop(stream);
    let mut stream = other.stream().at_once().unwrap();
    stream.push(&[b"two", b"three"]).at_once().unwrap();
    stream.until_applied(2).at_once().unwrap();
}

#[test]
fn commands_without_handles_are_counted_and_need_no_slots() {
    on_leader_and_follower(Setup::new, |cluster, _, node| {
        let mut stream = node.open_stream();
        assert_eq!(stream.push(&[]).wait(), Ok(0));
        assert!((1..=20).all(|round| stream.push(&vec![&b"push"[..]; round % 4 + 1]).wait().is_ok()));
        assert_eq!(stream.push(&[b"last"]).wait(), Ok(51));
        assert_eq!((stream.until_applied(51).wait(), stream.applied()), (Ok(()), 51));
        stream.close();
        assert_eq!((stream.until_applied(52).wait(), cluster.applied().len()), (Err(CloseReason::ByClient), 51));
    });
}

#[test]
fn a_batch_is_stored_whole_and_a_write_can_depend_on_the_term() {
    let (cluster, [leader, successor, _]) = elect();
    assert_eq!(leader.try_propose_all(&[&b"batch"[..]; 9]).unwrap().wait(), Ok(response(9)));
    assert!(matches!(leader.try_propose_all(&[&[0; 200][..]; 9]), Err(Refused::TooLarge { .. })));
    let term = leader.status().term;
    assert_eq!(leader.try_propose_in_term(term, b"now").unwrap().wait(), Ok(response(10)));
    for (from, to) in [(leader, successor), (successor, leader)] {
        from.hand_over(to);
        assert_eq!(cluster.leader(), to);
    }
    assert_eq!(leader.try_propose_in_term(term, b"late").err(), Some(Refused::TermEnded));
    assert_eq!(cluster.applied().len(), 10);
}

/// Describes nodes with this number of slots for waiting clients.
fn with_slots<const SLOTS: usize>() -> Setup {
    Setup::new().clients::<SLOTS>()
}

#[test]
fn a_stream_waits_for_a_free_slot_in_the_table_of_waiters() {
    on_leader_and_follower(with_slots::<2>, |cluster, _, node| {
        let stream = leak(node.open_stream());
        node.application().stop();
        let [one, two] = stream.try_send_batch([b"one", b"two"]).unwrap();
        assert_eq!(stream.try_send(b"three").unwrap_err(), SendError::NotReady);
        let sending = stream.send(b"three").start_waiting();
        drop(one);
        idle();
        let three = sending.outcome().unwrap().start_waiting();
        node.application().resume();
        assert_eq!(cluster.history(), "one, two, three");
        assert_eq!([two.at_once(), three.outcome()], [Ok(response(2)), Ok(response(3))]);
    });
}

/// The log is full until the store works again. All commands keep their slots meanwhile, so no
/// other event wakes the sender.
#[test]
fn a_stream_waits_for_space_in_the_log() {
    on_leader_and_follower(with_slots::<64>, |_, leader, node| {
        let stream = leak(node.open_stream());
        leader.store.set_fault(Fault::Hangs);
        let accepted: Vec<_> = std::iter::from_fn(|| stream.try_send(&[1; 100]).ok()).inspect(|_| idle()).collect();
        assert!((4..60).contains(&accepted.len()), "{}", accepted.len());
        let more = stream.send(&[2; 100]).start_waiting();
        leader.store.set_fault(Fault::None);
        idle();
        assert!(accepted.into_iter().chain([more.outcome().unwrap()]).all(|sent| sent.at_once().is_ok()));
    });
}

/// One future is dropped while it opens a stream, and one while it waits for space.
#[test]
fn a_dropped_future_leaves_no_stream_and_no_command() {
    on_leader_and_follower(with_slots::<1>, |cluster, leader, node| {
        leader.isolate();
        let opening = node.stream().start_waiting();
        assert_eq!(node.stream().wait().unwrap_err(), Refused::InUse);
        executor().cancel(&opening);
        cluster.links.heal();
        let mut stream = node.open_stream();
        node.application().stop();
        let pending = stream.try_send(b"pending").unwrap().start_waiting();
        assert!(poll_once(stream.send(b"dropped")).is_pending());
        node.application().resume();
        idle();
        assert!(pending.outcome().is_ok() && send(&mut stream, b"accepted").is_ok());
        assert_eq!(cluster.history(), "pending, accepted");
    });
}

/// A forwarded command is lost while the node sends other requests to the leader all the time.
#[test]
fn a_lost_command_is_sent_again_by_a_busy_node() {
    let (cluster, [_, follower, _]) = elect();
    let mut stream = follower.open_stream();
    idle();
    cluster.links.lose_next(1, is_forward);
    let sent = stream.try_send(b"lost").unwrap().start();
    assert!(until_every(ms(50), || follower.read().wait().map(|_| sent.is_done()).unwrap()) <= ms(2000));
}

/// Each command waits until the leader has an earlier one.
#[test]
fn a_forwarder_with_space_for_two_commands_sends_all_in_order() {
    let (_, [_, follower, _]) = Setup::new().memory(sized::<_, 256, 64, 112, 16, 8, 112, 112>()).elect();
    let mut stream = follower.open_stream();
    let long = vec![1; stream.command_limit()];
    let first = [(); 2].map(|()| stream.try_send(&long).unwrap());
    assert_eq!(stream.try_send(&long).unwrap_err(), SendError::NotReady);
    (0..99).for_each(|_| drop(stream.send(&long).at_once().unwrap()));
    assert_eq!(first.map(Drive::at_once), [Ok(response(1)), Ok(response(2))]);
    assert_eq!(stream.send(&long).at_once().unwrap().at_once(), Ok(response(102)));
}

/// Each message takes half a round trip.
#[test]
fn a_stream_on_a_follower_is_nearly_as_fast_as_one_on_the_leader() {
    for round_trip in [200, 2_000, 10_000] {
        let delayed = async move |link: Boxed, peer, message: &[u8]| {
            let (message, arrival) = (message.to_vec(), now() + Duration(round_trip / 2));
            executor().spawn(async move {
                clock().sleep_until(arrival).await;
                link.send(peer, &message).await.unwrap();
            });
            Ok(())
        };
        let setup = Setup::<0>::wrapped::<512, 64>(move |link, _| link.sending(delayed));
        let (_, [leader, follower, _]) =
            setup.logs(4 << 20, 0).memory(sized::<_, 2048, 512, 512, 16, 8, 8192, 512>()).elect();
        let times = [leader, follower].map(|node| {
            let (mut stream, start) = (node.open_stream(), now());
            while stream.push(&[&[7; 32][..]; 4]).wait().expect("the leader stays") < 8000 {}
            assert_eq!((stream.until_applied(8000).wait(), stream.applied()), (Ok(()), 8000));
            now() - start
        });
        assert!(times[0].0 * 10 >= times[1].0 * 8, "round trip {round_trip} us: {times:?}");
    }
}
