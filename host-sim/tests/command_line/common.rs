//! What several tests of the command line need: the process, its folder, and logs to show to it.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use embassy_futures::block_on;
use quoring::store::LogStore;
use quoring::store::medium::Geometry;
use quoring::store::mock::MockFlash;
use quoring::store::paged::{Layout, Owner, PagedLog, Slices};
use quoring_core::{Bootstrap, ClusterId, EntryId, LogIndex, Members, NodeSet, Recovered, Recovery, Snapshot, Term};
use quoring_kit::{Ended, assert_contains, free_ports, node_id};
use quoring_ring::{Checksum, DEFAULT_CRC32C, Header, Kind, Memory};
use serde_json::Value;

pub(crate) const CLUSTER: ClusterId = ClusterId(0xF1A5);
pub(crate) const FIRST: Bootstrap = Bootstrap { id: 7, voters: NodeSet::first(3) };

/// Returns a path in the folder of this test, which is empty at first.
pub(crate) fn path(name: &str) -> PathBuf {
    thread_local! {
        static FOLDER: PathBuf = {
            let test = std::thread::current().name().unwrap().replace("::", "-");
            let folder = Path::new(env!("CARGO_TARGET_TMPDIR")).join("command-line").join(test);
            let _ = fs::remove_dir_all(&folder);
            fs::create_dir_all(&folder).map(|()| folder).unwrap()
        };
    }
    FOLDER.with(|folder| folder.join(name))
}

pub(crate) fn write(name: &str, bytes: impl AsRef<[u8]>) {
    fs::write(path(name), bytes).unwrap();
}

pub(crate) fn read(name: &str) -> Vec<u8> {
    fs::read(path(name)).unwrap()
}

/// Returns `quoring` with these arguments, to be run in the folder of this test.
pub(crate) fn command(arguments: &str) -> Command {
    let mut command = Command::new(env!("CARGO_BIN_EXE_quoring"));
    command.args(arguments.split_ascii_whitespace()).current_dir(path(""));
    command
}

/// Runs `quoring` to its end.
pub(crate) fn quoring(arguments: impl AsRef<str>) -> Ended {
    Ended::run(&mut command(arguments.as_ref()), b"")
}

/// Runs `quoring recover` as a dry run, and then with `--force` and the tag that it has shown.
/// Returns the result of the dry run if that fails.
pub(crate) fn recover_with_tag(arguments: impl std::fmt::Display) -> Ended {
    let plan = quoring(format!("recover {arguments}"));
    match plan.output.lines().find_map(|line| line.strip_prefix("tag: ")) {
        Some(tag) if plan.code == 0 => quoring(format!("recover {arguments} --force --tag {tag}")),
        _ => plan,
    }
}

/// What tests expect of `quoring`.
pub(crate) trait Expected {
    /// Checks the exit code, and returns the output.
    fn text(self, code: i32) -> String;

    fn json(self, code: i32) -> Value;

    /// Checks that the command was refused with these words.
    fn refused(self, words: &str) -> Self;
}

impl Expected for Ended {
    #[track_caller]
    fn text(self, code: i32) -> String {
        self.assert(code, &[]).output
    }

    #[track_caller]
    fn json(self, code: i32) -> Value {
        serde_json::from_str(&self.text(code)).unwrap()
    }

    #[track_caller]
    fn refused(self, words: &str) -> Self {
        assert!(self.messages.starts_with("error: "), "{self:?}");
        self.assert(2, &[words])
    }
}

#[track_caller]
pub(crate) fn contains(text: &str, words: &str) {
    assert_contains(text, &[words]);
}

/// Checks that a value has the fields of `expected`. It may have others, too.
#[track_caller]
pub(crate) fn has(value: &Value, expected: Value) {
    let Value::Object(fields) = expected else { return assert_eq!(*value, expected) };
    for (key, field) in fields {
        has(value.get(&key).expect(&key), field);
    }
}

/// Returns the items of a list, or none if the value is absent.
pub(crate) fn items(list: &Value) -> impl DoubleEndedIterator<Item = &Value> {
    list.as_array().into_iter().flatten()
}

/// Returns the JSON output of `quoring inspect` for an image, which must not change.
#[track_caller]
pub(crate) fn inspect(image: impl AsRef<[u8]>, options: &str) -> Value {
    write("dump", &image);
    let ended = quoring(format!("inspect dump --json --entries {options}"));
    assert!(ended.code <= 1 && read("dump") == image.as_ref(), "{ended:?}");
    let report: Value = serde_json::from_str(&ended.output).unwrap();
    assert_eq!(report["can_start"], ended.code == 0);
    report
}

/// Waits until a closed log is unlocked. A process that another test is starting holds all open
/// files of this one for a moment, and so their locks.
pub(crate) fn wait_for_locks(folder: &Path) {
    for file in ["lock", "log"].map(|name| fs::File::open(folder.join(name)).unwrap()) {
        file.lock().and_then(|()| file.unlock()).unwrap();
    }
}

/// Returns three addresses whose ports are free for both UDP and TCP.
pub(crate) fn addresses() -> Vec<String> {
    free_ports().map(|port| format!("127.0.0.1:{port}"))[..3].into()
}

/// A log whose record limit is not in its type, so that it is compiled once.
pub(crate) type Log = PagedLog<MockFlash, 0, 256, 0, Slices<'static>>;

pub(crate) struct Heap;

impl Memory<'static> for Heap {
    fn take<T: 'static>(&mut self, count: usize, new: impl FnMut() -> T) -> Option<&'static mut [T]> {
        Some(Vec::from_iter(std::iter::repeat_with(new).take(count)).leak())
    }
}

/// Returns flash with words and pages of these sizes, for a log and two snapshots of one page.
pub(crate) const fn geometry(word: u32, page: u32, log_pages: u32) -> Geometry {
    Geometry { word, page, pages: log_pages + 2, erased: Some(0xFF), ordered: true }
}

/// Returns the log of a node on this flash, for records of up to this size, before its start.
pub(crate) fn log_of(node: usize, flash: MockFlash, record: usize) -> Log {
    let layout = Layout { log_pages: flash.wear().len() as u16 - 2, snapshot_pages: 1 };
    let owner = Owner { cluster: CLUSTER, node: node_id(node) };
    Slices::take(16, record, &mut Heap).unwrap().into_log(flash, owner, layout).unwrap()
}

/// Reads the log in a store, as a node does at its start.
pub(crate) fn start(store: &mut impl LogStore) -> Recovered {
    let mut recovery = Recovery::new(CLUSTER, DEFAULT_CRC32C);
    block_on(store.recover(&mut recovery)).unwrap();
    recovery.finish().unwrap()
}

pub(crate) fn record(kind: Kind, term: u32, index: u64, flags: u8, payload: &[u8]) -> Vec<u8> {
    let header = Header { checksum: 0, term, index_low: index as u32, len: payload.len() as u16, kind, flags };
    let checksum = Checksum::new(CLUSTER.0, DEFAULT_CRC32C).of(&header, 0, payload);
    let mut bytes = [&Header { checksum, ..header }.encode()[..], payload].concat();
    bytes.resize(header.size(), 0);
    bytes
}

/// Returns a command of term 3.
pub(crate) fn entry(index: u64) -> Vec<u8> {
    record(Kind::Command, 3, index, 0, &[0x5A; 32])
}

/// Appends batches, one after the other.
pub(crate) fn append(store: &mut impl LogStore, batches: impl IntoIterator<Item = Vec<u8>>) {
    batches.into_iter().for_each(|batch| block_on(store.append(&batch)).unwrap());
}

/// Erases all pages that can be erased.
pub(crate) fn maintain(store: &mut impl LogStore) {
    while block_on(store.maintain()).unwrap() {}
}

/// Saves a snapshot of the entries up to `last`.
pub(crate) fn save(store: &mut impl LogStore, last: u64, state: &[u8]) {
    let last = EntryId { term: Term(3), index: LogIndex(last) };
    let (length, checksum) = (state.len() as u64, DEFAULT_CRC32C(0, state));
    let (bootstrap_id, members) = (FIRST.id.try_into().unwrap(), Members::voters(FIRST.voters));
    block_on(store.begin_snapshot(last)).unwrap();
    block_on(store.write_snapshot(last, 0, state)).unwrap();
    block_on(store.finish_snapshot(&Snapshot { last, length, checksum, bootstrap_id, members })).unwrap();
}
