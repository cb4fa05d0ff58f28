//! Two micro:bits with logs and a third one that is their witness.

use crate::*;

/// How long a board is lost: longer than the longest election timeout.
const OUTAGE: Duration = Duration::from_millis(1500);

/// The limit for each write, from its first attempt to its acknowledgment.
const LIMIT: Duration = Duration::from_secs(5);

// Leader, follower and witness are lost in turn, in a long run each in three ways. Once, a new
// board takes the place of the witness.
#[test]
#[ignore = "needs QEMU"]
fn two_boards_and_a_witness_survive_the_loss_of_any_one() -> Result<()> {
    let mut cluster = MicrobitCluster::with_witness(6)?;
    let rounds = crate::rounds(3, 9);
    let mut keys = (0..REGISTERS).cycle();
    let mut longest = Duration::ZERO;
    for round in 0..rounds {
        let leader = cluster.leader()?;
        let lost = [leader, 1 - leader, WITNESS][round % 3];
        let loss = [Loss::Off, Loss::Disconnected, Loss::Stopped][(round + round / 3) % 3];
        let mut write_for = |cluster: &mut MicrobitCluster, time: Duration| -> Result<()> {
            let start = Instant::now();
            while start.elapsed() < time {
                let start = Instant::now();
                cluster.put(keys.next())?;
                longest = longest.max(start.elapsed());
                ensure!(longest < LIMIT, "round {round}: a write took {longest:?}; {loss:?}: board {lost}");
            }
            Ok(())
        };
        cluster.lose(lost, loss)?;
        // Only the client reaches a disconnected node, which must acknowledge nothing.
        let is_alone = loss == Loss::Disconnected && lost != WITNESS;
        ensure!(!is_alone || !cluster.try_put(lost, 0)?, "round {round}: board {lost} wrote without a quorum");
        write_for(&mut cluster, OUTAGE)?;
        ensure!(!is_alone || !cluster.try_get(lost, 0)?, "round {round}: board {lost} read without a quorum");
        cluster.restore(lost)?;
        if round == rounds / 2 {
            cluster.replace_witness()?;
        }
        write_for(&mut cluster, Duration::from_millis(100))?;
        cluster.wait_for_redundancy()?;
    }
    cluster.read_back()
}

// The leader has committed alone with the vote of the witness. It loses power while the other node
// is behind. The witness remembers its vote after a reset, so the cluster waits for the leader.
#[test]
#[ignore = "needs QEMU"]
fn the_witness_elects_no_board_without_the_last_entries() -> Result<()> {
    let mut cluster = MicrobitCluster::with_witness(7)?;
    for loss in [Loss::Off, Loss::Stopped].into_iter().take(crate::rounds(1, 2)) {
        let leader = cluster.leader()?;
        cluster.lose(1 - leader, loss)?;
        cluster.put(0..10)?;
        cluster.lose(leader, Loss::Off)?;
        cluster.reset(&[WITNESS])?;
        cluster.restore(1 - leader)?;
        let start = Instant::now();
        while start.elapsed() < 2 * OUTAGE {
            ensure!(!cluster.try_put(1 - leader, 10)?, "{loss:?}: a board without the last entries leads");
        }
        cluster.restore(leader)?;
        cluster.put(0..10)?;
        cluster.wait_for_redundancy()?;
    }
    cluster.read_back()
}
