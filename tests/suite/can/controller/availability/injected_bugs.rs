//! The search finds bugs in the core that cost availability.

use std::panic::catch_unwind;

use quoring::Planted;
use quoring_kit::{any_seed, short_or_full};

use super::run;
use super::variant::{LONG_RUN, Variant};

const LAST_SEED: u64 = 1000;

fn breaks_rule(variant: Variant) -> bool {
    let panic = catch_unwind(|| run(&variant)).err();
    panic.and_then(|panic| panic.downcast::<String>().ok()).is_some_and(|text| text.contains("is broken"))
}

fn assert_finds(bug: Planted) {
    assert_finds_in(bug, |_| true);
}

/// The long test also checks that the seed passes without the bug.
fn assert_finds_in(bug: Planted, is_candidate: fn(&Variant) -> bool) {
    let needs_control_run = short_or_full(false, true);
    let shows = |seed| {
        let variant = Variant::draw(seed);
        is_candidate(&variant)
            && breaks_rule(Variant { bug: Some(bug), ..variant })
            && !(needs_control_run && breaks_rule(variant))
    };
    assert!(any_seed(&format!("{bug:?} under field faults"), LAST_SEED, shows), "no seed shows {bug:?}");
}

/// Its run is slow, so the short test has only the explicit schedule.
#[test]
fn an_immediate_handback_to_a_marginal_board_is_found() {
    if short_or_full(false, true) {
        assert_finds_in(Planted::HandBackAtOnce, |it| it.preferred.is_some() && it.fault_time == LONG_RUN);
    }
}

#[test]
fn a_lease_that_ends_in_a_renewal_is_found() {
    assert_finds(Planted::EndLeaseInRenewal);
}

#[test]
fn missing_heartbeats_are_found() {
    assert_finds(Planted::SkipHeartbeats);
}

#[test]
fn a_pre_vote_that_is_never_repeated_is_found() {
    assert_finds(Planted::RequestPreVotesOnce);
}

#[test]
fn a_lease_that_outlasts_a_transfer_is_found() {
    assert_finds(Planted::KeepLease);
}
