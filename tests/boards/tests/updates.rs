//! Updates of the firmware, board by board, while clients write.

use crate::*;

/// Writes before, between and after the updates.
const WRITES: u64 = 20;

// The released image knows neither versions nor the new form of commands. If one of its nodes got
// such a command, its checksum would differ from then on.
#[test]
#[ignore = "needs QEMU"]
fn a_cluster_is_updated_board_by_board_and_then_uses_new_commands() -> Result<()> {
    let new = Firmware::MPS2.with("open,versions").for_test()?;
    let mut cluster = Cluster::with_image(&source("tests/boards/images/mps2-0.1.6.elf"), 3, 0, 8)?;
    cluster.run_until_acknowledged(WRITES)?;
    for node in 0..3 {
        // Sometimes the leader, which is cut off in the middle of its work.
        cluster.power_off(node);
        cluster.run_until_acknowledged(WRITES)?;
        cluster.update(node, &new)?;
        cluster.run_until_ready()?;
        cluster.run_until_acknowledged(WRITES)?;
        cluster.run_for(Duration::from_millis(300))?;
        let versions = [0, 1, 2].map(|node| cluster.status(node).map_or(0, |status| status.commands));
        ensure!(node == 2 || versions == [0; 3], "an old board is left, but the versions are {versions:?}");
        cluster.check_agreement()?;
    }
    cluster.run_until_all(0..3, "all boards use the new commands", |status| status.commands == 1)?;
    cluster.run_until_acknowledged(WRITES)?;
    cluster.check_agreement()
}

#[test]
#[ignore = "needs QEMU"]
fn a_board_with_old_firmware_stops_and_says_why() -> Result<()> {
    let new = Firmware::MPS2.with("open,versions").for_test()?;
    let without_versions = Firmware::MPS2.with("open").build()?;
    let mut cluster = Cluster::with_image(&new, 3, 0, 9)?;
    // Few writes follow: after the first snapshot, the old firmware would stop at that instead.
    cluster.run_until_all(0..3, "all boards use the new commands", |status| status.commands == 1)?;
    cluster.run_until_acknowledged(WRITES)?;
    let old = (cluster.leader()? + 1) % 3;
    cluster.update(old, &without_versions)?;
    let stopped = cluster.run_until("the board stops", |_| false).expect_err("it has old firmware");
    ensure!(format!("{}", stopped.root_cause()).contains("firmware"), "{stopped:#}");
    // With the right firmware it goes on, and has lost nothing.
    cluster.update(old, &new)?;
    cluster.run_until_ready()?;
    cluster.run_until_acknowledged(WRITES)?;
    cluster.check_agreement()
}
