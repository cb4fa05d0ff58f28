//! Tests of flash that wears out: bits that no erase brings back, of which the driver says nothing.

use super::rig::{CLUSTER, entry, now, owner, snapshot, vote};
use quoring_core::{LogIndex, Recovery};
use quoring_flash_log::mock::MockFlash;
use quoring_flash_log::paged::{Error, Layout, PagedLog};
use quoring_ports::{Geometry, LogStore, SnapshotError};
use quoring_ring::DEFAULT_CRC32C;

type Log = PagedLog<MockFlash, 8, 32, 256>;

const LAYOUT: Layout = Layout { log_pages: 8, snapshot_pages: 1 };

fn geometry(word: u32, ordered: bool) -> Geometry {
    Geometry { word, page: 1024, pages: 10, erased: Some(0xFF), ordered }
}

/// Recovers the log. Returns it and its last entry.
fn start(flash: MockFlash) -> (Log, u64) {
    let mut log: Log = PagedLog::new(flash, owner(), LAYOUT).unwrap();
    let mut found = Recovery::new(CLUSTER, DEFAULT_CRC32C);
    now(log.recover(&mut found)).expect("no acknowledged entry is damaged");
    (log, found.last().0)
}

/// covers: D5, D8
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

/// One worn bit anywhere costs one page and no entry. The log also begins anew on such flash.
///
/// covers: D5, N1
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
///
/// covers: D5
#[test]
fn a_snapshot_on_a_worn_page_does_not_count() {
    let (mut log, _) = start(MockFlash::new(geometry(4, true)));
    now(log.append(&vote(1, 0x80))).unwrap();
    (1..=10).for_each(|index| now(log.append(&entry(1, index, b"x"))).unwrap());
    let save = |log: &mut Log, index| {
        let saved = snapshot((1, index), &[0xFF; 300]);
        now(log.begin_snapshot(saved.last)).unwrap();
        now(log.write_snapshot(saved.last, 0, &[0xFF; 300])).unwrap();
        now(log.finish_snapshot(&saved)).map(|()| saved)
    };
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
