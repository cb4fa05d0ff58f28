//! Protected sessions: a crowd of clients does not take sessions away that are in use.

use crate::*;

const GRACE: Duration = ms(4000);

/// The sessions of 16 that can be protected at a time: the last takes one of three reserved slots.
const PROTECTED: usize = 14;

fn protected(grace: Duration) -> Setup {
    let setup = Setup::wrapped::<256, 64>(|link, _| link).program(async move |node, mut committed| {
        committed.protect_sessions(grace);
        node.apply(committed).await;
    });
    setup.tune(|config| config.snapshot_after = 50).logs(64 * 1024, 8192).sessions::<16>()
}

fn start(grace: Duration) -> Nodes {
    protected(grace).start()
}

/// Opens a session, sends one command, and sends it again as if the response was lost. Returns
/// whether the session has expired.
async fn client(node: Member, mut random: Random) -> bool {
    let mut pause = || executor().sleep(ms(1 + random.below(1000) as u64));
    let id = loop {
        match node.session().await {
            Ok(session) => break session.id(),
            Err(error) => assert_eq!(error, Refused::TooManyPending.into()),
        }
        pause().await;
    };
    for _ in 0..2 {
        pause().await;
        if let Err(error) = node.resume_session(id, 1).propose(b"one").await {
            assert_eq!(error, Lost::SessionExpired.into());
            return true;
        }
    }
    false
}

#[test]
fn each_client_of_a_crowd_learns_its_outcome() {
    let run_crowd = |grace| {
        let cluster = start(grace);
        let clients: Vec<_> = (0..400).map(|at| client(cluster[at % 3], Random::new(at as u64 + 1)).start()).collect();
        until(|| clients.iter().all(Client::is_done));
        cluster.agree_with(cluster.leader());
        (clients.iter().filter(|client| client.outcome()).count(), cluster[0].applied().len())
    };
    assert_eq!(run_crowd(GRACE), (0, 400));
    assert!(run_crowd(Duration::ZERO).0 > 100, "without protection, the crowd is large enough to do harm");
}

#[test]
fn a_new_session_waits_until_the_oldest_one_is_unused_or_released() {
    let leader = start(GRACE).leader();
    let (begin, oldest) = (now(), leader.open_session());
    for _ in 1..PROTECTED {
        sleep(ms(10));
        leader.open_session();
    }
    let opening = leader.session().start();
    sleep(ms(2000));
    assert!(!opening.is_done());
    oldest.release();
    sleep(ms(100));
    assert!(opening.outcome().is_ok());
    leader.open_session();
    assert!(now() - begin >= GRACE);
}

#[test]
fn clients_that_release_their_sessions_never_wait() {
    let ([_, follower, _], begin) = (start(GRACE).roles(), now());
    for _ in 0..160 {
        let mut session = follower.open_session();
        session.propose(b"one").wait().unwrap();
        session.release();
    }
    assert!(now() - begin < GRACE);
}

#[test]
fn after_a_restart_clients_have_time_to_resume_the_sessions_of_a_snapshot() {
    let cluster = start(GRACE);
    let leader = cluster.leader();
    let [oldest, ..] = [leader; PROTECTED].map(|leader| leader.open_session().id());
    leader.commit_numbers(0..100);
    sleep(ms(8000));
    cluster.reboot();
    let crowd = async { while cluster[0].session().await.is_ok() {} };
    assert_eq!(crowd.within(ms(3000)), None);
    assert!(cluster[1].resume_session(oldest, 1).propose(b"one").wait().is_ok());
}

#[test]
fn only_as_many_clients_wait_for_a_session_as_the_node_has_places_and_a_halt_ends_the_wait() {
    let leader = start(GRACE).leader();
    (0..PROTECTED).for_each(|_| _ = leader.open_session());
    let waiting = [(); 16].map(|()| leader.session().start_waiting());
    assert_eq!(leader.session().at_once().err(), Some(Refused::TooManyPending.into()));
    halt(leader, leader);
    assert!(waiting.iter().all(|client| client.outcome().err() == Some(Refused::Halted.into())));
}

#[test]
fn each_command_renews_the_protection_of_its_session() {
    let leader = start(GRACE).leader();
    let mut sessions = [leader; PROTECTED].map(Slot::open_session);
    sleep(ms(3000));
    let used = now();
    for session in &mut sessions {
        session.propose(b"one").wait().expect("it is protected");
    }
    leader.open_session();
    assert!(now() - used >= GRACE);
}

/// The nodes have space for more sessions than the cluster keeps.
#[test]
fn the_oldest_session_is_protected_however_few_the_cluster_keeps() {
    for kept in [1, 2, 4, 8] {
        let setup = protected(GRACE).tune(move |config| config.capabilities = config.capabilities.with_sessions(kept));
        let leader = setup.start().leader();
        let mut oldest = leader.open_session();
        let mut opened = 1;
        while leader.session().within(ms(1000)).is_some() {
            opened += 1;
            assert!(opened <= kept, "{opened} sessions of {kept}");
        }
        assert!(4 * opened >= 3 * kept, "at most a quarter is reserved: {opened} sessions of {kept}");
        assert!(oldest.propose(b"one").wait().is_ok(), "of {kept}");
    }
}
