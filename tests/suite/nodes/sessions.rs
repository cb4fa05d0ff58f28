//! Sessions across repetitions, changes of leader, power losses and snapshots: each command takes
//! effect once and has one response. The nodes have space for 4 sessions.

use quoring_ring::Kind;

use crate::*;

/// A log that all three nodes find in their stores when they start.
#[derive(Default)]
struct Script {
    records: Vec<u8>,
    last: u32,
}

impl Script {
    fn entry(&mut self, kind: Kind, payload: &[u8]) {
        self.last += 1;
        self.records.extend(record(kind, 1, self.last, 0, payload));
    }

    fn request(&mut self, kind: Kind, client: u64, sequence: u32, session: u32, value: u64) {
        let request = RequestId { client: ClientId(client), sequence, session };
        self.entry(kind, &[&request.encode()[..], &value.to_le_bytes()].concat());
    }

    /// Appends the request for a session in a table of this size.
    fn open(&mut self, client: u64, table: u32) {
        self.request(Kind::Session, client, 0, table, 0);
    }

    /// Appends a command of the session that was opened by entry `opened`.
    fn command(&mut self, client: u64, opened: u32, sequence: u32, value: u64) {
        self.request(Kind::Session, client, sequence, opened, value);
    }

    /// Starts three voters with this log.
    fn start(mut self) -> Nodes {
        const VOTER: u8 = 0x40;
        self.entry(Kind::Configuration, &Bootstrap { id: 7, voters: NodeSet::first(3) }.encode());
        Setup::small().start().with_records(&[self.records, record(Kind::Vote, 1, 0, VOTER, &[])].concat())
    }
}

/// Starts a cluster with three sessions, and lets all nodes save a snapshot of them.
fn with_three_sessions() -> Nodes {
    let mut script = Script::default();
    for client in 1..=3 {
        script.open(client, 4);
        script.command(client, script.last, 1, client);
    }
    let cluster = script.start();
    cluster.commit(0..300);
    cluster
}

/// Repeats the first command of a session on each node, with a value that must not be applied.
fn repeat(cluster: &Nodes, session: SessionId) -> Vec<Outcome> {
    cluster.each(|node| node.resume_session(session, 1).propose(b"repeated").wait())
}

/// Returns the table of sessions in the node's newest snapshot. Checks that the rest is the state
/// of the application.
fn table(node: Member, sessions: usize) -> Vec<u8> {
    let mut table = node.store.snapshot_bytes();
    let state = table.split_off(3 + sessions * (25 + 8));
    assert!(!state.is_empty() && node.application().state.borrow().starts_with(&state));
    table
}

#[test]
fn each_command_of_a_session_is_applied_once_on_every_node() {
    on_both_front_ends(|| {
        let mut script = Script::default();
        script.command(7, 2, 1, 90); // The session is not open yet.
        script.open(7, 4);
        script.command(7, 2, 1, 10);
        script.command(7, 2, 1, 10);
        script.open(7, 4);
        script.command(7, 2, 1, 91); // A repetition is known by its number, not by its content.
        script.command(7, 2, 3, 11);
        script.command(7, 2, 2, 92); // Too late: a later command has taken effect.
        (101..=104).for_each(|client| script.open(client, 4));
        script.command(7, 2, 4, 93); // Expired.
        script.command(101, 9, 1, 12);
        let cluster = script.start();
        cluster.commit(13..14);
        assert_eq!(cluster.applied(), numbers(10..14));
    });
}

/// The request that opens the session is in the log twice, as after a change of leader. In between,
/// the session had a command and expired.
#[test]
fn a_repeated_open_request_does_not_revive_an_expired_session() {
    let mut script = Script::default();
    script.open(7, 4);
    script.command(7, 1, 1, 10);
    (100..108).chain([7]).for_each(|client| script.open(client, 4));
    script.command(7, 1, 1, 90); // Its client got no response, and sent it again.
    let cluster = script.start();
    let (leader, [first, second]) = (cluster.leader(), [1, 11].map(|opened| SessionId { client: ClientId(7), opened }));
    assert_eq!(repeat(&cluster, first), [EXPIRED; 3], "from the log");
    assert_eq!(leader.resume_session(second, 1).propose(&11_u64.to_le_bytes()).wait(), Ok(response(2)));
    cluster.commit(12..300);
    cluster.reboot();
    cluster.leader();
    assert_eq!(repeat(&cluster, first), [EXPIRED; 3], "from the snapshot");
    assert_eq!(repeat(&cluster, second), [Ok(response(2)); 3]);
    assert_eq!(cluster.applied(), numbers(10..300));
    assert!(cluster.iter().all(|node| node.application().restored.get() > 0));
}

#[test]
fn the_application_gets_the_request_id_and_no_entry_with_an_invalid_one() {
    on_both_front_ends(|| {
        let mut script = Script::default();
        for kind in [Kind::Session, Kind::Stream] {
            (0..RequestId::SIZE).for_each(|len| script.entry(kind, &vec![0xA5; len]));
        }
        script.request(Kind::Stream, 8, 5, 0, 10);
        script.request(Kind::Stream, 8, 5, 0, 11); // Only sessions filter repetitions.
        let (cluster, request) = (script.start(), Some(RequestId { client: ClientId(8), sequence: 5, session: 0 }));
        cluster.commit(12..13);
        assert_eq!(cluster.applied(), numbers(10..13));
        assert_eq!(cluster.each(|node| node.application().requests.take()), [[request, request, None]; 3]);
    });
}

/// Otherwise its table of sessions would differ from the others, and so would its state.
#[test]
fn a_node_with_space_for_too_few_sessions_halts_and_says_how_many_it_needs() {
    on_both_front_ends(|| {
        let mut script = Script::default();
        script.open(7, 1);
        script.command(7, 1, 1, 10);
        script.open(8, 4);
        let cluster = script.start();
        cluster[1].set_sessions::<1>();
        cluster[1].reboot();
        until(|| !cluster[1].runs());
        let halt = cluster[1].halted().unwrap();
        assert!(halt == Halt::Sessions { needed: 4 } && halt.to_string().ends_with("SESSIONS = 4 or more"), "{halt}");
        assert_eq!(cluster[1].applied(), numbers([10]), "the entries before that are applied");
        cluster.leader().commit_numbers(11..12);
        assert_eq!(cluster.leader().applied(), numbers([10, 11]));
    });
}

/// After the restart, reading the sessions is canceled again and again. The entries before the
/// snapshot must not be applied then.
#[test]
fn a_snapshot_contains_the_sessions_but_the_application_sees_only_its_own_state() {
    let cluster = with_three_sessions();
    let sessions = table(cluster[0], 3);
    for node in cluster.iter() {
        assert_eq!(node.application().limit.get(), node.store.snapshot_limit() - table(node, 3).len() as u64);
        node.reboot_with(async |node, mut committed| {
            for polls in 0..40 {
                let mut next = pin!(committed.next());
                let step = (0..polls).map(|_| poll_once(next.as_mut())).find(Poll::is_ready);
                assert!(matches!(step, None | Some(Poll::Ready(Ok(Step::Restore(_))))), "{step:?}");
            }
            node.apply(committed).await;
        });
    }
    cluster.commit(300..400);
    assert_eq!(cluster.applied(), numbers((1..=3).chain(0..400)));
    assert!(cluster.iter().all(|node| node.application().restored.get() == 1 && table(node, 3) == sessions));
}

#[test]
fn a_snapshot_with_damaged_or_too_many_sessions_halts_the_node() {
    on_both_front_ends(|| {
        let [_, damaged, small] = with_three_sessions().roles();
        [damaged, small].into_iter().for_each(Slot::kill);
        damaged.store.damage_snapshot(0);
        small.set_sessions::<1>();
        [damaged, small].into_iter().for_each(Slot::reboot);
        sleep(ms(100));
        let halt = Halt::SnapshotContent(damaged.store.snapshot().unwrap().last.index);
        assert_eq!((damaged.halted(), damaged.application().restored.get()), (Some(halt), 0));
        assert!(halt.to_string().contains("run the version that wrote it, or start the node with a blank medium"));
        assert!(small.halted() == Some(Halt::Sessions { needed: 3 }) && small.status().snapshot > LogIndex::ZERO);
    });
}

#[test]
fn sessions_survive_a_snapshot_from_the_leader_and_a_restart() {
    on_both_front_ends(|| {
        let (cluster, [leader, away, other]) = Setup::small().elect();
        away.kill();
        let mut sessions = [leader, other].map(Slot::begin_session);
        assert!(sessions.iter_mut().all(|session| session.propose(b"first").wait().is_ok()));
        leader.commit_numbers(0..1000);
        away.reboot();
        cluster.agree_with(leader);
        assert!(away.application().restored.get() > 0);
        away.reboot();
        assert!(sessions.iter_mut().all(|session| session.propose(b"second").wait().is_ok()));
        // More than a log holds, because a leader delays its snapshots for a follower that returns.
        cluster.commit(1000..1400);
        assert!(away.application().saved.get() > 0 && cluster.applied().len() == 1404);
        assert!(cluster.iter().all(|node| table(node, 2) == table(leader, 2)), "all nodes write the same bytes");
    });
}

/// The session was opened by an entry after that snapshot.
#[test]
fn a_session_can_be_resumed_on_a_node_that_must_first_restore_an_older_snapshot() {
    let (cluster, [leader, node, _]) = Setup::small().elect();
    leader.commit_numbers(0..300);
    let id = leader.open_session().id();
    leader.resume_session(id, 1).propose(b"first").wait().unwrap();
    cluster.agree_with(leader);
    assert!(node.store.snapshot().unwrap().last.index.0 < u64::from(id.opened));
    node.reboot();
    node.application().pause_before_step();
    let clients = [1, 2].map(|sequence| {
        let client = leak(node.resume_session(id, sequence)).propose(b"second").start();
        sleep(ms(100));
        client
    });
    node.application().resume();
    cluster.agree_with(leader);
    assert_eq!(node.application().restored.get(), 1);
    assert_eq!(clients.map(|client| client.outcome()), [Ok(response(301)), Ok(response(302))]);
}

#[test]
fn a_session_that_is_resumed_on_a_spare_goes_on_when_the_spare_has_recovered() {
    let (cluster, [_, spare, _]) = elect();
    let mut session = spare.open_session();
    session.propose(b"first").wait().unwrap();
    spare.kill();
    sleep(ms(5000));
    spare.replace();
    let client = leak(spare.resume_session(session.id(), session.next_sequence())).propose(b"second").start();
    until(|| !spare.status().is_recovering);
    sleep(ms(1000));
    assert_eq!(client.outcome(), Ok(response(2)));
    cluster.agree(2);
}

/// A snapshot replaces the entry that opened the session, and the entries that made it expire.
#[test]
fn opening_a_session_succeeds_although_the_first_one_expired_in_a_snapshot() {
    let (cluster, [leader, slow, _]) = Setup::small().elect();
    leader.commit_numbers(0..20);
    slow.application().pause_before_step();
    // The application still gets the step that it waits for.
    leader.commit_numbers(20..22);
    let opening = slow.session().start_waiting();
    (0..4).for_each(|_| _ = leader.open_session());
    let expired_at = leader.status().committed;
    leader.commit_numbers(22..1000);
    sleep(ms(2000));
    assert!(slow.status().snapshot >= expired_at, "the snapshot covers the end of the session");
    assert!(slow.status().applied < LogIndex(30) && slow.status().snapshot > LogIndex(100) && !opening.is_done());
    slow.application().resume();
    cluster.agree_with(leader);
    sleep(ms(1000));
    let id = opening.outcome().unwrap().id();
    assert!(id.opened > 1000, "{id}");
    assert_eq!(leader.resume_session(id, 1).propose(b"first").wait(), Ok(response(1001)));
}

#[test]
fn all_nodes_save_the_same_sessions_also_after_a_snapshot_from_the_leader() {
    let (cluster, [leader, away, _]) = Setup::small().elect();
    away.kill();
    let mut sessions = [leader; 4].map(Slot::open_session);
    assert!(sessions.iter_mut().all(|session| session.propose(b"first").wait().is_ok()));
    leader.commit_numbers(20..1000);
    away.reboot();
    cluster.agree_with(leader);
    assert!(away.application().restored.get() > 0);
    (1..).zip(&sessions).for_each(|(count, each)| assert_eq!(repeat(&cluster, each.id()), [Ok(response(count)); 3]));
    cluster.commit(1000..1200);
    assert!(away.application().saved.get() > 0);
    assert!(cluster.iter().all(|node| table(node, 4) == table(leader, 4)), "all nodes write the same bytes");
    away.open_session().propose(b"one more").wait().unwrap();
    assert_eq!(sessions[0].propose(b"second").wait(), EXPIRED, "the least recently used session");
    sessions[3].propose(b"second").wait().unwrap();
    cluster.agree_with(leader);
}
