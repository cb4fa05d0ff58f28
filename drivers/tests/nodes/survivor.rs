//! Two of three nodes are lost for good, and the third one continues the cluster. And a node hears
//! two clusters with the same id.

use embassy_futures::block_on;
use quoring::{Bootstrap, Config, ConfigError, Duration, Event, Members, NodeSet, StartError};
use quoring_core::wire::Message;
use quoring_kit::{CLUSTER, SmallCluster, node_id, numbers};

const LOST: [usize; 2] = [0, 1];
const SURVIVOR: usize = 2;

fn set(nodes: &[usize]) -> NodeSet {
    nodes.iter().map(|&node| node_id(node)).collect()
}

/// Lets a node that does not run continue the cluster with these voters.
fn survive(cluster: &SmallCluster, node: usize, id: u32, voters: &[usize]) -> Result<bool, Option<ConfigError>> {
    let config = Config::new(node_id(node), CLUSTER, NodeSet::first(3));
    let bootstrap = Bootstrap { id, voters: set(voters) };
    let written = block_on(quoring::continue_after_loss(&mut cluster.store(node).clone(), &config, &bootstrap));
    written.map_err(|error| if let StartError::Config(error) = error { Some(error) } else { None })
}

/// Commits commands, stops all nodes, and starts the last one to continue with these voters.
async fn survivor(cluster: &SmallCluster, commands: u64, voters: &[usize]) {
    let leader = cluster.leader().await;
    cluster.propose(leader, 0..commands).await;
    cluster.agree(commands as usize).await;
    (0..3).for_each(|node| cluster.kill(node));
    assert_eq!(survive(cluster, SURVIVOR, 9, voters), Ok(true));
    cluster.reboot(SURVIVOR);
    cluster.sleep(Duration::from_millis(10_000)).await;
}

/// Returns whether the node reports since its start that the cluster continues after a loss.
fn reports_loss(cluster: &SmallCluster, node: usize) -> bool {
    std::iter::from_fn(|| cluster.node(node).poll_event()).any(|event| event == Event::ContinuesAfterLoss)
}

/// With 500 commands, the log begins after a snapshot that names the old members.
///
/// covers: M1, N2
#[test]
fn the_last_node_goes_on_alone_and_blank_nodes_become_members_again() {
    for commands in [5, 500] {
        let cluster = SmallCluster::small();
        cluster.run(async {
            survivor(&cluster, commands, &[SURVIVOR]).await;
            assert!(reports_loss(&cluster, SURVIVOR));
            assert_eq!(cluster.store(SURVIVOR).snapshot().is_some(), commands > 50);
            cluster.propose(SURVIVOR, commands..commands + 10).await;
            for lost in LOST {
                cluster.erase(lost);
                cluster.reboot(lost);
            }
            let all = Members::voters(NodeSet::first(3));
            assert_eq!(cluster.node(SURVIVOR).set_members(all).await, Ok(()));
            cluster.propose(SURVIVOR, commands + 10..commands + 100).await;
            cluster.agree_with(SURVIVOR).await;
            assert_eq!(cluster.applied(0), numbers(0..commands + 100));
            // The new members are a majority without the survivor, and they know about the loss.
            cluster.kill(SURVIVOR);
            LOST.into_iter().for_each(|node| cluster.reboot(node));
            let leader = cluster.leader_among(LOST).await;
            cluster.propose(leader, commands + 100..commands + 110).await;
            assert!(LOST.into_iter().all(|node| reports_loss(&cluster, node)));
            cluster.reboot(SURVIVOR);
            assert!(reports_loss(&cluster, SURVIVOR));
            cluster.agree_with(leader).await;
        });
    }
}

/// Both lost nodes come back with their logs and go on as the old cluster. The two clusters ignore
/// each other, and a blank node joins the one that adds it.
///
/// covers: N3
#[test]
fn lost_nodes_that_come_back_neither_disturb_the_cluster_nor_join_it() {
    let cluster = SmallCluster::small();
    cluster.run(async {
        survivor(&cluster, 5, &[SURVIVOR]).await;
        let before = cluster.status(SURVIVOR);
        cluster.reboot(0);
        cluster.sleep(Duration::from_millis(20_000)).await;
        // One old node alone elects nobody.
        assert_eq!((cluster.status(0).leader, cluster.status(0).members), (None, Members::voters(NodeSet::first(3))));
        cluster.reboot(1);
        let old = cluster.leader_among(LOST).await;
        cluster.propose(SURVIVOR, 5..10).await;
        cluster.propose(old, 70..75).await;
        cluster.sleep(Duration::from_millis(20_000)).await;
        let after = cluster.status(SURVIVOR);
        assert_eq!((after.term, after.role, after.members), (before.term, before.role, before.members));
        assert_eq!(cluster.applied(SURVIVOR), numbers(0..10));
        assert_eq!(cluster.applied(old), [numbers(0..5), numbers(70..75)].concat());
        assert!(cluster.node(SURVIVOR).refusals().cluster > 0);

        // A lost node with its old log is not added.
        let target = Members::voters(set(&[0, SURVIVOR]));
        let node = cluster.node(SURVIVOR);
        let change = cluster.client(async move { node.set_members(target).await });
        cluster.sleep(Duration::from_millis(20_000)).await;
        assert_eq!(node.members(), Members::voters(set(&[SURVIVOR])).with_learner(node_id(0)));
        drop(change);
        // Its blank replacement is, though the other lost node still runs.
        cluster.erase(0);
        cluster.reboot(0);
        assert_eq!(node.set_members(target).await, Ok(()));
        cluster.propose(SURVIVOR, 10..15).await;
        cluster.sleep(Duration::from_millis(1000)).await;
        assert_eq!(cluster.applied(0), numbers(0..15));
    });
}

/// Bug: the blank node first heard a lost one, whose log is newer than that of the survivor. It
/// then waited for these entries, also after the lost node had stopped.
///
/// covers: M1, N3
#[test]
fn the_last_node_can_continue_with_a_blank_one_as_the_second_voter() {
    let cluster = SmallCluster::small();
    cluster.run(async {
        survivor(&cluster, 5, &[1, SURVIVOR]).await;
        assert_eq!(cluster.status(SURVIVOR).leader, None, "one of two voters decides nothing alone");
        LOST.into_iter().for_each(|node| cluster.reboot(node));
        let old = cluster.leader_among(LOST).await;
        cluster.propose(old, 70..75).await;
        cluster.erase(1);
        cluster.reboot(1);
        cluster.sleep(Duration::from_millis(10_000)).await;
        cluster.kill(0);
        let leader = cluster.leader().await;
        cluster.propose(leader, 5..10).await;
        cluster.sleep(Duration::from_millis(1000)).await;
        assert!([1, SURVIVOR].into_iter().all(|node| cluster.applied(node) == numbers(0..10)));
    });
}

/// covers: M5
#[test]
fn a_repeated_or_impossible_request_writes_nothing() {
    let cluster = SmallCluster::small();
    cluster.run(async {
        survivor(&cluster, 5, &[SURVIVOR]).await;
        cluster.kill(SURVIVOR);
        let image = cluster.store(SURVIVOR).image();
        let request = |node: usize, id, voters: &[usize]| survive(&cluster, node, id, voters);
        assert_eq!(request(SURVIVOR, 9, &[SURVIVOR]), Ok(true));
        assert_eq!(request(SURVIVOR, 7, &[0, 1, SURVIVOR]), Ok(false), "a majority would be blank");
        assert_eq!(request(SURVIVOR, 7, &[0]), Err(Some(ConfigError::UnknownId)));
        assert!(cluster.store(SURVIVOR).image() == image);
        cluster.erase(0);
        assert_eq!(request(0, 9, &[0]), Ok(false), "there is no log to continue");
        // Another id is another loss.
        assert_eq!(request(SURVIVOR, 7, &[SURVIVOR]), Ok(true));
        assert!(cluster.store(SURVIVOR).image() != image);
    });
}

/// covers: M1, P4
#[test]
fn a_node_with_a_full_log_can_continue() {
    let cluster = SmallCluster::small();
    cluster.run(async {
        let leader = cluster.leader().await;
        let taken = cluster.fill_log(leader).await;
        cluster.agree(taken as usize).await;
        (0..3).for_each(|node| cluster.kill(node));
        assert_eq!(survive(&cluster, SURVIVOR, 9, &[SURVIVOR]), Ok(true));
        cluster.reboot(SURVIVOR);
        // Now the application takes snapshots.
        cluster.sleep(Duration::from_millis(20_000)).await;
        cluster.propose(SURVIVOR, taken..taken + 50).await;
        assert_eq!(cluster.applied(SURVIVOR), numbers(0..taken + 50));
    });
}

/// A blank node hears nodes of two clusters with the same id: one has the flash of an earlier
/// cluster. The blank node joins the cluster that stays.
///
/// Bug: each response made it change to the other cluster, and ask again at once.
///
/// covers: N3
#[test]
fn a_blank_node_between_two_clusters_does_not_change_for_ever() {
    let cluster = SmallCluster::small();
    cluster.run(async {
        let leader = cluster.leader().await;
        cluster.propose(leader, 0..5).await;
        cluster.agree(5).await;
        let earlier = cluster.store(0).image();
        (0..3).for_each(|node| cluster.kill(node));
        for node in 0..3 {
            cluster.erase(node);
            cluster.reboot(node);
        }
        let leader = cluster.leader().await;
        cluster.propose(leader, 5..15).await;
        cluster.agree(10).await;

        (0..2).for_each(|node| cluster.kill(node));
        let current = cluster.store(0).image();
        cluster.store(0).set_image(&earlier);
        cluster.erase(1);
        (0..2).for_each(|node| cluster.reboot(node));
        let messages = cluster.links().count(|message| matches!(message, Message::Recover(_)));
        cluster.sleep(Duration::from_millis(20_000)).await;
        assert!(messages.get() < 1000, "{} messages", messages.get());
        cluster.kill(0);
        cluster.store(0).set_image(&current);
        cluster.reboot(0);
        let leader = cluster.leader().await;
        cluster.propose(leader, 15..20).await;
        cluster.sleep(Duration::from_millis(20_000)).await;
        assert_eq!(cluster.applied(1), numbers(5..20));
    });
}
