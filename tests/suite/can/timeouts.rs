//! Elections and leases on a bus that is slow for their timeouts.

use std::cell::Cell;

use quoring::transport::can::Can;
use quoring_kit::{Drive, Random, executor, leak, ms, node_id, now, sleep, until, until_every};

use crate::bench::{Bench, CLASSIC, FD, Setup};
use crate::link::Link;
use crate::neighbours::flood;
use crate::{Duration, Instant};

/// Returns whether a node drives the output after up to so many election timeouts.
fn finds_active_node(bench: &Bench, timeouts: u32) -> bool {
    (0..timeouts).any(|_| {
        sleep(bench.setup.config(0).election_timeout);
        bench.iter().any(|node| node.output_lease().holds(now()))
    })
}

/// The first messages of a term are sent in full, and take longer than a heartbeat interval.
#[test]
fn elections_end_on_a_busy_bus() {
    let busy = Setup { foreign: 40, timeout: Some(30), ..CLASSIC.with_lease() };
    let setups = [
        busy,
        busy.sealed(),
        Setup { timeout: Some(20), ..busy },
        Setup { foreign: 60, timeout: Some(40), ..busy },
        Setup { foreign: 0, timeout: Some(15), ..busy },
        Setup { nodes: 5, timeout: Some(100), ..busy },
    ];
    for setup in setups.into_iter().flat_map(|setup| (1..=8).map(move |seed| Setup { seed, ..setup })) {
        let bench = setup.start();
        bench.bus.wires().is_foreign_first = true;
        assert!(finds_active_node(&bench, 60), "a new cluster: {setup:?}");
        sleep(ms(500));
        bench.leader().transfer(None).within(setup.config(0).election_timeout);
        assert!(finds_active_node(&bench, 20), "after a handover: {setup:?}");
    }
}

/// Returns the least time that is left of the leader's lease during some work.
pub fn shortest_lease(bench: &Bench, work: impl FnOnce(&Bench)) -> Duration {
    let leader = bench.leader();
    sleep(ms(3000));
    let shortest = &*leak(Cell::new(Duration(u64::MAX)));
    leader.spawn(async move {
        loop {
            shortest.set(shortest.get().min(leader.output_lease().end() - now()));
            executor().sleep(ms(1)).await;
        }
    });
    work(bench);
    shortest.get()
}

/// Clusters whose share is about the least for their timeouts.
const TIGHT: [Setup; 4] = [
    Setup { bit_rate: 125_000, ..CLASSIC },
    Setup { bit_rate: 125_000, nodes: 5, ..CLASSIC.sealed() },
    Setup { bit_rate: 250_000, share: Some(10), ..CLASSIC },
    Setup { timeout: Some(200), ..CLASSIC },
];

#[test]
fn the_lease_lasts_while_all_nodes_send_long_commands() {
    for setup in TIGHT.into_iter().chain([Setup { timeout: Some(200), nodes: 2, ..CLASSIC }]) {
        assert!(shortest_lease(&setup.with_lease().start(), flood) > Duration(0), "{setup:?}");
    }
}

/// The id of the leader decides whose frames win the bus. The guide doubles these timeouts for such
/// a load: with a key, at most 2 ms of the lease are left, and with seed 1 none.
#[test]
fn the_lease_lasts_with_long_commands_and_the_shortest_timeouts_of_the_guide() {
    let shortest = Setup { timeout: Some(50), seed: 3, ..CLASSIC.with_lease() };
    for setup in [shortest, shortest.sealed(), Setup { bit_rate: 125_000, timeout: Some(200), ..shortest }] {
        for leader in 0..3 {
            let bench = setup.start();
            while bench.leader().number != leader {
                sleep(ms(500));
                let old = bench.leader();
                let transfer = old.transfer(Some(node_id(leader))).start();
                until_every(Duration(100), || transfer.is_done() || old.status().role != quoring::Role::Leader);
            }
            assert!(shortest_lease(&bench, flood) > Duration(0), "node {leader} leads: {setup:?}");
        }
    }
}

#[test]
fn a_small_share_does_not_delay_the_lease_of_a_successor() {
    let gap = |setup: Setup| {
        let bench = setup.with_lease().start();
        let leader = bench.leader();
        sleep(ms(3000));
        leader.spawn(async move { _ = leader.transfer(None).await });
        let is_driven = |at: Instant| bench.iter().any(|node| node.output_lease().holds(at));
        until_every(ms(1), || !is_driven(now()));
        until_every(ms(1), || is_driven(now()))
    };
    assert!(gap(Setup { share: Some(10), ..CLASSIC }).0 < 2 * gap(CLASSIC.without_pauses()).0);
}

#[test]
fn the_lease_lasts_while_a_node_catches_up() {
    let shortest_timeouts = [
        Setup { bit_rate: 250_000, timeout: Some(100), ..CLASSIC },
        Setup { timeout: Some(25), states_data_rate: false, ..FD },
    ];
    for setup in TIGHT.into_iter().chain(shortest_timeouts).flat_map(|setup| [setup, setup.with_short_log()]) {
        let bench = setup.with_lease().start();
        let leader = bench.leader();
        let away = bench[(leader.number + 1) % setup.nodes];
        until(|| leader.output_lease().holds(now()));
        bench.power_off(away);
        (0..600).for_each(|number| _ = leader.commit(&[number as u8; 32]));
        let shortest = shortest_lease(&bench, |_| {
            away.reboot();
            for _ in 0..30 {
                leader.commit(&[1; 16]);
                sleep(ms(100));
            }
        });
        assert!(shortest > Duration(0), "{setup:?}");
    }
}

/// Each message travels in full, and to each follower on its own. A renewal waits behind them.
#[test]
fn with_full_tags_the_lease_lasts_under_load_with_the_timeout_of_the_guide() {
    let full_tags = |setup: Setup, node, port| setup.seal(node, Link::new(setup.can(node, port), Can::status));
    let send_commands = |bench: &Bench| {
        let leader = bench.leader();
        for client in 1..=8 {
            let mut random = Random::new(client);
            leader.spawn(async move { while leader.propose(&random.bytes(64)).await.is_ok() {} });
        }
        sleep(ms(3000));
    };
    for (timeout, lasts) in [(400, true), (200, false)] {
        let bench = Setup { timeout: Some(timeout), ..CLASSIC.with_lease().sealed() }.start_with(full_tags);
        assert_eq!(shortest_lease(&bench, send_commands) > Duration(0), lasts, "{timeout} ms");
    }
}
