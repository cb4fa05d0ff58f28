//! Tests that need internal state: very old slots and positions.

use super::*;
use crate::{DEFAULT_CRC32C, Storage};

/// Moves the ring by `units` units, as if records had been appended and flushed.
fn skip(writer: &mut Writer<'_>, units: u32) {
    writer.accept(writer.accepted.advanced(units));
    let end = writer.accepted;
    writer.ring.marks.publish_flushed(end);
    writer.tail = end;
    writer.ring.marks.core.tail.store(end.get(), Relaxed);
}

/// After 2^32 units, the position in an old slot would be in the ring again, with other bytes
/// there.
#[test]
fn an_old_slot_is_cleared_before_positions_wrap() {
    const STRIDE: u32 = 4096;
    let mut storage = Box::new(Storage::<8192, 65536>::new());
    let mut writer = storage.split(Origin::default(), Checksum::new(0, DEFAULT_CRC32C)).writer;
    let start = writer.append(Kind::Command, 1, 1, b"old").unwrap();
    for _ in 0..(1_u64 << 32) / u64::from(STRIDE) - 1 {
        skip(&mut writer, STRIDE);
    }
    assert!(writer.accepted.precedes(start) && start.since(writer.accepted) <= STRIDE);
    assert_eq!(writer.ring.find(1, Relaxed), None);
}

/// With few and large appends, one slot for each append is not enough.
#[test]
fn large_appends_clear_several_slots() {
    const STRIDE: u32 = 1 << 20;
    let mut storage = Box::new(Storage::<{ 1 << 21 }, 65536>::new());
    // These slots are checked last.
    let origin = Origin { last: 65_000, ..Origin::default() };
    let mut writer = storage.split(origin, Checksum::new(0, DEFAULT_CRC32C)).writer;
    for index in 65_001..=65_100 {
        writer.append(Kind::Command, 1, index, b"old").unwrap();
    }
    for _ in 0..(1_u64 << 32) / u64::from(STRIDE) - 1 {
        skip(&mut writer, STRIDE);
    }
    assert!((65_001..=65_100).all(|index| writer.ring.find(index, Relaxed).is_none()));
}

/// If a record always ends exactly at the end of the arena, there is no pad, and no record crosses
/// that end.
#[test]
fn records_that_end_with_the_arena_clear_slots() {
    const UNITS: u32 = 8192;
    let mut storage = Box::new(Storage::<{ UNITS as usize }, 4096>::new());
    let mut writer = storage.split(Origin::default(), Checksum::new(0, DEFAULT_CRC32C)).writer;
    writer.append(Kind::Command, 1, 1, b"old").unwrap();
    let first = UNITS - writer.accepted.get();
    skip(&mut writer, first);
    for _ in 0..(1_u64 << 31) / u64::from(UNITS) {
        skip(&mut writer, UNITS);
    }
    assert_eq!(writer.ring.find(1, Relaxed), None);
}
