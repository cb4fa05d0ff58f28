//! Election safety (Raft section 5.2): a term has at most one leader, a quorum has voted for it,
//! and a voter votes at most once in a term. This holds across restarts, and even if the node loses
//! its medium. Only a new generation is a distinct voter.

use std::collections::{BTreeMap, HashMap, HashSet};

use quoring_core::{Duration, Generations, NodeId, NodeSet, Role, Status, Term};

use super::CheckResult;
use super::commit::is_quorum_with;
use crate::sim::node::id_of;

/// A node, and the generation for which it got its seat.
pub(super) type Voter = (usize, u8);

#[derive(Default)]
pub(crate) struct ElectionChecker {
    leaders: BTreeMap<u32, usize>,
    /// The candidate that each voter has voted for in each term.
    votes: HashMap<(Voter, u32), usize>,
    /// The elections whose candidate has lost its medium before it won: term and candidate. Voters
    /// do not know that, and may still write their votes.
    abandoned: HashSet<(u32, usize)>,
    /// The votes of boards without a seat: node, term and candidate. Such a board is another voter
    /// than the one before it.
    seatless: HashSet<(usize, u32, usize)>,
    /// The last of them that the present board of each node has stored: term and candidate. It
    /// stays in the board's records when that gets its seat.
    stored_seatless: HashMap<usize, (u32, usize)>,
    /// The witness, whose response is not needed if half of the voters agree.
    pub(super) excused: NodeSet,
    /// The nodes whose last recovery request asked for a seat. The votes of others count fully.
    asking: NodeSet,
    /// The votes in `seatless` that were granted before the board began to ask for a seat.
    before_asking: HashSet<(usize, u32, usize)>,
    /// The terms whose leaders had the votes of a quorum.
    elected: HashSet<u32>,
    /// The term in which each node has recovered. In this term its vote counts as given to itself,
    /// because it may have voted before.
    pub(super) recovered_in: HashMap<usize, u32>,
}

impl ElectionChecker {
    /// Returns the number of terms with a leader.
    pub(crate) fn count(&self) -> u64 {
        self.leaders.len() as u64
    }

    /// Returns the highest term that has had a leader, or 0.
    pub(super) fn newest_term(&self) -> u32 {
        self.leaders.last_key_value().map_or(0, |(&term, _)| term)
    }

    pub(super) fn leader(&self, term: u32) -> Option<usize> {
        self.leaders.get(&term).copied()
    }

    /// The node is the leader of a term. There must be no other.
    pub(crate) fn check_leader(&mut self, node: usize, term: u32) -> CheckResult {
        let first = *self.leaders.entry(term).or_insert(node);
        require!(first == node, "became leader of term {term}, but node {first} is its leader")
    }

    /// Checks a lease that lasts for this time: meanwhile, no later term may have a leader.
    pub(crate) fn check_lease(&self, Term(term): Term, Duration(rest): Duration) -> CheckResult {
        let newest = self.newest_term();
        let is_safe = rest == 0 || term >= newest;
        require!(is_safe, "holds a lease of term {term} for another {rest} us, although term {newest} has a leader")
    }

    /// Checks the role of a node. If it has become leader, a quorum of its members must have voted
    /// for it, with the `generations` that its log names. `witness` is the witness, if it voted for
    /// this node in this term.
    pub(super) fn check_status(
        &mut self,
        node: usize,
        status: &Status,
        witness: Option<NodeId>,
        generations: impl FnOnce() -> Generations,
    ) -> CheckResult {
        let (term, members) = (status.term.0, status.members);
        if status.role != Role::Leader {
            return Ok(());
        }
        self.check_leader(node, term)?;
        if !self.elected.insert(term) {
            return Ok(());
        }
        let generations = generations();
        let vote_of = |id: NodeId| self.votes.get(&((id.get().into(), generations.of(id)), term));
        let has_voted = |&id: &NodeId| vote_of(id) == Some(&node) || Some(id) == witness;
        let voters: NodeSet = members.electorate().iter().filter(has_voted).collect();
        let what = format_args!("became leader of term {term} with the votes of nodes {voters}");
        let has_responded = |&id: &NodeId| self.seatless.contains(&(id.get().into(), term, node));
        let seatless: NodeSet = members.electorate().iter().filter(has_responded).collect();
        let counts_fully =
            |&id: &NodeId| !self.asking.contains(id) || self.before_asking.contains(&(id.get().into(), term, node));
        let voters = voters.union(seatless.iter().filter(counts_fully).collect());
        require!(is_quorum_with(&members, voters, seatless.union(self.excused)), "{what}; the members are: {members}")
    }

    /// The node has another medium. It cannot win the elections that it has asked votes for, so
    /// these votes do not count any more.
    pub(super) fn on_medium_replaced(&mut self, node: usize) {
        self.stored_seatless.remove(&node);
        let has_won = |term: &u32| self.leaders.get(term) == Some(&node);
        let void = self.votes.extract_if(|(_, term), candidate| *candidate == node && !has_won(term));
        self.abandoned.extend(void.map(|((_, term), candidate)| (term, candidate)));
    }

    /// A node sends a recovery request with this nonce.
    pub(super) fn on_recovery_request(&mut self, node: NodeId, nonce: u32) {
        let asks_for_seat = nonce & 0b1110 == 0b1100;
        self.asking = if asks_for_seat { self.asking.with(node) } else { self.asking.without(node) };
    }

    /// The vote of a board without a seat is durable. `flags` are as in `check_vote`.
    pub(super) fn on_seatless_vote(&mut self, node: usize, term: u32, flags: u8) {
        let vote = usize::from(flags & 31);
        if flags & 0x80 != 0 {
            self.stored_seatless.insert(node, (term, vote));
            self.on_seatless_response(node, term, vote);
        }
    }

    /// A board without a seat grants its vote in the name of `node`.
    pub(super) fn on_seatless_response(&mut self, node: usize, term: u32, candidate: usize) {
        let is_new = self.seatless.insert((node, term, candidate));
        if is_new && !self.asking.contains(id_of(node)) {
            self.before_asking.insert((node, term, candidate));
        }
    }

    /// A vote is durable. `flags` name the candidate; 0 means no vote.
    pub(super) fn check_vote(&mut self, voter: Voter, term: u32, flags: u8) -> CheckResult {
        let ((node, _), vote) = (voter, usize::from(flags & 31));
        let is_seatless = self.stored_seatless.get(&node) == Some(&(term, vote));
        if flags != 0 && !is_seatless && (vote != node || self.recovered_in.get(&node) != Some(&term)) {
            if vote == node {
                // The node is a candidate of this term again.
                self.abandoned.remove(&(term, node));
            }
            let earlier = self.votes.insert((voter, term), vote);
            let first = earlier.filter(|&candidate| !self.abandoned.contains(&(term, candidate))).unwrap_or(vote);
            require!(first == vote, "voted for node {vote} in term {term}, although it had voted for node {first}")?;
        }
        Ok(())
    }
}
