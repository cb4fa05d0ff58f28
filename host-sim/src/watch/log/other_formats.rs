//! The log formats of other tools, and how to convert each to a `candump` log.

/// How a typical line begins, and the suffix by which `can_logconvert` knows the format.
const CONVERTIBLE: [(&[u8], &str); 8] = [
    (b"date ", "asc"),
    (b"base hex", "asc"),
    (b";$FILEVERSION", "trc"),
    (b";#####", "trc"),
    (b"LOGG", "blf"),
    (b"timestamp,arbitration_id,", "csv"),
    (b"MDF ", "mf4"),
    (b"UnFinMF ", "mf4"),
];

/// How gzip, zip, xz and zstd begin.
const COMPRESSED: [&[u8]; 4] = [b"\x1F\x8B", b"PK\x03\x04", b"\xFD7zXZ", b"\x28\xB5\x2F\xFD"];

/// Returns what to do, if a line is typical of another format.
pub(super) fn advice(line: &[u8]) -> Option<String> {
    if COMPRESSED.iter().any(|start| line.starts_with(start)) {
        return Some("the log is compressed: unpack it, as in `zcat bus.log.gz | quoring watch`".into());
    }
    if line.split(|byte| *byte == b'E').nth(1).is_some_and(|exponent| exponent.starts_with(b"+1")) {
        return Some("a spreadsheet has rounded the time stamps: use the file as it was recorded".into());
    }
    let (_, suffix) = CONVERTIBLE.iter().find(|(start, _)| line.starts_with(start))?;
    let package = if *suffix == "mf4" { "\"python-can[mf4]\"" } else { "python-can" };
    Some(format!(
        "this log has the format {}: convert it with `can_logconvert bus.{suffix} bus.log`, which \
         `pip install {package}` installs",
        suffix.to_uppercase()
    ))
}
