use super::*;
use quoring::Planted::*;
#[test]
fn scan() {
    let Ok(list) = env::var("BUGS") else { return };
    std::panic::set_hook(Box::new(|_| {}));
    for bug in [
        StayAfterLapse,
        ForgetLapses,
        PauseForCleanNode,
        HandBackAtOnce,
        EndLeaseInRenewal,
        EndLeaseInChange,
        StepDownInErase,
        SkipHeartbeats,
        CampaignLate,
        AcknowledgeLate,
        LongBackoff,
        RequestVotesOnce,
        RequestPreVotesOnce,
        RepeatRoundsLate,
        AlwaysGiveWay,
        NeverRetry,
        KeepLease,
        ForgetLease,
        HandOverEarly,
        ReleaseBeforeTimer,
        ReleaseWhileCareful,
        KeepRelease,
        ResignDuringLease,
        ForgetWitnessLease,
        SkipPromises,
        StaleLease,
        VoteTwice,
        VoteForOlderLog,
        SkipRestore,
        CommitUnmatched,
        SkipConsistencyCheck,
        AlwaysTruncate,
        AcknowledgeUnflushed,
        PurgeUncovered,
        StayBusy,
        AskLeaderOnce,
        AbandonSnapshot,
    ] {
        if list == "ids" {
            println!("{bug:?} {}", bug as u32 + 1);
            continue;
        }
        if !list.split(' ').any(|it| it == format!("{bug:?}")) {
            continue;
        }
        let found = seeds().into_iter().find_map(|seed| {
            let variant = Variant { bug: Some(bug), ..Variant::draw(seed) };
            let e = catch_unwind(|| run(&variant, short_or_full(SHORT_RUN, LONG_RUN))).err()?;
            catch_unwind(|| run(&Variant::draw(seed), short_or_full(SHORT_RUN, LONG_RUN))).ok()?;
            Some((seed, e.downcast::<String>().map(|s| s.lines().take(2).collect::<String>()).ok()))
        });
        println!("{bug:?}: {found:?}");
    }
}
