//! The memory stays constant over two hundred thousand commands. `cargo run --release -p
//! quoring-constant` runs ten million, and checks the whole process as well.

use quoring_constant::{check_heap, check_resident, run};

const COMMANDS: u64 = 200_000;

/// The run has elections, cut links, stalled flash, followers that catch up from the store and by a
/// snapshot, full ring buffers and stalled applications. Clients propose, use sessions and streams,
/// and read on all three nodes.
#[test]
fn nothing_is_allocated_after_the_start() {
    let samples = run(COMMANDS, false).unwrap();
    check_heap(&samples).unwrap();
    assert!(samples.last().unwrap().applied >= COMMANDS);
}

#[test]
fn copies_of_commands_on_the_heap_are_detected() {
    let samples = run(COMMANDS / 2, true).unwrap();
    assert!(samples.last().unwrap().allocations > COMMANDS, "{samples:?}");
    assert!(check_heap(&samples).is_err() && check_resident(&samples).is_err(), "{samples:?}");
}
