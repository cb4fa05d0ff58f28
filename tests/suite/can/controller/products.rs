//! Random products under random faults, operator mistakes and firmware updates. `oracle.rs` and
//! `outputs.rs` check their rules all the time, and each run ends with the guide's procedures,
//! which must restore the machine with its data.
//!
//! `PRODUCTS=FIRST..END` selects the seeds, and `PRODUCTS=SEED` also prints the run. With
//! `--nocapture`, the search prints a summary.

mod bench;
mod control;
mod firmware;
mod operator;
mod oracle;
mod outputs;
mod plant;
mod product;
mod sensors;
mod steps;
mod tally;

use std::collections::BTreeMap;
use std::panic::{AssertUnwindSafe, catch_unwind};

use quoring::Role;
use quoring_kit::{Random, ms, short_or_full};

use self::bench::Bench;
use self::firmware::Release;
use self::product::Product;
use self::steps::FULL_LOG;
use self::tally::Tally;
use super::selected_seeds;

const STEPS: usize = 8;

fn draw(seed: u64) -> Product {
    Product::draw(&mut Random::from_any(seed))
}

/// Returns a running machine with a panel, a pin and three boards.
fn basic(seed: u64) -> Bench {
    let is_basic = |it: &Product| it.pump.is_some() && it.boards == 3;
    let product = (100 * seed..).map(draw).find(is_basic).expect("the seeds do not end");
    let mut bench = Bench::new(product.simplified(), seed, false);
    bench.commission();
    bench
}

fn assert_recovers(mut bench: Bench) {
    bench.restore_service();
    assert_eq!(bench.oracle().violations, BTreeMap::new());
}

#[test]
fn a_full_log_ends_the_output_until_firmware_can_save_the_state() {
    for seed in 0..2 {
        let mut bench = basic(seed);
        bench.await_steady_loads();
        bench.set_history(100);
        bench.run_until("a full log", |bench| {
            bench.send_notes(1);
            !bench.machine.is_pin_on()
        });
        bench.press(false);
        bench.run_for(ms(5000));
        (0..3).for_each(|board| bench.restart(board));
        assert_recovers(bench);
    }
}

/// Returns a machine whose trial firmware stores a lossy value after this many notes, and has then
/// filled its logs.
fn overflow_after(seed: u64, notes: usize) -> Bench {
    let mut bench = basic(seed);
    bench.target = Release::Trial;
    (0..3).for_each(|board| bench.install(board));
    assert!(bench.settle());
    bench.send_notes(notes);
    bench.overflow_meter();
    bench.send_notes(FULL_LOG);
    bench
}

/// The standbys' logs fill up first only if the leader alone has saved a snapshot just before the
/// lossy value. That depends on the timing, so the test searches for such runs.
#[test]
fn a_leader_with_more_log_space_than_its_standbys_fails_safe_and_recovers() {
    let is_leader_ahead = |bench: &Bench| {
        let mut nodes = Vec::from_iter((0..3).filter_map(|board| bench.machine.status(board)));
        nodes.sort_by_key(|node| node.snapshot);
        // This accepts the warnings about the lossy value.
        _ = bench.machine.to_string();
        let [_, older, newest] = &nodes[..] else { return false };
        newest.role == Role::Leader && newest.snapshot.0 > older.snapshot.0 + 50
    };
    let lacks_second_snapshot = |bench: Bench| {
        _ = bench.machine.to_string();
        (0..3).filter_map(|board| bench.machine.status(board)).all(|node| node.snapshot.0 < 150)
    };
    let notes = Vec::from_iter(144..207);
    let runs =
        (0..40).map(|seed| (seed, 144 + notes.partition_point(|&it| lacks_second_snapshot(overflow_after(seed, it)))));
    let found = runs.map(|(seed, notes)| overflow_after(seed, notes)).filter(is_leader_ahead);
    let count = short_or_full(1, 3);
    assert_eq!(found.take(count).map(assert_recovers).count(), count);
}

/// Runs one product, prints its violations, and returns whether it has none.
fn run(seed: u64, is_verbose: bool, tally: &mut Tally) -> bool {
    let mut bench = Bench::new(draw(seed), seed, is_verbose);
    let result = catch_unwind(AssertUnwindSafe(|| {
        bench.commission();
        (0..STEPS).for_each(|_| bench.take_step());
        bench.restore_service();
    }));
    let report = bench.machine.to_string();
    let mut oracle = bench.oracle();
    if result.is_err() {
        oracle.fail("panic", format_args!("see above\n{report}"));
    }
    for (rule, text) in &oracle.violations {
        eprintln!("seed {seed} breaks `{rule}`: {text}");
        tally.add("seeds that break a rule", rule, 1);
    }
    tally.merge(&oracle.tally);
    tally.add("totals", "products", 1);
    tally.add("totals", "virtual seconds", bench.machine.now().0 / 1_000_000);
    oracle.violations.is_empty()
}

#[test]
fn random_products_fail_safe_and_recover() {
    let (seeds, mut tally) = (selected_seeds("PRODUCTS", short_or_full(8, 500)), Tally::default());
    let is_verbose = seeds.end - seeds.start == 1;
    let failed = Vec::from_iter(seeds.filter(|seed| !run(*seed, is_verbose, &mut tally)));
    print!("{tally}");
    assert_eq!(failed, [0; 0], "these seeds have failed");
}
