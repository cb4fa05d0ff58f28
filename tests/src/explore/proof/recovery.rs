//! The rules for nodes that lose their logs.

use quoring_core::NodeSet;

use super::{Broken, Candidate, Change, ProofState, bit, check, rename_set, set};
use crate::explore::IDS;
use crate::explore::logs::LogId;
use crate::explore::play::Input;
use crate::explore::symmetry::{Renaming, rename_places};
use crate::short::node;

/// The answers that a recovering node has.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Default)]
pub(super) struct Recovery {
    /// The nodes that have answered the first request, one bit for each.
    first: u8,
    /// The nodes that have answered the second request, and are not recovering themselves.
    second: u8,
    /// The last entries in their answers: term and index.
    last_entries: [(u8, u8); IDS],
    /// The vote in the witness's answer: term and node.
    witness_vote: (u8, u8),
    /// The latest term in which the node has voted or got an answer. It enters this term when it
    /// has recovered, and the term is on its disk. In the proof, it does so at once, but entries of
    /// earlier terms may still be on their way to the disk.
    pub(super) term: u8,
}

impl Recovery {
    /// Returns the answers after all nodes were renamed.
    pub(super) fn renamed(&self, renaming: &Renaming) -> Self {
        let (term, node) = self.witness_vote;
        Self {
            first: rename_set(renaming, self.first),
            second: rename_set(renaming, self.second),
            last_entries: rename_places(renaming, self.last_entries),
            witness_vote: (term, renaming[usize::from(node)]),
            term: self.term,
        }
    }
}

impl Change<'_> {
    /// Returns whether the node is replaced, finds that it has lost entries, or restarts before it
    /// has recovered.
    pub(super) fn loses_log(&self) -> bool {
        let (was_recovering, is_recovering) = (self.before.is_recovering, self.after().is_recovering);
        match self.input {
            Input::Replace => true,
            Input::Crash => was_recovering || is_recovering,
            _ => is_recovering && !was_recovering,
        }
    }
}

impl ProofState {
    /// `loseLog`.
    pub(super) fn lose_log(&mut self, change: &Change<'_>) {
        if change.loses_log() {
            let place = change.place();
            self.current_term[place] = change.after().durable_term.0 as u8;
            self.followed_term[place] = 0;
            self.candidate[place] = Candidate::default();
            self.recovery[place] = Recovery::default();
        }
    }

    /// `answerFirst` and `answerSecond`: the node gets an answer to its request.
    pub(super) fn answer(&mut self, change: &Change<'_>) {
        let (before, after) = (change.before, change.after());
        let Some((from, sender)) = change.answer.filter(|_| before.is_recovering) else { return };
        // The last answer to a request ends it.
        let is_last = after.asks_again != before.asks_again || !after.is_recovering;
        let recovery = &mut self.recovery[change.place()];
        let answers = if before.asks_again { &mut recovery.second } else { &mut recovery.first };
        let is_new = *answers & bit(from) == 0;
        let is_vote = before.asks_again && change.witness == Some(from) && !sender.is_recovering;
        let vote = (sender.term.0 as u8, sender.vote.map_or(0, |node| node.get()));
        // The witness may answer again after it has voted again. Its latest vote counts.
        if is_vote && !is_new {
            recovery.witness_vote = vote;
        }
        if !is_new || !is_last && !after.answered.contains(node(from)) {
            return;
        }
        recovery.term = recovery.term.max(sender.durable_term.0 as u8);
        if !before.asks_again {
            *answers |= bit(from);
            self.acknowledged[usize::from(from)][change.place()] = 0;
        } else if !sender.is_recovering {
            *answers |= bit(from);
            if is_vote {
                recovery.witness_vote = vote;
            }
            let (term, index) = change.logs.last_entry(sender.durable_log);
            recovery.last_entries[usize::from(from)] = (term as u8, index as u8);
        }
    }

    /// `recover`: the node has recovered.
    pub(super) fn recover(&mut self, change: &Change<'_>) -> Result<(), Broken> {
        let (place, after) = (change.place(), change.after());
        if change.before.is_recovering && !after.is_recovering {
            // A learner has recovered when the leader has told it so.
            if change.logs.configuration(after.durable_log).electorate().contains(node(change.id)) {
                self.caught_up("recover", change, after.durable_log)?;
            }
            let term = self.current_term[place].max(self.recovery[place].term);
            self.recovery[place] = Recovery { term, ..Recovery::default() };
        }
        let term = self.recovery[place].term;
        if !after.is_recovering && term > 0 && u32::from(term) <= after.durable_term.0 {
            (self.current_term[place], self.followed_term[place]) = (term, term);
            self.recovery[place] = Recovery::default();
        }
        Ok(())
    }

    /// `voteWhileRecovering`: the node has decided to vote. The step is taken before the vote is
    /// durable, because further answers may arrive until then.
    pub(super) fn vote_while_recovering(&mut self, change: &Change<'_>) -> Result<(), Broken> {
        let (place, before, node) = (change.place(), change.before, change.after());
        let is_new = (before.term, before.new_vote) != (node.term, node.new_vote);
        let vote = node.new_vote.filter(|_| before.is_recovering && is_new).map(|who| who.get());
        let term = node.term.0 as u8;
        let Some(who) = vote.filter(|who| *who != change.id) else { return Ok(()) };
        let Some(log) = self.request(who, term) else { return Ok(()) };
        self.caught_up("voteWhileRecovering", change, log)?;
        let current_term = self.current_term[place].max(self.recovery[place].term);
        check("voteWhileRecovering", "newTerm", current_term < term)?;
        self.recovery[place].term = term;
        self.add_vote(who, change.id);
        Ok(())
    }

    /// `CaughtUp`: the log has all that the node may have acknowledged.
    fn caught_up(&self, rule: &'static str, change: &Change<'_>, log: LogId) -> Result<(), Broken> {
        let (recovery, members) = (&self.recovery[change.place()], change.logs.configuration(log));
        let last = change.logs.last_entry(log);
        let voters = members.electorate();
        let silent = voters.difference(set(recovery.first)).without(node(change.id));
        check(rule, "allAnswered", silent.is_empty())?;
        let mut answered = set(recovery.second);
        if let Some(witness) = change.witness {
            // The witness answers for the node that it voted for, until another log is newer.
            let (term, voted_for) = recovery.witness_vote;
            if !answered.contains(node(voted_for)) && last.0 <= u32::from(term) {
                answered = answered.without(node(witness));
            }
        }
        check(rule, "quorumsAnswered", !members.is_quorum(voters.difference(answered)))?;
        // New voters cannot commit an entry without the outgoing ones.
        let decisive = if members.is_joint() { members.outgoing } else { members.voters };
        let is_up_to_date = decisive.iter().all(|node| {
            let (term, index) = recovery.last_entries[usize::from(node.get())];
            (term.into(), index.into()) <= last
        });
        check(rule, "upToDate", is_up_to_date)
    }

    /// Returns whether this recovering node is one of two voters, and has the answer of the other.
    pub(super) fn has_answer_in_pair(&self, change: &Change<'_>) -> bool {
        let answered = set(self.recovery[change.place()].second).with(node(change.id));
        change.pair().is_some_and(|voters| voters.difference(answered).is_empty())
    }

    /// Returns whether this node is one of two voters, and gets entries of an earlier leader before
    /// it has an answer.
    pub(super) fn is_delayed(&self, change: &Change<'_>, term: u8) -> bool {
        let has_later_leader = self.leader_log[usize::from(term) + 1..].iter().any(|log| *log != 0);
        let waits = change.after().is_recovering && !self.has_answer_in_pair(change);
        has_later_leader && waits && change.pair().is_some()
    }
}

impl Change<'_> {
    /// Returns the voters if this node is one of them, and they have always been the same two.
    fn pair(&self) -> Option<NodeSet> {
        let voters = self.logs.configuration(0).voters;
        let have_changed = self.logs.up_to_configuration(self.history.committed()) != 0;
        (voters.len() == 2 && voters.contains(node(self.id)) && !have_changed).then_some(voters)
    }
}
