//! Tests of the errors that the log returns.

use std::collections::VecDeque;
use std::pin::pin;

use embassy_futures::{block_on, poll_once};
use quoring_flash_log::paged::find_page_header;

use super::*;

#[test]
fn after_a_failed_or_canceled_write_the_log_must_be_replayed() {
    let batch = [entry(1, 2, &[1; 40]), entry(1, 3, &[2; 40])].concat();
    for polls in 1..40 {
        let mut log = open(Slow { flash: MockFlash::new(NOR), written: VecDeque::new() });
        scan(&mut log).unwrap();
        block_on(log.append(&entry(1, 1, b"first"))).unwrap();
        let is_done = {
            let mut append = pin!(log.append(&batch));
            (0..polls).any(|_| poll_once(&mut append).is_ready())
        };
        if !is_done {
            let saved = snapshot((1, 1), b"");
            assert_eq!(now(log.append(&batch)), Err(Error::Halted));
            assert_eq!(now(log.maintain()), Err(Error::Halted));
            assert_eq!(now(log.begin_snapshot(saved.last)), Err(Error::Halted));
            assert_eq!(now(log.write_snapshot(saved.last, 0, b"")), Err(SnapshotError::Store(Error::Halted)));
            assert_eq!(now(log.finish_snapshot(&saved)), Err(SnapshotError::Store(Error::Halted)));
            if polls % 2 == 0 {
                // Discard the remaining words. Otherwise they are written during replay.
                log.medium_mut().written.clear();
            }
        }
        let last = scan(&mut log).unwrap().last().0;
        assert!(last == 3 || last == 1 && !is_done, "{polls}: {last}");
        block_on(log.append(&entry(2, last + 1, b"more"))).unwrap();
        assert_eq!(scan(&mut log).unwrap().last().0, last + 1);
        if polls > 12 && is_done {
            return;
        }
    }
    panic!("no append succeeded");
}

/// A medium that programs one word each time it is polled.
struct Slow {
    flash: MockFlash,
    written: VecDeque<(u32, Vec<u8>)>,
}

impl Medium for Slow {
    type Error = mock::Error;

    fn geometry(&self) -> Geometry {
        self.flash.geometry()
    }

    fn read(&mut self, offset: u32, bytes: &mut [u8]) -> Result<(), mock::Error> {
        assert!(self.written.is_empty(), "reads wait for the end of all writes");
        self.flash.read(offset, bytes)
    }

    fn write(&mut self, offset: u32, bytes: &[u8]) -> Result<(), mock::Error> {
        self.written.extend((offset..).step_by(8).zip(bytes.chunks(8).map(<[u8]>::to_vec)));
        Ok(())
    }

    async fn erase(&mut self, offset: u32) -> Result<(), mock::Error> {
        self.sync().await?;
        self.flash.erase_now(offset)
    }

    async fn sync(&mut self) -> Result<(), mock::Error> {
        while let Some((at, word)) = self.written.pop_front() {
            self.flash.write(at, &word)?;
            embassy_futures::yield_now().await;
        }
        self.flash.sync_now()
    }
}

#[test]
fn a_log_of_another_node_version_or_geometry_is_refused() {
    let mut log = fresh(NOR);
    append(&mut log, &entry(1, 1, b"mine"));
    let mut flash = log.into_medium();
    let theirs = Owner { cluster: ClusterId(1), node: owner().node };
    let refusal = |owner, layout| scan(&mut MockLog::new(flash.clone(), owner, layout).unwrap()).err();
    assert_eq!(refusal(theirs, LAYOUT), Some(Error::WrongOwner(owner())));
    assert_eq!(refusal(owner(), Layout { snapshot_pages: 1, ..LAYOUT }), Some(Error::WrongGeometry));
    // With another word order, batches begin at other offsets after a restart.
    let unordered = Geometry { ordered: false, ..NOR };
    let mut log = open(MockFlash::from_image(unordered, flash.image()));
    assert_eq!(replay(&mut log).unwrap_err(), Refusal::Store(Error::WrongGeometry));
    assert_eq!(find_page_header(&mut flash, DEFAULT_CRC32C).unwrap().map(|header| header.owner), Some(owner()));
    let mut image = flash.image().to_vec();
    for at in [0, 64] {
        image[at + 3] = 3;
        let sum = DEFAULT_CRC32C(0, &image[at..at + 60]);
        image[at + 60..at + 64].copy_from_slice(&sum.to_le_bytes());
    }
    let mut log = open(MockFlash::from_image(NOR, &image));
    assert_eq!(replay(&mut log).unwrap_err(), Refusal::Store(Error::Version(3)));
}

#[test]
fn a_batch_that_does_not_continue_the_log_is_refused() {
    let mut log = fresh(NOR);
    assert_eq!(now(log.append(&entry(1, 1, &[0; 49]))), Err(Error::TooLarge(80)));
    for batch in [&entry(1, 2, b"gap"), &entry(1, 0, b"gap"), &entry(1, 1, b"cut off")[..16]] {
        assert!(matches!(now(log.append(batch)), Err(Error::Record(_))));
    }
    append(&mut log, &entry(1, 1, b"still works"));
    let never = now(open(MockFlash::new(NOR)).append(&vote(1, 0)));
    assert_eq!(never, Err(Error::NotRecovered));
}

#[test]
fn a_log_is_refused_if_its_medium_is_unreadable_or_its_records_exceed_the_buffer() {
    let mut flash = MockFlash::new(NOR);
    (0..4).for_each(|page| flash.make_unreadable(page * NOR.page));
    assert!(matches!(scan(&mut open(flash)), Err(Error::Medium(_))));
    let flash = MockFlash::new(Geometry { page: 1024, ..NOR });
    let mut log = PagedLog::<_, 12, 32, 256>::new(flash, owner(), LAYOUT).unwrap();
    scan(&mut log).unwrap();
    now(log.append(&entry(1, 1, &[1; 100]))).unwrap();
    assert_eq!(scan(&mut open(log.into_medium())).err(), Some(Error::TooLarge(128)));
}

#[test]
fn an_invalid_layout_is_refused() {
    let refused = |geometry, layout| MockLog::new(MockFlash::new(geometry), owner(), layout).unwrap_err();
    assert_eq!(refused(NOR, Layout { log_pages: 2, snapshot_pages: 0 }), LayoutError::TooFewPages(2));
    assert_eq!(refused(NOR, Layout { log_pages: 9, snapshot_pages: 0 }), LayoutError::TooManyPages(9));
    assert_eq!(refused(NOR, Layout { log_pages: 5, snapshot_pages: 2 }), LayoutError::TooManyPages(9));
    assert_eq!(refused(Geometry { page: 256, ..NOR }, LAYOUT), LayoutError::PageTooSmall(540));
    assert_eq!(refused(Geometry { page: 776, ..NOR }, LAYOUT), LayoutError::PageSize(776));
    assert_eq!(refused(Geometry { word: 512, page: 4096, ..NOR }, LAYOUT), LayoutError::WordSize(512));
    let log = PagedLog::<_, 8, 256, 72>::new(MockFlash::new(NOR), owner(), LAYOUT);
    assert_eq!(log.unwrap_err(), LayoutError::RecordSize(72));
    let log = PagedLog::<_, 8, 256, 48>::new(MockFlash::new(NOR), owner(), LAYOUT);
    assert_eq!(log.unwrap_err(), LayoutError::RecordSize(48));
    let log = PagedLog::<_, 8, 4, RECORD>::new(MockFlash::new(NOR), owner(), LAYOUT);
    assert_eq!(log.unwrap_err(), LayoutError::WordSize(8));
}

/// The application saves a snapshot while the leader sends one. Even their bytes are the same.
#[test]
fn only_the_snapshot_that_was_begun_last_is_written_and_only_as_a_whole() {
    let mut log = fresh(NOR);
    let [first, second] = [3, 5].map(|index| snapshot((1, index), b"state"));
    now(log.begin_snapshot(first.last)).unwrap();
    now(log.begin_snapshot(second.last)).unwrap();
    assert_eq!(now(log.write_snapshot(first.last, 0, b"state")), Err(SnapshotError::Superseded));
    assert_eq!(now(log.write_snapshot(second.last, 1, b"tate")), Err(SnapshotError::Mismatch));
    assert_eq!(now(log.write_snapshot(second.last, 0, &[0; 1 << 16])), Err(SnapshotError::TooLarge));
    now(log.write_snapshot(second.last, 0, b"state")).unwrap();
    assert_eq!(now(log.finish_snapshot(&first)), Err(SnapshotError::Superseded));
    assert_eq!(now(log.finish_snapshot(&snapshot((1, 5), b"other"))), Err(SnapshotError::Mismatch));
    now(log.finish_snapshot(&second)).unwrap();
    assert_eq!(now(log.write_snapshot(second.last, 5, b"more")), Err(SnapshotError::Superseded));
    // Only a newer snapshot replaces it.
    assert_eq!([3, 5].map(|index| save(&mut log, (1, index), b"state")), [Err(SnapshotError::Superseded); 2]);
    assert_eq!(after_restart(&log).unwrap().snapshot, Some(second));
}

#[test]
fn the_snapshot_of_another_node_does_not_count() {
    let mut log = fresh(NOR);
    let saved = save(&mut log, (1, 3), b"state").unwrap();
    let (with_snapshot, slots) = (log.into_medium(), LAYOUT.log_pages as usize * NOR.page as usize);
    for (node, expected) in [(owner().node, Some(saved)), (NodeId::new(31).unwrap(), None)] {
        let open = |flash| MockLog::new(flash, Owner { node, ..owner() }, LAYOUT).unwrap();
        let mut log = open(MockFlash::new(NOR));
        replay(&mut log).unwrap();
        append(&mut log, &vote(1, 0));
        let image = [&log.into_medium().image()[..slots], &with_snapshot.image()[slots..]].concat();
        assert_eq!(replay(&mut open(MockFlash::from_image(NOR, &image))).unwrap().snapshot, expected);
    }
}

/// The header has a right checksum, but another version, or a length beyond the end of the medium.
#[test]
fn a_snapshot_with_an_impossible_header_does_not_count() {
    let mut log = fresh(NOR);
    append(&mut log, &vote(1, 0));
    let saved = save(&mut log, (1, 3), b"state").unwrap();
    for (place, change, expected) in [(3, 0, Some(saved)), (3, 1, None), (32, 1, None)] {
        let mut image = log.medium().image().to_vec();
        let (header, sum) = image[4 * NOR.page as usize..][..64].split_at_mut(60);
        header[place] += change;
        sum.copy_from_slice(&DEFAULT_CRC32C(0, header).to_le_bytes());
        assert_eq!(replay(&mut open(MockFlash::from_image(NOR, &image))).unwrap().snapshot, expected);
    }
}

#[test]
fn a_log_without_pages_for_snapshots_erases_nothing_for_one() {
    let mut log = MockLog::new(MockFlash::new(NOR), owner(), Layout { snapshot_pages: 0, ..LAYOUT }).unwrap();
    replay(&mut log).unwrap();
    assert!(save(&mut log, (1, 3), b"state").is_err() && log.medium().counters().erases == 0);
}
