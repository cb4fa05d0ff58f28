//! Tests of the errors that the log returns.

use super::*;

/// covers: D6, D9
#[test]
fn after_a_failed_or_cancelled_write_the_log_must_be_recovered() {
    let batch = [entry(1, 2, &[1; 40]), entry(1, 3, &[2; 40])].concat();
    for polls in 1..40 {
        let mut log: PagedLog<Slow, 8, 256, RECORD> =
            PagedLog::new(Slow { flash: MockFlash::new(NOR), written: VecDeque::new() }, owner(), LAYOUT).unwrap();
        drive(log.recover(&mut Recovery::new(CLUSTER, DEFAULT_CRC32C)), 10_000).unwrap().unwrap();
        drive(log.append(&entry(1, 1, b"first")), 10_000).unwrap().unwrap();
        let done = drive(log.append(&batch), polls);
        if done.is_none() {
            assert_eq!(drive(log.append(&batch), 10_000), Some(Err(Error::Halted)));
            assert_eq!(drive(log.maintain(), 10_000), Some(Err(Error::Halted)));
            assert_eq!(drive(log.begin_snapshot(snapshot((1, 1), b"").last), 10_000), Some(Err(Error::Halted)));
            if polls % 2 == 0 {
                // Discard the remaining words. Otherwise they are written during recovery.
                log.medium_mut().written.clear();
            }
        }
        let mut recovery = Recovery::new(CLUSTER, DEFAULT_CRC32C);
        drive(log.recover(&mut recovery), 10_000).unwrap().unwrap();
        let last = recovery.last().0;
        assert!(if done.is_some() { last == 3 } else { last == 1 || last == 3 }, "{polls}: {last}");
        drive(log.append(&entry(2, last + 1, b"more")), 10_000).unwrap().unwrap();
        let mut recovery = Recovery::new(CLUSTER, DEFAULT_CRC32C);
        drive(log.recover(&mut recovery), 10_000).unwrap().unwrap();
        assert_eq!(recovery.last().0, last + 1);
        if polls > 12 && done.is_some() {
            return;
        }
    }
    panic!("no append succeeded");
}

/// Polls a future at most `polls` times.
fn drive<F: Future>(future: F, polls: usize) -> Option<F::Output> {
    let mut future = pin!(future);
    (0..polls).find_map(|_| match future.as_mut().poll(&mut Context::from_waker(Waker::noop())) {
        Poll::Ready(output) => Some(output),
        Poll::Pending => None,
    })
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
            let mut polled = false;
            poll_fn(|_| if replace(&mut polled, true) { Poll::Ready(()) } else { Poll::Pending }).await;
        }
        self.flash.sync_now()
    }
}

/// covers: D7
#[test]
fn a_log_of_another_node_version_or_geometry_is_refused() {
    let mut log = fresh(NOR, LAYOUT);
    append(&mut log, &entry(1, 1, b"mine"));
    let mut flash = log.into_medium();
    let theirs = Owner { cluster: ClusterId(1), node: owner().node };
    let recover_as = |owner, layout| {
        let mut log: Log = PagedLog::new(flash.clone(), owner, layout).unwrap();
        now(log.recover(&mut Recovery::new(CLUSTER, DEFAULT_CRC32C)))
    };
    assert_eq!(recover_as(theirs, LAYOUT), Err(Error::WrongOwner(owner())));
    assert_eq!(recover_as(owner(), Layout { snapshot_pages: 1, ..LAYOUT }), Err(Error::WrongGeometry));
    // With another word order, batches begin at other offsets after a restart.
    let unordered = Geometry { ordered: false, ..NOR };
    let mut log = open(MockFlash::from_image(unordered, flash.image()), LAYOUT);
    assert_eq!(recover(&mut log).unwrap_err(), Refusal::Store(Error::WrongGeometry));
    assert_eq!(find_page_header(&mut flash, DEFAULT_CRC32C).unwrap().map(|header| header.owner), Some(owner()));
    let mut image = flash.image().to_vec();
    for at in [0, 64] {
        image[at + 3] = 3;
        let sum = DEFAULT_CRC32C(0, &image[at..at + 60]);
        image[at + 60..at + 64].copy_from_slice(&sum.to_le_bytes());
    }
    let mut log = open(MockFlash::from_image(NOR, &image), LAYOUT);
    assert_eq!(recover(&mut log).unwrap_err(), Refusal::Store(Error::Version(3)));
    let mut log = fresh(NOR, LAYOUT);
    assert_eq!(now(log.append(&entry(1, 1, &[0; 49]))), Err(Error::TooLarge(80)));
    assert!(matches!(now(log.append(&entry(1, 2, b"gap"))), Err(Error::Record(_))));
    append(&mut log, &entry(1, 1, b"still works"));
    let never = now(open(MockFlash::new(NOR), LAYOUT).append(&vote(1, 0)));
    assert_eq!(never, Err(Error::NotRecovered));
}

#[test]
fn an_invalid_layout_is_refused() {
    let refused = |geometry, layout| Log::new(MockFlash::new(geometry), owner(), layout).unwrap_err();
    assert_eq!(refused(NOR, Layout { log_pages: 2, snapshot_pages: 0 }), LayoutError::TooFewPages(2));
    assert_eq!(refused(NOR, Layout { log_pages: 9, snapshot_pages: 0 }), LayoutError::TooManyPages(9));
    assert_eq!(refused(NOR, Layout { log_pages: 5, snapshot_pages: 2 }), LayoutError::TooManyPages(9));
    assert_eq!(refused(Geometry { page: 256, ..NOR }, LAYOUT), LayoutError::PageTooSmall(540));
    assert_eq!(refused(Geometry { page: 776, ..NOR }, LAYOUT), LayoutError::PageSize(776));
    assert_eq!(refused(Geometry { word: 512, page: 4096, ..NOR }, LAYOUT), LayoutError::WordSize(512));
    let log = PagedLog::<_, 8, 256, 72>::new(MockFlash::new(NOR), owner(), LAYOUT);
    assert_eq!(log.unwrap_err(), LayoutError::RecordSize(72));
}

/// The application saves a snapshot while the leader sends one. Even their bytes are the same.
///
/// covers: S1, S3
#[test]
fn only_the_snapshot_that_was_begun_last_is_written_and_only_as_a_whole() {
    let mut log = fresh(NOR, LAYOUT);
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
    for snapshot in [first, second] {
        now(log.begin_snapshot(snapshot.last)).unwrap();
        now(log.write_snapshot(snapshot.last, 0, b"state")).unwrap();
        assert_eq!(now(log.finish_snapshot(&snapshot)), Err(SnapshotError::Superseded));
    }
    assert_eq!(recover(&mut restarted(log)).unwrap().snapshot, Some(second));
}

#[test]
fn the_snapshot_of_another_node_does_not_count() {
    let mut log = fresh(NOR, LAYOUT);
    let saved = snapshot((1, 3), b"state");
    now(log.begin_snapshot(saved.last)).unwrap();
    now(log.write_snapshot(saved.last, 0, b"state")).unwrap();
    now(log.finish_snapshot(&saved)).unwrap();
    let (with_snapshot, slots) = (log.into_medium(), LAYOUT.log_pages as usize * NOR.page as usize);
    for (node, expected) in [(owner().node, Some(saved)), (NodeId::new(31).unwrap(), None)] {
        let open = |flash| Log::new(flash, Owner { node, ..owner() }, LAYOUT).unwrap();
        let mut log = open(MockFlash::new(NOR));
        recover(&mut log).unwrap();
        append(&mut log, &vote(1, 0));
        let image = [&log.into_medium().image()[..slots], &with_snapshot.image()[slots..]].concat();
        assert_eq!(recover(&mut open(MockFlash::from_image(NOR, &image))).unwrap().snapshot, expected);
    }
}
