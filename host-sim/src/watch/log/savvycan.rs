//! One line of the CSV file that SavvyCAN saves by default. Older ones lack the column `Dir`. A
//! spreadsheet drops leading zeros, and may change the separator.
//!
//! ```text
//! Time Stamp,ID,Extended,Dir,Bus,LEN, and a column for each of eight bytes
//! 4335546,00000680,false,Rx,0,4,02,01,FF,FF,00,00,00,00,
//! ```

use super::frame::{Identifier, Payload};
use super::line::{LogLine, frame, number, words};

pub(super) const HEADER: &[u8] = b"Time Stamp";

/// The names for the numbers of buses.
const INTERFACES: [&[u8]; 4] = [b"can0", b"can1", b"can2", b"can3"];

/// With a PCAN adapter, stamps are negative. They stay within this many microseconds of 0.
const ORIGIN: i64 = 1 << 52;

pub(super) fn parse(line: &[u8]) -> Option<LogLine<'_>> {
    let mut cells = words(line).filter(|cell| !matches!(*cell, b"Rx" | b"Tx"));
    let stamp: i64 = str::from_utf8(cells.next()?).ok()?.parse().ok().filter(|it| (-ORIGIN..ORIGIN).contains(it))?;
    let id = match cells.next()? {
        // A spreadsheet takes 6E2 for a number, and saves 6.00E+02.
        &[first @ b'1'..=b'7', _, b'0', b'0', b'E', b'+', b'0', last] => number(&[first, b'E', last], 16),
        digits => number(digits, 16),
    };
    let id = id?.try_into().ok()?;
    // A spreadsheet translates the word.
    let extended = cells.next()?;
    let is_extended = extended.eq_ignore_ascii_case(b"true") || extended == b"1" || id > 0x7FF;
    let interface = INTERFACES.get(number(cells.next()?, 10)? as usize)?;
    let (id, payload) =
        frame(Identifier { number: id, is_extended }, Payload::Classic, number(cells.next()?, 10)? as usize, cells)?;
    Some(LogLine { stamp: Some((ORIGIN + stamp).cast_unsigned()), interface, id, payload })
}
