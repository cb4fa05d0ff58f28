//! Tests that no code of `ring` and `core` can panic, and that the images have no allocator.

use crate::*;

/// Fails if code of `ring` or `core` can panic. Returns the image and the other calls that can,
/// mostly futures that are polled after their end.
pub(crate) fn check(firmware: Firmware) -> Result<(Image, Vec<Call>)> {
    setup::require(&[OBJDUMP])?;
    let image = Image::open(&firmware.unmerged().build()?)?;
    ensure!(image.allocator().is_empty(), "an allocator: {:?}", image.allocator());
    let is_forbidden = |call: &Call| matches!(call.part, Part::Ring | Part::Core | Part::Wire);
    let (forbidden, others): (Vec<_>, _) = image.panicking_calls()?.into_iter().partition(is_forbidden);
    ensure!(forbidden.is_empty(), "{forbidden:#?}");
    Ok((image, others))
}

fn check_node(firmware: Firmware) -> Result<()> {
    let (image, others) = check(firmware)?;
    // Check that the search finds something: functions of both parts, and the known panic of the
    // board, which checks its configuration.
    ensure!(image.functions_of(Part::Ring) >= 5 && image.functions_of(Part::Core) >= 50, "there is too little code");
    let expects = |call: &Call| call.frames.iter().any(|frame| frame.function.ends_with("::expect"));
    ensure!(others.iter().any(|call| call.part == Part::Application && expects(call)), "the known panic is missing");
    Ok(())
}

/// This image for a Cortex-M3 uses streams, sessions and everything else that the others do not.
#[test]
#[ignore = "needs arm-none-eabi-objdump"]
fn no_call_of_the_public_interface_can_panic_in_ring_or_core() -> Result<()> {
    check_node(Firmware::cortex_m3("quoring-handles"))?;
    if is_long() { check_node(Firmware::MPS2) } else { Ok(()) }
}

#[test]
#[ignore = "needs arm-none-eabi-objdump"]
fn ring_and_core_cannot_panic_on_a_cortex_m0() -> Result<()> {
    check_node(SHARED)?;
    if is_long() { check_node(Firmware::MICROBIT) } else { Ok(()) }
}

#[test]
#[ignore = "needs arm-none-eabi-objdump"]
fn core_cannot_panic_in_a_witness() -> Result<()> {
    let (image, others) = check(Firmware::WITNESS)?;
    ensure!(image.functions_of(Part::Core) > 0 && !others.is_empty(), "nothing was found");
    Ok(())
}
