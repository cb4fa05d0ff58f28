//! Measures the instructions per entry with three boards.

use std::fmt;
use std::fs;
use std::ops::Range;
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use anyhow::{Context as _, Result, bail, ensure};
use quoring_boards::answer::{Answer, Status};
use quoring_boards::board::{Board, BoardConfig};
use quoring_boards::flash::Flash;
use quoring_boards::image::Image;
use quoring_boards::probe::{Probe, Profile, Report, Trace};
use serde_json::json;

use crate::ethernet::Ethernet;

/// The number of boards.
const BOARDS: u8 = 3;
/// The number of entries before the measured ones, since the first of a leader are different.
const WARM_UP: u64 = 100;
/// The number of measured entries. They include the erasing of pages and the writing of snapshots.
pub(crate) const ENTRIES: u64 = 1000;
/// Bytes of each command.
const COMMAND: u32 = 64;
/// The pattern in unused parts of the stack.
const PAINT: [u8; 4] = *b"free";
/// The number of bytes with that pattern, more than the stack uses.
const STACK: u64 = 64 << 10;
/// The largest number of attempts.
const ATTEMPTS: u32 = 10;
/// The time limit for every wait. A cluster needs only seconds.
const TIMEOUT: Duration = Duration::from_secs(300);

/// The results of a run.
#[derive(Debug)]
pub(crate) struct Run {
    /// The leader, then its followers.
    boards: Vec<Measured>,
    /// Bytes of the deepest stack of all boards.
    pub(crate) stack: u64,
}

/// The measurements of a board.
#[derive(Debug)]
struct Measured {
    /// The numbers of instructions between each two applied entries.
    intervals: Intervals,
    trace: Trace,
}

/// A sorted list of numbers.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) struct Intervals(Vec<u64>);

impl Run {
    /// Runs a cluster with this image and a client that proposes one command after the other. It
    /// tries again if the leader changes, which happens on a busy machine.
    pub(crate) fn of(path: &Path, image: &Image) -> Result<Self> {
        for _ in 0..ATTEMPTS {
            if let Some(run) = Self::try_of(path, image)? {
                return Ok(run);
            }
        }
        bail!("the leader changed in every attempt: this machine is too busy")
    }

    fn try_of(path: &Path, image: &Image) -> Result<Option<Self>> {
        let folder = tempfile::tempdir()?;
        let ethernet = Ethernet::new(folder.path(), BOARDS)?;
        let start = |node| ProbedBoard::start(folder.path(), path, image, &ethernet, node);
        let mut boards = (0..BOARDS).map(start).collect::<Result<Vec<_>>>()?;
        ethernet.start(boards.iter().map(|board| board.board.qemu.id()).collect())?;
        for board in &mut boards {
            board.board.ready()?;
        }
        let Some(leader) = load(&mut boards)? else { return Ok(None) };
        boards.swap(0, leader);
        let mut run = Self { boards: Vec::new(), stack: 0 };
        for board in boards {
            let (measured, stack) = board.end()?;
            run.stack = run.stack.max(stack);
            run.boards.push(measured);
        }
        Ok(Some(run))
    }

    /// Returns the results of the leader.
    pub(crate) fn leader(&self) -> &Intervals {
        &self.boards[0].intervals
    }

    /// Returns the results of the slower follower.
    pub(crate) fn follower(&self) -> &Intervals {
        let followers = self.boards[1..].iter().map(|board| &board.intervals);
        followers.max_by_key(|intervals| intervals.median()).unwrap_or(self.leader())
    }

    /// Returns the profile of each board, the leader first.
    pub(crate) fn profiles<'i>(&self, image: &'i Image) -> Result<Vec<Profile<'i>>> {
        self.boards.iter().map(|board| Profile::new(image, &board.trace)).collect()
    }
}

impl fmt::Display for Run {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        writeln!(f, "Instructions per entry, {ENTRIES} of {COMMAND} bytes, one in flight:")?;
        for (number, board) in self.boards.iter().enumerate() {
            writeln!(f, "{} {}", if number == 0 { "leader  " } else { "follower" }, board.intervals)?;
        }
        Ok(())
    }
}

impl Intervals {
    fn of(report: &Report) -> Self {
        Self::new(report.per_entry().into_iter().skip(WARM_UP as usize).take(ENTRIES as usize).collect())
    }

    pub(crate) fn new(mut intervals: Vec<u64>) -> Self {
        intervals.sort_unstable();
        Self(intervals)
    }

    pub(crate) fn median(&self) -> u64 {
        self.quantile(50)
    }

    pub(crate) fn mean(&self) -> u64 {
        self.0.iter().sum::<u64>() / (self.0.len() as u64).max(1)
    }

    fn quantile(&self, percent: usize) -> u64 {
        self.0.get((self.0.len() * percent / 100).min(self.0.len().saturating_sub(1))).copied().unwrap_or_default()
    }
}

impl fmt::Display for Intervals {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let [least, tenth, ninetieth, most] = [0, 10, 90, 100].map(|percent| self.quantile(percent));
        write!(f, "median {:6}  mean {:6}  least {least:6}", self.median(), self.mean())?;
        write!(f, "  10 % below {tenth:6}  10 % above {ninetieth:6}  most {most:6}")
    }
}

/// A board with the plugin.
struct ProbedBoard {
    board: Board,
    folder: PathBuf,
    /// The addresses of its stack.
    stack: Range<u64>,
}

impl ProbedBoard {
    fn start(folder: &Path, path: &Path, image: &Image, ethernet: &Ethernet, node: u8) -> Result<Self> {
        let folder = folder.join(format!("board-{node}"));
        fs::create_dir_all(&folder)?;
        let top = image.symbol("_stack_start").context("no `_stack_start` in the image")?.address;
        let bottom = image.symbol("_stack_end").context("no `_stack_end` in the image")?.address;
        let stack = bottom.max(top.saturating_sub(STACK))..top;
        let paint = folder.join("paint");
        fs::write(&paint, PAINT.repeat(((stack.end - stack.start) / 4) as usize))?;
        let probe = Probe::reporting(&folder.join("report"));
        let probe = probe.tracing(&folder.join("trace"), WARM_UP..WARM_UP + ENTRIES);
        let mut extra = probe.arguments()?.to_vec();
        let loader = format!("loader,addr={:#x},force-raw=on,file={}", stack.start, paint.display());
        extra.extend(["-device".into(), loader.into()]);
        let flash = Flash::erased(&folder.join("flash"))?;
        let port = Some(ethernet.socket(node));
        let config =
            BoardConfig { image: path, boards: BOARDS, node, flash: &flash, port, folder: &folder, extra: &extra };
        let board = Board::start(&config)?;
        Ok(Self { board, folder, stack })
    }

    fn status(&mut self) -> Result<Status> {
        match self.board.line.ask("status", TIMEOUT)? {
            Answer::Status(status) => Ok(status),
            other => bail!("{other:?} as answer to `status`"),
        }
    }

    /// Stops the board. Returns its measurements, and the number of stack bytes that it ever used.
    fn end(mut self) -> Result<(Measured, u64)> {
        let (memory, length) = (self.folder.join("memory"), self.stack.end - self.stack.start);
        self.board.qemu.stop()?;
        self.board.qemu.save_memory(u32::try_from(self.stack.start)?, u32::try_from(length)?, &memory)?;
        // QEMU may end before it has answered.
        let _ = self.board.qemu.execute("quit", json!({}));
        self.board.qemu.wait(TIMEOUT)?;

        let memory = fs::read(&memory)?;
        let free = memory.as_chunks().0.iter().take_while(|word| **word == PAINT).count();
        ensure!(free > 0, "the stack is larger than {length} bytes");
        let report = Report::read(&self.folder.join("report"))?;
        let trace = Trace::read(&self.folder.join("trace"), &report)?;
        let intervals = Intervals::of(&report);
        ensure!(intervals.0.len() as u64 == ENTRIES, "a board applied too few entries");
        Ok((Measured { intervals, trace }, length - 4 * free as u64))
    }
}

/// Lets the leader propose the commands. Returns its number, or `None` if it lost the leadership.
fn load(boards: &mut [ProbedBoard]) -> Result<Option<usize>> {
    let deadline = Instant::now() + TIMEOUT;
    let entries = WARM_UP + ENTRIES + WARM_UP;
    while Instant::now() < deadline {
        for node in 0..boards.len() {
            if !boards[node].status()?.is_leader() {
                continue;
            }
            match boards[node].board.line.ask(&format!("load {entries} {COMMAND}"), TIMEOUT)? {
                Answer::Loaded(_) => {}
                Answer::Lost(_) | Answer::Refused(_) => return Ok(None),
                other => bail!("{other:?} as answer to `load`"),
            }
            let last = boards[node].status()?.applied;
            while boards
                .iter_mut()
                .map(ProbedBoard::status)
                .any(|status| !status.is_ok_and(|status| status.applied >= last))
            {
                ensure!(Instant::now() < deadline, "not all boards have applied entry {last}");
            }
            return Ok(Some(node));
        }
        std::thread::sleep(Duration::from_millis(10));
    }
    bail!("there is no leader")
}
