//! Sessions on all nodes of a cluster.

use crate::*;

#[test]
fn a_session_survives_changes_of_leader() {
    on_both_front_ends(|| {
        let (cluster, nodes @ [leader, successor, other]) = elect();
        let mut sessions = nodes.map(Slot::begin_session);
        assert!(sessions.iter_mut().all(|session| session.propose(b"before").wait().is_ok()));
        leader.hand_over(successor);
        assert!(sessions.iter_mut().all(|session| session.propose(b"after").wait().is_ok()));
        assert_eq!(cluster.leader(), successor);
        successor.store.set_fault(Fault::Fails);
        assert_eq!(sessions[2].propose(b"last").within(ms(10_000)), Some(Ok(response(7))), "there is a leader again");
        idle();
        assert_eq!([leader.history(), other.history()], ["before, before, before, after, after, after, last"; 2]);
        assert_eq!(sessions[1].propose(b"dead").wait(), Err(Refused::Halted.into()));
    });
}

/// Scenario 47. In one run the entries of the isolated leader reach the followers, and the next
/// leader commits them.
#[test]
fn a_command_on_an_isolated_leader_has_an_unknown_outcome_except_in_a_session() {
    for (are_replicated, count, history) in [(true, 3, "first, plain, session"), (false, 2, "first, session")] {
        let (cluster, [leader, followers @ ..]) = elect();
        let session = leak(leader.open_session());
        session.propose(b"first").wait().unwrap();
        idle();
        // The followers' responses are lost, so the leader commits nothing.
        cluster.links.cut_incoming(leader.number);
        followers.into_iter().filter(|_| !are_replicated).for_each(|follower| leader.cut_to(follower));
        let (id, plain) = (session.id(), leader.propose(b"plain").start());
        let in_session = session.propose(b"session").start_waiting();
        assert_eq!(followers.map(|node| node.status().last.0 > 3), [are_replicated; 2]);
        leader.isolate();
        let next = cluster.leader_among(&followers);
        until(|| leader.status().leader.is_none());
        idle();
        assert_eq!((plain.outcome(), in_session.is_done()), (Err(Lost::LeadershipLost.into()), false));
        // Meanwhile the client sends the same command on another node.
        assert_eq!(next.resume_session(id, 2).propose(b"session").wait(), Ok(response(count)));
        cluster.links.heal();
        cluster.leader();
        sleep(ms(500));
        assert_eq!((in_session.outcome(), &*cluster.history()), (Ok(response(count)), history));
        leader.reboot();
        cluster.agree(count);
        assert_eq!(leader.resume_session(id, 2).propose(b"session").wait(), Ok(response(count)));
    }
}

/// In one run the entry reaches the followers, and the next leader commits it.
#[test]
fn a_command_of_a_session_on_an_isolated_leader_takes_effect_once() {
    on_both_front_ends(|| {
        for is_replicated in [true, false] {
            let (cluster, [leader, followers @ ..]) = elect();
            let session = leak(leader.begin_session());
            idle();
            let last = leader.status().last;
            cluster.links.cut_incoming(leader.number);
            followers.into_iter().filter(|_| !is_replicated).for_each(|follower| leader.cut_to(follower));
            let client = session.propose(b"session").start_waiting();
            assert_eq!(followers.map(|node| node.status().last > last), [is_replicated; 2]);
            leader.isolate();
            cluster.leader_among(&followers);
            until(|| leader.status().leader.is_none());
            assert!(!client.is_done());
            cluster.links.heal();
            cluster.leader();
            sleep(ms(500));
            assert_eq!((client.outcome(), &*cluster.history()), (Ok(response(1)), "session"));
        }
    });
}

/// On the same node, on another one, and after a restart of all nodes.
#[test]
fn a_repeated_command_gets_its_first_response_on_every_node() {
    let (cluster, [leader, follower, other]) = elect();
    let mut session = follower.open_session();
    let id = session.id();
    assert_eq!((id.client.node(), session.propose(b"one").wait()), (Some(follower.id), Ok(response(1))));
    leader.commit(b"else");
    assert_eq!((session.propose(b"two").wait(), session.next_sequence()), (Ok(response(3)), 3));
    for node in [follower, leader, other] {
        let mut resumed = node.resume_session(id, 2);
        assert_eq!((resumed.propose(b"two").wait(), resumed.next_sequence()), (Ok(response(3)), 3));
        // The cluster keeps only the response to the last command.
        assert_eq!(node.resume_session(id, 1).propose(b"one").wait(), Err(Lost::Superseded.into()));
    }
    cluster.reboot();
    cluster.leader();
    assert_eq!(other.resume_session(id, 2).propose(b"two").wait(), Ok(response(3)));
    assert_eq!(follower.resume_session(id, 3).propose(b"three").wait(), Ok(response(4)));
    assert_eq!(cluster.history(), "one, else, two, three");
}

/// The order of the log decides, so all nodes agree. The smallest limit counts: that of the memory
/// of all nodes, or that of the configuration of two.
#[test]
fn the_least_recently_used_session_expires_when_a_new_one_needs_space() {
    for (setup, limited) in [(Setup::new().sessions::<2>(), 0), (Setup::new(), 2)] {
        let cluster = setup.start();
        (0..limited).for_each(|at| cluster[at].install(|it| it.capabilities = Capabilities::ALL.with_sessions(2)));
        let [leader, follower, other] = cluster.led_by_first();
        let (mut stream, [mut first, mut second]) = (other.open_stream(), [follower, leader].map(Slot::open_session));
        first.propose(b"first").wait().unwrap();
        let mut third = other.open_session();
        assert_eq!(second.propose(b"second").wait(), EXPIRED);
        assert_eq!([first.propose(b"first").wait(), third.propose(b"third").wait()], [2, 3].map(response).map(Ok));
        assert_eq!((second.propose(b"second").wait(), send(&mut stream, b"item")), (EXPIRED, Ok(response(4))));
        assert_eq!(cluster.history(), "first, first, third, item");
        cluster.kill();
    }
    let (_, [leader, ..]) = Setup::new().memory(sized::<_, 256, 64, 256, 16, 0, 256, 256>()).elect();
    assert_eq!(leader.session().wait().err(), Some(Refused::Unsupported.into()), "without space for any");
}

#[test]
fn a_session_reports_why_a_command_is_refused() {
    let setup = || Setup::tuned(reject_bad).clients::<2>();
    on_leader_and_follower(setup, |cluster, _, node| {
        let (mut session, limit) = (node.open_session(), node.command_limit() - 16);
        let resume = |sequence, id| leak(node.resume_session(id, sequence));
        assert_eq!(session.propose(b"bad").wait(), Err(Refused::Rejected(BAD).into()));
        assert_eq!(session.propose(&vec![0; limit + 1]).wait(), Err(Refused::TooLarge { limit }.into()));
        assert_eq!((session.propose(&vec![0; limit]).wait(), session.next_sequence()), (Ok(response(1)), 2));
        // A session that is used up, and two that are unknown.
        let id @ SessionId { client, opened } = session.id();
        let unknown = [SessionId { client: ClientId(client.0 + 1), opened }, SessionId { client, opened: opened + 1 }];
        for session in [resume(u32::MAX, id), resume(1, unknown[0]), resume(1, unknown[1])] {
            assert_eq!(session.propose(b"strange").wait(), EXPIRED);
        }
        // Both slots for waiting clients are taken.
        node.application().stop();
        let waiting = [4, 4].map(|sequence| resume(sequence, id).propose(b"wait").start_waiting());
        let refusals = [resume(5, id).propose(b"more").wait().err(), node.session().wait().err()];
        assert_eq!(refusals, [Some(Refused::TooManyPending.into()); 2]);
        node.application().resume();
        assert_eq!((cluster.applied().len(), waiting.map(|client| client.outcome())), (2, [Ok(response(2)); 2]));
    });
}

#[test]
fn a_session_goes_on_after_a_command_that_is_rejected_or_too_large() {
    on_both_front_ends(|| {
        on_leader_and_follower(
            || Setup::tuned(reject_bad),
            |_, _, node| {
                let mut session = node.begin_session();
                assert_eq!(session.propose(b"bad").wait(), Err(Refused::Rejected(BAD).into()));
                let Err(ProposeError::Refused(Refused::TooLarge { limit })) = session.propose(&[0; 256]).wait() else {
                    panic!("a command does not fill a message");
                };
                assert_eq!(session.propose(&vec![0; limit + 1]).wait(), Err(Refused::TooLarge { limit }.into()));
                assert_eq!(session.propose(&vec![0; limit]).wait(), Ok(response(1)));
                assert_eq!(node.applied(), [vec![0; limit]]);
            },
        );
    });
}

/// The last step of a rolling upgrade. The node without support is the leader, the node of the
/// client, or the third one.
#[test]
fn sessions_and_streams_are_refused_until_the_last_node_supports_them() {
    on_both_front_ends(|| {
        for old in 0..3 {
            let (cluster, unsupported) = (Setup::new().start(), Some(Refused::Unsupported.into()));
            cluster[old].install(without_clients);
            let [leader, followers @ ..] = cluster.led_by_first();
            // The leader has not asked for the capabilities of its peers yet. The read does so.
            assert_eq!(cluster[2].request_session().within(ms(300)).expect("an outcome").err(), unsupported);
            leader.request_read().wait().unwrap();
            sleep(ms(200));
            assert_eq!(cluster.each(|node| node.request_session().wait().err()), [unsupported; 3]);
            if has_streams() {
                assert_eq!(followers.map(|node| node.stream().wait().unwrap_err()), [Refused::Unsupported; 2], "{old}");
            }
            assert_eq!(leader.commit(b"plain"), response(1));
            cluster[old].install(|_| {});
            sleep(ms(2000));
            assert!(old == 0 || cluster.leader() == leader);
            assert!(
                until_every(ms(1000), || leader.request_session().wait().is_ok()) < ms(5000),
                "the leader asks again"
            );
        }
    });
}

/// The future is dropped before the command is sent, on its way, and when the leader has it.
#[test]
fn a_dropped_command_can_be_repeated_and_takes_effect_once() {
    on_leader_and_follower(Setup::new, |cluster, leader, node| {
        let id = node.open_session().id();
        for count in 1..=3 {
            match count {
                1 => leader.store.set_fault(Fault::Hangs),
                2 => cluster.links.lose(|message| matches!(message, Message::ForwardResponse(_))),
                _ => node.application().stop(),
            }
            let propose = || leak(node.resume_session(id, count as u32)).propose(b"given up");
            let given_up = propose().start();
            idle();
            executor().cancel(&given_up);
            leader.store.set_fault(Fault::None);
            cluster.links.heal();
            node.application().resume();
            assert_eq!((propose().wait(), cluster.applied().len()), (Ok(response(count)), count));
        }
    });
}

/// Before the first election, and later without a quorum.
#[test]
fn a_session_waits_while_there_is_no_leader() {
    on_both_front_ends(|| {
        let cluster = Setup::new().start();
        let session = leak(cluster[0].begin_session());
        assert_eq!(session.propose(b"one").wait(), Ok(response(1)));
        cluster[1..].iter().for_each(|node| node.kill());
        until(|| cluster[0].status().leader.is_none());
        let waiting = session.propose(b"two").start();
        sleep(ms(20_000));
        assert!(!waiting.is_done() && waiting.polls() < 100, "{}", waiting.polls());
        cluster[1].reboot();
        cluster.leader();
        idle();
        assert_eq!(waiting.outcome(), Ok(response(2)));
    });
}

/// All clients of a node share its forwarder. A refused command closes it, and the others are
/// submitted again.
#[test]
fn a_command_that_the_leader_refuses_does_not_affect_other_sessions() {
    on_both_front_ends(|| {
        let cluster = Setup::new().start();
        cluster[0].install(reject_bad);
        let [.., node] = cluster.led_by_first();
        let sessions = ["good", "bad", "good", "bad", "good"].map(|word| (leak(node.begin_session()), word));
        let stream = has_streams().then(|| node.open_stream());
        let clients = sessions.map(|(session, word)| session.propose(word.as_bytes()).start());
        assert_eq!(cluster.history(), "good, good, good");
        let refused = Some(Refused::Rejected(BAD).into());
        assert_eq!(clients.map(|client| client.outcome().err()), [None, refused, None, refused, None]);
        if let Some(stream) = stream {
            assert_eq!(stream.closed(), Some(CloseReason::Rejected(BAD)), "it used the same forwarder");
        }
    });
}

#[test]
fn a_node_without_memory_for_sessions_opens_none() {
    let (_, [_, node, _]) = elect();
    node.set_memory(sized::<_, 256, 64, 256, 16, 0, 256, 256>());
    node.reboot();
    assert_eq!(node.session().at_once().err(), Some(Refused::Unsupported.into()));
}

#[test]
fn each_command_of_a_session_has_its_own_number_and_none_is_taken_after_a_halt() {
    on_both_front_ends(|| {
        on_leader_and_follower(Setup::new, |_, leader, node| {
            let mut session = node.begin_session();
            assert_eq!([(); 2].map(|()| session.propose(b"same").wait()), [Ok(response(1)), Ok(response(2))]);
            halt(node, leader);
            assert_eq!(session.propose(b"late").at_once(), Err(Refused::Halted.into()));
            if has_streams() {
                assert_eq!(node.stream().wait().err(), Some(Refused::Halted));
            }
        });
    });
}

/// A refusal promises that a command has no effect. The node cannot know that of its first attempt.
#[test]
fn a_command_that_may_be_stored_is_lost_and_not_refused_if_the_next_leader_cannot_take_it() {
    on_both_front_ends(|| {
        let (cluster, [leader, one, other]) = elect();
        let mut session = leader.begin_session();
        leader.isolate();
        let command = async move { session.propose(b"one").await }.start_waiting();
        one.install(without_clients);
        cluster.leader_among(&[one, other]);
        cluster.links.heal();
        until(|| command.is_done());
        assert_eq!(command.outcome(), Err(Lost::LeadershipLost.into()));
    });
}
