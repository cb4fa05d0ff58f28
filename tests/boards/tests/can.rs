//! The code of the transport for CAN on a Cortex-M3: its size, and that no input makes it panic.

use quoring_results::{ALLOWED_GROWTH, has_grown};

use crate::*;

const CAN: Firmware = Firmware::cortex_m3("quoring-can");

/// What remains is as in all drivers: a future that is polled after its end, and a lock that is
/// taken twice. Each of them is a mistake of the program, whatever the bus does.
#[test]
#[ignore = "needs arm-none-eabi-objdump"]
fn the_transport_has_no_allocator_and_no_panic_for_any_input() -> Result<()> {
    let (image, mut calls) = crate::panics::check(CAN.with("can,sealed"))?;
    ensure!(image.functions_of(Part::Drivers) >= 20, "there is too little code of the transport");
    let remains = |target: &str| target.contains("async_fn_resumed") || target.contains("already_borrowed");
    calls.retain(|call| call.part == Part::Drivers && !remains(&call.target));
    ensure!(calls.is_empty(), "{calls:#?}");
    Ok(())
}

/// Prints the table of `drivers/guide/can.md`, and fails if a size has grown.
#[test]
#[ignore = "needs six builds for a Cortex-M3"]
fn the_sizes_are_those_of_the_guide() -> Result<()> {
    let measure = |features| {
        let sizes = Image::open(&CAN.with(features).build()?)?.sizes();
        anyhow::Ok((sizes.flash(), sizes.data + sizes.bss))
    };
    let rows = [
        ("`Fragments`", "fragment"),
        ("`Can`", "can"),
        ("`CanWithFragments`", "can,fragment"),
        ("`Sealed` on `Fragments`", "fragment,sealed"),
        ("`SealedCan`", "can,sealed"),
    ];
    let (page, without) = (include_str!("../../../drivers/guide/can.md"), measure("")?);
    let mut grown = Vec::new();
    for (name, features) in rows {
        let (flash, ram) = measure(features).map(|(flash, ram)| (flash - without.0, ram - without.1))?;
        println!("| {name} | {flash} | {ram} |");
        let row = page.lines().find_map(|line| line.strip_prefix(&format!("| {name} |"))).unwrap_or_default();
        let stated: Vec<u64> = row.split('|').filter_map(|cell| cell.trim().parse().ok()).collect();
        if stated.len() != 2 || has_grown(flash, stated[0]) || has_grown(ram, stated[1]) {
            grown.push(name);
        }
    }
    ensure!(grown.is_empty(), "more than {ALLOWED_GROWTH} % above the guide: {grown:?}");
    Ok(())
}
