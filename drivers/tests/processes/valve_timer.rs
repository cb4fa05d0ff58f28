//! Three processes of the example `valve`. Two are killed while the valve is open.

use crate::*;

/// Opens the valve, kills two nodes, and returns for how long the valve of the third one was open.
/// Returns `None` if the machine was too slow to kill them while it was open.
fn open_and_kill(attempt: u64) -> Option<Duration> {
    let (ports, folder) = (free_ports().map(|port| port.to_string()), folder("valve"));
    let start = |id| Process::start(example("valve", &[id, &ports[0], &ports[1], &ports[2]]).current_dir(&folder));
    let [mut last, others @ ..] = ["0", "1", "2"].map(start);
    let ((sender, lines), output) = (channel(), lines_of(last.0.stdout.take()));
    thread::spawn(move || output.iter().try_for_each(|line| sender.send((Instant::now(), line))));

    // How early the timer ends depends on the moment within a heartbeat interval.
    sleep(2070 + 37 * attempt);
    // The valve refuses until the time runs. Commands for a dead node do not open it again.
    let (opened, line) = await_some("an open valve", || {
        others[0].tell("open\n");
        lines.recv_timeout(Duration::from_secs(2)).ok()
    });
    drop(others);
    let killed = Instant::now();
    let millis: u64 = line.trim_start_matches("the valve opens for ").trim_end_matches(" ms").parse().unwrap();
    assert!(millis <= 2000, "{line}");
    let (closed, line) = lines.recv_timeout(TIMEOUT).expect("the valve closes without a majority");
    (killed < closed && line == "the valve closes: its local timer has ended").then(|| closed - opened)
}

/// In each attempt, the timer is set to at most two seconds, and the valve closes. A busy machine
/// may wake a thread late, so only one attempt must be in time by the clock of the test, too.
#[test]
fn the_last_process_closes_its_valve_within_two_seconds() {
    let mut spans = (0..20).filter_map(open_and_kill).inspect(|span| println!("open for {span:?}"));
    assert!(spans.any(|span| span <= Duration::from_secs(2)));
}
