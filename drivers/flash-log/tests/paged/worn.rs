//! Tests of flash that wears out, without a driver error: bits that no erase restores, and cells
//! that fail when they are written.

use super::*;

pub(crate) type Log = PagedLog<MockFlash, 12, 32, 256>;

const LAYOUT: Layout = Layout { log_pages: 8, snapshot_pages: 1 };

fn geometry(word: u32, ordered: bool) -> Geometry {
    Geometry { word, page: 1024, pages: 10, erased: Some(0xFF), ordered }
}

/// Replays the log. Returns it and its last entry.
fn start(flash: MockFlash) -> (Log, u64) {
    let mut log: Log = PagedLog::new(flash, owner(), LAYOUT).unwrap();
    let last = scan(&mut log).expect("no acknowledged entry is damaged").last().0;
    (log, last)
}

#[test]
fn worn_pages_are_given_up_one_by_one() {
    for (word, ordered) in [(1, false), (4, true), (8, true), (32, true)] {
        let (mut log, mut last) = start(MockFlash::new(geometry(word, ordered)).with_endurance(20));
        let mut told = 0;
        let end = loop {
            log.purge(LogIndex(last.saturating_sub(5)));
            let maintained = if log.needs_maintenance() { now(log.maintain()) } else { Ok(false) };
            let appended = maintained.and(now(log.append(&entry(1, last + 1, &[last as u8; 40]))));
            if let Err(error) = appended {
                break error;
            }
            last += 1;
            assert!(log.worn_pages() >= told);
            told = log.worn_pages();
            if last.is_multiple_of(50) {
                let found = start(log.medium().clone()).1;
                assert_eq!(found, last, "a restart after entry {last} with {told} worn pages");
            }
        };
        assert_eq!((end, told), (Error::WornOut, 5), "words of {word} bytes, {last} entries");
        // One more entry than were acknowledged may be there.
        let found = start(log.into_medium()).1;
        assert!(found == last || found == last + 1, "{found} of {last} entries");
    }
}

/// One worn bit anywhere costs one page and no entry. The log also starts from blank on such flash.
#[test]
fn a_worn_bit_harms_no_entry() {
    for offset in (0..10 * 1024).step_by(53) {
        let mut flash = MockFlash::new(geometry(4, true));
        flash.wear_out_bit(offset, (offset % 8) as u8);
        let mut log: Log = PagedLog::new(flash, owner(), LAYOUT).unwrap();
        now(log.format()).unwrap();
        let (mut log, _) = start(log.into_medium());
        for index in 1..=200 {
            log.purge(LogIndex(index - 1));
            now(log.append(&entry(1, index, &[index as u8; 40]))).unwrap();
        }
        assert_eq!(log.worn_pages(), u16::from(offset < 8 * 1024), "offset {offset}");
        assert_eq!(start(log.into_medium()).1, 200);
    }
}

/// A snapshot that cannot be read back does not count, and the one before stays.
#[test]
fn a_snapshot_on_a_worn_page_does_not_count() {
    let (mut log, _) = start(MockFlash::new(geometry(4, true)));
    now(log.append(&vote(1, 0x80))).unwrap();
    (1..=10).for_each(|index| now(log.append(&entry(1, index, b"x"))).unwrap());
    let save = |log: &mut Log, index| save(log, (1, index), &[0xFF; 300]);
    let first = save(&mut log, 3).unwrap();
    log.medium_mut().wear_out_bit(9 * 1024 + 100, 2);
    assert_eq!(save(&mut log, 6), Err(SnapshotError::Mismatch));
    assert_eq!((log.worn_pages(), save(&mut log, 7)), (1, Err(SnapshotError::Mismatch)));
    assert_eq!(now(log.read_snapshot(&first, 0, &mut [0; 300])), Ok(300));
    assert_eq!(start(log.medium().clone()).1, 10);

    // A full log could never be purged.
    let mut index = 10;
    while log.capacity().free > 0 && now(log.append(&entry(1, index + 1, b""))).is_ok() {
        index += 1;
    }
    assert_eq!(save(&mut log, 8), Err(SnapshotError::Store(Error::WornOut)));
}

const SIX_PAGES: Layout = Layout { log_pages: 6, snapshot_pages: 1 };

/// One write to a log page loses a bit.
struct Weak {
    /// The number of writes before that one. Below 0 when it has happened.
    writes_left: i32,
}

impl Quirk for Weak {
    const WEARS_OUT: bool = true;

    fn after_write(&mut self, flash: &mut MockFlash, offset: u32, bytes: &[u8]) {
        if offset < u32::from(SIX_PAGES.log_pages) * flash.geometry().page {
            if self.writes_left == 0 {
                flash.flip_bit(offset + bytes.len() as u32 / 2, 3);
            }
            self.writes_left -= 1;
        }
    }
}

/// Runs a random history with one weak write, and restarts a copy after each later operation.
/// Returns the number of worn pages; `None` if the history has fewer writes.
fn run_history(geometry: Geometry, seed: u64, weak_write: i32) -> Option<u16> {
    let medium = Quirky(MockFlash::new(geometry), Weak { writes_left: i32::MAX });
    let mut log = PagedLog::<_, 8, 256, RECORD>::new(medium, owner(), SIX_PAGES).unwrap();
    scan(&mut log).unwrap();
    log.medium_mut().1.writes_left = weak_write;
    let (mut ops, mut model, mut worn, mut checks) = (OpGenerator::new(random(seed)), Model::default(), 0, 0);
    for _ in 0..250 {
        let op = ops.next(&model, log.capacity().free);
        let (result, place) = (op.run(&mut log), format!("seed {seed}, write {weak_write}, {op:?}"));
        let restart = || replay(&mut PagedLog::new(log.medium().0.clone(), owner(), SIX_PAGES).unwrap()).expect(&place);
        if let Err(error) = result {
            // The log has less space now. It may stop, but must not lose anything.
            assert_eq!((&*error, log.worn_pages()), ("WornOut", 1), "{place}");
            let found = restart();
            assert!(op.outcomes(&model).iter().any(|model| model.agrees(&found).is_ok()), "{place}");
            return Some(1);
        }
        op.apply(&mut model);
        log.assert_invariants();
        assert!(log.worn_pages() >= worn, "a worn page is used again: {place}");
        worn = log.worn_pages();
        if log.medium().1.writes_left < 0 {
            if checks < 4 || checks % 32 == 0 {
                model.agrees(&restart()).expect(&place);
            }
            checks += 1;
        }
    }
    (checks > 0).then_some(worn)
}

/// The weak write may belong to a batch, to the header of a page, or to a merge.
#[test]
fn a_write_that_loses_a_bit_costs_one_page_and_no_record() {
    for (geometry, seed) in [(NOR, 1), (NOR, 2), (rig::geometry(8, None), 3)] {
        let worn: Vec<_> = (0..).step_by(3).map_while(|write| run_history(geometry, seed, write)).collect();
        assert!(worn.iter().all(|&pages| pages <= 1), "seed {seed}: {worn:?}");
        // A bit of padding may flip unnoticed.
        assert!(2 * worn.iter().sum::<u16>() > worn.len() as u16, "seed {seed}: {worn:?}");
    }
}

/// The byte at this offset loses a bit each time that it is written.
struct WeakByte(u32);

impl Quirk for WeakByte {
    const WEARS_OUT: bool = true;

    fn after_write(&mut self, flash: &mut MockFlash, offset: u32, bytes: &[u8]) {
        if (offset..offset + bytes.len() as u32).contains(&self.0) {
            flash.flip_bit(self.0, 3);
        }
    }
}

/// One copy would do for now, but the next weak bit would cost the whole page.
#[test]
fn a_page_is_given_up_if_either_copy_of_its_header_loses_a_bit() {
    const HEADER: u32 = 64;
    for copy in 0..2 {
        let medium = Quirky(MockFlash::new(NOR), WeakByte(NOR.page + copy * HEADER + 20));
        let mut log = PagedLog::<_, 8, 256, RECORD>::new(medium, owner(), SIX_PAGES).unwrap();
        scan(&mut log).unwrap();
        // These take more than one page.
        (1..=12).for_each(|index| now(log.append(&entry(1, index, &[7; 48]))).unwrap());
        assert_eq!(log.worn_pages(), 1, "copy {copy}");
    }
}

#[test]
fn a_log_that_is_full_because_it_has_given_up_a_page_names_the_wear() {
    let medium = Quirky(MockFlash::new(NOR), WeakByte(NOR.page + 20));
    let mut log = PagedLog::<_, 8, 256, RECORD>::new(medium, owner(), SIX_PAGES).unwrap();
    scan(&mut log).unwrap();
    let refusal = (1..).find_map(|index| now(log.append(&entry(1, index, &[7; 48]))).err());
    assert_eq!(refusal, Some(Error::WornOut));
}
