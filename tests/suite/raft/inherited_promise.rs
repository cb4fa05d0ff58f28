//! A board is replaced while the election timeout is being shortened. The new board has the short
//! timeout, and the old one has promised the long one.

use quoring_core::{Instant, Planted};
use quoring_tests::disk::Disk;
use quoring_tests::{Cluster, Id, InFlight, Settings, THREE, assert_finds, ms, set};

const LONG: Settings = Settings { lease_drift: Some(0), election_timeout: ms(5000), ..THREE };

fn is_lease_request(message: &InFlight) -> bool {
    message.is("confirm-leadership")
}

/// Gives the leader, node 0, a long lease that the `free` nodes have not granted, and returns its
/// end. Nodes that start from now on have the short timeout.
fn take_long_lease(cluster: &mut Cluster, free: &[Id]) -> Instant {
    cluster.run_losing(12_000, |message| free.contains(&message.to) && is_lease_request(message));
    (cluster.settings.election_timeout, cluster.settings.heartbeat_interval) = (ms(200), ms(20));
    let end = cluster[0].lease_end();
    assert!(end > cluster.now + ms(4000), "node 0 has a long lease");
    end
}

fn with_long_lease(settings: Settings, free: &[Id]) -> (Cluster, Instant) {
    let mut cluster = Cluster::with_leader(settings);
    let end = take_long_lease(&mut cluster, free);
    (cluster, end)
}

/// Checks that none of these nodes gets a lease before `end`, although they try, and that the
/// cluster has a lease and no recovering node once its links work again.
fn assert_no_lease_before(end: Instant, cluster: &mut Cluster, others: &[Id]) {
    while cluster.now < end {
        assert!(others.iter().all(|&id| cluster[id].lease_end() <= cluster.now), "two outputs are on:{cluster}");
        others.iter().for_each(|id| cluster.play(&format!("suspect {id}")));
        cluster.run(50);
    }
    cluster.play("heal; run 20000");
    assert!(cluster.running().any(|node| node.lease_end() > cluster.now), "{cluster}");
    assert!(cluster.running().all(|node| !node.status().is_recovering), "{cluster}");
}

/// The new board gets all messages of the leader, except for its lease requests.
fn replace_follower(settings: Settings) {
    let (mut cluster, end) = with_long_lease(settings, &[1]);
    cluster.play("replace 2");
    cluster.run_losing(2000, is_lease_request);
    cluster.play("cut 0");
    assert_no_lease_before(end, &mut cluster, &[1, 2]);
}

#[test]
fn a_board_takes_its_seat_only_after_a_lease_request() {
    assert_finds(Planted::ForgetOldPromise, "lease", |planted| replace_follower(Settings { planted, ..LONG }));
}

#[test]
fn a_spare_from_the_factory_waits_for_the_lease_of_the_leader() {
    assert_finds(Planted::ForgetOldPromise, "lease", |planted| {
        let mut cluster = Cluster::new(Settings { planted, ..LONG });
        (0..3).for_each(|id| cluster[id].disk = Disk::from_the_factory(LONG.voters));
        cluster.play("start; elect 0; settle");
        let end = take_long_lease(&mut cluster, &[1]);
        cluster.replace(2, Disk::from_the_factory(LONG.voters));
        cluster.run_losing(2000, is_lease_request);
        cluster.play("cut 0");
        assert_no_lease_before(end, &mut cluster, &[1, 2]);
    });
}

/// The witness promises nothing.
#[test]
fn a_board_beside_a_witness_waits_for_the_lease_of_the_leader() {
    let (mut cluster, end) = with_long_lease(Settings { witness: Some(2), ..LONG }, &[]);
    cluster.play("replace 1");
    cluster.run_losing(1500, is_lease_request);
    cluster.play("cut 0");
    assert_no_lease_before(end, &mut cluster, &[1]);
}

/// The timer of the old leader still runs, and only node 2 knows for how long.
#[test]
fn a_board_that_replaces_the_leader_waits_for_the_promises_of_its_followers() {
    let (mut cluster, end) = with_long_lease(LONG, &[1]);
    cluster.play("replace 0; run 2000");
    assert_no_lease_before(end, &mut cluster, &[0, 1]);
}

/// Node 1 has the short timeout and takes over at once. Its lease requests ask for short promises,
/// while it waits for the lease of node 0. It gives no seat meanwhile.
#[test]
fn a_board_waits_for_a_lease_from_before_the_present_leader() {
    let (mut cluster, _) = with_long_lease(Settings { voters: set(&[0, 1, 2, 3, 4]), ..LONG }, &[3, 4]);
    cluster.play("restart 1 3 4");
    cluster.run_losing(6000, |message| message.to >= 3 && is_lease_request(message));
    let end = cluster[0].lease_end();
    cluster.play("transfer 0 at-once to 1; settle; replace 2; run 2000");
    assert_eq!(cluster.leader(), Some(1));
    cluster.play("cut 0 1");
    assert_no_lease_before(end, &mut cluster, &[2, 3, 4]);
}

/// Such a leader starts no rounds by itself.
#[test]
fn a_leader_without_leases_gives_a_seat_to_a_board_with_them() {
    let mut cluster = Cluster::with_leader(Settings { lease_drift: Some(0), without_leases: set(&[0, 1]), ..THREE });
    cluster.play("run 3000; replace 2; run 3000");
    assert!(!cluster[2].status().is_recovering, "{cluster}");
}

#[test]
fn with_equal_timeouts_a_recovery_takes_no_longer_for_these_rules() {
    let recovery_time = |settings, id: Id| {
        let mut cluster = Cluster::started(Settings { lease_drift: Some(0), ..settings });
        cluster.run(6000);
        let nodes = cluster.nodes.len() as Id;
        let (start, id) = (cluster.now, (cluster.leader().expect("a leader") + id) % nodes);
        cluster.play(&format!("replace {id}"));
        while cluster[id].status().is_recovering || cluster.running().all(|node| node.lease_end() <= cluster.now) {
            assert!(cluster.now < start + ms(20_000), "{cluster}");
            cluster.run(10);
        }
        cluster.now - start
    };
    for (voters, witness) in [(2, None), (3, None), (3, Some(2)), (4, None), (5, None)] {
        for after_leader in [0, 1] {
            let settings = Settings { witness, ..Settings::of(voters, 0) };
            let without = Settings { planted: Some(Planted::ForgetOldPromise), ..settings };
            let [time, before] = [settings, without].map(|settings| recovery_time(settings, after_leader));
            assert!(
                time <= before,
                "{time:?} instead of {before:?}, node {after_leader} after the leader: {settings:?}"
            );
        }
    }
}
