//! Boards that are only half broken, and for how much of the time the output has a driver then.

use anyhow::{Context, Result};
use quoring::{Duration, Instant};
use quoring_kit::{ms, node_id, now};

use crate::cluster::{Cluster, run_for};
use crate::{BOARDS, Chip, Link, Setup};

/// The name of the table in `benches/RESULTS.md`.
pub const NAME: &str = "marginal";

/// The titles of the columns.
pub const HEAD: [&str; 5] = ["boards", "% driven", "% by a healthy board", "gaps", "changes of the driver"];

/// The cycle of the control loops and their fitness deadline.
const CYCLE: Duration = ms(10);
const DEADLINE: Duration = ms(30);

/// How many runs there are for each row. The heartbeats have another phase in each.
pub const RUNS: u64 = 4;

/// The length of a run.
const TEN_MINUTES: Duration = ms(600_000);

/// What is wrong with a marginal board.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum Defect {
    /// Its sensor fails for 50 ms, five times a second.
    Flickers,
    /// It is unfit for a second whenever it has driven for two.
    Overheats,
    /// It resets whenever it has driven for 200 ms, and starts again after 300 ms.
    BrownsOut,
    /// Half of the frames that it sends have an error.
    BadTransceiver,
    /// It is unfit from the moment at which it drives until another board does.
    BrokenActuator,
}

/// A row of the table.
#[derive(Clone, Copy, Debug)]
pub struct Scenario {
    title: &'static str,
    defect: Defect,
    /// The number of marginal boards. The first of them drives at the beginning.
    count: usize,
    /// Whether all boards prefer that one as their leader.
    is_preferred: bool,
}

/// All rows.
pub const SCENARIOS: [Scenario; 8] = [
    Scenario::one("one flickers", Defect::Flickers),
    Scenario::one("one overheats", Defect::Overheats),
    Scenario::one("one browns out", Defect::BrownsOut),
    Scenario::one("one has a bad transceiver", Defect::BadTransceiver),
    Scenario { is_preferred: true, ..Scenario::one("the preferred one overheats", Defect::Overheats) },
    Scenario { is_preferred: true, ..Scenario::one("the preferred one browns out", Defect::BrownsOut) },
    Scenario { count: 2, ..Scenario::one("two overheat", Defect::Overheats) },
    Scenario { count: 3, ..Scenario::one("all see a broken actuator", Defect::BrokenActuator) },
];

/// Three boards with their defects.
struct Rack {
    cluster: Cluster,
    scenario: Scenario,
    /// The marginal boards.
    marginal: Vec<usize>,
    /// For each board, when its checks pass again.
    fit_at: [Instant; BOARDS],
    /// For each board that is off, when it starts.
    starts_at: [Option<Instant>; BOARDS],
    /// The board that has driven last.
    last_driver: usize,
    changes: u32,
}

impl Scenario {
    const fn one(title: &'static str, defect: Defect) -> Self {
        Self { title, defect, count: 1, is_preferred: false }
    }

    /// Measures the row: of so many runs, that in which healthy boards drive the least.
    ///
    /// # Errors
    /// The cluster does not begin.
    pub fn row(self, runs: u64) -> Result<Vec<String>> {
        let rows = (1..=runs).map(|seed| self.run(seed)).collect::<Result<Vec<_>>>()?;
        let healthy_share = |row: &Vec<String>| quoring_results::number(&row[2]);
        rows.into_iter().min_by(|one, other| healthy_share(one).total_cmp(&healthy_share(other))).context("no run")
    }

    fn run(self, seed: u64) -> Result<Vec<String>> {
        let mut rack = Rack::start(self, seed)?;
        let cycles = TEN_MINUTES.0 / CYCLE.0;
        let mut healthy_cycles = 0;
        for _ in 0..cycles {
            (0..BOARDS).try_for_each(|board| rack.run_cycle(board))?;
            run_for(CYCLE);
            healthy_cycles += u64::from(rack.note_driver().is_some_and(|driver| !rack.marginal.contains(&driver)));
        }
        let output = rack.cluster.output.borrow();
        let percent = |part: u64, whole: u64| format!("{:.2}", 100.0 * part as f64 / whole as f64);
        Ok(vec![
            self.title.into(),
            percent(TEN_MINUTES.0 - output.time_without_driver().0, TEN_MINUTES.0),
            percent(healthy_cycles, cycles),
            output.gaps.len().to_string(),
            rack.changes.to_string(),
        ])
    }
}

impl Rack {
    fn start(scenario: Scenario, seed: u64) -> Result<Self> {
        let cluster = Cluster::start(Setup::new(Link::Can, Chip::FRAM).with_timeout(1000), seed)?;
        // The lease that has no deadline yet runs out meanwhile.
        for _ in 0..cluster.timeout.0 / CYCLE.0 {
            cluster.boards.iter().for_each(|board| board.set_fit_until(now() + DEADLINE));
            run_for(CYCLE);
        }
        let first = cluster.await_driver(|_| true)?;
        cluster.output.borrow_mut().gaps.clear();
        let others = (0..BOARDS).filter(|board| *board != first);
        let marginal = [first].into_iter().chain(others).take(scenario.count).collect();
        if scenario.defect == Defect::BadTransceiver {
            cluster.network.damage_transceiver(first);
        }
        let (fit_at, starts_at) = ([Instant(0); BOARDS], [None; BOARDS]);
        Ok(Self { cluster, scenario, marginal, fit_at, starts_at, last_driver: first, changes: 0 })
    }

    /// Runs one cycle of a board's control loop, unless the board is off.
    fn run_cycle(&mut self, number: usize) -> Result<()> {
        let board = self.cluster.boards[number];
        if self.starts_at[number].take_if(|time| *time <= now()).is_some() {
            self.cluster.power_on(board)?;
            board.set_fit_until(Instant(0));
        }
        if self.marginal.contains(&number) {
            self.show_defect(number);
        }
        if self.starts_at[number].is_some() {
            return Ok(());
        }
        let preferred = self.scenario.is_preferred.then(|| node_id(self.marginal[0]));
        board.main_loop().node().prefer_leader(preferred);
        if now() >= self.fit_at[number] {
            board.set_fit_until(now() + DEADLINE);
        }
        Ok(())
    }

    fn show_defect(&mut self, number: usize) {
        let driven = self.cluster.output.borrow().has_driven(number);
        match self.scenario.defect {
            Defect::Flickers if now().0 % ms(200).0 < CYCLE.0 => self.fit_at[number] = now() + ms(50),
            Defect::Overheats if driven >= Some(ms(2000)) => self.fit_at[number] = now() + ms(1000),
            Defect::BrownsOut if driven >= Some(ms(200)) => {
                self.cluster.power_off(self.cluster.boards[number]);
                self.starts_at[number] = Some(now() + ms(300));
            }
            Defect::BrokenActuator if self.last_driver == number => self.fit_at[number] = now() + CYCLE,
            _ => {}
        }
    }

    /// Returns the board that drives, and counts a change.
    fn note_driver(&mut self) -> Option<usize> {
        let driver = self.cluster.output.borrow().driver()?;
        self.changes += u32::from(std::mem::replace(&mut self.last_driver, driver) != driver);
        Some(driver)
    }
}
