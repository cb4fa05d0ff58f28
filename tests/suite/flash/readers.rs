//! Tests of reading entries, after reads that ended anywhere.

use super::*;

/// Power can fail after a leader's snapshot is durable and before the log is reset to it. The log
/// may then contradict the snapshot. This must remain visible until the reset record is written,
/// whichever pages are erased.
#[test]
fn a_log_contradicts_a_newer_snapshot_until_it_is_reset() {
    let mut dropped = 0;
    for length in 5..22 {
        let mut log = fresh(NOR);
        append_each(&mut log, 1, 1..=length, &[1; 20]);
        append_each(&mut log, 2, length - 2..=length + 2, &[2; 20]);
        save(&mut log, (3, length - 3), b"else").unwrap();
        for _ in 0..60 {
            log = restarted(log.medium());
            let recovered = scan(&mut log).unwrap().finish().unwrap();
            assert!(recovered.needs_reset, "{} of {length} entries are left", length - log.capacity().start.0);
            log.purge(recovered.purgeable());
            (0..4).for_each(|_| append(&mut log, &vote(9, 0x80)));
        }
        dropped += u32::from(log.capacity().start.0 > 0);
    }
    assert!(dropped > 5, "only {dropped} of 17 logs erased pages");
}

/// The last read stopped at an entry that a reset record then removed. The next one must not
/// continue there.
#[test]
fn a_read_after_a_start_record_finds_the_new_entries() {
    let mut log = fresh(NOR);
    append_each(&mut log, 1, 1..=5, b"old");
    assert_eq!(read(&mut log, 3), Ok(entry(1, 3, b"old")));
    append(&mut log, &start(2, 2));
    append_each(&mut log, 2, 3..=5, b"new");
    for index in [4, 3, 5] {
        assert_eq!(read(&mut log, index), Ok(entry(2, index, b"new")));
    }
}

/// The remains of an interrupted batch stay on the page, with whole records in them. The next batch
/// has the same number.
///
///
/// Scenario 35
#[test]
fn a_read_skips_torn_batches() {
    for geometry in [NOR, geometry(4, None)] {
        let batch = [entry(1, 3, b"torn"), entry(1, 4, b"torn")].concat();
        let words = (batch.len() as u64 + 16) / u64::from(geometry.word);
        for cut in words - 4..words {
            let mut log = fresh(geometry);
            append_each(&mut log, 1, 1..=2, b"kept");
            log.medium_mut().cut_after(cut, Tear::Unchanged);
            assert!(now(log.append(&batch)).is_err());
            let mut log = restarted(log.medium());
            assert_eq!(replay(&mut log).unwrap().last, 2);
            append_each(&mut log, 2, 3..=6, b"new");
            assert_eq!(replay(&mut log).unwrap().last, 6, "the torn and the new batches are on one page");
            for index in [4, 6, 3, 5] {
                assert_eq!(read(&mut log, index), Ok(entry(2, index, b"new")), "{geometry:?} cut at {cut}");
            }
        }
    }
}

/// Three followers read at different positions while entries are appended. No reader scans a page
/// from its beginning twice, even if its buffer was too small for an entry.
#[test]
fn three_readers_continue_at_their_own_positions() {
    let mut log = fresh(NOR);
    append_each(&mut log, 1, 1..=36, &[7; 10]);
    // Each reader finds its first entry.
    let firsts = [1, 10, 19];
    firsts.iter().for_each(|&first| assert!(read(&mut log, first).is_ok()));
    let before = log.medium().counters().reads;
    for step in 1..=12 {
        for first in firsts {
            let index = first + step;
            assert_eq!(now(log.read(LogIndex(index), &mut [0; 16])), Err(ReadError::TooSmall(32)));
            assert_eq!(read(&mut log, index), Ok(entry(1, index, &[7; 10])));
        }
        append(&mut log, &vote(1, 0));
    }
    let reads = log.medium().counters().reads - before;
    // Per entry: the batch header, the record header, and the record twice; a few more at the end
    // of a page.
    assert!(reads <= 12 * 14, "{reads} reads of the medium for 36 entries");
}

/// The end of the log is replaced on the same page, and again during the reads. The reader finds
/// the live entries and looks at each record once.
#[test]
fn a_reader_keeps_its_position_after_entries_are_replaced() {
    let geometry = Geometry { page: 8192, ..NOR };
    let mut log = fresh(geometry);
    append_each(&mut log, 1, 1..=60, b"first");
    append_each(&mut log, 2, 31..=90, b"second");
    assert_eq!(read(&mut log, 1), Ok(entry(1, 1, b"first")));
    let before = log.medium().counters().reads;
    for index in 2..=70 {
        let expected = if index <= 30 { entry(1, index, b"first") } else { entry(2, index, b"second") };
        assert_eq!(read(&mut log, index), Ok(expected), "entry {index}");
    }
    let reads = log.medium().counters().reads - before;
    assert!(reads <= 69 * 6, "{reads} reads of the medium for 69 entries");

    // Replace entries after the reader's position, then entries that it has read.
    append_each(&mut log, 3, 81..=85, b"third");
    for index in 71..=85 {
        let expected = if index <= 80 { entry(2, index, b"second") } else { entry(3, index, b"third") };
        assert_eq!(read(&mut log, index), Ok(expected), "entry {index}");
    }
    append_each(&mut log, 4, 80..=87, b"fourth");
    for index in [86, 80, 87, 81, 85] {
        assert_eq!(read(&mut log, index), Ok(entry(4, index, b"fourth")), "entry {index}");
    }
    assert_eq!(read(&mut log, 88), Err(ReadError::Missing));
}
