//! Finds the parts of a recording in a file.

use anyhow::{Context, Result, bail, ensure};
use memchr::memmem;
use quoring_core::recording::{MAGIC, START};

use super::{READ_AGAIN, RecordedItem};
use crate::dump::{Dump, DumpFormat, FORMATS, decode_text};

/// Size in bytes of the length before each part in RAM.
const LENGTH: usize = 4;
/// Size in bytes of the smallest `RamRecorder`.
const SMALLEST: usize = 1024;

#[derive(PartialEq, Eq, Debug)]
pub(crate) struct Parts {
    /// The starts of the node, and the items after each of them.
    pub(super) parts: Vec<Vec<u8>>,
    /// The number of parts that were overwritten after the first one.
    pub(super) lost: usize,
}

/// Returns the recording in this file: a dump of the RAM, or the log of a debug probe.
pub(crate) fn find_parts(file: Vec<u8>, format: Option<DumpFormat>) -> Result<Parts> {
    let dump = Dump::decode(file, format)?;
    match &dump.defect {
        Some(defect) => in_dump(&dump).with_context(|| defect.clone()),
        None => in_dump(&dump),
    }
}

fn in_dump(dump: &Dump) -> Result<Parts> {
    // The program and its stack have copies of the first bytes of a recorder.
    let mut first_error = None;
    for (_, bytes) in dump.segments() {
        for at in memmem::find_iter(bytes, &MAGIC) {
            match recorder_memory(&bytes[at + MAGIC.len()..]) {
                Ok((memory, pinned, lost)) => return Ok(Parts { parts: split(&memory, pinned)?, lost }),
                Err(error) => _ = first_error.get_or_insert(error),
            }
        }
    }
    if let Some(error) = first_error {
        bail!(error);
    }
    let text = if dump.format == DumpFormat::Raw { decode_text(dump.bytes()) } else { "".into() };
    let parts = in_text(&text)?;
    ensure!(!parts.is_empty(), describe_without_recording(dump));
    Ok(Parts { parts, lost: 0 })
}

fn describe_without_recording(dump: &Dump) -> String {
    let name = &MAGIC[..MAGIC.len() - 2];
    if dump.bytes().is_empty() {
        "it is empty; read the RAM again".into()
    } else if dump.find(name).next().is_some() {
        "its recorder is damaged, cut off, or of another version of Quoring".into()
    } else if dump.find(b"QPL").nth(1).is_some() && dump.format != DumpFormat::Elf {
        "it contains no recording, but seems to contain a log, which `quoring inspect` shows".into()
    } else {
        format!(
            "it contains no recording; is the recorder in the `Config` of the node, and in the dump? Also, {FORMATS}"
        )
    }
}

/// Reads what follows the magic number of a `RamRecorder`, whose documentation describes it.
/// Returns its bytes in order, how many of them are the start of the node, and the lost parts.
fn recorder_memory(dump: &[u8]) -> Result<(Vec<u8>, usize, usize), String> {
    let (numbers, memory) =
        dump.split_first_chunk::<20>().ok_or("the dump ends in the header of the recorder; read more of the RAM")?;
    let [size, lost, pinned, oldest, used] =
        [0, 1, 2, 3, 4].map(|field| u32::from_le_bytes(numbers.as_chunks().0[field]) as usize);
    let ring = size.saturating_sub(pinned);
    // The oldest part moves only when one is lost.
    let is_ring = oldest < ring && used <= ring && (lost > 0 || oldest == 0);
    if size < SMALLEST || !is_ring || pinned + used == 0 {
        return Err(format!(
            "the header of the recorder is damaged: size {size}, lost {lost}, pinned {pinned}, oldest {oldest} \
                 and used {used} do not fit together; {READ_AGAIN}"
        ));
    }
    let Some(memory) = memory.get(..size) else {
        let advice = "read more of the RAM, unless this size is damaged";
        return Err(format!("the dump has only {} of the {size} bytes of the recorder; {advice}", memory.len()));
    };
    let (start, ring) = memory.split_at(pinned);
    Ok((start.iter().chain(ring.iter().cycle().skip(oldest).take(used)).copied().collect(), pinned, lost))
}

/// Divides the bytes of a recorder into parts. The first `pinned` ones are one part.
fn split(mut rest: &[u8], pinned: usize) -> Result<Vec<Vec<u8>>> {
    let mut parts = Vec::new();
    while let Some((length, next)) = rest.split_first_chunk::<LENGTH>() {
        let length = u32::from_le_bytes(*length) as usize;
        let damaged = || format!("the length of part {} is damaged; {READ_AGAIN}", parts.len() + 1);
        let is_pinned = parts.is_empty() && pinned > 0;
        ensure!(length > 0 && (!is_pinned || LENGTH + length == pinned), damaged());
        let Some((part, next)) = next.split_at_checked(length) else {
            // The newest part may be incomplete, but then it is not a whole item.
            ensure!(RecordedItem::take(next).is_none(), damaged());
            break;
        };
        parts.push(part.to_vec());
        rest = next;
    }
    Ok(parts)
}

/// Reads the lines that a `DefmtRecorder` has written, among others.
fn in_text(text: &str) -> Result<Vec<Vec<u8>>> {
    let mut parts: Vec<Vec<u8>> = Vec::new();
    // The announced length of the newest part, and the first line of an incomplete part before it.
    let (mut length, mut begun_at, mut incomplete) = (None, 0, None);
    let mut lines = (1..).zip(text.lines()).peekable();
    while let Some((number, line)) = lines.next() {
        if let Some((_, announced)) = line.split_once("quoring part") {
            incomplete = parts.pop_if(|part| length.is_some_and(|length| part.len() < length)).map(|_| begun_at);
            let mut numbers = announced.trim_start().split(|c: char| !c.is_ascii_digit());
            (length, begun_at) = (numbers.next().and_then(|digits| digits.parse().ok()), number);
            parts.push(Vec::new());
        } else if let (Some((_, bytes)), Some(part)) = (line.split_once("quoring bytes ["), parts.last_mut()) {
            let numbers = bytes.split_once(']').map(|(numbers, _)| numbers.split(','));
            let bytes = numbers.map(|numbers| numbers.map(|byte| byte.trim().parse::<u8>().ok()));
            match bytes.and_then(Iterator::collect::<Option<Vec<u8>>>) {
                Some(bytes) => part.extend(bytes),
                // The file was cut off here.
                None if lines.peek().is_none() => {}
                None => bail!("line {number} is damaged; the lines before it can be repeated on their own"),
            }
            // Only a restart of the board interrupts a part.
            if let Some(line) = incomplete.take().filter(|_| part.first() != Some(&START)) {
                bail!("the part in line {line} lacks bytes; the lines before it can be repeated on their own");
            }
        }
    }
    parts.pop_if(|part| part.len() < length.unwrap_or(1));
    Ok(parts)
}

#[cfg(test)]
mod tests {
    use quoring::recording::{RamRecorder, Recorder};

    use super::*;

    fn find_parts(file: Vec<u8>) -> Result<Parts> {
        super::find_parts(file, None)
    }

    fn record(recorder: &impl Recorder, part: &[u8], is_start: bool) {
        recorder.begin(part.len(), is_start);
        part.chunks(7).for_each(|bytes| recorder.write(bytes));
    }

    #[test]
    fn a_recorder_in_ram_keeps_the_start_and_the_newest_parts() {
        let recorder = RamRecorder::<1024>::new();
        for first in [0, 100] {
            record(&recorder, &[first; 100], true);
            for number in 1..=50_u8 {
                record(&recorder, &[first + number; 90], false);
                let mut ram = vec![0xAA; 100];
                recorder.dump(|bytes| ram.extend_from_slice(bytes));
                ram.extend([0xBB; 100]);
                // The start takes 104 bytes, and nine parts of 94 bytes fit into the others.
                let lost = number.saturating_sub(9);
                let newest = (lost + 1..=number).map(|number| vec![first + number; 90]);
                let parts = [vec![first; 100]].into_iter().chain(newest).collect();
                assert_eq!(find_parts(ram.clone()).unwrap(), Parts { parts, lost: lost.into() });
                assert!(find_parts(ram[..1100].into()).is_err());
            }
        }
    }

    #[test]
    fn the_lines_of_a_debug_probe_are_found_among_others() {
        let log = "0.1 INFO hello\n0.2 quoring part 3\n0.2 quoring bytes [1, 2]\nother\n0.2 quoring bytes [255]\n\
                   quoring part 1\nquoring bytes [7] (main.rs:3)\n";
        assert_eq!(find_parts(log.into()).unwrap().parts, [vec![1, 2, 255], vec![7]]);
        assert!(["nothing", "quoring part 1\nquoring bytes [x]"].iter().all(|&text| find_parts(text.into()).is_err()));
        let utf16 = format!("\u{FEFF}{}", log.replace('\n', "\r\n"));
        let utf16 = utf16.encode_utf16().flat_map(u16::to_le_bytes).collect();
        assert_eq!(find_parts(utf16).unwrap(), find_parts(log.into()).unwrap());
    }

    #[test]
    fn only_the_end_of_the_file_or_a_restart_may_interrupt_a_part() {
        let first = "quoring part 1\nquoring bytes [0]\n";
        let second = "quoring part 2\nquoring bytes [1, 25]";
        for length in 0..second.len() {
            assert_eq!(find_parts([first, &second[..length]].concat().into()).unwrap().parts, [[0]], "{length}");
        }
        let interrupted = format!("{first}quoring part 9\nquoring bytes [1]\n");
        assert_eq!(find_parts([&interrupted, first].concat().into()).unwrap().parts, [[0], [0]]);
        let error = find_parts([&interrupted, second].concat().into()).unwrap_err().to_string();
        assert!(error.starts_with("the part in line 3 lacks bytes"), "{error}");
    }
}
