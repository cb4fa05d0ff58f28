//! Three boards with the image `small`: polled nodes on classic CAN, each in a Cortex-M0.
//!
//! QEMU's micro:bit has no CAN controller, so the frames travel over its UART, and this module is
//! the bus. A frame reaches the other boards in the next step. The bus has no errors and no
//! arbitration. The clocks advance only in steps, so a seed repeats a run on any host.

mod board;

use std::path::PathBuf;
use std::time::Duration;

use anyhow::{Context, Result, bail, ensure};
use fastrand::Rng;

pub use self::board::SmallBoard;
use crate::Firmware;

/// The boards' time in a step.
const STEP: Duration = Duration::from_millis(5);

/// The longest wait, in the boards' time.
const PATIENCE: Duration = Duration::from_secs(20);

/// The boards, their bus and one client. The replicated state is the sum of all commands. Each
/// method fails if two boards hold the lease at once, or if a response is not the right sum.
#[derive(Debug)]
pub struct SmallCluster {
    pub boards: Vec<SmallBoard>,
    /// The board that is cut off from the bus.
    pub unplugged: Option<usize>,
    image: PathBuf,
    random: Rng,
    /// The sum of all commands so far.
    sum: u64,
}

impl SmallCluster {
    /// So many commands take more space than the log has.
    pub const MORE_THAN_A_LOG: u32 = 250;

    /// Starts three boards with erased flash, and runs them until all have applied a command.
    pub fn start(seed: u64) -> Result<Self> {
        let image = Firmware::SMALL.for_test()?;
        let mut random = Rng::with_seed(seed);
        let boards = (0..3).map(|node| SmallBoard::start(&image, node, random.fork())).collect::<Result<_>>()?;
        let mut cluster = Self { boards, unplugged: None, image, random, sum: 0 };
        cluster.submit(0, 1)?;
        cluster.agree()?;
        Ok(cluster)
    }

    /// Puts another chip with erased flash in the place of a board.
    pub fn replace(&mut self, node: usize) -> Result<()> {
        self.boards[node] = SmallBoard::start(&self.image, node as u8, self.random.fork())?;
        Ok(())
    }

    /// Submits commands on a board, each after the response to the one before.
    pub fn submit(&mut self, node: usize, commands: u32) -> Result<()> {
        for _ in 0..commands {
            let command = self.random.u8(1..);
            self.sum += u64::from(command);
            self.boards[node].command = Some(command);
            let response = self.run_until("there is a response", |cluster| cluster.boards[node].response.take())?;
            ensure!(response == self.sum.to_le_bytes(), "the response {response:?} is not the sum {}", self.sum);
        }
        Ok(())
    }

    /// Runs until a board holds the lease, and returns it. That board is the leader.
    pub fn lease_holder(&mut self) -> Result<usize> {
        self.run_until("a board holds the lease", |cluster| cluster.boards.iter().position(|board| board.has_lease))
    }

    /// Runs until each board has the sum of all commands.
    pub fn agree(&mut self) -> Result<()> {
        self.run_until("all boards have the sum", |cluster| {
            cluster.boards.iter().all(|board| board.sum == cluster.sum).then_some(())
        })
    }

    /// Runs at least one step, and more until `find` returns a value.
    fn run_until<T>(&mut self, what: &str, find: impl Fn(&mut Self) -> Option<T>) -> Result<T> {
        for _ in 0..PATIENCE.as_millis() / STEP.as_millis() {
            self.step().with_context(|| format!("before {what}"))?;
            if let Some(found) = find(self) {
                return Ok(found);
            }
        }
        let sums = Vec::from_iter(self.boards.iter().map(|board| board.sum));
        bail!("not within {PATIENCE:?}: {what}; the boards have {sums:?} of {}", self.sum)
    }

    fn step(&mut self) -> Result<()> {
        self.boards.iter_mut().try_for_each(SmallBoard::begin_step)?;
        for sender in 0..self.boards.len() {
            let frames = self.boards[sender].end_step().with_context(|| format!("board {sender}"))?;
            for (receiver, board) in self.boards.iter_mut().enumerate() {
                let is_cut = self.unplugged.is_some_and(|node| node == sender || node == receiver);
                if receiver != sender && !is_cut {
                    board.arriving.extend_from_slice(&frames);
                }
            }
        }
        ensure!(self.boards.iter().filter(|board| board.has_lease).count() <= 1, "two boards hold the lease");
        Ok(())
    }
}
