//! New firmware with a new field and a new command: as the guide says, and with each mistake.

use quoring::typed::{Error, TypedState};
use serde::{Deserialize, Serialize};

use super::{Board, start};
use crate::*;

#[derive(Clone, Serialize, Deserialize)]
struct OldTank {
    litres: u32,
}

#[derive(Serialize, Deserialize)]
enum OldCommand {
    Add(u32),
}

impl TypedState for OldTank {
    type Command = OldCommand;
    type Reply = u32;

    fn apply(&mut self, OldCommand::Add(litres): OldCommand) -> u32 {
        self.litres += litres;
        self.litres
    }
}

/// The tank of the new firmware. Unless it is `CAREFUL`, it pays no heed to versions.
#[derive(Clone, PartialEq, Debug, Serialize, Deserialize)]
struct Tank<const CAREFUL: bool> {
    litres: u32,
    commands: u32,
}

#[derive(Serialize, Deserialize)]
enum Command {
    Add(u32),
    Drain,
}

impl<const CAREFUL: bool> TypedState for Tank<CAREFUL> {
    type Command = Command;
    type Reply = u32;

    fn apply(&mut self, command: Command) -> u32 {
        self.litres = match command {
            Command::Add(litres) => self.litres + litres,
            Command::Drain => 0,
        };
        self.litres
    }

    fn apply_with_context(&mut self, command: Command, context: CommandContext) -> u32 {
        if !CAREFUL || context.command_version() >= 1 {
            self.commands += 1;
        }
        self.apply(command)
    }

    fn version_of(command: &Command) -> u8 {
        (CAREFUL && matches!(command, Command::Drain)).into()
    }
}

/// The old state fills its bytes from 128 liters on, so the new field lies behind them.
type OldBoard = Board<OldTank, 2>;

const OLD: OldTank = OldTank { litres: 0 };

/// Longer than it takes to elect a leader and to ask all members.
const SOON: Duration = ms(4000);

/// Returns old boards with 200 liters and with snapshots, the leader first.
fn old_boards() -> (Nodes, [OldBoard; 3]) {
    let (cluster, boards) = start(&OLD);
    (0..10).for_each(|_| _ = boards[0].propose(&OldCommand::Add(20)).unwrap());
    sleep(SOON);
    (cluster, boards)
}

fn update<const CAREFUL: bool>(node: Member, commands: u32) -> Board<Tank<CAREFUL>, 16> {
    let board = Board::install(node, &Tank { litres: 0, commands }, |config| config.command_version = 1);
    sleep(SOON);
    board
}

/// Replaces an old board while the others fill their logs, so that it gets the leader's snapshot.
fn replace(old: OldBoard, mut go_on: impl FnMut()) -> OldBoard {
    old.node.erase();
    (0..300).for_each(|_| go_on());
    let blank = old.restart();
    sleep(SOON);
    blank
}

#[test]
fn a_new_field_and_a_new_command_arrive_node_by_node() {
    on_both_front_ends(|| {
        let (cluster, [first, second, third]) = old_boards();
        let second = update::<true>(second.node, 0);
        assert_eq!(second.propose(&Command::Drain), Err(Error::CommandTooNew { version: 1 }));
        first.node.hand_over(second.node);
        let third = replace(third, || _ = second.propose(&Command::Add(1)).unwrap());
        assert_eq!(third.propose(&OldCommand::Add(1)), Ok(501), "an old board has restored a new snapshot");
        let differs = |event: &Event| matches!(event, Event::StateDiffers { .. });
        assert!(!second.node.events().iter().any(differs));

        let first = update::<true>(first.node, 0);
        assert_eq!(first.propose(&Command::Add(1)), Ok(502));
        let third = update::<true>(third.node, 0);
        assert_eq!(third.propose(&Command::Drain), Ok(0));
        assert_eq!(first.propose(&Command::Add(7)), Ok(7));
        cluster.kill();
        let boards = [first, second, third].map(Board::restart);
        cluster.leader();
        boards.iter().for_each(|board| assert_eq!(board.read(), Tank { litres: 7, commands: 2 }));
    });
}

#[test]
fn an_old_leader_refuses_a_command_that_comes_too_early() {
    on_both_front_ends(|| {
        let (cluster, [leader, follower, _]) = old_boards();
        assert_eq!(update::<false>(follower.node, 0).propose(&Command::Drain), Err(Error::UnknownCommand));
        assert_eq!((leader.read().litres, cluster.each(|node| node.halted())), (200, vec![None; 3]));
    });
}

#[test]
fn an_old_board_halts_at_a_command_that_it_does_not_know_and_applies_it_when_it_is_updated() {
    on_both_front_ends(|| {
        let (_, [first, second, old]) = old_boards();
        let [first, _] = [first, second].map(|board| update::<false>(board.node, 0));
        if old.node.leads() {
            old.node.hand_over(first.node);
        }
        assert_eq!(first.propose(&Command::Drain), Ok(0));
        let index = first.node.status().applied;
        sleep(SOON);
        assert_eq!(old.node.halted(), Some(Halt::UnknownCommand(index)));
        assert!(old.node.status().applied < index);
        assert_eq!(update::<false>(old.node, 0).read().litres, 0);
    });
}

#[test]
fn an_old_board_refuses_a_snapshot_whose_new_field_is_in_use() {
    on_both_front_ends(|| {
        // With no liters, the new field lies within the bytes of the old board, and else behind.
        for litres in [0, 1] {
            let (_, [first, second, old]) = start::<_, 2>(&OLD);
            let [first, _] = [first, second].map(|board| update::<false>(board.node, 0));
            let blank = replace(old, || _ = first.propose(&Command::Add(litres)).unwrap());
            assert_eq!(blank.node.halted(), Some(Halt::StateRefused));
        }
    });
}

/// Otherwise a board that has restored an old snapshot would have 0, and a blank one 5.
#[test]
fn a_new_field_that_does_not_begin_at_zero_stops_the_first_updated_board() {
    on_both_front_ends(|| {
        let (_, [_, follower, _]) = old_boards();
        assert_eq!(update::<true>(follower.node, 5).node.halted(), Some(Halt::StateRefused));
        assert_eq!(update::<true>(follower.node, 0).read(), Tank { litres: 200, commands: 0 });
    });
}
