//! The log reader: converts bytes to frames with monotonic times.

mod frame;
mod line;
mod savvycan;
mod stamps;
mod text;

use anyhow::{Result, bail, ensure};

pub(crate) use self::frame::{Identifier, InterfaceName, LoggedFrame, Payload};
use self::line::{LogLine, words};
use self::savvycan::CsvRows;
use self::stamps::Stamps;
use self::text::LineSplitter;
use crate::sim::Micros;

/// After this many lines without a frame, the input is not a log.
const LINES_WITHOUT_FRAME: u64 = 200;

/// The most interfaces that are kept apart. The lines of further ones are skipped.
const INTERFACES: usize = 16;

/// The reader of a log.
pub(crate) struct LogReader {
    splitter: LineSplitter,
    csv: CsvRows,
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
    lacks_stamps: bool,
}

impl LogReader {
    /// `csv_unit` is the unit of the time stamps, if the log is a CSV file.
    pub(crate) fn new(csv_unit: Micros) -> Self {
        Self { splitter: LineSplitter::default(), csv: CsvRows::new(csv_unit), lines: ParsedLines::default() }
    }

    /// Reads the next bytes, and appends the frames that they complete.
    pub(crate) fn read(&mut self, bytes: &[u8], frames: &mut Vec<LoggedFrame>) -> Result<()> {
        let Self { splitter, csv, lines } = self;
        splitter.split(bytes, |line| lines.parse(line, csv, frames))?;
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
        match &lines.first_skipped {
            _ if !lines.interfaces.is_empty() && 2 * lines.skipped <= lines.count => Ok(()),
            _ if lines.lacks_stamps => bail!("the frames have no time stamps: log them with `candump -L can0`"),
            Some((number, text)) => bail!(
                "this is no log of candump. Line {number} is \"{text}\", and `candump -L can0` writes lines such as \
                 \"(1700000000.000100) can0 688#3E06040AE6A339DA\". The CSV of SavvyCAN is accepted too, if no \
                 spreadsheet has changed it. Unpack a compressed log. Convert ASC, BLF, TRC, MF4 and the CSV of \
                 python-can with `can_logconvert`"
            ),
            None => bail!("the log is empty: check the interface, its bit rate, and the cable of the adapter"),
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
    fn parse(&mut self, line: &[u8], csv: &mut CsvRows, frames: &mut Vec<LoggedFrame>) -> Result<()> {
        self.count += 1;
        let parsed = LogLine::parse(line).or_else(|| csv.parse(line).inspect(|_| self.stamps.expect_csv()));
        let Some(LogLine { stamp, interface, id, payload }) = parsed else {
            // Skipping the rows with such an identifier would make a node look silent.
            let is_rounded = line.first().is_some_and(u8::is_ascii_digit) && line.windows(2).any(|it| it == b"E+");
            ensure!(!is_rounded, "a spreadsheet has rounded line {}: use the file as it was recorded", self.count);
            // `candump -e` explains an error frame in lines that begin with a tab.
            if !line.starts_with(b"\t") && !csv.read_header(line) {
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
    }
}

/// Returns the beginning of a text, without anything that a terminal would obey.
fn printable(text: &[u8]) -> String {
    const SHOWN: usize = 60;
    text.iter().take(SHOWN).map(|&byte| if (b' '..=b'~').contains(&byte) { byte.into() } else { '?' }).collect()
}
