//! Detection of files that users pass instead of a dump, and decoding of text from editors and
//! shells.

use std::borrow::Cow;

/// The offsets and the values of the first bytes of packed files, and their names.
const PACKED: [(usize, &[u8], &str); 9] = [
    (0, b"\x1F\x8B\x08", "compressed with gzip"),
    (0, b"\xFD7zXZ\0", "compressed with xz"),
    (0, b"\x28\xB5\x2F\xFD", "compressed with zstd"),
    (0, b"\x04\x22\x4D\x18", "compressed with lz4"),
    (4, b"1AY&SY", "compressed with bzip2"),
    (0, b"PK\x03\x04", "a zip archive"),
    (0, b"7z\xBC\xAF\x27\x1C", "a 7z archive"),
    (0, b"Rar!\x1A\x07", "a RAR archive"),
    (257, b"ustar", "a tar archive"),
];

/// The first bytes of other files, and their names.
const OTHERS: [(&[u8], &str); 3] =
    [(b"\x89PNG", "a PNG picture"), (b"\xFF\xD8\xFF\xE0", "a JPEG picture"), (b"%PDF-", "a PDF document")];

const FORMATS: &str = "save the memory as raw bytes, Intel HEX, S-records, UF2 or ELF";

/// Returns the file type and a hint, if it is compressed or an archive.
pub(crate) fn describe_packed(file: &[u8]) -> Option<String> {
    let is_there = |at: usize, magic: &[u8]| file.get(at..).is_some_and(|rest| rest.starts_with(magic));
    let (.., name) = PACKED.iter().find(|(at, magic, _)| is_there(*at, magic))?;
    Some(format!("the file is {name}; unpack it first"))
}

/// Returns the file type and a hint, if it is known not to be a dump.
pub(crate) fn describe_file(file: &[u8]) -> Option<String> {
    if let Some((_, name)) = OTHERS.iter().find(|(magic, _)| file.starts_with(magic)) {
        return Some(format!("the file is {name}; {FORMATS}"));
    }
    const HEX_DUMP: &str = "a hex dump, a text that shows bytes; convert it back (xxd -r), or";
    let kind = |text: String| if is_hex_dump(&text) { HEX_DUMP } else { "a text;" };
    describe_packed(file).or_else(|| Some(format!("the file is {} {FORMATS}", kind(sample(file)?))))
}

/// The number of bytes at the beginning of a file that tell whether it is text.
pub(crate) const SAMPLE: usize = 4096;

/// Decodes UTF-8 or UTF-16, with or without a byte order mark.
pub(crate) fn decode_text(file: &[u8]) -> Cow<'_, str> {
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
fn sample(file: &[u8]) -> Option<String> {
    let text = decode_text(&file[..file.len().min(SAMPLE)]);
    // The last character may be incomplete.
    let whole = text.trim_suffix(char::REPLACEMENT_CHARACTER);
    let is_binary = |c: char| {
        matches!(c, char::REPLACEMENT_CHARACTER | '\u{FFFF}') || c.is_control() && !"\t\n\r\u{1A}\u{1B}".contains(c)
    };
    (!whole.is_empty() && !whole.contains(is_binary)).then(|| whole.into())
}

/// Whether most lines have many hexadecimal digits, as those of `xxd`, `od` and debuggers do.
fn is_hex_dump(text: &str) -> bool {
    let digits = |word: &str| {
        let number = word.trim_start_matches("0x").trim_end_matches([':', ',']);
        if number.bytes().all(|byte| byte.is_ascii_hexdigit()) { number.len() } else { 0 }
    };
    let is_row = |line: &&str| line.split_whitespace().map(digits).sum::<usize>() >= 16;
    // A star stands for repeated lines, and a lone offset ends the dump.
    let lines = || text.lines().filter(|line| line.len() > 8);
    2 * lines().filter(is_row).count() > lines().count()
}
