//! A single voter that loses power after a chosen store to its flash, and starts again. The cuts
//! are in the first start, in the erasing of pages and the writing of a snapshot, and many times in
//! a row.
//!
//! The clock of the board advances immediately while it sleeps, so an election takes no time. With
//! a few thousand `ROUNDS`, power is cut after each relevant store.

use std::os::unix::process::ExitStatusExt;

use crate::*;

/// The address of the flash in the board's memory.
const FLASH: u64 = 0x2100_0000;

/// The number of registers that are written in turn.
const KEYS: u8 = 5;

const SIGKILL: i32 = 9;

/// The number of stores that erase a page.
const ERASE: u64 = 1024;

/// A board with its flash, its client and the results so far.
struct Bench {
    image: PathBuf,
    probe: Probe,
    flash: Flash,
    history: History,
    /// The last entry that the board has applied.
    applied: u64,
}

impl Bench {
    /// Creates a bench with erased flash.
    fn new() -> Result<Self> {
        let image = Firmware::MPS2.for_test()?;
        let (probe, flash) = (Probe::new()?, Flash::erased()?);
        Ok(Self { image, probe, flash, history: History::default(), applied: 0 })
    }

    /// Starts the board, checks its registers, and writes until the power is cut after this store.
    fn run_until_cut(&mut self, store: u64) -> Result<()> {
        let mut board = self.start(store)?;
        let error = self.work(&mut board.line, usize::MAX).expect_err("the work has no end");
        // A wrong answer is an error even if the power is cut later.
        let is_cut = board.line.is_closed && board.qemu.wait().is_ok_and(|status| status.signal() == Some(SIGKILL));
        if is_cut { Ok(()) } else { Err(error.context(format!("before the cut after store {store}"))) }
    }

    /// Does the same for `puts` values without a power cut. Returns the last status of the node.
    fn run(&mut self, puts: usize) -> Result<Status> {
        let mut board = self.start(0)?;
        let status = self.work(&mut board.line, puts)?;
        board.qemu.quit().map(|()| status)
    }

    /// Runs the board once without a cut, and then with cuts after some of its stores, spread over
    /// the whole run. Each run begins with the same flash.
    fn sweep(&mut self, puts: usize) -> Result<Status> {
        let from = self.flash.read()?;
        let end = self.run(puts)?;
        let (mut before, mut points) = (0, Vec::new());
        for stores in self.probe.report()?.runs {
            match stores {
                ERASE.. => points.extend([1, 2, ERASE / 2, ERASE - 1, ERASE].map(|store| before + store)),
                _ => points.extend(before + 1..=before + stores),
            }
            before += stores;
        }
        let cuts = rounds(6, 50).clamp(1, points.len());
        for store in (0..cuts).map(|cut| points[cut * points.len() / cuts]) {
            self.flash.write(&from)?;
            self.history = History::default();
            self.run_until_cut(store)?;
            self.run(3).with_context(|| format!("after the cut after store {store}"))?;
        }
        Ok(end)
    }

    /// Starts the board, which loses power after store number `cut`; never if that is 0.
    fn start(&mut self, cut: u64) -> Result<Board> {
        let probe = self.probe.option(&format!(",window={FLASH},size={FLASH_SIZE},cut={cut}"));
        self.history.restart(0);
        Board::start(&self.image, 0, 1, &self.flash, &["-icount shift=6,sleep=off".into(), probe])
    }

    /// Checks all registers and writes `puts` values. Returns the last status of the node.
    fn work(&mut self, line: &mut Line, puts: usize) -> Result<Status> {
        line.ready(0)?;
        // Wait for the leader: a read is answered when all earlier writes are applied.
        (0..KEYS).try_for_each(|key| line.read_back(key, &mut self.history))?;
        let status = line.status(&mut self.history)?;
        ensure!(status.applied >= self.applied, "entries before {} are missing: {status:?}", self.applied);
        for key in (0..KEYS).cycle().take(puts) {
            ensure!(line.put(key, &mut self.history)?, "the only voter does not acknowledge a write");
        }
        line.status(&mut self.history)
    }
}

#[test]
#[ignore = "needs QEMU"]
fn a_power_cut_during_the_first_start_loses_no_acknowledged_write() -> Result<()> {
    let mut bench = Bench::new()?;
    bench.sweep(4).map(drop)
}

#[test]
#[ignore = "needs QEMU"]
fn a_power_cut_during_a_snapshot_loses_no_acknowledged_write() -> Result<()> {
    let mut bench = Bench::new()?;
    let mut board = bench.start(0)?;
    board.line.ready(0)?;
    // The node refuses until it is the leader. These commands write a register that the test
    // ignores.
    while !matches!(board.line.ask("load 100 64")?, Answer::Loaded(_)) {}
    let status = board.line.status(&mut bench.history)?;
    drop(board);
    bench.applied = status.applied;
    let end = bench.sweep(120)?;
    ensure!(end.snapshot > status.snapshot, "no snapshot was taken: {end:?}");
    Ok(())
}

#[test]
#[ignore = "needs QEMU"]
fn repeated_power_cuts_lose_no_acknowledged_write() -> Result<()> {
    let mut bench = Bench::new()?;
    let mut rng = fastrand::Rng::with_seed(1);
    for cut in 0..rounds(12, 80) {
        bench.run_until_cut(match cut % 3 {
            // In the writes of the start,
            0 => rng.u64(1..=60),
            // in those after the next page was erased,
            1 => ERASE + rng.u64(0..=60),
            // or anywhere.
            _ => rng.u64(1..=4 * ERASE),
        })?;
    }
    bench.run(3)?;
    ensure!(bench.history.acknowledged() > 100, "only {} writes", bench.history.acknowledged());
    Ok(())
}
