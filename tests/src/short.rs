//! Short forms for what tests write often.

use std::hash::{BuildHasher, BuildHasherDefault, DefaultHasher, Hash};
use std::panic::{AssertUnwindSafe, catch_unwind};

use quoring_core::wire::{Append, AppendResponse, Envelope, Item, Message};
use quoring_core::{
    ClientId, ClusterId, Duration, Fingerprint, HardState, LogIndex, Members, NodeId, NodeSet, Planted, RequestId, Term,
};
use quoring_ring::{Checksum, DEFAULT_CRC32C, Header, Kind};

/// The same as in `quoring-kit`, so that its stores take the records of these tests.
pub const CLUSTER: ClusterId = ClusterId(7);
pub const BOOTSTRAP_ID: u32 = 0xB1A7;

/// The id of a node as a plain number.
pub type Id = u8;

pub const fn node(id: Id) -> NodeId {
    NodeId::new(id).expect("an id below 32")
}

pub fn set(ids: &[Id]) -> NodeSet {
    ids.iter().copied().map(node).collect()
}

pub fn members(voters: &[Id], learners: &[Id]) -> Members {
    Members { learners: set(learners), ..Members::voters(set(voters)) }
}

pub fn ids(nodes: NodeSet) -> impl Iterator<Item = Id> {
    nodes.iter().map(NodeId::get)
}

pub const fn ms(millis: u64) -> Duration {
    Duration::from_millis(millis)
}

/// Returns a hash that is the same in each run.
pub fn hash(value: impl Hash) -> u64 {
    BuildHasherDefault::<DefaultHasher>::default().hash_one(value)
}

/// Returns the result of a function, or the message of its panic.
pub fn catch<T>(function: impl FnOnce() -> T) -> Result<T, String> {
    catch_unwind(AssertUnwindSafe(function)).map_err(|cause| match cause.downcast::<String>() {
        Ok(text) => *text,
        Err(cause) => cause.downcast_ref::<&str>().map_or("a panic without a message", |text| *text).into(),
    })
}

/// Checks that a schedule is safe, and that it fails with this message if the bug is injected.
pub fn assert_finds(fault: Planted, message: &str, schedule: impl Fn(Option<Planted>)) {
    schedule(None);
    let error = catch(|| schedule(Some(fault))).expect_err("the fault is not found");
    assert!(error.contains(message), "{error}");
}

pub const fn envelope(id: Id) -> Envelope {
    Envelope { cluster: CLUSTER, bootstrap_id: BOOTSTRAP_ID, node: node(id), instance: 0, crc: DEFAULT_CRC32C }
}

/// Returns the body of a message, with its records or snapshot data.
pub fn encode(from: Envelope, to: Id, term: u32, message: &Message<'_>) -> Vec<u8> {
    let mut bytes = [0; 512];
    let len = from.encode(node(to), Term(term), message, &mut bytes).expect("it fits");
    let rest = match message {
        Message::Append(append) => append.records,
        Message::InstallSnapshot(chunk) => chunk.data,
        _ => &[],
    };
    [&bytes[..len], rest].concat()
}

/// Returns an append of these records after an entry of term 1. It commits nothing, and asks for a
/// response.
pub const fn append(prev: u64, pipeline: u32, records: &[u8]) -> Append<'_> {
    Append {
        prev: LogIndex(prev),
        prev_fingerprint: Fingerprint { term: Term(1), checksum: 0 },
        is_acknowledged: false,
        commit: LogIndex::ZERO,
        pipeline,
        respond: true,
        bytes: records.len() as u16,
        records,
    }
}

/// Returns the response of a follower that has space for 4096 bytes.
pub const fn append_ok(pipeline: u32, matched: u64, received: u64) -> Message<'static> {
    let (matched, received) = (LogIndex(matched), LogIndex(received));
    Message::AppendResponse(AppendResponse { pipeline, credit: 4096, matched, received })
}

pub const fn request(client: ClientId, sequence: u32) -> RequestId {
    RequestId { client, sequence, session: 0 }
}

/// Returns a forwarded command. With `more`, the next one belongs to the same batch.
pub fn item(kind: Kind, more: bool, request: RequestId, command: &[u8]) -> Vec<u8> {
    let mut bytes = [0; 64];
    let len = Item::encode(kind, more, &request.encode(), command, &mut bytes).expect("it fits");
    bytes[..len].to_vec()
}

/// Returns a record with a valid checksum.
pub fn record(kind: Kind, term: u32, index: u64, payload: &[u8]) -> Vec<u8> {
    let header = Header { checksum: 0, term, index_low: index as u32, len: payload.len() as u16, kind, flags: 0 };
    seal(header, if kind.is_entry() { (index >> 32) as u32 } else { 0 }, payload)
}

/// Returns the record of a term without a vote.
pub fn term_record(term: u32, is_voter: bool) -> Vec<u8> {
    let flags = HardState { is_voter, ..HardState::BLANK }.flags();
    seal(Header { checksum: 0, term, index_low: 0, len: 0, kind: Kind::Vote, flags }, 0, &[])
}

/// Returns the record of a voter in term 1 whose incarnation shows that it is not from the factory.
pub fn used_board_record() -> Vec<u8> {
    let flags = HardState { is_voter: true, ..HardState::BLANK }.flags();
    seal(Header { checksum: 0, term: 1, index_low: 1 << 30, len: 0, kind: Kind::Vote, flags }, 0, &[])
}

fn seal(header: Header, index_high: u32, payload: &[u8]) -> Vec<u8> {
    let checksum = Checksum::new(CLUSTER.0, DEFAULT_CRC32C).of(&header, index_high, payload);
    let mut bytes = [&Header { checksum, ..header }.encode()[..], payload].concat();
    bytes.resize(header.size(), 0);
    bytes
}
