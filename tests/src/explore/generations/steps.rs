//! The steps of boards with logs.

use quoring_core::Role;

use super::quorum::{AllLost, BoardAnswer, Lost, are_enough};
use super::{Board, BoardState, Claim, Leader, Steps, Vote, insert};
use crate::Id;
use crate::explore::FOUNDING_BOARD;
use crate::explore::change::Change;
use crate::explore::history::LogId;

impl Steps<'_> {
    /// Takes the steps for an input, in an order in which a core may do several at once. `sender`
    /// is the board whose message it has received.
    pub(super) fn follow(&mut self, sent: Option<Claim>, sender: Option<Board>) -> Result<(), AllLost> {
        let Change { before, after, logs, .. } = *self.change;
        let term = after.term.0 as u8;
        if before.durable_log != after.durable_log {
            self.append_entries();
        }
        match (before.has_seat, after.has_seat) {
            (false, true) if after.board.number == FOUNDING_BOARD && after.durable_log == 0 => self.start(),
            (false, true) => self.take_seat(),
            (true, false) => self.give_up_seat(),
            _ => {}
        }
        let has_new_vote = (before.durable_term, before.vote) != (after.durable_term, after.vote);
        if has_new_vote && matches!(after.role, Role::Candidate | Role::Leader) && after.term == after.durable_term {
            self.campaign(term);
        }
        if self.change.is_elected() {
            self.elect(term)?;
        }
        if after.role == Role::Leader {
            let durable = logs.common(after.durable_log, self.world.leaders[&term].log);
            self.acknowledge(term, logs[durable].last.1);
        }
        if !logs.has_prefix(before.committed, after.committed) {
            self.commit(term)?;
        }
        if after.role == Role::Leader {
            self.append(term, sender);
        }
        match sent {
            Some(Claim::Vote { term, who, last }) => self.vote(term, who, last),
            Some(Claim::Acknowledgement { term, index }) => self.acknowledge(term, index),
            None => {}
        }
        Ok(())
    }

    /// `campaign`: the vote of a candidate for itself is durable.
    fn campaign(&mut self, term: u8) {
        let change @ &Change { id, after, logs, .. } = self.change;
        change.check("campaign", "hasSeat", self.own().seat.is_some());
        change.check("campaign", "newTerm", self.own().current_term < term);
        self.own().current_term = term;
        self.world.candidates.insert((term, after.board), after.durable_log);
        self.count("campaign");
        self.vote(term, id, logs[after.durable_log].last);
    }

    /// `vote`: the board sends a vote, or counts its own.
    fn vote(&mut self, term: u8, who: Id, last: (u8, u8)) {
        let change @ &Change { id, after, logs, .. } = self.change;
        let BoardState { current_term, followed_term, seat, .. } = *self.own();
        let mut earlier = self.world.votes.iter().filter(|vote| vote.term == term && vote.answer.board == after.board);
        change.check("vote", "oneVote", earlier.all(|vote| vote.who == who));
        change.check("vote", "noOldTerm", current_term <= term);
        if seat.is_some() && followed_term == term {
            // `noLeader` forbids the step, so no election may need this vote.
            return self.count("vote after following");
        }
        change.check("vote", "upToDate", seat.is_none() || logs[after.durable_log].last <= last);
        self.own().current_term = term;
        let answer = self.answer();
        insert(&mut self.world.votes, Vote { term, answer, who, last });
        self.count(if who != id && self.is_old() { "old board votes" } else { "vote" });
    }

    /// `elect`: the board leads a new term.
    fn elect(&mut self, term: u8) -> Result<(), AllLost> {
        let change @ &Change { id, after, logs, .. } = self.change;
        let log = *self.require("elect", "isCandidate", self.world.candidates.get(&(term, after.board)));
        let members = logs[log].members;
        let mut answers = self.votes_for(term, id, log);
        change.check("elect", "votes", are_enough(members, &answers));
        change.check("elect", "isQuorum", self.is_quorum(members, &answers));
        answers.retain(|answer| answer.seat.is_none_or(|seat| seat == logs[log].generation(answer.board.id)));
        change.check("elect", "sameGeneration", self.is_quorum(members, &answers));
        let blanks = self.needed_blanks(members, &answers)?;
        change.check("elect", "isFirst", !self.world.leaders.contains_key(&term));
        self.count(if blanks.is_empty() { "elect" } else { "elect by half" });
        for Board { id, .. } in blanks {
            insert(&mut self.world.lost, Lost { id, generation: logs[log].generation(id), except: None });
        }
        self.world.leaders.insert(term, Leader { id, elected_log: log, log, committed: 0 });
        Ok(())
    }

    /// Returns the votes in a term for a node with this log.
    pub(super) fn votes_for(&self, term: u8, who: Id, log: LogId) -> Vec<BoardAnswer> {
        let is_for = |vote: &&Vote| (vote.term, vote.who, vote.last) == (term, who, self.change.logs[log].last);
        self.world.votes.iter().filter(is_for).map(|vote| vote.answer).collect()
    }

    /// `append`: the leader may have new entries.
    fn append(&mut self, term: u8, sender: Option<Board>) {
        let change @ &Change { after, logs, .. } = self.change;
        let leader = self.world.leaders[&term];
        change.check_append(leader.log);
        for log in logs.prefixes(after.log).take_while(|&log| log != leader.log) {
            let asker = sender.filter(|board| logs[log].raises == Some(board.id));
            self.world.raised.extend(asker.map(|board| (log, board)));
            self.count("append");
        }
        self.world.leaders.insert(term, Leader { log: after.log, ..leader });
    }

    /// `appendEntries`: the disk has other entries.
    fn append_entries(&mut self) {
        let change @ &Change { id, before, after, logs, .. } = self.change;
        let leader = self.follow_leader(after.durable_term.0 as u8);
        let log = after.durable_log;
        let matching = logs.common(before.durable_log, leader.log);
        let keeps_generation = self.own().seat.is_none_or(|seat| seat == logs[log].generation(id));
        change.check("appendEntries", "fromLeader", logs.has_prefix(leader.log, log));
        change.check("appendEntries", "keepsMatching", logs.has_prefix(log, matching));
        change.check("appendEntries", "keepsGeneration", keeps_generation);
        self.count("appendEntries");
    }

    /// `appendEntries` without a change of the log.
    fn follow_leader(&mut self, term: u8) -> Leader {
        let leader = *self.require("appendEntries", "hasLeader", self.world.leaders.get(&term));
        self.change.check("appendEntries", "noOldTerm", self.own().current_term <= term);
        self.own().current_term = term;
        self.own().followed_term = term;
        leader
    }

    /// `acknowledge`: the board says that it has the leader's entries up to `index`.
    fn acknowledge(&mut self, term: u8, index: u8) {
        let change @ &Change { after, logs, .. } = self.change;
        let leader = self.follow_leader(term);
        let durable = logs.prefixes(after.durable_log).find(|&log| logs[log].last.1 == index);
        let log = self.require("acknowledge", "isDurable", durable);
        change.check("acknowledge", "matchesLeader", logs.has_prefix(leader.log, log));
        let longest = self.world.acknowledged.entry((term, self.answer())).or_default();
        *longest = std::cmp::max_by_key(log, *longest, |&log| logs[log].last.1);
        self.count("acknowledge");
    }

    /// `commit`: the board knows of more committed entries. Only a leader may be the first.
    fn commit(&mut self, term: u8) -> Result<(), AllLost> {
        let change @ &Change { after, logs, history, .. } = self.change;
        let committed = after.committed;
        if after.role != Role::Leader {
            change.check("commit", "hasLeader", logs.has_prefix(history.committed, committed));
            return Ok(());
        }
        let leader = self.world.leaders[&term];
        let members = logs[leader.log].members;
        change.check("commit", "inLog", logs.has_prefix(leader.log, committed));
        change.check("commit", "ownTerm", logs[committed].last.0 == term);
        let holders = self.world.acknowledged.iter().filter(|&(_, &log)| logs.has_prefix(log, committed));
        let mut answers = Vec::from_iter(holders.filter_map(|(&(when, answer), _)| (when == term).then_some(answer)));
        if !self.is_quorum(members, &answers) {
            answers.extend(self.witness_acknowledges(term, &answers));
        }
        change.check("commit", "acknowledgements", are_enough(members, &answers));
        change.check("commit", "isQuorum", self.is_quorum(members, &answers));
        let blanks = self.needed_blanks(members, &answers)?;
        self.count(if blanks.is_empty() { "commit" } else { "commit by half" });
        for blank @ Board { id, .. } in blanks {
            insert(&mut self.world.lost, Lost { id, generation: logs[committed].generation(id), except: Some(blank) });
        }
        self.world.leaders.insert(term, Leader { committed, ..leader });
        Ok(())
    }

    /// A first board has found the cluster new.
    fn start(&mut self) {
        self.own().seat = Some(0);
        self.count("start");
    }

    /// `takeSeat`: the disk says that the board may count.
    fn take_seat(&mut self) {
        let change @ &Change { id, after, logs, history, .. } = self.change;
        let log = after.durable_log;
        change.check("takeSeat", "sameNonce", self.world.raised.values().any(|board| *board == after.board));
        let entry = logs.prefixes(log).find(|entry| self.world.raised.get(entry) == Some(&after.board));
        let entry = self.require("takeSeat", "hasEntry", entry);
        let leader = self.world.leaders[&logs[entry].last.0];
        change.check("takeSeat", "isCommitted", logs.has_prefix(history.committed, entry));
        change.check("takeSeat", "sameLeader", logs.has_prefix(leader.committed, entry));
        change.check("takeSeat", "isLatest", logs[log].generation(id) <= logs[entry].generation(id));
        self.own().seat = Some(logs[log].generation(id));
        self.count(if logs[entry].up_to_members == 0 { "takeSeat" } else { "takeSeat after a change" });
    }

    /// `giveUpSeat`: the disk says that the board does not count.
    fn give_up_seat(&mut self) {
        self.own().seat = None;
        self.count("giveUpSeat");
    }
}
