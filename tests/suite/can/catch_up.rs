//! Catch-up traffic gives way to the lease.

use crate::timeouts::shortest_lease;
use crate::*;

const LEASED: Setup = CLASSIC.with_lease();

/// Replaces a follower with a blank spare, and waits until it has caught up. Returns the least time
/// that was left of the leader's lease.
fn replace_follower(setup: Setup, leader: usize, spare: usize) -> Duration {
    let bench = setup.start();
    bench.bus.wires().is_foreign_first = true;
    let (leader, spare) = (bench[leader], bench[spare]);
    while bench.leader() != leader {
        sleep(ms(500));
        _ = bench.leader().transfer(Some(node_id(leader.number))).wait();
    }
    (0..600).for_each(|number| _ = leader.commit(&[number as u8; 8]));
    shortest_lease(&bench, |_| {
        let (applied, deadline) = (leader.status().applied, now() + ms(20_000));
        spare.replace();
        while spare.status().applied < applied {
            assert!(now() < deadline, "the spare does not catch up: {setup:?}");
            leader.spawn(async move { _ = leader.propose(&[1; 8]).await });
            sleep(ms(100));
        }
    })
}

/// With short timeouts, as on FRAM, the default share is more than the bus has left. The ids decide
/// whose frames lose arbitration.
#[test]
fn the_lease_lasts_while_a_spare_catches_up_on_a_half_full_bus() {
    for (bit_rate, timeout) in [(125_000, 500), (250_000, 300)] {
        let three = Setup { bit_rate, timeout: Some(timeout), heartbeats: 10, foreign: 50, ..LEASED };
        for setup in [three, three.sealed(), Setup { nodes: 5, timeout: Some(2 * timeout), ..three }] {
            for (leader, spare) in [(0, 1), (1, 0), (2, 1)] {
                let shortest = replace_follower(setup, leader, spare);
                assert!(shortest > Duration(0), "node {leader} leads, node {spare} is new: {setup:?}");
            }
        }
    }
}

/// Restarts some followers. The last follower then leaves a round unconfirmed for a heartbeat
/// interval.
fn with_late_round(setup: Setup, restarted: &[usize]) -> Ends {
    let mut ends = Ends::running(setup);
    restarted.iter().for_each(|&node| ends.ends[node] = End::new(setup, node, 3));
    ends.settle();
    ends.check(0, &[confirm(setup.nodes as u8 - 1, 5)]);
    sleep(setup.config(0).heartbeat_interval);
    ends
}

fn entries_for(to: u8) -> Vec<u8> {
    append(to, 1, 9, 9, &[b"on"])
}

#[test]
fn entries_for_a_restarted_peer_wait_from_a_late_round_until_the_next_one() {
    let ends = with_late_round(LEASED, &[1]);
    assert!(ends.carry(0, &[entries_for(1)])[1].is_empty());
    assert_eq!(ends.carry(0, &[confirm(2, 6)])[1], [entries_for(1)]);
}

#[test]
fn entries_wait_for_half_an_election_timeout_at_most() {
    let ends = with_late_round(LEASED, &[1]);
    assert!(ends.carry(0, &[entries_for(1)])[1].is_empty());
    sleep(Duration(LEASED.config(0).election_timeout.0 / 2));
    assert_eq!(ends.carry(0, &[])[1], [entries_for(1)]);
}

#[test]
fn entries_do_not_wait_for_a_peer_that_the_quorum_may_need() {
    with_late_round(LEASED, &[1]).check(0, &[entries_for(2)]);
    with_late_round(Setup { nodes: 2, ..LEASED }, &[1]).check(0, &[entries_for(1)]);
    with_late_round(Setup { nodes: 5, ..LEASED }, &[1, 2, 3]).check(0, &[entries_for(1)]);
}

/// The follower that confirmed the rounds of an earlier term may be gone.
#[test]
fn an_election_ends_the_wait() {
    let ends = with_late_round(LEASED, &[1]);
    let messages = [entries_for(1), message(1, [0, 1], &[0; 4])];
    assert_eq!(ends.carry(0, &messages)[1], messages);
}
