//! The states of single nodes and their messages as numbers. Each step from one state to another is
//! computed once, by running a core through its inputs since its last start.
//!
//! The witness is one more node. Its inputs are messages only, and it responds to each of them at
//! once. Its vote is durable at once, so restarts change nothing.

use std::hash::{DefaultHasher, Hash, Hasher};

use quoring_core::{
    Config, Instant, LogIndex, NodeId, NodeSet, Role, Term, Witness, WitnessAction, WitnessRecord, WitnessVote,
};
use quoring_ring::Kind;
use rustc_hash::FxHashMap;

use super::generations::{Board, Claim};
use super::history::{LogId, Logs};
use super::symmetry::Images;
use super::{Cause, FOUNDING_BOARD, Input};
use crate::disk::Disk;
use crate::log::LogEntry;
use crate::node::Node;
use crate::replicator::MessageBuilder;
use crate::{BOOTSTRAP_ID, Id, InFlight, Settings, hash, node, used_board_record};

/// The time of all inputs except for election timeouts. Normalized nodes do not notice that it
/// stands still.
const NOW: Instant = Instant(10_000_000);

/// A time at which every timeout has ended.
const LATER: Instant = Instant(20_000_000);

pub(super) type StateId = u32;
pub(super) type MessageId = u32;

/// The state of a node after an input, and the message that it sends.
type Outcome = (StateId, Option<MessageId>);

/// What the explorer needs to know about a node's state.
#[derive(Clone, Copy, Default)]
pub(super) struct Facts {
    pub(super) board: Board,
    /// Whether its disk says that it may count.
    pub(super) has_seat: bool,
    /// The generation that a witness stores as its own.
    pub(super) witness_generation: u8,
    pub(super) role: Role,
    pub(super) term: Term,
    pub(super) learners: NodeSet,
    /// The term and the vote on its disk.
    pub(super) durable_term: Term,
    pub(super) vote: Option<Id>,
    /// Whether it has records that are not durable.
    pub(super) has_pending: bool,
    /// Its log, the part that it knows to be committed, and the log on its disk.
    pub(super) log: LogId,
    pub(super) committed: LogId,
    pub(super) durable_log: LogId,
    /// The term of its last entry, and the number of commands in its log.
    pub(super) last_term: Term,
    pub(super) commands: u8,
    pub(super) is_recovering: bool,
    /// Whether all nodes have responded to its first recovery request.
    pub(super) asks_again: bool,
}

/// A message, and a state and an input that make its sender send it.
pub(super) struct SentMessage {
    pub(super) message: InFlight,
    pub(super) sender: StateId,
    pub(super) input: Input,
    pub(super) claim: Option<Claim>,
    term: Term,
    is_from_witness: bool,
}

impl SentMessage {
    /// Whether the receiver ignores it from now on, as long as it does not lose its disk.
    pub(super) fn is_outdated(&self, receiver: &Facts) -> bool {
        let (is_leader, is_candidate) = (receiver.role == Role::Leader, receiver.role == Role::Candidate);
        let is_useful_in_term = match self.message.kind {
            // A recovering node also takes messages of earlier terms.
            "recover" | "recover-response" | "witness-request" | "witness-response" => return false,
            "append-ok" | "append-refused" => is_leader,
            "vote-granted" | "vote-refused" => is_candidate || is_leader && self.is_from_witness,
            "request-vote" => receiver.vote.is_none(),
            _ => true,
        };
        self.term < receiver.durable_term || self.term == receiver.durable_term && !is_useful_in_term
    }
}

/// A start of a node: its board, how often the node has started before, and its disk.
struct Start(Board, u8, Disk);

#[derive(Clone, Copy)]
struct Reached {
    /// The state and the input that led here first; `None` for the first state of a node.
    origin: Option<(StateId, Input)>,
    /// The place of the last start in `starts`.
    start: usize,
    facts: Facts,
}

/// What a node shows after some inputs.
#[derive(Default)]
struct Seen {
    hash: u64,
    facts: Facts,
    /// The logs of the facts.
    logs: [Vec<LogEntry>; 3],
    sent: Option<Vec<u8>>,
}

pub(super) struct Table {
    pub(super) logs: Logs,
    pub(super) images: Images,
    pub(super) messages: Vec<SentMessage>,
    message_ids: FxHashMap<Vec<u8>, MessageId>,
    states: Vec<Reached>,
    state_ids: FxHashMap<u64, StateId>,
    outcomes: FxHashMap<(StateId, Input), Outcome>,
    starts: Vec<Start>,
    settings: Settings,
}

impl Table {
    pub(super) fn new(settings: Settings, is_symmetric: bool) -> Self {
        let (messages, message_ids, states, state_ids, outcomes, starts) = Default::default();
        let (logs, images) = (Logs::new(settings.voters), Images::new(&settings, is_symmetric));
        Self { logs, images, messages, message_ids, states, state_ids, outcomes, starts, settings }
    }

    pub(super) fn facts(&self, state: StateId) -> &Facts {
        &self.states[state as usize].facts
    }

    /// Returns how a state was reached first, or the id of the node if it is its first state.
    pub(super) fn origin(&self, state: StateId) -> Result<(StateId, Input), Id> {
        let Reached { origin, start, .. } = self.states[state as usize];
        origin.ok_or(self.starts[start].0.id)
    }

    /// Returns the first state of a node. Its log has one entry, the configuration.
    pub(super) fn first(&mut self, id: Id) -> StateId {
        let mut disk = Disk::from_the_factory(self.settings.voters);
        disk.push(used_board_record());
        self.start(None, Start(Board { id, number: 0 }, 0, disk))
    }

    /// Returns the first state of a node in a new cluster.
    pub(super) fn blank(&mut self, id: Id) -> StateId {
        let first = self.first(id);
        self.step(first, Input::Replace(FOUNDING_BOARD)).0
    }

    pub(super) fn step(&mut self, state: StateId, input: Input) -> Outcome {
        if let Some(outcome) = self.outcomes.get(&(state, input)) {
            return *outcome;
        }
        let ((start, inputs), origin) = (self.history(state), Some((state, input)));
        let Start(board, restarts, _) = self.starts[start];
        let outcome = if let Input::Crash | Input::Replace(_) = input {
            let disk = (input == Input::Crash).then(|| self.play(start, &inputs, |node, _| node.disk.clone()));
            let board = if let Input::Replace(number) = input { Board { number, ..board } } else { board };
            (self.start(origin, Start(board, restarts + 1, disk.unwrap_or_default())), None)
        } else {
            let seen = self.see(start, &[&inputs[..], &[input]].concat());
            (self.state_id(origin, start, &seen), seen.sent.map(|bytes| self.message_id(board.id, bytes, state, input)))
        };
        *self.outcomes.entry((state, input)).or_insert(outcome)
    }

    /// Runs a node from the state after a start through these inputs, without the table. Returns
    /// the result of the last one, or `None` if the table lacks it.
    pub(super) fn replay(&self, start: StateId, inputs: &[Input]) -> Option<Outcome> {
        let seen = self.see(self.states[start as usize].start, inputs);
        let sent = if let Some(bytes) = seen.sent { Some(*self.message_ids.get(&bytes)?) } else { None };
        Some((*self.state_ids.get(&seen.hash)?, sent))
    }

    /// Returns the status of the node, as scripts show it.
    pub(super) fn describe(&self, state: StateId) -> String {
        let ((start, inputs), facts) = (self.history(state), self.facts(state));
        if self.settings.witness == Some(self.starts[start].0.id) {
            return format!("the witness voted for {:?} in term {}", facts.vote, facts.term);
        }
        self.play(start, &inputs, |node, _| {
            node.apply();
            node.to_string()
        })
    }

    fn start(&mut self, origin: Option<(StateId, Input)>, start: Start) -> StateId {
        let (place, known) = (self.starts.len(), self.states.len());
        self.starts.push(start);
        let state = self.state_id(origin, place, &self.see(place, &[]));
        // Another start may have led to the same state.
        self.starts.truncate(place + self.states.len() - known);
        state
    }

    fn state_id(&mut self, origin: Option<(StateId, Input)>, start: usize, seen: &Seen) -> StateId {
        *self.state_ids.entry(seen.hash).or_insert_with(|| {
            let [log, committed, durable_log] = seen.logs.each_ref().map(|log| self.logs.id(log));
            self.states.push(Reached { origin, start, facts: Facts { log, committed, durable_log, ..seen.facts } });
            self.states.len() as StateId - 1
        })
    }

    fn message_id(&mut self, from: Id, bytes: Vec<u8>, sender: StateId, input: Input) -> MessageId {
        *self.message_ids.entry(bytes).or_insert_with_key(|bytes| {
            let message = InFlight::new(from, bytes[7], bytes.clone());
            let (term, is_from_witness) = (message.decode().term, self.settings.witness == Some(from));
            self.messages.push(SentMessage {
                claim: Claim::of(&message),
                message,
                sender,
                input,
                term,
                is_from_witness,
            });
            self.messages.len() as MessageId - 1
        })
    }

    /// Returns the last start of a node and its inputs since then.
    fn history(&self, state: StateId) -> (usize, Vec<Input>) {
        let origins = std::iter::successors(self.origin(state).ok(), |&(before, _)| self.origin(before).ok());
        let inputs =
            origins.map(|(_, input)| input).take_while(|input| !matches!(input, Input::Crash | Input::Replace(_)));
        (self.states[state as usize].start, Vec::from_iter(inputs).into_iter().rev().collect())
    }

    /// Starts a node and gives it these inputs. `see` gets it, with the message of the last input.
    fn play<T>(&self, start: usize, inputs: &[Input], see: impl FnOnce(&mut Node, Option<Vec<u8>>) -> T) -> T {
        let Start(board, restarts, disk) = &self.starts[start];
        // With these seeds, all starts of a node have different instance numbers.
        let settings = Settings { seed: 6 + u64::from(*restarts) + 32 * u64::from(board.number), ..self.settings };
        let (mut node, mut sent) = (Node { id: board.id, disk: disk.clone(), ..Node::default() }, None);
        node.start(&settings, NOW);
        for &input in inputs {
            node.call(|raft| raft.normalize(NOW));
            sent = None;
            match input {
                Input::Campaign => node.call(|raft| raft.campaign(LATER)),
                Input::StepDown => node.call(|raft| raft.handle_timeout(LATER)),
                // A node never appends the same command before and after a restart.
                Input::Propose => node.call(|raft| raft.append_command(&[*restarts])),
                Input::ChangeVoters(voters) => node.call(|raft| raft.change_voters(NOW, voters)),
                Input::Send(to, cause) => sent = send(&mut node, to, cause, settings.message_size),
                Input::Receive(message) => node.receive(NOW, &self.messages[message as usize].message.bytes),
                Input::Flush => _ = node.flush(NOW, 1),
                Input::Crash | Input::Replace(_) => unreachable!("the inputs since the last start"),
            }
        }
        node.call(|raft| raft.normalize(NOW));
        node.raft().assert_invariants();
        see(&mut node, sent)
    }

    fn see(&self, start: usize, inputs: &[Input]) -> Seen {
        let Start(board, restarts, _) = self.starts[start];
        if self.settings.witness != Some(board.id) {
            return self.play(start, inputs, |node, sent| Seen::of(board, node, sent));
        }
        let mut witness = self.start_witness(board, restarts);
        witness.plant(self.settings.planted);
        let (mut response, mut sent) = ([0; Witness::FRAME], None);
        for input in inputs {
            let Input::Receive(message) = input else { unreachable!("a witness only receives messages") };
            sent = match witness.handle_message(&self.messages[*message as usize].message.bytes, &mut response) {
                Ok(WitnessAction::Respond { len, .. }) => Some(response[..len].to_vec()),
                _ => None,
            };
        }
        let (term, vote) = witness.vote().map_or((Term::ZERO, None), |vote| (vote.term, Some(vote.node.get())));
        let facts = Facts { term, durable_term: term, vote, is_recovering: vote.is_none(), ..Facts::default() };
        let witness_generation = witness.record().map_or(0, |record| record.generation);
        let facts = Facts { board, has_seat: vote.is_some(), witness_generation, ..facts };
        // Its challenge changes with each seat that it takes, and only this text shows it.
        let memory = format!("{witness:?}");
        Seen { hash: hash((board, restarts, witness.vote(), memory)), facts, sent, ..Seen::default() }
    }

    fn start_witness(&self, Board { id, number }: Board, restarts: u8) -> Witness {
        // A vote before the first term, so that the witness is not blank and prefers no node.
        let vote = WitnessVote { bootstrap_id: BOOTSTRAP_ID, term: Term::ZERO, node: node(id) };
        let vote = (restarts == 0 && self.settings.voters.contains(node(id))).then_some(vote);
        // All starts have different instance numbers, and all boards different challenges.
        let seed = 2 * u64::from(restarts) + 1 + (u64::from(number) << 16);
        let record = vote.map(|vote| WitnessRecord { vote, generation: 0, voted_generation: 0 });
        Witness::from_record(&Config { seed, ..self.settings.config(id) }, record)
    }
}

fn send(sender: &mut Node, to: Id, cause: Cause, size: usize) -> Option<Vec<u8>> {
    if cause == Cause::Silence {
        sender.call(|raft| raft.miss_responses(NOW));
    }
    if matches!(cause, Cause::Tick | Cause::TickForLearner | Cause::Heartbeat | Cause::Silence) {
        sender.call(|raft| raft.handle_timeout(NOW));
    }
    sender.call(|raft| match cause {
        Cause::Pending | Cause::Tick | Cause::TickForLearner | Cause::Silence => {}
        Cause::Heartbeat => raft.hold_entries(node(to)),
        Cause::VoteRequest => raft.repeat_vote(node(to)),
        Cause::RecoveryRequest => raft.repeat_recovery(node(to)),
        Cause::OutdatedRequest => raft.tell_term(node(to)),
        Cause::OldVote => raft.tell_generation(node(to)),
    });
    let from = sender.id;
    let is_confirmation = |message: &[u8]| InFlight::new(from, to, message.to_vec()).is("confirm-leadership");
    let mut messages = std::iter::from_fn(|| MessageBuilder::plan(sender, NOW, to, size)?.finish(sender, NOW).ok());
    messages.find(|message| cause != Cause::TickForLearner || !is_confirmation(message))
}

impl Seen {
    fn of(board: Board, node: &mut Node, sent: Option<Vec<u8>>) -> Self {
        let (running, status, hard, disk) = (node.running(), node.status(), node.disk.hard_state(), &node.disk.log);
        assert!(status.role != Role::Halted, "a node finds that the leader's log conflicts with a committed entry");
        let (log, mut hasher) = (&running.log.entries, DefaultHasher::new());
        running.raft().hash_state(&mut hasher);
        (board, running.log.end().chain, disk.end().chain, hard, &running.pending).hash(&mut hasher);
        let facts = Facts {
            board,
            has_seat: hard.is_voter,
            role: status.role,
            term: status.term,
            learners: status.members.learners,
            durable_term: hard.term,
            vote: hard.vote.map(NodeId::get),
            has_pending: !running.pending.is_empty(),
            last_term: running.log.end().after.term,
            commands: log.iter().filter(|entry| entry.kind == Kind::Command).count() as u8,
            // The status tells of the end only when it is durable.
            is_recovering: running.raft().consistent_at() == LogIndex::CEILING,
            asks_again: running.raft().asks_again(),
            ..Facts::default()
        };
        let logs = [log, &log[..status.committed.0 as usize], &disk.entries].map(<[_]>::to_vec);
        Self { hash: hasher.finish(), facts, logs, sent }
    }
}
