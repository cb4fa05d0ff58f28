//! Tests of the capacity, the removal of old entries, and the wear of the medium.

use super::*;

/// After any history, with any word size, all entries that may not be removed can be read, before
/// and after a restart.
#[test]
fn all_entries_that_must_be_kept_can_be_read() {
    for (seed, word) in (0..).zip([1, 4, 8, 16, 32, 256]) {
        for erased in [Some(0xFF), None] {
            let mut random_read = random(seed);
            let mut generator = OpGenerator::new(random(seed + 100));
            let (mut log, mut model) = (fresh(geometry(word, erased)), Model::default());
            for step in 0..1500 {
                let op = generator.next(&model, log.capacity().free);
                op.run(&mut log).unwrap_or_else(|error| panic!("word {word} step {step} {op:?}: {error}"));
                op.apply(&mut model);
                log.assert_invariants();
                for _ in 0..4 {
                    let index = random_read(model.last + 3);
                    let expected = match model.entries.get(&index) {
                        Some((_, bytes)) if index > log.capacity().start.0 => Ok(bytes.clone()),
                        _ => Err(ReadError::Missing),
                    };
                    assert_eq!(read(&mut log, index), expected, "word {word} step {step} index {index}");
                }
                if step % 50 == 0 {
                    log = restarted(log.medium());
                    generator.restart(&model);
                    model.agrees(&replay(&mut log).unwrap()).unwrap();
                }
            }
            assert_eq!(log.medium().counters().violations, 0);
        }
    }
}

#[test]
fn entries_beyond_the_free_capacity_leave_space_for_votes() {
    for together in [1, 3] {
        let mut log = fresh(NOR);
        let batch =
            |number: u64| Vec::from_iter((1..=together).flat_map(|more| entry(1, number * together + more, b"")));
        assert_eq!((0..).find_map(|number| now(log.append(&batch(number))).err()), Some(Error::Full));
        let mut log = restarted(log.medium());
        replay(&mut log).unwrap();
        (2..50).for_each(|term| append(&mut log, &vote(term, 0x80)));
    }
}

/// The log accepts as many bytes as `capacity` says are free, whatever it holds and however they
/// are batched. A log full of live entries refuses more.
#[test]
fn the_free_capacity_can_be_used_with_any_batches() {
    for seed in 0..60 {
        let word = [1, 4, 8, 16, 32, 256][seed as usize % 6];
        let mut random = random(seed);
        let (mut log, mut model) = (fresh(geometry(word, Some(0xFF))), Model::default());
        for _ in 0..3 {
            // Create some history, then fill the log up to its guaranteed capacity.
            for _ in 0..random(40) {
                let kept = model.last - random((model.last - model.allowed).min(12) + 1);
                let batch =
                    if random(3) == 0 { vote(model.term + 1, 0) } else { entry(model.term + 1, kept + 1, &[7; 20]) };
                if batch.len() as u64 <= log.capacity().free {
                    model.append(&mut log, &batch);
                }
            }
            if random(2) == 0 {
                model.allowed = model.allowed.max(model.last / 2);
                log.purge(LogIndex(model.allowed));
            }
            let promised = log.capacity().free;
            let mut left = promised;
            while left >= 16 {
                let mut batch = Vec::new();
                for _ in 0..1 + random(4) {
                    let remaining = left - batch.len() as u64;
                    let size = 16 * (1 + random(4)).min(remaining / 16);
                    match size {
                        0 => break,
                        16 if random(2) == 0 => batch.extend(vote(model.term.max(1), 0x80)),
                        _ => {
                            let index = model.last + 1;
                            batch.extend(entry(model.term.max(1), index, &vec![1; size as usize - 16]));
                        }
                    }
                    let mut next = model.clone();
                    next.apply(&batch);
                    model.last = next.last;
                }
                left -= batch.len() as u64;
                model.append(&mut log, &batch);
            }
            assert!(read(&mut log, model.last).is_ok());
        }
        // Some entries beyond the guaranteed capacity fit, then the log refuses them without
        // damage.
        let refused = (0..2000).find_map(|_| {
            let batch = entry(model.term.max(1), model.last + 1, &[3; 40]);
            let refusal = now(log.append(&batch)).err();
            if refusal.is_none() {
                model.apply(&batch);
            }
            refusal
        });
        assert_eq!(refused, Some(Error::Full));
        let mut log = restarted(log.medium());
        assert_eq!(scan(&mut log).unwrap().last().0, model.last);
        append(&mut log, &vote(model.term + 1, 0x81));
    }
}

/// Large batches waste no space, so they fill the log up to the reserve for votes.
#[test]
fn the_free_capacity_leaves_space_for_votes() {
    for word in [1, 8, 32, 256] {
        for share in 1..40 {
            let mut log = fresh(geometry(word, Some(0xFF)));
            let mut index = 0;
            while log.capacity().free >= 16 {
                let count = (log.capacity().free / 16).min(share);
                append(&mut log, &Vec::from_iter((1..=count).flat_map(|more| entry(1, index + more, b""))));
                index += count;
            }
            for term in 2..60 {
                append(&mut log, &vote(term, 0x80));
            }
        }
    }
}

/// Scenario 27
#[test]
fn a_full_log_stores_the_votes_of_a_thousand_elections() {
    for word in [1, 8, 32, 256] {
        let mut log = fresh(geometry(word, Some(0xFF)));
        let mut model = Model::default();
        model.apply(&fill(&mut log, 1, 0));
        let full = log.capacity();
        for term in 2..1002 {
            model.append(&mut log, &vote(term, 0x82));
            if term % 97 == 0 {
                log = restarted(log.medium());
                model.agrees(&replay(&mut log).unwrap()).unwrap();
            }
        }
        assert_eq!((log.capacity().start, log.capacity().total), (full.start, full.total));
        append(&mut log, &[vote(1002, 0), start(1002, 5000)].concat());
        assert!(log.capacity().free >= full.total / 2, "a reset record frees all space before it");
    }
}

/// A node takes an entry if 12 headers stay free. No snapshot covers the only one. In a loop of
/// resets, the dead pages before it are not erased in advance (seed 91070350).
#[test]
fn votes_never_take_the_space_for_the_largest_entry() {
    for (ordered, restarts, first_entry) in [(true, false, 1), (true, true, 40), (false, true, 10)] {
        let layout = Layout { log_pages: 8, snapshot_pages: 1 };
        let open = |flash| {
            let mut log = PagedLog::<_, 8, 8, 256>::new(flash, owner(), layout).unwrap();
            now(log.recover(&mut Recovery::new(CLUSTER, DEFAULT_CRC32C))).unwrap();
            log
        };
        let mut log = open(MockFlash::new(Geometry { page: 1024, pages: 10, ordered, ..NOR }));
        for term in 1..1000 {
            let record = if term == first_entry { entry(term, 1, b"a") } else { vote(term, 0x82) };
            now(log.append(&record)).unwrap();
            if restarts {
                log = open(log.into_medium());
            }
            while now(log.maintain()).unwrap() {}
            let needed = 12 * 16 + log.record_limit() as u64;
            assert!(log.capacity().free >= needed, "first entry {first_entry}, term {term}");
        }
    }
}

/// A node takes commands while 12 headers are free, and stands for election while 7 are. Each
/// election writes a vote, and replaces the no-op of the last one.
#[test]
fn a_full_log_has_space_for_the_next_election_after_any_number_of_them() {
    for (word, page, ordered) in [(4, 4096, false), (8, 2048, true), (32, 8192, true), (256, 3328, true)] {
        for payload in [0, 16, 48] {
            let flash = MockFlash::new(Geometry { page, ordered, pages: 10, ..geometry(word, Some(0xFF)) });
            let open = |flash| MockLog::new(flash, owner(), Layout { log_pages: 8, snapshot_pages: 1 }).unwrap();
            let (mut log, mut last) = (open(flash), 0);
            scan(&mut log).unwrap();
            while log.capacity().free >= 12 * 16 + 64 {
                last += 1;
                append(&mut log, &entry(1, last, &vec![9; payload]));
            }
            for term in 2..100 {
                if term % 3 == 0 {
                    log = open(log.into_medium());
                    scan(&mut log).unwrap();
                }
                while now(log.maintain()).unwrap() {}
                assert!(log.capacity().free >= 7 * 16, "word {word}, payload {payload}, term {term}");
                append(&mut log, &vote(term, 0x82));
                append(&mut log, &entry(term, last + 1, &[1]));
            }
        }
    }
}

#[test]
fn merges_remove_the_entries_of_a_thousand_truncations() {
    let (mut log, mut model, mut random, mut merged) = (fresh(NOR), Model::default(), random(5), 0);
    for step in 0..1000 {
        // Keep one more entry from time to time, so that there are dead entries everywhere.
        let keep = (step / 100).min(model.last);
        let indices = keep + 1..keep + 3 + random(3);
        let batch = Vec::from_iter(indices.flat_map(|index| entry(model.term + 1, index, &[step as u8; 30])));
        if batch.len() as u64 > log.capacity().free {
            while now(log.maintain()).unwrap() {}
        }
        model.append(&mut log, &batch);
        merged += merged_pages(&mut log).len();
    }
    assert!(merged > 0);
    let mut log = restarted(log.medium());
    model.agrees(&replay(&mut log).unwrap()).unwrap();
}

/// Power fails during a merge, then a vote is written, then the merged page is damaged. Its old
/// source pages must not come back without the vote.
#[test]
fn the_sources_of_a_merged_page_do_not_come_back() {
    let mut log = fresh(NOR);
    let mut term = 1;
    fill(&mut log, 1, 0);
    // Vote until that needs a merge.
    let merges = loop {
        term += 1;
        let mut next = log.clone();
        append(&mut next, &vote(term, 0x81));
        if !merged_pages(&mut next).is_empty() {
            break next.medium().operations() - log.medium().operations();
        }
        log = next;
    };
    let mut refused = 0;
    for cut in 0..=merges {
        let mut log = log.clone();
        if cut < merges {
            log.medium_mut().cut_after(cut, Tear::Whole);
            assert!(now(log.append(&vote(term, 0x81))).is_err());
            log = restarted(log.medium());
            replay(&mut log).unwrap();
        }
        append(&mut log, &vote(term + 1, 0x82));
        let merged = merged_pages(&mut log).pop().expect("a merged page");
        log.medium_mut().flip_bit(merged * NOR.page + 150, 3);
        match after_restart(&log) {
            Ok(found) => assert_eq!((found.term, found.vote), (term + 1, 0x82), "cut {cut}"),
            Err(_) => refused += 1,
        }
    }
    assert!(refused > 0);
}

#[test]
fn entries_are_kept_until_their_space_is_needed() {
    let mut log = fresh(NOR);
    append_each(&mut log, 1, 1..=20, &[1; 32]);
    log.purge(LogIndex(20));
    assert_eq!((log.capacity().start, read(&mut log, 1).is_ok()), (LogIndex::ZERO, true));
    for index in 21..=200 {
        append(&mut log, &entry(1, index, &[1; 32]));
        log.purge(LogIndex(index - 5));
        assert!((index - 5..=index).all(|index| read(&mut log, index).is_ok()));
    }
    assert!(log.capacity().start > LogIndex(100));
}

/// On media without erase, one write may take as long as another, whatever its length. A page must
/// be cleared in few writes, or the node could not vote in the meantime.
#[test]
fn a_page_is_cleared_and_a_batch_written_in_few_writes() {
    let geometry = Geometry { page: 8192, ..geometry(1, None) };
    let mut log = fresh(geometry);
    let (mut index, mut most) = (0, 0);
    while index < 1000 {
        let before = log.medium().counters().writes;
        index += 1;
        append(&mut log, &entry(1, index, &[1; 48]));
        log.purge(LogIndex(index));
        most = most.max(log.medium().counters().writes - before);
    }
    // The page in pieces of the largest record, both copies of its header, and the batch.
    assert!((3..=u64::from(geometry.page) / RECORD as u64 + 8).contains(&most), "{most} writes for an entry");
}

#[test]
fn the_wear_estimate_matches_the_counters_of_the_medium() {
    for (word, payload) in [(1, 16), (4, 16), (8, 0), (8, 16), (16, 48), (32, 20), (256, 48)] {
        let mut log = fresh(geometry(word, Some(0xFF)));
        while now(log.maintain()).unwrap() {}
        let plan = log.wear_estimate();
        let (start, size) = (log.medium().counters(), 16 + u32::from(payload as u16).next_multiple_of(16));
        let flushes = 3 * u64::from(plan.batches_per_page(size)) / 2;
        for index in 1..=flushes {
            log.purge(LogIndex(index));
            append(&mut log, &entry(1, index, &vec![0; payload]));
        }
        let count = log.medium().counters();
        let programmed = (count.words - start.words) * u64::from(word);
        assert_eq!(programmed, plan.bytes_programmed(flushes, size), "word {word} payload {payload}");
        // In the long run, each new page costs one erase.
        let long = 40 * u64::from(plan.batches_per_page(size));
        let before = log.medium().counters().erases;
        for index in flushes + 1..=flushes + long {
            log.purge(LogIndex(index));
            append(&mut log, &entry(1, index, &vec![0; payload]));
        }
        let erases = log.medium().counters().erases - before;
        assert!(erases.abs_diff(plan.erases(long, size)) <= 1, "word {word}: {erases}");
        let wear = log.medium().wear();
        let (least, most) = (wear[..4].iter().min().unwrap(), wear[..4].iter().max().unwrap());
        assert!(most - least <= 2, "the pages wear unequally: {wear:?}");
    }
}

#[test]
fn snapshots_of_several_pages_take_turns_in_their_slots() {
    let mut log = fresh(NOR);
    // The header takes 64 bytes of the two pages.
    let [first, _, older, newest] = [(1, 704), (2, 705), (3, 1472), (4, 1472)].map(|(index, length)| {
        let (bytes, erases) = (vec![index as u8; length], log.medium().counters().erases);
        let saved = save(&mut log, (1, index), &bytes).unwrap();
        assert_eq!(log.medium().counters().erases - erases, index.min(2));
        assert_eq!((read_snapshot(&mut log, &saved), after_restart(&log).unwrap().snapshot), (bytes, Some(saved)));
        saved
    });
    assert_eq!(save(&mut log, (1, 5), &[5; 1473]), Err(SnapshotError::TooLarge));
    let beyond_the_end = [first, older, newest].map(|saved| now(log.read_snapshot(&saved, 2000, &mut [0; 8])));
    assert_eq!(beyond_the_end, [Err(SnapshotError::Superseded), Err(SnapshotError::Superseded), Ok(0)]);
}

/// An erase takes as long as a hundred appends. The log does it in advance if it gets the time
/// whenever it asks for maintenance.
#[test]
fn no_append_waits_for_an_erase_after_maintenance() {
    let (mut log, mut calls) = (fresh(NOR), 0);
    for index in 1..=500 {
        log.purge(LogIndex(index - 1));
        while log.needs_maintenance() {
            now(log.maintain()).unwrap();
            calls += 1;
        }
        let before = log.medium().counters().erases;
        now(log.append(&entry(1, index, &[7; 20]))).unwrap();
        assert_eq!(log.medium().counters().erases, before, "entry {index}");
    }
    let erases = log.medium().counters().erases;
    assert!(erases > 50 && calls <= 2 * erases, "{erases} erases in {calls} calls");
}

/// A rolling update hands the output to a board soon after its start, wherever its log ends.
#[test]
fn a_start_erases_nothing_but_the_next_page_is_erased_before_it_is_needed() {
    let geometry = Geometry { page: 2048, ..NOR };
    let erases = |log: &MockLog| log.medium().counters().erases;
    let maintain = |log: &mut MockLog| while log.needs_maintenance() && now(log.maintain()).unwrap() {};
    let (mut running, mut late_erases) = (fresh(geometry), 0);
    let per_page = u64::from(running.wear_estimate().batches_per_page(16));
    for last in 1..=per_page {
        append(&mut running, &entry(1, last, &[]));
        let mut log = restarted(running.medium());
        replay(&mut log).unwrap();
        let at_start = erases(&log);
        maintain(&mut log);
        assert_eq!(erases(&log), at_start, "a start after entry {last}");
        for index in last + 1..=last + per_page {
            let before = erases(&log);
            now(log.append(&entry(1, index, &[]))).unwrap();
            late_erases += erases(&log) - before;
            maintain(&mut log);
        }
    }
    assert!(late_erases <= per_page / 10, "an append has waited after {late_erases} of {per_page} starts");
}
