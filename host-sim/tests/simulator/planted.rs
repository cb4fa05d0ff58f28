//! Tests that the checkers find faults that were put into the code on purpose.

use quoring_core::Planted as Core;
use quoring_sim::{Checker, Options, Outputs, PlantedFault, RingSize, WitnessRuns, Workload, run};

/// How many seeds are tried at most. The rarest faults show in one of several hundred, and any
/// change of the drivers changes in which.
const SEEDS: u64 = 4000;

/// Faults, each with the checker that must find it.
const FAULTS: [(PlantedFault, Checker); 31] = [
    (PlantedFault::Core(Core::VoteTwice), Checker::ElectionSafety),
    (PlantedFault::Core(Core::RespondBeforeDurable), Checker::SentIsDurable),
    (PlantedFault::Core(Core::VoteForOlderLog), Checker::LeaderCompleteness),
    (PlantedFault::Core(Core::CommitByCounting), Checker::Commit),
    (PlantedFault::Core(Core::AcknowledgeUnflushed), Checker::SentIsDurable),
    (PlantedFault::Core(Core::CommitUnmatched), Checker::Commit),
    (PlantedFault::Core(Core::SkipConsistencyCheck), Checker::LogMatching),
    (PlantedFault::Core(Core::AlwaysTruncate), Checker::Commit),
    (PlantedFault::Core(Core::ApplyAccepted), Checker::Watermarks),
    (PlantedFault::Core(Core::NeverRetry), Checker::Liveness),
    (PlantedFault::Core(Core::InstallStale), Checker::Snapshots),
    (PlantedFault::Core(Core::PurgeUncovered), Checker::Snapshots),
    (PlantedFault::Core(Core::SkipRestore), Checker::StateMachineSafety),
    (PlantedFault::Core(Core::StaleLease), Checker::Linearizability),
    (PlantedFault::Core(Core::KeepLease), Checker::Leases),
    (PlantedFault::Core(Core::ForgetLease), Checker::Leases),
    (PlantedFault::Core(Core::StreamGap), Checker::Streams),
    (PlantedFault::Core(Core::ApplyTwice), Checker::Sessions),
    (PlantedFault::Core(Core::AgreeEarly), Checker::Contracts),
    (PlantedFault::Allocate, Checker::ConstantMemory),
    (PlantedFault::Panic, Checker::NoPanic),
    (PlantedFault::SkipEntry, Checker::StateMachineSafety),
    (PlantedFault::WrongResponse, Checker::Linearizability),
    (PlantedFault::WrongItemResponse, Checker::Streams),
    (PlantedFault::EarlyAcknowledgement, Checker::AcknowledgedIsDurable),
    (PlantedFault::EarlyDurability, Checker::SentIsDurable),
    (PlantedFault::LostLastRecord, Checker::Recovery),
    (PlantedFault::RepeatedWrite, Checker::Contracts),
    (PlantedFault::UnfinishedSnapshot, Checker::Snapshots),
    (PlantedFault::LateSnapshot, Checker::StateMachineSafety),
    (PlantedFault::InventedRecord, Checker::Recovery),
];

/// Faults of recovery, which affect only nodes with replaced boards.
const OF_RECOVERY: [(Core, Checker); 8] = [
    (Core::VoteWhileRecovering, Checker::SentIsDurable),
    (Core::RecoverByMajority, Checker::Recovery),
    (Core::ForgetTerms, Checker::Recovery),
    (Core::AcknowledgeWhileRecovering, Checker::SentIsDurable),
    (Core::RecoverBehind, Checker::Recovery),
    (Core::ForgetRecovery, Checker::Recovery),
    (Core::ConfirmWhileRecovering, Checker::SentIsDurable),
    (Core::RecoverWithDuplicateId, Checker::Recovery),
];

/// Faults of recovery that show in clusters of two nodes. With more nodes, a third one mostly has
/// the entry that is lost.
const OF_PAIRS: [(Core, Checker); 1] = [(Core::AskOnce, Checker::Liveness)];

/// Faults of membership, each with the checkers of which one must find it.
const OF_MEMBERSHIP: [(Core, &[Checker]); 5] = [
    (Core::SkipJoint, &[Checker::LeaderCompleteness, Checker::Commit, Checker::Liveness]),
    (Core::CommitByNewVoters, &[Checker::Commit]),
    (Core::ElectByNewVoters, &[Checker::ElectionSafety]),
    (Core::ChangeTwice, &[Checker::Membership, Checker::LeaderCompleteness, Checker::Liveness]),
    (Core::KeepTruncatedMembers, &[Checker::Membership]),
];

/// Faults of clusters with a witness.
const OF_WITNESS: [(Core, Checker); 4] = [
    (Core::CountWitnessWithoutVote, Checker::Commit),
    (Core::CountWitnessAlone, Checker::Commit),
    (Core::WitnessVotesForEqualTerm, Checker::LeaderCompleteness),
    (Core::BlankWitnessVotes, Checker::Liveness),
];

/// Faults of sealed links, each with the checkers of which one must find it.
const OF_SEALS: [(Core, &[Checker]); 8] = [
    (Core::NoWindow, &[Checker::Seals]),
    (Core::KeepsNumber, &[Checker::Seals]),
    (Core::NoEcho, &[Checker::Seals, Checker::Liveness]),
    (Core::AdoptsSilently, &[Checker::Seals, Checker::Liveness]),
    (Core::KeyOfOneStart, &[Checker::Seals, Checker::Liveness]),
    (Core::IncarnationNotDurable, &[Checker::Seals]),
    (Core::HelloAlwaysAnswered, &[Checker::Seals]),
    (Core::OpensUnsealed, &[Checker::Seals]),
];

/// Faults that show only if a node loses the only copy of some entries, or if the witness is
/// replaced between two late frames. The simulator avoids the first. The explorer and the model
/// find all of them.
const OF_LOST_COPIES: [Core; 4] =
    [Core::AdoptUnconfirmed, Core::RecoverWithoutWitness, Core::RecoverWithoutVotedNode, Core::KeepLostWitness];

/// Faults that are too rare for a few hundred seeds. Models and scenarios with denser schedules
/// must find them: `output_lease.rs` and `lost_log.rs` in `tests/tests` have one for each fault of
/// leases and recovery.
const TOO_RARE: [Core; 10] = [
    Core::ConfirmUncommitted,
    Core::AnnounceEarly,
    Core::EndChangeEarly,
    Core::LongLease,
    Core::ForgetOldLease,
    Core::ForgetWitnessLease,
    Core::CountForgottenVote,
    Core::RecoverByOldResponses,
    Core::FoundBesideLog,
    Core::TakeEntriesEarly,
];

/// Returns the first seed with which one of the checkers finds the fault. A run ends with the first
/// violation, so with other seeds another checker may be first.
fn find(planted: PlantedFault, checkers: &[Checker], seeds: u64) -> Option<u64> {
    (1..=seeds).find(|&seed| {
        // A small ring is often full. With a larger one, logs diverge further.
        let ring = if seed % 2 == 0 { RingSize::Small } else { RingSize::Medium };
        let is_in = |faults: &[(Core, Checker)]| faults.iter().any(|(core, _)| planted == PlantedFault::Core(*core));
        let (nodes, witness) = match () {
            () if is_in(&OF_WITNESS) => (3, WitnessRuns::All),
            () if is_in(&OF_PAIRS) => (2, WitnessRuns::None),
            () => (5, WitnessRuns::None),
        };
        let workload = Workload::Registers(600);
        let options = Options { ring, witness, planted: Some(planted), ..Options::new(seed, nodes, workload) };
        let outcome = run(&options, Outputs::default()).unwrap();
        outcome.violations.iter().any(|violation| checkers.contains(&violation.checker))
    })
}

#[test]
fn every_planted_fault_is_found_by_its_checker() {
    for (planted, checker) in FAULTS {
        let seed = find(planted, &[checker], SEEDS);
        println!("{planted:?}: {seed:?}");
        assert!(seed.is_some(), "{planted:?} was not found by {checker:?} in {SEEDS} seeds");
    }
}

/// covers: N2
#[test]
fn every_planted_fault_of_recovery_is_found() {
    let seeds = [&OF_RECOVERY[..], &OF_PAIRS].concat().into_iter();
    let seeds = seeds.map(|(core, checker)| (core, find(PlantedFault::Core(core), &[checker], SEEDS)));
    let seeds = seeds.collect::<Vec<_>>();
    println!("found with these seeds: {seeds:?}");
    assert!(seeds.iter().all(|(_, seed)| seed.is_some()), "found with these seeds: {seeds:?}");
}

/// covers: M1, M2, M3
#[test]
fn every_planted_fault_of_membership_is_found() {
    let seeds = OF_MEMBERSHIP.map(|(core, checkers)| (core, find(PlantedFault::Core(core), checkers, SEEDS)));
    println!("found with these seeds: {seeds:?}");
    assert!(seeds.iter().all(|(_, seed)| seed.is_some()), "found with these seeds: {seeds:?}");
}

/// covers: M1, L4
#[test]
fn planted_faults_of_a_witness_are_found_within_300_seeds() {
    let seeds = OF_WITNESS.map(|(core, checker)| (core, find(PlantedFault::Core(core), &[checker], 300)));
    assert!(seeds.iter().all(|(_, seed)| seed.is_some()), "found with these seeds: {seeds:?}");
}

/// covers: T4
#[test]
fn planted_faults_of_sealed_links_are_found_within_300_seeds() {
    let seeds = OF_SEALS.map(|(core, checkers)| (core, find(PlantedFault::Core(core), checkers, 300)));
    println!("found with these seeds: {seeds:?}");
    assert!(seeds.iter().all(|(_, seed)| seed.is_some()), "found with these seeds: {seeds:?}");
}

#[test]
fn every_checker_has_a_planted_fault_to_find() {
    for checker in Checker::ALL {
        let mut of_others = OF_MEMBERSHIP.iter().chain(&OF_SEALS);
        let is_of_others = of_others.any(|(_, finders)| finders.contains(&checker));
        assert!(FAULTS.iter().any(|(_, finder)| *finder == checker) || is_of_others, "{checker:?}");
    }
}

#[test]
fn every_planted_fault_of_the_core_is_tested() {
    let is_planted = |core| FAULTS.iter().any(|(planted, _)| *planted == PlantedFault::Core(core));
    let is_of_recovery =
        |core| OF_RECOVERY.iter().chain(&OF_PAIRS).any(|(planted, _)| *planted == core) || TOO_RARE.contains(&core);
    let is_of_membership = |core| OF_MEMBERSHIP.iter().any(|(planted, _)| *planted == core) || TOO_RARE.contains(&core);
    let is_of_witness = |core| OF_WITNESS.iter().any(|(planted, _)| *planted == core) || OF_LOST_COPIES.contains(&core);
    assert!(Core::OF_REPLICATION.into_iter().all(|core| is_planted(core) || TOO_RARE.contains(&core)));
    assert!(Core::OF_WITNESS.into_iter().all(|core| is_of_witness(core) || TOO_RARE.contains(&core)));
    assert!(Core::OF_SEALS.into_iter().all(|core| OF_SEALS.iter().any(|(planted, _)| *planted == core)));
    assert!(Core::OF_MEMBERSHIP.into_iter().all(is_of_membership));
    assert!(Core::OF_RECOVERY.into_iter().all(is_of_recovery));
}
