//! Random traces. The cores are compared with a model of Raft after every step, and the oracle
//! checks the safety properties.

use quoring_core::{Event, Planted};
use quoring_kit::{any_seed, short_or_full};
use quoring_ring::Position;
use quoring_tests::Settings;
use quoring_tests::search::shrink;
use quoring_tests::trace::{Reference, TracePlayer, failure, generate};

/// Settings with large ring buffers. Positions wrap at 32 bits. Messages are small or large, so
/// snapshots have many chunks or one.
fn large_rings(seed: u64) -> Settings {
    let (voters, message_size) = (if seed % 4 == 3 { 5 } else { 3 }, if seed % 3 == 1 { 128 } else { 512 });
    let lease_drift = [None, Some(0), Some(20_000)][seed as usize / 4 % 3];
    let (origin, shares_appends) = (Position::new(u32::MAX - 2000), seed % 7 < 3);
    Settings { seed, message_size, lease_drift, origin, shares_appends, ..Settings::of(voters, 0) }
}

/// Settings with ring buffers that are always full, few appends in flight, and small messages.
fn tight(seed: u64) -> Settings {
    let ring = [(16, 8), (32, 8), (64, 8), (64, 16), (128, 32)][seed as usize % 5];
    Settings {
        ring,
        message_size: [512, 128, 128][seed as usize % 3],
        max_in_flight: [1, 16][seed as usize % 2],
        ..large_rings(seed)
    }
}

/// Plays many traces. Shows the actions that a failure needs.
fn check(reference: Reference, settings: fn(u64) -> Settings) {
    for seed in 0..short_or_full(140, 1000) {
        let failure = |actions: &[_]| failure(settings(seed), reference, actions);
        if let Some(error) = failure(&generate(seed)) {
            let actions = shrink(generate(seed), |actions| failure(actions).is_some());
            panic!("seed {seed}: {error}\n{} actions suffice: {actions:?}\n{:?}", actions.len(), failure(&actions));
        }
    }
}

#[test]
fn the_core_agrees_with_the_reference_model() {
    check(Reference::Model, large_rings);
}

#[test]
fn full_rings_and_small_limits_are_safe() {
    check(Reference::Oracle, tight);
}

/// Without elections and commits the traces would test nothing.
#[test]
fn the_traces_reach_all_parts_of_the_core() {
    let mut installs = 0;
    let players = Vec::from_iter((0..100).map(|seed| {
        let mut player = TracePlayer::new(tight(seed), Reference::Oracle);
        for action in generate(seed) {
            player.play(action);
            installs +=
                player.cluster.events.iter().filter(|event| matches!(event, Event::SnapshotInstalled { .. })).count();
        }
        player
    }));
    let assert_more = |least: u64, what: &str, count: fn(&TracePlayer) -> u64| {
        let sum: u64 = players.iter().map(count).sum();
        println!("{sum} {what}");
        assert!(sum > least, "only {sum} {what}");
    };
    assert!(installs > 10, "only {installs} snapshots installed");
    assert_more(1000, "entries committed", |player| player.cluster.oracle.committed().0);
    assert_more(200, "leaders elected", |player| player.cluster.oracle.leaders.len() as u64);
    assert_more(10, "reads of stores", |player| {
        player.cluster.running().map(|node| node.running().read_from_store).sum()
    });
    assert_more(1000, "reads completed", |player| player.cluster.clients.completed.into());
    assert_more(100, "reads failed", |player| player.cluster.clients.failed.into());
    assert_more(50, "commands forwarded", |player| player.cluster.clients.forwarded.into());
    assert_more(10, "leadership transfers", |player| player.transfers);
    assert_more(100, "appends shared", |player| player.cluster.shared_appends);
}

/// Proves that the model and the oracle detect broken rules. The simulator detects the injected
/// bugs of the drivers.
#[test]
fn injected_bugs_are_all_detected() {
    let elsewhere = [Planted::ApplyAccepted, Planted::SkipRestore, Planted::ApplyTwice];
    // In these tests no node loses its disk, and the members do not change.
    for fault in Planted::OF_REPLICATION.into_iter().filter(|fault| !elsewhere.contains(fault)) {
        let detects = |reference| {
            let broken = |seed| Settings { planted: Some(fault), ..large_rings(seed) };
            let shows = |seed| failure(broken(seed), reference, &generate(seed)).is_some();
            any_seed(&format!("traces, {reference:?} {fault:?}"), 999, shows)
        };
        // The model has no read rounds; only the oracle checks them.
        assert!(fault == Planted::StaleLease || detects(Reference::Model), "the model does not detect {fault:?}");
        // The first fault alone is harmless, because the commit index that a leader sends is
        // limited as well. The second one is harmless here, because the ring buffer refuses a
        // reset below the commit index.
        let is_harmless = [Planted::CommitUnmatched, Planted::InstallStale].contains(&fault);
        // This needs a voter that restarts just before a late candidate asks for its vote. The
        // simulator produces that situation on purpose.
        let is_rare = fault == Planted::ForgetLease;
        assert!(is_harmless || is_rare || detects(Reference::Oracle), "the oracle does not detect {fault:?}");
    }
}
