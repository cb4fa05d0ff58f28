//! The frames that a cluster needs, its speed and its failover. Each test prints a table, and fails
//! if a number exceeds its bound, or is far from the published one.

use quoring::Role::{Follower, Leader};

use crate::*;

/// Checks that the page of results has a table with this head, and rows with these names and cells.
/// Figures may differ by `factor`.
pub fn publish(head: &str, factor: f64, rows: impl IntoIterator<Item = (&'static str, Vec<String>)>) {
    let line = "|--:".repeat(head.matches('|').count() - 2);
    let rows = rows.into_iter().map(|(name, cells)| format!("| {name} | {} |\n", cells.join(" | ")));
    let table = format!("{head}\n|---{line}|\n{}", String::from_iter(rows));
    assert_figures_published(include_str!("../../../benches/reports/can-traffic.md"), &table, factor);
}

pub const RATES: [(&str, Setup); 4] = [
    ("125 kbit/s", Setup { bit_rate: 125_000, ..CLASSIC }),
    ("250 kbit/s", Setup { bit_rate: 250_000, ..CLASSIC }),
    ("500 kbit/s", CLASSIC),
    ("CAN FD, 500 kbit/s and 2 Mbit/s", FD),
];

#[test]
fn three_nodes_need_few_frames() {
    // With a lease, with authentication, the command, and the most frames on CAN and CAN FD.
    let rows = [
        ("idle, a second", false, false, None, [15.0, 15.0]),
        ("idle with output lease", true, false, None, [30.0, 30.0]),
        ("idle with authentication", false, true, None, [20.0, 20.0]),
        ("idle with authentication and lease", true, true, None, [40.0, 40.0]),
        ("16 bytes from the leader", false, false, Some((16, Leader)), [7.0, 4.0]),
        ("16 bytes from a follower", false, false, Some((16, Follower)), [14.0, 6.0]),
        ("64 bytes from the leader", false, false, Some((64, Leader)), [14.0, 5.0]),
        ("16 bytes from the leader, authenticated", false, true, Some((16, Leader)), [9.0, 5.0]),
    ];
    let rows = rows.map(|(name, lease, is_sealed, command, most)| {
        let frames = [CLASSIC, FD].map(|setup| Setup { lease, is_sealed, ..setup }).map(|setup| {
            let measure =
                |on: Bench| command.map_or_else(|| on.idle().0, |(len, from)| on.frames_of_command(len, from));
            [measure(setup.start_with(Setup::fragment_link)), measure(setup.start())]
        });
        assert!(frames[0][1] <= most[0] && frames[1][1] <= most[1], "{name}: {frames:?}");
        (name, frames.as_flattened().iter().map(|frames| format!("{frames:.0}")).collect())
    });
    let head = "| frames of three nodes | CAN, `fragment` | CAN, `can` | CAN FD, `fragment` | CAN FD, `can` |";
    publish(head, STEADY, rows);
}

#[test]
fn an_idle_cluster_takes_little_of_the_bus() {
    let rows = RATES.map(|(name, setup)| {
        let lease = setup.with_lease();
        let setups = [setup, lease, Setup { is_extended: true, ..lease }, Setup { nodes: 5, ..lease }, lease.sealed()];
        let shares = setups.map(|setup| setup.start().idle().1);
        assert!(shares.iter().all(|share| *share < 5.0), "{shares:?}");
        (name, shares.iter().map(|share| format!("{share:.1}")).collect())
    });
    let head =
        "| % of the bus, idle | three nodes | with lease | lease, 29 bits | lease, five nodes | lease, authenticated |";
    publish(head, STEADY, rows);
}

#[test]
fn commands_are_fast_beside_other_traffic() {
    // Commands a second without pauses, on the free bus and on the busy one.
    let least = [[165.0, 100.0], [330.0, 200.0], [660.0, 400.0], [2000.0, 1000.0]];
    let rows = RATES.into_iter().zip(least).map(|((name, quiet), least)| {
        let busy = Setup { foreign: 60, ..quiet };
        let unpaced = [quiet, busy].map(|setup| setup.without_pauses().start().speed::<1>());
        assert!(unpaced[0] >= least[0] && unpaced[1] >= least[1], "{name}: {unpaced:?}");
        let [free, beside_others, sealed] = [quiet, busy, busy.sealed()].map(|setup| setup.start().speed::<1>());
        assert!(beside_others >= least[0] / 5.0, "{name}: {beside_others}");
        let speeds = [free, beside_others, busy.start().speed::<8>(), sealed, unpaced[0]];
        (name, speeds.iter().map(|speed| format!("{speed:.0}")).collect())
    });
    let head = "| commands a second | free bus | 60 % in use | 60 %, 8 at once | 60 %, authenticated | free bus, share of 100 |";
    publish(head, STEADY, rows);
}

/// Returns the worst failover of ten, after the cluster has kept its leader for 50 commands.
fn worst_failover(setup: Setup) -> u64 {
    let timeout = setup.timeout.unwrap();
    let failover = |seed| {
        let bench = Setup { seed, ..setup }.start();
        let leader = bench.leader();
        let term = leader.status().term;
        for number in quoring_kit::numbers(0..50) {
            leader.commit(&number);
            sleep(ms(timeout / 5 + seed));
        }
        assert_eq!(bench.each(|node| node.status().term), [term; 3], "{setup:?}");
        bench.failover()
    };
    (1..=10).map(failover).max().unwrap()
}

#[test]
fn short_timeouts_give_a_fast_failover() {
    let rows = RATES.into_iter().zip([200, 100, 50, 25]).map(|((name, setup), timeout)| {
        let quiet = Setup { timeout: Some(timeout), ..setup.with_lease() };
        let times = [quiet, Setup { foreign: 60, ..quiet }].map(worst_failover);
        // A follower waits for up to two timeouts. The election and a command take less than one.
        assert!(times.iter().all(|time| *time <= 3 * timeout), "{name}: {times:?}");
        let share = format!("{:.0}", quiet.start().idle().1);
        (name, vec![timeout.to_string(), share, times[0].to_string(), times[1].to_string()])
    });
    let head = "| with lease | election timeout, ms | % of the bus, idle | failover, ms | with 60 % in use |";
    publish(head, BY_CHANCE, rows);
}

#[test]
fn larger_clusters_need_one_heartbeat_and_a_response_of_each_follower() {
    for nodes in [5, 7] {
        let setup = Setup { nodes, ..CLASSIC };
        assert_frames(setup.with_lease().start().idle().0, setup.with_lease().idle_frames());
        assert_frames(setup.start().frames_of_command(16, Leader), LEADER_COMMAND_FRAMES + (nodes - 3) as f64);
    }
}

/// Most programs run a node as one future.
#[test]
fn nodes_of_one_future_are_as_quiet() {
    let setup = Setup { is_one_future: true, ..CLASSIC };
    for setup in [setup.with_lease(), setup.with_lease().sealed()] {
        assert_frames(setup.start().idle().0, setup.idle_frames());
    }
    let bench = setup.start();
    assert_frames(bench.frames_of_command(16, Leader), LEADER_COMMAND_FRAMES);
    assert_frames(bench.frames_of_command(16, Follower), FOLLOWER_COMMAND_FRAMES);
}

/// After a restart, the heartbeats of a follower may fall into other ticks than those of the rest.
#[test]
fn a_cluster_is_as_quiet_after_a_restart() {
    for setup in [CLASSIC, CLASSIC.with_lease()] {
        let bench = setup.start();
        let [_, follower, _] = bench.roles();
        for pause in [0, 100, 250, 350, 3000] {
            bench.power_off(follower);
            sleep(ms(pause));
            follower.reboot();
            assert_frames(bench.idle_traffic().0, setup.idle_frames());
        }
    }
}

#[test]
fn nodes_that_are_off_cause_no_more_traffic_than_idle_ones() {
    let bench = CLASSIC.start();
    bench.power_off(bench[2]);
    assert!(bench.idle_traffic().0 <= CLASSIC.idle_frames(), "a new cluster that waits for a node");
    bench[2].reboot();
    let [leader, follower, _] = bench.roles();
    bench.power_off(follower);
    leader.commit_numbers(0..3);
    assert!(bench.idle_traffic().0 <= CLASSIC.idle_frames(), "without a follower");
}
