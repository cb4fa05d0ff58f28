//! Injected bugs for tests, behind the private feature `planted-faults`. Each one breaks one
//! protocol rule. Tests use them to prove that the simulator's checkers detect such bugs.
//!
//! Each bug is a separate statement next to the rule that it breaks. A reader can skip it, and the
//! remaining code is the correct rule.

/// A bug that can be injected into a node.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub enum Planted {
    /// Votes for several candidates in one term. Breaks election safety.
    VoteTwice,
    /// Sends responses before the vote is durable. Breaks election safety after a crash.
    RespondBeforeDurable,
    /// Votes for a candidate whose log is less up-to-date. Breaks leader completeness.
    VoteForOlderLog,
    /// Commits entries of earlier terms by counting replicas (Raft paper, figure 8).
    CommitByCounting,
    /// Acknowledges entries that are not durable.
    AcknowledgeUnflushed,
    /// Commits entries that the follower may not share with the leader. Breaks state machine
    /// safety.
    CommitUnmatched,
    /// Appends entries without checking the previous one. Breaks log matching.
    SkipConsistencyCheck,
    /// Truncates the log on every append, even if the entries are equal.
    AlwaysTruncate,
    /// Applies entries that are neither durable nor committed.
    ApplyAccepted,
    /// Never repeats a lost probe. Breaks liveness.
    NeverRetry,
    /// Installs a snapshot that is older than the committed entries.
    InstallStale,
    /// Purges applied entries that no snapshot covers.
    PurgeUncovered,
    /// Does not tell the application to restore an installed snapshot.
    SkipRestore,
    /// Serves reads with an expired lease, even after losing the leadership.
    StaleLease,
    /// Keeps and renews the lease while leadership is being transferred.
    KeepLease,
    /// Votes right after a restart, although a leader may still rely on a lease.
    ForgetLease,
    /// Waits for its own election timeout after a restart, although it has promised a longer one.
    ForgetPromise,
    /// Replaces a board without learning how long the promise of that board lasts.
    ForgetOldPromise,
    /// Hands over at once to a successor that does not wait for the end of all leases.
    HandOverEarly,
    /// Releases the output when it has dropped its lease, although its timer still runs.
    ReleaseBeforeTimer,
    /// Releases the output while it waits for the timer of an earlier leader.
    ReleaseWhileCareful,
    /// Uses the release of an earlier handover in a later one.
    KeepRelease,
    /// Ends a voter change although a leader may have a lease of the outgoing ones.
    ForgetOldLease,
    /// Includes the bug `SkipPromises`, and also drives an output as soon as the witness has
    /// elected this leader.
    ForgetWitnessLease,
    /// Leases last one tick longer than voters have promised. Only a test with very short timeouts
    /// finds this.
    LongLease,
    /// Appends forwarded commands although an earlier one is missing.
    StreamGap,
    /// Applies a repeated command of a session again.
    ApplyTwice,
    /// Votes while recovering.
    VoteWhileRecovering,
    /// Votes after recovery in a term in which the node may have voted before. Breaks election
    /// safety.
    ForgetTerms,
    /// Starts a new cluster although a node has reported that it has a log.
    FoundBesideLog,
    /// Ends a voter change although some entries are not committed yet.
    EndChangeEarly,
    /// Counts a vote that another board with its id got, or that it got for another log.
    CountForgottenVote,
    /// Votes after a restart although recovery had not finished.
    ForgetRecovery,
    /// Accepts recovery responses to a request from before a restart.
    RecoverByOldResponses,
    /// Confirms a leader while recovering. Breaks reads and leases.
    ConfirmWhileRecovering,
    /// Recovers while another node with the same id is running.
    RecoverWithDuplicateId,
    /// Changes voters without a joint configuration. Breaks election safety.
    SkipJoint,
    /// Commits entries in a joint configuration by a majority of the new voters alone.
    CommitByNewVoters,
    /// Wins elections in a joint configuration by a majority of the new voters alone.
    ElectByNewVoters,
    /// Appends a configuration before the last one is committed.
    ChangeTwice,
    /// Keeps a configuration whose entry was truncated.
    KeepTruncatedMembers,
    /// Sends a joint configuration to new voters before a majority of the outgoing ones has it.
    AnnounceEarly,
    /// Counts the witness for a leader without its vote in the leader's term. Breaks leader
    /// completeness.
    CountWitnessWithoutVote,
    /// Counts the witness's vote for entries that the leader itself has not stored.
    CountWitnessAlone,
    /// The witness votes for another node whose last entry is as old as its last vote.
    WitnessVotesForEqualTerm,
    /// A blank witness votes as if it had never voted.
    BlankWitnessVotes,
    /// Counts a vote of any generation.
    CountOldVote,
    /// Counts a confirmation of any generation. Breaks reads and leases.
    CountOldConfirmation,
    /// Sends the generation of its id before it has the seat.
    CountWithoutSeat,
    /// Keeps its seat although it stores another generation for its id.
    KeepSeat,
    /// The witness treats all boards with one id as the same node.
    WitnessIgnoresGeneration,
    /// The witness votes for each candidate that names a sponsor.
    WitnessFollowsAnySponsor,
    /// Appends an ordinary no-op in each term, until the log is full permanently.
    FillLogWithNoOps,
    /// Saves the next snapshot although a follower is still receiving the last one.
    AbandonSnapshot,
    /// Uses new commands before members with old firmware have been updated.
    AgreeEarly,
    /// Accepts authenticated messages that have arrived before.
    NoWindow,
    /// Uses one number for several sessions.
    KeepsNumber,
    /// Starts a session with a peer that has not repeated this node's number.
    NoEcho,
    /// Starts a session without a response, so that the peer does not start it.
    AdoptsSilently,
    /// Derives the key of a session from the number of one node only.
    KeyOfOneStart,
    /// Seals messages with an incarnation that is not durable.
    IncarnationNotDurable,
    /// Answers every hello, although the session works.
    HelloAlwaysAnswered,
    /// Accepts messages with a wrong tag.
    OpensUnsealed,
    /// A factory-provisioned board assigns client ids before it knows whether it is a spare.
    InheritSession,
    /// A command that is refused for lack of a free slot uses up its number.
    RefusalUsesNumber,
    /// Reports a command as rejected although an earlier attempt may have stored it.
    RejectStored,
    /// Asks the application whether it admits the empty entries of sessions.
    AdmitOwnEntries,
    /// Continues with a log that is too small for the longest command even after a purge.
    StayBusy,
    /// Keeps the output after a lapse if it is healthy again at the next heartbeat.
    StayAfterLapse,
    /// Never has a penalty, and hands over to the first of equal successors.
    ForgetLapses,
    /// Waits as long for a successor without a penalty as for one with a penalty.
    PauseForCleanNode,
    /// Hands over to the preferred node at once, however often that has failed.
    HandBackAtOnce,
    /// Drops the lease when it renews its term.
    EndLeaseInRenewal,
    /// Drops the lease with each entry that changes the members.
    EndLeaseInChange,
    /// Steps down while a store erases for longer than the election timeout.
    StepDownInErase,
    /// Recovers and votes although a node with a log has only sent responses that do not count.
    RecoverBesideLog,
    /// Tells each candidate that it has no seat, also one whose voters are outdated.
    HelpOutdatedCandidate,
    /// Renews its term or hands over at once while its lease depends on the witness. Causes split
    /// brain if the nodes have different election timeouts.
    SkipPromises,
    /// The witness votes for any candidate once the node that has its vote has resigned.
    WitnessIgnoresResignedLog,
    /// Announces its resignation while a lease may still run.
    ResignDuringLease,
    /// Sends no heartbeats to its first peer.
    SkipHeartbeats,
    /// Asks for votes three election timeouts late while its application is behind.
    CampaignLate,
    /// Acknowledges entries only in its responses to heartbeats.
    AcknowledgeLate,
    /// Waits five times as long before it hands over to a node with a penalty.
    LongBackoff,
    /// Never repeats its vote request as a candidate.
    RequestVotesOnce,
    /// Never repeats its pre-vote request.
    RequestPreVotesOnce,
    /// Repeats an unconfirmed round only in every fourth tick.
    RepeatRoundsLate,
    /// Gives way at each pre-vote request, so that a deaf node prevents all elections.
    AlwaysGiveWay,
    /// Never repeats a request to its leader.
    AskLeaderOnce,
}

impl Planted {
    /// The bugs that matter on nodes that keep their media, in a cluster that keeps its members.
    pub const OF_REPLICATION: [Self; 18] = [
        Self::VoteTwice,
        Self::RespondBeforeDurable,
        Self::VoteForOlderLog,
        Self::CommitByCounting,
        Self::AcknowledgeUnflushed,
        Self::CommitUnmatched,
        Self::SkipConsistencyCheck,
        Self::AlwaysTruncate,
        Self::ApplyAccepted,
        Self::NeverRetry,
        Self::InstallStale,
        Self::PurgeUncovered,
        Self::SkipRestore,
        Self::StaleLease,
        Self::KeepLease,
        Self::ForgetLease,
        Self::StreamGap,
        Self::ApplyTwice,
    ];

    /// The bugs that matter only if the medium of a node is replaced.
    pub const OF_RECOVERY: [Self; 8] = [
        Self::VoteWhileRecovering,
        Self::ForgetTerms,
        Self::FoundBesideLog,
        Self::CountForgottenVote,
        Self::ForgetRecovery,
        Self::RecoverByOldResponses,
        Self::ConfirmWhileRecovering,
        Self::RecoverWithDuplicateId,
    ];

    /// The bugs that matter only if the members change.
    pub const OF_MEMBERSHIP: [Self; 7] = [
        Self::SkipJoint,
        Self::CommitByNewVoters,
        Self::ElectByNewVoters,
        Self::ChangeTwice,
        Self::KeepTruncatedMembers,
        Self::AnnounceEarly,
        Self::EndChangeEarly,
    ];

    /// The bugs that matter only in clusters with a witness.
    pub const OF_WITNESS: [Self; 5] = [
        Self::CountWitnessWithoutVote,
        Self::CountWitnessAlone,
        Self::WitnessVotesForEqualTerm,
        Self::BlankWitnessVotes,
        Self::ForgetWitnessLease,
    ];

    /// The bugs that matter only on links with authentication.
    pub const OF_SEALS: [Self; 8] = [
        Self::NoWindow,
        Self::KeepsNumber,
        Self::NoEcho,
        Self::AdoptsSilently,
        Self::KeyOfOneStart,
        Self::IncarnationNotDurable,
        Self::HelloAlwaysAnswered,
        Self::OpensUnsealed,
    ];
}
