//! Boards record their inputs in RAM, and the host repeats them.

use quoring_sim::{Happening, NodeRole, repeat};

use crate::*;

/// The core behaves the same on a Cortex-M3 and on this computer.
#[test]
#[ignore = "needs QEMU"]
fn the_host_repeats_what_three_boards_have_recorded() -> Result<()> {
    let mut cluster = Cluster::start(Firmware::MPS2_EXTRAS, 3, 51)?;
    cluster.run_until_acknowledged(50)?;
    let former = cluster.leader()?;
    cluster.connect(former, Cable::Unplugged)?;
    cluster.leader_after(former)?;
    cluster.run_until_acknowledged(50)?;
    cluster.connect(former, Cable::Plugged)?;
    cluster.run_until_acknowledged(50)?;

    // To look at the run: `quoring replay --recording FILES --timeline run.html`.
    let folder = PathBuf::from(env!("CARGO_TARGET_TMPDIR"));
    let files = [0, 1, 2].map(|node| folder.join(format!("board-{node}.ram")));
    for (node, file) in files.iter().enumerate() {
        fs::write(file, cluster.ram(node)?)?;
    }
    let repetition = repeat(&files)?;
    println!("{} inputs, {} events", repetition.inputs, repetition.events.len());
    ensure!(repetition.differences.is_empty() && repetition.inputs > 1000, "{:?}", repetition.differences);
    let leads = |node| {
        repetition.events.iter().any(|event| match &event.what {
            Happening::State { node: of, state } => *of == node && state.role == NodeRole::Leader,
            _ => false,
        })
    };
    ensure!(leads(former) && (0..3).any(|node| node != former && leads(node)), "both leaders are in the recordings");
    Ok(())
}
