//! Tests of media that report success and do something else, and of bits that change in the last
//! batch.

use super::*;

/// Flash as most drivers show it: no call fails, and a write only clears bits.
#[derive(Clone)]
struct Chip {
    bytes: Vec<u8>,
    geometry: Geometry,
    /// The bytes that an erase really clears.
    sector: usize,
    is_protected: bool,
    /// The number of good erases before a bad one, and the bytes at its beginning that it clears.
    bad_erase: Option<(u32, usize)>,
}

impl Chip {
    fn new(sector: usize, erased: Option<u8>) -> Self {
        let geometry = Geometry { word: 4, page: 1024, pages: 8, erased, ordered: erased.is_none() };
        Self { bytes: vec![erased.unwrap_or(0); 8 * 1024], geometry, sector, is_protected: false, bad_erase: None }
    }
}

impl Medium for Chip {
    type Error = ();

    fn geometry(&self) -> Geometry {
        self.geometry
    }

    fn read(&mut self, offset: u32, bytes: &mut [u8]) -> Result<(), ()> {
        bytes.copy_from_slice(&self.bytes[offset as usize..][..bytes.len()]);
        Ok(())
    }

    fn write(&mut self, offset: u32, bytes: &[u8]) -> Result<(), ()> {
        for (cell, new) in self.bytes[offset as usize..].iter_mut().zip(bytes).filter(|_| !self.is_protected) {
            *cell = if self.geometry.erased.is_some() { *cell & new } else { *new };
        }
        Ok(())
    }

    async fn erase(&mut self, offset: u32) -> Result<(), ()> {
        let cleared = if let Some((0, cleared)) = self.bad_erase { cleared } else { self.sector };
        self.bad_erase = self.bad_erase.and_then(|(good, cleared)| Some((good.checked_sub(1)?, cleared)));
        if !self.is_protected {
            self.bytes[offset as usize / self.sector * self.sector..][..cleared].fill(0xFF);
        }
        Ok(())
    }

    async fn sync(&mut self) -> Result<(), ()> {
        Ok(())
    }
}

/// Appends entries, of which the log must keep only the last one.
fn run<M: Medium>(
    log: &mut PagedLog<M, 8, 256, RECORD>,
    mut indices: std::ops::Range<u64>,
) -> Result<(), Error<M::Error>> {
    indices.try_for_each(|index| {
        log.purge(LogIndex(index - 1));
        now(log.maintain())?;
        now(log.append(&entry(1, index, &[7; 16])))
    })
}

#[test]
fn a_write_protected_medium_takes_no_record_and_no_snapshot() {
    for (erased, count) in (1..120).flat_map(|count| [(Some(0xFF), count), (None, count)]) {
        let mut log = open(Chip::new(1024, erased));
        scan(&mut log).unwrap();
        run(&mut log, 1..count + 1).unwrap();
        (1..=count % 3).for_each(|index| _ = save(&mut log, (1, index), b"state").unwrap());
        log.medium_mut().is_protected = true;
        let mut saving = log.clone();
        let attempts = [(); 2].map(|()| save(&mut saving, (1, 9), b"state").unwrap_err());
        assert!(attempts.contains(&SnapshotError::Store(Error::WriteProtected)), "{attempts:?}");
        assert_eq!(now(log.clone().append(&vote(2, 0x80))), Err(Error::WriteProtected), "{erased:?} {count}");
        assert_eq!(run(&mut log, count + 1..count + 2), Err(Error::WriteProtected), "{erased:?} {count}");
    }
}

#[test]
fn a_product_can_do_without_reading_back() {
    let mut log = open(quoring_ports::WithoutReadBack(Chip::new(1024, Some(0xFF))));
    scan(&mut log).unwrap();
    log.medium_mut().0.is_protected = true;
    assert_eq!(run(&mut log, 1..5), Ok(()));
}

/// If an erase takes the neighbors with it, this shows before the first record is acknowledged.
#[test]
fn a_wrong_page_size_is_not_taken_for_wear() {
    for (sector, entries) in [(256, 200), (512, 200), (2048, 1), (4096, 1)] {
        let mut log = open(Chip::new(sector, Some(0xFF)));
        scan(&mut log).unwrap();
        assert_eq!((run(&mut log, 1..entries + 1), log.worn_pages()), (Err(Error::PageSize), 0), "{sector}");
    }
}

/// Returns a log whose pages have all been full, and which has 300 entries.
fn used_log() -> PagedLog<Chip, 8, 256, RECORD> {
    let mut log = open(Chip::new(1024, Some(0xFF)));
    scan(&mut log).unwrap();
    run(&mut log, 1..301).unwrap();
    log
}

#[test]
fn one_erase_that_clears_too_little_is_repeated() {
    for bad_erase in (0..8).flat_map(|good| [(good, 0), (good, 256), (good, 512)]) {
        let mut log = used_log();
        log.medium_mut().bad_erase = Some(bad_erase);
        for index in 301..480 {
            assert_eq!(run(&mut log, index..index + 1), Ok(()), "{bad_erase:?}");
            let mut restarted = open(log.medium().clone());
            scan(&mut restarted).unwrap();
            assert_eq!(read(&mut restarted, index), Ok(entry(1, index, &[7; 16])), "{bad_erase:?}");
        }
        assert_eq!((log.medium().bad_erase, log.worn_pages()), (None, 0));
    }
}

#[test]
fn one_such_erase_costs_a_snapshot_only_one_attempt() {
    let (mut log, state) = (used_log(), [7; 900]);
    (1..=2).for_each(|index| _ = save(&mut log, (1, index), &state).unwrap());
    let mut with_wrong_size = log.clone();
    log.medium_mut().bad_erase = Some((0, 512));
    assert_eq!(save(&mut log, (1, 3), &state), Err(SnapshotError::Mismatch));
    assert!(save(&mut log, (1, 3), &state).is_ok());
    assert_eq!(log.worn_pages(), 0);

    with_wrong_size.medium_mut().sector = 512;
    assert_eq!(save(&mut with_wrong_size, (1, 3), &state), Err(SnapshotError::Mismatch));
    assert_eq!(save(&mut with_wrong_size, (1, 3), &state), Err(SnapshotError::Store(Error::PageSize)));
}

/// A second erase would go well, because the neighbor has nothing left to lose.
#[test]
fn one_erase_that_takes_a_neighbour_with_it_stops_the_log() {
    let mut log = used_log();
    log.medium_mut().bad_erase = Some((0, 2048));
    assert_eq!(run(&mut log, 301..400), Err(Error::PageSize));
}

/// Returns a log with three entries, and the bytes of its last batch.
fn with_last_batch(geometry: Geometry) -> (MockFlash, std::ops::Range<u32>) {
    let mut log = fresh(geometry);
    append(&mut log, &entry(1, 1, b"a"));
    append(&mut log, &[entry(1, 2, b"b"), entry(1, 3, &[0x5A; 16])].concat());
    let mut start = 0;
    log.inspect(|finding| {
        if let Finding::Batch { offset, .. } = finding {
            start = offset
        }
    })
    .unwrap();
    (log.into_medium(), start..start + 80_u32.next_multiple_of(geometry.word))
}

/// The bit changes before the next start, or after that start has written more.
#[test]
fn the_last_batch_is_kept_and_written_anew_if_any_one_bit_changes() {
    let ordered = [1, 4, 8, 32].map(|word| geometry(word, Some(0xFF)));
    for geometry in ordered.into_iter().chain([unordered(1, Some(0xFF)), geometry(4, None)]) {
        let (flash, batch) = with_last_batch(geometry);
        let mut continued = restarted(&flash);
        let whole = replay(&mut continued).unwrap().entries;
        append(&mut continued, &vote(2, 0x80));
        for (offset, bit) in batch.flat_map(|offset| (0..8).map(move |bit| (offset, bit))) {
            for (term, flash) in [(1, &flash), (2, continued.medium())] {
                let mut log = restarted(flash);
                log.medium_mut().flip_bit(offset, bit);
                let found = replay(&mut log).unwrap_or_else(|error| panic!("{geometry:?} {offset} {bit}: {error:?}"));
                assert_eq!((found.term, &found.entries), (term, &whole), "{geometry:?} {offset} {bit}");
                while now(log.maintain()).unwrap() {}
                assert_eq!(merged_pages(&mut log).len(), 1, "{geometry:?} {offset} {bit}");
                assert_eq!(after_restart(&log).unwrap().entries, whole);
            }
        }
    }
}

/// Returns a log with one batch from each of its starts, and the offsets of these.
fn with_batches_of_starts(starts: u64) -> (MockLog, Vec<u32>) {
    let mut log = fresh(Geometry { page: 1024, ..geometry(32, Some(0xFF)) });
    for index in 1..=starts {
        append(&mut log, &entry(1, index, b""));
        log = restarted(log.medium());
        replay(&mut log).unwrap();
    }
    let mut batches = Vec::new();
    log.inspect(|finding| {
        if let Finding::Batch { offset, .. } = finding {
            batches.push(offset);
        }
    })
    .unwrap();
    assert_eq!(batches.len() as u64, starts);
    (log, batches)
}

/// A weak bit may read correctly at several starts, so that others join it.
#[test]
fn one_bit_each_in_the_last_batches_of_four_starts_is_corrected() {
    let (log, batches) = with_batches_of_starts(4);
    for byte in 0..32 {
        let mut log = restarted(log.medium());
        batches.iter().for_each(|batch| log.medium_mut().flip_bit(batch + byte, 1));
        assert_eq!(replay(&mut log).unwrap().last, 4, "byte {byte}");
        append(&mut log, &entry(1, 5, b""));
        assert_eq!(after_restart(&log).unwrap().last, 5, "byte {byte}");
    }
}

#[test]
fn a_wrong_bit_that_cannot_be_remembered_does_not_pass_for_a_power_cut() {
    let (log, batches) = with_batches_of_starts(5);
    for byte in 0..32 {
        let mut log = restarted(log.medium());
        batches.iter().for_each(|batch| log.medium_mut().flip_bit(batch + byte, 1));
        let last = replay(&mut log).map(|found| found.last);
        assert!(matches!(last, Ok(5) | Err(Refusal::Store(Error::Corrupt { .. }))), "byte {byte}: {last:?}");
    }
}

#[test]
fn the_last_batch_is_kept_if_only_its_checksum_is_damaged() {
    for geometry in [geometry(4, Some(0xFF)), NOR, geometry(32, Some(0xFF)), unordered(16, None)] {
        let (mut flash, batch) = with_last_batch(geometry);
        (1..=4).for_each(|back| flash.flip_bit(batch.end - back, back as u8));
        assert_eq!(replay(&mut restarted(&flash)).unwrap().last, 3, "{geometry:?}");
    }
}

/// Only the mark on another page shows that these remains are no foreign data, so it must stay.
#[test]
fn a_first_page_with_half_a_header_may_read_differently_later() {
    let mut log = fresh(geometry(4, Some(0xFF)));
    while now(log.maintain()).unwrap() {}
    log.medium_mut().cut_after(64 / 4 - 1, Tear::Whole);
    assert!(now(log.append(&vote(1, 0))).is_err());
    let mut log = restarted(log.medium());
    replay(&mut log).unwrap();
    // The next write erases a page, and gets no further.
    log.medium_mut().cut_after(1, Tear::Unchanged);
    assert!(now(log.append(&vote(1, 0))).is_err());
    log.medium_mut().flip_bit(63, 0);
    assert_eq!(after_restart(&log).unwrap().last, 0);
}

/// Two bits of any interrupted write are missing at one start, and there at the next.
#[test]
fn an_interrupted_write_that_reads_as_whole_later_replaces_nothing() {
    let (flash, batch) = with_last_batch(unordered(4, Some(0xFF)));
    for offset in batch {
        let flip = |log: &mut MockLog| (0..2).for_each(|bit| log.medium_mut().flip_bit(offset, bit));
        let mut log = restarted(&flash);
        flip(&mut log);
        if replay(&mut log).unwrap().last == 1 {
            append(&mut log, &entry(2, 2, b"c"));
            flip(&mut log);
            let found = after_restart(&log).unwrap();
            assert_eq!((found.last, found.term), (2, 2), "{offset}");
        }
    }
}
