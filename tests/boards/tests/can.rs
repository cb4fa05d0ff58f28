//! The code of the transport for CAN on a Cortex-M3: its size, and that no input makes it panic.

use quoring_boards::figures::Mode;
use quoring_boards::transports;

use crate::*;

/// What remains is as in all drivers: a future that is polled after its end, and a lock that is
/// taken twice. Each of them is a mistake of the program, whatever the bus does.
#[test]
#[ignore = "needs arm-none-eabi-objdump"]
fn the_transport_has_no_allocator_and_no_panic_for_any_input() -> Result<()> {
    let (image, mut calls) = crate::panics::check(Firmware::CAN.with("can,sealed"))?;
    ensure!(image.functions_of(Part::Drivers) >= 20, "there is too little code of the transport");
    // The mutex calls `expect` on its own `try_with_lock`.
    let is_lock = |call: &Call| call.frames.get(1).is_some_and(|it| it.function.contains("ScopedRawMutex>::with_lock"));
    let remains = |target: &str| target.contains("async_fn_resumed") || target.contains("already_borrowed");
    calls.retain(|call| call.part == Part::Drivers && !remains(&call.target) && !is_lock(call));
    ensure!(calls.is_empty(), "{calls:#?}");
    Ok(())
}

/// Prints its table in `benches/reports/can-traffic.md`, and fails if it is out of date.
#[test]
#[ignore = "needs six builds for a Cortex-M3"]
fn the_sizes_are_those_of_the_guide() -> Result<()> {
    transports::publish(Mode::Check)
}
