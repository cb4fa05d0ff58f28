//! Every waiting client gets an outcome: each kind of client in each kind of failure.

use crate::*;

const LOST: Lost = Lost::LeadershipLost;

/// Describes nodes with small logs, so that entries are soon purged.
fn small() -> Setup {
    Setup::tuned(|config| config.snapshot_after = 30).logs(8 * 1024, 16 * 1024)
}

/// One waiting client of each kind on one node.
struct Clients {
    /// The refusal of `propose` on a follower, which comes at once.
    refusal: Option<Outcome>,
    plain: Client<Outcome>,
    stream: Client<Result<Response, Lost>>,
    session: Client<Outcome>,
    reader: Client<Result<LogIndex, Refused>>,
}

impl Clients {
    /// Opens a stream and a session, calls `hinder`, and starts the clients, which must then wait.
    fn start(node: Member, hinder: impl FnOnce(&mut Session<'static, TestPlatform>)) -> Self {
        let (stream, session) = (leak(node.open_stream()), leak(node.open_session()));
        idle();
        hinder(session);
        let plain = node.propose(b"plain").start();
        let stream = stream.try_send(b"stream").unwrap().start();
        let session = session.propose(b"session").start_waiting();
        let reader = node.read().start_waiting();
        assert!(plain.is_done() != node.leads() && !stream.is_done() && !session.is_done());
        let refusal = (!node.leads()).then(|| Err(Refused::NotLeader { leader: node.status().leader.unwrap() }.into()));
        Self { refusal, plain, stream, session, reader }
    }

    /// Checks the outcomes of the stream, and of the plain proposal.
    #[track_caller]
    fn assert_outside_of_session(&self, outcome: Result<Response, Lost>) {
        let plain = self.refusal.unwrap_or(outcome.map_err(ProposeError::Lost));
        assert_eq!((self.plain.outcome(), self.stream.outcome()), (plain, outcome));
    }
}

/// Returns whether a message has entries or a part of a snapshot.
fn has_data(message: &Message<'_>) -> bool {
    matches!(message, Message::Append(append) if append.bytes > 0) || matches!(message, Message::InstallSnapshot(_))
}

/// Returns whether a message tells that something is committed or can be read.
fn is_response(message: &Message<'_>) -> bool {
    use Message::*;
    matches!(message, AppendResponse(_) | ConfirmLeadershipResponse(_) | ReadIndexResponse(_))
}

/// Commits 1000 commands, so that the leader purges all entries from before.
fn purge(leader: Member) {
    let last = leader.status().last;
    (0..1000).for_each(|_| _ = leader.commit(b"more"));
    sleep(ms(1000));
    assert!(leader.status().start > last);
}

/// The commands are only in the leader's log. The next leader truncates them.
#[test]
fn clients_get_an_outcome_when_their_entries_are_truncated() {
    on_leader_and_follower(small, |cluster, leader, node| {
        let passes = |message: &Message<'_>| {
            matches!(message, Message::ForwardResponse(_) | Message::Append(_)) && !has_data(message)
        };
        let filter = move |from, _, message: &Message<'_>| from != leader.number || passes(message);
        let clients = Clients::start(node, |_| cluster.links.filter(filter));
        let (tail, [_, followers @ ..]) = (leader.status().last, cluster.roles());
        leader.isolate();
        cluster.leader_among(&followers).commit(b"instead");
        sleep(ms(1500));
        cluster.links.heal();
        cluster.leader();
        sleep(ms(2000));
        clients.assert_outside_of_session(Err(LOST));
        assert_eq!(clients.reader.outcome(), Err(Refused::NoLeader));
        // The session submitted its command again.
        assert!(clients.session.outcome().is_ok() && leader.status().last >= tail);
        assert!(["instead, session", "session, instead"].contains(&&*cluster.history()));
    });
}

/// The next leader has the commands, and applies each once.
#[test]
fn clients_get_an_outcome_when_the_leader_dies() {
    let (cluster, [leader, follower, _]) = small().elect();
    let clients = Clients::start(follower, |_| cluster.links.lose(is_response));
    leader.kill();
    cluster.links.heal();
    cluster.leader();
    sleep(ms(500));
    clients.assert_outside_of_session(Err(LOST));
    assert_eq!((clients.session.outcome(), clients.reader.outcome()), (Ok(response(2)), Err(Refused::NoLeader)));
    assert_eq!(follower.history(), "stream, session");
}

#[test]
fn clients_get_an_outcome_when_their_node_halts() {
    on_leader_and_follower(small, |cluster, leader, node| {
        let clients = Clients::start(node, |_| cluster.links.lose(is_response));
        cluster.links.heal();
        halt(node, leader);
        clients.assert_outside_of_session(Err(Lost::Halted));
        assert_eq!(clients.session.outcome(), Err(Lost::Halted.into()));
        assert_eq!(clients.reader.outcome(), Err(Refused::Halted));
    });
}

#[test]
fn a_command_of_a_session_is_lost_and_a_read_is_refused_when_their_node_halts() {
    on_both_front_ends(|| {
        on_leader_and_follower(small, |cluster, leader, node| {
            let session = leak(node.begin_session());
            idle();
            cluster.links.lose(is_response);
            let (command, reader) = (session.propose(b"session").start_waiting(), node.request_read().start_waiting());
            cluster.links.heal();
            halt(node, leader);
            assert_eq!((command.outcome(), reader.outcome()), (Err(Lost::Halted.into()), Err(Refused::Halted)));
        });
    });
}

#[test]
fn clients_get_an_empty_response_when_the_application_gives_none() {
    on_leader_and_follower(small, |_, _, node| {
        let clients = Clients::start(node, |_| node.application().stop());
        node.application().is_unresponsive.set(true);
        node.application().resume();
        idle();
        clients.assert_outside_of_session(Ok(Response::EMPTY));
        assert!(clients.session.outcome() == Ok(Response::EMPTY) && clients.reader.outcome().is_ok());
    });
}

/// The leader's store hangs, or it is cut off from its followers: scenario 20.
#[test]
fn clients_that_wait_for_space_get_an_outcome_when_leadership_is_lost() {
    for hinder in [|leader: Member| leader.store.set_fault(Fault::Hangs), |leader: Member| leader.isolate()] {
        let (cluster, [leader, followers @ ..]) = small().clients::<64>().elect();
        let (stream, session) = (leak(leader.open_stream()), leak(leader.open_session()));
        hinder(leader);
        let taken: Vec<_> = std::iter::from_fn(|| leader.try_propose(&[0; 100]).ok()).inspect(|_| idle()).collect();
        let plain = leader.propose(&[1; 100]).start_waiting();
        let in_stream = stream.send(&[2; 100]).start_waiting();
        let in_session = session.propose(&[3; 100]).start_waiting();
        cluster.leader_among(&followers);
        until(|| !leader.leads());
        idle();
        assert_eq!((plain.outcome(), &*leader.history()), (Err(Refused::NoLeader.into()), ""));
        assert_eq!(in_stream.outcome().err(), Some(CloseReason::LeaderLost));
        taken.into_iter().for_each(|proposal| assert_eq!(proposal.wait(), Err(LOST)));
        // The session submits its command to the next leader.
        leader.store.set_fault(Fault::None);
        cluster.links.heal();
        sleep(ms(2000));
        assert!(in_session.outcome().is_ok());
    }
}

/// Scenario 52: the leader has purged the entries, and the client's node gets a snapshot instead.
/// Either its application did not apply them, or the node did not receive them.
#[test]
fn clients_get_an_outcome_when_a_snapshot_replaces_their_entries() {
    let hindrances: [fn(Member); 3] =
        [|node| node.application().stop(), |node| node.application().pause_before_step(), |node| node.misses(has_data)];
    for hinder in hindrances {
        let (cluster, [leader, follower, _]) = small().elect();
        let mut id = None;
        let clients = Clients::start(follower, |session| {
            session.propose(b"first").wait().unwrap();
            id = Some(session.id());
            cluster.agree(1);
            hinder(follower);
            leader.commit(b"held");
        });
        // The cluster keeps only the response to the last command of a session.
        let earlier = leak(follower.resume_session(id.unwrap(), 1)).propose(b"first").start_waiting();
        // A session that is opened by an entry which this node never applies.
        let opening = follower.session().start_waiting();
        purge(leader);
        cluster.links.heal();
        follower.application().resume();
        cluster.agree(1004);
        assert!(follower.application().restored.get() > 0);
        clients.assert_outside_of_session(Err(Lost::Superseded));
        assert_eq!((clients.session.outcome(), earlier.outcome()), (Ok(response(4)), Err(Lost::Superseded.into())));
        assert!(clients.reader.outcome().is_ok() && opening.outcome().is_ok());
        assert!(follower.history().starts_with("first, held, stream, session, more"));
    }
}

#[test]
fn a_session_finds_its_response_in_a_snapshot() {
    on_both_front_ends(|| {
        let (cluster, [leader, follower, _]) = small().elect();
        let session = leak(follower.begin_session());
        idle();
        follower.misses(has_data);
        let client = session.propose(b"session").start_waiting();
        purge(leader);
        cluster.links.heal();
        cluster.agree(1001);
        assert_eq!((client.outcome(), follower.application().restored.get()), (Ok(response(1)), 1));
    });
}

/// Scenario 52: the leader is deposed while its application stands still. When that goes on, a
/// snapshot has replaced the entries.
#[test]
fn clients_of_a_deposed_leader_do_not_wait_for_a_snapshot() {
    let (cluster, [leader, follower, _]) = small().elect();
    let clients = Clients::start(leader, |_| leader.application().stop());
    leader.hand_over(follower);
    idle();
    clients.assert_outside_of_session(Err(LOST));
    assert!(!clients.session.is_done());
    purge(follower);
    leader.application().resume();
    cluster.agree(1003);
    assert!(leader.application().restored.get() > 0);
    assert_eq!(clients.session.outcome(), Ok(response(3)));
}

/// Starts a client of a follower that gets no entries. Then another session takes the only place,
/// and the leader purges its log.
fn expire_unseen<F: Future + 'static>(cluster: &Nodes, client: F) -> Client<F::Output> {
    let [leader, follower, _] = cluster.roles();
    idle();
    follower.misses(has_data);
    let client = client.start_waiting();
    leader.begin_session();
    purge(leader);
    cluster.links.heal();
    client
}

#[test]
fn a_client_learns_from_a_snapshot_that_its_session_has_expired() {
    on_both_front_ends(|| {
        let (cluster, [_, follower, _]) = small().sessions::<1>().elect();
        let client = expire_unseen(&cluster, leak(follower.begin_session()).propose(b"session"));
        cluster.agree(1001);
        assert_eq!((client.outcome(), follower.application().restored.get()), (Err(Lost::SessionExpired.into()), 1));
    });
}

/// In one run, the forwarder is full when the request must be submitted again.
#[test]
fn opening_a_session_ends_when_the_session_expired_in_a_snapshot() {
    for is_full in [false, true] {
        let (cluster, [_, follower, _]) = small().sessions::<1>().elect();
        // So that the node has an incarnation and an open forwarder.
        let mut stream = is_full.then_some(follower.open_stream());
        let (opening, mut sent) = (expire_unseen(&cluster, follower.session()), Vec::new());
        if let Some(stream) = &mut stream {
            cluster.links.lose(|message| matches!(message, Message::Forward(_)));
            for size in [90, 50, 20, 5, 1, 0] {
                sent.extend(std::iter::from_fn(|| stream.try_send(&[7; 100][..size]).ok()));
            }
        }
        until(|| follower.application().restored.get() == 1);
        cluster.links.heal();
        sleep(ms(5000));
        let outcome = opening.outcome();
        assert!(is_full || matches!(outcome, Ok(_) | Err(ProposeError::Lost(Lost::SessionExpired))), "{outcome:?}");
    }
}

/// The leader keeps its quorum with the other follower, so no election ends the wait.
#[test]
fn clients_get_an_outcome_when_the_leader_cannot_hear_their_node() {
    let (_, [leader, follower, _]) = small().elect();
    let mut stream = follower.open_stream();
    idle();
    follower.cut_to(leader);
    let (reader, sent) = (follower.read().start(), stream.try_send(b"x").unwrap().start());
    sleep(ms(3000));
    assert_eq!((reader.outcome(), sent.outcome()), (Err(Refused::NoLeader), Err(LOST)));
}

/// The leader has 24 clients, each with one command in flight: more than its log has space for.
#[test]
fn clients_on_followers_are_not_starved_by_clients_on_the_leader() {
    const LIMIT: usize = 2000;
    let (_, [leader, first, second]) = Setup::new().memory(sized::<_, 128, 32, 256, 32, 8, 256, 256>()).elect();
    let (session, stream, local) = (first.open_session(), second.open_stream(), shared::<Cell<usize>>());
    for _ in 0..24 {
        leader.spawn(async move {
            while local.get() < LIMIT {
                leader.propose(&[0; 32]).await.unwrap();
                local.update(|count| count + 1);
            }
        });
    }
    let in_session = async { (propose_often(session).await, local.get()) }.start();
    let in_stream = async { (send_pairs(stream, 10).await, local.get()) }.start();
    idle();
    let during = [in_session.outcome().1, in_stream.outcome().1];
    assert!(during.iter().all(|local| (20..LIMIT).contains(local)), "done after {during:?} commands on the leader");
}

#[test]
fn a_follower_names_the_leader_although_all_its_places_for_clients_are_taken() {
    let (_, [leader, follower, _]) = Setup::new().clients::<1>().elect();
    let mut session = follower.open_session();
    follower.isolate();
    let _waiting = async move { session.propose(b"one").await }.start_waiting();
    assert_eq!(follower.try_propose(b"two").unwrap_err(), Refused::NotLeader { leader: leader.id });
}
