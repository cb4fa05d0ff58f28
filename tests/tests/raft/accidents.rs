//! Random schedules in which power cuts, replaced nodes, changes of the voters, late frames and
//! leases meet.

use quoring_core::Planted;
use quoring_kit::short_or_full;
use quoring_tests::accidents::Accidents;

/// covers: K1, L4, M1, N2
#[test]
fn clusters_survive_accidents_that_meet() {
    for seed in 0..short_or_full(100, 10_000) {
        assert_eq!(Accidents::new(seed, None).failure(), None, "seed {seed}");
    }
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
