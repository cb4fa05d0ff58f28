//! A model of a witness: a voter without a log, so that two nodes with logs and a tiny third one
//! survive the loss of any one of them. With all rules, no schedule of a small cluster breaks
//! safety. Without any one of them, some schedule does.
//!
//! `exploration.rs` searches the schedules of the real cores.
//!
//! covers: M1

use quoring_tests::rules::{Budget, Ids, Rule, Setup, Step, Walk, assert_breaks, assert_needed, assert_safe, walk};

/// Nodes 0 and 1 have logs, and node 2 is the witness.
const PAIR: Setup = Setup { nodes: 3, voters: Ids::first(3), witness: Some(2) };

/// One node is replaced, which may be the witness.
const REPLACED: Budget = Budget { elections: 2, commands: 0, changes: 0, erasures: 1, restarts: 1 };

#[test]
fn each_rule_about_the_witness_is_needed() {
    for rule in [
        Rule::WitnessVoted,
        Rule::WitnessVote,
        Rule::BlankWitness,
        Rule::ConfirmedAdoption,
        Rule::WitnessResponse,
        Rule::WitnessLost,
    ] {
        assert_needed(rule, &PAIR, REPLACED, &[]);
    }
}

/// The witness has voted for node 2, a new voter. Only node 2 and the replaced node 0 had the joint
/// configuration.
#[test]
fn the_node_that_the_witness_voted_for_must_respond() {
    let steps = [
        Step::AskWitness { leader: 0 },
        Step::Change { leader: 0, voters: Ids::from([0, 2, 3]) },
        Step::Replicate { leader: 0, to: 2, entries: 1 },
        Step::Replicate { leader: 0, to: 2, entries: 1 },
        Step::Campaign { node: 2, term: 2, asks: Ids::from([0, 1]) },
        Step::Erase { node: 0, kept: 0 },
        Step::Recover { node: 0, asks: 1 },
        Step::AskWitness { leader: 2 },
        Step::Recover { node: 0, asks: 3 },
        Step::Campaign { node: 1, term: 3, asks: Ids::from([0]) },
    ];
    let setup = Setup { nodes: 4, voters: Ids::from([0, 1, 3]), witness: Some(3) };
    assert_breaks(Rule::VotedForResponse, &setup, &steps);
}

/// A single node gets a second one and a witness, and loses them again.
#[test]
fn a_pair_with_a_witness_can_grow_and_shrink() {
    let budget = Budget { elections: 1, changes: 2, erasures: 1, ..Budget::default() };
    let single = Setup { voters: Ids::first(1), ..PAIR };
    println!("{} states", assert_safe(&single, budget, &[Ids::first(3), Ids::first(1)]));
}

#[test]
fn random_schedules_with_delays_are_safe() {
    let mut sum = Walk::default();
    for seed in 0..6_000 {
        let setup = [PAIR, Setup { nodes: 5, voters: Ids::first(5), witness: Some(4) }][seed as usize % 2];
        let has_changes = seed % 3 == 0;
        sum += walk(seed, &setup, has_changes, None).unwrap_or_else(|violation| panic!("seed {seed}: {violation}"));
    }
    println!("{sum:?}");
    assert!(sum.committed > 10_000 && sum.recovered > 1_000, "{sum:?}");
}
