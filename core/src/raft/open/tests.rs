//! What a start must take from the log. A cluster seems to work without any of it.

use std::boxed::Box;

use quoring_ring::DEFAULT_CRC32C;

use crate::raft::tests::{MESSAGE, NOW, id};
use crate::{
    ClusterId, Config, Duration, EntryId, Generations, HardState, LogIndex, Members, NodeSet, OpenError, Raft,
    RaftMemory, Recovery, Snapshot, Term,
};

const LAST: EntryId = EntryId { term: Term(2), index: LogIndex(20) };

/// Returns the log of a voter, with a snapshot of all its entries.
fn log() -> Recovery {
    let (bootstrap_id, members) = (core::num::NonZeroU32::MIN, Members::voters(NodeSet::first(3)));
    let mut log = Recovery::new(ClusterId(7), DEFAULT_CRC32C);
    log.snapshot(&Snapshot { last: LAST, length: 0, checksum: 0, bootstrap_id, members });
    log.start(LAST, &HardState { term: LAST.term, is_voter: true, ..HardState::default() });
    log
}

fn open(log: Recovery, in_snapshot: Option<&Generations>) -> Result<&'static mut Raft<'static>, OpenError> {
    let memory = Box::leak(Box::new(RaftMemory::<512, 64, 2>::new()));
    let config = Config::new(id(0), ClusterId(7), NodeSet::first(3));
    Raft::open(memory, &config, MESSAGE, log, in_snapshot, NOW).map(|opened| opened.raft)
}

#[test]
fn a_node_grants_no_vote_for_as_long_as_it_has_promised() {
    let mut log = log();
    log.removed_promise(9_000_000_u32.to_le_bytes());
    let raft = open(log, Some(&Generations::FIRST)).unwrap();
    assert_eq!(raft.votes_locked_until(), NOW + Duration::from_secs(9));
}

#[test]
fn a_node_knows_the_commit_index_that_it_has_stored() {
    let mut log = log();
    log.removed_commit(LAST.index);
    let raft = open(log, Some(&Generations::FIRST)).unwrap();
    assert_eq!(raft.state.stored_commit.index(), LAST.index);
}

#[test]
fn a_node_knows_which_boards_were_replaced() {
    let replaced = Generations::from_bytes(&[0, 3]).unwrap();
    let raft = open(log(), Some(&replaced)).unwrap();
    assert_eq!(raft.generations(), &replaced);
}

#[test]
fn a_snapshot_without_its_generations_is_refused() {
    assert_eq!(open(log(), None).err(), Some(OpenError::NoGenerations));
}

#[test]
fn the_ring_begins_at_the_end_of_the_log() {
    let raft = open(log(), Some(&Generations::FIRST)).unwrap();
    assert_eq!((raft.last(), raft.committed()), (LAST.index, LAST.index));
}
