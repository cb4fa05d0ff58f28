//! Three micro:bits, each with a complete node in 16 KiB of RAM, connected by serial lines.

use crate::*;

// There are more writes than the log has space for. At the end, only the flash survives.
// Scenario 40.
#[test]
#[ignore = "needs QEMU"]
fn three_boards_commit_and_read_all_registers() -> Result<()> {
    let mut cluster = MicrobitCluster::start(2)?;
    for round in 0..4 {
        cluster.put(keys(60))?;
        let leader = cluster.leader()?;
        cluster.reset(&[(leader + round) % 3])?;
        cluster.put(0..5)?;
    }
    cluster.read_back()?;
    for node in 0..3 {
        let unused = cluster.unused_memory(node)?;
        ensure!(unused > RAM_SIZE / 10, "node {node} leaves only {unused} bytes of its RAM unused");
    }
    let before = cluster.until("all answer", |statuses| Some(statuses.to_vec()))?;
    ensure!(before.iter().all(|it| it.start > 100 && it.snapshot > 200), "no entry was removed: {before:?}");
    cluster.reset(&[0, 1, 2])?;
    cluster.put([1])?;
    cluster.read_back()
}

// Scenario 8.
#[test]
#[ignore = "needs QEMU"]
fn faulty_lines_lose_no_command() -> Result<()> {
    let mut cluster = MicrobitCluster::start(3)?;
    cluster.switch.set_faults(Faults { lost: 50, corrupted: 40, truncated: 30, noisy: 40, ..Faults::default() });
    cluster.put(keys(60))?;
    let leader = cluster.leader()?;
    cluster.reset(&[(leader + 1) % 3])?;
    cluster.put(keys(20))?;
    ensure!(cluster.switch.rarest_fault() > 4, "there were hardly any faults");
    cluster.switch.heal();
    cluster.read_back()
}

// Scenario 20.
#[test]
#[ignore = "needs QEMU"]
fn a_disconnected_or_stopped_leader_is_replaced() -> Result<()> {
    let mut cluster = MicrobitCluster::start(4)?;
    cluster.put(0..10)?;
    let first = cluster.leader()?;
    cluster.switch.isolate(&[first]);
    let second = wait::until("another node leads", || Ok(Some(cluster.leader()?).filter(|leader| *leader != first)))?;
    cluster.put(keys(10))?;
    let other = 3 - first - second;
    let silences = [silence(&mut cluster, second, first)?, silence(&mut cluster, second, other)?];
    ensure!(silences[0] > 4 * silences[1], "microseconds since the last frames of {first} and {other}: {silences:?}");
    cluster.switch.heal();
    cluster.agree()?;
    cluster.lose(second, Loss::Stopped)?;
    let third = cluster.leader()?;
    ensure!(third != second, "the stopped board is still the leader");
    cluster.put(keys(10))?;
    cluster.read_back()
}

/// Returns the registers for this many writes.
fn keys(writes: usize) -> impl Iterator<Item = u8> {
    (0..REGISTERS).cycle().take(writes)
}

/// Returns how many microseconds ago `node` last received a frame from `peer`.
fn silence(cluster: &mut MicrobitCluster, node: usize, peer: usize) -> Result<u64> {
    let answer = cluster.line(node).ask("peers")?;
    let Answer::Peers(peers) = &answer else { bail!("{answer:?} as answer to peers") };
    let silence = peers.split(' ').find_map(|it| it.strip_prefix(&format!("{peer}:heard="))?.split(',').next());
    silence.and_then(|silence| silence.parse().ok()).with_context(|| format!("no frames from node {peer}: {peers}"))
}
