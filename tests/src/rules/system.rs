//! All nodes, what they do with each message, and the safety checks. A violation is an error.
//!
//! A witness is a voter that keeps no log, only its last vote. Its log is that of the leader it
//! voted for last, as of that term. So its vote is an acknowledgement of all entries of that term.

use quoring_core::Role;

use super::recovery::Answer;
use super::replica::{Configuration, Ids, Item, LOG, Last, NODES, Replica, TERMS};
use super::{Rule, Setup};

/// The most entries of one message.
pub(super) const BATCH: usize = 3;

#[derive(Clone, Debug)]
pub(super) enum Message {
    Vote { term: u8, last: Last },
    GrantVote { term: u8 },
    Append { term: u8, prev: Last, items: heapless::Vec<Item, BATCH>, committed: u8 },
    Acknowledge { term: u8, matched: u8 },
    Recover { nonce: u8 },
    Response { nonce: u8, term: u8, is_recovering: bool, answer: Answer },
}

/// A message with its sender and its receiver.
pub(super) type Frame = (usize, usize, Message);

/// A cluster without a network: its caller delivers the frames.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default)]
pub(super) struct System {
    /// All nodes, members or not.
    pub(super) replicas: heapless::Vec<Replica, NODES>,
    pub(super) first: Configuration,
    pub(super) witness: Option<usize>,
    without: Option<Rule>,
    /// The term and the id of each leader.
    leaders: heapless::Vec<(u8, u8), TERMS>,
    /// Each committed entry, and the term of the leader that committed it.
    pub(super) committed: heapless::Vec<(Item, u8), LOG>,
}

impl System {
    /// Returns a new cluster in which no node has forgotten anything. Only the witness is blank.
    pub(super) fn new(Setup { nodes, voters, witness, without }: Setup) -> Self {
        let first = Configuration { voters, outgoing: Ids(0) };
        let replica = Replica { newest: (0, first), previous: (0, first), ..Replica::default() };
        let replicas = (0..nodes).map(|id| Replica { is_recovering: witness == Some(id), ..replica.clone() }).collect();
        Self { replicas, first, witness, without, ..Self::default() }
    }

    pub(super) fn has(&self, rule: Rule) -> bool {
        self.without != Some(rule)
    }

    /// Returns the nodes for which something holds.
    pub(super) fn nodes(&self, holds: impl Fn(usize, &Replica) -> bool) -> Ids {
        Ids::of((0..self.replicas.len()).filter(|&id| holds(id, &self.replicas[id])))
    }

    /// Returns whether `nodes` are a quorum for a node. Without `rule`, the new voters are enough.
    pub(super) fn is_quorum(&self, id: usize, nodes: Ids, rule: Rule) -> bool {
        let (_, configuration) = self.replicas[id].newest;
        if self.has(rule) { configuration.is_quorum(nodes) } else { nodes.is_majority_of(configuration.voters) }
    }

    /// Returns the nodes that would confirm now that this leader still leads.
    pub(super) fn confirming(&self, leader: usize) -> Ids {
        let term = self.replicas[leader].term;
        let nodes =
            self.nodes(|id, replica| replica.term == term && !replica.is_recovering && self.witness != Some(id));
        nodes.with([leader]).with(self.witness_for(leader))
    }

    /// Returns the witness if it counts as a holder of the log of this leader.
    fn witness_for(&self, leader: usize) -> Option<usize> {
        self.witness.filter(|&witness| self.replicas[leader].votes.has(witness) || !self.has(Rule::WitnessVoted))
    }

    /// Handles a frame, and adds the responses to `out`.
    pub(super) fn receive(&mut self, (from, to, message): Frame, out: &mut Vec<Frame>) -> Result<(), String> {
        let mut respond = |message| out.push((to, from, message));
        let (is_witness, without) = (self.witness == Some(to), self.without);
        let replica = &mut self.replicas[to];
        match message {
            Message::Recover { nonce } => {
                let Replica { term, vote, is_recovering, newest: (_, configuration), .. } = *replica;
                let last = replica.last();
                let answer = if is_witness { Answer::Witness { vote } } else { Answer::Log { last, configuration } };
                respond(Message::Response { nonce, term, is_recovering, answer });
                self.confirm_not_voter(to, from, nonce).map(respond);
            }
            // The last entry of a candidate is older than its term. So this also prevents two votes
            // in one term.
            Message::Vote { term, last } if is_witness => {
                let is_same = replica.vote == Some(from) && term >= replica.term;
                let has_log = last.0 > replica.term || without == Some(Rule::WitnessVote) && term > replica.term;
                if (is_same || has_log) && (!replica.is_recovering || without == Some(Rule::BlankWitness)) {
                    (replica.term, replica.vote, replica.is_recovering) = (term, Some(from), false);
                    respond(Message::GrantVote { term });
                }
            }
            _ if is_witness => {}
            Message::Vote { term, last } => {
                replica.enter(term);
                let is_free = term == replica.term && replica.vote.is_none_or(|vote| vote == from);
                if is_free && last >= replica.last() && self.can_vote(to, last) {
                    self.replicas[to].vote = Some(from);
                    respond(Message::GrantVote { term });
                }
            }
            Message::GrantVote { term } if replica.role != Role::Follower && replica.term == term => {
                replica.votes = replica.votes.with([from]);
                if replica.is_leader() {
                    self.advance(to)?;
                } else if self.is_quorum(to, self.replicas[to].votes, Rule::ElectByBoth) {
                    self.lead(to)?;
                }
            }
            Message::Append { term, prev, items, committed } => {
                replica.enter(term);
                if term == replica.term && !replica.is_leader() && replica.term_at(prev.1) == prev.0 {
                    replica.follow();
                    let matched = prev.1 + items.len() as u8;
                    self.append(to, prev.1, &items)?;
                    self.commit(to, committed.min(matched))?;
                    if !self.replicas[to].is_recovering || !self.has(Rule::NoAcknowledgement) {
                        respond(Message::Acknowledge { term, matched });
                    }
                    self.finish_recovery(to);
                }
            }
            Message::Acknowledge { term, matched } if replica.is_leader() && replica.term == term => {
                replica.matched[from] = replica.matched[from].max(matched);
                self.advance(to)?;
            }
            Message::Response { nonce, term, is_recovering, answer } => {
                if replica.is_recovering && (nonce == replica.recovery.nonce || !self.has(Rule::Nonce)) {
                    self.receive_response(from, to, term, is_recovering, answer);
                }
            }
            Message::GrantVote { .. } | Message::Acknowledge { .. } => {}
        }
        Ok(())
    }

    /// Appends the entries after `index` that the log does not have, and truncates it where it
    /// differs.
    fn append(&mut self, id: usize, index: u8, items: &[Item]) -> Result<(), String> {
        let rolls_back = self.has(Rule::Rollback);
        let replica = &mut self.replicas[id];
        for (place, &item) in (usize::from(index)..).zip(items) {
            if replica.log.get(place).is_some_and(|&own| own != item) {
                if place < usize::from(replica.committed) {
                    return Err(format!("node {id} truncates committed entry {}", place + 1));
                }
                replica.log.truncate(place);
                if usize::from(replica.newest.0) > place && rolls_back {
                    replica.newest = replica.previous;
                }
            }
            if place == replica.log.len() {
                replica.append(item);
            }
        }
        if rolls_back && replica.newest != replica.configuration_at(replica.last().1, self.first) {
            return Err(format!("node {id} remembers another configuration than its log has"));
        }
        Ok(())
    }

    /// Commits what a quorum has. Only entries of the leader's own term count (Raft figure 8).
    pub(super) fn advance(&mut self, id: usize) -> Result<(), String> {
        let replica = &self.replicas[id];
        let holders =
            |index| self.nodes(|other, _| other == id || replica.matched[other] >= index).with(self.witness_for(id));
        let index =
            (replica.committed + 1..=replica.last().1).rfind(|&at| self.is_quorum(id, holders(at), Rule::CommitByBoth));
        index.filter(|&index| replica.term_at(index) == replica.term).map_or(Ok(()), |index| self.commit(id, index))
    }

    /// Makes a candidate the leader, and appends the first entry of its term.
    pub(super) fn lead(&mut self, id: usize) -> Result<(), String> {
        let term = self.replicas[id].term;
        self.replicas[id].role = Role::Leader;
        if let Some((_, other)) = self.leaders.iter().find(|leader| leader.0 == term) {
            return Err(format!("node {id} leads term {term}, which node {other} has led before"));
        }
        self.leaders.push((term, id as u8)).expect("one leader in each term");
        self.check_leaders()?;
        self.propose(id, None)
    }

    /// Appends an entry on a leader, if the log has space.
    pub(super) fn propose(&mut self, id: usize, configuration: Option<Configuration>) -> Result<(), String> {
        let replica = &mut self.replicas[id];
        if replica.log.len() < LOG {
            replica.append(Item { term: replica.term, configuration });
        }
        self.advance(id)
    }

    fn commit(&mut self, id: usize, index: u8) -> Result<(), String> {
        let replica = &mut self.replicas[id];
        for (place, &item) in replica.log.iter().enumerate().take(index.into()).skip(replica.committed.into()) {
            if place == self.committed.len() {
                self.committed.push((item, replica.term)).expect("no log is longer");
            } else if self.committed[place].0 != item {
                return Err(format!("node {id} commits another entry {}", place + 1));
            }
        }
        replica.committed = replica.committed.max(index);
        self.check_leaders()
    }

    /// Checks that each leader has all entries that leaders of earlier terms have committed (Raft
    /// figure 3, leader completeness).
    fn check_leaders(&self) -> Result<(), String> {
        for Replica { term, log, .. } in self.replicas.iter().filter(|replica| replica.is_leader()) {
            let lacks = |(place, (item, by)): (usize, &(Item, u8))| by < term && log.get(place) != Some(item);
            if let Some(place) = self.committed.iter().enumerate().position(lacks) {
                return Err(format!("the leader of term {term} lacks committed entry {}", place + 1));
            }
        }
        Ok(())
    }

    /// Checks that a leader that a quorum would confirm now knows all committed entries. Otherwise
    /// it answers reads with old state (Raft thesis, section 6.4).
    pub(super) fn check_reads(&self) -> Result<(), String> {
        for (id, leader) in self.replicas.iter().enumerate().filter(|(_, replica)| replica.is_leader()) {
            let is_behind =
                usize::from(leader.committed) < self.committed.len() && leader.term_at(leader.committed) == leader.term;
            if is_behind && self.is_quorum(id, self.confirming(id), Rule::ReadByBoth) {
                return Err(format!("leader {id} of term {} answers reads with old state", leader.term));
            }
        }
        Ok(())
    }
}
