//! The steps of a witness.

use super::quorum::BoardAnswer;
use super::{BoardState, Claim, Leader, Steps, Vote, insert};
use crate::Id;
use crate::explore::change::Change;
use crate::explore::history::LogId;

impl Steps<'_> {
    /// Takes the step for a message that the witness has received. A repeated vote is none.
    pub(super) fn follow_witness(&mut self, sent: Option<Claim>) {
        let Change { before, after, .. } = *self.change;
        let Some(who) = after.vote else { return };
        let term = after.term.0 as u8;
        if self.own().seat != Some(after.witness_generation) {
            self.witness_takes_seat(term, who);
        } else if let Some(Claim::Vote { term, who, last }) = sent
            && last.0 < term
        {
            if !self.world.votes.contains(&Vote { term, answer: self.answer(), who, last }) {
                self.witness_vote(term, who, last);
            }
        } else if (before.term, before.vote) != (after.term, after.vote) {
            self.witness_joins(term, who);
        }
    }

    /// `witnessVote` or `witnessFollowsSponsor`: it votes for a candidate with this last entry.
    fn witness_vote(&mut self, term: u8, who: Id, last: (u8, u8)) {
        let change @ &Change { logs, .. } = self.change;
        let mut candidates = self.world.candidates.iter();
        let asker = candidates.find(|&(&(when, board), &log)| (when, board.id, logs[log].last) == (term, who, last));
        let (_, &log) = self.require("witnessVote", "isAsked", asker);
        let BoardState { current_term: last_vote, supports, .. } = *self.own();
        if let Some((node, generation)) = supports.filter(|_| last.0 <= last_vote) {
            let is_sponsor = |answer: &BoardAnswer| (answer.board.id, answer.seat) == (node, Some(generation));
            if node != who && self.votes_for(term, who, log).iter().any(is_sponsor) {
                self.count("witnessFollowsSponsor");
            } else {
                change.check("witnessVote", "upToDate", node == who);
                change.check("witnessVote", "sameGeneration", generation == logs[log].generation(who));
            }
        }
        change.check("witnessVote", "laterTerm", last_vote < term);
        self.support(term, who, log);
        self.count(if self.is_old() { "old witness votes" } else { "witnessVote" });
    }

    /// `witnessJoins`: it votes for a leader.
    fn witness_joins(&mut self, term: u8, who: Id) {
        let leader = self.require_leader("witnessJoins", term, who);
        self.change.check("witnessJoins", "laterTerm", self.own().current_term < term);
        self.support(term, who, leader.elected_log);
        self.count("witnessJoins");
    }

    /// `witnessTakesSeat`: it stores another generation. If it had a seat, it is another board in
    /// the proof from now on. So `isBlank` holds if each entry gives a seat only once.
    fn witness_takes_seat(&mut self, term: u8, who: Id) {
        const RULE: &str = "witnessTakesSeat";
        let change @ &Change { id, after, logs, .. } = self.change;
        let leader = self.require_leader(RULE, term, who);
        let names_seat =
            |&log: &LogId| logs[log].raises == Some(id) && logs[log].generation(id) == after.witness_generation;
        let entry = self.require(RULE, "isCommitted", logs.prefixes(leader.committed).find(names_seat));
        change.check(RULE, "sameLeader", logs[entry].last.0 == term);
        let asker = self.world.raised.remove(&entry);
        change.check(RULE, "isBlank", asker.is_some());
        change.check(RULE, "sameNonce", asker == Some(after.board));
        self.count(if self.is_old() { "old witness takes a seat" } else { RULE });
        self.own().seat = Some(after.witness_generation);
        self.support(term, who, leader.elected_log);
    }

    /// `witnessAcknowledges`: this leader needs the witness besides these answers.
    pub(super) fn witness_acknowledges(&mut self, term: u8, answers: &[BoardAnswer]) -> Option<BoardAnswer> {
        const RULE: &str = "witnessAcknowledges";
        let change @ &Change { id, after, logs, witness, .. } = self.change;
        let log = self.world.leaders[&term].elected_log;
        let votes = self.votes_for(term, id, log).into_iter();
        let answer = votes.filter(|answer| Some(answer.board.id) == witness).max_by_key(|answer| answer.seat)?;
        change.check(RULE, "sameGeneration", Some(logs[log].generation(answer.board.id)) <= answer.seat);
        change.check(RULE, "hasAcknowledged", answers.iter().any(|answer| answer.board == after.board));
        self.count(RULE);
        Some(answer)
    }

    fn require_leader(&self, rule: &str, term: u8, who: Id) -> Leader {
        *self.require(rule, "isLeader", self.world.leaders.get(&term).filter(|leader| leader.id == who))
    }

    /// Lets the witness stand for a node that was a candidate with this log.
    fn support(&mut self, term: u8, who: Id, log: LogId) {
        let log = self.change.logs[log];
        let answer = self.answer();
        self.own().current_term = term;
        self.own().supports = Some((who, log.generation(who)));
        insert(&mut self.world.votes, Vote { term, answer, who, last: log.last });
    }
}
