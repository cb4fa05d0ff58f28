//! The share of the bus that a cluster takes, and how long a device of lower priority waits.

use std::cell::Cell;
use std::future::poll_fn;

use quoring::transport::can::{CanFrame, CanPort};
use quoring::{Duration, Event};
use quoring_kit::can_bus::{Controller, Format, nanoseconds, standard};
use quoring_kit::{Random, executor, ms, now, shared, sleep, until};

use crate::bench::{Bench, CLASSIC, Setup};
use crate::numbers::{RATES, publish};

const MACHINE: Setup = Setup { bit_rate: 250_000, ..CLASSIC };

/// The longest wait of another device at 250 kbit/s.
const LONGEST_WAIT: Duration = ms(20);

/// What the work of a cluster means for the bus.
#[derive(Debug)]
pub struct Disturbance {
    /// The percentage of the time that the frames of the cluster took.
    pub share: f64,
    /// The longest time until a heartbeat of CANopen was sent.
    wait: Duration,
    duration: Duration,
}

/// Lets a cluster work beside a device that sends with the identifier 0x705 every 10 ms.
pub fn disturbance(bench: &Bench, work: impl FnOnce(&Bench)) -> Disturbance {
    bench.leader();
    let mut port = bench.bus.attach(8, Controller::new(|_| false), Format::Classic);
    bench.bus.controller(8).mailboxes = 1;
    let heartbeat = CanFrame::new(standard(0x705), &[5]);
    let heartbeat_time = nanoseconds(&heartbeat, Format::Classic, bench.bus.bit_rate);
    let wait = shared::<Cell<Duration>>();
    let heartbeats = shared::<Cell<u64>>();
    executor().spawn(async move {
        loop {
            let begin = now();
            poll_fn(|cx| port.poll_send(cx, &heartbeat)).await;
            poll_fn(|cx| port.poll_space(cx)).await;
            wait.set(wait.get().max(now() - begin));
            heartbeats.update(|count| count + 1);
            executor().sleep(ms(10)).await;
        }
    });
    let begin = now();
    bench.bus.take_traffic();
    work(bench);
    let duration = now() - begin;
    let sent = heartbeats.get();
    let busy = bench.bus.take_traffic().busy - sent * heartbeat_time;
    until(|| heartbeats.get() > sent);
    Disturbance { share: busy as f64 / 10.0 / duration.0 as f64, wait: wait.get(), duration }
}

/// Lets each node send long commands without a pause, for three seconds.
pub fn flood(bench: &Bench) {
    let end = now() + ms(3000);
    for &node in bench.iter() {
        node.spawn(async move {
            let mut random = Random::new(node.number as u64 + 1);
            let mut session = node.session().await.expect("a session");
            while now() < end && session.propose(&random.bytes(150)).await.is_ok() {}
        });
    }
    sleep(end - now());
}

/// Lets a follower miss commands of 16 bytes, and measures while it catches up.
fn catch_up(bench: &Bench, commands: usize) -> Disturbance {
    let leader = bench.leader();
    let away = bench[(leader.number + 1) % 3];
    bench.power_off(away);
    let mut random = Random::new(1);
    (0..commands).for_each(|_| _ = leader.commit(&random.bytes(16)));
    sleep(ms(1000));
    let disturbance = disturbance(bench, |_| {
        away.reboot();
        until(|| away.status().applied >= leader.status().applied);
    });
    let has_got_snapshot = away.events().iter().any(|event| matches!(event, Event::SnapshotInstalled { .. }));
    assert_eq!(has_got_snapshot, bench.setup.snapshot_after.is_some());
    disturbance
}

/// The state of the application has 17 bytes for each command.
fn snapshot_of_10_kb(setup: Setup) -> Disturbance {
    catch_up(&setup.with_short_log().start(), 600)
}

#[track_caller]
fn assert_considerate(setup: Setup, disturbance: &Disturbance, share: u8) {
    assert!(disturbance.wait <= LONGEST_WAIT, "{disturbance:?} in {setup:?}");
    assert!(disturbance.share <= share.into(), "{disturbance:?} in {setup:?}");
}

#[test]
fn a_node_catches_up_without_silencing_other_devices() {
    let rows = RATES.map(|(name, setup)| {
        let entries = catch_up(&setup.start(), 1800);
        let snapshot = snapshot_of_10_kb(setup);
        assert_considerate(setup, &entries, 25);
        assert_considerate(setup, &snapshot, 25);
        let unpaced = catch_up(&setup.without_pauses().start(), 1800);
        let seconds = [entries.duration, snapshot.duration].map(|time| format!("{:.1}", time.0 as f64 / 1e6));
        let waits = [entries.wait.max(snapshot.wait), unpaced.wait].map(|wait| wait.0.div_ceil(1000).to_string());
        (name, [seconds, waits].concat())
    });
    let head =
        "| a node catches up | 1,800 entries, s | snapshot of 10 kB, s | 0x705 waits, ms | with a share of 100 |";
    publish(head, quoring_kit::STEADY, rows);
}

#[test]
fn each_kind_of_cluster_keeps_its_share_while_all_nodes_send() {
    let kinds = [
        MACHINE,
        MACHINE.sealed(),
        Setup { is_extended: true, ..MACHINE },
        Setup { nodes: 5, ..MACHINE },
        Setup { nodes: 7, ..MACHINE.sealed() },
        Setup { share: Some(10), ..MACHINE },
        Setup { share: Some(60), ..MACHINE },
        Setup { timeout: Some(100), ..MACHINE.with_lease() },
        Setup { format: Format::Fd(2_000_000), ..MACHINE },
        Setup { format: Format::Fd(250_000), states_data_rate: false, ..MACHINE },
    ];
    for setup in kinds {
        let bench = setup.start();
        let share = bench.can_status(bench[0]).share;
        bench.commit(0..1);
        sleep(ms(3000));
        let term = bench.leader().status().term;
        let flooded = disturbance(&bench, flood);
        assert_eq!(bench.leader().status().term, term, "{setup:?}");
        assert_considerate(setup, &flooded, share);
        assert!(flooded.share > 0.7 * f64::from(share), "{flooded:?} in {setup:?}");
        assert_considerate(setup, &snapshot_of_10_kb(setup), share);
    }
}

#[test]
fn a_blank_board_catches_up_within_the_share_while_a_lease_is_renewed() {
    for setup in [MACHINE.with_lease(), MACHINE.with_lease().sealed().with_short_log()] {
        let bench = setup.start();
        let [leader, blank, _] = bench.roles();
        leader.commit_numbers(0..1800);
        blank.replace();
        let disturbance = disturbance(&bench, |_| _ = until(|| blank.status().applied >= leader.status().applied));
        assert_considerate(setup, &disturbance, 25);
    }
}

#[test]
fn a_cluster_without_short_forms_takes_more_and_leaves_gaps() {
    let setup = MACHINE.with_lease().sealed();
    let bench = setup.start_with(|setup, node, port| setup.seal(node, MACHINE.link(node, port)));
    assert_considerate(setup, &catch_up(&bench, 300), 90);
    assert_eq!(bench.can_status(bench[0]).share, 90);
}

#[test]
fn a_cluster_leaves_gaps_if_the_bus_has_less_than_its_share_left() {
    let bench = Setup { share: Some(80), foreign: 40, ..MACHINE }.start();
    bench.bus.wires().is_foreign_first = true;
    let wait = catch_up(&bench, 1800).wait;
    assert!(wait <= ms(100), "{wait:?}");
}

#[test]
fn a_node_keeps_up_with_peers_that_make_no_pauses() {
    let bench =
        MACHINE.start_with(|setup, node, port| if node == 2 { setup } else { setup.without_pauses() }.link(node, port));
    let [leader, _, paced] = bench.led_by_first();
    leader.commit_numbers(0..1000);
    assert!(until(|| paced.status().applied >= leader.status().applied) <= ms(2000));
}
