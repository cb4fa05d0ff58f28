//! Sessions across repetitions, changes of leader, losses of power and snapshots: each command
//! takes effect once and has one response.

use std::pin::pin;
use std::task::Poll;

use embassy_futures::poll_once;
use quoring::{
    Bootstrap, ClientId, Duration, Halt, LogIndex, LogStore, Lost, NodeSet, ProposeError, RequestId, Response,
    SessionId, Step,
};
use quoring_kit::{CLUSTER, Client, SmallCluster, numbers, response};
use quoring_ring::{Checksum, DEFAULT_CRC32C, Header, Kind};

/// The number of sessions that a node has space for.
const SESSIONS: usize = 4;

/// A log that all three nodes find in their stores when they start.
#[derive(Default)]
struct Script {
    records: Vec<u8>,
    last: u64,
}

impl Script {
    fn entry(&mut self, kind: Kind, payload: &[u8]) {
        self.last += 1;
        let len = payload.len() as u16;
        let mut header = Header { checksum: 0, term: 1, index_low: self.last as u32, len, kind, flags: 0 };
        header.checksum = Checksum::new(CLUSTER.0, DEFAULT_CRC32C).of(&header, 0, payload);
        let end = self.records.len() + header.size();
        self.records.extend([&header.encode(), payload].concat());
        self.records.resize(end, 0);
    }

    fn request(&mut self, kind: Kind, client: u64, sequence: u32, table: usize, value: u64) {
        let request = RequestId { client: ClientId(client), sequence, session: table as u32 };
        self.entry(kind, &[&request.encode()[..], &value.to_le_bytes()].concat());
    }

    fn open(&mut self, client: u64, table: usize) {
        self.request(Kind::Session, client, 0, table, 0);
    }

    /// Appends a command of the session that was opened by entry `opened`.
    fn command(&mut self, client: u64, opened: usize, sequence: u32, value: u64) {
        self.request(Kind::Session, client, sequence, opened, value);
    }

    /// Returns the log of nodes whose cluster is bootstrapped.
    fn records(mut self) -> Vec<u8> {
        const VOTER: u8 = 0x40;
        self.entry(Kind::Configuration, &Bootstrap { id: 7, voters: NodeSet::first(3) }.encode());
        let vote = Header { checksum: 0, term: 1, index_low: 0, len: 0, kind: Kind::Vote, flags: VOTER };
        let checksum = Checksum::new(CLUSTER.0, DEFAULT_CRC32C).of(&vote, 0, &[]);
        self.records.extend(Header { checksum, ..vote }.encode());
        self.records
    }

    /// Starts a cluster with this log.
    fn cluster(self) -> SmallCluster {
        let cluster = SmallCluster::small();
        cluster.write_and_reboot(&self.records());
        cluster
    }
}

/// covers: C11
#[test]
fn each_command_of_a_session_is_applied_once_on_every_node() {
    let mut script = Script::default();
    script.command(7, 2, 1, 90); // The session is not open yet.
    script.open(7, SESSIONS);
    script.command(7, 2, 1, 10);
    script.command(7, 2, 1, 10);
    script.open(7, SESSIONS);
    script.command(7, 2, 1, 91); // A repetition is known by its number, not by its content.
    script.command(7, 2, 3, 11);
    script.command(7, 2, 2, 92); // Too late: a later command has taken effect.
    (1..=SESSIONS as u64).for_each(|client| script.open(100 + client, SESSIONS));
    script.command(7, 2, 4, 93); // Expired.
    script.command(101, 9, 1, 12);
    let cluster = script.cluster();
    cluster.run(async {
        let leader = cluster.leader().await;
        cluster.propose(leader, 13..14).await;
        cluster.agree_with(leader).await;
        for node in 0..3 {
            assert_eq!(cluster.applied(node), numbers([10, 11, 12, 13]), "node {node}");
        }
    });
}

/// The request that opens the session is in the log twice, as after a change of leader. In between,
/// the session had a command and expired.
///
/// covers: C11, S6
#[test]
fn a_repeated_open_request_does_not_revive_an_expired_session() {
    let mut script = Script::default();
    script.open(7, SESSIONS);
    script.command(7, 1, 1, 10);
    for client in 0..8 {
        script.open(100 + client, SESSIONS);
    }
    script.open(7, SESSIONS);
    script.command(7, 1, 1, 90); // Its client got no response, and sent it again.
    let cluster = script.cluster();
    cluster.run(async {
        let leader = cluster.leader().await;
        let expired = Err(ProposeError::Lost(Lost::SessionExpired));
        let [first, second] = [1, 11].map(|opened| SessionId { client: ClientId(7), opened });
        assert_eq!(repeat(&cluster, first, 1, 91).await, [expired; 3], "from the log");
        let mut session = cluster.node(leader).resume_session(second, 1);
        assert_eq!(session.propose(&11_u64.to_le_bytes()).await, Ok(response(2)));
        cluster.propose(leader, 12..300).await;
        cluster.agree_with(leader).await;
        (0..3).for_each(|node| cluster.reboot(node));
        let leader = cluster.leader().await;
        assert_eq!(repeat(&cluster, first, 1, 92).await, [expired; 3], "from the snapshot");
        assert_eq!(repeat(&cluster, second, 1, 93).await, [Ok(response(2)); 3]);
        cluster.agree_with(leader).await;
        for node in 0..3 {
            assert!(cluster.application(node).restored() > 0);
            assert_eq!(cluster.applied(node), numbers(10..300), "node {node}");
        }
    });
}

/// covers: C1, C11, T5
#[test]
fn the_application_gets_the_request_id_and_no_entry_with_an_invalid_one() {
    let mut script = Script::default();
    for kind in [Kind::Session, Kind::Stream] {
        (0..RequestId::SIZE).for_each(|len| script.entry(kind, &vec![0xA5; len]));
    }
    script.request(Kind::Stream, 8, 5, 0, 10);
    script.request(Kind::Stream, 8, 5, 0, 11); // Only sessions filter repetitions, streams do not.
    let cluster = script.cluster();
    cluster.run(async {
        let leader = cluster.leader().await;
        cluster.sleep(Duration::from_millis(1000)).await;
        let request = RequestId { client: ClientId(8), sequence: 5, session: 0 };
        for node in 0..3 {
            assert_eq!(cluster.applied(node), numbers([10, 11]), "node {node}");
            assert_eq!(cluster.application(node).requests(), [Some(request); 2]);
        }
        cluster.propose(leader, 12..13).await;
        assert_eq!(cluster.application(leader).requests().last(), Some(&None));
    });
}

/// Otherwise its table of sessions would differ from the others, and so would its state.
///
/// covers: C11
#[test]
fn a_node_with_space_for_too_few_sessions_halts_and_says_how_many_it_needs() {
    let mut script = Script::default();
    script.open(7, 1);
    script.command(7, 1, 1, 10);
    script.open(8, SESSIONS);
    let cluster = SmallCluster::small();
    cluster.set_sessions::<1>(1);
    cluster.write_and_reboot(&script.records());
    cluster.run(async {
        cluster.until(|| cluster.node(1).halted().is_some()).await;
        let halt = cluster.node(1).halted().unwrap();
        assert_eq!(halt, Halt::Sessions { needed: SESSIONS as u32 });
        assert!(halt.to_string().ends_with("SESSIONS = 4 or more"), "{halt}");
        assert_eq!(cluster.applied(1), numbers([10]), "the entries before that are applied");
        cluster.kill(1);
        let leader = cluster.leader().await;
        cluster.propose(leader, 11..12).await;
        assert_eq!(cluster.applied(leader), numbers([10, 11]));
    });
}

/// Lets all nodes save a snapshot, and returns the leader.
async fn save_snapshots(cluster: &SmallCluster) -> usize {
    let leader = cluster.leader().await;
    cluster.propose(leader, 0..300).await;
    cluster.agree_with(leader).await;
    leader
}

fn three_sessions() -> Script {
    let mut script = Script::default();
    for client in 1..=3 {
        script.open(client, SESSIONS);
        script.command(client, script.last as usize, 1, client);
    }
    script
}

/// covers: S6
#[test]
fn a_snapshot_contains_the_sessions_but_the_application_sees_only_its_own_state() {
    let cluster = three_sessions().cluster();
    cluster.run(async {
        let leader = save_snapshots(&cluster).await;
        for node in 0..3 {
            let table = table(&cluster, node, 3).len();
            let limit = cluster.store(node).snapshot_limit();
            assert_eq!(cluster.application(node).snapshot_limit(), limit - table as u64);
        }
        let before = cluster.applied(leader);
        (0..3).for_each(|node| cluster.reboot(node));
        let leader = cluster.leader().await;
        cluster.agree_with(leader).await;
        (0..3).for_each(|node| assert_eq!(cluster.applied(node), before));
    });
}

/// Reading the sessions of a snapshot was cancelled. The entries before the snapshot must not be
/// applied then.
///
/// covers: S5, S6
#[test]
fn a_cancelled_restore_begins_again() {
    let cluster = three_sessions().cluster();
    cluster.run(async {
        let leader = save_snapshots(&cluster).await;
        let (before, sessions) = (cluster.applied(leader), table(&cluster, leader, 3));
        for node in 0..3 {
            cluster.reboot_with(node, async |application, node, mut committed| {
                for polls in 0..40 {
                    let mut next = pin!(committed.next());
                    for _ in 0..polls {
                        if let Poll::Ready(step) = poll_once(next.as_mut()) {
                            assert!(matches!(step, Ok(Step::Restore(_))), "{step:?}");
                            break;
                        }
                    }
                }
                application.run(node, committed).await;
            });
        }
        let leader = cluster.leader().await;
        cluster.agree_with(leader).await;
        assert_eq!(cluster.applied(leader), before);
        cluster.propose(leader, 0..100).await;
        cluster.agree_with(leader).await;
        for node in 0..3 {
            assert_eq!((cluster.application(node).restored(), table(&cluster, node, 3)), (1, sessions.clone()));
        }
    });
}

/// covers: S6, D6
#[test]
fn a_snapshot_with_damaged_sessions_halts_the_node() {
    let cluster = three_sessions().cluster();
    cluster.run(async {
        let leader = save_snapshots(&cluster).await;
        let other = (leader + 1) % 3;
        cluster.kill(other);
        cluster.store(other).damage_snapshot();
        cluster.reboot(other);
        cluster.sleep(Duration::from_millis(100)).await;
        let halt = cluster.node(other).halted().unwrap();
        assert_eq!(halt, Halt::SnapshotContent(cluster.store(other).snapshot().unwrap().last.index));
        assert!(halt.to_string().contains("run the version that wrote it, or start the node with a blank medium"));
        assert_eq!(cluster.application(other).restored(), 0);
    });
}

/// covers: S6, C11
#[test]
fn a_snapshot_with_too_many_sessions_halts_the_node() {
    let cluster = three_sessions().cluster();
    cluster.set_sessions::<1>(2);
    cluster.run(async {
        save_snapshots(&cluster).await;
        cluster.reboot(2);
        cluster.sleep(Duration::from_millis(100)).await;
        assert_eq!(cluster.node(2).halted(), Some(Halt::Sessions { needed: 3 }));
        assert!(cluster.status(2).snapshot > LogIndex::ZERO);
    });
}

/// Sends a command with this number on each node.
async fn repeat(
    cluster: &SmallCluster,
    session: SessionId,
    sequence: u32,
    value: u64,
) -> [Result<Response, ProposeError>; 3] {
    let mut responses = [Ok(Response::EMPTY); 3];
    for (node, response) in responses.iter_mut().enumerate() {
        // With another value, so that the test would see it if it were applied.
        let mut session = cluster.node(node).resume_session(session, sequence);
        *response = session.propose(&value.to_le_bytes()).await;
    }
    responses
}

/// The node was restarted and has not restored its snapshot yet. The session was opened by an entry
/// after that snapshot.
///
/// covers: C11, R7, S5
#[test]
fn a_session_can_be_resumed_on_a_node_that_must_first_restore_an_older_snapshot() {
    let cluster = SmallCluster::small();
    cluster.run(async {
        let leader = cluster.leader().await;
        cluster.propose(leader, 0..300).await;
        let mut session = cluster.node(leader).session().await.unwrap();
        let first = session.propose(&5_u64.to_le_bytes()).await.unwrap();
        cluster.agree_with(leader).await;
        let node = (leader + 1) % 3;
        assert!(cluster.store(node).snapshot().unwrap().last.index.0 < u64::from(session.id().opened));
        cluster.reboot(node);
        cluster.application(node).pause_before_step();
        let mut clients = Vec::new();
        for sequence in [1, 2] {
            let mut session = cluster.node(node).resume_session(session.id(), sequence);
            clients.push(cluster.client(async move { session.propose(&6_u64.to_le_bytes()).await }));
            cluster.sleep(Duration::from_millis(100)).await;
        }
        cluster.application(node).resume();
        cluster.agree_with(leader).await;
        assert_eq!(cluster.application(node).restored(), 1);
        let outcomes: Vec<_> = clients.iter().map(Client::outcome).collect();
        assert_eq!(outcomes, [Ok(first), Ok(response(302))]);
    });
}

/// A snapshot replaces the entry that opened the session, and the entries that made it expire.
///
/// covers: C11, R7, S4
#[test]
fn opening_a_session_succeeds_although_the_first_one_expired_in_a_snapshot() {
    let cluster = SmallCluster::small();
    cluster.run(async {
        let (leader, [slow, _]) = cluster.roles().await;
        cluster.propose(leader, 0..20).await;
        cluster.application(slow).pause_before_step();
        cluster.propose(leader, 20..22).await;
        let node = cluster.node(slow);
        let opening = cluster.client(async move { node.session().await.unwrap().id() });
        cluster.idle().await;
        for _ in 0..SESSIONS {
            _ = cluster.node(leader).session().await.unwrap();
        }
        cluster.propose(leader, 22..1000).await;
        cluster.sleep(Duration::from_millis(2000)).await;
        assert!(!opening.is_done());
        cluster.application(slow).resume();
        cluster.agree_with(leader).await;
        cluster.sleep(Duration::from_millis(1000)).await;
        assert!(cluster.application(slow).restored() > 0);
        let session = opening.outcome();
        assert!(u64::from(session.opened) > 1000, "{session}");
        let outcome = cluster.node(leader).resume_session(session, 1).propose(&5_u64.to_le_bytes()).await;
        assert_eq!(outcome, Ok(response(1001)));
    });
}

/// Returns the table of sessions in the node's newest snapshot. Checks that the rest is the state
/// of the application.
fn table(cluster: &SmallCluster, node: usize, sessions: usize) -> Vec<u8> {
    let mut table = cluster.store(node).snapshot_bytes();
    let state = table.split_off(3 + sessions * (25 + 8));
    let applied = cluster.applied(node).into_iter().flat_map(|command| [vec![command.len() as u8], command].concat());
    assert!(!state.is_empty() && applied.take(state.len()).eq(state));
    table
}

/// covers: C11, S6, S7
#[test]
fn all_nodes_save_the_same_sessions_also_after_a_snapshot_from_the_leader() {
    let cluster = SmallCluster::small();
    cluster.run(async {
        let (leader, [away, _]) = cluster.roles().await;
        cluster.kill(away);
        let mut sessions = Vec::new();
        for value in 0..SESSIONS as u64 {
            let mut session = cluster.node(leader).session().await.unwrap();
            let response = session.propose(&value.to_le_bytes()).await.unwrap();
            sessions.push((session, response));
        }
        cluster.propose(leader, 20..1000).await;
        cluster.reboot(away);
        cluster.agree_with(leader).await;
        assert!(cluster.application(away).restored() > 0);
        for (session, response) in &sessions {
            assert_eq!(repeat(&cluster, session.id(), 1, 99).await, [Ok(*response); 3]);
        }
        cluster.propose(leader, 1000..1200).await;
        cluster.agree_with(leader).await;
        assert!(cluster.application(away).saved() > 0);
        let tables = [0, 1, 2].map(|node| table(&cluster, node, SESSIONS));
        assert_eq!(tables, [(); 3].map(|()| tables[leader].clone()), "all nodes write the same bytes");
        let mut one_more = cluster.node(away).session().await.unwrap();
        one_more.propose(&7_u64.to_le_bytes()).await.unwrap();
        let expired = sessions[0].0.propose(&8_u64.to_le_bytes()).await;
        assert_eq!(expired, Err(ProposeError::Lost(Lost::SessionExpired)), "the least recently used session");
        let (last, _) = sessions.last_mut().unwrap();
        last.propose(&9_u64.to_le_bytes()).await.unwrap();
        cluster.agree_with(leader).await;
    });
}

/// Scenario 47: the command is only in the log of the isolated leader. It is sent again and takes
/// effect in another entry.
///
/// covers: C11, R7
#[test]
fn a_command_that_was_lost_with_its_leader_takes_effect_once_when_it_is_repeated() {
    let cluster = SmallCluster::small();
    cluster.run(async {
        let leader = cluster.leader().await;
        let others = [(leader + 1) % 3, (leader + 2) % 3];
        let id = cluster.node(leader).session().await.unwrap().id();
        cluster.propose(leader, 0..3).await;
        others.into_iter().for_each(|node| cluster.kill(node));
        let mut lost = cluster.node(leader).resume_session(id, 1);
        _ = cluster.client(async move { lost.propose(&5_u64.to_le_bytes()).await });
        cluster.idle().await;
        assert_eq!(cluster.status(leader).last, cluster.status(leader).committed.next(), "it is stored");
        cluster.kill(leader);
        others.into_iter().for_each(|node| cluster.reboot(node));
        let next = cluster.leader().await;
        let outcome = cluster.node(next).resume_session(id, 1).propose(&5_u64.to_le_bytes()).await;
        assert_eq!(outcome, Ok(response(4)));
        cluster.reboot(leader);
        cluster.agree_with(next).await;
        assert_eq!(repeat(&cluster, id, 1, 99).await, [outcome; 3]);
        assert_eq!(cluster.applied(next), numbers([0, 1, 2, 5]));
    });
}

/// Scenario 52: a snapshot replaces the entries that the clients wait for.
///
/// covers: R7, P15, S4, C6
#[test]
fn a_snapshot_contains_the_response_for_a_session_but_not_for_a_stream() {
    let cluster = SmallCluster::small();
    cluster.run(async {
        let (leader, [slow, _]) = cluster.roles().await;
        cluster.propose(leader, 0..20).await;
        let (mut session, mut stream) =
            (cluster.node(slow).session().await.unwrap(), cluster.node(slow).stream().await.unwrap());
        cluster.application(slow).pause_before_step();
        // The application still gets the step that it waits for.
        cluster.propose(leader, 20..22).await;
        let sent = stream.send(&5_u64.to_le_bytes()).await.unwrap();
        cluster.idle().await;
        let of_session = cluster.client(async move { session.propose(&6_u64.to_le_bytes()).await });
        let of_stream = cluster.client(sent);
        cluster.idle().await;
        cluster.propose(leader, 22..1000).await;
        cluster.sleep(Duration::from_millis(2000)).await;
        let status = cluster.status(slow);
        assert!(status.applied < LogIndex(30) && status.snapshot > LogIndex(500), "{status:?}");
        assert!(!of_session.is_done() && !of_stream.is_done());
        cluster.application(slow).resume();
        cluster.agree_with(leader).await;
        cluster.idle().await;
        assert_eq!((of_session.outcome(), of_stream.outcome()), (Ok(response(24)), Err(Lost::Superseded)));
        drop(stream);
    });
}
