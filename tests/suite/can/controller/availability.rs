//! Some board is active whenever a healthy one could be, under random field faults.
//!
//! A seed draws a machine and its faults. `SEEDS='1001 300'` selects the first seed and the count,
//! and `--nocapture` shows the totals. A failure prints its timeline, whose faults
//! [`Machine::inject`] can repeat in `schedules`.

mod injected_bugs;
mod rules;
mod schedules;
mod variant;

use std::env;
use std::panic::catch_unwind;

use quoring::Duration;
use quoring::testing::Availability;
use quoring_kit::short_or_full;

use self::variant::{SEPARATE_BANK_SEEDS, Variant};

/// For how many election timeouts the faults come and go.
const SHORT_RUN: u32 = 240;
const LONG_RUN: u32 = 1200;

#[test]
fn random_field_faults_break_no_rule() {
    let (mut failed, mut gaps, mut downtime, mut avoidable) = (Vec::new(), 0, 0.0, 0.0);
    let seeds = seeds();
    for &seed in &seeds {
        let variant = Variant::draw(seed);
        match catch_unwind(|| run(&variant, short_or_full(SHORT_RUN, LONG_RUN))) {
            Ok((availability, timeout)) => {
                gaps += availability.gaps;
                downtime += availability.downtime.0 as f64 / timeout.0 as f64;
                avoidable += availability.avoidable_downtime.0 as f64 / timeout.0 as f64;
            }
            Err(_) => {
                println!("seed {seed} fails: {variant:?}");
                failed.push(seed);
            }
        }
    }
    let passed = seeds.len() - failed.len();
    println!("{passed} runs pass: {gaps} gaps, {downtime:.0} timeouts of downtime, {avoidable:.0} of them avoidable");
    assert!(failed.is_empty(), "these seeds fail: {failed:?}");
}

fn seeds() -> Vec<u64> {
    let Ok(range) = env::var("SEEDS") else {
        let (shared_bank, separate_bank) = short_or_full((12, 3), (400, 5));
        return (1..=shared_bank).chain(SEPARATE_BANK_SEEDS + 1..=SEPARATE_BANK_SEEDS + separate_bank).collect();
    };
    let numbers = range.split_once(' ').and_then(|(first, count)| first.parse().ok().zip(count.parse().ok()));
    let (first, count): (u64, usize) = numbers.expect("SEEDS is the first seed and the count, such as '1001 300'");
    (first..).take(count).collect()
}

/// Runs a machine under its seed's faults. Returns the gaps, and the election timeout.
fn run(variant: &Variant, timeouts: u32) -> (Availability, Duration) {
    let machine = variant.start();
    let timeout = machine.election_timeout();
    let availability = machine.check_availability(|| machine.run_with_faults(variant.seed, timeout.times(timeouts)));
    variant.assert_outputs_return(&machine);
    (availability, timeout)
}
