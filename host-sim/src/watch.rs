//! The story and the findings in a log of a CAN bus. Memory does not grow with the log.
//!
//! ```text
//! bytes --> log --> search --> observer --> rules --> journal --> story, summary, picture
//!                   '------- one of each for each interface ------'
//! ```

pub(crate) mod dbc;
mod finding;
mod findings;
mod journal;
mod log;
mod observer;
mod picture;
mod rules;
mod search;
mod summary;
mod words;

use std::io::Write;

use anyhow::{Result, bail};

pub(crate) use self::log::Identifier;
use self::log::{LogReader, LoggedFrame};
use self::observer::Observer;
use self::search::BlockSearch;
use crate::pictures::RunPicture;
use crate::world::Micros;

/// What the user has said about the bus, and wants to see.
#[derive(Clone, Copy, Debug)]
pub(crate) struct WatchOptions {
    pub(crate) first_id: Option<u32>,
    pub(crate) health_id: Option<u32>,
    pub(crate) bit_rate: Option<u64>,
    pub(crate) data_bit_rate: Option<u64>,
    pub(crate) timeout: Option<Micros>,
    pub(crate) shows_frames: bool,
    pub(crate) draws: bool,
}

/// The reader of one log.
pub(crate) struct Watcher {
    options: WatchOptions,
    reader: LogReader,
    interfaces: Vec<Interface>,
}

/// Two buses would look like nodes with one id, so each interface is watched on its own.
enum Interface {
    Searching(BlockSearch),
    Observing(Box<Observer>),
}

impl Watcher {
    pub(crate) fn new(options: WatchOptions) -> Self {
        Self { options, reader: LogReader::default(), interfaces: Vec::new() }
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
        for place in 0..self.interfaces.len() {
            self.interfaces[place].finish(self.options)?;
            self.tell(place, out)?;
        }
        if self.observers().next().is_none() {
            bail!("{}", self.failures().collect::<Vec<_>>().join("\n"));
        }
        for remark in self.reader.remarks().chain(self.failures()) {
            writeln!(out, "\n{}", words::wrapped("", &words::capitalized(&remark)))?;
        }
        for (name, observer) in self.observers() {
            write!(out, "\n{}", summary::of(name, observer))?;
        }
        Ok(self.observers().all(|(_, observer)| observer.journal.findings.is_empty()))
    }

    /// Returns whether a cluster was found.
    pub(crate) fn has_cluster(&self) -> bool {
        self.observers().next().is_some()
    }

    /// Returns the picture of the first interface that has a cluster.
    pub(crate) fn picture(&self, command: String) -> Option<RunPicture> {
        let (_, observer) = self.observers().next()?;
        Some(observer.sketch.as_ref()?.picture(command, &observer.journal))
    }

    fn follow(&mut self, frame: &LoggedFrame, out: &mut impl Write) -> Result<()> {
        while self.interfaces.len() <= frame.interface {
            self.interfaces.push(Interface::Searching(BlockSearch::new(self.options)));
        }
        self.interfaces[frame.interface].follow(frame, self.options)?;
        self.tell(frame.interface, out)
    }

    fn tell(&mut self, place: usize, out: &mut impl Write) -> Result<()> {
        let name = (self.interfaces.len() > 1).then(|| &self.reader.interfaces()[place]);
        let Interface::Observing(observer) = &mut self.interfaces[place] else { return Ok(()) };
        for (time, text) in observer.journal.take_story() {
            let digits = if self.options.shows_frames { 6 } else { 2 };
            let name = name.map(|name| format!("{name}  ")).unwrap_or_default();
            writeln!(out, "{:width$.digits$} s  {name}{text}", time as f64 / 1e6, width = digits + 6)?;
        }
        Ok(())
    }

    fn named(&self) -> impl Iterator<Item = (&str, &Interface)> {
        self.reader.interfaces().iter().map(String::as_str).zip(&self.interfaces)
    }

    fn observers(&self) -> impl Iterator<Item = (&str, &Observer)> {
        self.named().filter_map(|(name, interface)| match interface {
            Interface::Observing(observer) => Some((name, &**observer)),
            Interface::Searching(_) => None,
        })
    }

    /// Returns a sentence for each interface without a cluster.
    fn failures(&self) -> impl Iterator<Item = String> {
        self.named().filter_map(|(name, interface)| match interface {
            Interface::Searching(search) => Some(search.failure(name)),
            Interface::Observing(_) => None,
        })
    }
}

impl Interface {
    fn follow(&mut self, frame: &LoggedFrame, options: WatchOptions) -> Result<()> {
        match self {
            Self::Observing(observer) => observer.follow(frame),
            Self::Searching(search) => {
                search.add(frame);
                if search.has_heard_enough() {
                    self.end_search(options)?;
                }
            }
        }
        Ok(())
    }

    fn finish(&mut self, options: WatchOptions) -> Result<()> {
        self.end_search(options)?;
        if let Self::Observing(observer) = self {
            observer.finish();
        }
        Ok(())
    }

    /// Begins to observe the cluster that was found, with the frames that the search has kept.
    fn end_search(&mut self, options: WatchOptions) -> Result<()> {
        let Self::Searching(search) = self else { return Ok(()) };
        if let Some(found) = search.result()? {
            let mut observer = Box::new(Observer::new(found, options));
            search.frames().for_each(|frame| observer.follow(frame));
            *self = Self::Observing(observer);
        }
        Ok(())
    }
}
