//! Sessions of an async node that open themselves, at first and after they have expired.

use crate::*;

/// Describes a cluster that keeps one session, and soon purges its log.
fn one_session() -> Setup {
    Setup::tuned(|config| config.snapshot_after = 30).logs(8 * 1024, 16 * 1024).sessions::<1>()
}

#[test]
fn an_evicted_session_reopens_itself_for_each_kind_of_command() {
    on_leader_and_follower(one_session, |cluster, leader, node| {
        let mut session = node.auto_session();
        assert_eq!(session.propose(b"a").wait(), Ok(response(1)));
        leader.open_session();
        assert_eq!(session.propose(b"b").wait(), Ok(response(2)));
        leader.open_session();
        assert_eq!(session.propose_before(b"c", now() + ms(1000)).wait(), Ok(response(3)));
        leader.open_session();
        assert_eq!(session.propose_unless(b"d", std::future::pending::<()>()).wait(), Ok(response(4)));
        let id = session.id();
        assert_eq!((session.propose(b"e").wait(), session.id()), (Ok(response(5)), id));
        cluster.agree(5);
        assert_eq!(cluster.history(), "a, b, c, d, e");
    });
}

#[test]
fn a_session_with_a_fixed_id_stays_expired() {
    let leader = one_session().start().leader();
    let mut session = leader.open_session();
    leader.open_session();
    assert_eq!([session.propose(b"a").wait(), session.propose(b"b").wait()], [EXPIRED; 2]);
}

/// The snapshot covers the command and the end of its session, so a retry would apply it twice.
#[test]
fn a_command_that_a_snapshot_may_cover_is_not_retried() {
    let (cluster, [leader, follower, _]) = one_session().elect();
    let session = leak(follower.auto_session());
    session.propose(b"first").wait().unwrap();
    idle();
    follower.misses(|message| matches!(message, Message::Append(_) | Message::InstallSnapshot(_)));
    let client = async { (session.propose(b"unseen").await, session.propose(b"next").await) }.start_waiting();
    leader.open_session();
    leader.commit_numbers(0..1000);
    sleep(ms(1000));
    cluster.links.heal();
    until(|| client.is_done());
    assert_eq!((client.outcome(), follower.application().restored.get()), ((EXPIRED, Ok(response(1003))), 1));
}

#[test]
fn a_command_is_refused_in_time_while_its_session_cannot_open() {
    let (cluster, [_, follower, _]) = one_session().elect();
    follower.isolate();
    let (mut session, start) = (follower.auto_session(), now());
    let too_large = session.propose(&[0; 10_000]).wait();
    assert!(matches!(too_large, Err(ProposeError::Refused(Refused::TooLarge { .. }))), "{too_large:?}");
    assert_eq!(session.propose_before(b"late", start + ms(700)).wait(), TOO_LATE);
    assert_eq!(session.propose_unless(b"canceled", executor().sleep(ms(300))).wait(), Err(Refused::Canceled.into()));
    assert_eq!(now() - start, ms(1000));
    cluster.links.heal();
    assert_eq!(session.propose(b"sent").wait(), Ok(response(1)));
}

#[test]
fn a_halt_refuses_a_command_whose_session_is_opening() {
    let (_, [leader, follower, _]) = one_session().elect();
    follower.cut_to(leader);
    let client = leak(follower.auto_session()).propose(b"waiting").start_waiting();
    halt(follower, leader);
    assert_eq!(client.outcome(), Err(Refused::Halted.into()));
}

/// Sends five commands, and returns each with its outcome.
async fn client(node: Member, number: u8, mut random: Random) -> Vec<([u8; 2], Outcome)> {
    let (mut session, mut outcomes) = (node.auto_session(), Vec::new());
    for command in (0..5).map(|count| [number, count]) {
        executor().sleep(ms(random.below(2) as u64 * random.below(100) as u64)).await;
        let limit = ms(random.below(2000) as u64);
        let outcome = match random.below(4) {
            0 => session.propose_before(&command, now() + limit).await,
            1 => session.propose_unless(&command, executor().sleep(limit)).await,
            _ => session.propose(&command).await,
        };
        outcomes.push((command, outcome));
    }
    outcomes
}

/// Describes a cluster with two sessions and slow links. So other sessions open between the opening
/// of a session and its command.
fn two_sessions() -> Setup {
    let setup = Setup::wrapped::<256, 64>(|link, node| {
        link.sending(async move |link, peer, message| {
            executor().sleep(ms(1 + node as u64)).await;
            link.send(peer, message).await
        })
    });
    setup.sessions::<2>().clients::<16>()
}

/// Runs 24 clients under faults. Returns how many commands were lost.
fn run_crowd(seed: u64) -> usize {
    let cluster = two_sessions().tune(|config| config.snapshot_after = 30).logs(8 * 1024, 16 * 1024).start();
    let mut random = Random::new(seed);
    cluster.leader();
    let start_client =
        |number: u8| client(cluster[number as usize % 3], number, Random::new(seed << 8 | number as u64));
    let clients = Vec::from_iter((0..24).map(|number| start_client(number).start()));
    for _ in 0..4 {
        sleep(ms(random.below(30) as u64));
        match (random.below(2), cluster[random.below(3)]) {
            (0, node) => node.isolate(),
            (_, node) => cluster.links.cut_incoming(node.number),
        }
        sleep(ms(random.below(1500) as u64));
        cluster.links.heal();
    }
    until(|| clients.iter().all(Client::is_done));
    sleep(ms(3000));
    cluster.agree_with(cluster.leader());
    let (applied, mut lost) = (cluster.applied(), 0);
    for (command, outcome) in clients.iter().flat_map(Client::outcome) {
        let allowed = match outcome {
            Ok(_) => 1..=1,
            Err(ProposeError::Refused(_)) => 0..=0,
            Err(ProposeError::Lost(_)) => 0..=1,
        };
        let count = applied.iter().filter(|applied| **applied == command).count();
        assert!(
            allowed.contains(&count),
            "seed {seed}: {command:?} ended with {outcome:?}, and took effect {count} times"
        );
        lost += allowed.count() - 1;
    }
    lost
}

/// Without a backoff, the sessions would evict each other again and again, and wear out the flash.
#[test]
fn a_crowd_that_evicts_its_own_sessions_loses_no_command_and_writes_few_entries() {
    const MAX_ENTRIES_PER_COMMAND: u64 = 3;
    let cluster = two_sessions().logs(1024 * 1024, 64 * 1024).start();
    let leader = cluster.leader();
    let send_all = |node: Member| async move {
        let mut session = node.auto_session();
        for _ in 0..20 {
            session.propose(b"command").await.unwrap();
        }
    };
    let clients = Vec::from_iter((0..24).map(|number| send_all(cluster[number % 3]).start()));
    until(|| clients.iter().all(Client::is_done));
    cluster.agree(24 * 20);
    let entries = leader.status().last.0;
    assert!(entries <= MAX_ENTRIES_PER_COMMAND * 24 * 20, "{entries}");
}

#[test]
fn each_command_of_a_crowd_takes_effect_at_most_once_under_faults() {
    let lost: usize = (1..=40).map(run_crowd).sum();
    assert!(lost > 0, "the faults are severe enough to hide some outcomes");
}
