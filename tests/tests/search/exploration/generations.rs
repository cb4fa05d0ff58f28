//! Explorations of seats: a cluster starts, boards and witnesses are replaced, and old ones return.
//! Each one names the steps that it must reach.
//!
//! A leader can raise a generation again and again, so even the long searches have a limit.

use quoring_core::Planted::*;
use quoring_kit::short_or_full;
use quoring_tests::explore::{Bounds, Explorer};

use super::{TWO_TERMS, find};

/// Node 1 has a new board with a seat, and the old one may return.
const OLD_BOARD: Bounds = Bounds { replaced: Some(1), returns: 1, ..TWO_TERMS };

/// The same for the witness, node 2.
const OLD_WITNESS: Bounds = Bounds { witness: Some(2), replaced: Some(2), ..OLD_BOARD };

/// Three nodes to which everything but a change of members can happen.
const EVERYTHING: Bounds =
    Bounds { last_term: 8, commands: 2, delays: 2, crashes: 2, replacements: 2, returns: 4, ..TWO_TERMS };

/// Visits the nearest states, which must reach these steps.
fn search(bounds: Bounds, steps: &[&str]) {
    let mut explorer = Explorer::new(bounds, None);
    let found = explorer.search(short_or_full(20_000, 200_000), |_, _| false);
    println!("{:?}", found.unwrap_or_else(|schedule| panic!("{bounds:?}: {schedule}")));
    for step in steps {
        assert_reached(step, explorer.count(step));
    }
}

/// Follows random schedules of these clusters. Together they must reach the steps.
fn walk(clusters: &[Bounds], steps: &[&str]) {
    let mut counts = vec![0; steps.len()];
    for &bounds in clusters {
        let mut explorer = Explorer::new(bounds, None);
        (0..short_or_full(50, 700)).for_each(|seed| _ = explorer.walk(seed, 200));
        counts.iter_mut().zip(steps).for_each(|(count, step)| *count += explorer.count(step));
    }
    steps.iter().zip(counts).for_each(|(step, count)| assert_reached(step, count));
}

fn assert_reached(step: &str, count: usize) {
    println!("  {step}: {count}");
    assert!(count > 0, "no schedule reaches `{step}`");
}

/// A board that is late for the first entry, and the witness, take seats of generation 1.
#[test]
fn the_start_of_a_cluster_follows_the_rules() {
    let new = Bounds { is_new: true, has_leader: false, last_term: 2, ..TWO_TERMS };
    search(Bounds { voters: 2, delays: 1, crashes: 1, ..new }, &["start"]);
    search(Bounds { witness: Some(2), ..new }, &["start", "commit", "witnessTakesSeat"]);
    let new = Bounds { is_new: true, has_leader: false, ..EVERYTHING };
    walk(&[2, 3, 4].map(|voters| Bounds { voters, ..new }), &["start", "commit", "takeSeat"]);
    walk(&[3, 4].map(|voters| Bounds { voters, witness: Some(2), ..new }), &["start", "commit", "witnessTakesSeat"]);
}

#[test]
fn a_new_board_takes_its_seat_by_the_rules() {
    let replaced = Bounds { replacements: 1, last_term: 2, ..TWO_TERMS };
    search(replaced, &["takeSeat"]);
    search(Bounds { voters: 2, last_term: 3, ..replaced }, &["takeSeat", "elect by half", "commit by half"]);
    search(Bounds { witness: Some(2), ..replaced }, &["takeSeat", "witnessTakesSeat", "witnessAcknowledges"]);
}

/// A board that counts without a generation of its own violates `takeSeat` or `witnessTakesSeat`.
#[test]
fn a_late_request_of_the_founding_spares_no_board_its_generation() {
    let replaced = Bounds { replacements: 1, last_term: 2, late_founding: Some(1), ..TWO_TERMS };
    search(Bounds { voters: 2, ..replaced }, &["takeSeat"]);
    search(replaced, &["takeSeat"]);
}

#[test]
fn a_late_request_of_the_founding_spares_no_witness_its_generation() {
    let replaced = Bounds { replacements: 1, last_term: 2, witness: Some(2), late_founding: Some(2), ..TWO_TERMS };
    search(replaced, &["takeSeat", "witnessTakesSeat"]);
}

#[test]
fn random_schedules_with_a_late_request_of_the_founding_follow_the_rules() {
    let changed = Bounds { spares: 1, changes: 2, delays: 1, replacements: 3, ..EVERYTHING };
    let clusters = [(2, None, 1), (3, None, 1), (2, None, 2), (3, Some(2), 2)];
    let clusters = clusters.map(|(voters, witness, id)| Bounds { voters, witness, late_founding: Some(id), ..changed });
    walk(&clusters, &["takeSeat", "witnessTakesSeat"]);
}

#[test]
fn an_old_board_that_returns_follows_the_rules() {
    search(OLD_BOARD, &["old board votes", "giveUpSeat"]);
    search(Bounds { voters: 2, ..OLD_BOARD }, &["old board votes", "giveUpSeat", "takeSeat"]);
    search(Bounds { changes: 1, ..OLD_BOARD }, &["old board votes", "giveUpSeat"]);
    search(OLD_WITNESS, &["old witness votes", "old witness takes a seat"]);
}

/// No rule can forbid the schedule of `TwoHalves.lean`, so the explorer must leave it out.
#[test]
fn one_of_two_boards_that_returns_to_a_blank_partner_is_outside_the_proof() {
    search(Bounds { voters: 2, replacements: 1, ..OLD_BOARD }, &["all lost"]);
}

#[test]
fn random_schedules_with_replaced_boards_follow_the_rules() {
    walk(&[EVERYTHING], &["takeSeat"]);
    let replaced = Bounds { replaced: Some(1), ..EVERYTHING };
    walk(&[replaced], &["takeSeat", "giveUpSeat"]);
    walk(&[2, 4].map(|voters| Bounds { voters, ..replaced }), &["takeSeat", "elect by half", "commit by half"]);
}

#[test]
fn random_schedules_with_replaced_witnesses_follow_the_rules() {
    let pairs = [1, 2].map(|id| Bounds { witness: Some(2), replaced: Some(id), ..EVERYTHING });
    walk(&pairs, &["takeSeat", "witnessVote", "witnessJoins", "witnessTakesSeat", "old witness votes"]);
    let three_nodes = Bounds { voters: 4, witness: Some(3), replaced: Some(3), ..EVERYTHING };
    walk(&[three_nodes], &["witnessFollowsSponsor", "elect by half"]);
}

/// The witness is one of the first voters, or becomes one.
#[test]
fn random_schedules_with_replacements_and_changes_of_voters_follow_the_rules() {
    let changed = Bounds { spares: 1, changes: 3, replaced: Some(1), ..EVERYTHING };
    let clusters = [None, Some(2)].map(|witness| [2, 3].map(|voters| Bounds { voters, witness, ..changed }));
    walk(clusters.as_flattened(), &["takeSeat after a change", "giveUpSeat", "witnessTakesSeat"]);
}

#[test]
fn injected_bugs_of_generations_are_found() {
    find(CountOldVote, OLD_BOARD, "elect: sameGeneration");
    find(KeepSeat, OLD_BOARD, "appendEntries: keepsGeneration");
    find(
        WitnessIgnoresGeneration,
        Bounds { witness: Some(2), last_term: 4, ..OLD_BOARD },
        "witnessVote: sameGeneration",
    );
    find(ForgetRecovery, Bounds { crashes: 1, ..OLD_BOARD }, "takeSeat: sameNonce");
    let replaced = Bounds { replacements: 1, ..TWO_TERMS };
    find(CountWithoutSeat, replaced, "elect: isQuorum");
    find(CountWithoutSeat, Bounds { last_term: 2, commands: 1, ..replaced }, "commit: isQuorum");
}

/// The state of a node must contain all that its seat depends on.
#[test]
fn nodes_with_seats_in_equal_states_behave_alike() {
    let bounds = Bounds { has_leader: false, ..EVERYTHING };
    // A witness returns without a restart, so its inputs cannot be repeated from there.
    for bounds in [bounds, Bounds { witness: Some(2), returns: 0, ..bounds }] {
        let mut explorer = Explorer::new(bounds, None);
        for seed in 0..short_or_full(5, 100) {
            let schedule = explorer.walk(seed, 100);
            explorer.assert_repeatable(schedule);
        }
    }
}
