//! The counts of the plugin, and its report.

use std::error::Error;
use std::fs::File;
use std::io::{BufWriter, Write};
use std::sync::atomic::Ordering::Relaxed;
use std::sync::atomic::{AtomicBool, AtomicU64};
use std::sync::{Mutex, MutexGuard, PoisonError};

/// The marker after an applied entry. The options `from` and `to` count it.
const APPLIED: u8 = 0x51;

/// Bytes of one store.
const WORD: u64 = 4;

/// The options, and the counts so far. Only the thread of the board's single core writes them: in
/// code that QEMU generates, and in callbacks.
#[derive(Default)]
pub(crate) struct Counts {
    out: String,
    from: u64,
    to: u64,
    window: u64,
    pub(crate) size: u64,
    cut: u64,
    pub(crate) instructions: AtomicU64,
    stores: AtomicU64,
    /// Whether blocks are written to the trace now.
    traces: AtomicBool,
    noted: Mutex<Noted>,
}

/// The data that callbacks collect.
#[derive(Default)]
struct Noted {
    /// Each marker with the number of instructions before it.
    markers: Vec<(u8, u64)>,
    /// The number of markers `APPLIED`.
    applied: u64,
    /// The addresses and lengths of all translated blocks.
    blocks: Vec<(u64, usize)>,
    trace: Option<BufWriter<File>>,
    /// Runs of stores to consecutive words of the window: the first address, and the number of
    /// stores.
    runs: Vec<(u64, u64)>,
}

impl Counts {
    /// Parses the options, and creates the file of the trace.
    pub(crate) fn new(options: impl Iterator<Item = String>) -> Result<Self, Box<dyn Error>> {
        let mut counts = Self::default();
        for option in options {
            match option.split_once('=') {
                Some(("out", path)) => counts.out = path.into(),
                Some(("trace", path)) => counts.noted().trace = Some(BufWriter::new(File::create(path)?)),
                Some(("from", number)) => counts.from = number.parse()?,
                Some(("to", number)) => counts.to = number.parse()?,
                Some(("window", number)) => counts.window = number.parse()?,
                Some(("size", number)) => counts.size = number.parse()?,
                Some(("cut", number)) => counts.cut = number.parse()?,
                _ => return Err(format!("there is no option `{option}`").into()),
            }
        }
        Ok(counts)
    }

    /// Registers a new block, and returns its number if there is a trace.
    pub(crate) fn block(&self, address: u64, instructions: usize) -> Option<u32> {
        let mut noted = self.noted();
        noted.trace.as_ref()?;
        let number = u32::try_from(noted.blocks.len()).ok()?;
        noted.blocks.push((address, instructions));
        Some(number)
    }

    /// Writes an executed block to the trace.
    pub(crate) fn executed(&self, block: u32) {
        if self.traces.load(Relaxed)
            && let Some(trace) = &mut self.noted().trace
        {
            // The reader of the trace notices if a part is missing.
            let _ = trace.write_all(&block.to_le_bytes());
        }
    }

    /// Counts a store to `address`. Returns whether the power is to be cut now.
    pub(crate) fn stored(&self, address: u64) -> bool {
        if !(self.window..self.window + self.size).contains(&address) {
            return false;
        }
        let runs = &mut self.noted().runs;
        match runs.last_mut() {
            Some((first, stores)) if *first + WORD * *stores == address => *stores += 1,
            _ => runs.push((address, 1)),
        }
        self.stores.fetch_add(1, Relaxed) + 1 == self.cut
    }

    pub(crate) fn marker(&self, hint: u8) {
        let mut noted = self.noted();
        noted.markers.push((hint, self.instructions.load(Relaxed)));
        if hint == APPLIED {
            if noted.applied == self.from {
                self.traces.store(true, Relaxed);
            }
            if noted.applied == self.to {
                self.traces.store(false, Relaxed);
            }
            noted.applied += 1;
        }
    }

    pub(crate) fn report(&self) -> std::io::Result<()> {
        let mut noted = self.noted();
        if let Some(trace) = &mut noted.trace {
            trace.flush()?;
        }
        let mut out = BufWriter::new(File::create(&self.out)?);
        for (hint, total) in &noted.markers {
            writeln!(out, "marker {hint:x} {total}")?;
        }
        for (_, stores) in &noted.runs {
            writeln!(out, "run {stores}")?;
        }
        for (address, instructions) in &noted.blocks {
            writeln!(out, "block {address:x} {instructions}")?;
        }
        out.flush()
    }

    fn noted(&self) -> MutexGuard<'_, Noted> {
        self.noted.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// Returns the hint number if these bytes are a marker instruction.
pub(crate) fn marker(instruction: &[u8]) -> Option<u8> {
    match *instruction {
        [0xaf, 0xf3, hint @ 0x50..=0x5f, 0x80] => Some(hint),
        _ => None,
    }
}
