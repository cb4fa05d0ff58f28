//! Each state in which an operator must act says for what the node waits.

use std::cell::RefCell;
use std::rc::Rc;

use embassy_futures::select::select;
use embassy_sync::blocking_mutex::raw::NoopRawMutex;
use quoring::store::ram::Ram;
use quoring::transport::memory::MemoryNetwork;
use quoring::{Config, Duration, Members, NodeSet, ProposeError, Refused, Wait, Witness};
use quoring_kit::{CLUSTER, Cluster, Executor, Mailboxes, node_id};

const TIMEOUT: Duration = Duration::from_millis(1000);
/// Long enough for every wait that ends by itself.
const LONG: Duration = Duration(10 * TIMEOUT.0);

fn set(nodes: &[usize]) -> NodeSet {
    nodes.iter().copied().map(node_id).collect()
}

/// Returns a cluster of `nodes` running nodes, on a network for four.
fn cluster(nodes: usize, tune: impl Fn(&mut Config) + 'static) -> (Cluster, impl Fn(usize) -> Mailboxes) {
    let network: &'static MemoryNetwork<NoopRawMutex, 4, 256, 16> = Box::leak(Box::default());
    let connect = move |id| network.endpoint(node_id(id)).unwrap();
    (Cluster::over(Executor::default(), nodes, connect, tune), connect)
}

/// Returns a cluster of the voters 0, 1 and 2, and the spare 3.
fn with_spare() -> Cluster {
    cluster(4, |config| (config.voters, config.spares) = (set(&[0, 1, 2]), set(&[3]))).0
}

#[test]
fn a_new_cluster_names_the_node_that_is_missing_and_then_waits_for_nothing() {
    let cluster = Cluster::new();
    cluster.run(async {
        cluster.kill(2);
        cluster.sleep(LONG).await;
        let wait = cluster.node(0).waits_for().unwrap();
        assert_eq!(wait, Wait::NewCluster { unanswered: set(&[2]) });
        assert!(wait.to_string().contains("waits for node 2,"), "{wait}");
        cluster.reboot(2);
        cluster.sleep(LONG).await;
        assert_eq!([0, 1, 2].map(|node| cluster.node(node).waits_for()), [None; 3]);
    });
}

#[test]
fn the_leader_names_a_dead_node_and_the_last_node_names_both() {
    let cluster = Cluster::new();
    cluster.run(async {
        let (leader, [first, second]) = cluster.roles().await;
        cluster.sleep(TIMEOUT).await;
        assert!(cluster.node(leader).tolerates_failure() && !cluster.node(first).tolerates_failure());
        cluster.kill(first);
        cluster.sleep(LONG).await;
        assert_eq!(cluster.node(leader).waits_for(), Some(Wait::Members { silent: set(&[first]) }));
        assert!(!cluster.node(leader).tolerates_failure());
        cluster.kill(second);
        cluster.sleep(LONG).await;
        assert_eq!(cluster.node(leader).waits_for(), Some(Wait::Leader { silent: set(&[first, second]) }));
    });
}

#[test]
fn a_replaced_node_names_what_it_needs_and_counts_no_other_cluster() {
    let cluster = Cluster::new();
    cluster.run(async {
        let (leader, [replaced, other]) = cluster.roles().await;
        cluster.propose(leader, 0..5).await;
        cluster.links().cut(other, replaced);
        cluster.erase(replaced);
        cluster.reboot(replaced);
        cluster.sleep(LONG).await;
        assert_eq!(cluster.node(replaced).waits_for(), Some(Wait::Responses { unanswered: set(&[other]) }));
        assert_eq!(cluster.node(leader).waits_for(), Some(Wait::Followers { behind: set(&[replaced]) }));
        assert!(!cluster.node(leader).tolerates_failure());
        cluster.links().heal();
        cluster.sleep(LONG).await;
        assert!(cluster.node(leader).tolerates_failure());
        for node in [0, 1, 2].map(|node| cluster.node(node)) {
            assert_eq!((node.waits_for(), node.refusals().cluster), (None, 0));
        }
    });
}

#[test]
fn a_majority_without_logs_names_the_way_out() {
    let cluster = Cluster::new();
    cluster.run(async {
        let (leader, lost) = cluster.roles().await;
        cluster.propose(leader, 0..5).await;
        lost.into_iter().for_each(|node| cluster.erase(node));
        lost.into_iter().for_each(|node| cluster.reboot(node));
        cluster.sleep(LONG).await;
        for node in 0..3 {
            assert_eq!(cluster.node(node).waits_for(), Some(Wait::LostLogs { recovering: set(&lost) }));
        }
        cluster.reboot(leader);
        cluster.sleep(LONG).await;
        assert_eq!(cluster.node(leader).waits_for(), Some(Wait::Leader { silent: NodeSet::EMPTY }));
    });
}

#[test]
fn a_change_of_members_names_the_node_that_never_comes() {
    let cluster = with_spare();
    cluster.run(async {
        cluster.sleep(LONG).await;
        cluster.kill(3);
        let leader = cluster.node(cluster.leader().await);
        select(leader.set_members(Members::voters(set(&[0, 1, 2, 3]))), cluster.sleep(LONG)).await;
        assert_eq!(leader.waits_for(), Some(Wait::NewVoters { silent: set(&[3]) }));
        leader.set_members(Members::voters(set(&[0, 1, 2]))).await.unwrap();
        assert_eq!(leader.waits_for(), None);
    });
}

#[test]
fn a_blank_spare_and_a_removed_node_say_that_they_are_no_members() {
    let cluster = with_spare();
    cluster.run(async {
        cluster.sleep(LONG).await;
        let leader = (0..3).find(|&node| cluster.node(node).tolerates_failure()).unwrap();
        let (kept, removed) = ((leader + 1) % 3, (leader + 2) % 3);
        cluster.node(leader).set_members(Members::voters(set(&[leader, kept]))).await.unwrap();
        cluster.sleep(LONG).await;
        for node in [removed, 3].map(|node| cluster.node(node)) {
            assert_eq!(node.waits_for(), Some(Wait::Membership));
            assert_eq!(node.read().await, Err(Refused::NotMember));
            assert_eq!(node.propose(b"one").await, Err(ProposeError::Refused(Refused::NotMember)));
        }
        assert_eq!(cluster.node(removed).stream().await.err(), Some(Refused::NotMember));
        cluster.node(leader).set_members(Members::voters(set(&[0, 1, 2, 3]))).await.unwrap();
        cluster.sleep(LONG).await;
        assert_eq!([0, 1, 2, 3].map(|node| cluster.node(node).waits_for()), [None; 4]);
    });
}

/// No leader sends entries to it, so its log still names it as a member.
#[test]
fn a_node_that_was_removed_while_it_was_off_names_this_as_a_possible_cause() {
    let cluster = Cluster::new();
    cluster.run(async {
        let (leader, [kept, removed]) = cluster.roles().await;
        cluster.sleep(TIMEOUT).await;
        cluster.links().isolate(removed);
        cluster.node(leader).set_members(Members::voters(set(&[leader, kept]))).await.unwrap();
        cluster.sleep(LONG).await;
        cluster.links().heal();
        cluster.reboot(removed);
        cluster.sleep(LONG).await;
        let wait = cluster.node(removed).waits_for().unwrap();
        assert!(wait.to_string().contains("was removed"), "{wait}");
    });
}

#[test]
fn a_full_log_asks_for_a_snapshot() {
    let cluster = Cluster::<Mailboxes, 8192, 4096>::sized::<256, 64, 16, 8>(|_| {});
    cluster.run(async {
        let leader = cluster.leader().await;
        cluster.fill_log(leader).await;
        assert_eq!(cluster.node(leader).waits_for(), Some(Wait::Snapshot));
    });
}

/// Each of the three nodes fails at the first moment at which the leader says that one may.
#[test]
fn a_new_pair_with_a_witness_tells_when_it_survives_a_failure() {
    for victim in 0..3 {
        let tune = |config: &mut Config| (config.voters, config.witness) = (set(&[0, 1, 2]), Some(node_id(2)));
        let (cluster, connect) = cluster(2, tune);
        let mut config = Config { seed: 5, ..Config::new(node_id(2), CLUSTER, NodeSet::EMPTY) };
        tune(&mut config);
        let link = connect(2);
        let witness = cluster.spawn(async move {
            let mut witness = Witness::new(&config, link, Ram::<64, 2>::new()).await.unwrap();
            while witness.step().await.is_ok() {}
        });
        cluster.run(async {
            let mut has_waited = false;
            while !(0..2).any(|node| cluster.node(node).tolerates_failure()) {
                let wait = Some(Wait::Witness { witness: node_id(2) });
                has_waited |= (0..2).any(|node| cluster.node(node).waits_for() == wait);
                cluster.sleep(Duration::from_millis(1)).await;
            }
            assert!(has_waited);
            match victim {
                2 => Executor::kill(&cluster, witness),
                node => cluster.kill(node),
            }
            cluster.sleep(LONG).await;
            cluster.propose(cluster.leader().await, 0..1).await;
        });
    }
}

#[test]
fn a_long_wait_is_reported_with_growing_pauses_until_it_ends() {
    let cluster = Cluster::new();
    cluster.run(async {
        let (leader, [dead, _]) = cluster.roles().await;
        let (reports, mut watch) = (Rc::new(RefCell::new(Vec::new())), cluster.node(leader).watch_waits());
        let log = Rc::clone(&reports);
        cluster.spawn(async move {
            while let Some(report) = watch.next().await {
                log.borrow_mut().push(report.to_string());
            }
        });
        cluster.sleep(LONG).await;
        cluster.kill(dead);
        cluster.sleep(Duration(2 * LONG.0)).await;
        cluster.reboot(dead);
        cluster.sleep(LONG).await;
        let wait = Wait::Members { silent: set(&[dead]) };
        let [first, second, third] = [3, 6, 12].map(|seconds| format!("{wait} (for {seconds} s)"));
        assert_eq!(*reports.borrow(), [&first, &second, &third, "is no longer waiting"]);
    });
}
