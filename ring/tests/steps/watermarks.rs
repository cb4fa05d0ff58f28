//! Tests of the watermarks: they only increase, and low halves of indices are extended correctly.

use super::*;

/// So each watermark has one writer.
#[test]
fn only_the_handle_that_moves_no_watermark_can_be_cloned() {
    // The inherent constant hides that of the trait, but exists only if `T` is `Clone`.
    struct Of<T>(std::marker::PhantomData<T>);
    trait Otherwise {
        const IS_CLONE: bool = false;
    }
    impl<T> Otherwise for Of<T> {}
    impl<T: Clone> Of<T> {
        const IS_CLONE: bool = true;
    }
    let writers = [Of::<Writer<'_>>::IS_CLONE, Of::<Flusher<'_>>::IS_CLONE, Of::<Applier<'_>>::IS_CLONE];
    assert_eq!((writers, Of::<Reader<'_>>::IS_CLONE), ([false; 3], true));
}

#[test]
fn flushed_only_increases() {
    let mut ring = empty::<64, 8>();
    put(&mut ring, 1, 1, b"").unwrap();
    let first = ring.flusher.gather(&mut [0; 64]);
    put(&mut ring, 1, 2, b"").unwrap();
    let second = ring.flusher.gather(&mut [0; 64]);
    assert!(ring.flusher.pending());

    ring.flusher.publish(second.end);
    ring.flusher.publish(first.end);
    assert_eq!(ring.reader.flushed(), second.end);
    ring.flusher.publish(second.end.advanced(2));
    assert_eq!(ring.reader.flushed(), second.end, "never past accepted");
    assert!(!ring.flusher.pending());
    assert_eq!(ring.flusher.gather(&mut [0; 64]), Batch { bytes: 0, end: second.end });
}

#[test]
fn committed_and_applied_only_increase() {
    let mut ring = empty::<64, 8>();
    put(&mut ring, 1, 1, b"").unwrap();
    put(&mut ring, 1, 2, b"").unwrap();
    ring.writer.commit(1);
    ring.writer.commit(0);
    assert_eq!((ring.writer.committed(), ring.reader.committed(0)), (1, 1));
    ring.writer.commit(9);
    assert_eq!(ring.reader.committed(0), 2, "at most last");

    ring.applier.publish(2);
    ring.applier.publish(1);
    assert_eq!((ring.applier.applied(), ring.reader.applied(0), ring.writer.applied()), (2, 2, 2));
}

/// Rule 5.
#[test]
fn leading_is_the_term_of_the_leader() {
    let mut ring = empty::<64, 8>();
    assert_eq!(ring.reader.leading(), 0);
    ring.writer.lead(7);
    assert_eq!(ring.applier.reader().leading(), 7);
    ring.writer.follow();
    assert_eq!(ring.writer.reader().leading(), 0);
}

#[test]
fn a_low_half_extends_to_the_nearest_index() {
    const LAP: u64 = 1 << 32;
    for base in [0, 1, 5, LAP - 1, LAP, LAP + 1, 7 * LAP - 3, 7 * LAP + 3, u64::MAX - 9, u64::MAX] {
        for distance in [0, 1, 2, 3, 1 << 20, (1 << 31) - 1] {
            if let Some(above) = base.checked_add(distance) {
                assert_eq!(extend(base, above as u32), above);
            }
            if let Some(below) = base.checked_sub(distance) {
                assert_eq!(extend(base, below as u32), below);
            }
        }
    }
    assert_eq!(extend(0, u32::MAX), LAP - 1, "there is no index below zero");
    assert_eq!(extend(u64::MAX, 3), u64::MAX - LAP + 4, "nor one above the last");
}

/// A restarted application may lag by more than low halves of indices can express.
#[test]
fn applied_is_correct_at_any_distance() {
    const FAR: u64 = 1 << 33;
    let mut ring = starting_at::<64, 8>(Origin { last: FAR, committed: FAR + 1, ..Origin::default() });
    assert_eq!(ring.writer.committed(), FAR, "nothing is committed above last");
    for applied in [0, (1 << 31) - 1, (1 << 32) - 2, (1 << 32) + 9, FAR - (1 << 31)] {
        ring.applier.publish(applied);
        assert_eq!(ring.writer.applied(), applied);
        ring.writer.commit(FAR);
    }
}

#[test]
fn positions_compare_across_the_overflow() {
    let (before, after) = (Position::new(u32::MAX - 1), Position::new(4));
    assert!(before.precedes(after) && !after.precedes(before) && !before.precedes(before));
    assert_eq!((after.since(before), before.advanced(6)), (6, after));
    assert!(Position::new(0).precedes(Position::new((1 << 31) - 1)));
    assert!(!Position::new(0).precedes(Position::new(1 << 31)));
}
