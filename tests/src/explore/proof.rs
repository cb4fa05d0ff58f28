//! Checks that the cores follow the rules that are proved in `tests/proof`.
//!
//! The rules are steps between states of a cluster. `ProofState` is such a state, next to that of
//! the cores. After each input of a core, it takes zero or more steps until both agree. If a
//! condition of a step does not hold, the core has broken that rule, and the error names both as in
//! the proof, for instance `vote: upToDate`.
//!
//! | proof | cores |
//! |---|---|
//! | `log` | the log on the disk, so a power cut is no step |
//! | `votedFor` | the vote on the disk |
//! | `candidate` | the log on the disk when the node's vote for itself is durable |
//! | `leaderLog` | the log of the leader, with the entries that are not durable |
//! | `acknowledged` | all that a node may acknowledge, as soon as it may |
//! | `committed` | the longest log that any node knew to be committed |
//! | `answer` | the log of a node when it sent its answer; the step follows when it arrives |
//!
//! The rules are those of `Recovery.lean`, and with a witness also those of `Raft.lean`. With two
//! voters, a leader commits entries of any term, and a recovering node may acknowledge entries, as
//! in `Pair.lean`.
//!
//! # What is not proved
//! The rules here allow more than the proofs where the cores do:
//! - A recovering node needs the answers of the voters in the log that it recovers, and while they
//!   change, the logs of the outgoing ones. In the proof, it needs those of all nodes.
//! - Nodes recover in a cluster with a witness. The witness answers for the node of the vote in its
//!   latest answer, unless another log is newer than that vote.
//! - A witness loses its vote. A leader may adopt it, but not if the lost vote was of a later term.
//! - A witness has a vote before the first term. In the proof, it joins a leader first.
//! - The voters change to or from two.
//!
//! # What is not checked
//! - A vote for a node that cannot win with it any more. It counts as no step.
//! - `vote: oneVote`. The test disk refuses a second vote in a term before.
//! - The recovery of learners. The proofs have no rule for it.
//! - Snapshots, reads and leases. The explorer has none.

mod election;
mod recovery;
mod replication;
mod witness;

use quoring_core::{NodeSet, Role};

use self::recovery::Recovery;
use super::IDS;
use super::history::{History, TERMS};
use super::logs::{LogId, Logs};
use super::play::Input;
use super::symmetry::{Renaming, rename_places};
use super::table::Facts;

/// What the rules need to know besides the states of the cores. The names are those of the proof.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Default)]
pub(super) struct ProofState {
    /// 0 if this term has ended on the disk of the node. The same holds for the next field.
    current_term: [u8; IDS],
    followed_term: [u8; IDS],
    candidate: [Candidate; IDS],
    /// The log of the leader of each term; empty if there was none.
    leader_log: [LogId; TERMS],
    /// For each present leader, the longest log that each node has acknowledged.
    acknowledged: [[LogId; IDS]; IDS],
    recovery: [Recovery; IDS],
    /// The last vote of the witness, which may have lost it: term and node.
    last_vote: (u8, u8),
}

/// A candidate, or the leader that it became.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Default)]
struct Candidate {
    /// Its term; 0 if the node is no candidate.
    term: u8,
    /// The nodes that voted for it, one bit for each. For a leader, only the witness matters.
    votes: u8,
    /// The log that its vote requests name; empty for a leader.
    log: LogId,
}

/// An input of a core, and its effect.
pub(super) struct Change<'a> {
    /// The node that got the input.
    pub(super) id: u8,
    pub(super) input: Input,
    /// The node before the input.
    pub(super) before: &'a Facts,
    /// All nodes after the input.
    pub(super) nodes: &'a [Facts],
    /// If the input is the answer to a recovery request: who sent it, and the state of that node.
    pub(super) answer: Option<(u8, &'a Facts)>,
    pub(super) witness: Option<u8>,
    /// The leaders and the committed entries before the input.
    pub(super) history: &'a History,
    pub(super) logs: &'a Logs,
}

/// A rule that a core has broken, and the condition that did not hold.
#[derive(Clone, Copy, Debug)]
struct Broken(&'static str, &'static str);

fn check(rule: &'static str, condition: &'static str, holds: bool) -> Result<(), Broken> {
    if holds { Ok(()) } else { Err(Broken(rule, condition)) }
}

impl Change<'_> {
    fn place(&self) -> usize {
        usize::from(self.id)
    }

    /// Returns the node after the input.
    fn after(&self) -> &Facts {
        &self.nodes[self.place()]
    }
}

impl ProofState {
    /// Returns the first state: all nodes have this log from the leader of term 1.
    pub(super) fn first(log: LogId, witness: Option<u8>) -> Self {
        let mut state = Self { current_term: [1; IDS], followed_term: [1; IDS], ..Self::default() };
        state.leader_log[1] = log;
        state.last_vote.1 = witness.unwrap_or_default();
        state
    }

    /// Takes the steps that correspond to an input of a core.
    ///
    /// # Errors
    /// The core has broken a rule.
    pub(super) fn follow(&mut self, change: &Change<'_>) -> Result<(), String> {
        let steps = if change.witness == Some(change.id) { self.witness_steps(change) } else { self.steps(change) };
        steps.map_err(|Broken(rule, condition)| {
            format!("node {} breaks the rule `{rule}: {condition}` of tests/proof", change.id)
        })
    }

    /// Takes the steps in an order in which a core may do several at once: a leader that commits a
    /// joint configuration then appends the final one.
    fn steps(&mut self, change: &Change<'_>) -> Result<(), Broken> {
        self.lose_log(change);
        self.answer(change);
        self.vote_while_recovering(change)?;
        self.vote(change)?;
        self.elect(change)?;
        self.append_entries(change)?;
        self.recover(change)?;
        self.acknowledge(change);
        self.commit(change)?;
        self.append(change)?;
        self.forget(change);
        Ok(())
    }

    /// Forgets what no rule needs any more, so that fewer states differ.
    fn forget(&mut self, change: &Change<'_>) {
        let (place, node) = (change.place(), change.after());
        if node.role != Role::Leader {
            self.acknowledged[place] = [0; IDS];
        }
        let is_candidate = matches!(node.role, Role::Candidate | Role::Leader);
        if !is_candidate || u32::from(self.candidate[place].term) != node.term.0 {
            self.candidate[place] = Candidate::default();
        }
        for term in [&mut self.current_term[place], &mut self.followed_term[place]] {
            if u32::from(*term) < node.durable_term.0 {
                *term = 0;
            }
        }
    }

    /// Returns the state after all nodes were renamed.
    pub(super) fn renamed(&self, renaming: &Renaming) -> Self {
        let candidate = self.candidate.map(|node| Candidate { votes: rename_set(renaming, node.votes), ..node });
        Self {
            current_term: rename_places(renaming, self.current_term),
            followed_term: rename_places(renaming, self.followed_term),
            candidate: rename_places(renaming, candidate),
            leader_log: self.leader_log,
            acknowledged: rename_places(renaming, self.acknowledged.map(|logs| rename_places(renaming, logs))),
            recovery: rename_places(renaming, self.recovery.map(|node| node.renamed(renaming))),
            last_vote: (self.last_vote.0, renaming[usize::from(self.last_vote.1)]),
        }
    }
}

fn rename_set(renaming: &Renaming, bits: u8) -> u8 {
    (0..IDS as u8).filter(|id| bits & bit(*id) != 0).map(|id| bit(renaming[usize::from(id)])).sum()
}

/// Returns the set in which bit `n` stands for node `n`.
fn set(bits: u8) -> NodeSet {
    NodeSet::from_bits(bits.into())
}

fn bit(id: u8) -> u8 {
    1 << id
}
