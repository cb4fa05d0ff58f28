//! The log of one board is copied to another one.

use std::fs;
use std::marker::PhantomData;
use std::path::Path;

use embassy_futures::select::{Either3, select3};
use embassy_sync::blocking_mutex::raw::NoopRawMutex;
use quoring::clock::OnBoard;
use quoring::transport::memory::MemoryNetwork;
use quoring::{ByteState, Config, Duration, LogStore, NodeSet, Platform, Resources, StartError};
use quoring_flash_log::file::{self, FileLog, FileSize};
use quoring_flash_log::paged::Error;
use quoring_flash_log::ram::Ram;
use quoring_flash_log::{Layout, Owner, PagedLog};
use quoring_kit::{CLUSTER, Executor, Mailboxes, VirtualClock, node_id};

struct Board<S>(PhantomData<S>);

impl<S: LogStore> Platform for Board<S> {
    type Mutex = NoopRawMutex;
    type Store = S;
    type Transport = Mailboxes;
    type Clock = OnBoard<VirtualClock>;
}

/// Runs a cluster of one node on the chip with this unique id, for 50 commands, which fill more
/// than a page. Returns the number of all commands in its log.
fn run<S: LogStore>(store: S, uid: &[u8]) -> Result<u8, StartError<S::Error>> {
    let network: &'static MemoryNetwork<NoopRawMutex, 1, 256, 16> = Box::leak(Box::default());
    let mut memory = Resources::<Board<S>, 256, 64, 2, 256, 16>::new();
    let executor = Executor::default();
    let config = Config::new(node_id(0), CLUSTER, NodeSet::first(1));
    let (link, clock) = (network.endpoint(config.id).expect("node 0"), OnBoard::new(executor.clock(), uid, 0));
    let (node, mut committed, runner) = executor.run(quoring::new(config, store, link, clock, &mut memory))?;
    let mut count = ByteState::new([0], |count, _| {
        count[0] += 1;
        (*count).into()
    });
    let apply = async { while committed.update(&mut count).await.is_ok() {} };
    let propose = async {
        executor.sleep(Duration::from_millis(10_000)).await;
        for _ in 0..50 {
            node.propose(b"count").await.expect("the node leads");
        }
    };
    assert!(matches!(executor.run(select3(runner.run(), apply, propose)), Either3::Third(())));
    Ok(count.bytes[0])
}

type Flash = Ram<2048, 10>;

fn log(flash: &mut Flash) -> PagedLog<&mut Flash, 8, 4, 256> {
    let owner = Owner { cluster: CLUSTER, node: node_id(0) };
    PagedLog::new(flash, owner, Layout { log_pages: 8, snapshot_pages: 1 }).expect("enough pages")
}

/// covers: N5
#[test]
fn a_copy_of_the_flash_does_not_start_on_another_board() {
    let mut flash = Flash::new();
    assert_eq!(run(log(&mut flash), b"chip 1"), Ok(50));
    assert_eq!(run(log(&mut flash), b"chip 2"), Err(StartError::Store(Error::OtherBoard)));
    assert_eq!(run(log(&mut flash), b"chip 1"), Ok(100));
}

/// Firmware of version 0.1.0 passes no unique id either.
#[test]
fn a_log_moves_to_another_board_by_a_start_without_a_unique_id() {
    let mut flash = Flash::new();
    assert_eq!(run(log(&mut flash), b"chip 1"), Ok(50));
    assert_eq!(run(log(&mut flash), &[]), Ok(100));
    assert_eq!(run(log(&mut flash), b"chip 2"), Ok(150));
    assert_eq!(run(log(&mut flash), b"chip 1"), Err(StartError::Store(Error::OtherBoard)));
}

#[test]
fn a_salt_of_the_program_is_not_taken_for_a_board() {
    let mut flash = Flash::new();
    assert_eq!(run(log(&mut flash).with_salt(7), b"chip 1"), Ok(50));
    assert_eq!(run(log(&mut flash).with_salt(8), b"chip 1"), Ok(100));
}

/// covers: N5
#[test]
fn a_copy_of_a_folder_does_not_start_on_another_machine() {
    let root = Path::new(env!("CARGO_TARGET_TMPDIR")).join(format!("copied-log-{}", std::process::id()));
    let size = FileSize { page: 8192, log_pages: 8, snapshot_pages: 1 };
    let open = |name| FileLog::<256>::open(root.join(name), CLUSTER, node_id(0), size).expect("a folder");
    assert_eq!(run(open("original"), b"machine 1").unwrap(), 50);
    for copy in ["backup", "clone"] {
        fs::create_dir(root.join(copy)).unwrap();
        for file in fs::read_dir(root.join("original")).unwrap().map(Result::unwrap) {
            fs::copy(file.path(), root.join(copy).join(file.file_name())).unwrap();
        }
    }
    assert_eq!(run(open("backup"), b"machine 1").unwrap(), 100);
    let Err(StartError::Store(file::Error::OtherBoard(mark))) = run(open("clone"), b"machine 2") else {
        panic!("the copy was not refused");
    };
    fs::remove_file(mark).unwrap();
    assert_eq!(run(open("clone"), b"machine 2").unwrap(), 100);
    fs::remove_dir_all(root).unwrap();
}
