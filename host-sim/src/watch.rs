//! Analysis of a CAN bus log: a narrative of events, and findings. Memory use is constant.
//!
//! ```text
//! bytes --> log --> interfaces --> search --> link --> observer --> journal --> events, machine,
//!                                  '- for each one -'  '- for each cluster -'   summary, picture
//! ```
//!
//! Links and observers pass their frames to the relevant rules.

pub(crate) mod dbc;
mod finding;
mod findings;
mod interfaces;
mod journal;
mod link;
mod log;
mod machine;
mod observer;
mod options;
mod pairing;
mod picture;
mod rules;
mod search;
mod service;
mod summary;
mod words;

use std::io::Write;

use anyhow::{Error, Result, anyhow, ensure};

use self::interfaces::Interfaces;
use self::journal::{LineKind, NarrativeLine};
pub(crate) use self::log::{Identifier, InterfaceName};
use self::log::{LogReader, LoggedFrame};
use self::observer::Observer;
pub(crate) use self::options::{BusOptions, WatchOptions};
use crate::pictures::RunPicture;

/// A log must last this many election timeouts to show that a node is missing.
const SHORTEST_LOG: u64 = rules::NORMAL + 1;

/// The reader of one log.
pub(crate) struct Watcher {
    options: WatchOptions,
    reader: LogReader,
    interfaces: Interfaces,
}

impl Watcher {
    pub(crate) fn new(options: WatchOptions) -> Self {
        Self { options, reader: LogReader::new(options.csv_unit), interfaces: Interfaces::new(options) }
    }

    /// Reads the next bytes of the log, and writes the resulting narrative lines.
    pub(crate) fn read(&mut self, bytes: &[u8], out: &mut impl Write) -> Result<()> {
        let mut frames = Vec::new();
        self.reader.read(bytes, &mut frames).and_then(|()| self.follow(&frames, out))
    }

    /// Writes the rest of the narrative, and the summary. Returns whether there is no finding.
    /// Fails if there is none, but the log could not have shown one.
    pub(crate) fn finish(&mut self, has_run_dry: bool, out: &mut impl Write) -> Result<bool> {
        let mut frames = Vec::new();
        self.reader.finish(&mut frames);
        self.follow(&frames, out)?;
        self.interfaces.finish()?;
        self.narrate(out)?;
        if !self.has_cluster() {
            self.reader.check()?;
        }
        ensure!(self.has_cluster(), "{}", Vec::from_iter(self.interfaces.failures()).join("\n"));
        write!(out, "{}", self.reader.remarks())?;
        for failure in self.interfaces.failures() {
            writeln!(out, "\n{}", words::wrapped("", &words::capitalized(&failure)))?;
        }
        for observer in &self.interfaces.observers {
            write!(out, "\n{}{}", summary::of(observer), verdict(observer, has_run_dry)?)?;
        }
        Ok(self.interfaces.observers.iter().all(|observer| observer.journal.findings.confirmed.is_empty()))
    }

    /// Puts the remarks about the log before an error, which may follow from them.
    pub(crate) fn with_remarks(&self, error: Error) -> Error {
        if error.is::<std::io::Error>() { error } else { anyhow!("{}{error}", self.reader.remarks()) }
    }

    /// Returns whether a cluster was found.
    pub(crate) const fn has_cluster(&self) -> bool {
        !self.interfaces.observers.is_empty()
    }

    /// Returns the picture of the first cluster.
    pub(crate) fn picture(&self, command: String) -> Option<RunPicture> {
        let observer = self.interfaces.observers.first()?;
        let sketch = observer.journal.sketch.as_ref()?;
        Some(sketch.picture(command, machine::describe(observer).join(" "), &observer.journal))
    }

    fn follow(&mut self, frames: &[LoggedFrame], out: &mut impl Write) -> Result<()> {
        frames.iter().try_for_each(|frame| self.interfaces.follow(frame).and_then(|()| self.narrate(out)))
    }

    /// Writes the new narrative lines. Each names its interfaces, unless it concerns all.
    fn narrate(&mut self, out: &mut impl Write) -> Result<()> {
        let digits = if self.options.shows_frames { 6 } else { 2 };
        for observer in &mut self.interfaces.observers {
            for NarrativeLine { time, link, kind, text } in observer.journal.take_narrative() {
                let names = Vec::from_iter(observer.links.iter().map(|link| link.name));
                let name = match link {
                    Some(link) => format!("{link}  "),
                    None if self.reader.interfaces().iter().all(|name| names.contains(name)) => String::new(),
                    None => names.join(",") + "  ",
                };
                // A finding may follow from a flaw of the log, so the remarks precede it.
                let (remarks, text) = match kind {
                    LineKind::Event => (String::new(), text),
                    LineKind::Finding => (self.reader.remarks(), format!("FINDING: {text}")),
                };
                writeln!(out, "{remarks}{:width$.digits$} s  {name}{text}", time as f64 / 1e6, width = digits + 6)?;
            }
        }
        Ok(())
    }
}

/// Returns the findings, or that there are none. Fails if that would mean nothing.
fn verdict(observer: &Observer, has_run_dry: bool) -> Result<String> {
    let journal = &observer.journal;
    if !journal.findings.confirmed.is_empty() {
        return Ok(summary::findings(journal));
    }
    ensure!(!has_run_dry, "the frames have stopped: check the power of the machine, and the cable of the adapter");
    ensure!(
        journal.has_passed(SHORTEST_LOG, journal.start),
        "the log lasts only {}, which is too short to show a fault: record at least {}, and better a minute",
        words::span(journal.now - journal.start),
        words::span(SHORTEST_LOG * journal.timeout)
    );
    let is_blind = journal.heartbeat.has_rounds && !observer.health.has_frames();
    Ok(format!(
        "No findings.{}\n",
        if is_blind { " But without health frames, a board that is not fit does not show." } else { "" }
    ))
}
