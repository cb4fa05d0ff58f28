//! Checks that cores without generations follow the rules that are proved in `tests/proof`.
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
//! - The voters change to or from two.
//!
//! # What is not checked
//! - A vote for a node that cannot win with it any more. It counts as no step.
//! - `vote: oneVote`. The test disk refuses a second vote in a term before.
//! - All steps after a replaced board has returned. That needs generations: see `generations.rs`.
//! - The recovery of learners. The proofs have no rule for it.
//! - Snapshots, reads and leases. The explorer has none.

use quoring_core::{Members, NodeSet, Role};

use super::history::{History, LogId, Logs, TERMS};
use super::symmetry::Renaming;
use super::table::Facts;
use super::{IDS, Input};
use crate::{Id, ids, node};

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
    last_vote: (u8, Id),
    /// Whether a replaced board has returned. `Recovery.lean` assumes that none does.
    has_old_board: bool,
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

/// The answers that a recovering node has.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Default)]
struct Recovery {
    /// The nodes that have answered the first request, one bit for each.
    first: u8,
    /// The nodes that have answered the second request, and are not recovering themselves.
    second: u8,
    /// The last entries in their answers: term and index.
    last_entries: [(u8, u8); IDS],
    /// The vote in the witness's answer: term and node.
    witness_vote: (u8, Id),
    /// The latest term in which the node has voted or got an answer. It enters this term when it
    /// has recovered, and the term is on its disk. In the proof, it does so at once, but entries of
    /// earlier terms may still be on their way to the disk.
    term: u8,
}

/// An input of a core, and its effect.
pub(super) struct Change<'a> {
    /// The node that got the input, also as an index.
    pub(super) id: Id,
    pub(super) place: usize,
    pub(super) input: Input,
    pub(super) before: &'a Facts,
    pub(super) after: &'a Facts,
    /// All nodes after the input.
    pub(super) nodes: &'a [Facts],
    /// If the input is the answer to a recovery request: who sent it, and the state of that node.
    pub(super) answer: Option<(Id, &'a Facts)>,
    pub(super) witness: Option<Id>,
    /// The leaders and the committed entries before the input.
    pub(super) history: History,
    pub(super) logs: &'a Logs,
}

impl Change<'_> {
    pub(super) fn check(&self, rule: &str, condition: &str, holds: bool) {
        assert!(holds, "node {} breaks the rule `{rule}: {condition}` of tests/proof", self.id);
    }

    /// Checks `append` for each entry that this leader has after the log `known`.
    pub(super) fn check_append(&self, known: LogId) {
        let Self { after: node, logs, .. } = *self;
        let term = node.term.0 as u8;
        self.check("append", "keepsLog", logs.has_prefix(node.log, known));
        let appended = logs.prefixes(node.log).take_while(|&log| log != known);
        for (longer, shorter) in appended.zip(logs.prefixes(node.log).skip(1)) {
            self.check("append", "ownTerm", logs[longer].last.0 == term);
            // `MayFollow`: old voters, joint configuration, new voters.
            let (old, new) = (logs[shorter].members, logs[longer].members);
            let may_follow =
                if old.is_joint() { new == Members::voters(old.voters) } else { new.outgoing == old.voters };
            let is_committed =
                logs[node.committed].last.0 == term && logs.has_prefix(node.committed, logs[shorter].up_to_members);
            self.check("append", "oneChange", old == new || is_committed && may_follow);
        }
    }

    pub(super) fn is_elected(&self) -> bool {
        self.after.role == Role::Leader && (self.before.role, self.before.term) != (Role::Leader, self.after.term)
    }

    /// Whether the node is replaced, finds that it has lost entries, or restarts before it has
    /// recovered.
    fn loses_log(&self) -> bool {
        let (was_recovering, is_recovering) = (self.before.is_recovering, self.after.is_recovering);
        matches!(self.input, Input::Replace(_))
            || if was_recovering { self.input == Input::Crash } else { is_recovering }
    }

    /// Returns the node that leads this term now.
    pub(super) fn leader(&self, term: u8) -> Option<usize> {
        self.nodes.iter().position(|node| node.role == Role::Leader && node.term.0 == u32::from(term))
    }

    /// Returns the other voter if this node is one of two, and they have always been the same.
    fn partner(&self) -> Option<Id> {
        let (voters, have_changed) =
            (self.logs[0].members.voters, self.logs[self.history.committed].up_to_members != 0);
        let is_pair = voters.len() == 2 && voters.contains(node(self.id)) && !have_changed;
        ids(voters).find(|&id| is_pair && id != self.id)
    }
}

impl ProofState {
    /// Returns the first state: all nodes have this log from the leader of term 1.
    pub(super) fn first(log: LogId, witness: Option<Id>) -> Self {
        let (leader_log, last_vote) =
            (std::array::from_fn(|term| if term == 1 { log } else { 0 }), (0, witness.unwrap_or(0)));
        Self { current_term: [1; IDS], followed_term: [1; IDS], leader_log, last_vote, ..Self::default() }
    }

    /// Takes the steps that correspond to an input, in an order in which a core may do several at
    /// once: a leader that commits a joint configuration then appends the final one.
    pub(super) fn follow(&mut self, change: &Change<'_>) {
        let place = change.place;
        if self.has_old_board {
            return;
        }
        if change.witness == Some(change.id) {
            return self.witness_vote(change);
        }
        if change.loses_log() {
            // `loseLog`.
            (self.current_term[place], self.followed_term[place]) = (change.after.durable_term.0 as u8, 0);
            (self.candidate[place], self.recovery[place]) = Default::default();
        }
        self.answer(change);
        self.vote_while_recovering(change);
        self.vote(change);
        self.elect(change);
        self.append_entries(change);
        self.recover(change);
        self.acknowledge(change);
        self.commit(change);
        self.append(change);
        self.forget(change);
    }

    /// A replaced board returns. From here on, only the safety properties are checked.
    pub(super) fn put_back(&mut self) {
        *self = Self { has_old_board: true, ..Self::default() };
    }

    /// `answerFirst` and `answerSecond`: the node gets an answer to its request.
    fn answer(&mut self, change: &Change<'_>) {
        let Change { place, before, after, .. } = *change;
        let Some((from, sender)) = change.answer.filter(|_| before.is_recovering) else { return };
        let recovery = &mut self.recovery[place];
        let is_new = (if before.asks_again { recovery.second } else { recovery.first }) & bit(from) == 0;
        // The last answer to a request ends it.
        let is_last = after.asks_again != before.asks_again || !after.is_recovering;
        let counts = is_new && (is_last || after.answered.contains(node(from)));
        let is_second = before.asks_again && !sender.is_recovering;
        // The witness may answer again after it has voted again. Its latest vote counts.
        if is_second && change.witness == Some(from) && (counts || !is_new) {
            recovery.witness_vote = (sender.term.0 as u8, sender.vote.unwrap_or(0));
        }
        if counts {
            recovery.term = recovery.term.max(sender.durable_term.0 as u8);
            if !before.asks_again {
                recovery.first |= bit(from);
                self.acknowledged[usize::from(from)][place] = 0;
            } else if is_second {
                recovery.second |= bit(from);
                recovery.last_entries[usize::from(from)] = change.logs[sender.durable_log].last;
            }
        }
    }

    /// `voteWhileRecovering`: the node has decided to vote. The step is taken before the vote is
    /// durable, because further answers may arrive until then.
    fn vote_while_recovering(&mut self, change: &Change<'_>) {
        let Change { id, place, before, after, .. } = *change;
        let (term, is_new) = (after.term.0 as u8, (before.term, before.new_vote) != (after.term, after.new_vote));
        let Some(who) = after.new_vote.filter(|&who| before.is_recovering && is_new && who != id) else { return };
        let Some(log) = self.request(who, term) else { return };
        self.caught_up("voteWhileRecovering", change, log);
        change.check("voteWhileRecovering", "newTerm", self.current_term[place].max(self.recovery[place].term) < term);
        self.recovery[place].term = term;
        self.add_vote(who, id);
    }

    /// `campaign` and `vote`: a new vote is durable.
    fn vote(&mut self, change: &Change<'_>) {
        let Change { id, place, before, after, logs, .. } = *change;
        let (term, current_term) = (after.durable_term.0 as u8, self.current_term[place]);
        let is_new = (after.durable_term, after.vote) != (before.durable_term, before.vote);
        let Some(who) = after.vote.filter(|_| is_new) else { return };
        let is_candidate = matches!(after.role, Role::Candidate | Role::Leader) && after.term == after.durable_term;
        let has_voted = self.candidate[usize::from(who)].votes & bit(id) != 0;
        // A node that lost its log may have voted before in this term. It votes for itself so that
        // it does not vote for another one, which is no campaign.
        if who == id && (is_candidate || !before.is_recovering && current_term < term) {
            change.check("campaign", "hasRecovered", !before.is_recovering);
            change.check("campaign", "newTerm", current_term < term);
            self.current_term[place] = term;
            self.candidate[place] = Candidate { term, votes: bit(id), log: after.durable_log };
        } else if let Some(log) = self.request(who, term).filter(|_| who != id && !has_voted) {
            change.check("vote", "noLeader", self.followed_term[place].max(self.recovery[place].term) < term);
            change.check("vote", "noOldTerm", current_term <= term);
            change.check("vote", "upToDate", logs[after.durable_log].last <= logs[log].last);
            self.current_term[place] = term;
            self.add_vote(who, id);
        }
    }

    /// Returns the log of a candidate that can win this term.
    fn request(&self, who: Id, term: u8) -> Option<LogId> {
        let candidate = &self.candidate[usize::from(who)];
        (candidate.term == term && self.leader_log[usize::from(term)] == 0).then_some(candidate.log)
    }

    fn add_vote(&mut self, who: Id, voter: Id) {
        let term = self.candidate[usize::from(who)].term;
        // The voter may have forgotten another vote in this term.
        self.candidate.iter_mut().filter(|other| other.term == term).for_each(|other| other.votes &= !bit(voter));
        self.candidate[usize::from(who)].votes |= bit(voter);
    }

    /// `witnessVote`, `witnessFollowsSponsor` and `witnessJoins`: the witness has a new vote.
    fn witness_vote(&mut self, change: &Change<'_>) {
        let Change { before, after, .. } = *change;
        let Some(who) = after.vote.filter(|_| (before.term, before.vote) != (after.term, after.vote)) else { return };
        let (term, (last_term, last_node)) = (after.term.0 as u8, self.last_vote);
        // After it has lost its vote, the witness may vote for the same node once more.
        let is_later = last_term < term || self.last_vote == (term, who);
        let is_leader = change.history.leaders[usize::from(term)] == who + 1;
        let candidate = &mut self.candidate[usize::from(who)];
        if before.vote.is_none() || is_leader {
            change.check("witnessJoins", "isLeader", is_leader);
            change.check("witnessJoins", "laterTerm", is_later);
        } else if candidate.term == term {
            change.check("witnessVote", "laterTerm", is_later);
            let is_newer = last_term < change.logs[candidate.log].last.0;
            let has_sponsor = candidate.votes & bit(last_node) != 0;
            change.check("witnessVote", "upToDate", last_node == who || is_newer || has_sponsor);
        }
        candidate.votes |= if candidate.term == term { bit(change.id) } else { 0 };
        self.last_vote = (term, who);
    }

    /// `elect`: the node leads a new term.
    fn elect(&mut self, change: &Change<'_>) {
        if change.is_elected() {
            let (place, term) = (change.place, change.after.term.0 as u8);
            let Candidate { term: asked, votes, log } = self.candidate[place];
            change.check("elect", "isFirst", self.leader_log[usize::from(term)] == 0);
            change.check("elect", "isCandidate", asked == term);
            change.check("elect", "votes", change.logs[log].members.is_quorum(set(votes)));
            (self.leader_log[usize::from(term)], self.acknowledged[place]) = (log, [0; IDS]);
            self.candidate[place] = Candidate { term, votes: votes & change.witness.map_or(0, bit), log: 0 };
        }
    }

    /// `appendEntries`: the disk has other entries, or the node follows the leader of a new term.
    fn append_entries(&mut self, change: &Change<'_>) {
        let Change { place, before, after, logs, .. } = *change;
        let (term, old, new) = (after.durable_term.0 as u8, before.durable_log, after.durable_log);
        if change.loses_log() || old == new && !(after.has_leader && self.followed_term[place] < term) {
            return;
        }
        let leader_log = self.leader_log[usize::from(term)];
        change.check("appendEntries", "hasLeader", leader_log != 0);
        change.check("appendEntries", "noOldTerm", self.current_term[place] <= term);
        if old != new {
            // One of two voters takes no entries of an earlier leader before it has an answer.
            let has_later_leader = self.leader_log[usize::from(term) + 1..].iter().any(|log| *log != 0);
            let waits = after.is_recovering && self.partner_answered(change) == Some(false);
            change.check("appendEntries", "notDelayed", !(has_later_leader && waits));
            change.check("appendEntries", "fromLeader", logs.has_prefix(leader_log, new));
            change.check("appendEntries", "keepsMatching", logs.has_prefix(new, logs.common(old, leader_log)));
        }
        (self.current_term[place], self.followed_term[place]) = (term, term);
    }

    /// For one of two voters: whether it has the answer of the other.
    fn partner_answered(&self, change: &Change<'_>) -> Option<bool> {
        change.partner().map(|partner| self.recovery[change.place].second & bit(partner) != 0)
    }

    /// `recover`: the node has recovered.
    fn recover(&mut self, change: &Change<'_>) {
        let Change { place, before, after, .. } = *change;
        if before.is_recovering && !after.is_recovering {
            // A learner has recovered when the leader has told it so.
            if change.logs[after.durable_log].members.electorate().contains(node(change.id)) {
                self.caught_up("recover", change, after.durable_log);
            }
            let term = self.current_term[place].max(self.recovery[place].term);
            self.recovery[place] = Recovery { term, ..Recovery::default() };
        }
        let term = self.recovery[place].term;
        if !after.is_recovering && term > 0 && u32::from(term) <= after.durable_term.0 {
            (self.current_term[place], self.followed_term[place], self.recovery[place]) =
                (term, term, Recovery::default());
        }
    }

    /// `CaughtUp`: the log has all that the node may have acknowledged.
    fn caught_up(&self, rule: &str, change: &Change<'_>, log: LogId) {
        let (recovery, members, last) = (&self.recovery[change.place], change.logs[log].members, change.logs[log].last);
        let voters = members.electorate();
        change.check(rule, "allAnswered", voters.difference(set(recovery.first | bit(change.id))).is_empty());
        // The witness answers for the node that it voted for, until another log is newer.
        let (term, voted_for) = recovery.witness_vote;
        let silent = change.witness.filter(|_| recovery.second & bit(voted_for) == 0 && last.0 <= term);
        let answered = set(recovery.second & !silent.map_or(0, bit));
        change.check(rule, "quorumsAnswered", !members.is_quorum(voters.difference(answered)));
        // New voters cannot commit an entry without the outgoing ones.
        let decisive = if members.is_joint() { members.outgoing } else { members.voters };
        change.check(rule, "upToDate", ids(decisive).all(|id| recovery.last_entries[usize::from(id)] <= last));
    }

    /// `acknowledge`: the node acknowledges all that it may.
    fn acknowledge(&mut self, change: &Change<'_>) {
        let Change { place, after, logs, .. } = *change;
        let term = self.current_term[place];
        let follows = self.followed_term[place] == term && self.recovery[place].term <= term;
        let may_acknowledge = follows && (!after.is_recovering || self.partner_answered(change) == Some(true));
        if let Some(leader) = change.leader(term).filter(|_| may_acknowledge) {
            let matching = logs.common(after.durable_log, self.leader_log[usize::from(term)]);
            let acknowledged = &mut self.acknowledged[leader][place];
            *acknowledged = std::cmp::max_by_key(matching, *acknowledged, |&log| logs[log].last.1);
        }
    }

    /// `commit`: a node is the first one that knows that an entry is committed.
    fn commit(&self, change: &Change<'_>) {
        let (committed, term, logs) = (change.after.committed, change.after.term.0 as u8, change.logs);
        if committed == change.before.committed || logs.has_prefix(change.history.committed, committed) {
            return;
        }
        let leader_log = self.leader_log[usize::from(term)];
        let members = logs[leader_log].members;
        change.check("commit", "inLog", logs.has_prefix(leader_log, committed));
        change.check("commit", "ownTerm", members.electorate().len() <= 2 || logs[committed].last.0 == term);
        let holders = change.leader(term).map_or(0, |leader| {
            let has = |id: &usize| logs.has_prefix(self.acknowledged[leader][*id], committed);
            // `witnessAcknowledges`: a witness that voted for the leader acknowledges what it does.
            let witness = self.candidate[leader].votes & change.witness.filter(|_| has(&leader)).map_or(0, bit);
            (0..IDS).filter(has).fold(witness, |nodes, id| nodes | 1 << id)
        });
        change.check("commit", "acknowledgements", members.is_quorum(set(holders)));
    }

    /// `append`: the leader has new entries.
    fn append(&mut self, change: &Change<'_>) {
        let node = change.after;
        if node.role == Role::Leader {
            let known = std::mem::replace(&mut self.leader_log[node.term.0 as usize], node.log);
            change.check_append(known);
        }
    }

    /// Forgets what no rule needs any more, so that fewer states differ.
    fn forget(&mut self, change: &Change<'_>) {
        let (place, node) = (change.place, change.after);
        if node.role != Role::Leader {
            self.acknowledged[place] = [0; IDS];
        }
        if !matches!(node.role, Role::Candidate | Role::Leader) || u32::from(self.candidate[place].term) != node.term.0
        {
            self.candidate[place] = Candidate::default();
        }
        for term in [&mut self.current_term[place], &mut self.followed_term[place]] {
            *term = if u32::from(*term) < node.durable_term.0 { 0 } else { *term };
        }
    }

    pub(super) fn renamed(&self, new: Renaming) -> Self {
        if self.has_old_board {
            return *self;
        }
        let (bits, vote) = (|bits| new.set(set(bits)).bits() as u8, |(term, id)| (term, new.id(id)));
        let recovery = |old: Recovery| {
            let (last_entries, witness_vote) = (new.places(old.last_entries), vote(old.witness_vote));
            Recovery { first: bits(old.first), second: bits(old.second), last_entries, witness_vote, ..old }
        };
        Self {
            current_term: new.places(self.current_term),
            followed_term: new.places(self.followed_term),
            candidate: new.places(self.candidate.map(|old| Candidate { votes: bits(old.votes), ..old })),
            leader_log: self.leader_log,
            acknowledged: new.places(self.acknowledged.map(|logs| new.places(logs))),
            recovery: new.places(self.recovery.map(recovery)),
            last_vote: vote(self.last_vote),
            has_old_board: false,
        }
    }
}

/// Returns the set in which bit `n` stands for node `n`.
fn set(bits: u8) -> NodeSet {
    NodeSet::from_bits(bits.into())
}

fn bit(id: Id) -> u8 {
    1 << id
}
