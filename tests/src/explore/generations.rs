//! Checks that the cores follow the rules of `tests/proof/Raft.lean`.
//!
//! A `World` is the state `w` of these rules. After each input of a core, it takes the steps that
//! explain what the core did. If a condition of a step does not hold, the error names both as in
//! the proof, for instance `elect: sameGeneration`.
//!
//! | proof | cores |
//! |---|---|
//! | `Board` | an id and a disk; it stays the same board when it restarts or returns |
//! | `log` | the log on the disk, so a power cut is no step |
//! | `seat` | the generation in that log when the disk began to say that the board may count |
//! | `candidate` | the log on the disk when the board's vote for itself is durable |
//! | `voted`, `acknowledged` | the messages that a board has sent, with its true seat then |
//! | `leaderLog` | the log of the leader, with the entries that are not durable |
//! | `raise b` | the entry of a generation that a leader appends when it gets a message of `b` |
//!
//! Steps are counted by the names of their rules, so that a test can tell what it has reached. So
//! are these cases: `elect by half`, `commit by half`, `takeSeat after a change`,
//! `old board votes`, `old witness votes`, `old witness takes a seat`, and those named below.
//!
//! # What is not proved
//! - A blank board of a new cluster gets the seat of generation 0 (`start`). In the proof, the
//!   first boards have it from the beginning.
//! - A board may vote in a term whose leader it has forgotten (`vote after following`). That is no
//!   step, so `elect: votes` fails if an election needs such a vote.
//!
//! # What is not checked
//! - Schedules against the assumption `notAllLost` of `Boards.lean`. They end there (`all lost`).
//! - Two boards with one id that run at once. They take turns, and restart each time.
//! - Snapshots, reads and leases.
//! - Full logs, with which the leader of two voters may commit entries of earlier terms.

mod claim;
mod quorum;
mod steps;
mod witness;

use std::collections::BTreeMap;
use std::rc::Rc;

use rustc_hash::FxHashMap;

pub(super) use self::claim::Claim;
use self::quorum::{AllLost, BoardAnswer, Lost};
use super::Input;
use super::change::Change;
use super::history::LogId;
use super::symmetry::Renaming;
use super::table::{Facts, Table};
use crate::Id;

/// A board with the id of a node. Number 0 is the first one.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Default)]
pub(super) struct Board {
    pub(super) id: Id,
    pub(super) number: u8,
}

/// The generation of the seat of a board, if it has one.
type Seat = Option<u8>;

/// What the rules need to know besides the logs of the boards.
#[derive(Clone, PartialEq, Eq, Hash, Default)]
struct World {
    boards: BTreeMap<Board, BoardState>,
    /// The log with which a board was a candidate in a term.
    candidates: BTreeMap<(u8, Board), LogId>,
    /// `voted`, and for a witness also `supports`. The list is sorted.
    votes: Vec<Vote>,
    /// The longest log that a board has acknowledged in a term with a seat, or without one.
    acknowledged: BTreeMap<(u8, BoardAnswer), LogId>,
    /// The leader of each term.
    leaders: BTreeMap<u8, Leader>,
    /// The board for which the last entry of a log raises the generation.
    raised: BTreeMap<LogId, Board>,
    /// The list is sorted.
    lost: Vec<Lost>,
}

#[derive(Clone, Copy, PartialEq, Eq, Hash, Default)]
struct BoardState {
    /// For a witness, this is `lastVote`.
    current_term: u8,
    followed_term: u8,
    seat: Seat,
    /// The node that a witness stood for last, and the generation of that node.
    supports: Option<(Id, u8)>,
}

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
struct Vote {
    term: u8,
    answer: BoardAnswer,
    who: Id,
    /// The last entry of the candidate, which stands for its log.
    last: (u8, u8),
}

#[derive(Clone, Copy, PartialEq, Eq, Hash)]
struct Leader {
    id: Id,
    elected_log: LogId,
    log: LogId,
    /// The longest log that it has committed by the rule `commit`.
    committed: LogId,
}

/// The number of a world.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Default)]
pub(super) struct WorldId(u32);

impl WorldId {
    /// The result of a step that the proof assumes not to happen.
    pub(super) const EXCLUDED: Self = Self(u32::MAX);
}

/// All worlds so far. They have numbers, so that the state of a cluster stays small.
#[derive(Default)]
pub(super) struct Worlds {
    all: Vec<Rc<World>>,
    ids: FxHashMap<Rc<World>, WorldId>,
    images: FxHashMap<(WorldId, Renaming), WorldId>,
    pub(super) counts: FxHashMap<&'static str, usize>,
}

/// A world that takes the steps for one input of a board.
struct Steps<'a> {
    world: World,
    change: &'a Change<'a>,
    counts: &'a mut FxHashMap<&'static str, usize>,
}

impl Worlds {
    /// Returns the world of the first boards. Those that are not blank have generation 0.
    pub(super) fn first(&mut self, nodes: &[Facts]) -> WorldId {
        let state = |node: &Facts| {
            let term = node.durable_term.0 as u8;
            BoardState { current_term: term, followed_term: term, seat: node.has_seat.then_some(0), supports: None }
        };
        let boards = nodes.iter().map(|node| (node.board, state(node))).collect();
        self.id(World { boards, ..World::default() })
    }

    /// Returns the world after an input. `sent` is what the board claims in the message that it
    /// sends.
    pub(super) fn follow(&mut self, id: WorldId, change: &Change<'_>, sent: Option<Claim>, table: &Table) -> WorldId {
        let mut steps = Steps { world: World::clone(&self.all[id.0 as usize]), change, counts: &mut self.counts };
        let received = match change.input {
            Input::Receive(message) => Some(&table.messages[message as usize]),
            _ => None,
        };
        if let Input::Replace(_) = change.input {
            steps.world.boards.insert(change.after.board, BoardState::default());
        } else if change.witness == Some(change.id) {
            steps.follow_witness(sent);
        } else if let Err(AllLost) = steps.follow(sent, received.map(|message| table.facts(message.sender).board)) {
            steps.count("all lost");
            return WorldId::EXCLUDED;
        }
        let mut world = steps.world;
        world.forget(change);
        self.id(world)
    }

    /// Returns the world in which the nodes have other ids.
    pub(super) fn renamed(&mut self, id: WorldId, renaming: Renaming) -> WorldId {
        if let Some(image) = self.images.get(&(id, renaming)) {
            return *image;
        }
        let image = self.id(self.all[id.0 as usize].renamed(renaming));
        *self.images.entry((id, renaming)).or_insert(image)
    }

    fn id(&mut self, world: World) -> WorldId {
        *self.ids.entry(Rc::new(world)).or_insert_with_key(|world| {
            self.all.push(Rc::clone(world));
            WorldId(self.all.len() as u32 - 1)
        })
    }
}

impl World {
    /// Returns this world with other ids. No board was replaced, so `raised` and `lost` name none.
    fn renamed(&self, new: Renaming) -> Self {
        let board = |old: Board| Board { id: new.id(old.id), ..old };
        let answer = |old: BoardAnswer| BoardAnswer { board: board(old.board), ..old };
        let state = |old: BoardState| BoardState { supports: old.supports.map(|(id, seat)| (new.id(id), seat)), ..old };
        let vote = |old: &Vote| Vote { answer: answer(old.answer), who: new.id(old.who), ..*old };
        let mut votes = Vec::from_iter(self.votes.iter().map(vote));
        votes.sort_unstable();
        Self {
            boards: self.boards.iter().map(|(&key, &old)| (board(key), state(old))).collect(),
            candidates: self.candidates.iter().map(|(&(term, key), &log)| ((term, board(key)), log)).collect(),
            votes,
            acknowledged: self.acknowledged.iter().map(|(&(term, key), &log)| ((term, answer(key)), log)).collect(),
            leaders: self.leaders.iter().map(|(&term, &old)| (term, Leader { id: new.id(old.id), ..old })).collect(),
            raised: self.raised.clone(),
            lost: self.lost.clone(),
        }
    }

    /// Forgets what no rule needs any more, so that fewer states differ.
    fn forget(&mut self, change: &Change<'_>) {
        self.acknowledged.retain(|&(term, _), _| change.leader(term).is_some());
    }
}

impl Steps<'_> {
    /// Returns the state of the board that got the input.
    fn own(&mut self) -> &mut BoardState {
        self.world.boards.get_mut(&self.change.after.board).expect("a known board")
    }

    fn count(&mut self, step: &'static str) {
        *self.counts.entry(step).or_default() += 1;
    }

    /// Returns that board with its present seat.
    fn answer(&self) -> BoardAnswer {
        let board = self.change.after.board;
        BoardAnswer { board, seat: self.world.boards[&board].seat }
    }

    /// Returns whether it has a seat, and another board has a later one for the same id.
    fn is_old(&self) -> bool {
        let BoardAnswer { board, seat } = self.answer();
        seat.is_some() && self.world.boards.iter().any(|(other, state)| other.id == board.id && state.seat > seat)
    }

    /// Checks a condition that says that something exists, and returns it.
    fn require<T>(&self, rule: &str, condition: &str, found: Option<T>) -> T {
        self.change.check(rule, condition, found.is_some());
        found.expect("the check has passed")
    }
}

/// Adds an item to a sorted list that lacks it.
fn insert<T: Ord>(list: &mut Vec<T>, item: T) {
    if let Err(place) = list.binary_search(&item) {
        list.insert(place, item);
    }
}
