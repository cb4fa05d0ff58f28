//! Tests of the ring's rules. Comments say what would go wrong without each rule. `model.rs` checks
//! positions, pads, slots, spans and refusals in many more states.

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

/// covers: S4, L15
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

// Rule 1: append.

/// Scenario 29.
/// covers: L10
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
    put_each(&mut ring, 1..=2, b"x");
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
///
/// covers: R15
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
        assert_eq!((verified(record.bytes, 0).header.kind, record.header.flags), (Kind::Vote, 0x80));
    }
}

/// covers: P14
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
/// covers: P4, R1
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

// Rule 3: reclaim.

/// If reclaiming also depended on the commit index, a ring full of durable but uncommitted entries
/// could take neither the vote nor the entry that would free it.
/// covers: P8, P10, P12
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
