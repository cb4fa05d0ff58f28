//! Tests that term, vote and incarnation survive the erasing of their pages.

use quoring_core::HardState;

use super::*;

/// The record of the newest incarnation has an older term than the vote before it.
///
///
/// Scenario 64
#[test]
fn vote_and_incarnation_survive_the_erasing_of_their_page() {
    let mut log = fresh(NOR);
    append(&mut log, &[vote_with_incarnation(9, 0x82, 6), vote_with_incarnation(8, 0, 7), vote(9, 0x82)].concat());
    let (mut index, worn, mut torn_erases) = (0, log.medium().wear()[0], 0);
    // Continue until the page was erased twice.
    while log.medium().wear()[0] < worn + 2 {
        index += 1;
        log.purge(LogIndex(index - 1));
        let step = |log: &mut MockLog| {
            now(log.append(&entry(9, index, &[1; 48])))?;
            while now(log.maintain())? {}
            Ok::<_, Failure>(())
        };
        let before = log.clone();
        step(&mut log).unwrap();
        for cut in 0..=log.medium().operations() - before.medium().operations() {
            for tear in [Tear::Partial, Tear::Random, Tear::Unreadable] {
                let mut log = before.clone();
                log.medium_mut().cut_after(cut, tear);
                torn_erases += u32::from(step(&mut log).is_err() && log.medium().wear()[0] > worn);
                let HardState { term, vote, incarnation, .. } = hard_state(&log, index - 1);
                assert_eq!((term.0, vote, incarnation), (9, NodeId::new(2), 7), "entry {index}, cut at {cut}");
            }
        }
    }
    assert!(torn_erases > 0);
}

/// The medium is reset to an older state, and the log replayed again.
#[test]
fn a_second_replay_forgets_the_result_of_the_first() {
    let mut log = fresh(NOR);
    append(&mut log, &vote_with_incarnation(1, 0x81, 4));
    let before = log.medium().clone();
    append(&mut log, &vote_with_incarnation(1, 0x81, 5));
    assert_eq!(replay(&mut log).unwrap().incarnation, 5);
    *log.medium_mut() = before;
    assert_eq!(replay(&mut log).unwrap().incarnation, 4);
}

/// Returns the hard state after a restart, if a snapshot covers entries up to `index`.
fn hard_state(log: &MockLog, index: u64) -> HardState {
    let mut recovery = scan(&mut restarted(log.medium())).unwrap();
    recovery.snapshot(&snapshot((9, index), b""));
    recovery.finish().unwrap().hard
}

/// A commit index with bits in both halves.
const COMMIT: u64 = 0x0102_0304_0506;

/// Returns a vote record with a promise and a commit index.
fn vote_with(promise: u32, commit: u64) -> Vec<u8> {
    let payload = [&promise.to_le_bytes()[..], &commit.to_le_bytes()].concat();
    record(quoring_ring::Kind::Vote, 9, 0, 0x20, &payload[..if commit == 0 { 4 } else { 12 }])
}

/// Returns the promise and the commit index after a restart.
fn payload(log: &MockLog) -> (u64, u64) {
    let recovery = scan(&mut restarted(log.medium())).unwrap();
    (recovery.promise().0, recovery.committed().0)
}

/// The entries after the reset may be those of a rescued cluster.
#[test]
fn a_reset_record_cancels_the_commit_index_before_it() {
    let (voted, reset) = (vote_with(700, COMMIT), start(9, 0));
    for (records, commit) in [([&voted, &reset], 0), ([&reset, &voted], COMMIT)] {
        let (mut log, mut direct) = (fresh(NOR), Recovery::new(CLUSTER, DEFAULT_CRC32C));
        for record in records {
            append(&mut log, record);
            direct.record(&quoring_ring::Record::parse(record).unwrap()).unwrap();
        }
        assert_eq!(direct.committed().0, commit);
        for term in 10..100 {
            assert_eq!(payload(&log), (700, commit), "term {term}");
            append(&mut log, &vote(term, 0x82));
        }
    }
}

#[test]
fn a_mark_has_the_documented_bytes_and_a_damaged_one_does_not_count() {
    for commit in [0, COMMIT] {
        let (mut log, voted) = (fresh(NOR), vote_with(700, commit));
        append(&mut log, &voted);
        (10..40).for_each(|term| append(&mut log, &vote(term, 0x82)));
        let sum = DEFAULT_CRC32C(1, quoring_ring::Record::parse(&voted).unwrap().payload);
        let expected = [&700_u32.to_le_bytes()[..], &sum.to_le_bytes(), &commit.to_le_bytes()].concat();
        let mark = NOR.page + 128;
        assert_eq!(log.medium().image()[mark as usize..][..16], expected);
        let hex: Vec<String> = expected.iter().map(|byte| format!("{byte:02x}")).collect();
        assert!(include_str!("../../../drivers/flash-log/STORE.md").contains(&hex.join(" ")), "STORE.md lacks {hex:?}");
        for bit in 0..128 {
            let mut log = log.clone();
            log.medium_mut().flip_bit(mark + bit / 8, bit as u8 % 8);
            assert_eq!(payload(&log), (700, commit), "bit {bit}");
        }
    }
}

/// Pages are purged while entries come, and merged when the log is full. Power fails at each step
/// of the first pages.
#[test]
fn the_payload_of_a_vote_survives_purges_merges_and_power_cuts() {
    for (word, promise, commit) in [(1, 700, 0), (8, 700, COMMIT), (8, 0, COMMIT), (32, 700, 7)] {
        let expected = (promise.into(), commit);
        let mut log = fresh(geometry(word, Some(0xFF)));
        append(&mut log, &vote_with(5000, 3));
        append(&mut log, &vote_with(promise, commit));
        let (mut index, worn) = (0, log.medium().wear()[0]);
        while log.medium().wear()[0] < worn + 2 {
            index += 1;
            log.purge(LogIndex(index - 1));
            let before = log.clone();
            append(&mut log, &entry(9, index, &[1; 48]));
            for cut in 0..=log.medium().operations() - before.medium().operations() {
                let mut log = before.clone();
                log.medium_mut().cut_after(cut, Tear::Random);
                let _ = now(log.append(&entry(9, index, &[1; 48])));
                assert_eq!(payload(&log), expected, "word {word}, entry {index}, cut at {cut}");
            }
        }
        let (mut log, mut merged) = (fresh(geometry(word, Some(0xFF))), 0);
        fill(&mut log, 9, 0);
        append(&mut log, &vote_with(promise, commit));
        for term in 10..150 {
            append(&mut log, &vote(term, 0x82));
            merged = merged.max(merged_pages(&mut log).len());
            log = restarted(log.medium());
            scan(&mut log).unwrap();
            assert_eq!(payload(&log), expected, "word {word}, term {term}");
        }
        assert!(merged > 0);
    }
}

/// A merge removes old votes, and a reset record removes everything before it.
#[test]
fn the_newest_incarnation_survives_merges_and_start_records() {
    for word in [1, 8, 32, 256] {
        let mut log = fresh(geometry(word, Some(0xFF)));
        fill(&mut log, 9, 0);
        append(&mut log, &vote_with_incarnation(8, 0x81, 0x8000_0001));
        let mut merged = 0;
        for term in 10..150 {
            append(&mut log, &vote(term, 0x82));
            merged = merged.max(merged_pages(&mut log).len());
            log = restarted(log.medium());
            let found = replay(&mut log).unwrap();
            assert_eq!((found.term, found.incarnation), (term, 0x8000_0001), "word {word}");
        }
        assert!(merged > 0);
        append(&mut log, &vote_with_incarnation(150, 0, 0x8000_0002));
        append(&mut log, &[start(150, 5000), vote(151, 0x80)].concat());
        for index in 5001..5100 {
            append(&mut log, &entry(151, index, &[9; 48]));
            log.purge(LogIndex(index));
        }
        assert_eq!(hard_state(&log, 5100).incarnation, 0x8000_0002, "word {word}");
    }
}

/// The node was a voter in the same term, and the header of its first page still says so.
#[test]
fn a_merge_does_not_make_a_recovering_node_a_voter() {
    const VOTER: u8 = 0x40;
    let is_voter = |log: &MockLog| scan(&mut restarted(log.medium())).unwrap().finish().unwrap().hard.is_voter;
    for erased in [Some(0xFF), None] {
        let mut log = fresh(geometry(8, erased));
        append(&mut log, &vote(9, 0x82 | VOTER));
        fill(&mut log, 9, 0);
        assert!(is_voter(&log));
        let merged = merged_pages(&mut log).len();
        for _ in 0..100 {
            append(&mut log, &vote(9, 0x82));
            assert!(!is_voter(&log), "{erased:?}");
            while now(log.maintain()).unwrap() {}
            assert!(!is_voter(&log), "{erased:?}, after maintenance");
        }
        assert!(merged_pages(&mut log).len() > merged);
        append(&mut log, &vote(9, 0x82 | VOTER));
        assert!(is_voter(&log));
    }
}
