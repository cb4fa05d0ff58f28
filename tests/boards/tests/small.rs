//! Polled nodes on classic CAN, each in a Cortex-M0 with 128 KiB of flash.

use anyhow::Result;
use quoring_boards::setup::number;
use quoring_boards::{Firmware, Image, SmallBoard, SmallCluster};

/// Returns a new cluster, its leader and a follower.
fn elect() -> Result<(SmallCluster, usize, usize)> {
    let mut cluster = SmallCluster::start(number("SEED", 1))?;
    let leader = cluster.lease_holder()?;
    Ok((cluster, leader, (leader + 1) % 3))
}

#[test]
#[ignore = "needs a build for a Cortex-M0"]
fn a_node_and_its_log_fit_into_128_kib() -> Result<()> {
    let program = Image::open(&Firmware::SMALL.build()?)?.sizes().flash();
    assert!(program + SmallBoard::STORE <= SmallBoard::FLASH, "the program takes {program} bytes");
    Ok(())
}

#[test]
#[ignore = "needs QEMU"]
fn leader_and_follower_get_the_responses_to_their_commands() -> Result<()> {
    let (mut cluster, leader, follower) = elect()?;
    cluster.submit(leader, 5)?;
    cluster.submit(follower, 5)?;
    cluster.agree()?;
    assert_eq!(cluster.lease_holder()?, leader);
    Ok(())
}

#[test]
#[ignore = "needs QEMU"]
fn after_a_reset_of_the_leader_another_board_gets_the_lease_and_nothing_is_lost() -> Result<()> {
    let (mut cluster, leader, _) = elect()?;
    cluster.submit(leader, 5)?;
    cluster.boards[leader].reset()?;
    // Otherwise it might win the election itself.
    cluster.unplugged = Some(leader);
    assert_ne!(cluster.lease_holder()?, leader);
    cluster.unplugged = None;
    cluster.submit(leader, 1)?;
    cluster.agree()
}

#[test]
#[ignore = "needs QEMU"]
fn the_state_survives_erased_pages_and_a_reset_of_all_boards() -> Result<()> {
    let (mut cluster, leader, follower) = elect()?;
    let before = cluster.boards[leader].store()?;
    cluster.submit(follower, SmallCluster::MORE_THAN_A_LOG)?;
    let after = cluster.boards[leader].store()?;
    // Only an erase sets a bit.
    assert!(before.iter().zip(after).any(|(old, new)| !old & new != 0), "no page was erased");

    cluster.boards.iter_mut().try_for_each(SmallBoard::reset)?;
    cluster.agree()?;
    for board in &cluster.boards {
        assert!(board.applied < SmallCluster::MORE_THAN_A_LOG, "a board has started without a snapshot");
    }
    Ok(())
}

#[test]
#[ignore = "needs QEMU"]
fn a_blank_board_catches_up_by_a_snapshot() -> Result<()> {
    let (mut cluster, leader, follower) = elect()?;
    cluster.submit(leader, SmallCluster::MORE_THAN_A_LOG)?;
    cluster.replace(follower)?;
    cluster.agree()?;
    assert!(cluster.boards[follower].applied < SmallCluster::MORE_THAN_A_LOG, "the board needed no snapshot");
    cluster.submit(follower, 1)
}
