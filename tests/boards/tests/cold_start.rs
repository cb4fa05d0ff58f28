//! All boards lose power, and one of them stays off, so nothing answers for its address.

use crate::*;

/// Scenario 40.
#[test]
#[ignore = "needs QEMU"]
fn any_two_boards_elect_a_leader_over_ethernet() -> Result<()> {
    start_without_each(Firmware::MPS2)
}

#[test]
#[ignore = "needs QEMU"]
fn any_two_boards_elect_a_leader_over_udp() -> Result<()> {
    start_without_each(Firmware::MPS2_EXTRAS)
}

fn start_without_each(firmware: Firmware) -> Result<()> {
    let mut cluster = Cluster::start(firmware, 3, 81)?;
    for dead in (0..3).cycle().take(rounds(3, 6)) {
        // Before the first entry is committed, a new cluster needs all its nodes.
        cluster.run_until_acknowledged(10)?;
        cluster.run_for_up_to(50)?;
        (0..3).for_each(|node| cluster.power_off(node));
        let start = Instant::now();
        (0..3).filter(|&node| node != dead).try_for_each(|node| cluster.power_on(node))?;
        cluster.leader()?;
        ensure!(start.elapsed() < Duration::from_secs(10), "without board {dead} it took {:?}", start.elapsed());
        cluster.run_until_acknowledged(5)?;
        cluster.power_on(dead)?;
        cluster.check_agreement()?;
    }
    Ok(())
}
