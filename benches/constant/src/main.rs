//! Measures the memory of a cluster over ten million commands: `constant [COMMANDS]`. It fails if
//! anything is allocated after the start, or if the process grows.

use quoring_constant::{Sample, check_heap, check_resident, run};

fn main() -> anyhow::Result<()> {
    let samples = run(std::env::args().nth(1).map_or(Ok(10_000_000), |number| number.parse())?, false)?;
    println!("  commands  allocations  resident KiB");
    for Sample { applied, allocations, resident } in &samples {
        println!("{applied:10} {allocations:12} {resident:13}");
    }
    check_heap(&samples).and(check_resident(&samples))
}
