//! A model of node recovery: when may a node vote again after it has lost its log and its vote?
//! With all recovery rules, no schedule breaks safety. Without any one of them, some schedule does.
//!
//! `core/src/raft/recover.rs` implements these rules. `members_model` has those that matter only if
//! the members change.
//!
//! covers: N2

use quoring_kit::short_or_full;
use quoring_tests::rules::{Budget, Ids, Rule, Setup, Walk, assert_needed, walk};

fn setup(nodes: usize) -> Setup {
    Setup { nodes, voters: Ids::first(nodes), witness: None }
}

#[test]
fn each_recovery_rule_is_needed() {
    let replaced = Budget { elections: 1, commands: 1, erasures: 1, ..Budget::default() };
    for rule in [Rule::NoVote, Rule::NoAcknowledgement, Rule::AllResponses, Rule::CatchUp] {
        assert_needed(rule, &setup(3), replaced, &[]);
    }
    assert_needed(Rule::DurableMark, &setup(3), Budget { commands: 0, restarts: 1, ..replaced }, &[]);
    assert_needed(Rule::SpentVote, &setup(2), Budget { elections: 2, commands: 0, ..replaced }, &[]);
}

/// The rule matters only if a response is delayed.
#[test]
fn some_random_schedule_needs_the_nonce() {
    let violation = (0..60_000).find_map(|seed| walk(seed, &setup(3), false, Some(Rule::Nonce)).err());
    println!("{}", violation.expect("no schedule needs the nonce"));
}

#[test]
fn random_schedules_with_delays_are_safe() {
    for nodes in 2..=5 {
        let mut sum = Walk::default();
        for seed in 0..short_or_full(3_000, 300_000) {
            let walk = walk(seed, &setup(nodes), false, None);
            sum += walk.unwrap_or_else(|violation| panic!("{nodes} nodes, seed {seed}: {violation}"));
        }
        println!("{nodes} nodes: {sum:?}");
        assert!(sum.committed > 1_000 && sum.recovered > 1_000, "{nodes} nodes: {sum:?}");
    }
}
