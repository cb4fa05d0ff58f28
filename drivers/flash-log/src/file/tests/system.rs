//! Syncs that reach the system. Linux refuses them for a pipe and for a device without a disk.

use std::fs;
use std::num::NonZeroU32;
use std::os::fd::{AsRawFd, OwnedFd};
use std::os::unix::fs::{MetadataExt, PermissionsExt, symlink};
use std::path::Path;

use embassy_futures::block_on;
use quoring_ports::{LogStore, Medium};

use super::{CLUSTER, Error, FileSize, IoError, Log, NODE, SIZE, Scratch, open, replay};

#[test]
fn a_sync_reaches_the_system_with_and_without_the_thread() {
    for is_wanted in [None, Some((|| false) as fn() -> bool), Some(|| true)] {
        let mut medium = Scratch::with_log().medium();
        let (_reader, pipe) = std::io::pipe().unwrap();
        medium.file.path = Path::new(&std::format!("/proc/self/fd/{}", pipe.as_raw_fd())).into();
        medium.file.file = OwnedFd::from(pipe).into();
        if let Some(is_wanted) = is_wanted {
            medium.start_sync_thread(is_wanted).unwrap();
        }
        assert_eq!(block_on(medium.sync()).unwrap_err().action, "sync");
    }
}

#[test]
fn only_the_owner_can_read_a_new_or_an_opened_log() {
    let scratch = Scratch::new();
    let folder = scratch.0.join("logs/0");
    let mode = |name: &str| fs::metadata(folder.join(name)).unwrap().mode() & 0o777;
    drop(open(&folder).unwrap());
    assert_eq!(["..", ".", "log", "lock"].map(mode), [0o700, 0o700, 0o600, 0o600]);
    for name in ["log", "lock"] {
        fs::set_permissions(folder.join(name), fs::Permissions::from_mode(0o664)).unwrap();
    }
    drop(open(&folder).unwrap());
    assert_eq!(["log", "lock"].map(mode), [0o600; 2]);
}

#[test]
fn a_new_log_gets_its_name_only_when_it_is_durable() {
    let scratch = Scratch::new();
    symlink("/dev/null", scratch.0.join("log.new")).unwrap();
    assert!(matches!(open(&scratch.0), Err(Error::Io(IoError { action: "sync", .. }))));
    assert!(!scratch.log().exists());
}

#[test]
fn a_machine_has_claimed_a_log_only_when_its_number_is_durable() {
    let scratch = Scratch::with_log();
    let (mut log, board) = (open(&scratch.0).unwrap(), scratch.0.join("board"));
    fs::remove_file(&board).and_then(|()| symlink("/dev/null", &board)).unwrap();
    let claimed = log.claim(NonZeroU32::MIN);
    assert!(matches!(claimed, Err(Error::Io(IoError { action: "sync", .. }))));
}

#[test]
fn a_start_reserves_the_blocks_that_a_copy_has_left_out() {
    let (scratch, size) = (Scratch::new(), FileSize { page: 1 << 16, ..SIZE });
    let start = || replay(Log::open(&scratch.0, CLUSTER, NODE, size).unwrap()).unwrap();
    drop(start());
    let file = fs::File::options().write(true).open(scratch.log()).unwrap();
    file.set_len(size.file() / 2).and_then(|()| file.set_len(size.file())).unwrap();
    drop(start());
    assert!(file.metadata().unwrap().blocks() * 512 >= size.file());
}
