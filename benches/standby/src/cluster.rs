//! Three boards on one link, with one output.

use std::cell::RefCell;

use anyhow::{Result, bail};
use quoring::{Clock, Config, Duration, Instant};
use quoring_kit::{Member, Nodes, Random, executor, ms, now, shared};

use crate::board::{State, send_commands};
use crate::link::Network;
use crate::output::Output;
use crate::{BOARDS, Setup};

/// For how many election timeouts to wait for an active node.
const PATIENCE: u64 = 200;

/// The time of one poll of a node, without that of its medium.
const POLL: Duration = Duration(20);

pub(crate) struct Cluster {
    pub(crate) boards: Nodes,
    pub(crate) output: &'static RefCell<Output>,
    /// The time of each command until its response.
    pub(crate) latencies: &'static RefCell<Vec<Duration>>,
    pub(crate) network: Network,
    pub(crate) random: Random,
    pub(crate) timeout: Duration,
    setup: Setup,
    configs: [Config; BOARDS],
}

impl Cluster {
    /// Resets the time, starts blank boards, and runs them until they have settled.
    pub(crate) fn start(setup: Setup, seed: u64) -> Result<Self> {
        let mut random = Random::new(seed);
        let configs: [Config; BOARDS] =
            std::array::from_fn(|board| Config { seed: 1 + random.below(1 << 30) as u64, ..setup.config(board) });
        let boards = quoring_kit::Setup::tuned(move |config| *config = configs[usize::from(config.id.get())]);
        let network = Network::start(&setup, seed);
        let boards = boards.plain().logs(8 * 1024, 0).build();
        let timeout = setup.election_timeout();
        let cluster = Self { boards, output: shared(), latencies: shared(), network, random, timeout, setup, configs };
        for board in boards.iter() {
            setup.chip.mount(board, setup.snapshot_pages(), Random::new(configs[board.number].seed));
            cluster.power_on(board)?;
        }
        cluster.await_active(|_| true)?;
        run_for(Duration(4 * timeout.0 + ms(200).0));
        Ok(cluster)
    }

    pub(crate) fn power_on(&self, board: Member) -> Result<()> {
        let Self { output, network, latencies, setup, .. } = *self;
        let config = &self.configs[board.number];
        board.processor.poll_time.set(POLL);
        board.plug_in(network.connect(config, &board.processor)?);
        board.set_plain_program(move |board| {
            let mut state = State(vec![0; setup.state]);
            Box::new(move || {
                let next = board.main_loop().poll(&mut state).expect("the node runs, and its state fits");
                network.stall(board.number, board.processor.stalled_until());
                output.borrow_mut().update(board.number, board.output_lease().end());
                Ok(next)
            })
        });
        board.reboot_with_clock(|_| (&board.processor).now());
        board.spawn(send_commands(board, setup, Random::new(!config.seed), latencies));
        Ok(())
    }

    pub(crate) fn power_off(&self, board: Member) {
        board.kill();
        self.network.power_off(board.number);
        self.output.borrow_mut().update(board.number, Instant(0));
    }

    /// Runs the boards until a wanted one drives the output, and returns its number.
    pub(crate) fn await_active(&self, is_wanted: impl Fn(&usize) -> bool) -> Result<usize> {
        let end = now() + Duration(PATIENCE * self.timeout.0);
        while now() < end {
            if let Some(active) = self.output.borrow().active().filter(&is_wanted) {
                return Ok(active);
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
