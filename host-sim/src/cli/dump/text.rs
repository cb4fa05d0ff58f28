//! Text as editors and shells save it, and the lines of Intel HEX and of S-records.

use std::borrow::Cow;
use std::fmt::Write;

use anyhow::{Result, anyhow};

use super::Dump;

/// The number of bytes at the beginning of a file that tell whether it is text.
const SAMPLE: usize = 4096;

/// Decodes UTF-8 or UTF-16, with or without a byte order mark.
pub(crate) fn decode(file: &[u8]) -> Cow<'_, str> {
    let utf16 = |bytes: &[u8], unit: fn([u8; 2]) -> u16| {
        let characters = char::decode_utf16(bytes.as_chunks().0.iter().map(|pair| unit(*pair)));
        characters.map(|character| character.unwrap_or(char::REPLACEMENT_CHARACTER)).collect()
    };
    match file {
        [0xEF, 0xBB, 0xBF, rest @ ..] => String::from_utf8_lossy(rest),
        [0xFF, 0xFE, rest @ ..] => utf16(rest, u16::from_le_bytes),
        [0xFE, 0xFF, rest @ ..] => utf16(rest, u16::from_be_bytes),
        [1..128, 0, 1..128, 0, ..] => utf16(file, u16::from_le_bytes),
        [0, 1..128, 0, 1..128, ..] => utf16(file, u16::from_be_bytes),
        _ => String::from_utf8_lossy(file),
    }
}

/// Returns the beginning of a file if that is text.
pub(super) fn sample(file: &[u8]) -> Option<String> {
    let text = decode(&file[..file.len().min(SAMPLE)]);
    // The last character may be incomplete.
    let whole = text.strip_suffix(char::REPLACEMENT_CHARACTER).unwrap_or(&text);
    let is_binary = |c: char| {
        matches!(c, char::REPLACEMENT_CHARACTER | '\u{FFFF}') || c.is_control() && !"\t\n\r\u{1A}\u{1B}".contains(c)
    };
    (!whole.is_empty() && !whole.contains(is_binary)).then(|| whole.into())
}

/// Whether the beginning of a file consists mostly of lines with this mark and hexadecimal digits.
pub(super) fn has_records(file: &[u8], mark: char) -> bool {
    let text = decode(&file[..file.len().min(SAMPLE)]);
    let is_record = |line: &&str| {
        let digits = line.strip_prefix([mark, mark.to_ascii_lowercase()]).unwrap_or_default();
        digits.len() >= 9 && digits.bytes().all(|byte| byte.is_ascii_hexdigit())
    };
    let lines = || lines(&text).map(|(_, line)| line);
    2 * lines().filter(is_record).map(str::len).sum::<usize>() > lines().map(str::len).sum()
}

/// Returns the lines with their numbers, except for empty ones and comments.
fn lines(text: &str) -> impl Iterator<Item = (usize, &str)> {
    let end = if text.contains('\n') { '\n' } else { '\r' };
    // DOS ends a file with 0x1A. Joined files have a byte order mark in the middle.
    let is_space = |c: char| c.is_whitespace() || matches!(c, '\0' | '\u{1A}' | '\u{FEFF}');
    let lines = text.split(end).map(move |line| line.trim_matches(is_space));
    (1..).zip(lines).filter(|(_, line)| !line.is_empty() && !line.starts_with(['#', ';', '/']))
}

/// Passes each line to `read`, which adds it to the dump. A bad last line is a defect of the dump,
/// as the file was probably cut off there.
pub(super) fn read_records(
    text: &str,
    mut dump: Dump,
    mut read: impl FnMut(&str, &mut Dump) -> Result<()>,
) -> Result<Dump> {
    let (mut lines, name) = (lines(text).peekable(), dump.format.name());
    while let Some((number, line)) = lines.next() {
        match read(line, &mut dump) {
            Ok(()) => {}
            Err(_) if lines.peek().is_none() => {
                dump.defect = Some(format!("the {name} file is cut off or damaged in its last line, {number}"));
            }
            Err(error) => {
                return Err(anyhow!(
                    "line {number} of the {name} file is damaged: {error}; copy the file or read the memory again"
                ));
            }
        }
    }
    Ok(dump)
}

/// Decodes pairs of hexadecimal digits.
pub(super) fn from_hex(digits: &[u8]) -> Result<Vec<u8>> {
    let digit = |byte: u8| char::from(byte).to_digit(16).map(|digit| digit as u8);
    let (pairs, rest) = digits.as_chunks();
    let bytes: Option<Vec<u8>> = pairs.iter().map(|&[high, low]| Some(digit(high)? << 4 | digit(low)?)).collect();
    bytes.filter(|_| rest.is_empty()).ok_or_else(|| anyhow!("it does not consist of pairs of hexadecimal digits"))
}

/// Returns the sum of the bytes, modulo 256.
pub(super) fn sum(bytes: &[u8]) -> u8 {
    bytes.iter().fold(0, |sum, byte| sum.wrapping_add(*byte))
}

/// Adds a line with these bytes and their checksum.
pub(super) fn write_record(text: &mut String, mark: &str, bytes: &[u8], checksum: u8) {
    text.push_str(mark);
    bytes.iter().chain(&[checksum]).for_each(|byte| _ = write!(text, "{byte:02X}"));
    text.push('\n');
}
