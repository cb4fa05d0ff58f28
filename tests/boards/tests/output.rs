//! Boards that drive one output: at most one of them does at any instant.

use crate::*;

/// The longest time in which no board drives the output: ten election timeouts. It takes two at
/// most, but the machine may be busy.
const LIMIT: Duration = Duration::from_secs(4);

/// A way to lose the board that drives the output. The clock of the board goes on.
#[derive(Clone, Copy, Debug)]
enum Fault {
    /// It is told to transfer the leadership.
    Transfer,
    Unplugged,
    /// Its program stands still, with interrupts disabled.
    Hang,
    PowerCut,
}

/// Waits until another board than `former` drives the output, and returns the start of its pulse.
fn next_pulse(cluster: &mut Cluster, former: Option<usize>) -> Result<Pulse> {
    let start = now();
    loop {
        cluster.run_for(Duration::from_millis(20))?;
        let pulses = cluster.outputs()?;
        let is_next = |pulse: &&Pulse| Some(pulse.node) != former && pulse.end > start;
        if let Some(pulse) = pulses.iter().find(is_next) {
            return Ok(*pulse);
        }
        ensure!(now() < start + 10 * LIMIT, "no board drives the output: {pulses:?}");
    }
}

#[test]
#[ignore = "needs QEMU"]
fn at_most_one_board_drives_the_output() -> Result<()> {
    let mut cluster = Cluster::start(Firmware::MPS2_EXTRAS, 3, 41)?;
    for _ in 0..crate::rounds(1, 2) {
        for fault in [Fault::Transfer, Fault::Unplugged, Fault::Hang, Fault::PowerCut] {
            let active = next_pulse(&mut cluster, None)?.node;
            match fault {
                Fault::Transfer => {
                    while cluster.leader()? == active {
                        cluster.command(active, "transfer")?;
                    }
                }
                Fault::Unplugged => cluster.connect(active, Cable::Unplugged)?,
                Fault::Hang => cluster.command(active, "hang 1500")?,
                Fault::PowerCut => cluster.power_off(active),
            }
            let next = next_pulse(&mut cluster, Some(active))?;
            let pulses = cluster.outputs()?;
            let last = pulses.iter().rfind(|pulse| pulse.node == active && pulse.start < next.start);
            let gap = next.start.saturating_sub(last.context("the active node did not drive the output")?.end);
            println!("{fault:?}: no output for {gap:?}");
            ensure!(gap < LIMIT, "{fault:?}: no output for {gap:?}");
            match fault {
                Fault::Unplugged => cluster.connect(active, Cable::Plugged)?,
                Fault::PowerCut => cluster.power_on(active)?,
                Fault::Transfer | Fault::Hang => {}
            }
            cluster.run_until_all(0..3, "all boards answer", |_| true)?;
            cluster.run_until_acknowledged(10)?;
            let overlap = overlap(&cluster.outputs()?);
            ensure!(overlap.is_none(), "{fault:?}: two boards drive the output: {overlap:?}");
        }
    }
    cluster.check_agreement()
}

/// A lease relies on a clock that goes on. QEMU stops the clock of a paused board, which then
/// drives its output beside another board. This also shows that the test above can fail.
#[test]
#[ignore = "needs QEMU"]
fn a_board_whose_clock_stood_still_is_found() -> Result<()> {
    let mut cluster = Cluster::start(Firmware::MPS2_EXTRAS, 3, 42)?;
    let active = next_pulse(&mut cluster, None)?.node;
    // Such a board also serves stale reads, which the clients would find first.
    cluster.stop_load();
    cluster.connect(active, Cable::Unplugged)?;
    cluster.pause(active)?;
    next_pulse(&mut cluster, Some(active))?;
    ensure!(overlap(&cluster.outputs()?).is_none(), "the outputs overlap before the board continues");
    cluster.resume(active)?;
    cluster.run_for(Duration::from_millis(200))?;
    ensure!(overlap(&cluster.outputs()?).is_some(), "two boards drive the output, and the test does not see it");
    Ok(())
}
