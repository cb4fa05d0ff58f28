//! Counts of the faults that took effect, and of what clients and operators did. A fault that
//! changed nothing does not count.

named_enum! {
    /// A kind of fault.
    #[derive(Clone, Copy, PartialEq, Eq, Debug)]
    #[repr(usize)]
    #[non_exhaustive]
    pub enum Fault {
        /// A message was lost.
        Dropped = "dropped",
        /// A message was lost because it was too long for its link.
        TooLong = "too_long",
        /// A message was delivered twice.
        Duplicated = "duplicated",
        /// A message was overtaken by a later message of its link.
        Reordered = "reordered",
        /// A message was delayed for seconds.
        LongDelays = "long_delays",
        /// A message was damaged.
        Corrupted = "corrupted",
        /// Noise or a message of another cluster was delivered.
        Foreign = "foreign",
        /// An attacker sent a recorded message again, as it was or changed.
        Attacks = "attacks",
        /// A call to send or receive a message failed.
        LinkErrors = "link_errors",
        /// A partition or a one-way link stopped at least one message.
        Partitions = "partitions",
        /// A partition or a one-way link stopped a message.
        PartitionDrops = "partition_drops",
        /// A running node lost power.
        Crashes = "crashes",
        /// All nodes lost power at once.
        PowerLosses = "power_losses",
        /// A power loss interrupted a write.
        TornWrites = "torn_writes",
        /// A power loss prevented a whole write.
        LostWrites = "lost_writes",
        /// An operation had to wait for a store that hung.
        StoreStalls = "store_stalls",
        /// An operation ran on a store that was at least ten times slower than normal.
        StoreSlowdowns = "store_slowdowns",
        /// The store failed, and the node stopped until it was started again.
        StoreFailures = "store_failures",
        /// An operation of a chip failed, or hung until its power was cut.
        FlashFailures = "flash_failures",
        /// Bits flipped on a chip. Its node refused to start, or used its older snapshot.
        BitRot = "bit_rot",
        /// A board was replaced by a blank one with the same id.
        ReplacedBoards = "replaced_boards",
        /// A board was replaced again before its node had recovered.
        ReplacedAgain = "replaced_again",
        /// A node restarted without its log, which was in RAM.
        RamLogsLost = "ram_logs_lost",
        /// A medium was rolled back to an earlier state, and its node noticed it.
        MediaRolledBack = "media_rolled_back",
        /// A node refused to start because its log names other voters than its configuration.
        WrongVoters = "wrong_voters",
        /// A second board with the id of a node was told to stop, and did.
        DuplicateIds = "duplicate_ids",
        /// A node started with an empty log long after the others.
        LateStarts = "late_starts",
        /// A follower installed a snapshot from its leader.
        SnapshotsInstalled = "snapshots_installed",
        /// A snapshot transfer was interrupted, and continued or began again.
        SnapshotsInterrupted = "snapshots_interrupted",
        /// An application gave up saving a snapshot.
        SavesAborted = "saves_aborted",
        /// An application gave up restoring a snapshot.
        RestoresAborted = "restores_aborted",
        /// A node read a clock that had stopped.
        ClockStops = "clock_stops",
        /// A clock changed its rate.
        ClockRateChanges = "clock_rate_changes",
        /// A node with ready tasks was paused.
        Pauses = "pauses",
        /// A ready task was delayed while others ran.
        TaskDelays = "task_delays",
        /// An application took a long time for an entry.
        SlowApply = "slow_apply",
        /// A node restarted with newer firmware.
        FirmwareUpdates = "firmware_updates",
        /// A node that became a member again stopped, because its firmware was too old.
        OldFirmware = "old_firmware",
        /// A client canceled a request that waited for its response.
        Cancelled = "cancelled",
        /// A board that had been replaced was put back with its old flash.
        OldBoards = "old_boards",
        /// A witness that had been replaced was put back with its old flash.
        OldWitnesses = "old_witnesses",
        /// A command made a node reset.
        FaultingCommands = "faulting_commands",
        /// A node in a reset loop started, and will soon be reset.
        LoopResets = "loop_resets",
        /// A message waited for a slow link, or was lost in its queue.
        SlowFrames = "slow_frames",
        /// A node's control loop temporarily reported it as unhealthy.
        UnfitNodes = "unfit_nodes",
        /// A command expired before a leader had accepted it.
        ExpiredCommands = "expired_commands",
        /// A client withdrew a command.
        WithdrawnCommands = "withdrawn_commands",
        /// A leader refused a command that was bound to an earlier term.
        EndedTerms = "ended_terms",
        /// A board was replaced by one that was prepared in the factory.
        PreparedSpares = "prepared_spares",
        /// A page of a log wore out.
        WornPages = "worn_pages",
        /// A node started with a longer election timeout than the default.
        LongerTimeouts = "longer_timeouts",
        /// A node of a minority stayed off for seconds, between two fault storms.
        DeadNodes = "dead_nodes",
        /// All logs but one were lost, and the cluster was rescued from that one.
        Rescues = "rescues",
        /// A marginal board flickered, overheated, reset under load, or lost its link.
        Defects = "defects",
        /// A minority had a fault between two fault storms.
        MinorityFaults = "minority_faults",
    }
    pub const ALL: [Self; 55];
}

named_enum! {
    /// Something that clients, operators or nodes did. It is not a fault; the counts show that the
    /// run has tested it.
    #[derive(Clone, Copy, PartialEq, Eq, Debug)]
    #[repr(usize)]
    pub enum Action {
        /// A client opened a stream on the leader.
        StreamsAtLeader = "streams_at_leader",
        /// A client opened a stream on another node.
        StreamsAtFollower = "streams_at_follower",
        /// A node closed a stream that its client still used.
        StreamsClosed = "streams_closed",
        /// A client sent an item of a stream on the leader.
        ItemsAtLeader = "items_at_leader",
        /// A client sent an item of a stream through another node.
        ItemsForwarded = "items_forwarded",
        /// A client opened a session.
        SessionsOpened = "sessions_opened",
        /// A client was told that its session had expired.
        SessionsExpired = "sessions_expired",
        /// A session command was repeated under another leader, and answered.
        SessionRetries = "session_retries",
        /// An answered session command was repeated, and the response was the same.
        SessionRepeats = "session_repeats",
        /// A client read on the leader.
        ReadsAtLeader = "reads_at_leader",
        /// A client read on another node.
        ReadsAtFollower = "reads_at_follower",
        /// A client read on a leader with a lease, without a quorum round trip.
        LeaseReads = "lease_reads",
        /// Another leader committed an entry after the last one had failed, in the promised time.
        Failovers = "failovers",
        /// A leader transferred its leadership.
        Transfers = "transfers",
        /// A membership change that the operator requested was completed.
        MemberChanges = "member_changes",
        /// A node rejected a forbidden command.
        Rejected = "rejected",
        /// A node recorded a new incarnation.
        Incarnations = "incarnations",
        /// All members had new firmware, and an application applied a command that only this
        /// firmware knows.
        NewCommands = "new_commands",
        /// The application's timer was due.
        Timers = "timers",
        /// An application applied commands while it saved a snapshot.
        DetachedSaves = "detached_saves",
    }
    pub const ALL: [Self; 20];
}

named_enum! {
    /// A known limit that classifies a failure of the liveness rule. Such a failure is counted, and
    /// does not fail the run.
    #[derive(Clone, Copy, PartialEq, Eq, Debug)]
    #[repr(usize)]
    #[non_exhaustive]
    pub enum KnownLimit {
        /// The healthy majority needs the witness, which has voted for a faulty node. Only that
        /// node is known to have all committed entries.
        WitnessVote = "witness_vote",
        /// An application was saving a snapshot or applying a backlog, or had aborted a save that
        /// its log needed.
        BusyApplication = "busy_application",
        /// The store of the leader is slow, or stalls. The leader stays while it makes progress,
        /// and for `Config::LONGEST_ERASE` a stall may be an erase.
        SlowLeader = "slow_leader",
        /// The leader loses many messages, but not enough for a timeout. It cannot tell that from
        /// noise on all links, where another leader would do no better.
        LossyLeader = "lossy_leader",
        /// An unhealthy leader has failed early in several consecutive terms, and the healthy
        /// nodes have recently lost the output, too. It pauses, assuming a common-cause fault.
        RepeatedLapses = "repeated_lapses",
        /// The leader's log has filled up, because it keeps the entries for a slow follower that
        /// catches up from a snapshot. Otherwise that follower would keep starting over.
        SlowFollower = "slow_follower",
        /// A faulty node has spoiled an election, which no node can foresee. It has granted its
        /// pre-vote but not its vote, or has won and then lost messages or power, or stalled.
        SecondFailure = "second_failure",
    }
    pub const ALL: [Self; 7];
}

/// The load during the faults of a run, and for how long its liveness was checked. A wait that ends
/// in a failure of the liveness rule does not count as checked.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
#[non_exhaustive]
pub struct LivenessCounts {
    /// The commands of the workload that were completed during fault storms. In a run that has
    /// only one kind of fault, all the time until the last fault counts.
    pub commands_in_storms: u64,
    /// Those that were completed between two storms, when at most a minority was faulty.
    pub commands_between_storms: u64,
    /// The virtual time in microseconds in which a healthy majority had to answer its clients.
    pub commands_checked_micros: u64,
    /// The virtual time in microseconds in which output gaps had a bound.
    pub output_checked_micros: u64,
    /// The virtual time in microseconds of a run with a lease; otherwise 0.
    pub lease_micros: u64,
}

/// The count of each kind of fault and action.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Counts {
    pub(crate) faults: [u64; Fault::ALL.len()],
    pub(crate) actions: [u64; Action::ALL.len()],
    pub(crate) limits: [u64; KnownLimit::ALL.len()],
    pub(crate) liveness: LivenessCounts,
}

impl Default for Counts {
    fn default() -> Self {
        Self {
            faults: [0; Fault::ALL.len()],
            actions: [0; Action::ALL.len()],
            limits: [0; KnownLimit::ALL.len()],
            liveness: LivenessCounts::default(),
        }
    }
}

impl Counts {
    /// Returns how often a fault took effect.
    pub const fn fault(&self, fault: Fault) -> u64 {
        self.faults[fault as usize]
    }

    /// Returns how often an action happened.
    pub const fn action(&self, action: Action) -> u64 {
        self.actions[action as usize]
    }

    /// Returns how many failures of the liveness rule a known limit has classified.
    pub const fn known_limit(&self, limit: KnownLimit) -> u64 {
        self.limits[limit as usize]
    }

    /// Returns the load during the faults, and for how long liveness was checked.
    pub const fn liveness(&self) -> LivenessCounts {
        self.liveness
    }

    /// Returns the number of all faults. A partition counts once, however many messages it stopped.
    pub fn total(&self) -> u64 {
        self.faults.iter().sum::<u64>() - self.fault(Fault::PartitionDrops)
    }
}
