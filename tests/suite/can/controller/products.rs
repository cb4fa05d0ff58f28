//! Random products under random faults, operator mistakes and firmware updates. The rules of
//! `rules.rs` are checked all the time, and each run ends with the guide's procedures, which must
//! restore the machine with its data.
//!
//! `PRODUCTS=FIRST..END` selects the seeds, and `PRODUCTS=SEED` also prints each step.

mod additions;
mod bench;
mod firmware;
mod plant;
mod product;
mod rules;
mod steps;
mod wiring;

use std::panic::catch_unwind;

use quoring::Role;
use quoring_kit::{ms, short_or_full};

use self::bench::{Bench, Scope};
use self::firmware::Release;
use self::plant::Command;
use self::steps::FULL_LOG;
use super::selected_seeds;

const STEPS: usize = 12;

fn run(mut bench: Bench) {
    (0..STEPS).for_each(|_| bench.take_step());
    bench.restore_service();
}

#[test]
fn a_full_log_ends_the_output_until_firmware_can_save_the_state() {
    for seed in 0..2 {
        let mut bench = Bench::new(seed, Scope::Basic, false);
        bench.run_until("a start", |bench| bench.machine.is_pin_on());
        bench.is_oversize = true;
        bench.send(&Command::History(100));
        bench.run_until("a full log", |bench| {
            bench.send_note();
            bench.run_for(ms(20));
            !bench.machine.is_pin_on()
        });
        bench.operate(false);
        bench.run_for(ms(5000));
        bench.black_out();
        bench.restore_service();
    }
}

/// Returns a machine whose trial firmware stores a lossy value after this many notes, and has then
/// filled its logs.
fn overflow_after(seed: u64, notes: usize) -> Bench {
    let mut bench = Bench::new(seed, Scope::Basic, false);
    bench.target = Release::Trial;
    (0..3).for_each(|board| bench.install(board));
    assert!(bench.settle());
    bench.send_notes(notes);
    bench.is_lossy = true;
    bench.send(&Command::Overflow);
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
    assert_eq!(found.take(count).map(|mut bench| bench.restore_service()).count(), count);
}

#[test]
fn random_products_fail_safe_and_recover() {
    let seeds = selected_seeds("PRODUCTS", short_or_full(6, 500));
    let is_verbose = seeds.end - seeds.start == 1;
    let run = |seed: u64| run(Bench::new(seed, Scope::WithAdditions, is_verbose));
    let has_failed = |seed: &u64| catch_unwind(|| run(*seed)).inspect_err(|_| eprintln!("in seed {seed}")).is_err();
    assert_eq!(Vec::from_iter(seeds.filter(has_failed)), [0; 0], "these seeds have failed");
}
