//! An abstract model of the rules for elections, replication, recovery, membership changes and a
//! witness. It has no time, and a step is atomic, so a search can try all schedules of a small
//! cluster. Each [`Rule`] can be left out, to see what it is for.
//!
//! ```text
//!   explore: all schedules     --+
//!   Walks: random, with delays --+--> steps --> System: Replicas, safety checks
//!   a list of steps            --+
//! ```
//!
//! Try a change of these rules here first, before it goes into `core`.

mod recovery;
mod replica;
mod schedules;
mod step;
mod system;

pub use replica::Ids;
pub use schedules::{Budget, Walks, explore};
pub use step::{Setup, Step};

/// A rule that a model can leave out. The comment is the rule.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub enum Rule {
    /// A recovering node grants no vote before all voters have responded.
    NoVote,
    /// A recovering node acknowledges no entry.
    NoAcknowledgement,
    /// A node has recovered only after all other voters have responded.
    AllResponses,
    /// A node has recovered only when its log is as new as the newest one of the responses.
    CatchUp,
    /// A recovering node enters the highest term of the responses and does not vote in it.
    SpentVote,
    /// Responses to a request from before a restart do not count.
    Nonce,
    /// A restart does not end the recovery.
    DurableMark,
    /// Nodes do not recover while a quorum is recovering, except in a new cluster.
    NoQuorumLost,
    /// A cluster is new only if all configured nodes have responded that they have no entry.
    NewCluster,

    /// Voters change through a joint configuration, which has the old and the new ones.
    JointConfiguration,
    /// In a joint configuration, a majority of the old voters must elect a leader, too.
    ElectByBoth,
    /// In a joint configuration, a majority of the old voters must have an entry, too.
    CommitByBoth,
    /// In a joint configuration, a majority of the old voters must confirm a read, too.
    ReadByBoth,
    /// A configuration is appended only after the one before it was committed.
    OneChange,
    /// If a configuration is truncated, the one before it is in force again.
    Rollback,
    /// A node that is only among the new voters campaigns after the joint configuration is
    /// committed on it.
    NewVotersWait,
    /// A leader that is leaving hands over to a new voter, which appends the final configuration.
    HandOver,
    /// A recovering node needs responses of all voters of the newest configuration in its log.
    NewestInLog,
    /// Before it votes, a recovering node needs responses of all voters of the newest configuration
    /// in the responses.
    NewestInResponses,
    /// A leader tells a node that it is no voter only after a quorum has confirmed the leader.
    ConfirmedLeader,
    /// A leader tells a node that it is no voter only if that configuration is committed.
    CommittedConfiguration,
    /// A node that is no voter has recovered only when its log reaches the leader's commit index.
    LearnerCatchUp,
    /// That entry must also be committed on the node.
    LearnerCommitted,

    /// The witness counts only in terms in which it voted for the leader.
    WitnessVoted,
    /// The witness votes for another node than last time only if the last entry of that node has a
    /// higher term than the last vote.
    WitnessVote,
    /// A witness with a blank medium does not vote.
    BlankWitness,
    /// A leader makes a blank witness vote for it only after all other voters have confirmed the
    /// leader.
    ConfirmedAdoption,
    /// A recovering node needs the response of the witness.
    WitnessResponse,
    /// The node that the witness voted for last must have responded, too.
    VotedForResponse,
    /// If that node is recovering, the witness counts as recovering, too.
    WitnessLost,
}
