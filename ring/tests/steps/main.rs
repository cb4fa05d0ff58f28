//! Tests of the ring on one thread, step by step.
#![cfg(not(loom))]

mod batches;
mod model;
mod record;
mod rules;
mod wake;
mod watermarks;

use std::ops::RangeInclusive;

use fastrand::Rng;
use quoring_ring::*;

const CLUSTER: u32 = 0xC1;

fn checksum() -> Checksum {
    Checksum::new(CLUSTER, DEFAULT_CRC32C)
}

/// Returns an empty ring.
fn empty<const UNITS: usize, const SLOTS: usize>() -> Handles<'static> {
    starting_at::<UNITS, SLOTS>(Origin::default())
}

fn starting_at<const UNITS: usize, const SLOTS: usize>(origin: Origin) -> Handles<'static> {
    Box::leak(Box::new(Storage::<UNITS, SLOTS>::new())).split(origin, checksum())
}

/// Appends a command.
fn put(ring: &mut Handles<'_>, term: u32, index: u64, payload: &[u8]) -> Result<Position, AppendError> {
    ring.writer.append(Kind::Command, term, index, payload)
}

/// Appends commands of term 1.
fn put_each(ring: &mut Handles<'_>, indices: RangeInclusive<u64>, payload: &[u8]) {
    indices.for_each(|index| _ = put(ring, 1, index, payload).unwrap());
}

/// Makes all records durable, and returns their bytes.
fn flush(ring: &mut Handles<'_>) -> Vec<u8> {
    let mut bytes = vec![0; ring.writer.capacity()];
    let batch = ring.flusher.gather(&mut bytes);
    ring.flusher.publish(batch.end);
    bytes.truncate(batch.bytes);
    bytes
}

/// Returns the bytes of an entry, as another node would encode them.
fn encoded(kind: Kind, term: u32, index: u64, payload: &[u8]) -> Vec<u8> {
    let mut header = Header { checksum: 0, term, index_low: index as u32, len: payload.len() as u16, kind, flags: 0 };
    header.checksum = checksum().of(&header, (index >> 32) as u32, payload);
    let mut bytes = [&header.encode(), payload].concat();
    bytes.resize(record_size(payload.len()), 0);
    bytes
}

/// Returns the record in `bytes`, after verifying its checksum for `index`.
fn verified(bytes: &[u8], index: u64) -> Record<'_> {
    let record = Record::parse(bytes).expect("a whole record");
    let high = if record.header.kind.is_entry() { (index >> 32) as u32 } else { 0 };
    checksum().verify(&record, high).expect("an intact record");
    record
}
