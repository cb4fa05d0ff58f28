//! The repair search. A careless technician works on a machine whose power fails, and a careful one
//! must then restore it by the guide. `rules.rs` checks each commission, erase and rescue.
//!
//! `REPAIRS=FIRST..END` selects the seeds, and `REPAIRS=SEED` also prints each action and repair.

mod bench;
mod careful;
mod careless;
mod field_faults;
mod known_limits;
mod lineage;
mod mistakes;
mod product;
mod rules;

use std::panic::{AssertUnwindSafe, catch_unwind};

use quoring_kit::short_or_full;

use self::bench::Bench;
use self::product::Equipment;
use self::rules::SECOND_CLUSTER;
use super::selected_seeds;

/// What happened in some runs.
#[derive(Default, Debug)]
struct Counts {
    commands: u32,
    commissions: u32,
    erases: u32,
    cut_erases: u32,
    rescues: u32,
    cut_rescues: u32,
    /// The rescues that lost commands which the survivor had not applied.
    lossy_rescues: u32,
    /// The known limits at which the careful technician needed a further step.
    stuck_spares: u32,
    unheard_spares: u32,
    stuck_changes: u32,
    lost_machines: u32,
}

#[derive(PartialEq, Debug)]
enum Outcome {
    Restored,
    /// The only expected failure: a majority of used boards has continued as a second cluster.
    UsedMajority,
    Failed,
}

/// Lets a technician work on the machine, and then has the careful one restore it.
fn run(bench: &mut Bench, work: impl FnOnce(&mut Bench)) -> Outcome {
    let result = catch_unwind(AssertUnwindSafe(|| {
        work(bench);
        bench.repair_by_the_guide();
    }));
    // This also accepts the halts that used boards have caused.
    bench.show_boards();
    let Err(panic) = result else { return Outcome::Restored };
    let message = panic.downcast_ref::<String>().map_or("", String::as_str);
    let has_two_clusters = message.starts_with(SECOND_CLUSTER) || message.starts_with("split brain");
    if has_two_clusters && bench.lineages().has_had_used_majority { Outcome::UsedMajority } else { Outcome::Failed }
}

/// A third of the shelves start with the boards of another machine.
fn run_seed(seed: u64, is_verbose: bool, counts: &mut Counts) -> Outcome {
    let mut bench = Bench::new(seed, Equipment::of(seed), is_verbose);
    std::mem::swap(&mut bench.lineages_mut().counts, counts);
    let outcome = run(&mut bench, |bench| {
        if seed.is_multiple_of(3) {
            bench.shelve_another_machine();
        }
        bench.work_carelessly();
    });
    std::mem::swap(&mut bench.lineages_mut().counts, counts);
    if outcome != Outcome::Restored {
        eprintln!("seed {seed}: {outcome:?}");
    }
    outcome
}

#[test]
fn a_careful_technician_restores_the_machine_after_a_careless_one() {
    let (seeds, mut counts) = (selected_seeds("REPAIRS", short_or_full(30, 2700)), Counts::default());
    let is_verbose = seeds.end - seeds.start == 1;
    let failed = Vec::from_iter(seeds.filter(|seed| run_seed(*seed, is_verbose, &mut counts) == Outcome::Failed));
    println!("{counts:?}");
    assert_eq!(failed, [0; 0], "these seeds have failed");
}
