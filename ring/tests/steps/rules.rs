//! Tests of the ring's rules. Comments say what would go wrong without each rule.

use super::*;

/// Copies entry `index`, and returns its term and payload.
fn copied(reader: Reader<'_>, index: u64) -> Option<(u32, Vec<u8>)> {
    let mut buf = vec![0xA5; 65552];
    let copied = reader.copy(index, &mut buf).ok()?;
    let record = verified(&buf[..copied.size], index);
    assert_eq!(record.header, copied.header);
    Some((record.header.term, record.payload.to_vec()))
}

// Resetting the log.

#[test]
fn a_reset_record_removes_all_earlier_entries() {
    let mut ring = empty::<64, 8>();
    put_each(&mut ring, 1..=5, b"old");
    ring.writer.commit(2);
    let far = (7 << 32) + 9;
    ring.writer.append_reset(3, far).unwrap();
    assert_eq!((ring.writer.last(), ring.writer.committed()), (far, far));
    assert!((1..=5).all(|index| copied(ring.reader, index).is_none()));
    assert_eq!(put(&mut ring, 3, far, b"").err(), Some(AppendError::Committed));
    assert_eq!(put(&mut ring, 3, far + 2, b"").err(), Some(AppendError::Gap));
    put(&mut ring, 3, far + 1, b"new").unwrap();
    assert_eq!(copied(ring.reader, far + 1), Some((3, b"new".to_vec())));

    // The application jumps too. Low halves of indices cannot express how far.
    ring.writer.restored(far);
    ring.applier.publish(far);
    assert_eq!((ring.writer.applied(), ring.reader.committed(far)), (far, far));

    let bytes = flush(&mut ring);
    let start = Records::new(&bytes).map(Result::unwrap).nth(5).unwrap();
    assert_eq!((start.header.kind, start.header.term, start.reset_index()), (Kind::Reset, 3, Some(far)));
    verified(start.bytes, 0);
}

#[test]
fn a_reset_record_is_refused_below_the_commit_index_or_without_space() {
    let mut ring = empty::<16, 8>();
    put_each(&mut ring, 1..=3, &[1; 16]);
    ring.writer.commit(3);
    assert_eq!(ring.writer.append_reset(2, 2).err(), Some(AppendError::Committed));
    put(&mut ring, 1, 4, b"").unwrap();
    assert_eq!(ring.writer.append_reset(2, 9).err(), Some(AppendError::Full));
    assert_eq!((ring.writer.last(), copied(ring.reader, 4).is_some()), (4, true), "nothing has changed");
    flush(&mut ring);
    ring.writer.append_reset(2, 9).unwrap();
    assert!(ring.writer.is_durable(9), "the snapshot is durable");
}

// Rule 1: append.

#[test]
fn entries_are_copied_by_index_and_gathered_in_order() {
    let mut ring = empty::<64, 8>();
    assert_eq!(put(&mut ring, 1, 1, b"one").map(Position::get), Ok(0));
    assert_eq!(ring.writer.append_vote(2, 5, 0x8000_0007).map(Position::get), Ok(4));
    assert_eq!(put(&mut ring, 2, 2, b"").map(Position::get), Ok(6));

    assert_eq!(copied(ring.reader, 1), Some((1, b"one".to_vec())));
    assert_eq!(copied(ring.reader, 2), Some((2, vec![])));
    assert_eq!(copied(ring.reader, 3), None);
    assert_eq!((ring.reader.last(0), ring.reader.accepted().get()), (2, 8));

    let bytes = flush(&mut ring);
    let records: Vec<_> = Records::new(&bytes).map(Result::unwrap).collect();
    let heads = records.iter().map(|it| (it.header.kind, it.header.term, it.header.index_low, it.header.flags));
    let expected = [(Kind::Command, 1, 1, 0), (Kind::Vote, 2, 0x8000_0007, 5), (Kind::Command, 2, 2, 0)];
    assert_eq!(heads.collect::<Vec<_>>(), expected);
    verified(records[1].bytes, 0);
}

/// Without the pad, a record would wrap around, and could not be copied in one piece.
#[test]
fn a_pad_fills_the_end_of_the_arena_and_never_leaves_the_ring() {
    let mut ring = empty::<16, 8>(); // 128 bytes, so the record limit is 64.
    put(&mut ring, 1, 1, &[1; 48]).unwrap();
    put(&mut ring, 1, 2, &[2; 16]).unwrap();
    flush(&mut ring);
    assert_eq!(put(&mut ring, 1, 3, &[3; 48]).map(Position::get), Ok(16), "32 bytes are left: not enough");
    assert_eq!(copied(ring.reader, 3), Some((1, vec![3; 48])));

    let bytes = flush(&mut ring);
    assert_eq!(verified(&bytes, 3).bytes.len(), bytes.len());
    assert_eq!(ring.writer.flushed().get(), 24);
}

/// Scenario 29.
#[test]
fn the_largest_record_is_half_of_the_arena() {
    let mut ring = empty::<16, 8>();
    assert_eq!(ring.writer.record_limit(), 64);
    for index in 1..100 {
        assert_eq!(put(&mut ring, 1, index, &[0; 49]), Err(AppendError::TooLarge));
        assert!(put(&mut ring, 1, index, &[0; 48]).is_ok(), "index {index}");
        flush(&mut ring);
        ring.writer.append_vote(1, 0, 0).unwrap(); // This lets every alignment of the pad occur.
        flush(&mut ring);
    }
}

#[test]
fn a_record_is_limited_by_its_length_field() {
    let mut ring = empty::<32768, 8>(); // 256 KiB
    assert_eq!(ring.writer.record_limit(), 65552);
    assert_eq!(put(&mut ring, 1, 1, &[7; 65536]), Err(AppendError::TooLarge));
    for index in 1..8 {
        put(&mut ring, 1, index, &[7; 65535]).unwrap();
        assert_eq!(copied(ring.reader, index), Some((1, vec![7; 65535])));
        flush(&mut ring);
    }
}

#[test]
fn an_invalid_append_changes_nothing() {
    let mut ring = empty::<64, 8>();
    put(&mut ring, 1, 1, b"x").unwrap();
    put(&mut ring, 1, 2, b"y").unwrap();
    ring.writer.commit(1);
    let accepted = ring.writer.accepted();
    assert_eq!(put(&mut ring, 2, 4, b""), Err(AppendError::Gap));
    assert_eq!(put(&mut ring, 2, 1, b""), Err(AppendError::Committed));
    assert_eq!(put(&mut ring, 2, 0, b""), Err(AppendError::Committed));
    assert_eq!(put(&mut ring, 2, u64::MAX, b""), Err(AppendError::Gap));
    for kind in [Kind::Vote, Kind::Pad] {
        assert_eq!(ring.writer.append(kind, 2, 3, b""), Err(AppendError::NotAnEntry));
    }
    assert_eq!((ring.writer.accepted(), ring.writer.last()), (accepted, 2));
}

/// The incarnation of a vote takes the place of an index.
#[test]
fn a_vote_is_not_an_entry() {
    let mut ring = empty::<64, 8>();
    put(&mut ring, 1, 1, b"first").unwrap();
    for incarnation in [1, 2, u32::MAX] {
        ring.writer.append_vote(2, 0x80, incarnation).unwrap();
        assert_eq!((ring.writer.last(), ring.reader.last(0)), (1, 1));
        assert_eq!((copied(ring.reader, 1), copied(ring.reader, 2)), (Some((1, b"first".to_vec())), None));
    }
    let bytes = flush(&mut ring);
    let incarnations: Vec<_> = Records::new(&bytes).map(|record| record.unwrap().header.index_low).skip(1).collect();
    assert_eq!(incarnations, [1, 2, u32::MAX]);
    for record in Records::new(&bytes).map(Result::unwrap).skip(1) {
        let index = u64::from(record.header.index_low);
        assert_eq!(ring.writer.append_record(&record, index), Err(AppendError::NotAnEntry));
        assert_eq!(verified(record.bytes, 0).header.kind, Kind::Vote);
    }
}

#[test]
fn an_encoded_record_is_appended_unchanged() {
    let mut leader = empty::<64, 8>();
    let mut follower = empty::<64, 8>();
    put(&mut leader, 1, 1, b"some bytes").unwrap();
    let sent = flush(&mut leader);
    let record = Records::new(&sent).next().unwrap().unwrap();

    assert_eq!(follower.writer.append_record(&record, 2), Err(AppendError::NotAnEntry), "the record has index 1");
    let cut = Record { bytes: &sent[..16], ..record };
    assert_eq!(follower.writer.append_record(&cut, 1), Err(AppendError::NotAnEntry));
    assert_eq!(follower.writer.append_record(&record, 1).map(Position::get), Ok(0));
    assert_eq!(flush(&mut follower), sent);
}

// Rule 2: truncation is an entry.

/// If the new entry took the space of the old one, a late completion of the old write would count
/// for it.
#[test]
fn a_replacing_entry_takes_new_space() {
    let mut ring = empty::<64, 8>();
    put_each(&mut ring, 1..=4, b"old");
    // This write started before the truncation and completes later.
    let old = ring.flusher.gather(&mut [0; 512]);
    assert_eq!(put(&mut ring, 2, 2, b"new").map(Position::get), Ok(16));
    assert_eq!((ring.writer.last(), ring.reader.last(0)), (2, 2));
    assert_eq!(copied(ring.reader, 2), Some((2, b"new".to_vec())));
    assert_eq!((copied(ring.reader, 3), copied(ring.reader, 4)), (None, None));
    assert_eq!((ring.writer.position(3), ring.writer.header(4)), (None, None));

    ring.flusher.publish(old.end);
    assert!(ring.writer.is_durable(1));
    assert!(!ring.writer.is_durable(2), "only the old entry 2 is durable");
    assert!(!ring.writer.is_durable(3), "there is no entry 3");
    flush(&mut ring);
    assert!(ring.writer.is_durable(2));
}

/// Entries that are only in the store can be truncated.
#[test]
fn a_restarted_node_can_truncate_stored_entries() {
    let origin = Origin { position: Position::new(7), last: 100, committed: 90, applied: 80 };
    let mut ring = starting_at::<64, 8>(origin);
    assert_eq!(ring.writer.accepted().get(), 8, "records lie on even positions");
    assert_eq!((ring.writer.last(), ring.writer.committed(), ring.writer.applied()), (100, 90, 80));
    assert!(ring.writer.is_durable(100) && !ring.writer.is_durable(101));
    assert_eq!(copied(ring.reader, 100), None);
    assert_eq!(put(&mut ring, 5, 90, b""), Err(AppendError::Committed));
    put(&mut ring, 5, 91, b"new").unwrap();
    assert_eq!((ring.writer.last(), copied(ring.reader, 91)), (91, Some((5, b"new".to_vec()))));
}

// Rule 3: reclaim.

/// If reclaiming also depended on the commit index, a ring full of durable but uncommitted entries
/// could take neither the vote nor the entry that would free it.
#[test]
fn an_append_waits_only_for_the_local_store() {
    let mut ring = empty::<16, 8>(); // 4 records of 32 bytes.
    for index in 1..=4 {
        assert_eq!(ring.writer.room(), 64.min(128 - 32 * (index as usize - 1)));
        put(&mut ring, 1, index, b"x").unwrap();
    }
    assert_eq!(ring.writer.room(), 0);
    assert_eq!(put(&mut ring, 1, 5, b"x"), Err(AppendError::Full));
    assert_eq!(ring.writer.append_vote(2, 0, 0), Err(AppendError::Full));

    let mut buf = [0; 32];
    let batch = ring.flusher.gather(&mut buf);
    assert_eq!(batch.bytes, 32);
    assert_eq!(ring.writer.append_vote(2, 0, 0), Err(AppendError::Full), "gathered records are not durable yet");
    ring.flusher.publish(batch.end);
    assert_eq!(ring.writer.room(), 32);
    ring.writer.append_vote(2, 0, 0).unwrap();
    assert_eq!(ring.writer.room(), 16);
    assert_eq!(copied(ring.reader, 1), None, "its space was taken");
    assert!(ring.writer.is_durable(1));
}

/// Otherwise an entry could be neither in the store nor in the ring.
#[test]
fn an_append_waits_until_its_slot_is_durable() {
    let mut ring = empty::<256, 4>();
    put_each(&mut ring, 1..=4, b"x");
    assert_eq!(put(&mut ring, 1, 5, b"x"), Err(AppendError::Full));
    assert_eq!(ring.writer.room(), 0);
    ring.writer.append_vote(1, 0, 0).expect("a vote needs no slot");
    put(&mut ring, 2, 4, b"y").expect("the slot of 4 is taken from 4 itself");

    let first = ring.flusher.gather(&mut [0; 32]);
    ring.flusher.publish(first.end);
    assert!(ring.writer.room() > 0);
    put(&mut ring, 2, 5, b"x").unwrap();
    assert_eq!((copied(ring.reader, 1), ring.writer.position(1)), (None, None));
    assert!(ring.writer.is_durable(1) && !ring.writer.is_durable(2));
    assert_eq!(put(&mut ring, 2, 6, b"x"), Err(AppendError::Full));
}

// Rule 4: copy.

#[test]
fn a_small_buffer_gives_the_size_of_the_record() {
    let mut ring = empty::<64, 8>();
    put(&mut ring, 1, 1, &[9; 40]).unwrap();
    assert_eq!(ring.reader.copy(1, &mut [0; 63]), Err(CopyError::TooSmall(64)));
    assert_eq!(ring.reader.copy(1, &mut []), Err(CopyError::TooSmall(64)));
    let mut buf = [0xA5; 70];
    let copied = ring.reader.copy(1, &mut buf).unwrap();
    assert_eq!((copied.size, copied.position), (64, Position::new(0)));
    assert_eq!(buf[64..], [0xA5; 6], "the rest of the buffer is unchanged");
}

/// Without the check of the index, the slots of entries 1 and 2 would return entries 9 and 10.
#[test]
fn durable_entries_are_copied_together() {
    let mut ring = empty::<256, 8>();
    put_each(&mut ring, 1..=4, &[7; 16]);
    let copy = |reader: Reader<'_>, first, last, room: usize| {
        reader.copy_durable(first, last, &mut vec![0; room]).map(|span| (span.count, span.bytes))
    };
    assert_eq!(copy(ring.reader, 1, 4, 128), Ok((0, 0)));
    flush(&mut ring);
    put_each(&mut ring, 5..=10, &[7; 16]);
    assert_eq!([1, 2].map(|first| copy(ring.reader, first, 10, 128)), [Err(CopyError::Gone); 2]);
    assert_eq!(copy(ring.reader, 3, 10, 512), Ok((2, 64)), "entry 5 is not durable");
    assert_eq!(copy(ring.reader, 3, 3, 512), Ok((1, 32)));
    assert_eq!(copy(ring.reader, 3, 10, 63), Ok((1, 32)));
    assert_eq!(copy(ring.reader, 3, 10, 31), Err(CopyError::TooSmall(32)));
    assert_eq!(copy(ring.reader, 5, 10, 512), Ok((0, 0)));
}

#[test]
fn a_span_has_the_records_that_fit() {
    let mut ring = empty::<64, 8>();
    for index in 1..=5 {
        put(&mut ring, 1, index, &vec![0; 16 * (index as usize - 1)]).unwrap(); // 16, 32, 48, ...
    }
    let span = |first, last, limit| {
        let span = ring.writer.span(first, last, limit)?;
        Some((span.count, span.bytes))
    };
    assert_eq!(span(1, 5, 4096), Some((5, 240)));
    assert_eq!(span(1, 99, 4096), Some((5, 240)));
    assert_eq!(span(2, 3, 4096), Some((2, 80)));
    assert_eq!(span(1, 5, 95), Some((2, 48)));
    assert_eq!(span(1, 5, 96), Some((3, 96)));
    assert_eq!(span(2, 5, 31), Some((0, 0)));
    assert_eq!(span(2, 1, 4096), Some((0, 0)));
    assert_eq!(span(6, 9, 4096), None);
}

/// A span across the end of the arena could never be copied, and the peer would ask for it forever.
#[test]
fn a_span_ends_at_the_end_of_the_arena() {
    let mut ring = empty::<16, 8>();
    for index in 1..=5 {
        put(&mut ring, 1, index, &[7; 16]).unwrap();
        flush(&mut ring);
    }
    let span = ring.writer.span(2, 5, 4096).unwrap();
    assert_eq!((span.count, span.bytes), (3, 96));
    assert_eq!(ring.reader.copy_span(span.start, &mut [0; 96]), Ok(()));
    assert_eq!(ring.writer.span(5, 5, 4096).unwrap().count, 1);
}

#[test]
fn a_span_is_copied_while_it_is_in_the_ring() {
    let mut ring = empty::<16, 8>();
    put(&mut ring, 1, 1, b"one").unwrap();
    put(&mut ring, 1, 2, b"two").unwrap();
    let span = ring.writer.span(1, 2, 4096).unwrap();
    let mut whole = [0; 64];
    assert_eq!((ring.reader.copy_span(span.start, &mut whole), span.bytes), (Ok(()), 64));
    let mut single = [0; 32];
    for (index, part) in (1..).zip(whole.chunks(32)) {
        ring.reader.copy(index, &mut single).unwrap();
        assert_eq!(single, part);
    }
    flush(&mut ring);
    put_each(&mut ring, 3..=6, b"more");
    assert_eq!(ring.reader.copy_span(span.start, &mut whole), Err(CopyError::Gone));
}
