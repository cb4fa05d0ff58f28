//! Syncs of a file that last long, with and without a thread for them.

use std::io::{self, Seek};
use std::pin::pin;
use std::sync::Arc;
use std::sync::mpsc::{self, Receiver, Sender};
use std::task::{Context, Wake, Waker};
use std::vec::Vec;

use embassy_futures::{block_on, poll_once};
use quoring_ports::Medium;

use super::{FileMedium, NamedFile, RESERVED, Scratch};

/// A disk whose syncs last until the test ends them.
struct SlowDisk {
    /// The pages of the file at the beginning of each sync.
    begun: Receiver<Vec<u8>>,
    results: Sender<io::Result<()>>,
}

impl SlowDisk {
    /// Returns a medium, and its disk. Drop the disk first: the medium waits for its last sync.
    fn under(scratch: &Scratch) -> (FileMedium, Self) {
        let (begin, begun) = mpsc::channel();
        let (results, ends) = mpsc::channel();
        let medium = scratch.medium_with_thread(move |pages| {
            begin.send(pages).map_err(io::Error::other)?;
            ends.recv().map_err(io::Error::other)?
        });
        (medium, Self { begun, results })
    }

    /// Lets the oldest sync that has no result yet end with this one.
    fn end_sync(&self, result: io::Result<()>) {
        self.results.send(result).unwrap();
    }
}

#[test]
fn a_sync_is_pending_until_the_disk_has_ended_it() {
    let scratch = Scratch::with_log();
    let (mut medium, disk) = SlowDisk::under(&scratch);
    for byte in [1, 2] {
        medium.write(0, &[byte; 16]).unwrap();
        // This passes the write on to the file, so that the sync finds nothing in memory.
        medium.read(0, &mut [0; 16]).unwrap();
        let mut sync = pin!(medium.sync());
        assert!(poll_once(sync.as_mut()).is_pending());
        disk.begun.recv().unwrap();
        assert!(poll_once(sync.as_mut()).is_pending());
        disk.end_sync(Ok(()));
        block_on(sync).unwrap();
    }
}

/// The future of the first sync is dropped, but the disk continues it.
#[test]
fn a_write_during_a_sync_waits_for_a_sync_that_begins_after_it() {
    let scratch = Scratch::with_log();
    let (mut medium, disk) = SlowDisk::under(&scratch);
    assert!(poll_once(medium.sync()).is_pending());
    disk.begun.recv().unwrap();
    medium.write(0, &[7; 16]).unwrap();
    let mut sync = pin!(medium.sync());
    assert!(poll_once(sync.as_mut()).is_pending());
    disk.end_sync(Ok(()));
    let pages = loop {
        assert!(poll_once(sync.as_mut()).is_pending(), "the earlier sync has missed the write");
        match disk.begun.try_recv() {
            Ok(pages) => break pages,
            Err(_) => std::thread::yield_now(),
        }
    };
    assert_eq!(pages[..16], [7; 16]);
}

#[test]
fn a_sync_for_which_the_thread_is_not_wanted_ends_at_once() {
    let scratch = Scratch::with_log();
    let (mut medium, _disk) = SlowDisk::under(&scratch);
    medium.thread.as_mut().unwrap().is_wanted = || false;
    assert!(poll_once(medium.sync()).is_ready());
}

#[test]
fn the_end_of_a_sync_wakes_the_task_that_polled_it_last() {
    struct Signal(Sender<()>);
    impl Wake for Signal {
        fn wake(self: Arc<Self>) {
            self.0.send(()).unwrap();
        }
    }
    let scratch = Scratch::with_log();
    let (mut medium, disk) = SlowDisk::under(&scratch);
    let mut sync = pin!(medium.sync());
    assert!(poll_once(sync.as_mut()).is_pending());
    let (signal, woken) = mpsc::channel();
    let waker = Waker::from(Arc::new(Signal(signal)));
    assert!(sync.as_mut().poll(&mut Context::from_waker(&waker)).is_pending());
    drop(waker);
    disk.end_sync(Ok(()));
    woken.recv().expect("the waker is called before it is dropped");
}

#[test]
fn writes_that_the_file_has_refused_are_repeated_by_the_next_sync() {
    let scratch = Scratch::with_log();
    let mut medium = scratch.medium();
    block_on(medium.sync()).unwrap();
    medium.write(0, &[7; 16]).unwrap();
    medium.file = NamedFile::open_read_only(scratch.log()).unwrap();
    assert!(block_on(medium.sync()).is_err());
    assert!(medium.read(0, &mut [0; 16]).is_err());
    assert!(medium.write(64, &[8; 16]).is_err());
    medium.file = NamedFile::open_existing(scratch.log()).unwrap();
    block_on(medium.sync()).unwrap();
    assert_eq!(scratch.bytes()[RESERVED as usize..][..16], [7; 16]);
}

/// A clone would share its position with the original, as it shares the errors of syncs.
#[test]
fn the_file_of_the_thread_is_no_clone() {
    let scratch = Scratch::with_log();
    let mut medium = scratch.medium();
    medium.file.open_again().unwrap().file.seek(io::SeekFrom::Start(7)).unwrap();
    assert_ne!(medium.file.file.stream_position().unwrap(), 7);
}

#[cfg(unix)]
#[test]
fn no_thread_syncs_a_file_that_has_taken_the_place_of_the_log() {
    let scratch = Scratch::with_log();
    let mut medium = scratch.medium();
    std::fs::remove_file(scratch.log()).unwrap();
    std::fs::write(scratch.log(), b"other").unwrap();
    assert!(medium.start_sync_thread(|| true).is_err());
}
