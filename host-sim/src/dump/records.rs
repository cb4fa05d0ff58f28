//! Intel HEX and Motorola S-records, whose lines consist of a mark and hexadecimal numbers.
//!
//! ```text
//!   Intel HEX   `:`             length | offset (2 bytes) | type | data | checksum
//!   S-record    `S` and a type  length | address (2 to 4 bytes)  | data | checksum
//! ```

use std::fmt::Write;

use anyhow::{Context, Result, bail, ensure};
use ihex::Record;

use super::{Dump, DumpFormat};

/// Returns the lines with their numbers, except for empty ones and comments.
fn lines(text: &str) -> impl Iterator<Item = (usize, &str)> {
    let end = if text.contains('\n') { '\n' } else { '\r' };
    // DOS ends a file with 0x1A. Joined files have a byte order mark in the middle.
    let is_space = |c: char| c.is_whitespace() || matches!(c, '\0' | '\u{1A}' | '\u{FEFF}');
    let lines = text.split(end).map(move |line| line.trim_matches(is_space));
    (1..).zip(lines).filter(|(_, line)| !line.is_empty() && !line.starts_with(['#', ';', '/']))
}

/// Passes each line to `read`, which adds it to the dump and returns whether it can end a file. A
/// bad last line is a defect of the dump, as the file was probably cut off there.
fn read_records(text: &str, format: DumpFormat, mut read: impl FnMut(&str, &mut Dump) -> Result<bool>) -> Result<Dump> {
    let (mut dump, mut lines) = (Dump::empty(format), lines(text).peekable());
    let (name, mut has_ended) = (format.name(), false);
    while let Some((number, line)) = lines.next() {
        match read(line, &mut dump) {
            Ok(is_end) => has_ended = is_end,
            Err(_) if lines.peek().is_none() => {
                dump.defect = Some(format!("the {name} file is cut off or damaged in its last line, {number}"));
            }
            Err(error) => {
                bail!(
                    "line {number} of the {name} file is damaged: {error}; copy it again, or check its format and encoding"
                )
            }
        }
    }
    dump.defect = dump.defect.or((!has_ended).then(|| format!("the {name} file is cut off: it has no end record")));
    Ok(dump)
}

/// Returns the sum of the bytes, modulo 256.
fn sum(bytes: &[u8]) -> u8 {
    bytes.iter().fold(0, |sum, byte| sum.wrapping_add(*byte))
}

/// The number of addresses that offsets can reach.
const REACH: usize = 1 << 16;

/// Reads a file, or several that were joined.
pub(crate) fn read_intel_hex(text: &str) -> Result<Dump> {
    // After a segment address, offsets wrap around within a record.
    let (mut base, mut wraps) = (0, false);
    read_records(text, DumpFormat::IntelHex, |line, dump| {
        let record = Record::from_record_string(line)?;
        match &record {
            Record::Data { offset, value } => {
                let space = if wraps { REACH - usize::from(*offset) } else { REACH };
                let (first, wrapped) = value.split_at(value.len().min(space));
                dump.add(base + u64::from(*offset), first)?;
                dump.add(base, wrapped)?;
            }
            Record::EndOfFile => (base, wraps) = (0, false),
            Record::ExtendedSegmentAddress(segment) => (base, wraps) = (u64::from(*segment) << 4, true),
            Record::ExtendedLinearAddress(high) => (base, wraps) = (u64::from(*high) << 16, false),
            Record::StartSegmentAddress { .. } | Record::StartLinearAddress(_) => {}
        }
        Ok(record == Record::EndOfFile)
    })
}

/// Returns a file with these bytes at their addresses.
pub(crate) fn write_intel_hex(parts: &[(u32, &[u8])]) -> String {
    let mut records = Vec::new();
    let mut base = None;
    for &(mut address, mut bytes) in parts {
        while !bytes.is_empty() {
            let high = (address >> 16) as u16;
            if base.replace(high) != Some(high) {
                records.push(Record::ExtendedLinearAddress(high));
            }
            // Aligned records never cross a multiple of 64 KiB.
            let (data, rest) = bytes.split_at(bytes.len().min(16 - address as usize % 16));
            records.push(Record::Data { offset: address as u16, value: data.into() });
            (address, bytes) = (address.wrapping_add(data.len() as u32), rest);
        }
    }
    records.push(Record::EndOfFile);
    ihex::create_object_file_representation(&records).expect("short records, and one end")
}

/// Reads a file, or several that were joined.
pub(crate) fn read_srec(text: &str) -> Result<Dump> {
    let mut records = 0;
    read_records(text, DumpFormat::Srec, |line, dump| {
        let [b'S' | b's', kind, digits @ ..] = line.as_bytes() else { bail!("it does not begin with 'S'") };
        let bytes = hex::decode(digits).context("it does not consist of pairs of hexadecimal digits")?;
        let [length, ref fields @ .., _] = bytes[..] else { bail!("it is too short") };
        ensure!(bytes.len() - 1 == usize::from(length), "it has {} bytes instead of {length}", bytes.len() - 1);
        ensure!(sum(&bytes) == 0xFF, "its checksum is wrong");
        let width = match kind {
            b'0' | b'1' | b'5' | b'9' => 2,
            b'2' | b'6' | b'8' => 3,
            b'3' | b'7' => 4,
            _ => bail!("its type is unknown"),
        };
        let (address, data) = fields.split_at_checked(width).context("it is too short")?;
        let address = address.iter().fold(0, |address, byte| address << 8 | u64::from(*byte));
        match kind {
            b'1'..=b'3' => {
                dump.add(address, data)?;
                records += 1;
            }
            b'5' | b'6' if address > records => {
                dump.defect = Some(format!("the S-record file has only {records} of its {address} records"));
            }
            _ => records = 0,
        }
        // A file ends with the number of its records, the entry point of a program, or both.
        Ok(*kind >= b'5')
    })
}

/// Returns a file with these bytes at their addresses.
pub(crate) fn write_srec(parts: &[(u32, &[u8])]) -> String {
    let mut text = String::new();
    let mut record = |mark: &str, address: &[u8], data: &[u8]| {
        let bytes = [&[(address.len() + data.len() + 1) as u8], address, data].concat();
        _ = writeln!(text, "{mark}{}{:02X}", hex::encode_upper(&bytes), !sum(&bytes));
    };
    record("S0", &[0; 2], b"log");
    for (address, bytes) in parts {
        for (number, data) in (0..).zip(bytes.chunks(16)) {
            record("S3", &(address + 16 * number).to_be_bytes(), data);
        }
    }
    record("S7", &[0; 4], &[]);
    text
}
