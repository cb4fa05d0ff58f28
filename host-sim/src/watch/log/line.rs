//! One line of a log, in the forms that `candump` writes.
//!
//! ```text
//! (1700000000.000100) can0 688#3E06040AE6A339DA                      -L, and 688##13E06 for CAN FD
//!  (000.000100)  can0  680   [4]  02 01 FF FF                        -ta, -td or -tz
//!  (2023-11-14 22:13:20.000100)  can0  RX - -  688   [2]  3E 06  '>.'   -tA, -x and -a
//! ```

use quoring::transport::can::CanFrame;

use super::frame::{Identifier, Payload};
use crate::sim::Micros;

/// The bit with which Linux marks the identifier of an error frame.
const ERROR_FLAG: u32 = 1 << 29;

/// The classes of error frames that concern the bus: protocol violation, transceiver fault, missing
/// acknowledgment, and bus error.
const BUS_CLASSES: u32 = 0x08 | 0x10 | 0x20 | 0x80;

/// The class for problems of the adapter's controller, and the bit in byte 1 for lost frames.
const CONTROLLER_CLASS: u32 = 0x04;
const RECEIVE_OVERFLOW: u8 = 0x01;

/// The most bytes in a classic frame, and in one of CAN FD.
const CLASSIC_BYTES: usize = 8;
const FD_BYTES: usize = 64;

pub(super) struct LogLine<'l> {
    pub(super) stamp: Option<Micros>,
    pub(super) interface: &'l [u8],
    pub(super) id: Identifier,
    pub(super) payload: Payload,
}

/// The function that makes the payload of a classic frame, or of one of CAN FD.
type PayloadKind = fn(CanFrame) -> Payload;

impl<'l> LogLine<'l> {
    pub(super) fn parse(line: &'l [u8]) -> Option<Self> {
        let (stamp, rest) = match line.trim_ascii_start().strip_prefix(b"(") {
            Some(rest) => split(rest, b')').and_then(|(text, rest)| Some((Some(stamp(text)?), rest)))?,
            None => (None, line),
        };
        let mut words = words(rest);
        let interface = words.next().filter(|name| name.iter().all(u8::is_ascii_graphic))?;
        let mut first = words.next()?;
        if let b"RX" | b"TX" = first {
            first = words.nth(2)?;
        }
        let (id, payload) = match split(first, b'#') {
            Some((id, data)) => compact_frame(identifier(id)?, data),
            None => spaced_frame(identifier(first)?, words),
        }?;
        Some(Self { stamp, interface, id, payload })
    }
}

pub(super) fn words(text: &[u8]) -> impl Iterator<Item = &[u8]> {
    text.split(u8::is_ascii_whitespace).filter(|word| !word.is_empty())
}

/// Parses what follows the `#`.
fn compact_frame(id: Identifier, text: &[u8]) -> Option<(Identifier, Payload)> {
    let (kind, digits): (PayloadKind, &[u8]) = match text {
        [b'R' | b'r', ..] => (Payload::Classic, &[]),
        [b'#', _flags, digits @ ..] => (Payload::Fd, digits),
        // A length code above 8 follows an underscore.
        [digits @ .., b'_', _] | digits => (Payload::Classic, digits),
    };
    frame(id, kind, digits.len().div_ceil(2), digits.as_chunks::<2>().0.iter().map(|pair| &pair[..]))
}

/// Parses a length in brackets, which has two digits for CAN FD, and the bytes.
fn spaced_frame<'l>(id: Identifier, words: impl Iterator<Item = &'l [u8]>) -> Option<(Identifier, Payload)> {
    let mut words = words.peekable();
    let digits = words.next()?.strip_circumfix(b"[", b"]")?;
    let kind: PayloadKind = if digits.len() == 1 { Payload::Classic } else { Payload::Fd };
    let len = if words.peek() == Some(&&b"remote"[..]) { 0 } else { number(digits, 10)? as usize };
    frame(id, kind, len, words)
}

/// Parses this many bytes, each of which has one or two digits.
pub(super) fn frame<'l>(
    id: Identifier,
    kind: PayloadKind,
    len: usize,
    mut pairs: impl Iterator<Item = &'l [u8]>,
) -> Option<(Identifier, Payload)> {
    let mut bytes = [0; FD_BYTES];
    for byte in bytes.get_mut(..len)? {
        *byte = number(pairs.next().filter(|pair| pair.len() <= 2)?, 16)? as u8;
    }
    let payload = match id.number {
        number if number & ERROR_FLAG == 0 => kind(CanFrame::new(id.to_id()?, &bytes[..len])),
        classes if classes & BUS_CLASSES != 0 => Payload::BusError,
        classes if classes & CONTROLLER_CLASS != 0 && bytes[1] & RECEIVE_OVERFLOW != 0 => Payload::Overflow,
        _ => Payload::Notice,
    };
    (len <= CLASSIC_BYTES || matches!(payload, Payload::Fd(_))).then_some((id, payload))
}

fn identifier(digits: &[u8]) -> Option<Identifier> {
    let number = number(digits, 16).filter(|_| matches!(digits.len(), 3 | 8))?;
    Some(Identifier { number: number as u32, is_extended: digits.len() == 8 })
}

/// Parses seconds, or a date and a time of day, with a fraction.
fn stamp(text: &[u8]) -> Option<Micros> {
    const DIGITS: usize = 6;
    let (whole, fraction) = split(text, b'.').or_else(|| split(text, b','))?;
    let fraction = &fraction[..fraction.len().min(DIGITS)];
    let micros = number(fraction, 10)? * 10_u64.pow((DIGITS - fraction.len()) as u32);
    Some(number(whole, 10).or_else(|| seconds_of_date(whole))? * 1_000_000 + micros)
}

/// Returns the seconds from 1970 until a time such as `2023-11-14 22:13:20`.
fn seconds_of_date(text: &[u8]) -> Option<u64> {
    let time = humantime::parse_rfc3339_weak(str::from_utf8(text).ok()?).ok()?;
    Some(time.duration_since(std::time::UNIX_EPOCH).ok()?.as_secs())
}

pub(super) fn number(digits: &[u8], radix: u32) -> Option<u64> {
    /// In microseconds, this many digits of seconds can still be added without overflow.
    const MOST_DIGITS: usize = 11;
    let add =
        |number: u64, digit: &u8| Some(number * u64::from(radix) + u64::from(char::from(*digit).to_digit(radix)?));
    (1..=MOST_DIGITS).contains(&digits.len()).then(|| digits.iter().try_fold(0, add))?
}

fn split(text: &[u8], separator: u8) -> Option<(&[u8], &[u8])> {
    text.iter().position(|byte| *byte == separator).map(|at| (&text[..at], &text[at + 1..]))
}
