//! Motorola S-records. A line is `S` and a type, then length, address, data and checksum in
//! hexadecimal.

use anyhow::{Context, Result, bail, ensure};

use super::text::{from_hex, read_records, sum, write_record};
use super::{Dump, DumpFormat};

/// Reads a file, or several that were joined.
pub(super) fn read(text: &str) -> Result<Dump> {
    let (mut records, mut has_ended) = (0, false);
    let mut dump = read_records(text, Dump::empty(DumpFormat::Srec), |line, dump| {
        let [b'S' | b's', kind, digits @ ..] = line.as_bytes() else { bail!("it does not begin with 'S'") };
        let bytes = from_hex(digits)?;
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
        // A file ends with the number of its records, the entry point of a program, or both.
        has_ended = *kind >= b'5';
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
        Ok(())
    })?;
    if !has_ended {
        dump.defect.get_or_insert_with(|| "the S-record file is cut off: it has no end record".into());
    }
    Ok(dump)
}

/// Returns a file with these bytes at their addresses.
pub(crate) fn write(parts: &[(u32, &[u8])]) -> String {
    let mut text = String::new();
    let mut record = |mark: &str, address: &[u8], data: &[u8]| {
        let bytes = [&[(address.len() + data.len() + 1) as u8], address, data].concat();
        write_record(&mut text, mark, &bytes, !sum(&bytes));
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
