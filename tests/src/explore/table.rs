//! The states of single nodes as numbers. Each step from one state to another is computed once.

use std::hash::{DefaultHasher, Hash, Hasher};

use quoring_core::{Bootstrap, HardState, LogIndex, NodeId, NodeSet, Role, Term};
use quoring_ring::{DEFAULT_CRC32C, Kind, Record, Records};
use rustc_hash::FxHashMap;

use super::frames::{FrameId, Frames};
use super::logs::{LogId, Logs};
use super::play::{Input, Player, Start};
use super::symmetry::Images;
use crate::cluster::{BOOTSTRAP_ID, CLUSTER};
use crate::disk::{Disk, Log, LogEntry};
use crate::network::InFlight;
use crate::node::Node;
use crate::script::status_line;
use crate::short::node;

/// The number of a node's state.
pub type StateId = u32;

/// What the explorer needs to know about a node's state.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Facts {
    /// The role of the node.
    pub role: Role,
    /// Its term.
    pub term: Term,
    /// The term on its disk.
    pub durable_term: Term,
    /// The vote on its disk in that term.
    pub vote: Option<NodeId>,
    /// The term of its last entry.
    pub last_term: Term,
    /// Whether it recovers its log.
    pub is_recovering: bool,
    /// Whether it has records that are not durable.
    pub has_pending: bool,
    /// Its log.
    pub log: LogId,
    /// The part of its log that it knows to be committed.
    pub committed: LogId,
    /// The log on its disk.
    pub durable_log: LogId,
    /// The number of commands in its log.
    pub commands: u8,
    /// Its vote in its term, durable or not.
    pub new_vote: Option<NodeId>,
    /// Whether it knows the leader of its term, or leads, and its term and vote are durable.
    pub has_leader: bool,
    /// The nodes that have answered its present recovery request.
    pub answered: NodeSet,
    /// Those of them that are recovering, too.
    pub answered_blank: NodeSet,
    /// Whether that is the second request.
    pub asks_again: bool,
}

/// The result of an input.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Outcome {
    /// The state of the node after it.
    pub state: StateId,
    /// The frame that the node sends.
    pub sent: Option<FrameId>,
}

/// How a state was reached first.
#[derive(Clone, Copy, Debug)]
pub(super) enum Origin {
    /// It is the first state of the node with this id.
    First(u8),
    /// By this input in another state.
    Input(StateId, Input),
}

/// All states of single nodes that were reached, and the steps between them.
#[derive(Debug)]
pub struct Table {
    /// All logs.
    pub logs: Logs,
    /// All frames.
    pub frames: Frames,
    pub(super) images: Images,
    player: Player,
    states: Vec<Reached>,
    ids: FxHashMap<u64, StateId>,
    outcomes: FxHashMap<(StateId, Input), Outcome>,
    starts: Vec<Start>,
}

#[derive(Clone, Copy, Debug)]
struct Reached {
    origin: Origin,
    /// The index of the last start in `starts`.
    start: usize,
    facts: Facts,
}

/// What a test node shows.
pub(super) struct Seen {
    pub(super) hash: u64,
    pub(super) facts: Facts,
    pub(super) log: Vec<LogEntry>,
    pub(super) committed: usize,
    pub(super) durable_log: Vec<LogEntry>,
    pub(super) sent: Option<Vec<u8>>,
}

impl Table {
    /// Returns an empty table for these nodes.
    #[must_use]
    pub fn new(player: Player) -> Self {
        Self {
            logs: Logs::new(player.voters),
            frames: Frames::new(player.witness),
            images: Images::new(player.voters, player.spares, player.witness),
            player,
            states: Vec::new(),
            ids: FxHashMap::default(),
            outcomes: FxHashMap::default(),
            starts: Vec::new(),
        }
    }

    /// Returns what is known about a state.
    #[must_use]
    pub fn facts(&self, state: StateId) -> &Facts {
        &self.states[state as usize].facts
    }

    /// Returns the number of states and of steps.
    #[must_use]
    pub fn size(&self) -> (usize, usize) {
        (self.states.len(), self.outcomes.len())
    }

    pub(super) fn origin(&self, state: StateId) -> Origin {
        self.states[state as usize].origin
    }

    /// Returns the first state of a node. Its log has one entry, the configuration.
    ///
    /// # Errors
    /// The node panics.
    pub fn first(&mut self, id: u8) -> Result<StateId, String> {
        let mut disk = Disk::default();
        let records = Bootstrap { id: BOOTSTRAP_ID, voters: self.player.voters }.records(CLUSTER, DEFAULT_CRC32C);
        Records::new(&records).for_each(|record| disk.push(record.expect("whole records").bytes.to_vec()));
        self.start(Origin::First(id), Start { id, restarts: 0, disk })
    }

    /// Returns the result of an input.
    ///
    /// # Errors
    /// The node panics, or halts because it finds a conflict with a committed entry.
    pub fn step(&mut self, state: StateId, input: Input) -> Result<Outcome, String> {
        if let Some(outcome) = self.outcomes.get(&(state, input)) {
            return Ok(*outcome);
        }
        let outcome = match input {
            Input::Crash | Input::Replace => Outcome { state: self.restart(state, input)?, sent: None },
            _ => self.compute(state, input)?,
        };
        self.outcomes.insert((state, input), outcome);
        Ok(outcome)
    }

    /// Runs a node from its start in state `start` through these inputs, without the table. Returns
    /// the result of the last one, or `None` if the table lacks it.
    ///
    /// # Errors
    /// Like [`step`](Self::step).
    pub fn replay(&self, start: StateId, inputs: &[Input]) -> Result<Option<Outcome>, String> {
        let seen = self.see(self.states[start as usize].start, inputs)?;
        let sent = seen.sent.map(|bytes| self.frames.find(&bytes));
        let state = self.ids.get(&seen.hash).copied();
        Ok(state.filter(|_| sent != Some(None)).map(|state| Outcome { state, sent: sent.flatten() }))
    }

    fn compute(&mut self, state: StateId, input: Input) -> Result<Outcome, String> {
        let (start, mut inputs) = self.history(state);
        inputs.push(input);
        let seen = self.see(start, &inputs)?;
        let sent = seen.sent.clone().map(|bytes| {
            let to = match input {
                Input::Send(to, _) => node(to),
                Input::Receive(request) => self.frames.get(request).frame.from,
                _ => unreachable!("an input to which no node responds"),
            };
            let frame = InFlight { number: 0, from: node(self.starts[start].id), to, bytes };
            self.frames.id(frame, state, input)
        });
        Ok(Outcome { state: self.id(Origin::Input(state, input), start, &seen), sent })
    }

    fn restart(&mut self, state: StateId, input: Input) -> Result<StateId, String> {
        let (start, inputs) = self.history(state);
        let Start { id, restarts, .. } = self.starts[start];
        let disk = if input == Input::Replace {
            Disk::default()
        } else {
            self.player.play(&self.starts[start], &inputs, &self.frames, |node, _| {
                node.crash(0, 0);
                node.disk.clone()
            })?
        };
        self.start(Origin::Input(state, input), Start { id, restarts: restarts + 1, disk })
    }

    fn start(&mut self, origin: Origin, start: Start) -> Result<StateId, String> {
        let index = self.starts.len();
        self.starts.push(start);
        let seen = self.see(index, &[])?;
        let state = self.id(origin, index, &seen);
        if self.states[state as usize].start != index {
            // Another start led to the same state.
            self.starts.pop();
        }
        Ok(state)
    }

    /// Returns the last start of a node and its inputs since then.
    fn history(&self, state: StateId) -> (usize, Vec<Input>) {
        let Reached { start, mut origin, .. } = self.states[state as usize];
        let mut inputs = Vec::new();
        while let Origin::Input(before, input) = origin
            && !matches!(input, Input::Crash | Input::Replace)
        {
            inputs.push(input);
            origin = self.origin(before);
        }
        inputs.reverse();
        (start, inputs)
    }

    fn is_witness(&self, start: usize) -> bool {
        self.player.witness == Some(node(self.starts[start].id))
    }

    fn see(&self, start: usize, inputs: &[Input]) -> Result<Seen, String> {
        if self.is_witness(start) {
            let (witness, sent) = self.player.play_witness(&self.starts[start], inputs, &self.frames)?;
            return Ok(Seen::of_witness(&self.starts[start], &witness, sent));
        }
        let seen = self.player.play(&self.starts[start], inputs, &self.frames, Seen::of)?;
        match seen.facts.role {
            Role::Halted => Err("a node finds that the leader's log conflicts with a committed entry".into()),
            _ => Ok(seen),
        }
    }

    /// Returns the number of the state that a test node shows.
    fn id(&mut self, origin: Origin, start: usize, seen: &Seen) -> StateId {
        *self.ids.entry(seen.hash).or_insert_with(|| {
            let log = self.logs.id(&seen.log);
            let committed = self.logs.id(&seen.log[..seen.committed]);
            let durable_log = self.logs.id(&seen.durable_log);
            self.states.push(Reached { origin, start, facts: Facts { log, committed, durable_log, ..seen.facts } });
            self.states.len() as StateId - 1
        })
    }

    /// Returns the status of the node, as scripts show it.
    ///
    /// # Errors
    /// The node panics.
    pub fn describe(&self, state: StateId) -> Result<String, String> {
        let (start, inputs) = self.history(state);
        if self.is_witness(start) {
            let (witness, _) = self.player.play_witness(&self.starts[start], &inputs, &self.frames)?;
            let vote = witness.vote().map(|vote| format!("voted for {} in term {}", vote.node, vote.term));
            return Ok(format!("witness: {}", vote.as_deref().unwrap_or("blank")));
        }
        self.player.play(&self.starts[start], &inputs, &self.frames, |node, _| {
            node.apply();
            status_line(node)
        })
    }
}

impl Seen {
    fn of(node: &mut Node<'_>, sent: Option<Vec<u8>>) -> Self {
        let running = node.running.as_ref().expect("the node runs");
        let (status, hard, disk) = (running.raft.status(), node.disk.hard_state(), node.disk.log());
        let entries = |log: &Log| log.iter().map(|(_, entry)| *entry).collect::<Vec<_>>();
        let (log, durable_log) = (entries(running.log()), entries(disk));
        let commands = log.iter().filter(|entry| entry.kind == Kind::Command).count();
        let mut hasher = DefaultHasher::new();
        running.raft.hash_state(&mut hasher);
        log.iter().for_each(|entry| entry.chain.hash(&mut hasher));
        (disk.last(), disk.chain(disk.last()), hard).hash(&mut hasher);
        running.pending_records().for_each(|record| record.hash(&mut hasher));
        let pending = running.pending_records().filter_map(|record| Record::parse(record).ok());
        let pending_vote = pending.filter(|record| record.header.kind == Kind::Vote).last().map(|record| record.header);
        let is_durable = hard.term == status.term && pending_vote.is_none();
        let new_vote = match pending_vote {
            Some(header) => HardState::decode(status.term, header.flags, header.index_low).vote,
            None => hard.vote.filter(|_| is_durable),
        };
        let knows_leader = matches!(status.role, Role::Follower | Role::Leader) && status.leader.is_some();
        let (answered, asks_again) = running.raft.recovery_answers();
        let facts = Facts {
            role: status.role,
            term: status.term,
            durable_term: hard.term,
            vote: hard.vote,
            last_term: running.log().term(status.last).unwrap_or(Term::ZERO),
            // The status tells of the end only when it is durable.
            is_recovering: running.raft.consistent_at() == LogIndex::CEILING,
            has_pending: running.pending() > 0,
            log: 0,
            committed: 0,
            durable_log: 0,
            commands: commands as u8,
            new_vote,
            has_leader: knows_leader && is_durable,
            answered,
            answered_blank: status.recovering,
            asks_again,
        };
        Self { hash: hasher.finish(), facts, log, committed: status.committed.0 as usize, durable_log, sent }
    }
}
