//! The search for a seed with which a random test shows something rare, such as an injected bug.

use std::collections::BTreeMap;
use std::io::{self, Write};
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Mutex, OnceLock};
use std::{env, fs, thread};

/// The seeds that earlier searches have found: a name, a colon and a seed on each line.
const KNOWN_SEEDS: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/known-seeds.txt");

/// Keeps the tests of one program from reading the file while another one writes it.
static FILE: Mutex<()> = Mutex::new(());

/// Returns whether any seed up to `last` shows what `name` stands for.
///
/// The known seed is tried first, which only saves time: any change of the code can make it stale.
/// Then all processors search. With the variable `REWRITE`, the result becomes the known seed.
pub fn any_seed(name: &str, last: u64, shows: impl Fn(u64) -> bool + Sync) -> bool {
    let known = FILE.lock().map(|_lock| known_seeds().remove(name)).unwrap();
    if known.is_some_and(&shows) {
        return true;
    }
    let Some(seed) = search(last, shows) else { return false };
    if env::var_os("REWRITE").is_some() {
        save(name, seed);
    } else {
        // Unlike `eprintln`, this also shows if the test passes.
        _ = writeln!(io::stderr(), "\nstale seed: {name}; run this test with REWRITE=1 to make it fast again");
    }
    true
}

fn search(last: u64, shows: impl Fn(u64) -> bool + Sync) -> Option<u64> {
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
    found.into_inner()
}

fn known_seeds() -> BTreeMap<String, u64> {
    let parse = |line: &str| line.rsplit_once(": ").and_then(|(name, seed)| Some((name.into(), seed.parse().ok()?)));
    fs::read_to_string(KNOWN_SEEDS).expect(KNOWN_SEEDS).lines().filter_map(parse).collect()
}

fn save(name: &str, seed: u64) {
    let _lock = FILE.lock().unwrap();
    let mut seeds = known_seeds();
    seeds.insert(name.into(), seed);
    let lines: String = seeds.iter().map(|(name, seed)| format!("{name}: {seed}\n")).collect();
    fs::write(KNOWN_SEEDS, lines).expect(KNOWN_SEEDS);
}
