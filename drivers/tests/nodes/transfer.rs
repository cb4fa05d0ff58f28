//! Transfer of leadership in a cluster, in virtual time.

use quoring::{Duration, NodeId, ProposeError, Refused, Response, TransferError};
use quoring_kit::{Client, Cluster, Fault, commands, node_id, response};

type Proposal = Client<Result<Response, ProposeError>>;

/// An election timeout, and the latest time at which the leader checks it.
const TIMEOUT: Duration = Duration::from_millis(1000);
const LATEST: Duration = Duration::from_millis(1200);

fn propose(cluster: &Cluster, node: usize, command: &'static [u8]) -> Proposal {
    let node = cluster.node(node);
    cluster.client(async move { node.propose(command).await })
}

fn transfer(cluster: &Cluster, from: usize, to: Option<NodeId>) -> Client<Result<NodeId, TransferError>> {
    let node = cluster.node(from);
    cluster.client(async move { node.transfer(to).await })
}

/// covers: E10
#[test]
fn leadership_moves_to_the_chosen_node() {
    let cluster = Cluster::new();
    cluster.run(async {
        let (leader, followers) = cluster.roles().await;
        cluster.node(leader).propose(b"one").await.unwrap();
        let before = cluster.now();
        assert_eq!(cluster.node(leader).transfer(Some(node_id(followers[1]))).await, Ok(node_id(followers[1])));
        assert_eq!(cluster.leader().await, followers[1]);
        assert!(cluster.now() - before < Duration::from_millis(100));
        let refused = TransferError::Refused(Refused::NotLeader { leader: node_id(followers[1]) });
        assert_eq!(cluster.node(leader).transfer(None).await, Err(refused));
        assert_eq!(cluster.node(followers[1]).propose(b"two").await, Ok(response(2)));
        cluster.idle().await;
        (0..3).for_each(|node| assert_eq!(cluster.applied(node), commands(&["one", "two"])));
    });
}

/// covers: E10, R7
#[test]
fn a_transfer_to_an_unreachable_node_times_out_and_the_leader_stays() {
    let cluster = Cluster::new();
    cluster.run(async {
        let (leader, [target, _]) = cluster.roles().await;
        let term = cluster.node(leader).status().term;
        cluster.links().filter(move |_, to, message| to != target || !is_timeout_now(message));
        let before = cluster.now();
        let outcome = cluster.node(leader).transfer(Some(node_id(target))).await;
        assert_eq!(outcome, Err(TransferError::TimedOut));
        let took = cluster.now() - before;
        assert!((TIMEOUT..=LATEST).contains(&took), "{took:?}");
        assert_eq!((cluster.leader().await, cluster.node(leader).status().term), (leader, term));
        assert_eq!(cluster.node(leader).propose(b"on").await, Ok(response(1)));
    });
}

/// covers: E10
#[test]
fn a_transfer_without_a_live_successor_is_refused() {
    let cluster = Cluster::new();
    cluster.run(async {
        assert_eq!(cluster.node(0).transfer(None).await, Err(TransferError::Refused(Refused::NoLeader)));
        let (leader, [gone, _]) = cluster.roles().await;
        cluster.kill(gone);
        cluster.sleep(Duration::from_millis(1500)).await;
        for to in [gone, leader] {
            assert_eq!(cluster.node(leader).transfer(Some(node_id(to))).await, Err(TransferError::NoSuccessor));
        }
        assert_eq!(cluster.node(leader).propose(b"on").await, Ok(response(1)));
        cluster.store(leader).set_fault(Fault::Fails);
        _ = propose(&cluster, leader, b"last");
        cluster.idle().await;
        assert_eq!(cluster.node(leader).transfer(None).await, Err(TransferError::Refused(Refused::Halted)));
    });
}

/// The second transfer replaces the first one.
///
/// covers: E10, R7
#[test]
fn a_transfer_can_be_redirected() {
    let cluster = Cluster::new();
    cluster.run(async {
        let (leader, [first, second]) = cluster.roles().await;
        cluster.links().filter(move |_, to, message| to != first || !is_timeout_now(message));
        let to_first = transfer(&cluster, leader, Some(node_id(first)));
        cluster.sleep(Duration::from_millis(300)).await;
        assert_eq!(cluster.node(leader).transfer(Some(node_id(second))).await, Ok(node_id(second)));
        assert_eq!(cluster.leader().await, second);
        cluster.idle().await;
        assert!(to_first.is_done());
    });
}

/// covers: E10, P10, R7
#[test]
fn proposals_that_wait_during_a_transfer_are_refused_after_it() {
    let cluster = Cluster::new();
    cluster.run(async {
        let (leader, [target, _]) = cluster.roles().await;
        cluster.store(target).set_fault(Fault::Hangs);
        assert_eq!(cluster.node(leader).propose(b"one").await, Ok(response(1)));
        let running_transfer = transfer(&cluster, leader, Some(node_id(target)));
        cluster.idle().await;
        assert_eq!(cluster.node(leader).try_propose(b"now").unwrap_err(), Refused::Busy);
        let waiting = propose(&cluster, leader, b"wait");
        cluster.sleep(Duration::from_millis(200)).await;
        assert!(!waiting.is_done() && !running_transfer.is_done());
        cluster.store(target).set_fault(Fault::None);
        cluster.idle().await;
        assert_eq!(running_transfer.outcome(), Ok(node_id(target)));
        assert_eq!(
            waiting.outcome(),
            Err(ProposeError::Refused(Refused::NoLeader)),
            "the node does not know the new leader yet"
        );
        cluster.idle().await;
        assert_eq!(cluster.applied(target), commands(&["one"]));
    });
}

/// One client at a time, because on an idle leader nothing else could wake it.
///
/// covers: E10, P10, R7, R9
#[test]
fn waiting_clients_go_on_when_a_transfer_times_out() {
    for kind in 0..5 {
        let cluster = Cluster::new();
        cluster.run(async {
            let (leader, [target, other]) = cluster.roles().await;
            let mut session = cluster.node(leader).session().await.unwrap();
            let mut far_session = cluster.node(other).session().await.unwrap();
            let mut stream = cluster.node(leader).stream().await.unwrap();
            let mut far_stream = cluster.node(other).stream().await.unwrap();
            cluster.idle().await;
            cluster.links().filter(move |_, to, message| to != target || !is_timeout_now(message));
            let running_transfer = transfer(&cluster, leader, Some(node_id(target)));
            cluster.idle().await;
            let node = cluster.node(leader);
            let waiting = cluster.client(async move {
                match kind {
                    0 => node.propose(b"plain").await.is_ok(),
                    1 => session.propose(b"session").await.is_ok(),
                    2 => far_session.propose(b"far session").await.is_ok(),
                    3 => stream.send(b"stream").await.unwrap().await.is_ok(),
                    _ => far_stream.send(b"far stream").await.unwrap().await.is_ok(),
                }
            });
            cluster.sleep(Duration::from_millis(500)).await;
            assert!(!waiting.is_done());
            cluster.until(|| running_transfer.is_done()).await;
            assert_eq!(running_transfer.outcome(), Err(TransferError::TimedOut));
            cluster.sleep(Duration::from_millis(500)).await;
            assert!(waiting.is_done() && waiting.outcome(), "kind {kind}");
            assert_eq!(cluster.leader().await, leader);
        });
    }
}

fn is_timeout_now(message: &quoring_core::wire::Message<'_>) -> bool {
    matches!(message, quoring_core::wire::Message::TimeoutNow(_))
}

/// covers: K2, E10
#[test]
fn the_preferred_node_leads_whenever_it_can() {
    let cluster = Cluster::new();
    cluster.run(async {
        let preferred = 2;
        (0..3).for_each(|node| prefer(&cluster, node, preferred));
        cluster.sleep(Duration::from_millis(3000)).await;
        assert_eq!(cluster.leader().await, preferred);
        cluster.kill(preferred);
        let other = cluster.leader_among([0, 1]).await;
        cluster.propose(other, 0..50).await;
        cluster.reboot(preferred);
        prefer(&cluster, preferred, preferred);
        cluster.sleep(Duration::from_millis(3000)).await;
        assert_eq!(cluster.leader().await, preferred);
        assert_eq!(cluster.node(preferred).propose(b"one").await.map(|_| ()), Ok(()));
    });
}

fn prefer(cluster: &Cluster, node: usize, preferred: usize) {
    let node = cluster.node(node);
    cluster.spawn(async move { node.prefer_leader(node_id(preferred)).await });
}
