//! Intel HEX. A line is `:`, then length, offset (2 bytes), type, data and checksum in hexadecimal.

use anyhow::{Context, Result, bail, ensure};

use super::text::{from_hex, read_records, sum, write_record};
use super::{Dump, DumpFormat};

const DATA: u8 = 0;
const END: u8 = 1;
const SEGMENT_ADDRESS: u8 = 2;
const SEGMENT_ENTRY: u8 = 3;
const LINEAR_ADDRESS: u8 = 4;
const LINEAR_ENTRY: u8 = 5;

/// The number of addresses that offsets can reach.
const REACH: usize = 1 << 16;

/// Reads a file, or several that were joined.
pub(super) fn read(text: &str) -> Result<Dump> {
    // After a segment address, offsets wrap around within a record.
    let (mut base, mut wraps, mut has_ended) = (0, false, false);
    let mut dump = read_records(text, Dump::empty(DumpFormat::IntelHex), |line, dump| {
        let bytes = from_hex(line.strip_prefix(':').context("it does not begin with ':'")?.as_bytes())?;
        let [length, high, low, kind, ref data @ .., _] = bytes[..] else { bail!("it is too short") };
        ensure!(data.len() == usize::from(length), "it has {} bytes of data instead of {length}", data.len());
        ensure!(sum(&bytes) == 0, "its checksum is wrong");
        has_ended = kind == END;
        match (kind, data) {
            (DATA, _) => {
                let offset = u16::from_be_bytes([high, low]);
                let room = if wraps { REACH - usize::from(offset) } else { REACH };
                let (first, wrapped) = data.split_at(data.len().min(room));
                dump.add(base + u64::from(offset), first)?;
                dump.add(base, wrapped)?;
            }
            (END, _) => (base, wraps) = (0, false),
            (SEGMENT_ADDRESS, &[high, low]) => (base, wraps) = (u64::from(u16::from_be_bytes([high, low])) << 4, true),
            (LINEAR_ADDRESS, &[high, low]) => (base, wraps) = (u64::from(u16::from_be_bytes([high, low])) << 16, false),
            (SEGMENT_ENTRY | LINEAR_ENTRY, _) => {}
            _ => bail!("a record of type {kind} with {length} bytes is unknown"),
        }
        Ok(())
    })?;
    if !has_ended {
        dump.defect.get_or_insert_with(|| "the Intel HEX file is cut off: it has no end record".into());
    }
    Ok(dump)
}

/// Returns a file with these bytes at their addresses.
pub(crate) fn write(parts: &[(u32, &[u8])]) -> String {
    let mut text = String::new();
    let mut record = |offset: u16, kind: u8, data: &[u8]| {
        let bytes = [&[data.len() as u8][..], &offset.to_be_bytes(), &[kind], data].concat();
        write_record(&mut text, ":", &bytes, sum(&bytes).wrapping_neg());
    };
    let mut base = None;
    for &(mut address, mut bytes) in parts {
        while !bytes.is_empty() {
            let high = (address >> 16) as u16;
            if base.replace(high) != Some(high) {
                record(0, LINEAR_ADDRESS, &high.to_be_bytes());
            }
            // Aligned records never cross a multiple of 64 KiB.
            let (data, rest) = bytes.split_at(bytes.len().min(16 - address as usize % 16));
            record(address as u16, DATA, data);
            (address, bytes) = (address.wrapping_add(data.len() as u32), rest);
        }
    }
    record(0, END, &[]);
    text
}
