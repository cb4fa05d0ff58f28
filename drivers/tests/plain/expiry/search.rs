//! A search for a command that takes effect too late, twice, or although its client was told that
//! it would not. It joins unplugged boards, late frames, power cuts, handovers, clocks that drift,
//! snapshots and sessions that expire.

use std::collections::BTreeMap;
use std::task::Poll;

use quoring::plain::{Request, RequestError};
use quoring::{Capabilities, Config, Duration, Instant, Refused};
use quoring_kit::{ms, short_or_full};

use super::rack::{Board, Plug, Rack, count};
use crate::rig::NOW;

const COMMANDS: usize = 60;

const FIRMWARE: [fn(&mut Config); 3] = [
    |_| {},
    |config| config.lease_drift = Some(90_000),
    |config| {
        if config.id.get() == 0 {
            config.capabilities = Capabilities::CLIENTS.with_sessions(8);
        }
    },
];

/// What the client of a command knows.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
enum Told {
    Nothing,
    Applied,
    Expired,
    Unsupported,
    Canceled,
    Unknown,
}

#[derive(Debug)]
struct Command {
    text: String,
    board: usize,
    request: Request,
    told: Told,
    /// The deadline in true time, until it has passed.
    deadline: Option<Instant>,
    /// Whether its board has reached a majority since the call.
    had_majority: bool,
    /// Whether the promise forbids that it takes effect.
    is_late: bool,
}

struct Search {
    rack: Rack,
    commands: Vec<Command>,
}

impl Search {
    fn run(seed: usize) -> Self {
        let mut rack = Rack::new(seed as u64, if seed.is_multiple_of(4) { 5 } else { 3 }, FIRMWARE[seed % 3]);
        rack.is_noisy = true;
        for board in &mut rack.boards {
            board.clock_percent = 94 + rack.random.below(13) as u64;
        }
        let mut search = Self { rack, commands: Vec::new() };
        while search.commands.len() < COMMANDS {
            let board = search.rack.random.below(search.rack.boards.len());
            search.submit(board);
            // Most faults strike while the command is on its way.
            search.pass_up_to(16);
            search.disturb(board);
            search.pass_up_to(300);
            search.repair_some();
            search.pass_up_to(100);
        }
        while search.commands.iter().any(|command| command.deadline.is_some()) {
            search.pass_up_to(100);
        }
        search
    }

    fn submit(&mut self, board: usize) {
        self.rack.power_on(board);
        let text = format!("<{:03}>", self.commands.len());
        let within = [None, Some(12), Some(40), Some(150), Some(800)][self.rack.random.below(5)].map(ms);
        let submitted = match within {
            Some(within) => self.rack.node(board).submit_within(text.as_bytes(), within),
            None => self.rack.node(board).submit(text.as_bytes()),
        };
        let Ok(request) = submitted else { return };
        let percent = self.rack.boards[board].clock_percent;
        let deadline = within.map(|within| NOW.get() + Duration(within.0 * 100 / percent));
        self.commands.push(Command {
            text,
            board,
            request,
            told: Told::Nothing,
            deadline,
            had_majority: false,
            is_late: false,
        });
    }

    fn disturb(&mut self, client: usize) {
        let leader = self.rack.boards.iter().position(Board::leads).unwrap_or(client);
        let board = if self.rack.random.one_in(2) { leader } else { client };
        let all = 0..self.rack.boards.len();
        match self.rack.random.below(12) {
            0..=2 => self.rack.boards[board].plug = Plug::Holds,
            3 => self.rack.boards[board].plug = Plug::Loses,
            4 => self.power_off(board),
            5 => all.for_each(|other| self.power_off(other)),
            6 => all.filter(|other| *other != board).for_each(|other| self.power_off(other)),
            7 => _ = self.rack.node(leader).transfer(None).map(|request| self.rack.node(leader).forget(request)),
            8 | 9 => self.cancel_all(client),
            _ => {}
        }
    }

    fn repair_some(&mut self) {
        for board in 0..self.rack.boards.len() {
            if !self.rack.random.one_in(3) {
                self.rack.boards[board].plug = Plug::Connected;
                self.rack.power_on(board);
            }
        }
    }

    fn power_off(&mut self, board: usize) {
        self.rack.power_off(board);
        waiting(&mut self.commands, board).for_each(|command| command.told = Told::Unknown);
    }

    fn cancel_all(&mut self, board: usize) {
        for command in waiting(&mut self.commands, board) {
            if self.rack.node(board).cancel(command.request).is_ok() {
                command.told = Told::Canceled;
            }
        }
    }

    fn pass_up_to(&mut self, milliseconds: usize) {
        for _ in 0..self.rack.random.below(milliseconds) {
            self.rack.run(1);
            self.watch_deadlines();
        }
        self.fetch_results();
    }

    fn watch_deadlines(&mut self) {
        let boards = &self.rack.boards;
        let has_majority = boards.iter().filter(|board| board.is_reachable()).count() > boards.len() / 2;
        for command in self.commands.iter_mut().filter(|command| command.deadline.is_some()) {
            command.had_majority |= has_majority && boards[command.board].is_reachable();
            if command.deadline.take_if(|deadline| NOW.get() > *deadline).is_some() {
                command.is_late = !command.had_majority || !self.rack.is_stored(command.text.as_bytes());
            }
        }
    }

    fn fetch_results(&mut self) {
        for command in self.commands.iter_mut().filter(|command| command.told == Told::Nothing) {
            let node = self.rack.boards[command.board].node.as_mut().unwrap();
            let Poll::Ready(result) = node.result(command.request) else { continue };
            command.told = match result {
                Ok(response) if *response == *command.text.as_bytes() => Told::Applied,
                Err(RequestError::Refused(Refused::Expired)) => Told::Expired,
                Err(RequestError::Refused(Refused::Unsupported)) => Told::Unsupported,
                Err(RequestError::Lost(_)) => Told::Unknown,
                _ => panic!("{result:?} for {command:?}"),
            };
        }
    }
}

fn waiting(commands: &mut [Command], board: usize) -> impl Iterator<Item = &mut Command> {
    commands.iter_mut().filter(move |command| command.board == board && command.told == Told::Nothing)
}

#[test]
fn a_command_is_accepted_in_time_or_never_and_its_client_is_told_the_truth() {
    let mut outcomes = BTreeMap::<Told, usize>::new();
    for seed in 1..=short_or_full(100, 2000) {
        println!("seed {seed}");
        let mut search = Search::run(seed);
        let applied = search.rack.settle();
        search.fetch_results();
        for command in &search.commands {
            let effects = count(&applied, command.text.as_bytes());
            let allowed = match command.told {
                Told::Nothing => panic!("there is no result for {command:?}"),
                Told::Applied => 1..=1,
                Told::Expired | Told::Unsupported | Told::Canceled => 0..=0,
                Told::Unknown => 0..=1,
            };
            assert!(allowed.contains(&effects), "{effects} effects of {command:?}");
            assert!(effects == 0 || !command.is_late, "a late effect of {command:?}");
            *outcomes.entry(command.told).or_default() += 1;
        }
    }
    println!("{outcomes:?}");
    for told in [Told::Applied, Told::Expired, Told::Unsupported, Told::Canceled] {
        assert!(outcomes[&told] > 20, "the search hardly reaches {told:?}");
    }
}
