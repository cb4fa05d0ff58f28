//! Three boards on one link, with one output.

use std::cell::RefCell;

use anyhow::{Result, bail};
use quoring::{Config, Duration, Instant};
use quoring_kit::{Random, executor, ms, now, shared};

use crate::board::Board;
use crate::link::Network;
use crate::output::Output;
use crate::{BOARDS, Setup};

/// For how many election timeouts a driver is awaited.
const PATIENCE: u64 = 200;

pub(crate) struct Rack {
    pub(crate) boards: &'static [Board; BOARDS],
    pub(crate) output: &'static RefCell<Output>,
    pub(crate) network: Network,
    pub(crate) random: Random,
    pub(crate) timeout: Duration,
    /// The task of each processor.
    tasks: Vec<usize>,
}

impl Rack {
    /// Resets the time, starts blank boards, and runs them until they have settled.
    pub(crate) fn start(setup: Setup, seed: u64) -> Result<Self> {
        let mut rack = Self {
            boards: shared(),
            output: shared(),
            network: Network::start(&setup, seed),
            random: Random::new(seed),
            timeout: setup.election_timeout(),
            tasks: Vec::new(),
        };
        (0..BOARDS).try_for_each(|number| rack.power_on(setup, number))?;
        rack.await_driver(|_| true)?;
        run_for(Duration(4 * rack.timeout.0 + ms(200).0));
        Ok(rack)
    }

    fn power_on(&mut self, setup: Setup, number: usize) -> Result<()> {
        let Self { boards, output, network, .. } = *self;
        let board = &boards[number];
        let config = Config { seed: 1 + self.random.below(1 << 30) as u64, ..setup.config(number) };
        board.processor.spawn(board.main(setup, config, network.connect(&config, &board.processor)?));
        self.tasks.push(executor().spawn(board.processor.run(move || {
            network.stall(number, board.processor.stalled_until.get());
            output.borrow_mut().update(number, board.lease_end());
        })));
        Ok(())
    }

    pub(crate) fn power_off(&self, number: usize) {
        executor().kill(self.tasks[number]);
        self.network.power_off(number);
        self.output.borrow_mut().update(number, Instant(0));
    }

    /// Runs the boards until a wanted one drives the output, and returns its number.
    pub(crate) fn await_driver(&self, is_wanted: impl Fn(&usize) -> bool) -> Result<usize> {
        let end = now() + Duration(PATIENCE * self.timeout.0);
        while now() < end {
            if let Some(driver) = self.output.borrow().driver().filter(&is_wanted) {
                return Ok(driver);
            }
            run_for(Duration(self.timeout.0 / 10));
        }
        bail!("no board took the output in {PATIENCE} election timeouts: lengthen them")
    }
}

/// Runs the boards, also for longer than a test may wait at once.
pub(crate) fn run_for(time: Duration) {
    let end = now() + time;
    while now() < end {
        executor().run(executor().sleep((end - now()).min(ms(60_000))));
    }
}
