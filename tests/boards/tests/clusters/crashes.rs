//! Power cuts, and paused boards, whose clocks stop as well.

use crate::*;

/// There are more entries than fit into the log, so each node takes snapshots and removes entries.
/// After a restart the nodes begin from their snapshots.
#[test]
#[ignore = "needs QEMU"]
fn three_boards_commit_and_read_all_registers() -> Result<()> {
    let mut cluster = cluster(3)?;
    cluster.run_until_all(0..3, "all logs begin after a snapshot", |status| status.start > 0)?;
    cluster.check_agreement()?;
    (0..3).for_each(|node| cluster.power_off(node));
    (0..3).try_for_each(|node| cluster.power_on(node))?;
    cluster.check_agreement()
}

#[test]
#[ignore = "needs QEMU"]
fn repeated_power_cuts_under_load_lose_no_acknowledged_write() -> Result<()> {
    let mut cluster = cluster(11)?;
    for round in 0..rounds(4, 12) {
        let first = cluster.rng.usize(..3);
        // Sometimes power off two of three boards.
        let down = if round % 4 == 1 { vec![first, (first + 1) % 3] } else { vec![first] };
        down.iter().try_for_each(|&node| cluster.run_for_up_to(150).map(|()| cluster.power_off(node)))?;
        down.iter().try_for_each(|&node| cluster.run_for_up_to(150).and_then(|()| cluster.power_on(node)))?;
        cluster.run_until_ready()?;
        cluster.run_until_acknowledged(5)?;
    }
    cluster.check_agreement()
}

#[test]
#[ignore = "needs QEMU"]
fn a_minority_catches_up_by_snapshot() -> Result<()> {
    let (mut cluster, voters) = largest_cluster(13)?;
    cluster.run_until_acknowledged(20)?;
    let leader = cluster.leader()?;
    let (down, up): (Vec<_>, Vec<_>) = (0..voters).partition(|node| (node + voters - leader) % voters < voters / 2);
    down.iter().for_each(|&node| cluster.power_off(node));
    cluster.leader_after(leader)?;
    let newest = cluster.history.newest();
    cluster.run_until_all(up, "the other nodes remove old entries", |status| status.start > newest + 1)?;
    down.iter().try_for_each(|&node| cluster.power_on(node))?;
    cluster.check_agreement()?;
    cluster.run_until_all(down, "the logs of the minority begin after a snapshot", |status| status.start > newest)
}

/// The clients learn that their writes may or may not be committed.
#[test]
#[ignore = "needs QEMU"]
fn a_node_without_a_quorum_acknowledges_nothing() -> Result<()> {
    let mut cluster = cluster(14)?;
    cluster.run_until_acknowledged(20)?;
    let leader = cluster.leader()?;
    let down = [(leader + 1) % 3, (leader + 2) % 3];
    down.into_iter().for_each(|node| cluster.power_off(node));
    // Some writes were still on their way when the second board lost power.
    cluster.run_until_all([leader], "the leader steps down", |status| !status.is_leader())?;
    let acknowledged = cluster.history.acknowledged();
    cluster.run_for(Duration::from_secs(1))?;
    ensure!(cluster.history.acknowledged() == acknowledged, "it acknowledged writes without a quorum");
    down.into_iter().try_for_each(|node| cluster.power_on(node))?;
    cluster.check_agreement()
}

/// After the pause, the board continues with an old request of a client and with frames of an older
/// term.
#[test]
#[ignore = "needs QEMU"]
fn a_paused_leader_is_replaced_and_does_not_delay_commits() -> Result<()> {
    let mut cluster = cluster(21)?;
    for _ in 0..rounds(1, 3) {
        cluster.run_until_acknowledged(20)?;
        let leader = cluster.leader()?;
        cluster.pause(leader)?;
        cluster.leader_after(leader)?;
        // Write more than fits into the ring of the new leader.
        cluster.run_until_acknowledged(100)?;
        cluster.resume(leader)?;
        cluster.check_agreement()?;
    }
    Ok(())
}
