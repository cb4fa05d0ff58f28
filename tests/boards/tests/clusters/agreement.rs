//! A cluster without faults.

use anyhow::Result;

use crate::cluster;

/// There are more entries than fit into the log, so each node takes snapshots and removes entries.
/// After a restart the nodes begin from their snapshots.
/// covers: C12, F1, S3, S5
#[test]
fn three_boards_commit_and_read_all_registers() -> Result<()> {
    let Some(mut cluster) = cluster(3)? else { return Ok(()) };
    cluster.run_until_all(0..3, "all logs begin after a snapshot", |status| status.start > 0)?;
    cluster.check_agreement()?;
    (0..3).for_each(|node| cluster.power_off(node));
    (0..3).try_for_each(|node| cluster.power_on(node))?;
    cluster.check_agreement()
}
