//! One line of the CSV file that SavvyCAN saves by default. Older ones lack the column `Dir`.
//!
//! ```text
//! Time Stamp,ID,Extended,Dir,Bus,LEN, and a column for each of eight bytes
//! 4335546,00000680,false,Rx,0,4,02,01,FF,FF,00,00,00,00,
//! ```

use super::frame::{Identifier, Payload};
use super::line::{LogLine, frame, number};

pub(super) const HEADER: &[u8] = b"Time Stamp,ID,";

/// The names for the numbers of buses.
const INTERFACES: [&[u8]; 4] = [b"can0", b"can1", b"can2", b"can3"];

pub(super) fn parse(line: &[u8]) -> Option<LogLine<'_>> {
    let mut cells = line.split(|byte| *byte == b',').filter(|cell| !matches!(*cell, b"Rx" | b"Tx"));
    let stamp = str::from_utf8(cells.next()?).ok()?.parse().ok().filter(|micros| *micros < 1 << 60)?;
    let id = number(cells.next()?, 16)?.try_into().ok()?;
    let id = Identifier { number: id, is_extended: cells.next()?.eq_ignore_ascii_case(b"true") };
    let interface = INTERFACES.get(number(cells.next()?, 10)? as usize)?;
    let (id, payload) = frame(id, Payload::Classic, number(cells.next()?, 10)? as usize, cells)?;
    Some(LogLine { stamp: Some(stamp), interface, id, payload })
}
