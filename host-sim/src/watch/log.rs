//! The log reader: converts bytes to frames with monotonic times.

mod frame;
mod line;
mod other_formats;
mod savvycan;
mod stamps;
mod text;

use anyhow::{Result, bail};

pub(crate) use self::frame::{Identifier, InterfaceName, LoggedFrame, Payload};
use self::line::{LogLine, words};
use self::stamps::Stamps;
use self::text::LineSplitter;

/// After this many lines without a frame, the input is not a log.
const LINES_WITHOUT_FRAME: u64 = 200;

/// The most interfaces that are kept apart. The lines of further ones are skipped.
const INTERFACES: usize = 16;

/// The reader of a log.
#[derive(Default)]
pub(crate) struct LogReader {
    splitter: LineSplitter,
    lines: ParsedLines,
}

/// What the complete lines so far have contained.
#[derive(Default)]
struct ParsedLines {
    stamps: Stamps,
    interfaces: Vec<InterfaceName>,
    count: u64,
    skipped: u64,
    /// The number and the beginning of the first line that was skipped.
    first_skipped: Option<(u64, String)>,
    /// What to do, if the skipped lines look like those of another tool.
    other_format: Option<String>,
    lacks_stamps: bool,
}

impl LogReader {
    /// Reads the next bytes, and appends the frames that they complete.
    pub(crate) fn read(&mut self, bytes: &[u8], frames: &mut Vec<LoggedFrame>) -> Result<()> {
        let Self { splitter, lines } = self;
        splitter.split(bytes, |line| lines.parse(line, frames))?;
        if lines.interfaces.is_empty() && (lines.count >= LINES_WITHOUT_FRAME || lines.lacks_stamps) {
            self.check()?;
        }
        Ok(())
    }

    /// Appends the last frames. A last line without an end may be cut anywhere, so it is skipped.
    pub(crate) fn finish(&mut self, frames: &mut Vec<LoggedFrame>) {
        self.lines.stamps.release(0, frames);
        self.lines.count += 1;
        self.lines.skip(self.splitter.rest());
    }

    /// Returns the interfaces of the frames so far.
    pub(crate) fn interfaces(&self) -> &[InterfaceName] {
        &self.lines.interfaces
    }

    /// Fails with the likely reason if most lines were not frames.
    pub(crate) fn check(&self) -> Result<()> {
        let lines = &self.lines;
        match (&lines.first_skipped, &lines.other_format) {
            _ if !lines.interfaces.is_empty() && 2 * lines.skipped <= lines.count => Ok(()),
            _ if lines.lacks_stamps => bail!("the frames have no time stamps: log them with `candump -L can0`"),
            (_, Some(advice)) => bail!("{advice}"),
            (Some((number, text)), _) => bail!(
                "this is no log of candump. Line {number} is \"{text}\", and `candump -L can0` writes lines such as \
                 \"(1700000000.000100) can0 688#3E06040AE6A339DA\". Open a log of another tool in SavvyCAN, and \
                 save it as \"GVRET Logs\""
            ),
            (None, _) => bail!("the log is empty: check the interface, its bit rate, and the cable of the adapter"),
        }
    }

    /// Returns a line for each way in which the frames so far differ from the text.
    pub(crate) fn remarks(&self) -> String {
        let ParsedLines { stamps, interfaces, skipped, first_skipped, .. } = &self.lines;
        let mut text = String::new();
        if let Some((number, line)) = first_skipped.as_ref().filter(|_| !interfaces.is_empty()) {
            text += &format!("Lines skipped as unreadable: {skipped}. The first is line {number}: {line}\n");
        }
        text + &stamps.remarks()
    }
}

impl ParsedLines {
    fn parse(&mut self, line: &[u8], frames: &mut Vec<LoggedFrame>) -> Result<()> {
        self.count += 1;
        let parsed = LogLine::parse(line).or_else(|| savvycan::parse(line).inspect(|_| self.stamps.expect_csv()));
        let Some(LogLine { stamp, interface, id, payload }) = parsed else {
            // `candump -e` explains an error frame in lines that begin with a tab.
            if !line.starts_with(b"\t") && !line.starts_with(savvycan::HEADER) {
                self.skip(line);
            }
            return Ok(());
        };
        self.lacks_stamps |= stamp.is_none();
        match stamp.and_then(|stamp| Some((stamp, self.interface(interface)?))) {
            Some((time, interface)) => self.stamps.add(LoggedFrame { time, interface, id, payload }, frames),
            None => self.skip(line),
        }
        self.stamps.check()
    }

    fn interface(&mut self, name: &[u8]) -> Option<InterfaceName> {
        let known = self.interfaces.iter().copied().find(|known| known.as_bytes() == name);
        if known.is_some() || self.interfaces.len() == INTERFACES {
            return known;
        }
        self.interfaces.push(printable(name).leak());
        self.interfaces.last().copied()
    }

    fn skip(&mut self, line: &[u8]) {
        if words(line).next().is_none() {
            return;
        }
        self.skipped += 1;
        self.first_skipped.get_or_insert_with(|| (self.count, printable(line.trim_ascii())));
        if self.other_format.is_none() {
            self.other_format = other_formats::advice(line);
        }
    }
}

/// Returns the beginning of a text, without anything that a terminal would obey.
fn printable(text: &[u8]) -> String {
    const SHOWN: usize = 60;
    text.iter().take(SHOWN).map(|&byte| if (b' '..=b'~').contains(&byte) { byte.into() } else { '?' }).collect()
}
