//! Fair admission: clients of followers make progress although the leader's local clients keep its
//! log full.

use std::cell::Cell;
use std::rc::Rc;

use quoring::{Lost, ProposeError, Response};
use quoring_kit::Cluster;

/// Clients on the leader, each with one command in flight: more than its log has space for.
const LOCAL_CLIENTS: usize = 24;
/// Commands of a session on one follower, and of a stream on the other.
const FORWARDED: usize = 20;
/// After this many responses the leader's clients stop. If the followers' clients are not done
/// then, they were starved.
const LIMIT: usize = 100 * FORWARDED;

/// covers: P10, C1, C11
#[test]
fn clients_on_followers_are_not_starved_by_clients_on_the_leader() {
    let cluster: Cluster = Cluster::sized::<128, 32, 32, 8>(|_| {});
    cluster.run(async {
        let (leader, followers) = cluster.roles().await;
        let (leader, [of_session, of_stream]) = (cluster.node(leader), followers.map(|node| cluster.node(node)));
        let mut session = of_session.session().await.unwrap();
        let mut stream = of_stream.stream().await.unwrap();
        let local = Rc::<Cell<usize>>::default();
        for _ in 0..LOCAL_CLIENTS {
            let local = Rc::clone(&local);
            cluster.spawn(async move {
                while local.get() < LIMIT {
                    leader.propose(&[0; 32]).await.unwrap();
                    local.set(local.get() + 1);
                }
            });
        }
        let count = Rc::clone(&local);
        let in_session = cluster.client(async move {
            for _ in 0..FORWARDED {
                session.propose(b"session").await?;
            }
            Ok::<_, ProposeError>(count.get())
        });
        let count = Rc::clone(&local);
        let in_stream = cluster.client(async move {
            let mut last = Err(Lost::Halted);
            for _ in 0..FORWARDED / 2 {
                for sent in stream.send_batch([b"stream"; 2]).await.unwrap() {
                    last = sent.await;
                }
            }
            last.map(|_: Response| count.get())
        });
        cluster.idle().await;
        let during = [in_session.outcome().unwrap(), in_stream.outcome().unwrap()];
        assert!(
            during.iter().all(|local| (FORWARDED..LIMIT).contains(local)),
            "done after {during:?} commands on the leader"
        );
    });
}
