//! Tests that the checkers find injected bugs.

use quoring_core::Planted as Core;
use quoring_kit::any_seed;
use quoring_sim::PlantedFault::Core as InCore;
use quoring_sim::{Checker, FrontEnds, Options, Outputs, PlantedFault, RingSize, WitnessRuns, Workload, run, run_with};

/// The maximum number of seeds to try. The rarest bug shows in about one of a thousand, and any
/// driver change alters which.
const SEEDS: u64 = 20_000;

/// Injected bugs, each with the checkers of which one must find it.
const FAULTS: &[(PlantedFault, &[Checker])] = &[
    (InCore(Core::VoteTwice), &[Checker::ElectionSafety]),
    (InCore(Core::RespondBeforeDurable), &[Checker::SentIsDurable]),
    (InCore(Core::VoteForOlderLog), &[Checker::LeaderCompleteness]),
    (InCore(Core::CommitByCounting), &[Checker::Commit]),
    (InCore(Core::AcknowledgeUnflushed), &[Checker::SentIsDurable]),
    (InCore(Core::CommitUnmatched), &[Checker::Commit]),
    (InCore(Core::SkipConsistencyCheck), &[Checker::LogMatching]),
    (InCore(Core::AlwaysTruncate), &[Checker::Commit]),
    (InCore(Core::ApplyAccepted), &[Checker::Watermarks]),
    (InCore(Core::NeverRetry), &[Checker::Liveness]),
    (InCore(Core::InstallStale), &[Checker::Snapshots]),
    (InCore(Core::PurgeUncovered), &[Checker::Snapshots]),
    (InCore(Core::SkipRestore), &[Checker::StateMachineSafety]),
    (InCore(Core::StaleLease), &[Checker::Linearizability]),
    (InCore(Core::KeepLease), &[Checker::Leases]),
    (InCore(Core::ForgetLease), &[Checker::Leases]),
    (InCore(Core::StreamGap), &[Checker::Streams]),
    (InCore(Core::ApplyTwice), &[Checker::Sessions]),
    (InCore(Core::AgreeEarly), &[Checker::Contracts]),
    (PlantedFault::Allocate, &[Checker::ConstantMemory]),
    (PlantedFault::Panic, &[Checker::NoPanic]),
    (PlantedFault::SkipEntry, &[Checker::StateMachineSafety]),
    (PlantedFault::WrongResponse, &[Checker::Linearizability]),
    (PlantedFault::WrongItemResponse, &[Checker::Streams]),
    (PlantedFault::EarlyAcknowledgement, &[Checker::AcknowledgedIsDurable]),
    (PlantedFault::EarlyDurability, &[Checker::SentIsDurable]),
    (PlantedFault::LostLastRecord, &[Checker::Recovery]),
    (PlantedFault::RepeatedWrite, &[Checker::Contracts]),
    (PlantedFault::UnfinishedSnapshot, &[Checker::Snapshots]),
    (PlantedFault::LateSnapshot, &[Checker::StateMachineSafety]),
    (PlantedFault::InventedRecord, &[Checker::Recovery]),
    // These affect only nodes with replaced boards.
    (InCore(Core::VoteWhileRecovering), &[Checker::SentIsDurable]),
    (InCore(Core::ForgetTerms), &[Checker::Recovery]),
    (InCore(Core::ForgetRecovery), &[Checker::Recovery]),
    (InCore(Core::ConfirmWhileRecovering), &[Checker::SentIsDurable]),
    (InCore(Core::RecoverWithDuplicateId), &[Checker::Recovery]),
    // Generation bugs.
    (InCore(Core::CountOldVote), &[Checker::ElectionSafety]),
    (InCore(Core::CountWithoutSeat), &[Checker::SentIsDurable]),
    (InCore(Core::KeepSeat), &[Checker::ElectionSafety, Checker::Commit]),
    (InCore(Core::WitnessFollowsAnySponsor), &[Checker::LeaderCompleteness]),
    // Dead ends.
    (InCore(Core::FillLogWithNoOps), &[Checker::Liveness]),
    (InCore(Core::AbandonSnapshot), &[Checker::Liveness]),
    // Membership bugs.
    (InCore(Core::SkipJoint), &[Checker::LeaderCompleteness, Checker::Commit, Checker::Liveness]),
    (InCore(Core::CommitByNewVoters), &[Checker::Commit]),
    (InCore(Core::ElectByNewVoters), &[Checker::ElectionSafety]),
    (InCore(Core::ChangeTwice), &[Checker::Commit, Checker::LeaderCompleteness, Checker::Liveness]),
    (InCore(Core::KeepTruncatedMembers), &[Checker::Membership]),
    // Witness bugs.
    (InCore(Core::CountWitnessWithoutVote), &[Checker::Commit]),
    (InCore(Core::CountWitnessAlone), &[Checker::Commit]),
    (InCore(Core::WitnessVotesForEqualTerm), &[Checker::LeaderCompleteness]),
    (InCore(Core::BlankWitnessVotes), &[Checker::Liveness]),
    // Authentication bugs.
    (InCore(Core::NoWindow), &[Checker::Seals]),
    (InCore(Core::KeepsNumber), &[Checker::Seals]),
    (InCore(Core::NoEcho), &[Checker::Seals, Checker::Liveness]),
    (InCore(Core::AdoptsSilently), &[Checker::Seals, Checker::Liveness]),
    (InCore(Core::KeyOfOneStart), &[Checker::Seals, Checker::Liveness]),
    (InCore(Core::IncarnationNotDurable), &[Checker::Seals]),
    (InCore(Core::HelloAlwaysAnswered), &[Checker::Seals]),
    (InCore(Core::OpensUnsealed), &[Checker::Seals]),
    // Bugs in what clients are told, and a log that has become too small for their commands.
    (InCore(Core::InheritSession), &[Checker::Sessions]),
    (InCore(Core::RefusalUsesNumber), &[Checker::Sessions]),
    (InCore(Core::RejectStored), &[Checker::Sessions]),
    (InCore(Core::AdmitOwnEntries), &[Checker::Contracts]),
    (InCore(Core::StayBusy), &[Checker::Liveness]),
    // Bugs that leave the output off, or with a marginal board.
    (InCore(Core::StayAfterLapse), &[Checker::Liveness]),
    (InCore(Core::ForgetLapses), &[Checker::Liveness]),
    (InCore(Core::PauseForCleanNode), &[Checker::Liveness]),
    (InCore(Core::HandBackAtOnce), &[Checker::Liveness]),
    (InCore(Core::EndLeaseInRenewal), &[Checker::Liveness]),
    (InCore(Core::EndLeaseInChange), &[Checker::Liveness]),
    (InCore(Core::StepDownInErase), &[Checker::Liveness]),
    // Bugs that only delay a failover or a command.
    (InCore(Core::SkipHeartbeats), &[Checker::Liveness]),
    (InCore(Core::CampaignLate), &[Checker::Liveness]),
    (InCore(Core::AcknowledgeLate), &[Checker::Liveness]),
    (InCore(Core::LongBackoff), &[Checker::Liveness]),
    (InCore(Core::RequestVotesOnce), &[Checker::Liveness]),
    (InCore(Core::RequestPreVotesOnce), &[Checker::Liveness]),
    (InCore(Core::RepeatRoundsLate), &[Checker::Liveness]),
    (InCore(Core::AlwaysGiveWay), &[Checker::Liveness]),
    (InCore(Core::AskLeaderOnce), &[Checker::Liveness]),
];

/// Bugs that are too rare for a few hundred seeds. Models and scenarios with denser schedules
/// must find them: `output_lease.rs` and `lost_log.rs` in `tests/suite/raft` have one for each
/// fault of leases and recovery.
const TOO_RARE: [Core; 8] = [
    Core::AnnounceEarly,
    Core::EndChangeEarly,
    Core::LongLease,
    Core::ForgetOldLease,
    Core::ForgetWitnessLease,
    Core::CountForgottenVote,
    Core::RecoverByOldResponses,
    Core::FoundBesideLog,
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
        // With three nodes, a failover needs every message of both survivors.
        InCore(Core::CampaignLate | Core::AcknowledgeLate | Core::LongBackoff) => (3, WitnessRuns::None),
        InCore(Core::RequestVotesOnce | Core::RequestPreVotesOnce | Core::RepeatRoundsLate) => (3, WitnessRuns::None),
        _ => (5, WitnessRuns::None),
    };
    let options = Options { ring, witness, ..Options::new(seed, nodes, Workload::Registers(600)) };
    let outcome = run(&Options { planted: Some(planted), ..options }, Outputs::default()).unwrap();
    outcome.violations.iter().any(|violation| checkers.contains(&violation.checker))
}

#[test]
fn every_planted_fault_is_found_by_its_checker() {
    assert_found(|checkers| checkers != [Checker::Liveness]);
}

#[test]
fn bugs_that_only_stop_progress_are_found_by_a_liveness_check() {
    assert_found(|checkers| checkers == [Checker::Liveness]);
}

fn assert_found(has_checkers: fn(&[Checker]) -> bool) {
    for &(planted, checkers) in FAULTS.iter().filter(|(_, checkers)| has_checkers(checkers)) {
        let is_found = |seed| is_found(planted, checkers, seed);
        assert!(any_seed(&format!("simulator {planted:?}"), SEEDS, is_found), "{checkers:?} do not find {planted:?}");
    }
}

#[test]
fn faults_are_found_in_plain_nodes_too() {
    for (fault, checker) in [
        (Core::AcknowledgeUnflushed, Checker::SentIsDurable),
        (Core::ApplyAccepted, Checker::Watermarks),
        (Core::SkipRestore, Checker::StateMachineSafety),
        (Core::ApplyTwice, Checker::Sessions),
        (Core::StaleLease, Checker::Linearizability),
        (Core::KeepLease, Checker::Leases),
        (Core::NoWindow, Checker::Seals),
        (Core::InheritSession, Checker::Sessions),
        (Core::AdmitOwnEntries, Checker::Contracts),
    ] {
        let is_found = |seed| {
            let options = Options { planted: Some(InCore(fault)), ..Options::new(seed, 3, Workload::Registers(600)) };
            let outcome = run_with(&options, FrontEnds::Plain, Outputs::default()).unwrap();
            outcome.violations.iter().any(|violation| violation.checker == checker)
        };
        assert!(
            any_seed(&format!("simulator, plain {fault:?}"), SEEDS, is_found),
            "{checker:?} does not find {fault:?}"
        );
    }
}

#[test]
fn every_checker_has_a_planted_fault_and_every_fault_of_the_core_is_tested() {
    for checker in Checker::ALL {
        assert!(FAULTS.iter().any(|(_, finders)| finders.contains(&checker)), "{checker:?}");
    }
    let all = [&Core::OF_REPLICATION[..], &Core::OF_RECOVERY, &Core::OF_MEMBERSHIP, &Core::OF_WITNESS, &Core::OF_SEALS];
    for core in all.concat() {
        let is_here = FAULTS.iter().any(|(planted, _)| *planted == InCore(core));
        assert!(is_here || TOO_RARE.contains(&core), "{core:?}");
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
