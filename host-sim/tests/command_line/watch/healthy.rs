//! A cluster without a fault gives no finding, and the narrative of a power cut is true.

use embassy_futures::join::join_array;
use quoring::Duration;
use quoring_kit::{Drive, Nodes, Random, executor, ms, now, sleep, until_every};

use super::machine::{CLASSIC, EXTENDED, FD, Machine, NODES, Product, TAGS};
use super::{findings, watch};
use crate::common::{Expected, contains, quoring, write};

fn healthy_log(product: Product, length: Duration) -> String {
    let machine = product.start(11);
    work(&machine.nodes, product, length);
    machine.take_log()
}

/// Runs nodes with commands, reads, snapshots and planned handovers.
pub(super) fn work<const T: usize>(nodes: &Nodes<T>, product: Product, length: Duration) {
    let mut random = Random::new(12);
    let voters = nodes[..if product.has_witness { NODES - 1 } else { NODES }].to_vec();
    nodes.leader_among(&voters);
    let work = executor().client(async move {
        while now().0 < length.0 {
            executor().sleep(Duration((1 + random.below(12) as u64) * product.timeout.0)).await;
            let leader = voters.iter().find(|node| node.leads()).expect("no fault");
            let follower = voters[(leader.number + 1) % voters.len()];
            match random.below(12) {
                0 => _ = leader.request_transfer(Some(follower.id)).await.expect("no fault"),
                1 => _ = follower.request_session().await.expect("no fault").propose(&random.bytes(40)).await,
                2 => _ = follower.request_read().await,
                3 => _ = join_array([(); 8].map(|()| leader.offer(&[3; 60]))).await,
                _ => _ = leader.offer(&random.bytes(8)).await,
            }
        }
    });
    // The other ways to wait give up sooner.
    while !work.is_done() {
        executor().run(executor().sleep(ms(10_000)));
    }
}

#[track_caller]
fn assert_no_finding(log: &str, options: &str) {
    let output = watch(log, options).text(0);
    contains(&output, "No findings.");
    assert!(!output.contains("FINDING") && !output.contains("silent"), "{output}");
}

#[test]
fn an_hour_of_healthy_traffic_gives_no_finding() {
    let product = Product { timeout: ms(1000), foreign: 1, ..CLASSIC };
    let log = healthy_log(product, ms(3_600_000));
    assert_no_finding(&log, &product.options());
    assert_no_finding(&log, "");
}

#[test]
fn no_kind_of_cluster_gives_a_finding_even_in_a_log_that_begins_late_and_lacks_frames() {
    let witness = Product { has_witness: true, sends_health: false, ..CLASSIC };
    let in_full = Product { seals_in_full: true, timeout: ms(2000), ..TAGS };
    let slow = Product { has_lease: false, timeout: ms(5000), foreign: 1, ..CLASSIC };
    let mut random = Random::new(13);
    for product in [FD, EXTENDED, TAGS, witness, in_full, slow, Product { has_lease: false, foreign: 40, ..TAGS }] {
        let log = healthy_log(product, Duration(200 * product.timeout.0));
        let lines = log[random.below(log.len() / 2)..].split_inclusive('\n');
        let spoiled = String::from_iter(lines.filter(|_| !random.one_in(100)));
        for (log, options) in [(&log, &*product.options()), (&spoiled, &product.options()), (&spoiled, "")] {
            assert_no_finding(log, options);
        }
    }
}

#[test]
fn reads_that_come_and_go_are_no_lease() {
    let machine = Product { has_lease: false, ..CLASSIC }.start(1);
    let leader = machine.nodes.leader();
    for pause in [20, 100, 300] {
        for _ in 0..30 {
            leader.request_read().wait().expect("no fault");
            sleep(ms(pause));
        }
        machine.run(10);
    }
    let log = machine.take_log();
    assert_no_finding(&log, &machine.product.options());
    assert_no_finding(&log[log.len() / 10..], "");
}

#[test]
fn a_node_that_catches_up_with_a_snapshot_is_only_found_silent() {
    for product in [CLASSIC, TAGS] {
        let machine = product.start(14);
        let [leader, follower, _] = machine.nodes.roles();
        machine.switch_off(follower.number);
        leader.commit_numbers(0..700);
        follower.erase();
        machine.restart(follower.number);
        machine.nodes.agree_with(leader);
        machine.run(10);
        write("bus.log", machine.take_log());
        let output = quoring(format!("watch bus.log {}", product.options())).text(1);
        assert_eq!(findings(&output), [format!("Node {} was silent, and has restarted.", follower.number)]);
    }
}

/// Cuts the power of the lease holder. Returns the time until another node holds it.
fn gap_after_power_cut(machine: &Machine) -> Duration {
    let holds = |place: &usize| machine.nodes[*place].runs() && machine.nodes[*place].output_lease().holds(now());
    let holder = (0..NODES).find(holds).expect("a node drives");
    machine.switch_off(holder);
    let gap = until_every(ms(1), || (0..NODES).any(|place| holds(&place)));
    machine.run(2);
    machine.restart(holder);
    gap
}

#[test]
fn each_gap_of_the_output_lies_within_a_heartbeat_interval_of_the_reported_one() {
    for product in [CLASSIC, TAGS] {
        let (machine, mut random) = (product.start(15), Random::new(16));
        for _ in 0..8 {
            machine.run(8);
            machine.take_log();
            sleep(ms(1000 + random.below(100) as u64));
            let gap = gap_after_power_cut(&machine);
            let output = watch(machine.take_log(), &product.options()).text(1);
            let (_, rest) = output.split_once("after a gap of ").expect(&output);
            let reported: u64 = rest.split_once(" ms").unwrap().0.parse().unwrap();
            assert!((1000 * reported).abs_diff(gap.0) <= product.timeout.0 / 10, "{gap:?}: {output}");
        }
    }
}
