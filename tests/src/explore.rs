//! An explorer of all schedules of a small cluster.
//!
//! A search visits every state that a cluster of real cores can reach within [`Bounds`], the
//! nearest first. A walk follows a random schedule beyond them. Both check the safety properties
//! of Raft in each state, and that each transition follows the proved rules (`generations.rs`).
//!
//! These rules keep the number of states small:
//! - Nodes are deterministic. Each state of a node has a number, and a core runs only when a node
//!   gets a new input in a state (`table.rs`).
//! - Time is not part of the state. Any timeout may end at any moment, and messages may arrive
//!   after the voters have stopped to wait for an old leader.
//! - A message is built when it is delivered, from the sender's present state. Only a limited
//!   number of messages are delayed: they are delivered later, repeatedly or never.
//! - Only one board with each id runs at a time, but messages of a replaced one may still arrive.
//! - A witness responds at once. The response arrives, or is delayed or lost.
//! - States that differ only in the ids of the nodes count as one (`symmetry.rs`), unless the
//!   cluster is new, a board is replaced, or the members change.
//!
//! Snapshots, reads, leases, forwarded commands, pre-votes, flow control and appends with several
//! entries are not explored.
//!
//! To add an action, add a variant to [`Input`], pass it to the core in `table.rs`, and offer it in
//! `steps`. If it contains ids, rename them in `symmetry.rs`.

mod bounds;
mod change;
mod generations;
mod history;
mod symmetry;
mod table;
mod walk;

use std::hash::BuildHasher;

use quoring_core::{Members, NodeSet, Planted, Role};
use rustc_hash::FxBuildHasher;

pub use self::bounds::Bounds;
use self::change::Change;
use self::generations::{WorldId, Worlds};
use self::history::History;
use self::table::{Facts, MessageId, StateId, Table};
use crate::search::{Coverage, Space, search};
use crate::{Id, Settings, catch, node};

/// The largest number of nodes.
const IDS: usize = 5;

/// The number in place of a delayed message if there is none.
const NO_MESSAGE: MessageId = MessageId::MAX;

/// The number in place of a replaced board if there is none, or if it cannot return.
const NO_BOARD: StateId = StateId::MAX;

/// The number of the blank boards that start a cluster. No replacement has it.
const FOUNDING_BOARD: u8 = 7;

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Default)]
pub struct ClusterState {
    nodes: [StateId; IDS],
    /// The last board with each id that was taken out, as it will be after its next start.
    taken_out: [StateId; IDS],
    delayed: [MessageId; 2],
    history: History,
    /// The state of the proof. It has more to remember than the safety checks.
    world: WorldId,
    /// The number of power cuts that each node still has. The records of a node without any are
    /// durable at once.
    crashes: [u8; IDS],
    delays: u8,
    replacements: u8,
    returns: u8,
    changes: u8,
}

/// A step of the cluster.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Transition {
    Input(Id, Input),
    /// A node sends a message to another one.
    Send(Id, Id, Cause, Fate),
    /// A delayed message arrives. It may arrive again.
    Late(MessageId),
    /// The board that was taken out starts again, and the present one with this id is taken out.
    Return(Id),
}

/// An input of a node.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub enum Input {
    /// The election timeout ends, and a quorum grants the pre-vote.
    Campaign,
    /// The leader hears no quorum.
    StepDown,
    Propose,
    ChangeVoters(NodeSet),
    /// The node sends the next message to a peer, if it has one.
    Send(Id, Cause),
    Receive(MessageId),
    /// The next record becomes durable.
    Flush,
    /// The power fails and returns. Records that are not durable are lost.
    Crash,
    /// A node with a blank disk takes its place. Each such board has another number.
    Replace(u8),
}

/// The reason why a node sends a message.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub enum Cause {
    Pending,
    /// A tick: the node repeats its requests, and a leader sends entries or a heartbeat.
    Tick,
    /// A tick whose request for a confirmation is lost. That request precedes the entries which a
    /// learner needs to become a voter.
    TickForLearner,
    /// A tick after the other nodes were silent for a while: the node asks for the witness's vote.
    Silence,
    /// The leader's tick while entries are in flight, so it sends a heartbeat without any.
    Heartbeat,
    /// A candidate or a recovering node repeated its request.
    VoteRequest,
    RecoveryRequest,
    /// An outdated request, which the node responds to with its term.
    OutdatedRequest,
    /// A vote of a replaced board, which the node responds to with the generation in its log.
    OldVote,
}

/// What happens to a message, and to the response if its receiver is the witness.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Fate {
    Arrives,
    Delayed,
    ResponseLost,
    ResponseDelayed,
}

pub struct Explorer {
    table: Table,
    worlds: Worlds,
    bounds: Bounds,
    /// The inputs of the nodes in the last transition.
    inputs: Vec<(Id, Input)>,
}

impl Space for Explorer {
    type State = ClusterState;
    type Step = Transition;

    fn steps(&self, state: &ClusterState) -> Vec<Transition> {
        let (bounds, mut steps) = (&self.bounds, Vec::new());
        for id in self.ids() {
            let (facts, has_log) = (self.facts(state, id), bounds.witness != Some(id));
            let is_leader = facts.role == Role::Leader;
            let mut offer =
                |is_possible: bool, input| steps.extend(is_possible.then_some(Transition::Input(id, input)));
            // A recovering node starts none. Its timeout makes it forget the leader, which then
            // begins another pipeline. This could go on without end.
            offer(has_log && !is_leader && !facts.is_recovering && facts.term.0 < bounds.last_term, Input::Campaign);
            offer(is_leader, Input::StepDown);
            offer(is_leader && facts.commands < bounds.commands, Input::Propose);
            offer(facts.has_pending, Input::Flush);
            offer(state.crashes[usize::from(id)] > 0, Input::Crash);
            let may_leave = self.may_leave(state, id);
            offer(may_leave && state.replacements > 0, Input::Replace(state.replacements));
            let sets = (1..1 << self.ids().end).map(NodeSet::from_bits);
            for voters in sets.take_while(|_| is_leader && state.changes > 0) {
                let has_witness = bounds.witness.is_some_and(|witness| voters.contains(node(witness)));
                offer(voters.len() > 2 * u32::from(has_witness), Input::ChangeVoters(voters));
            }
            let may_return = may_leave && state.taken_out[usize::from(id)] != NO_BOARD;
            steps.extend(may_return.then_some(Transition::Return(id)));
            for to in self.ids().filter(|&to| has_log && to != id) {
                let (delays, responds) = (state.delays > 0, bounds.witness == Some(to));
                let requests = [(true, Fate::Arrives), (delays, Fate::Delayed)];
                let responses = [(responds, Fate::ResponseLost), (delays && responds, Fate::ResponseDelayed)];
                for cause in possible(self.causes(facts, self.facts(state, to), responds)) {
                    let fates = possible(requests).chain(possible(responses));
                    steps.extend(fates.map(|fate| Transition::Send(id, to, cause, fate)));
                }
            }
        }
        steps.extend(state.delayed.into_iter().filter(|&message| message != NO_MESSAGE).map(Transition::Late));
        steps
    }

    fn after(&mut self, state: &ClusterState, step: Transition) -> Result<Option<ClusterState>, String> {
        catch(|| Some(self.take(*state, step)).filter(|after| after != state))
    }

    fn key(&mut self, state: &ClusterState) -> u64 {
        FxBuildHasher.hash_one(self.representative(state))
    }
}

fn possible<T, const N: usize>(choices: [(bool, T); N]) -> impl Iterator<Item = T> {
    choices.into_iter().filter_map(|(is_possible, choice)| is_possible.then_some(choice))
}

impl Explorer {
    /// Returns an explorer of a cluster whose nodes all have the injected bug.
    pub fn new(bounds: Bounds, planted: Option<Planted>) -> Self {
        let nodes = Settings::of(bounds.voters.into(), bounds.spares.into());
        let settings = Settings { witness: bounds.witness, planted, message_size: 256, forward_buffer: 0, ..nodes };
        Self {
            table: Table::new(settings, bounds.is_symmetric()),
            worlds: Worlds::default(),
            bounds,
            inputs: Vec::new(),
        }
    }

    /// Visits all states, or the nearest ones if there are more than `limit`. Fails with a shortest
    /// schedule that violates safety or ends in a state that `is_bad`.
    pub fn search(&mut self, limit: usize, is_bad: fn(&mut Self, &ClusterState) -> bool) -> Result<Coverage, String> {
        let first = self.first_states();
        search(self, &first, limit, is_bad).map_err(|schedule| self.describe(&schedule))
    }

    /// Returns how often the nodes have taken a step of this kind. The names are those
    /// of the rules in `Raft.lean`, and of the cases that `generations.rs` lists.
    pub fn count(&self, step: &str) -> usize {
        self.worlds.counts.get(step).copied().unwrap_or(0)
    }

    /// Returns whether the board with this id may be taken out. Any number of boards are replaced.
    /// But if all were blank, they would start another cluster.
    fn may_leave(&self, state: &ClusterState, id: Id) -> bool {
        self.ids().any(|other| other != id && self.facts(state, other).durable_log != 0)
    }

    fn ids(&self) -> std::ops::Range<Id> {
        0..self.bounds.voters + self.bounds.spares
    }

    fn facts(&self, state: &ClusterState, id: Id) -> &Facts {
        self.table.facts(state.nodes[usize::from(id)])
    }

    /// Returns the first states. They differ in the nodes whose power will be cut.
    fn first_states(&mut self) -> Vec<ClusterState> {
        let Bounds { delays, replacements, returns, changes, witness, .. } = self.bounds;
        let (taken_out, delayed) = ([NO_BOARD; IDS], [NO_MESSAGE; 2]);
        let mut first =
            ClusterState { taken_out, delayed, delays, replacements, returns, changes, ..Default::default() };
        for id in self.ids() {
            first.nodes[usize::from(id)] = if self.bounds.is_new { self.table.blank(id) } else { self.table.first(id) };
        }
        let counts = self.worlds.counts.clone();
        first.history = History::after(self.facts(&first, 0).log);
        let nodes = Vec::from_iter(self.ids().map(|id| *self.facts(&first, id)));
        first.world = self.worlds.first(&nodes);
        if self.bounds.has_leader {
            first = self.settle_after(first, Transition::Input(0, Input::Campaign));
        }
        if let Some(id) = self.bounds.replaced {
            first.replacements += 1;
            first = self.settle_after(first, Transition::Input(id, Input::Replace(first.replacements)));
            if let Some(witness) = witness.filter(|_| self.facts(&first, id).is_recovering) {
                first = self.settle_after(first, Transition::Send(0, witness, Cause::Silence, Fate::Arrives));
            }
            assert!(!self.facts(&first, id).is_recovering, "the new board of node {id} does not count");
        }
        if let Some(voters) = self.bounds.later_voters {
            first.changes += 1;
            first = self.settle_after(first, Transition::Input(0, Input::ChangeVoters(voters)));
            assert_eq!(self.table.logs[self.facts(&first, 0).committed].members, Members::voters(voters));
        }
        for &step in self.bounds.first_steps {
            first = self.take(first, step);
        }
        if let Some(id) = self.bounds.late_founding {
            first.delayed[0] = self.founding_request(id);
        }
        // What has led to the first states is not explored.
        self.worlds.counts = counts;
        let with_crash = |mut state: ClusterState, id: Id| {
            state.crashes[usize::from(id)] += 1;
            state
        };
        let crashing = self.ids().filter(|&id| witness != Some(id));
        let with_another = |state| crashing.clone().map(move |id| with_crash(state, id));
        (0..self.bounds.crashes).fold(vec![first], |all, _| all.into_iter().flat_map(with_another).collect())
    }

    /// Returns the second request that a node got when all boards were blank.
    fn founding_request(&mut self, to: Id) -> MessageId {
        let (from, witness, ids) = (Id::from(to == 0), self.bounds.witness, self.ids());
        let table = &mut self.table;
        let mut founder = table.blank(from);
        for id in ids.filter(|&id| id != from) {
            let request = table.step(founder, Input::Send(id, Cause::Tick)).1.expect("a first request");
            let peer = table.blank(id);
            let (peer, mut response) = table.step(peer, Input::Receive(request));
            if witness != Some(id) {
                response = table.step(peer, Input::Send(from, Cause::RecoveryRequest)).1;
            }
            // The first message of a blank board does not count, because its id may not be unique.
            let receive = Input::Receive(response.expect("a response"));
            founder = (0..2).fold(founder, |founder, _| table.step(founder, receive).0);
        }
        assert!(table.facts(founder).asks_again, "all nodes have responded");
        table.step(founder, Input::Send(to, Cause::Tick)).1.expect("a second request")
    }

    /// Returns why a node may send a message to another one now.
    fn causes(&self, sender: &Facts, receiver: &Facts, is_witness: bool) -> [(bool, Cause); 9] {
        let generation = |facts: &Facts| self.table.logs[facts.log].generation(receiver.board.id);
        let (is_leader, is_candidate) = (sender.role == Role::Leader, sender.role == Role::Candidate);
        let is_learner = sender.learners.contains(node(receiver.board.id));
        let promotes = is_leader && is_learner && !is_witness;
        [
            (!is_leader && !is_witness, Cause::Pending),
            (is_leader && !promotes || is_candidate && !is_witness || sender.is_recovering, Cause::Tick),
            (promotes, Cause::TickForLearner),
            // Without a response, a leader does not hand over.
            (self.bounds.witness.is_some() && is_leader || is_witness && is_candidate, Cause::Silence),
            (is_leader && !promotes && !is_witness, Cause::Heartbeat),
            (receiver.role == Role::Candidate && receiver.term == sender.term, Cause::VoteRequest),
            (receiver.is_recovering && !is_witness, Cause::RecoveryRequest),
            (!is_leader && !is_witness && receiver.term < sender.term, Cause::OutdatedRequest),
            (!is_witness && receiver.has_seat && generation(sender) != generation(receiver), Cause::OldVote),
        ]
    }

    /// Returns the state after a transition. A violation is a panic. A transition that the proof
    /// assumes not to happen has no effect.
    fn take(&mut self, state: ClusterState, transition: Transition) -> ClusterState {
        let after = self.apply(state, transition);
        if self.renews_beyond_bounds(&state, &after) {
            self.inputs.clear();
            return state;
        }
        if after.world == WorldId::EXCLUDED { state } else { after }
    }

    /// Returns whether a leader has renewed a term that is later than the last one to explore.
    fn renews_beyond_bounds(&self, before: &ClusterState, after: &ClusterState) -> bool {
        self.ids().map(|id| (self.facts(before, id), self.facts(after, id))).any(|(before, after)| {
            before.role == Role::Leader && after.role == Role::Candidate && before.term.0 > self.bounds.last_term
        })
    }

    fn apply(&mut self, mut state: ClusterState, transition: Transition) -> ClusterState {
        self.inputs.clear();
        let (mut message, fate) = match transition {
            Transition::Input(id, input) => (self.input(&mut state, id, input), Fate::Arrives),
            Transition::Send(from, to, cause, fate) => (self.input(&mut state, from, Input::Send(to, cause)), fate),
            Transition::Late(message) => (Some(message), Fate::Arrives),
            Transition::Return(id) => return self.put_back(state, id),
        };
        if fate != Fate::Delayed {
            message = message.and_then(|message| self.receive(&mut state, message));
        }
        match (message, fate) {
            (None, _) | (_, Fate::ResponseLost) => {}
            (Some(response), Fate::Arrives) => _ = self.receive(&mut state, response),
            (Some(message), Fate::Delayed | Fate::ResponseDelayed) => {
                *state.delayed.iter_mut().find(|slot| **slot == NO_MESSAGE).expect("at most two delays") = message;
                state.delays -= 1;
            }
        }
        // Messages without any further effect are dropped. Another board takes those of any term.
        let is_outdated = |message: MessageId| {
            let sent = &self.table.messages[message as usize];
            state.replacements + state.returns == 0 && sent.is_outdated(self.facts(&state, sent.message.to))
        };
        state.delayed = state
            .delayed
            .map(|message| if message == NO_MESSAGE || is_outdated(message) { NO_MESSAGE } else { message });
        state.delayed.sort_unstable();
        state
    }

    /// Returns the state after the board that was taken out and the present one change places.
    fn put_back(&mut self, mut state: ClusterState, id: Id) -> ClusterState {
        let (place, old) = (usize::from(id), state.taken_out[usize::from(id)]);
        state.returns -= 1;
        self.take_out(&mut state, id);
        state.nodes[place] = old;
        state
    }

    /// Cuts the power of the board with this id, and keeps it if it can return.
    fn take_out(&mut self, state: &mut ClusterState, id: Id) {
        let (place, board) = (usize::from(id), state.nodes[usize::from(id)]);
        if state.returns == 0 {
            state.taken_out = [NO_BOARD; IDS];
        } else if self.bounds.witness == Some(id) {
            state.taken_out[place] = board;
        } else {
            state.taken_out[place] = self.table.step(board, Input::Crash).0;
        }
    }

    /// Gives a message to its receiver. Returns the response if that is the witness.
    fn receive(&mut self, state: &mut ClusterState, id: MessageId) -> Option<MessageId> {
        let message = &self.table.messages[id as usize].message;
        let is_beyond = message.kind == "timeout-now" && self.facts(state, message.to).term.0 > self.bounds.last_term;
        if is_beyond { None } else { self.input(state, message.to, Input::Receive(id)) }
    }

    /// Gives a node an input, and checks the rules of the proof and the safety properties. Returns
    /// the message that the node sends.
    fn input(&mut self, state: &mut ClusterState, id: Id, input: Input) -> Option<MessageId> {
        let place = usize::from(id);
        self.inputs.push((id, input));
        let (before, (after, sent)) = (state.nodes[place], self.table.step(state.nodes[place], input));
        match input {
            Input::Crash => state.crashes[place] -= 1,
            Input::Replace(_) => {
                state.replacements -= 1;
                self.take_out(state, id);
            }
            Input::ChangeVoters(_) => state.changes -= 1,
            _ => {}
        }
        let claim = sent.and_then(|message| self.table.messages[message as usize].claim);
        if after != before || claim.is_some() {
            state.nodes[place] = after;
            let all = state.nodes.map(|state| *self.table.facts(state));
            let (nodes, before, after) = (&all[..self.ids().len()], self.table.facts(before), &all[place]);
            let (witness, history, logs) = (self.bounds.witness, state.history, &self.table.logs);
            let change = Change { id, input, before, after, nodes, witness, history, logs };
            state.world = self.worlds.follow(state.world, &change, claim, &self.table);
            if state.world == WorldId::EXCLUDED {
                return None;
            }
            state.history.check(&change);
            if state.crashes[place] == 0 && after.has_pending {
                self.input(state, id, Input::Flush);
            }
        }
        sent
    }

    /// Takes a transition, and then delivers all messages until they change nothing.
    fn settle_after(&mut self, state: ClusterState, transition: Transition) -> ClusterState {
        let state = self.take(state, transition);
        self.settle(state)
    }

    fn settle(&mut self, state: ClusterState) -> ClusterState {
        let arrives = |step: &Transition| matches!(step, Transition::Send(_, _, cause, Fate::Arrives) if *cause != Cause::Silence);
        let after = self.steps(&state).into_iter().filter(arrives).fold(state, |state, step| {
            // A leader may have begun a renewal since, and then needs no witness for its election.
            let asks_witness = matches!(step, Transition::Send(from, to, ..)
                if self.bounds.witness == Some(to) && self.facts(&state, from).role == Role::Candidate);
            if asks_witness { state } else { self.take(state, step) }
        });
        if after == state { state } else { self.settle(after) }
    }

    /// Returns whether no node can lead any more, although all nodes run, all messages arrive from
    /// now on, and no majority of the first voters has lost its log.
    pub fn is_dead_end(&mut self, state: &ClusterState) -> bool {
        // The log of the witness is lost with that of the node it voted for, until another node has
        // an entry of a later term.
        let is_lost = |&id: &Id| {
            let node = self.facts(state, id);
            let is_newest = self.ids().all(|other| self.facts(state, other).last_term <= node.term);
            let voted_for = node.vote.filter(|_| self.bounds.witness == Some(id) && is_newest);
            node.is_recovering || voted_for.is_some_and(|id| self.facts(state, id).is_recovering)
        };
        let has_lost_majority = 2 * (0..self.bounds.voters).filter(is_lost).count() > usize::from(self.bounds.voters);
        let last_term = std::mem::replace(&mut self.bounds.last_term, 13);
        let is_dead_end = !has_lost_majority && !self.continues(ClusterState { crashes: [0; IDS], ..*state });
        self.bounds.last_term = last_term;
        is_dead_end
    }

    /// Returns whether a leader commits its whole log if each node starts two elections.
    fn continues(&mut self, mut state: ClusterState) -> bool {
        let (witness, ids) = (self.bounds.witness, self.ids());
        let any = |this: &Self, state, is: fn(&Facts) -> bool| this.ids().any(|id| is(this.facts(&state, id)));
        let is_active = |node: &Facts| node.role == Role::Leader && node.committed == node.log;
        for id in ids.clone() {
            while self.facts(&state, id).has_pending {
                state = self.take(state, Transition::Input(id, Input::Flush));
            }
        }
        state = self.settle(state);
        for id in ids.clone().chain(ids).filter(|&id| witness != Some(id)) {
            if any(self, state, is_active) {
                break;
            }
            if self.facts(&state, id).role == Role::Leader {
                state = self.take(state, Transition::Input(id, Input::StepDown));
            }
            state = self.settle_after(state, Transition::Input(id, Input::Campaign));
            // The candidate asks the witness only if other nodes do not respond.
            let asks = self.facts(&state, id).role == Role::Candidate && any(self, state, |node| node.is_recovering);
            if let Some(witness) = witness.filter(|_| asks) {
                state = self.settle_after(state, Transition::Send(id, witness, Cause::Silence, Fate::Arrives));
            }
        }
        any(self, state, is_active)
    }

    /// Describes a schedule: each transition with the messages that arrive and the nodes that
    /// change, and the violation at the end, if there is one.
    fn describe(&mut self, schedule: &[(ClusterState, Transition)]) -> String {
        let mut lines = vec!["after these steps:".to_string()];
        for (number, &(state, transition)) in (1..).zip(schedule) {
            let result = catch(|| self.take(state, transition).nodes);
            lines.push(format!("{number:3}. {transition:?}"));
            for (_, input) in &self.inputs {
                let Input::Receive(message) = input else { continue };
                lines.push(format!("     {}", self.table.messages[*message as usize].message));
            }
            let changed = result.iter().flatten().zip(state.nodes).filter(|&(&after, before)| after != before);
            lines.extend(changed.map(|(&after, _)| format!("       {}", self.table.describe(after))));
            lines.extend(result.err());
        }
        lines.join("\n")
    }
}
