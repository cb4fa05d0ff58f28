//! The steps of a schedule. In each step, messages arrive at once or are lost.

use quoring_core::Role;

use super::Rule;
use super::replica::{Configuration, Ids, LOG, Responses};
use super::system::{BATCH, Frame, Message, System};

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Step {
    /// `node` starts an election in `term`, and its requests reach the nodes `asks`.
    Campaign { node: usize, term: u8, asks: Ids },
    /// `leader` sends `to` at most so many entries that it lacks, and gets the acknowledgement.
    Replicate { leader: usize, to: usize, entries: u8 },
    /// `leader` appends a command.
    Command { leader: usize },
    /// `leader` appends a joint configuration with these new voters, or the same voters.
    Change { leader: usize, voters: Ids },
    /// `leader` appends the final configuration after a joint one.
    Finish { leader: usize },
    /// `leader` asks for the vote of the witness in its term.
    AskWitness { leader: usize },
    /// `node` loses its vote, its term and its log after the first entries, and restarts.
    Erase { node: usize, kept: u8 },
    /// `node` sends a recovery request to `asks`, and gets the responses.
    Recover { node: usize, asks: usize },
    /// `node` restarts.
    Restart { node: usize },
}

/// A cluster at the start of a schedule. Its voter with the lowest id leads term 1, and all nodes
/// have the first entry.
#[derive(Clone, Copy, Debug)]
pub struct Setup {
    /// The number of nodes, members or not.
    pub nodes: usize,
    pub voters: Ids,
    pub witness: Option<usize>,
    /// The rule that is left out.
    pub without: Option<Rule>,
}

impl Setup {
    /// Plays a schedule. Steps that the rules do not allow have no effect.
    pub fn play(self, steps: &[Step]) -> Result<(), String> {
        let mut system = self.system();
        steps.iter().try_for_each(|&step| system.take(step).map(drop))
    }

    pub(super) fn system(self) -> System {
        let (mut system, leader) = (System::new(self), self.voters.iter().next().expect("a voter"));
        system.take(Step::Campaign { node: leader, term: 1, asks: self.voters }).expect("a safe step");
        // The second time they learn that the entry is committed.
        for to in (0..self.nodes).chain(0..self.nodes) {
            system.take(Step::Replicate { leader, to, entries: 1 }).expect("a safe step");
        }
        system
    }
}

impl System {
    /// Takes a step. Returns whether the rules allow it.
    pub(super) fn take(&mut self, step: Step) -> Result<bool, String> {
        let (mut frames, leads) = (Vec::new(), |id: usize| self.replicas[id].is_leader());
        let recovers = |id: usize| self.replicas[id].is_recovering && self.witness != Some(id);
        match step {
            Step::Campaign { node, term, asks } if self.can_campaign(node) && term > self.replicas[node].term => {
                frames = self.campaign(node, term)?;
                frames.retain(|&(_, to, _)| asks.has(to));
            }
            Step::Replicate { leader, to, entries } if leads(leader) && to != leader && self.witness != Some(to) => {
                let logs = self.replicas[leader].log.iter().zip(&self.replicas[to].log);
                let matching = logs.take_while(|(one, other)| one == other).count() as u8;
                frames.push(self.append_request(leader, to, matching, entries));
            }
            Step::Command { leader } if leads(leader) => self.propose(leader, None)?,
            Step::Change { leader, .. } | Step::Finish { leader } if leads(leader) => {
                let Some(next) = self.next_configuration(leader, step) else { return Ok(false) };
                self.propose(leader, Some(next))?;
            }
            Step::AskWitness { leader } if leads(leader) => {
                let (replica, witness) = (&self.replicas[leader], self.witness);
                let Some(witness) = witness.filter(|&witness| !replica.votes.has(witness)) else { return Ok(false) };
                if !self.replicas[witness].is_recovering {
                    frames.push((leader, witness, Message::Vote { term: replica.term, last: replica.last() }));
                } else if !self.adopt_witness(leader, witness)? {
                    return Ok(false);
                }
            }
            Step::Erase { node, kept } if self.can_erase(node) && kept <= self.replicas[node].last().1 => {
                self.erase(node, kept)
            }
            Step::Recover { node, asks } if recovers(node) && asks != node => {
                self.finish_recovery(node);
                frames.push((node, asks, Message::Recover { nonce: self.replicas[node].recovery.nonce }));
            }
            Step::Restart { node } => self.restart(node),
            _ => return Ok(false),
        }
        while let Some(frame) = frames.pop() {
            self.receive(frame, &mut frames)?;
        }
        self.check_reads().map(|()| true)
    }

    pub(super) fn can_campaign(&self, id: usize) -> bool {
        let replica = &self.replicas[id];
        let (index, configuration) = replica.newest;
        let waits = configuration.is_joint() && index > replica.committed && self.has(Rule::NewVotersWait);
        let candidates = if waits { configuration.outgoing } else { configuration.electorate() };
        candidates.has(id) && !replica.is_recovering && !replica.is_leader() && self.witness != Some(id)
    }

    /// Starts an election. Returns the requests.
    pub(super) fn campaign(&mut self, id: usize, term: u8) -> Result<Vec<Frame>, String> {
        let replica = &mut self.replicas[id];
        replica.enter(term);
        (replica.vote, replica.role, replica.votes) = (Some(id), Role::Candidate, Ids::of([id]));
        let request = Message::Vote { term, last: replica.last() };
        if replica.newest.1.is_quorum(replica.votes) {
            self.lead(id)?;
        }
        Ok(self.to_others(id, &request))
    }

    pub(super) fn to_others(&self, id: usize, message: &Message) -> Vec<Frame> {
        (0..self.replicas.len()).filter(|&to| to != id).map(|to| (id, to, message.clone())).collect()
    }

    /// Returns a message with at most `most` entries after `index`.
    pub(super) fn append_request(&self, leader: usize, to: usize, index: u8, most: u8) -> Frame {
        let replica = &self.replicas[leader];
        let (prev, items) = ((replica.term_at(index), index), replica.log[index.into()..].iter().copied());
        let items = items.take(BATCH.min(most.into())).collect();
        (leader, to, Message::Append { term: replica.term, prev, items, committed: replica.committed })
    }

    /// Returns the configuration that a leader appends in this step, if it may. A change to the
    /// same voters is not joint, like a change of learners.
    fn next_configuration(&self, leader: usize, step: Step) -> Option<Configuration> {
        let replica = Some(&self.replicas[leader]).filter(|replica| replica.log.len() < LOG)?;
        let (is_committed, newest) = (replica.newest.0 <= replica.committed, replica.newest.1);
        let Step::Change { voters, .. } = step else {
            let may_finish =
                is_committed && newest.is_joint() && (newest.voters.has(leader) || !self.has(Rule::HandOver));
            return may_finish.then_some(Configuration { outgoing: Ids(0), ..newest });
        };
        let outgoing =
            if voters != newest.voters && self.has(Rule::JointConfiguration) { newest.voters } else { Ids(0) };
        (is_committed && !newest.is_joint() || !self.has(Rule::OneChange)).then_some(Configuration { voters, outgoing })
    }

    /// Makes a blank witness vote for the leader of the current term, if it may. The confirmation
    /// of the leader takes no time here.
    fn adopt_witness(&mut self, leader: usize, witness: usize) -> Result<bool, String> {
        let (term, others) = (self.replicas[leader].term, self.replicas[leader].newest.1.electorate().without(witness));
        if !self.confirming(leader).contains(others) && self.has(Rule::ConfirmedAdoption) {
            return Ok(false);
        }
        let replica = &mut self.replicas[witness];
        (replica.term, replica.vote, replica.is_recovering) = (term, Some(leader), false);
        self.replicas[leader].votes = self.replicas[leader].votes.with([witness]);
        self.advance(leader).map(|()| true)
    }

    /// Returns whether a node may lose its log now. If a majority of voters does, no rule can
    /// restore it.
    fn can_erase(&self, id: usize) -> bool {
        let lost = self.nodes(|other, replica| other == id || replica.is_recovering);
        let committed = self.committed.iter().filter_map(|(item, _)| item.configuration).next_back();
        let others = self.nodes(|other, _| other != id && self.witness != Some(other));
        let mut newest =
            others.iter().map(|other| self.replicas[other].newest.1).chain([committed.unwrap_or(self.first)]);
        !self.replicas[id].is_recovering && newest.all(|configuration| !configuration.has_lost_majority(lost))
    }

    pub(super) fn erase(&mut self, id: usize, kept: u8) {
        self.replicas[id].log.truncate(kept.into());
        self.restart(id);
        let replica = &mut self.replicas[id];
        (replica.term, replica.vote, replica.is_recovering) = (replica.last().0, None, true);
    }

    /// Restarts a node. Its term, vote and log are durable.
    fn restart(&mut self, id: usize) {
        let remembers = self.has(Rule::DurableMark);
        let replica = &mut self.replicas[id];
        replica.follow();
        replica.committed = 0;
        replica.newest = replica.configuration_at(replica.last().1, self.first);
        replica.previous = replica.configuration_at(replica.newest.0.saturating_sub(1), self.first);
        replica.is_recovering &= remembers || replica.term == 0;
        replica.recovery = Responses { nonce: replica.recovery.nonce + 1, ..Responses::default() };
    }
}
