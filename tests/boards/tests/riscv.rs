//! Three nodes on one RISC-V chip.

use crate::*;

const QEMU: &str = "qemu-system-riscv32";

// The image checks its results and ends.
#[test]
#[ignore = "needs QEMU"]
fn three_nodes_on_one_chip_agree_and_transfer_leadership() -> Result<()> {
    setup::require(&[QEMU])?;
    let image = Firmware::new("quoring-riscv", "riscv32imac-unknown-none-elf").build()?;
    let printed = Qemu::start(QEMU, &image, &["-M virt", "-bios none", "-semihosting"], &[])?.wait_for_output()?;
    ensure!(printed.starts_with("3 nodes agree on 120 commands"), "{printed}");
    Ok(())
}
