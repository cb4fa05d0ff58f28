//! The search for a seed with which a random test shows something rare, such as a planted fault.

use std::fmt::Debug;
use std::sync::OnceLock;
use std::sync::atomic::{AtomicU64, Ordering};
use std::thread;

/// Returns whether any seed up to `last` shows `what`.
///
/// The `known` seed is tried first, which only saves time: any change of the code can change what
/// it shows. Then all processors search. If that makes a test slow, run it with `--nocapture`, and
/// enter the seeds that it prints as the known ones.
pub fn any_seed(what: impl Debug, known: u64, last: u64, shows: impl Fn(u64) -> bool + Sync) -> bool {
    if shows(known) {
        return true;
    }
    let next = AtomicU64::new(0);
    let found = OnceLock::new();
    let search = || {
        let seeds = std::iter::repeat_with(|| next.fetch_add(1, Ordering::Relaxed));
        if let Some(seed) = seeds.take_while(|&seed| seed <= last && found.get().is_none()).find(|&seed| shows(seed)) {
            found.get_or_init(|| seed);
        }
    };
    thread::scope(|scope| {
        for _ in 0..thread::available_parallelism().map_or(1, usize::from) {
            scope.spawn(search);
        }
    });
    found.get().inspect(|seed| println!("{what:?}: seed {seed}")).is_some()
}
