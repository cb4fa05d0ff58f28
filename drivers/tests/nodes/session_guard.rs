//! Protected sessions: a crowd of clients does not take sessions away that are in use.

use std::cell::Cell;
use std::rc::Rc;

use embassy_futures::select::{Either, select};
use quoring::{Duration, Lost, ProposeError, Refused};
use quoring_kit::{Cluster, Mailboxes, Random};

const GRACE: Duration = Duration::from_millis(4000);
const SESSIONS: usize = 16;
/// The sessions that can be protected at a time: the last one takes one of three reserved slots.
const PROTECTED: usize = SESSIONS - 2;

type Nodes = Cluster<Mailboxes<256, 64>, { 64 * 1024 }, 8192>;

fn cluster(grace: Duration) -> Rc<Nodes> {
    let cluster = Nodes::sized::<256, 64, 16, SESSIONS>(|config| config.snapshot_after = 50);
    (0..3).for_each(|node| reboot(&cluster, node, grace));
    Rc::new(cluster)
}

fn reboot(cluster: &Nodes, node: usize, grace: Duration) {
    cluster.reboot_with(node, |application, node, mut committed| {
        committed.protect_sessions(grace);
        application.run(node, committed)
    });
}

/// Lets 400 clients on all nodes open a session at once. Each sends one command, and sends it again
/// as if the response was lost. Returns how many found their session expired.
fn run_crowd(grace: Duration) -> usize {
    let cluster = cluster(grace);
    let (done, expired) = (Rc::new(Cell::new(0)), Rc::new(Cell::new(0)));
    for client in 0..400 {
        let (nodes, done, expired) = (Rc::clone(&cluster), Rc::clone(&done), Rc::clone(&expired));
        cluster.spawn(async move {
            let (node, mut random) = (nodes.node(client % 3), Random::new(client as u64 + 1));
            let mut pause = async || nodes.sleep(Duration::from_millis(1 + random.below(1000) as u64)).await;
            let id = loop {
                match node.session().await {
                    Ok(session) => break session.id(),
                    Err(error) => assert_eq!(error, Refused::TooManyPending.into()),
                }
                pause().await;
            };
            for _ in 0..2 {
                pause().await;
                match node.resume_session(id, 1).propose(b"one").await {
                    Ok(_) => {}
                    Err(ProposeError::Lost(Lost::SessionExpired)) => {
                        expired.set(expired.get() + 1);
                        break;
                    }
                    Err(error) => panic!("{error}"),
                }
            }
            done.set(done.get() + 1);
        });
    }
    cluster.run(async {
        while done.get() < 400 {
            cluster.sleep(GRACE).await;
        }
        cluster.agree_with(0).await;
        assert!(expired.get() > 0 || cluster.applied(0).len() == 400);
    });
    expired.get()
}

#[test]
fn each_client_of_a_crowd_learns_its_outcome() {
    assert_eq!(run_crowd(GRACE), 0);
    assert!(run_crowd(Duration::ZERO) > 100, "without protection, the crowd is large enough to do harm");
}

#[test]
fn a_new_session_waits_until_the_oldest_one_is_unused_or_released() {
    let cluster = cluster(GRACE);
    cluster.run(async {
        let node = cluster.node(cluster.leader().await);
        let (start, mut sessions) = (cluster.now(), Vec::new());
        for _ in 0..PROTECTED {
            sessions.push(node.session().await.unwrap());
            cluster.sleep(Duration::from_millis(10)).await;
        }
        let opening = select(node.session(), async {
            cluster.sleep(Duration(GRACE.0 / 2)).await;
            sessions.remove(0).release();
            cluster.sleep(Duration::from_millis(100)).await;
        });
        assert!(matches!(opening.await, Either::First(Ok(_))));
        assert!(cluster.now() - start >= Duration(GRACE.0 / 2));
        node.session().await.unwrap();
        assert!(cluster.now() - start >= GRACE);
    });
}

#[test]
fn clients_that_release_their_sessions_never_wait() {
    let cluster = cluster(GRACE);
    cluster.run(async {
        let (_, [follower, _]) = cluster.roles().await;
        let start = cluster.now();
        for _ in 0..10 * SESSIONS {
            let mut session = cluster.node(follower).session().await.unwrap();
            session.propose(b"one").await.unwrap();
            session.release();
        }
        assert!(cluster.now() - start < GRACE);
    });
}

#[test]
fn after_a_restart_clients_have_time_to_resume_the_sessions_of_a_snapshot() {
    let cluster = cluster(GRACE);
    cluster.run(async {
        let leader = cluster.leader().await;
        let oldest = cluster.node(leader).session().await.unwrap().id();
        for _ in 1..PROTECTED {
            cluster.node(leader).session().await.unwrap();
        }
        cluster.propose(leader, 0..100).await;
        cluster.sleep(Duration(2 * GRACE.0)).await;
        (0..3).for_each(|node| reboot(&cluster, node, GRACE));
        let crowd = async {
            loop {
                cluster.node(0).session().await.unwrap();
            }
        };
        select(crowd, cluster.sleep(Duration(GRACE.0 * 3 / 4))).await;
        assert!(cluster.node(1).resume_session(oldest, 1).propose(b"one").await.is_ok());
    });
}
