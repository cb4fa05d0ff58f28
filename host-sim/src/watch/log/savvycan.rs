//! The CSV file that SavvyCAN saves by default. Older ones lack the column `Dir`.
//!
//! ```text
//! Time Stamp,ID,Extended,Dir,Bus,LEN, and a column for each of eight bytes
//! 4335546,00000680,false,Rx,0,4,02,01,FF,FF,00,00,00,00,
//! ```

use csv_core::{Reader, ReaderBuilder};

use super::frame::{Identifier, Payload};
use super::line::{LogLine, frame, number};
use crate::sim::Micros;

/// The names for the numbers of buses.
const INTERFACES: [&[u8]; 4] = [b"can0", b"can1", b"can2", b"can3"];

/// With a PCAN adapter, stamps are negative. They stay within this many microseconds of 0.
const ORIGIN: i64 = 1 << 52;

pub(super) struct CsvRows {
    reader: Reader,
    /// The unit of the stamps.
    unit: Micros,
}

impl CsvRows {
    pub(super) fn new(unit: Micros) -> Self {
        Self { reader: Reader::new(), unit }
    }

    /// Returns whether this is the header. If so, the rows have its separator.
    pub(super) fn read_header(&mut self, line: &[u8]) -> bool {
        let rest = line.trim_prefix(b"\"").strip_prefix(b"Time Stamp");
        let Some(&separator) = rest.and_then(|rest| rest.trim_prefix(b"\"").first()) else { return false };
        self.reader = ReaderBuilder::new().delimiter(separator).build();
        true
    }

    pub(super) fn parse(&mut self, line: &[u8]) -> Option<LogLine<'static>> {
        let (mut text, mut ends) = ([0; 256], [0; 32]);
        self.reader.reset();
        let (.., len, first) = self.reader.read_record(line, &mut text, &mut ends);
        let (.., last) = self.reader.read_record(&[], &mut text[len..], &mut ends[first..]);
        let cells = ends[..first + last].iter().scan(0, |start, &end| text.get(std::mem::replace(start, end)..end));
        let mut cells = cells.map(<[u8]>::trim_ascii).filter(|cell| !matches!(*cell, b"Rx" | b"Tx"));
        let stamp: i64 = str::from_utf8(cells.next()?).ok()?.parse().ok()?;
        let stamp = stamp.checked_mul(self.unit.cast_signed()).filter(|it| (-ORIGIN..ORIGIN).contains(it))?;
        let id = number(cells.next()?, 16)?.try_into().ok()?;
        let is_extended = match &*cells.next()?.to_ascii_lowercase() {
            b"true" | b"1" => true,
            b"false" | b"0" => false,
            _ => return None,
        };
        let interface = INTERFACES.get(number(cells.next()?, 10)? as usize)?;
        let len = number(cells.next()?, 10)? as usize;
        let (id, payload) = frame(Identifier { number: id, is_extended }, Payload::Classic, len, cells)?;
        Some(LogLine { stamp: Some((ORIGIN + stamp).cast_unsigned()), interface, id, payload })
    }
}
