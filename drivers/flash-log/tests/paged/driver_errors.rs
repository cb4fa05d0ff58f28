//! Flash whose driver returns errors while the power is on, transiently or permanently.

use quoring_core::LogIndex;
use quoring_flash_log::mock::{MockFlash, Tear};
use quoring_flash_log::paged::{Error, Layout};
use quoring_ports::{Geometry, LogStore, SnapshotError};

use crate::blank::{MEDIA, history};
use crate::model::{Model, Op, OpGenerator};
use crate::rig::{
    LAYOUT, MockLog, NOR, after_restart, append, entry, fresh, geometry, now, owner, random, replay, restarted, save,
    scan, unordered,
};

const FLASHES: [Geometry; 2] = [geometry(32, Some(0xFF)), unordered(4, Some(0xFF))];
const SIX_PAGES: Layout = Layout::new(6, 1);

#[test]
fn a_start_with_failed_reads_finds_the_whole_log_or_blames_the_medium() {
    for geometry in MEDIA {
        let (flash, model) = history(geometry);
        let mut undisturbed = restarted(&flash);
        scan(&mut undisturbed).unwrap();
        for place in 0..undisturbed.medium().counters().reads - flash.counters().reads {
            for count in [2, 5, 6, 17, u64::MAX] {
                let mut log = restarted(&flash);
                log.medium_mut().fail_reads(place, count);
                let context = format!("{geometry:?}: {count} reads from {place} on");
                match scan(&mut log) {
                    Ok(found) => assert_eq!(found.finish().expect(&context).last.0, model.last, "{context}"),
                    Err(Error::Medium(_)) => assert!(count > 5, "{context}"),
                    Err(error) => panic!("{context}: {error}"),
                }
            }
        }
    }
}

/// Calls `check` before each operation of a random history.
fn for_each_op(geometry: Geometry, steps: u32, mut check: impl FnMut(&MockLog, &Model, &Op)) {
    let mut log = fresh(geometry);
    let mut model = Model::default();
    let mut ops = OpGenerator::new(random(11));
    for _ in 0..steps {
        let op = ops.next(&model, log.capacity().free);
        check(&log, &model, &op);
        op.run(&mut log).unwrap();
        op.apply(&mut model);
    }
}

/// Returns a copy of the log after an operation, and its result.
fn after(log: &MockLog, op: &Op) -> (MockLog, Result<(), String>) {
    let mut done = log.clone();
    let result = op.run(&mut done);
    (done, result)
}

/// Checks that a start on the medium of this log finds one of the models.
fn check_start(log: &MockLog, layout: Layout, models: &[Model]) {
    assert_eq!(log.medium().counters().violations, 0);
    let flash = restarted(log.medium()).into_medium();
    let found = replay(&mut MockLog::new(flash, owner(), layout).unwrap()).unwrap();
    assert!(models.iter().any(|model| model.agrees(&found).is_ok()), "{found:?}");
}

/// Runs an operation with a power cut at each word, and then without one.
fn run_with_cuts(log: &MockLog, layout: Layout, model: &Model, op: &Op) -> (MockLog, Result<(), String>) {
    let (done, result) = after(log, op);
    let outcomes = op.outcomes(model);
    for cut in 0..done.medium().operations() - log.medium().operations() {
        let mut log = log.clone();
        let tear = Tear::ALL[(cut + log.medium().operations()) as usize % Tear::ALL.len()];
        log.medium_mut().cut_after(cut, tear);
        assert!(op.run(&mut log).is_err());
        check_start(&log, layout, &outcomes);
    }
    let first_allowed = if result.is_ok() { outcomes.len() - 1 } else { 0 };
    check_start(&done, layout, &outcomes[first_allowed..]);
    (done, result)
}

#[test]
fn a_few_failed_reads_disturb_no_write() {
    for_each_op(NOR, 150, |log, _, op| {
        let (expected, _) = after(log, op);
        for place in 0..expected.medium().counters().reads - log.medium().counters().reads {
            let mut log = log.clone();
            log.medium_mut().fail_reads(place, 3);
            op.run(&mut log).unwrap();
            assert!(log.medium().image() == expected.medium().image(), "{op:?}, read {place}");
        }
    });
}

#[test]
fn one_failed_write_or_erase_costs_no_record_and_no_page() {
    for geometry in FLASHES {
        for_each_op(geometry, 200, |log, model, op| {
            for failing in 0..after(log, op).0.medium().operations() - log.medium().operations() {
                for tear in Tear::ALL {
                    let mut log = log.clone();
                    log.medium_mut().fail_after(failing, tear);
                    let (done, result) = run_with_cuts(&log, LAYOUT, model, op);
                    let is_snapshot = matches!(op, Op::Chunk(..) | Op::Finish(..));
                    assert_eq!(result.err().as_deref(), is_snapshot.then_some("Mismatch"), "{op:?} {failing}");
                    assert_eq!(done.worn_pages(), 0);
                    done.assert_invariants();
                }
            }
        });
    }
}

fn six_pages(flash: MockFlash) -> MockLog {
    let mut log = MockLog::new(flash, owner(), SIX_PAGES).unwrap();
    replay(&mut log).unwrap();
    log
}

/// The pages fail at any time of their use, so they may keep all that they hold.
#[test]
fn pages_that_fail_for_good_lose_no_record_in_any_power_cut() {
    let mut survivors = 0;
    for (seed, geometry) in (0..60).zip(FLASHES.into_iter().cycle()) {
        let mut log = six_pages(MockFlash::new(geometry).with_seed(seed).with_weak_bits());
        let mut model = Model::default();
        let mut ops = OpGenerator::new(random(seed));
        let mut random = random(!seed);
        let mut has_given_up = false;
        let result = (0..500).try_for_each(|step| {
            match step {
                80 | 160 if seed % 3 > 0 => log.medium_mut().refuse_erases(random(6) as u32),
                80 => log.medium_mut().refuse_writes(random(6 * u64::from(geometry.page)) as u32),
                _ if random(100) == 0 => {
                    log = six_pages(log.medium().clone());
                    ops.restart(&model);
                }
                _ => {}
            }
            let op = ops.next(&model, log.capacity().free);
            let result;
            (log, result) = run_with_cuts(&log, SIX_PAGES, &model, &op);
            has_given_up |= log.worn_pages() > 0;
            op.apply(&mut model);
            result
        });
        match result {
            Ok(()) => survivors += u32::from(has_given_up),
            Err(error) => assert!(error == "WornOut" || error == "Refusing", "seed {seed}: {error}"),
        }
    }
    assert!(survivors >= 20, "only {survivors} logs have gone on without a page");
}

#[test]
fn a_log_goes_on_and_starts_without_any_two_pages_that_keep_their_old_entries() {
    for (first, second) in (0..6).flat_map(|first| (0..first).map(move |second| (first, second))) {
        let mut log = six_pages(MockFlash::new(NOR));
        for index in 1..=200 {
            if index == 60 {
                log.medium_mut().refuse_erases(first);
                log.medium_mut().refuse_erases(second);
            }
            append(&mut log, &entry(1, index, &[7; 48]));
            save(&mut log, (1, index), b"state").unwrap();
            log.purge(LogIndex(index));
            append(&mut six_pages(log.medium().clone()), &entry(1, index + 1, b"after a start"));
        }
        assert_eq!(log.worn_pages(), 2);
    }
}

#[test]
fn flash_that_refuses_all_erases_is_not_called_worn() {
    let mut log = six_pages(MockFlash::new(NOR));
    (0..NOR.pages).for_each(|page| log.medium_mut().refuse_erases(page));
    assert_eq!(now(log.append(&entry(1, 1, b""))), Err(Error::Refusing));
}

#[test]
fn a_page_of_a_snapshot_is_worn_when_it_has_refused_twice() {
    let faults: [fn(&mut MockFlash); 3] =
        [|flash| flash.refuse_erases(6), |flash| flash.refuse_erases(7), |flash| flash.refuse_writes(6 * NOR.page)];
    for fault in faults {
        let mut log = fresh(NOR);
        append(&mut log, &entry(1, 1, b""));
        let first = save(&mut log, (1, 1), b"state").unwrap();
        fault(log.medium_mut());
        for (index, worn_pages) in [(2, 0), (3, 1)] {
            append(&mut log, &entry(1, index, b""));
            assert_eq!(save(&mut log, (1, index), &[7; 1000]), Err(SnapshotError::Mismatch));
            assert_eq!(log.worn_pages(), worn_pages);
        }
        assert_eq!(after_restart(&log).unwrap().snapshot, Some(first));
    }
}
