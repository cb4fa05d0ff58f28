//! The story and the findings in a log of a CAN bus. Memory does not grow with the log.
//!
//! ```text
//! bytes --> log --> interfaces --> search --> link --> observer --> journal --> story, summary,
//!                                  '- for each one -'  '- for each cluster -'   picture
//! ```
//!
//! A link and an observer each show their frames to the rules that concern them.

pub(crate) mod dbc;
mod finding;
mod findings;
mod interfaces;
mod journal;
mod link;
mod log;
mod observer;
mod options;
mod pairing;
mod picture;
mod rules;
mod search;
mod summary;
mod words;

use std::io::Write;

use anyhow::{Result, bail};

use self::interfaces::Interfaces;
pub(crate) use self::log::{Identifier, InterfaceName};
use self::log::{LogReader, LoggedFrame};
pub(crate) use self::options::{BusOptions, WatchOptions};
use crate::pictures::RunPicture;

/// The reader of one log.
pub(crate) struct Watcher {
    options: WatchOptions,
    reader: LogReader,
    interfaces: Interfaces,
}

impl Watcher {
    pub(crate) fn new(options: WatchOptions) -> Self {
        Self { options, reader: LogReader::default(), interfaces: Interfaces::new(options) }
    }

    /// Reads the next bytes of the log, and writes the lines of the story that follow from them.
    pub(crate) fn read(&mut self, bytes: &[u8], out: &mut impl Write) -> Result<()> {
        let mut frames = Vec::new();
        self.reader.read(bytes, &mut frames)?;
        frames.iter().try_for_each(|frame| self.follow(frame, out))
    }

    /// Writes the rest of the story, and the summary. Returns whether there is no finding.
    pub(crate) fn finish(&mut self, out: &mut impl Write) -> Result<bool> {
        let mut frames = Vec::new();
        self.reader.finish(&mut frames)?;
        frames.iter().try_for_each(|frame| self.follow(frame, out))?;
        self.interfaces.finish()?;
        self.tell(out)?;
        if !self.has_cluster() {
            bail!("{}", self.interfaces.failures().collect::<Vec<_>>().join("\n"));
        }
        for remark in self.reader.remarks().chain(self.interfaces.failures()) {
            writeln!(out, "\n{}", words::wrapped("", &words::capitalized(&remark)))?;
        }
        for observer in self.interfaces.observers() {
            write!(out, "\n{}", summary::of(observer))?;
        }
        Ok(self.interfaces.observers().all(|observer| observer.journal.findings.is_empty()))
    }

    /// Returns whether a cluster was found.
    pub(crate) fn has_cluster(&self) -> bool {
        self.interfaces.observers().next().is_some()
    }

    /// Returns the picture of the first cluster.
    pub(crate) fn picture(&self, command: String) -> Option<RunPicture> {
        let observer = self.interfaces.observers().next()?;
        Some(observer.sketch.as_ref()?.picture(command, &observer.journal))
    }

    fn follow(&mut self, frame: &LoggedFrame, out: &mut impl Write) -> Result<()> {
        self.interfaces.follow(frame)?;
        self.tell(out)
    }

    /// Writes the new lines of the story. Each names its interfaces, unless it is about all.
    fn tell(&mut self, out: &mut impl Write) -> Result<()> {
        let digits = if self.options.shows_frames { 6 } else { 2 };
        for observer in self.interfaces.observers_mut() {
            for (time, link, text) in observer.journal.take_story() {
                let names = Vec::from_iter(observer.links.iter().map(|link| link.name));
                let name = match link {
                    Some(link) => format!("{link}  "),
                    None if self.reader.interfaces().iter().all(|name| names.contains(name)) => String::new(),
                    None => names.join(",") + "  ",
                };
                writeln!(out, "{:width$.digits$} s  {name}{text}", time as f64 / 1e6, width = digits + 6)?;
            }
        }
        Ok(())
    }
}
