//! Sessions on all nodes of a cluster, in virtual time.

use quoring::{
    Capabilities, ClientId, CloseReason, Duration, Lost, ProposeError, Refused, Rejection, Response, Session, SessionId,
};
use quoring_core::wire::Message;
use quoring_kit::{Client, Cluster, Fault, TestPlatform, commands, node_id, response};

type UsualSession = Session<'static, TestPlatform>;

/// Starts a client that sends one command of the session.
fn propose(
    cluster: &Cluster,
    mut session: UsualSession,
    command: &'static [u8],
) -> Client<Result<Response, ProposeError>> {
    cluster.client(async move { session.propose(command).await })
}

/// covers: C11, R7
#[test]
fn a_session_survives_changes_of_leader() {
    let cluster = Cluster::new();
    cluster.run(async {
        let (leader, followers) = cluster.roles().await;
        let mut sessions = Vec::new();
        for node in [leader, followers[0], followers[1]] {
            sessions.push(cluster.node(node).session().await.unwrap());
        }
        for session in &mut sessions {
            session.propose(b"before").await.unwrap();
        }
        cluster.node(leader).transfer(Some(node_id(followers[0]))).await.unwrap();
        for session in &mut sessions {
            session.propose(b"after").await.unwrap();
        }
        assert_eq!(cluster.leader().await, followers[0]);
        cluster.store(followers[0]).set_fault(Fault::Fails);
        let last = propose(&cluster, sessions.remove(2), b"last");
        cluster.sleep(Duration::from_millis(10_000)).await;
        assert_eq!(last.outcome(), Ok(response(7)), "there is a leader again");
        let mut expected = vec![b"before".to_vec(); 3];
        expected.extend(vec![b"after".to_vec(); 3]);
        expected.push(b"last".to_vec());
        for node in [leader, followers[1]] {
            assert_eq!(cluster.applied(node), expected);
        }
        assert_eq!(sessions.remove(1).propose(b"dead").await, Err(ProposeError::Refused(Refused::Halted)));
    });
}

/// Scenario 47. In one run the entry of the isolated leader reaches the followers, and the next
/// leader commits it.
///
/// covers: C11, P15, R7
#[test]
fn a_command_on_an_isolated_leader_has_an_unknown_outcome_except_in_a_session() {
    for reaches_a_follower in [true, false] {
        let cluster = Cluster::new();
        cluster.run(async {
            let (leader, followers) = cluster.roles().await;
            let mut session = cluster.node(leader).session().await.unwrap();
            session.propose(b"first").await.unwrap();
            cluster.idle().await;
            if reaches_a_follower {
                // The followers' responses are lost, so the leader commits nothing.
                followers.into_iter().for_each(|follower| cluster.links().cut(follower, leader));
            } else {
                cluster.links().isolate(leader);
            }
            let (node, id, sequence) = (cluster.node(leader), session.id(), session.next_sequence());
            let plain = cluster.client(async move { node.propose(b"plain").await });
            let in_session = propose(&cluster, session, b"session");
            cluster.idle().await;
            let reached = followers.iter().filter(|&&node| cluster.node(node).status().last.0 > 3).count();
            assert_eq!(reached, if reaches_a_follower { 2 } else { 0 });
            cluster.links().isolate(leader);
            let next = cluster.leader_among(followers).await;
            cluster.until(|| cluster.node(leader).status().leader.is_none()).await;
            cluster.idle().await;
            assert_eq!(plain.outcome(), Err(ProposeError::Lost(Lost::LeadershipLost)));
            assert!(!in_session.is_done());
            // Meanwhile the client sends the same command on another node.
            let retried = cluster.node(next).resume_session(id, sequence).propose(b"session").await;
            assert_eq!(retried, Ok(response(if reaches_a_follower { 3 } else { 2 })));
            cluster.links().heal();
            cluster.leader().await;
            cluster.sleep(Duration::from_millis(500)).await;
            assert_eq!(in_session.outcome(), retried, "the first response");
            let expected = if reaches_a_follower { &["first", "plain", "session"][..] } else { &["first", "session"] };
            (0..3).for_each(|node| assert_eq!(cluster.applied(node), commands(expected), "{node}"));
        });
    }
}

/// On the same node, on another one, and after a restart of all nodes.
///
/// covers: C11, S5
#[test]
fn a_repeated_command_gets_its_first_response_on_every_node() {
    let cluster = Cluster::new();
    cluster.run(async {
        let (leader, [follower, other]) = cluster.roles().await;
        let mut session = cluster.node(follower).session().await.unwrap();
        assert_eq!(session.id().client.node(), Some(node_id(follower)));
        assert_eq!(session.propose(b"one").await, Ok(response(1)));
        cluster.node(leader).propose(b"else").await.unwrap();
        assert_eq!(session.propose(b"two").await, Ok(response(3)));
        let (id, next) = (session.id(), session.next_sequence());
        for node in [follower, leader, other] {
            let mut resumed = cluster.node(node).resume_session(id, next - 1);
            assert_eq!(resumed.propose(b"two").await, Ok(response(3)), "on node {node}");
            assert_eq!(resumed.next_sequence(), next);
            // The cluster keeps only the response to the last command.
            assert_eq!(
                cluster.node(node).resume_session(id, 1).propose(b"one").await,
                Err(ProposeError::Lost(Lost::Superseded))
            );
        }
        (0..3).for_each(|node| cluster.reboot(node));
        cluster.leader().await;
        assert_eq!(cluster.node(other).resume_session(id, next - 1).propose(b"two").await, Ok(response(3)));
        assert_eq!(cluster.node(follower).resume_session(id, next).propose(b"three").await, Ok(response(4)));
        cluster.idle().await;
        (0..3).for_each(|node| assert_eq!(cluster.applied(node), commands(&["one", "else", "two", "three"])));
    });
}

/// The order of the log decides, so all nodes agree.
///
/// covers: C11
#[test]
fn the_least_recently_used_session_expires_when_a_new_one_needs_space() {
    let cluster: Cluster = Cluster::sized::<256, 64, 16, 2>(|_| {});
    cluster.run(async {
        let (leader, [follower, other]) = cluster.roles().await;
        let mut first = cluster.node(follower).session().await.unwrap();
        let mut second = cluster.node(leader).session().await.unwrap();
        first.propose(b"first").await.unwrap();
        let mut third = cluster.node(other).session().await.unwrap();
        assert_eq!(second.propose(b"second").await, Err(ProposeError::Lost(Lost::SessionExpired)));
        assert_eq!(first.propose(b"first").await, Ok(response(2)));
        assert_eq!(third.propose(b"third").await, Ok(response(3)));
        assert_eq!(second.propose(b"second").await, Err(ProposeError::Lost(Lost::SessionExpired)), "for good");
        cluster.idle().await;
        (0..3).for_each(|node| assert_eq!(cluster.applied(node), commands(&["first", "first", "third"])));
    });
}

/// covers: C11, C4, L10, P15
#[test]
fn a_session_reports_why_a_command_is_refused() {
    let cluster: Cluster = Cluster::sized::<256, 64, 2, 8>(|config| {
        config.admit = |command| if command == b"bad" { Err(Rejection(7)) } else { Ok(()) };
    });
    cluster.run(async {
        let (leader, [follower, _]) = cluster.roles().await;
        for node in [leader, follower] {
            let mut session = cluster.node(node).session().await.unwrap();
            assert_eq!(session.propose(b"bad").await, Err(ProposeError::Refused(Refused::Rejected(Rejection(7)))));
            let limit = cluster.node(node).command_limit() - 16;
            assert_eq!(
                session.propose(&vec![0; limit + 1]).await,
                Err(ProposeError::Refused(Refused::TooLarge { limit }))
            );
            assert!(session.propose(&vec![0; limit]).await.is_ok());
            assert_eq!(session.next_sequence(), 4);
            let mut used_up = cluster.node(node).resume_session(session.id(), u32::MAX);
            assert_eq!(used_up.propose(b"x").await, Err(ProposeError::Lost(Lost::SessionExpired)));
            // Both slots for waiting clients are taken.
            let id = session.id();
            cluster.application(node).stop();
            let waiting = propose(&cluster, session, b"wait");
            let again = propose(&cluster, cluster.node(node).resume_session(id, 4), b"wait");
            cluster.idle().await;
            let mut one_more = cluster.node(node).resume_session(id, 5);
            assert_eq!(one_more.propose(b"more").await, Err(ProposeError::Refused(Refused::TooManyPending)));
            assert_eq!(cluster.node(node).session().await.unwrap_err(), ProposeError::Refused(Refused::TooManyPending));
            cluster.application(node).resume();
            cluster.idle().await;
            assert_eq!(waiting.outcome(), again.outcome());
        }
        cluster.idle().await;
        assert_eq!(cluster.applied(leader).len(), 4);
    });
}

/// covers: C11, C9
#[test]
fn sessions_are_refused_if_a_node_does_not_support_them() {
    let cluster: Cluster = Cluster::sized::<256, 64, 16, 0>(|_| {});
    cluster.run(async {
        let leader = cluster.leader().await;
        assert_eq!(cluster.node(leader).session().await.unwrap_err(), ProposeError::Refused(Refused::Unsupported));
    });
    let cluster = Cluster::tuned(|config| {
        if config.id == node_id(1) {
            config.capabilities = Capabilities::NONE;
        }
    });
    cluster.run(async {
        let (leader, followers) = cluster.roles().await;
        cluster.node(leader).read().await.unwrap();
        cluster.sleep(Duration::from_millis(200)).await;
        for node in [leader, followers[0], followers[1]] {
            assert_eq!(
                cluster.node(node).session().await.unwrap_err(),
                ProposeError::Refused(Refused::Unsupported),
                "{node}"
            );
        }
        assert_eq!(cluster.node(leader).propose(b"plain").await, Ok(response(1)));
    });
}

/// covers: C11
#[test]
fn an_unknown_session_counts_as_expired() {
    let cluster = Cluster::new();
    cluster.run(async {
        let (leader, [follower, _]) = cluster.roles().await;
        let mut opened = cluster.node(leader).session().await.unwrap();
        opened.propose(b"one").await.unwrap();
        let SessionId { client, opened } = opened.id();
        let unknown = [SessionId { client: ClientId(client.0 + 1), opened }, SessionId { client, opened: opened + 1 }];
        for (node, id) in [(leader, unknown[0]), (follower, unknown[0]), (follower, unknown[1])] {
            let mut session = cluster.node(node).resume_session(id, 1);
            assert_eq!(session.propose(b"strange").await, Err(ProposeError::Lost(Lost::SessionExpired)));
        }
        cluster.idle().await;
        assert_eq!(cluster.applied(follower), commands(&["one"]));
    });
}

/// The future is dropped before the command is sent, on its way, and when the leader has it.
///
/// covers: C11, R7
#[test]
fn a_dropped_command_can_be_repeated_and_takes_effect_once() {
    let cluster = Cluster::new();
    cluster.run(async {
        let (leader, [follower, _]) = cluster.roles().await;
        for node in [leader, follower] {
            let mut session = cluster.node(node).session().await.unwrap();
            for stage in 0..3 {
                let (id, sequence) = (session.id(), session.next_sequence());
                let count = cluster.applied(node).len();
                match stage {
                    0 => cluster.store(leader).set_fault(Fault::Hangs),
                    1 => cluster.links().filter(|_, _, message| !matches!(message, Message::ForwardResponse(_))),
                    _ => cluster.application(node).stop(),
                }
                let given_up = propose(&cluster, session, b"given up");
                cluster.idle().await;
                cluster.cancel(&given_up);
                cluster.store(leader).set_fault(Fault::None);
                cluster.links().heal();
                cluster.application(node).resume();
                session = cluster.node(node).resume_session(id, sequence);
                assert_eq!(session.propose(b"given up").await, Ok(response(count + 1)), "stage {stage}");
                cluster.idle().await;
                assert_eq!(cluster.applied(node).len(), count + 1);
            }
        }
    });
}

/// Before the first election, and later without a quorum.
///
/// covers: C11, R7
#[test]
fn a_session_waits_while_there_is_no_leader() {
    let cluster = Cluster::new();
    cluster.run(async {
        let mut session = cluster.node(0).session().await.unwrap();
        assert_eq!(session.propose(b"one").await, Ok(response(1)));
        cluster.kill(1);
        cluster.kill(2);
        cluster.until(|| cluster.node(0).status().leader.is_none()).await;
        let waiting = propose(&cluster, session, b"two");
        cluster.sleep(Duration::from_millis(20_000)).await;
        assert!(!waiting.is_done() && waiting.polls() < 100, "{}", waiting.polls());
        cluster.reboot(1);
        cluster.leader_among([0, 1]).await;
        cluster.idle().await;
        assert_eq!(waiting.outcome(), Ok(response(2)));
    });
}

/// All clients of a node share its forwarder. A refused command closes it, and the others are
/// submitted again.
///
/// covers: C4, C11
#[test]
fn a_command_that_the_leader_refuses_does_not_affect_other_sessions() {
    let cluster = Cluster::tuned(|config| {
        let refuses = |command: &[u8]| if command == b"bad" { Err(Rejection(7)) } else { Ok(()) };
        config.admit = if config.id == node_id(2) { |_| Ok(()) } else { refuses };
    });
    cluster.run(async {
        cluster.elect(0).await;
        let mut sessions = Vec::new();
        for _ in 0..5 {
            sessions.push(cluster.node(2).session().await.unwrap());
        }
        let stream = cluster.node(2).stream().await.unwrap();
        let words: [&'static [u8]; 5] = [b"good", b"bad", b"good", b"bad", b"good"];
        let clients: Vec<_> =
            sessions.into_iter().zip(words).map(|(session, word)| propose(&cluster, session, word)).collect();
        let before = cluster.now();
        cluster.idle().await;
        let outcomes: Vec<_> = clients.iter().map(Client::outcome).collect();
        let refused = Err(ProposeError::Refused(Refused::Rejected(Rejection(7))));
        assert!(outcomes[1] == refused && outcomes[3] == refused, "{outcomes:?}");
        assert!([0, 2, 4].iter().all(|&place| outcomes[place].is_ok()), "{outcomes:?}");
        assert_eq!(cluster.now(), before);
        assert_eq!(stream.closed(), Some(CloseReason::Rejected(Rejection(7))), "it used the same forwarder");
        cluster.idle().await;
        assert_eq!(cluster.applied(0), commands(&["good"; 3]));
    });
}

/// covers: C11, C9, R7
#[test]
fn a_session_is_refused_on_a_follower_if_another_follower_does_not_support_it() {
    let cluster = Cluster::tuned(|config| {
        if config.id == node_id(1) {
            config.capabilities = Capabilities::NONE;
        }
    });
    cluster.run(async {
        cluster.elect(0).await;
        let forwards = cluster.links().count(|message| matches!(message, Message::Forward(_)));
        let node = cluster.node(2);
        let opening = cluster.client(async move { node.session().await.map(|session| session.id()) });
        cluster.sleep(Duration::from_millis(300)).await;
        println!("{} forwards, {} polls, done {}", forwards.get(), opening.polls(), opening.is_done());
        assert_eq!(opening.outcome(), Err(ProposeError::Refused(Refused::Unsupported)));
    });
}

/// The node with the largest limit opens the sessions.
///
/// covers: C11, C9, R7
#[test]
fn the_smallest_session_limit_of_all_nodes_counts() {
    let cluster = Cluster::tuned(|config| {
        if config.id != node_id(2) {
            config.capabilities = Capabilities::ALL.with_sessions(4);
        }
    });
    cluster.run(async {
        cluster.elect(0).await;
        let mut stream = cluster.node(2).stream().await.unwrap();
        let mut sessions = Vec::new();
        for _ in 0..5 {
            sessions.push(cluster.node(2).session().await.unwrap());
        }
        assert_eq!(stream.send(b"item").await.unwrap().await, Ok(response(1)));
        assert_eq!(sessions[0].propose(b"first").await, Err(ProposeError::Lost(Lost::SessionExpired)));
        assert_eq!(sessions[1].propose(b"second").await, Ok(response(2)));
    });
}

/// The last step of a rolling upgrade.
///
/// covers: C9
#[test]
fn sessions_work_as_soon_as_the_last_node_supports_them() {
    let off = std::rc::Rc::new(std::cell::Cell::new(true));
    let is_off = std::rc::Rc::clone(&off);
    let cluster = Cluster::tuned(move |config| {
        if config.id == node_id(1) && is_off.get() {
            config.capabilities = Capabilities::NONE;
        }
    });
    cluster.run(async {
        cluster.elect(0).await;
        cluster.node(0).read().await.unwrap();
        cluster.sleep(Duration::from_millis(200)).await;
        assert_eq!(cluster.node(0).session().await.map(|_| ()), Err(ProposeError::Refused(Refused::Unsupported)));
        off.set(false);
        cluster.reboot(1);
        cluster.sleep(Duration::from_millis(2000)).await;
        assert_eq!(cluster.leader().await, 0);
        for _ in 0..5 {
            if cluster.node(0).session().await.is_ok() {
                return;
            }
            cluster.sleep(Duration::from_millis(1000)).await;
        }
        panic!("the leader still uses the capabilities that node 1 had before its restart");
    });
}
