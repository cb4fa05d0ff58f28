//! Tests of appending several records at once.

use super::*;

fn put(ring: &mut Handles<'_>, size: usize) -> Result<(), AppendError> {
    let index = ring.writer.last() + 1;
    ring.writer.append(Kind::Command, 1, index, &vec![1; size - 16]).map(drop)
}

#[test]
fn a_batch_fits_if_each_of_its_records_fits() {
    let mut outcomes = [0; 2];
    let fillings = (0..20).flat_map(|filled| (0..6).map(move |pending| (filled, pending)));
    for (filled, pending) in fillings {
        for (count, size) in (1..=9).flat_map(|count| [16, 24, 48].map(|size| (count, size))) {
            let mut ring = empty::<32, 8>();
            for place in 0..filled + pending {
                if put(&mut ring, 24).is_err() {
                    break;
                }
                if place < filled {
                    flush(&mut ring);
                }
            }
            let (bytes, room) = (size * count as usize, ring.writer.room());
            let is_taken = ring.writer.takes(bytes, count);
            let all_fit = (0..count).all(|_| put(&mut ring, size).is_ok());
            let expected = if bytes <= room { all_fit } else { all_fit && is_taken };
            assert_eq!(is_taken, expected, "{count} of {size} bytes after {filled} and {pending}");
            outcomes[usize::from(is_taken)] += 1;
        }
    }
    assert!(outcomes.iter().all(|&count| count > 500), "{outcomes:?}");
}

/// Bug: a batch was compared with the limit for one record, so a large one never fitted.
#[test]
fn a_batch_may_be_larger_than_the_largest_record() {
    let mut ring = empty::<32768, 128>();
    assert!(ring.writer.takes(64 * 1040, 64) && 64 * 1040 > ring.writer.record_limit());
    assert!((0..64).all(|_| put(&mut ring, 1040).is_ok()));
}

/// Returns encoded entries from index `first` on, each of `size` bytes.
fn records(first: u64, count: u32, size: usize) -> Vec<u8> {
    (first..).take(count as usize).flat_map(|index| encoded(Kind::Command, 1, index, &vec![1; size - 16])).collect()
}

/// Returns how many of `count` encoded entries are appended at once after `filled` ones, of which
/// `flushed` are durable. All have 32 bytes.
fn taken<const UNITS: usize, const SLOTS: usize>(filled: u64, flushed: u64, count: u32) -> u32 {
    let mut ring = empty::<UNITS, SLOTS>();
    put_each(&mut ring, 1..=flushed, &[1; 16]);
    flush(&mut ring);
    put_each(&mut ring, flushed + 1..=filled, &[1; 16]);
    ring.writer.append_span(&records(filled + 1, count, 32), filled + 1, |_| true).unwrap().count
}

/// A follower takes a whole append in one step if there is space in one piece, otherwise its first
/// entry.
#[test]
fn encoded_entries_are_appended_at_once_if_they_fit() {
    // Up to the end of the arena.
    assert_eq!([4, 5].map(|count| taken::<32, 16>(4, 4, count)), [4, 1]);
    // Up to the first record that is not durable.
    assert_eq!([5, 6].map(|count| taken::<32, 16>(8, 5, count)), [5, 1]);
    // Up to the slot of an entry that is not durable, and up to the number of slots.
    assert_eq!([5, 6].map(|count| taken::<64, 8>(8, 5, count)), [5, 5]);
    assert_eq!([8, 9].map(|count| taken::<64, 8>(0, 0, count)), [8, 8]);
}

/// Without the checks, a damaged entry or one of a wrong term would get into the log.
#[test]
fn a_span_ends_before_an_entry_that_is_damaged_or_not_accepted() {
    let mut ring = empty::<64, 8>();
    let mut bytes = records(1, 4, 32);
    bytes[2 * 32 + 20] ^= 1;
    let span = ring.writer.append_span(&bytes, 1, |_| true).unwrap();
    assert_eq!((span.count, span.bytes, ring.writer.last()), (2, 64, 2));
    let append = |ring: &mut Handles<'_>, first: usize| ring.writer.append_span(&bytes[first * 32..], 3, |_| true);
    assert_eq!(append(&mut ring, 2), Err(AppendError::NotAnEntry));
    assert_eq!(append(&mut ring, 3), Err(AppendError::NotAnEntry), "this is entry 4");
    let bytes = records(3, 2, 32);
    assert_eq!(ring.writer.append_span(&bytes, 3, |_| false), Err(AppendError::NotAnEntry));
    assert_eq!(ring.writer.append_span(&bytes, 3, |header| header.index_low == 3).unwrap().count, 1);
    assert!(ring.reader.copy(3, &mut [0; 32]).is_ok() && ring.reader.copy(4, &mut [0; 32]).is_err());
}

/// Checksums of different sizes take different code on hosts.
#[test]
fn commands_of_every_size_arrive_unchanged() {
    let (mut leader, mut follower) = (empty::<2048, 8>(), empty::<2048, 8>());
    for (index, len) in (1..).zip(0..=1700) {
        let (command, mut message, mut copy) =
            (Vec::from_iter((0..len).map(|at| (at * 7 + len) as u8)), [0; 2048], [0; 2048]);
        leader.writer.append(Kind::Command, 1, index, &command).unwrap();
        let size = leader.reader.copy(index, &mut message).unwrap().size;
        // It refuses a record that must begin at the start of the arena.
        if follower.writer.append_commands(&message[..size], 1) > 0 {
            assert_eq!(follower.writer.append_span(&message[..size], index, |_| true).map(|span| span.count), Ok(1));
        }
        for ring in [&mut leader, &mut follower] {
            ring.flusher.publish(ring.writer.accepted());
            assert_eq!(ring.reader.copy_durable(index, index, &mut copy).map(|span| span.bytes), Ok(size));
            assert_eq!(verified(&copy, index).payload, command);
        }
    }
}

#[test]
fn commands_are_appended_up_to_the_first_that_needs_more_care() {
    let appended = |last: u64, records: &[u8], term| {
        let mut ring = starting_at::<256, 32>(Origin { last, ..Origin::default() });
        let rest = ring.writer.append_commands(records, term);
        (ring.writer.last() - last, rest)
    };
    assert_eq!(appended(1 << 32, &records((1 << 32) + 1, 3, 32), 1), (3, 0));
    assert_eq!(appended(0, &records((1 << 32) + 1, 3, 32), 1), (0, 96), "another high half of the index");
    assert_eq!(appended((1 << 32) - 2, &records((1 << 32) - 1, 3, 32), 1), (1, 64), "the low half wraps");
    assert_eq!(appended(0, &records(1, 3, 32), 2), (0, 96), "another term");
    assert_eq!(appended(0, &records(2, 3, 32), 1), (0, 96), "a gap");

    let mut leader = empty::<256, 32>();
    for (index, kind) in (1..).zip([Kind::Session, Kind::Stream, Kind::Configuration]) {
        leader.writer.append(kind, 1, index, b"padded").unwrap();
    }
    let mut bytes = [0; 96];
    assert_eq!(leader.flusher.gather(&mut bytes).bytes, 96);
    assert_eq!(appended(0, &bytes, 1), (2, 32), "a configuration");
    for at in 32..64 {
        let mut damaged = bytes;
        damaged[at] ^= 1;
        assert_eq!(appended(0, &damaged, 1), (1, 64), "byte {at} is damaged");
    }
}

#[test]
fn commands_take_no_slot_of_an_entry_that_is_not_durable() {
    let mut ring = empty::<256, 4>();
    assert_eq!(ring.writer.append_commands(&records(1, 4, 16), 1), 0);
    assert_eq!(ring.writer.append_commands(&records(5, 1, 16), 1), 16);
    ring.flusher.publish(ring.writer.accepted());
    assert_eq!(ring.writer.append_commands(&records(5, 1, 16), 1), 0);
}

#[test]
fn a_batch_is_appended_as_its_entries_are_or_not_at_all() {
    let entries = [(Kind::Command, None, &b"on"[..]), (Kind::Session, Some([7; 16]), b"off")];
    let (mut batched, mut single) = (empty::<16, 4>(), empty::<16, 4>());
    batched.writer.set_next_flags(5);
    assert!(batched.writer.append_batch(1, entries.into_iter(), 80, 2));
    assert!(!batched.writer.append_batch(1, entries.into_iter(), 80, 2), "only the first entry would fit");
    single.writer.set_next_flags(5);
    single.writer.append(Kind::Command, 1, 1, b"on").unwrap();
    single.writer.append_parts(Kind::Session, 1, 2, &[7; 16], b"off").unwrap();
    let [found, expected] = [batched, single].map(|ring| {
        let mut bytes = [0; 128];
        (ring.flusher.gather(&mut bytes).bytes, bytes, ring.writer.last())
    });
    assert_eq!(found, expected);
}
