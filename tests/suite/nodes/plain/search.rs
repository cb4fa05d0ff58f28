//! A search for a command that takes effect too late, twice, or although its client was told that
//! it would not. It joins unplugged boards, late messages, power cuts, handovers, clocks that
//! drift, snapshots and sessions that expire.

use std::collections::BTreeMap;
use std::task::Poll;

use quoring::plain::{Request, RequestError};
use quoring::store::medium::Geometry;
use quoring::store::mock::MockFlash;
use quoring::store::paged::{Layout, Owner};
use quoring::{Config, Duration, Instant, Refused, Response};
use quoring_kit::{CLUSTER, Log, Member, Plug, Random, ms, now, response, short_or_full, sleep};

use super::plain;
use crate::late_messages::Delayed;

const COMMANDS: usize = 60;

/// More than the error of a deadline that is converted between clocks.
const ROUNDING: Duration = Duration(10);

const FIRMWARE: [fn(&mut Config); 2] = [|_| {}, |config| config.lease_drift = Some(90_000)];

/// What the client of a command knows.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
enum Told {
    Nothing,
    Applied,
    Expired,
    Canceled,
    Unknown,
}

#[derive(Debug)]
struct Command {
    text: String,
    board: Member,
    request: Request,
    told: Told,
    response: Option<Response>,
    /// The deadline in true time, until it has passed.
    deadline: Option<Instant>,
    /// Whether its board has reached a majority since the call.
    had_majority: bool,
    /// Whether the promise forbids that it takes effect.
    is_late: bool,
}

struct Search {
    delayed: Delayed,
    random: Random,
    /// The rate of each clock.
    clock_percents: Vec<u64>,
    commands: Vec<Command>,
}

impl Search {
    fn run(seed: usize) -> Self {
        let mut search = Self::start(seed);
        while search.commands.len() < COMMANDS {
            let board = search.delayed.nodes[search.random.below(search.delayed.nodes.len())];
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

    fn start(seed: usize) -> Self {
        let boards = if seed.is_multiple_of(4) { 5 } else { 3 };
        let delayed = Delayed::build(seed as u64, |setup| {
            let setup = setup.plain().nodes(boards).logs(8 * 1024, 0).tune(FIRMWARE[seed % FIRMWARE.len()]);
            setup.tune(move |config| config.seed = now().0 << 16 ^ seed as u64)
        });
        let mut random = Random::new(!(seed as u64));
        let clock_percents = (0..boards).map(|_| 94 + random.below(13) as u64).collect();
        let search = Self { delayed, random, clock_percents, commands: Vec::new() };
        for board in search.delayed.nodes.iter() {
            board.store.set_log(small_log(board));
            search.power_on(board);
        }
        search.delayed.settle();
        search.delayed.gateway.is_noisy.set(true);
        search
    }

    fn submit(&mut self, board: Member) {
        self.power_on(board);
        let text = format!("<{:03}>", self.commands.len());
        let within = [None, Some(12), Some(40), Some(150), Some(800)][self.random.below(5)].map(ms);
        let submitted = match within {
            Some(within) => plain(board).submit_within(text.as_bytes(), within),
            None => plain(board).submit(text.as_bytes()),
        };
        let Ok(request) = submitted else { return };
        let deadline = within.map(|within| now() + Duration(within.0 * 100 / self.clock_percents[board.number]));
        self.commands.push(Command {
            text,
            board,
            request,
            told: Told::Nothing,
            response: None,
            deadline,
            had_majority: false,
            is_late: false,
        });
    }

    fn disturb(&mut self, client: Member) {
        let Delayed { nodes, gateway } = self.delayed;
        let leader = nodes.iter().copied().find(|node| node.leads()).unwrap_or(client);
        let board = if self.random.one_in(2) { leader } else { client };
        match self.random.below(12) {
            0..=2 => gateway.set_plug(board.number, Plug::Holds),
            3 => gateway.set_plug(board.number, Plug::Loses),
            4 => self.power_off(board),
            5 => nodes.iter().for_each(|other| self.power_off(other)),
            6 => nodes.iter().filter(|other| **other != board).for_each(|other| self.power_off(other)),
            7 => leader.spawn(leader.request_transfer(None)),
            8 | 9 => self.cancel_all(client),
            _ => {}
        }
    }

    fn repair_some(&mut self) {
        for board in self.delayed.nodes.iter() {
            if !self.random.one_in(3) {
                self.delayed.gateway.set_plug(board.number, Plug::Connected);
                self.power_on(board);
            }
        }
    }

    /// Starts a board if it is off. Its clock begins at 0.
    fn power_on(&self, board: Member) {
        let (begin, percent) = (now(), self.clock_percents[board.number]);
        if board.is_off() {
            board.reboot_with_clock(move |now| Instant((now - begin).0 * percent / 100));
        }
    }

    fn power_off(&mut self, board: Member) {
        board.kill();
        waiting(&mut self.commands, board).for_each(|command| command.told = Told::Unknown);
    }

    fn cancel_all(&mut self, board: Member) {
        for command in waiting(&mut self.commands, board) {
            if plain(board).cancel(command.request).is_ok() {
                command.told = Told::Canceled;
            }
        }
    }

    fn pass_up_to(&mut self, milliseconds: usize) {
        let end = now() + ms(self.random.below(milliseconds) as u64);
        while now() < end {
            let deadlines = self.commands.iter().filter_map(|command| command.deadline);
            sleep(deadlines.map(|deadline| deadline + ROUNDING).fold(end, Instant::min) - now());
            self.watch_deadlines();
        }
        self.fetch_results();
    }

    fn watch_deadlines(&mut self) {
        let Delayed { nodes, gateway } = self.delayed;
        let is_reachable = |board: Member| !board.is_off() && gateway.plug(board.number) == Plug::Connected;
        let has_majority = nodes.iter().filter(|board| is_reachable(board)).count() > nodes.len() / 2;
        for command in self.commands.iter_mut().filter(|command| command.deadline.is_some()) {
            command.had_majority |= has_majority && is_reachable(command.board);
            if command.deadline.take_if(|deadline| now() >= *deadline + ROUNDING).is_some() {
                command.is_late = !command.had_majority || !self.delayed.is_stored(command.text.as_bytes());
            }
        }
    }

    fn fetch_results(&mut self) {
        for command in self.commands.iter_mut().filter(|command| command.told == Told::Nothing) {
            let Poll::Ready(result) = command.board.main_loop().look().result(command.request) else { continue };
            command.response = result.ok();
            command.told = match result {
                Ok(_) => Told::Applied,
                Err(RequestError::Refused(Refused::Expired)) => Told::Expired,
                Err(RequestError::Lost(_)) => Told::Unknown,
                _ => panic!("{result:?} for {command:?}"),
            };
        }
    }
}

/// Returns a log of 5 KiB, so that a board which was away often needs a snapshot.
fn small_log(board: Member) -> Log {
    let flash = MockFlash::new(Geometry::overwritable(4, 1024, 7));
    Log::new(flash, Owner::new(CLUSTER, board.id), Layout::new(5, 1)).expect("pages for a record")
}

fn waiting(commands: &mut [Command], board: Member) -> impl Iterator<Item = &mut Command> {
    commands.iter_mut().filter(move |command| command.board == board && command.told == Told::Nothing)
}

#[test]
fn a_command_is_accepted_in_time_or_never_and_its_client_is_told_the_truth() {
    let mut outcomes = BTreeMap::<Told, usize>::new();
    for seed in 1..=short_or_full(100, 2000) {
        println!("seed {seed}");
        let mut search = Search::run(seed);
        search.delayed.settle();
        let applied = search.delayed.nodes.applied();
        search.fetch_results();
        for command in &search.commands {
            let is_own = |applied: &Vec<u8>| applied == command.text.as_bytes();
            let effects = applied.iter().filter(|applied| is_own(applied)).count();
            let own_response = applied.iter().position(is_own).map(|before| response(before + 1));
            assert!(command.response.is_none() || command.response == own_response, "a wrong response for {command:?}");
            let allowed = match command.told {
                Told::Nothing => panic!("there is no result for {command:?}"),
                Told::Applied => 1..=1,
                Told::Expired | Told::Canceled => 0..=0,
                Told::Unknown => 0..=1,
            };
            assert!(allowed.contains(&effects), "{effects} effects of {command:?}");
            assert!(effects == 0 || !command.is_late, "a late effect of {command:?}");
            *outcomes.entry(command.told).or_default() += 1;
        }
    }
    println!("{outcomes:?}");
    for told in [Told::Applied, Told::Expired, Told::Canceled] {
        assert!(outcomes[&told] > 20, "the search hardly reaches {told:?}");
    }
}
