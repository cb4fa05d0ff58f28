//! The C library on a Cortex-M3: the macros for memory, and what a program links.

use crate::*;

#[test]
#[ignore = "needs QEMU, CMake and arm-none-eabi-gcc"]
fn the_macros_of_the_header_bound_the_memory_of_a_node() -> Result<()> {
    let image = c::for_test("sizes")?;
    println!("the least values: {:#?}", c::measure(&image, &[])?);
    Ok(())
}

#[test]
#[ignore = "needs QEMU, CMake and arm-none-eabi-gcc"]
fn a_program_links_only_what_it_calls() -> Result<()> {
    let names = |image: &str| -> Result<String> {
        Ok(String::from_utf8_lossy(&std::fs::read(c::for_test(image)?)?).into_owned())
    };
    let least = names("least")?;
    let with_key_and_names = names("KEY-NAMES")?;
    for part in ["siphash", "the flash is worn out", "stepped down"] {
        assert!(with_key_and_names.contains(part), "`KEY-NAMES` lacks `{part}`");
        assert!(!least.contains(part), "`least` has `{part}`");
    }
    for part in ["advance_members", "advance_transfer", "advance_read", "stale_response", "check power, link"] {
        assert!(!least.contains(part), "`least` has `{part}`");
    }
    Ok(())
}
