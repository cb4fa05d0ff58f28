//! Boards that are replaced by new ones with blank flash, or by a spare.

use crate::*;

/// The time in which a replaced board recovers.
const LIMIT: Duration = Duration::from_secs(10);

// After three rounds no board has its original flash.
#[test]
#[ignore = "needs QEMU"]
fn a_replaced_board_recovers_within_10_s() -> Result<()> {
    let mut cluster = cluster(61)?;
    for round in 0..rounds(3, 12) {
        let (replaced, leader) = (round % 3, cluster.leader()?);
        // Only the replaced board and one other have the last entries.
        let lagging = if leader == replaced { (replaced + 1) % 3 } else { 3 - replaced - leader };
        cluster.switch.isolate(&[lagging]);
        cluster.run_until_acknowledged(10)?;
        let start = Instant::now();
        cluster.replace(replaced)?;
        cluster.switch.heal();
        cluster.run_until_all(0..3, "the new board recovers", |status| !status.is_recovering)?;
        let newest = cluster.history.newest();
        cluster.run_until_all(0..3, "all boards have all entries", |status| status.applied >= newest)?;
        ensure!(start.elapsed() < LIMIT, "round {round}: the recovery took {:?}", start.elapsed());
    }
    cluster.check_agreement()
}

// If the new board voted, it and the third one could elect a leader without the last entries.
#[test]
#[ignore = "needs QEMU"]
fn a_new_board_does_not_recover_without_the_last_entries() -> Result<()> {
    let mut cluster = cluster(62)?;
    for _ in 0..rounds(1, 2) {
        cluster.run_until_acknowledged(10)?;
        let lagging = (cluster.leader()? + 1) % 3;
        cluster.switch.isolate(&[lagging]);
        cluster.run_until_acknowledged(20)?;
        let leader = cluster.leader()?;
        let replaced = 3 - lagging - leader;

        cluster.switch.isolate(&[leader]);
        cluster.replace(replaced)?;
        cluster.run_until_ready()?;
        cluster.power_off(leader);
        let (acknowledged, newest) = (cluster.history.acknowledged(), cluster.history.newest());
        // Wait for some election timeouts.
        cluster.run_for(Duration::from_secs(2))?;
        cluster.run_until_all([replaced, lagging], "both nodes report their status", |_| true)?;
        let is = |node, what: fn(&Status, u64) -> bool| cluster.status(node).is_some_and(|status| what(status, newest));
        ensure!(is(replaced, |status, _| status.is_recovering), "the new board recovered without the leader");
        ensure!(is(lagging, |status, newest| status.last < newest), "the third board must lack some entries");
        ensure!(cluster.history.acknowledged() == acknowledged, "boards without the last entries acknowledged writes");

        cluster.switch.heal();
        cluster.power_on(leader)?;
        cluster.check_agreement()?;
    }
    Ok(())
}

// Any of the three may lose power: the leader, the recovering board, or the last one with an entry.
#[test]
#[ignore = "needs QEMU"]
fn a_power_cut_during_recovery_loses_no_acknowledged_write() -> Result<()> {
    let mut cluster = cluster(63)?;
    for _ in 0..rounds(2, 4) {
        cluster.run_until_acknowledged(10)?;
        let (replaced, off) = (cluster.rng.usize(..3), cluster.rng.usize(..3));
        cluster.replace(replaced)?;
        cluster.run_for_up_to(600)?;
        cluster.power_off(off);
        cluster.run_for(Duration::from_millis(500))?;
        cluster.power_on(off)?;
        cluster.check_agreement()?;
    }
    Ok(())
}

// One of four boards is always the spare one. It comes back with blank flash.
#[test]
#[ignore = "needs QEMU"]
fn a_fourth_board_takes_the_place_of_another_one_under_load() -> Result<()> {
    let image = Firmware::MPS2_EXTRAS.for_test()?;
    let mut cluster = Cluster::with_image(&image, 3, 1, 71)?;
    let mut spare = 3;
    for round in 0..rounds(2, 4) {
        // Every other time it is the leader.
        let leader = cluster.leader()?;
        let retired =
            if round % 2 == 0 { leader } else { (0..4).find(|node| ![leader, spare].contains(node)).unwrap() };
        cluster.run_until_acknowledged(10)?;
        cluster.set_voters((0..4).filter(|&node| node != retired))?;
        cluster.power_off(retired);
        cluster.run_until_acknowledged(10)?;
        cluster.check_agreement()?;
        cluster.replace(retired)?;
        spare = retired;
    }
    Ok(())
}
