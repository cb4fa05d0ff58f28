//! Handlers that keep their deadline: commands still take effect, and all nodes stay equal.

use quoring::typed::TypedState;
use serde::{Deserialize, Serialize};

use super::Board;
use crate::*;

/// What a handler does with its deadline.
#[derive(Clone, Copy, Default, PartialEq, Debug, Serialize, Deserialize)]
enum Handler {
    #[default]
    Removes,
    /// It keeps the deadline in this many calls, like one that clears equal deadlines one by one.
    Repeats(u16),
    /// It moves the deadline by a microsecond in this many calls.
    Creeps(u16),
    Keeps,
    SetsNow,
    MovesBack,
    Alternates,
}

#[derive(Clone, Default, PartialEq, Debug, Serialize, Deserialize)]
struct Timed {
    handler: Handler,
    deadline: Option<Timestamp>,
    /// A hash of all calls and commands, in their order and with their contexts.
    history: u64,
    /// Whether a command has ever seen a due deadline. With version 0.1.5, none can.
    has_skipped: bool,
}

impl Timed {
    fn record(&mut self, context: CommandContext) -> Timestamp {
        let now = context.time().expect("the time runs");
        self.history = (self.history ^ now.0 ^ context.index().0 << 40).wrapping_mul(0x100_0000_01B3).rotate_left(7);
        now
    }
}

impl TypedState for Timed {
    /// A new handler, and its deadline in milliseconds from now.
    type Command = Option<(Handler, i16)>;
    type Reply = ();

    fn apply_with_context(&mut self, command: Self::Command, context: CommandContext) {
        let now = self.record(context);
        self.has_skipped |= self.deadline.is_some_and(|deadline| deadline <= now);
        if let Some((handler, delay)) = command {
            self.handler = handler;
            self.deadline = Some(Timestamp(now.0.saturating_add_signed(1000 * i64::from(delay))));
        }
    }

    fn next_deadline(&self) -> Option<Timestamp> {
        self.deadline
    }

    fn handle_deadline_with_context(&mut self, context: CommandContext) {
        let (now, Timestamp(deadline)) = (self.record(context), self.deadline.expect("it is due"));
        let next = match &mut self.handler {
            Handler::Removes | Handler::Repeats(0) | Handler::Creeps(0) => None,
            Handler::Repeats(left) => Some(deadline).inspect(|_| *left -= 1),
            Handler::Creeps(left) => Some(deadline + 1).inspect(|_| *left -= 1),
            Handler::Keeps => Some(deadline),
            Handler::SetsNow => Some(now.0),
            Handler::MovesBack => Some(deadline.saturating_sub(1)),
            Handler::Alternates => Some(if deadline == 1 { 2 } else { 1 }),
        };
        self.deadline = next.map(Timestamp);
    }
}

type TimedBoard = Board<Timed, 64>;

/// The nodes save their snapshots after different entries, and one saves none.
fn start() -> (Nodes, [TimedBoard; 3]) {
    let tune = |config: &mut Config| {
        (config.time_stamps, config.snapshot_after) = (true, [1, 7, 1000][usize::from(config.id.get())]);
    };
    let cluster = Setup::tuned(tune).logs(64 * 1024, 4096).start();
    let boards = cluster.starting_at(0).map(|node| Board::install(node, &Timed::default(), |_| {}));
    sleep(ms(5000));
    (cluster, boards)
}

/// Sends commands with these handlers between restarts, and returns the state of all nodes.
fn run(seed: u64, handlers: &[Handler]) -> Timed {
    let (cluster, boards) = start();
    let (mut random, mut boards) = (Random::new(seed), Vec::from(boards));
    for _ in 0..20 {
        let command = (handlers[random.below(handlers.len())], [-900, 0, 0, 30, 700][random.below(5)]);
        boards[0].propose(&(random.below(3) > 0).then_some(command)).expect("the command is applied");
        sleep(ms([0, 5, 400][random.below(3)]));
        if random.below(3) == 0 {
            let board = boards.remove(random.below(3));
            if random.below(4) == 0 {
                board.node.erase();
            }
            boards.push(board.restart());
        }
        sleep(ms(5000));
        let states = [0, 1, 2].map(|board| boards[board].read());
        assert_eq!([&states[0]; 2], [&states[1], &states[2]], "seed {seed}");
        cluster.leader();
    }
    boards[0].read()
}

#[test]
fn nodes_that_replay_or_restore_make_the_same_calls_as_the_others() {
    use Handler::*;
    let handlers = [Removes, Repeats(300), Repeats(5000), Creeps(5000), Keeps, SetsNow, MovesBack, Alternates];
    on_both_front_ends(|| (1..=4).for_each(|seed| assert!(run(seed, &handlers).has_skipped)));
}

#[test]
fn a_handler_that_moves_on_gets_all_its_calls_before_the_next_command() {
    use Handler::*;
    let handlers = [Repeats(40), Repeats(200), Repeats(4096), Creeps(20_000)];
    on_both_front_ends(|| (1..=2).for_each(|seed| assert!(!run(seed, &handlers).has_skipped)));
}

#[test]
fn a_kept_deadline_is_reported_until_its_correction_and_causes_no_entries() {
    on_both_front_ends(|| {
        let (cluster, [first, second, third]) = start();
        let cause = |board: &TimedBoard| board.node.health(&mut Diagnosis::new()).present.cause;
        first.propose(&Some((Handler::SetsNow, 0))).unwrap();
        sleep(ms(100));
        assert_eq!(second.reported.get(), Some(UpdateError::DeadlineKept));
        let boards = [first, second, third].map(Board::restart);
        sleep(ms(10_000));
        let last = cluster.leader().status().last;
        sleep(ms(60_000));
        assert_eq!((boards.each_ref().map(cause), cluster.leader().status().last), ([Cause::STUCK_TIMER; 3], last));
        boards[0].propose(&Some((Handler::Removes, 100))).unwrap();
        sleep(ms(1000));
        assert_eq!((boards.each_ref().map(cause), boards[1].read().deadline), ([Cause::NONE; 3], None));
    });
}
