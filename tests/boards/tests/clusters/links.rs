//! Partitions, lost frames and foreign ones.

use crate::*;

fn faults() -> Faults {
    let delay = Duration::from_millis(4);
    Faults { lost: 50, duplicated: 50, corrupted: 30, reordered: 100, delay, ..Faults::default() }
}

/// Scenario 20.
#[test]
#[ignore = "needs QEMU"]
fn only_the_majority_of_a_partition_acknowledges_writes() -> Result<()> {
    let (mut cluster, voters) = largest_cluster(32)?;
    for _ in 0..rounds(1, 3) {
        cluster.run_until_acknowledged(20)?;
        let leader = cluster.leader()?;
        let nodes: Vec<_> = (0..voters).map(|number| (leader + number) % voters).collect();
        let (minority, majority) = nodes.split_at(voters / 2);
        cluster.switch.isolate(minority);
        let leads = |cluster: &Cluster, node| cluster.status(node).is_some_and(Status::is_leader);
        cluster.run_until("the majority has a leader", |cluster| majority.iter().any(|&node| leads(cluster, node)))?;
        cluster.run_until_all(minority.to_vec(), "the minority has no leader", |status| !status.is_leader())?;
        cluster.run_until_acknowledged(50)?;
        cluster.switch.heal();
        cluster.check_agreement()?;
    }
    Ok(())
}

/// Scenario 21. Its heartbeats prevent an election until it notices that it receives no responses.
#[test]
#[ignore = "needs QEMU"]
fn a_leader_that_receives_nothing_steps_down() -> Result<()> {
    let mut cluster = cluster(33)?;
    cluster.run_until_acknowledged(20)?;
    let leader = cluster.leader()?;
    (1..3).for_each(|number| cluster.switch.cut((leader + number) % 3, leader));
    cluster.leader_after(leader)?;
    cluster.run_until_acknowledged(20)?;
    cluster.switch.heal();
    cluster.check_agreement()
}

#[test]
#[ignore = "needs QEMU"]
fn faulty_links_lose_no_command() -> Result<()> {
    let mut cluster = cluster(34)?;
    cluster.switch.set_faults(faults());
    cluster.run_until_acknowledged(150 * rounds(1, 1) as u64)?;
    cluster.check_agreement()?;
    ensure!(cluster.switch.rarest_fault() > 10, "there were hardly any faults");
    Ok(())
}

/// The network stack resolves addresses with frames that can be lost. A restarted board knows no
/// addresses, and commits continue while that of a dead board is not resolved. Scenario 40.
#[test]
#[ignore = "needs QEMU"]
fn boards_recover_from_power_cuts_over_lossy_udp() -> Result<()> {
    let mut cluster = Cluster::start(Firmware::MPS2_EXTRAS, 3, 72)?;
    cluster.switch.set_faults(faults());
    cluster.run_until_acknowledged(20)?;
    let leader = cluster.leader()?;
    for node in [leader, (leader + 1) % 3] {
        cluster.power_off(node);
        cluster.run_until_acknowledged(20)?;
        cluster.power_on(node)?;
        cluster.run_until_ready()?;
        cluster.run_until_acknowledged(20)?;
    }
    cluster.check_agreement()?;
    ensure!(cluster.switch.rarest_fault() > 5, "there were hardly any faults");
    Ok(())
}

/// Another station sends Ethernet packets that are longer than those of the boards.
#[test]
#[ignore = "needs QEMU"]
fn overlong_packets_do_not_block_the_receiver() -> Result<()> {
    let mut cluster = cluster(35)?;
    cluster.run_until_acknowledged(1)?;
    // Two of three need each other, so one that receives nothing would stop both.
    cluster.power_off(2);
    for to in [0, 1].repeat(20) {
        let header = [0x02, 0x51, 0x55, 0, 3, to, 0x02, 0, 0, 0, 0, 9, 0x88, 0xB5];
        cluster.switch.send(9, &[&header[..], &[0x55; 1500]].concat());
        cluster.run_for(Duration::from_millis(10))?;
    }
    cluster.check_agreement()
}
