//! Boards that are retired, and others that take their places.

use anyhow::Result;
use quoring_boards::cluster::Cluster;
use quoring_boards::firmware::Firmware;

use crate::rounds;

// One of four boards is always the spare one. It comes back with blank flash.
// covers: M1
#[test]
fn a_fourth_board_takes_the_place_of_another_one_under_load() -> Result<()> {
    let Some(image) = Firmware::MPS2_EXTRAS.for_test()? else { return Ok(()) };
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
