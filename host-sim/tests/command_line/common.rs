//! What several tests of the command line need: the process, folders, and logs to show to it.

use std::fs;
use std::net::{TcpListener, UdpSocket};
use std::path::{Path, PathBuf};
use std::process::{Command, Output};

use embassy_futures::block_on;
use quoring::store::LogStore;
use quoring_core::{Bootstrap, ClusterId, EntryId, LogIndex, Members, NodeSet, Recovered, Recovery, Snapshot, Term};
use quoring_ring::{Checksum, DEFAULT_CRC32C, Header, Kind};

pub(crate) const CLUSTER: ClusterId = ClusterId(0xF1A5);
pub(crate) const FIRST: Bootstrap = Bootstrap { id: 7, voters: NodeSet::first(3) };

pub(crate) fn command() -> Command {
    Command::new(env!("CARGO_BIN_EXE_quoring"))
}

/// Runs `quoring` to its end.
pub(crate) fn quoring(arguments: &[&str]) -> Output {
    command().args(arguments).output().unwrap()
}

pub(crate) fn code(output: &Output) -> i32 {
    output.status.code().unwrap()
}

/// Returns an empty folder for one test.
pub(crate) fn folder(name: &str) -> PathBuf {
    let folder = Path::new(env!("CARGO_TARGET_TMPDIR")).join("command-line").join(name);
    let _ = fs::remove_dir_all(&folder);
    fs::create_dir_all(&folder).unwrap();
    folder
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
    let mut sockets = Vec::new();
    while sockets.len() < 3 {
        let tcp = TcpListener::bind("127.0.0.1:0").unwrap();
        sockets.extend(UdpSocket::bind(tcp.local_addr().unwrap()).ok().map(|udp| (tcp, udp)));
    }
    sockets.iter().map(|(tcp, _)| tcp.local_addr().unwrap().to_string()).collect()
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

/// Reads the log in a store, as a node does at its start.
pub(crate) fn start(store: &mut impl LogStore) -> Recovered {
    let mut recovery = Recovery::new(CLUSTER, DEFAULT_CRC32C);
    block_on(store.recover(&mut recovery)).unwrap();
    recovery.finish().unwrap()
}

/// Saves a snapshot of the entries up to `last`.
pub(crate) async fn save(store: &mut impl LogStore, last: u64, state: &[u8]) {
    let last = EntryId { term: Term(3), index: LogIndex(last) };
    let (length, checksum) = (state.len() as u64, DEFAULT_CRC32C(0, state));
    let (bootstrap_id, members) = (FIRST.id.try_into().unwrap(), Members::voters(FIRST.voters));
    store.begin_snapshot(last).await.unwrap();
    store.write_snapshot(last, 0, state).await.unwrap();
    store.finish_snapshot(&Snapshot { last, length, checksum, bootstrap_id, members }).await.unwrap();
}
