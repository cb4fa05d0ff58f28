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

/// Together, these have five boards, a witness, two buses, a key, a preferred board and a separate
/// bank.
const QUICK_SEEDS: [u64; 3] = [4, 19, SEPARATE_BANK_SEEDS + 4];
/// Their faults come and go for only this many election timeouts.
const QUICK_RUN: u32 = 80;

#[test]
fn random_field_faults_break_no_rule() {
    let (mut failed, mut gaps, mut downtime, mut avoidable) = (Vec::new(), 0, 0.0, 0.0);
    let variants = variants();
    for variant in &variants {
        match catch_unwind(|| run(variant)) {
            Ok((availability, timeout)) => {
                gaps += availability.gaps;
                downtime += availability.downtime.0 as f64 / timeout.0 as f64;
                avoidable += availability.avoidable_downtime.0 as f64 / timeout.0 as f64;
            }
            Err(_) => {
                println!("this run fails: {variant:?}");
                failed.push(variant.seed);
            }
        }
    }
    let passed = variants.len() - failed.len();
    println!("{passed} runs pass: {gaps} gaps, {downtime:.0} timeouts of downtime, {avoidable:.0} of them avoidable");
    assert!(failed.is_empty(), "these seeds fail: {failed:?}");
}

fn variants() -> Vec<Variant> {
    let Ok(range) = env::var("SEEDS") else {
        let long = (1..=400).chain(SEPARATE_BANK_SEEDS + 1..=SEPARATE_BANK_SEEDS + 5);
        let quick = QUICK_SEEDS.map(|seed| Variant { fault_time: QUICK_RUN, ..Variant::draw(seed) });
        return short_or_full(quick.to_vec(), long.map(Variant::draw).collect());
    };
    let numbers = range.split_once(' ').and_then(|(first, count)| first.parse().ok().zip(count.parse().ok()));
    let (first, count): (u64, usize) = numbers.expect("SEEDS is the first seed and the count, such as '1001 300'");
    (first..).take(count).map(Variant::draw).collect()
}

/// Runs a machine under its seed's faults. Returns the gaps, and the election timeout.
fn run(variant: &Variant) -> (Availability, Duration) {
    let machine = variant.start();
    let timeout = machine.election_timeout();
    let availability =
        machine.check_availability(|| machine.run_with_faults(variant.seed, timeout.times(variant.fault_time)));
    variant.assert_outputs_return(&machine);
    (availability, timeout)
}
