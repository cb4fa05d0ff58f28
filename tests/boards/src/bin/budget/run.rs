//! Measures the instructions per entry with three boards.

use crate::*;

/// The number of entries before the measured ones, since the first of a leader are different.
const WARM_UP: usize = 100;
/// The number of measured entries. They include the erasing of pages and the writing of snapshots.
pub(crate) const ENTRIES: usize = 1000;
/// Bytes of each command.
const COMMAND: u32 = 64;
/// The pattern in unused parts of the stack.
const PAINT: [u8; 4] = *b"free";
/// The number of bytes with that pattern, more than the stack uses.
const STACK: u64 = 64 << 10;
const ATTEMPTS: u32 = 10;

pub(crate) struct Run {
    pub(crate) image: Image,
    /// Bytes of the deepest stack of all boards.
    pub(crate) stack: u64,
    /// The leader, then its followers, each with the median of its instructions per entry.
    boards: Vec<(Report, u64)>,
}

impl Run {
    /// Runs a cluster with a client that proposes one command after the other. It tries again if
    /// the leader changes, which happens on a busy machine.
    pub(crate) fn of(firmware: Firmware) -> Result<Self> {
        let found = (0..ATTEMPTS).find_map(|_| Self::try_of(firmware).transpose());
        found.context("the leader changed in every attempt: this machine is too busy")?
    }

    fn try_of(firmware: Firmware) -> Result<Option<Self>> {
        let (path, paint) = (firmware.build()?, tempfile::NamedTempFile::new()?);
        let image = Image::open(&path)?;
        let bottom = image.symbol("_stack_start")?.0 - STACK;
        fs::write(&paint, PAINT.repeat(STACK as usize / 4))?;
        let loader = format!("-device loader,addr={bottom:#x},force-raw=on,file={}", paint.path().display());
        let (mut boards, mut files) = (Vec::new(), Vec::new());
        for node in 0..3 {
            let (probe, flash) = (Probe::new()?, Flash::erased()?);
            let options = [probe.option(&format!(",from={WARM_UP},to={}", WARM_UP + ENTRIES)), loader.clone()];
            boards.push(Board::start(&path, node, 3, &flash, &options)?);
            files.push((probe, flash));
        }
        ethernet::connect(&boards)?;
        boards.iter_mut().zip(0..).try_for_each(|(board, node)| board.line.ready(node))?;
        let Some(leader) = load(&mut boards)? else { return Ok(None) };

        let mut run = Self { image, stack: 0, boards: Vec::new() };
        for (mut board, (probe, _)) in boards.into_iter().zip(&files) {
            board.qemu.order("stop")?;
            let stack = board.qemu.memory(bottom, STACK)?;
            let free = stack.as_chunks().0.iter().take_while(|word| **word == PAINT).count();
            run.stack = run.stack.max(STACK - 4 * free as u64);
            board.qemu.quit()?;
            let report = probe.report()?;
            let median = median(&per_entry(&report)?);
            run.boards.push((report, median));
        }
        run.boards.swap(0, leader);
        Ok(Some(run))
    }

    /// Returns the instructions per entry of the leader.
    pub(crate) fn leader(&self) -> u64 {
        self.boards[0].1
    }

    /// Returns the instructions per entry of the slower follower.
    pub(crate) fn follower(&self) -> u64 {
        self.boards[1].1.max(self.boards[2].1)
    }

    /// Returns the bytes of all variables and of the deepest stack.
    pub(crate) fn ram(&self) -> u64 {
        self.image.sizes().ram + self.stack
    }

    /// Returns the profile of each board, the leader first.
    pub(crate) fn profiles(&self) -> Result<Vec<Profile>> {
        let code = Disassembly::of(&self.image)?;
        Ok(self.boards.iter().map(|(report, _)| Profile::new(&self.image, &code, report)).collect())
    }
}

/// Returns the median of the counts for all measured entries.
pub(crate) fn median(counts: &[u64]) -> u64 {
    *counts.to_vec().select_nth_unstable(ENTRIES / 2).1
}

/// Returns the instructions of each measured entry, and checks that the trace has them all.
fn per_entry(report: &Report) -> Result<Vec<u64>> {
    let applied: Vec<_> = report.markers.iter().filter(|(hint, _)| *hint == APPLIED).map(|(_, total)| total).collect();
    let applied = applied.get(WARM_UP..=WARM_UP + ENTRIES).context("a board applied too few entries")?;
    let counted = applied[ENTRIES] - applied[0];
    let traced: u64 = report.trace.iter().map(|block| report.blocks[*block as usize].1).sum();
    // The block of each marker is partly before and partly after it.
    ensure!(traced.abs_diff(counted) < 100, "{traced} instructions were traced, {counted} counted");
    Ok(applied.windows(2).map(|pair| pair[1] - pair[0]).collect())
}

/// Lets the leader propose the commands. Returns its number, or `None` if it lost the leadership.
fn load(boards: &mut [Board]) -> Result<Option<usize>> {
    let mut history = History::default();
    let mut statuses = |boards: &mut [Board]| {
        std::thread::sleep(Duration::from_millis(10));
        boards.iter_mut().map(|board| board.line.status(&mut history)).collect::<Result<Vec<_>>>()
    };
    let leader = wait::until("there is a leader", || Ok(statuses(boards)?.iter().position(|it| it.is_leader())))?;
    match boards[leader].line.ask(&format!("load {} {COMMAND}", WARM_UP + ENTRIES + WARM_UP))? {
        Answer::Loaded(_) => {}
        Answer::Lost(_) | Answer::Refused(_) => return Ok(None),
        other => bail!("{other:?} as answer to `load`"),
    }
    let last = statuses(boards)?[leader].applied;
    wait::until("all have applied it", || {
        Ok(statuses(boards)?.iter().all(|it| it.applied >= last).then_some(Some(leader)))
    })
}
