//! Random schedules in which power cuts, replaced nodes, changes of the voters, late frames and
//! leases meet.

use std::ops::Range;

use quoring_core::Planted;
use quoring_tests::accidents::Accidents;

/// Plays the schedules of these seeds with correct nodes.
fn play(seeds: Range<u64>) {
    for seed in seeds {
        if let Some(failure) = Accidents::new(seed, None).failure() {
            panic!("seed {seed}: {failure}");
        }
    }
}

/// covers: K1, L4, M1, N2
#[test]
fn clusters_survive_accidents_that_meet() {
    play(0..300);
}

/// Run it in the fast profile: `cargo test --profile sim -p quoring-tests --test raft accidents --
/// --ignored`.
#[test]
#[ignore = "takes minutes; for changes of recovery, members and leases"]
fn clusters_survive_many_accidents_that_meet() {
    play(300..10_000);
}

/// Proves that the schedules are dense enough for faults of recovery, members and leases. Faults
/// that need a rare order of frames are found by `exploration.rs`, `lost_log.rs` and
/// `output_lease.rs`.
#[test]
fn planted_faults_are_found_among_accidents() {
    const SEEDS: u64 = 300;
    let faults = [
        Planted::RecoverByMajority,
        Planted::RecoverBehind,
        Planted::VoteWhileRecovering,
        Planted::SkipJoint,
        Planted::KeepLease,
        Planted::ForgetLease,
    ];
    for fault in faults {
        let found = (0..SEEDS).find(|&seed| Accidents::new(seed, Some(fault)).failure().is_some());
        println!("{fault:?} is found with seed {found:?}");
        assert!(found.is_some(), "{fault:?} was not found in {SEEDS} seeds");
    }
}
