//! Tests that the checkers find faults that were put into the code on purpose.

use quoring_core::Planted as Core;
use quoring_kit::any_seed;
use quoring_sim::PlantedFault::Core as InCore;
use quoring_sim::{Checker, FrontEnds, Options, Outputs, PlantedFault, RingSize, WitnessRuns, Workload, run, run_with};

/// How many seeds are tried at most. The rarest fault shows in about one of a thousand, and any
/// change of the drivers changes in which.
const SEEDS: u64 = 20_000;

/// Faults, each with the checkers of which one must find it, and a seed that is known to show it.
const FAULTS: &[(PlantedFault, &[Checker], u64)] = &[
    (InCore(Core::VoteTwice), &[Checker::ElectionSafety], 20),
    (InCore(Core::RespondBeforeDurable), &[Checker::SentIsDurable], 1),
    (InCore(Core::VoteForOlderLog), &[Checker::LeaderCompleteness], 2),
    (InCore(Core::CommitByCounting), &[Checker::Commit], 1),
    (InCore(Core::AcknowledgeUnflushed), &[Checker::SentIsDurable], 1),
    (InCore(Core::CommitUnmatched), &[Checker::Commit], 44),
    (InCore(Core::SkipConsistencyCheck), &[Checker::LogMatching], 1),
    (InCore(Core::AlwaysTruncate), &[Checker::Commit], 1),
    (InCore(Core::ApplyAccepted), &[Checker::Watermarks], 1),
    (InCore(Core::NeverRetry), &[Checker::Liveness], 2),
    (InCore(Core::InstallStale), &[Checker::Snapshots], 79),
    (InCore(Core::PurgeUncovered), &[Checker::Snapshots], 1),
    (InCore(Core::SkipRestore), &[Checker::StateMachineSafety], 1),
    (InCore(Core::StaleLease), &[Checker::Linearizability], 2),
    (InCore(Core::KeepLease), &[Checker::Leases], 1),
    (InCore(Core::ForgetLease), &[Checker::Leases], 193),
    (InCore(Core::StreamGap), &[Checker::Streams], 1),
    (InCore(Core::ApplyTwice), &[Checker::Sessions], 1),
    (InCore(Core::AgreeEarly), &[Checker::Contracts], 14),
    (PlantedFault::Allocate, &[Checker::ConstantMemory], 2),
    (PlantedFault::Panic, &[Checker::NoPanic], 2),
    (PlantedFault::SkipEntry, &[Checker::StateMachineSafety], 1),
    (PlantedFault::WrongResponse, &[Checker::Linearizability], 1),
    (PlantedFault::WrongItemResponse, &[Checker::Streams], 1),
    (PlantedFault::EarlyAcknowledgement, &[Checker::AcknowledgedIsDurable], 1),
    (PlantedFault::EarlyDurability, &[Checker::SentIsDurable], 1),
    (PlantedFault::LostLastRecord, &[Checker::Recovery], 1),
    (PlantedFault::RepeatedWrite, &[Checker::Contracts], 2),
    (PlantedFault::UnfinishedSnapshot, &[Checker::Snapshots], 1),
    (PlantedFault::LateSnapshot, &[Checker::StateMachineSafety], 0),
    (PlantedFault::InventedRecord, &[Checker::Recovery], 1),
    // These affect only nodes with replaced boards.
    (InCore(Core::VoteWhileRecovering), &[Checker::SentIsDurable], 6),
    (InCore(Core::RecoverByMajority), &[Checker::Recovery], 12),
    (InCore(Core::ForgetTerms), &[Checker::Recovery], 13),
    (InCore(Core::AcknowledgeWhileRecovering), &[Checker::SentIsDurable], 1),
    (InCore(Core::RecoverBehind), &[Checker::Recovery], 20),
    (InCore(Core::ForgetRecovery), &[Checker::Recovery], 20),
    (InCore(Core::ConfirmWhileRecovering), &[Checker::SentIsDurable], 1),
    (InCore(Core::RecoverWithDuplicateId), &[Checker::Recovery], 4),
    // Faults of generations.
    (InCore(Core::CountOldVote), &[Checker::ElectionSafety], 20),
    (InCore(Core::CountWithoutSeat), &[Checker::SentIsDurable], 1),
    (InCore(Core::KeepSeat), &[Checker::ElectionSafety, Checker::Commit], 135),
    (InCore(Core::WitnessFollowsAnySponsor), &[Checker::LeaderCompleteness], 61),
    // Dead ends.
    (InCore(Core::FillLogWithNoOps), &[Checker::Liveness], 134),
    (InCore(Core::AbandonSnapshot), &[Checker::Liveness], 162),
    // Faults of membership.
    (InCore(Core::SkipJoint), &[Checker::LeaderCompleteness, Checker::Commit, Checker::Liveness], 45),
    (InCore(Core::CommitByNewVoters), &[Checker::Commit], 2),
    (InCore(Core::ElectByNewVoters), &[Checker::ElectionSafety], 2),
    (InCore(Core::ChangeTwice), &[Checker::Commit, Checker::LeaderCompleteness, Checker::Liveness], 240),
    (InCore(Core::KeepTruncatedMembers), &[Checker::Membership], 396),
    // Faults of clusters with a witness.
    (InCore(Core::CountWitnessWithoutVote), &[Checker::Commit], 1),
    (InCore(Core::CountWitnessAlone), &[Checker::Commit], 2),
    (InCore(Core::WitnessVotesForEqualTerm), &[Checker::LeaderCompleteness], 5),
    (InCore(Core::BlankWitnessVotes), &[Checker::Liveness], 29),
    // Faults of sealed links.
    (InCore(Core::NoWindow), &[Checker::Seals], 1),
    (InCore(Core::KeepsNumber), &[Checker::Seals], 1),
    (InCore(Core::NoEcho), &[Checker::Seals, Checker::Liveness], 1),
    (InCore(Core::AdoptsSilently), &[Checker::Seals, Checker::Liveness], 1),
    (InCore(Core::KeyOfOneStart), &[Checker::Seals, Checker::Liveness], 15),
    (InCore(Core::IncarnationNotDurable), &[Checker::Seals], 1),
    (InCore(Core::HelloAlwaysAnswered), &[Checker::Seals], 0),
    (InCore(Core::OpensUnsealed), &[Checker::Seals], 1),
    // Faults in what clients are told, and a log that has become too small for their commands.
    (InCore(Core::InheritSession), &[Checker::Sessions], 426),
    (InCore(Core::RefusalUsesNumber), &[Checker::Sessions], 1),
    (InCore(Core::RejectStored), &[Checker::Sessions], 126),
    (InCore(Core::AdmitOwnEntries), &[Checker::Contracts], 1),
    (InCore(Core::StayBusy), &[Checker::Liveness], 285),
    // Faults that leave the output off, or with a marginal board.
    (InCore(Core::StayAfterLapse), &[Checker::Liveness], 7),
    (InCore(Core::ForgetLapses), &[Checker::Liveness], 20),
    (InCore(Core::PauseForCleanNode), &[Checker::Liveness], 7),
    (InCore(Core::HandBackAtOnce), &[Checker::Liveness], 165),
    (InCore(Core::EndLeaseInRenewal), &[Checker::Liveness], 14),
    (InCore(Core::EndLeaseInChange), &[Checker::Liveness], 26),
    (InCore(Core::StepDownInErase), &[Checker::Liveness], 82),
];

/// Faults that show only if a node loses the only copy of some entries, or if the witness is
/// replaced between two late messages. The simulator avoids the first. The explorer and the model
/// find all of them.
const OF_LOST_COPIES: [Core; 4] =
    [Core::AdoptUnconfirmed, Core::RecoverWithoutWitness, Core::RecoverWithoutVotedNode, Core::KeepLostWitness];

/// Faults that are too rare for a few hundred seeds. Models and scenarios with denser schedules
/// must find them: `output_lease.rs` and `lost_log.rs` in `tests/tests/raft` have one for each
/// fault of leases and recovery.
const TOO_RARE: [Core; 11] = [
    // `exploration.rs` finds this one.
    Core::AskOnce,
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

/// Returns whether one of the checkers finds the fault with this seed. A run ends with the first
/// violation, so with other seeds another checker may be first.
fn is_found(planted: PlantedFault, checkers: &[Checker], seed: u64) -> bool {
    // A small ring is often full. With a larger one, logs diverge further.
    let ring = if seed.is_multiple_of(2) { RingSize::Small } else { RingSize::Medium };
    let (nodes, witness) = match planted {
        InCore(core) if Core::OF_WITNESS.contains(&core) => (3, WitnessRuns::All),
        InCore(Core::EndLeaseInRenewal) => (3, WitnessRuns::All),
        InCore(Core::WitnessFollowsAnySponsor) => (5, WitnessRuns::All),
        // With five nodes, it shows in less than one of a thousand runs.
        InCore(Core::ChangeTwice) => (3, WitnessRuns::None),
        InCore(Core::InheritSession | Core::RejectStored | Core::StayBusy) => (3, WitnessRuns::None),
        _ => (5, WitnessRuns::None),
    };
    let options = Options { ring, witness, ..Options::new(seed, nodes, Workload::Registers(600)) };
    let outcome = run(&Options { planted: Some(planted), ..options }, Outputs::default()).unwrap();
    outcome.violations.iter().any(|violation| checkers.contains(&violation.checker))
}

#[test]
fn every_planted_fault_is_found_by_its_checker() {
    for &(planted, checkers, known) in FAULTS {
        let is_found = |seed| is_found(planted, checkers, seed);
        assert!(any_seed(planted, known, SEEDS, is_found), "{checkers:?} do not find {planted:?}");
    }
}

#[test]
fn faults_are_found_in_plain_nodes_too() {
    for (fault, checker, known) in [
        (Core::AcknowledgeUnflushed, Checker::SentIsDurable, 1),
        (Core::ApplyAccepted, Checker::Watermarks, 1),
        (Core::SkipRestore, Checker::StateMachineSafety, 1),
        (Core::ApplyTwice, Checker::Sessions, 14),
        (Core::StaleLease, Checker::Linearizability, 33),
        (Core::KeepLease, Checker::Leases, 102),
        (Core::NoWindow, Checker::Seals, 1),
        (Core::InheritSession, Checker::Sessions, 431),
        (Core::AdmitOwnEntries, Checker::Contracts, 1),
    ] {
        let is_found = |seed| {
            let options = Options { planted: Some(InCore(fault)), ..Options::new(seed, 3, Workload::Registers(600)) };
            let outcome = run_with(&options, FrontEnds::Plain, Outputs::default()).unwrap();
            outcome.violations.iter().any(|violation| violation.checker == checker)
        };
        assert!(any_seed(fault, known, SEEDS, is_found), "{checker:?} does not find {fault:?}");
    }
}

#[test]
fn every_checker_has_a_planted_fault_and_every_fault_of_the_core_is_tested() {
    for checker in Checker::ALL {
        assert!(FAULTS.iter().any(|(_, finders, _)| finders.contains(&checker)), "{checker:?}");
    }
    let all = [&Core::OF_REPLICATION[..], &Core::OF_RECOVERY, &Core::OF_MEMBERSHIP, &Core::OF_WITNESS, &Core::OF_SEALS];
    for core in all.concat() {
        let is_here = FAULTS.iter().any(|(planted, ..)| *planted == InCore(core));
        assert!(is_here || TOO_RARE.contains(&core) || OF_LOST_COPIES.contains(&core), "{core:?}");
    }
}

#[test]
fn an_allocation_is_counted_with_its_size() {
    // The fault is in one entry, which is no command in some runs.
    let planted = Some(PlantedFault::Allocate);
    let options = (1..=20).map(|seed| Options { planted, ..Options::new(seed, 3, Workload::Registers(600)) });
    let mut outcomes = options.map(|options| run(&options, Outputs::default()).unwrap());
    let outcome = outcomes.find(|outcome| outcome.allocations > 0).expect("a run allocates");
    assert_eq!((outcome.allocations, outcome.allocated_bytes), (1, 24));
}
