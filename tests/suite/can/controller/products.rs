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

use std::ops::Range;
use std::panic::catch_unwind;

use quoring_kit::{ms, short_or_full};

use self::bench::{Bench, Scope};
use self::plant::Command;

const STEPS: usize = 12;

fn seeds() -> Range<u64> {
    let Ok(text) = std::env::var("PRODUCTS") else { return 0..short_or_full(6, 500) };
    let number = |text: &str| text.parse::<u64>().expect("PRODUCTS is SEED or FIRST..END");
    text.split_once("..").map_or_else(|| number(&text)..number(&text) + 1, |(first, end)| number(first)..number(end))
}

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

/// In these runs, the standbys' logs fill up before the leader's during a lossy migration.
#[test]
fn a_leader_with_more_log_space_than_its_standbys_fails_safe_and_recovers() {
    for seed in [807, 4922] {
        run(Bench::new(seed, Scope::Basic, false));
    }
}

#[test]
fn random_products_fail_safe_and_recover() {
    let is_verbose = seeds().count() == 1;
    let run = |seed: u64| run(Bench::new(seed, Scope::WithAdditions, is_verbose));
    let has_failed = |seed: &u64| catch_unwind(|| run(*seed)).inspect_err(|_| eprintln!("in seed {seed}")).is_err();
    assert_eq!(Vec::from_iter(seeds().filter(has_failed)), [0; 0], "these seeds have failed");
}
