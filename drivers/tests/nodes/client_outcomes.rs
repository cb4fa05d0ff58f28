//! Every waiting client gets an outcome: each kind of client in each kind of failure (P15, R7).

use quoring::{Config, Duration, LogIndex, Lost, ProposeError, Refused, Response, Session, Stream};
use quoring_core::wire::Message;
use quoring_kit::{Client, Cluster, Fault, Links, Mailboxes, TestPlatform, commands, node_id, response};

/// Small logs and snapshots, so that entries are soon purged.
const LOG: usize = 8 * 1024;
const SNAPSHOT: usize = 16 * 1024;

type Small = Cluster<Mailboxes, LOG, SNAPSHOT>;

fn small() -> Small {
    Cluster::sized::<256, 64, 16, 8>(|config: &mut Config| config.snapshot_after = 30)
}

/// One client of each kind on one node.
struct Clients {
    node: quoring::Node<'static, TestPlatform>,
    stream: Stream<'static, TestPlatform>,
    session: Session<'static, TestPlatform>,
}

/// The outcomes for these clients.
#[derive(PartialEq, Debug)]
struct Outcomes {
    plain: Result<Response, ProposeError>,
    stream: Result<Response, Lost>,
    session: Result<Response, ProposeError>,
    reader: Result<LogIndex, Refused>,
}

/// The clients while they wait.
struct WaitingClients {
    plain: Client<Result<Response, ProposeError>>,
    stream: Client<Result<Response, Lost>>,
    session: Client<Result<Response, ProposeError>>,
    reader: Client<Result<LogIndex, Refused>>,
}

impl Clients {
    async fn at(cluster: &Small, node: usize) -> Self {
        let node = cluster.node(node);
        let clients = Self { node, stream: node.stream().await.unwrap(), session: node.session().await.unwrap() };
        cluster.idle().await;
        clients
    }

    /// Starts all clients, in this order.
    async fn begin(self, cluster: &Small) -> WaitingClients {
        let Self { node, mut stream, mut session } = self;
        let plain = cluster.client(async move { node.propose(b"plain").await });
        let sent = stream.try_send(b"stream").unwrap();
        let stream = cluster.client(async move {
            let _open = stream;
            sent.await
        });
        let session = cluster.client(async move { session.propose(b"session").await });
        cluster.idle().await;
        let reader = cluster.client(async move { node.read().await });
        cluster.idle().await;
        WaitingClients { plain, stream, session, reader }
    }
}

impl WaitingClients {
    /// Whether all clients wait. On a follower, `propose` is refused at once.
    fn are_waiting(&self, leads: bool) -> bool {
        let plain = self.plain.is_done() != leads;
        plain && !self.stream.is_done() && !self.session.is_done() && !self.reader.is_done()
    }

    fn outcomes(self) -> Outcomes {
        Outcomes {
            plain: self.plain.outcome(),
            stream: self.stream.outcome(),
            session: self.session.outcome(),
            reader: self.reader.outcome(),
        }
    }
}

fn not_leader(leader: usize) -> Result<Response, ProposeError> {
    Err(ProposeError::Refused(Refused::NotLeader { leader: node_id(leader) }))
}

const LOST: Result<Response, ProposeError> = Err(ProposeError::Lost(Lost::LeadershipLost));

/// The commands are only in the leader's log. The next leader truncates them.
///
/// covers: P15, R7, C6, C12, L2
#[test]
fn clients_get_an_outcome_when_their_entries_are_truncated() {
    for at_leader in [true, false] {
        let cluster = small();
        cluster.run(async {
            let (leader, followers) = cluster.roles().await;
            let clients = Clients::at(&cluster, if at_leader { leader } else { followers[0] }).await;
            cluster.links().filter(move |from, _, message| {
                from != leader || matches!(message, Message::ForwardResponse(_)) || is_heartbeat(message)
            });
            let waiting = clients.begin(&cluster).await;
            assert!(waiting.are_waiting(at_leader));
            let tail = cluster.node(leader).status().last;
            cluster.links().isolate(leader);
            let next = cluster.leader_among(followers).await;
            cluster.node(next).propose(b"instead").await.unwrap();
            cluster.sleep(Duration::from_millis(1500)).await;
            cluster.links().heal();
            cluster.leader().await;
            cluster.sleep(Duration::from_millis(2000)).await;
            let outcomes = waiting.outcomes();
            let plain = if at_leader { LOST } else { not_leader(leader) };
            assert_eq!((outcomes.plain, outcomes.stream), (plain, Err(Lost::LeadershipLost)));
            assert_eq!(outcomes.reader, Err(Refused::NoLeader));
            // The session submitted its command again.
            assert!(outcomes.session.is_ok() && cluster.node(leader).status().last > tail.previous());
            let applied = cluster.applied(leader);
            assert!(!applied.contains(&b"plain".to_vec()) && !applied.contains(&b"stream".to_vec()));
            assert_eq!(applied.iter().filter(|command| command == &b"session").count(), 1);
        });
    }
}

/// Drops what followers and leader respond, so nothing new is known to be committed or read.
fn drop_responses(links: &Links) {
    links.filter(|_, _, message| {
        !matches!(
            message,
            Message::AppendResponse(_) | Message::ConfirmLeadershipResponse(_) | Message::ReadIndexResponse(_)
        )
    });
}

/// The leader has committed the commands, but no other node knows that.
///
/// covers: P15, R7, C6, C12
#[test]
fn clients_get_an_outcome_when_the_leader_dies() {
    let cluster = small();
    cluster.run(async {
        let (leader, [follower, _]) = cluster.roles().await;
        let clients = Clients::at(&cluster, follower).await;
        drop_responses(cluster.links());
        let waiting = clients.begin(&cluster).await;
        assert!(waiting.are_waiting(false));
        cluster.kill(leader);
        cluster.links().heal();
        cluster.leader().await;
        cluster.sleep(Duration::from_millis(500)).await;
        let outcomes = waiting.outcomes();
        assert_eq!((outcomes.plain, outcomes.stream), (not_leader(leader), Err(Lost::LeadershipLost)));
        assert_eq!((outcomes.session.is_ok(), outcomes.reader), (true, Err(Refused::NoLeader)));
        // The next leader had both commands. Each was applied once.
        assert_eq!(cluster.applied(follower), commands(&["stream", "session"]));
    });
}

/// covers: P15, R7, C6, C12, D6
#[test]
fn clients_get_an_outcome_when_their_node_halts() {
    for at_leader in [true, false] {
        let cluster = small();
        cluster.run(async {
            let (leader, [follower, _]) = cluster.roles().await;
            let node = if at_leader { leader } else { follower };
            let clients = Clients::at(&cluster, node).await;
            drop_responses(cluster.links());
            let waiting = clients.begin(&cluster).await;
            assert!(waiting.are_waiting(at_leader));
            cluster.store(node).set_fault(Fault::Fails);
            cluster.links().heal();
            let proposer = cluster.node(leader);
            _ = cluster.client(async move { proposer.propose(b"last").await });
            cluster.idle().await;
            assert!(cluster.node(node).halted().is_some());
            let plain = if at_leader { Err(ProposeError::Lost(Lost::Halted)) } else { not_leader(leader) };
            let expected = Outcomes {
                plain,
                stream: Err(Lost::Halted),
                session: Err(ProposeError::Lost(Lost::Halted)),
                reader: Err(Refused::Halted),
            };
            assert_eq!(waiting.outcomes(), expected);
        });
    }
}

/// covers: P14, P15, R7, C6
#[test]
fn clients_get_an_empty_response_when_the_application_gives_none() {
    for at_leader in [true, false] {
        let cluster = small();
        cluster.run(async {
            let (leader, [follower, _]) = cluster.roles().await;
            let node = if at_leader { leader } else { follower };
            let clients = Clients::at(&cluster, node).await;
            cluster.application(node).stop_responding();
            cluster.application(node).stop();
            let waiting = clients.begin(&cluster).await;
            assert!(waiting.are_waiting(at_leader));
            cluster.application(node).resume();
            cluster.idle().await;
            let outcomes = waiting.outcomes();
            assert_eq!(outcomes.plain, if at_leader { Ok(Response::EMPTY) } else { not_leader(leader) });
            assert_eq!((outcomes.stream, outcomes.session), (Ok(Response::EMPTY), Ok(Response::EMPTY)));
            assert!(outcomes.reader.is_ok());
        });
    }
}

/// The leader steps down while clients wait for space in its log.
///
/// covers: P10, P15, R7
#[test]
fn clients_that_wait_for_space_get_an_outcome_when_leadership_is_lost() {
    let cluster = small();
    cluster.run(async {
        let (leader, followers) = cluster.roles().await;
        let mut stream = cluster.node(leader).stream().await.unwrap();
        let mut session = cluster.node(leader).session().await.unwrap();
        cluster.store(leader).set_fault(Fault::Hangs);
        let mut taken = Vec::new();
        while let Ok(pending) = cluster.node(leader).try_propose(&[0; 100]) {
            taken.push(pending);
        }
        let node = cluster.node(leader);
        let plain = cluster.client(async move { node.propose(&[1; 100]).await });
        let in_stream = cluster.client(async move { stream.send(&[2; 100]).await.map(|_| ()) });
        let in_session = cluster.client(async move { session.propose(&[3; 100]).await });
        cluster.idle().await;
        assert!(!plain.is_done() && !in_stream.is_done() && !in_session.is_done());
        cluster.leader_among(followers).await;
        cluster.sleep(Duration::from_millis(500)).await;
        let refused = plain.outcome();
        assert_eq!(refused, Err(ProposeError::Refused(Refused::NoLeader)));
        assert_eq!(in_stream.outcome(), Err(quoring::CloseReason::LeaderLost));
        for pending in taken {
            assert_eq!(pending.await, Err(Lost::LeadershipLost));
        }
        // The session submits its command to the next leader when the store works again.
        cluster.store(leader).set_fault(Fault::None);
        cluster.sleep(Duration::from_millis(2000)).await;
        assert!(in_session.outcome().is_ok());
    });
}

/// The leader has purged the entries, and the client's node gets a snapshot instead. Either the
/// node did not receive the entries, or its application did not apply them.
///
/// Scenario 52.
///
/// covers: P15, R7, S4, C6, C11
#[test]
fn clients_get_an_outcome_when_a_snapshot_replaces_their_entries() {
    for application in [true, false] {
        let cluster = small();
        cluster.run(async {
            let (leader, [follower, _]) = cluster.roles().await;
            let mut clients = Clients::at(&cluster, follower).await;
            clients.session.propose(b"first").await.unwrap();
            cluster.agree(1).await;
            if application {
                cluster.application(follower).stop();
            } else {
                lose_entries(&cluster, leader, follower);
            }
            let id = clients.session.id();
            // The application stops while it applies this entry.
            cluster.node(leader).propose(b"held").await.unwrap();
            let waiting = clients.begin(&cluster).await;
            // The cluster keeps only the response to the last command of a session.
            let mut earlier = cluster.node(follower).resume_session(id, 1);
            let superseded = cluster.client(async move { earlier.propose(b"first").await });
            // A session that is opened by an entry which this node never receives.
            let node = cluster.node(follower);
            let opened = cluster.client(async move { node.session().await.map(|session| session.id()) });
            cluster.idle().await;
            assert!(!opened.is_done() && !superseded.is_done());
            purge(&cluster, leader).await;
            cluster.links().heal();
            cluster.application(follower).resume();
            cluster.agree(1004).await;
            assert!(cluster.application(follower).restored() > 0);
            let outcomes = waiting.outcomes();
            assert_eq!((outcomes.plain, outcomes.stream), (not_leader(leader), Err(Lost::Superseded)));
            assert_eq!(
                (outcomes.session, superseded.outcome()),
                (Ok(response(4)), Err(ProposeError::Lost(Lost::Superseded)))
            );
            assert!(outcomes.reader.is_ok() && opened.outcome().is_ok());
            assert_eq!(cluster.applied(follower)[..4], commands(&["first", "held", "stream", "session"]));
        });
    }
}

/// The session expires in entries that the client's node never receives.
///
/// covers: P15, R7, C11
#[test]
fn a_client_learns_from_a_snapshot_that_its_session_has_expired() {
    let cluster = Small::sized::<256, 64, 16, 1>(|config: &mut Config| config.snapshot_after = 30);
    cluster.run(async {
        let (leader, [follower, _]) = cluster.roles().await;
        let mut session = cluster.node(follower).session().await.unwrap();
        cluster.idle().await;
        lose_entries(&cluster, leader, follower);
        let waiting = cluster.client(async move { session.propose(b"session").await });
        cluster.idle().await;
        cluster.node(leader).session().await.unwrap();
        purge(&cluster, leader).await;
        cluster.links().heal();
        cluster.agree(1001).await;
        assert_eq!(
            (waiting.outcome(), cluster.application(follower).restored()),
            (Err(ProposeError::Lost(Lost::SessionExpired)), 1)
        );
    });
}

/// The session is opened and expires in entries that the client's node never receives.
///
/// covers: P15, R7, C11
#[test]
fn opening_a_session_ends_when_the_session_expired_in_a_snapshot() {
    let cluster = Small::sized::<256, 64, 16, 1>(|config: &mut Config| config.snapshot_after = 30);
    cluster.run(async {
        let (leader, [follower, _]) = cluster.roles().await;
        // So that the node has an incarnation and an open forwarder.
        drop(cluster.node(follower).stream().await.unwrap());
        cluster.idle().await;
        lose_entries(&cluster, leader, follower);
        let node = cluster.node(follower);
        let opening = cluster.client(async move { node.session().await.map(|session| session.id()) });
        cluster.idle().await;
        cluster.node(leader).session().await.unwrap();
        purge(&cluster, leader).await;
        cluster.links().heal();
        cluster.agree(1000).await;
        assert_eq!(cluster.application(follower).restored(), 1);
        cluster.sleep(Duration::from_millis(5000)).await;
        assert!(opening.is_done(), "it waits for an entry that is gone");
        let outcome = opening.outcome();
        assert!(matches!(outcome, Ok(_) | Err(ProposeError::Lost(Lost::SessionExpired))), "{outcome:?}");
    });
}

/// The leader is deposed while its application stands still. When the application goes on, a
/// snapshot has replaced the entries.
///
/// Scenario 52.
///
/// covers: P15, R7, S4
#[test]
fn clients_of_a_deposed_leader_do_not_wait_for_a_snapshot() {
    let cluster = small();
    cluster.run(async {
        let (leader, [follower, _]) = cluster.roles().await;
        let clients = Clients::at(&cluster, leader).await;
        cluster.application(leader).stop();
        let waiting = clients.begin(&cluster).await;
        assert!(waiting.are_waiting(true));
        cluster.node(leader).transfer(Some(node_id(follower))).await.unwrap();
        cluster.idle().await;
        assert!(waiting.plain.is_done() && waiting.stream.is_done() && !waiting.session.is_done());
        purge(&cluster, follower).await;
        cluster.application(leader).resume();
        cluster.agree(1003).await;
        assert!(cluster.application(leader).restored() > 0);
        let outcomes = waiting.outcomes();
        assert_eq!(
            (outcomes.plain, outcomes.stream, outcomes.session),
            (LOST, Err(Lost::LeadershipLost), Ok(response(3)))
        );
    });
}

fn is_heartbeat(message: &Message<'_>) -> bool {
    matches!(message, Message::Append(append) if append.bytes == 0)
}

/// Drops all entries and snapshots from the leader to the follower, but no heartbeats.
fn lose_entries(cluster: &Small, leader: usize, follower: usize) {
    cluster.links().filter(move |from, to, message| {
        let is_append = matches!(message, Message::Append(_)) && !is_heartbeat(message);
        (from, to) != (leader, follower) || !(is_append || matches!(message, Message::InstallSnapshot(_)))
    });
}

/// Proposes so many commands that the leader purges all entries from before.
async fn purge(cluster: &Small, leader: usize) {
    let last = cluster.node(leader).status().last;
    for _ in 0..1000 {
        cluster.node(leader).propose(b"more").await.unwrap();
    }
    cluster.sleep(Duration::from_millis(1000)).await;
    let status = cluster.node(leader).status();
    assert!(status.start > last, "{status:?}");
}

/// Like the test above, but the forwarder is full when the request must be submitted again.
///
/// covers: P15, R7, C11
#[test]
fn opening_a_session_ends_when_it_expired_in_a_snapshot_and_the_forwarder_is_full() {
    let cluster = Small::sized::<256, 64, 16, 1>(|config: &mut Config| config.snapshot_after = 30);
    cluster.run(async {
        let (leader, [follower, _]) = cluster.roles().await;
        let mut stream = cluster.node(follower).stream().await.unwrap();
        cluster.idle().await;
        lose_entries(&cluster, leader, follower);
        let node = cluster.node(follower);
        let opening = cluster.client(async move { node.session().await.map(|session| session.id()) });
        cluster.idle().await;
        cluster.node(leader).session().await.unwrap();
        purge(&cluster, leader).await;
        cluster.links().heal();
        cluster.links().filter(|_, _, message| !matches!(message, quoring_core::wire::Message::Forward(_)));
        let mut sent = Vec::new();
        for size in [90, 50, 20, 5, 1, 0] {
            while let Ok(item) = stream.try_send(&[7; 100][..size]) {
                sent.push(item);
            }
        }
        cluster.until(|| cluster.application(follower).restored() != 0).await;
        cluster.links().heal();
        cluster.sleep(Duration::from_millis(5000)).await;
        assert!(opening.is_done(), "it waits for an entry that is gone");
    });
}

/// The leader keeps its quorum with the other follower, so no election ends the wait.
///
/// covers: R7, C6, C12
#[test]
fn clients_get_an_outcome_when_the_leader_cannot_hear_their_node() {
    let cluster = small();
    cluster.run(async {
        let (leader, [follower, _]) = cluster.roles().await;
        let mut stream = cluster.node(follower).stream().await.unwrap();
        cluster.idle().await;
        cluster.links().cut(follower, leader);
        let node = cluster.node(follower);
        let reader = cluster.client(async move { node.read().await });
        let sent = cluster.client(async move { stream.send(b"x").await.unwrap().await });
        cluster.sleep(Duration::from_millis(3000)).await;
        assert_eq!(reader.outcome(), Err(Refused::NoLeader));
        assert_eq!(sent.outcome(), Err(Lost::LeadershipLost));
    });
}
