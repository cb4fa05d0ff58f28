//! Three processes of the example `valve`. Two are killed while the valve is open.

use std::io::{BufRead, BufReader, Write};
use std::net::UdpSocket;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};
use std::sync::mpsc::channel;
use std::time::{Duration, Instant};
use std::{env, fs, thread};

use quoring::NodeId;

use super::node;

/// The variable that makes a process a node: its id, and the three ports.
const NODE: &str = "QUORING_TEST_NODE";
const TEST: &str = "valve_timer::the_last_process_closes_its_valve_within_two_seconds";

/// The longest time that the test waits for a line.
const TIMEOUT: Duration = Duration::from_secs(60);

/// Three nodes. Dropping them kills them and removes their logs.
struct Processes {
    nodes: [Child; 3],
    folder: PathBuf,
}

impl Processes {
    fn start() -> Self {
        let sockets = [0; 3].map(|_| UdpSocket::bind("127.0.0.1:0").unwrap());
        let ports = sockets.map(|socket| socket.local_addr().unwrap().port().to_string()).join(" ");
        let folder = Path::new(env!("CARGO_TARGET_TMPDIR")).join(format!("valve-{}", std::process::id()));
        fs::create_dir_all(&folder).unwrap();
        let nodes = [0, 1, 2].map(|id| {
            let mut command = Command::new(env::current_exe().unwrap());
            command.args(["--exact", TEST, "--nocapture", "--quiet"]).env(NODE, format!("{id} {ports}"));
            command.current_dir(&folder).stdin(Stdio::piped()).stdout(Stdio::piped()).spawn().unwrap()
        });
        Self { nodes, folder }
    }
}

impl Drop for Processes {
    fn drop(&mut self) {
        self.nodes.iter_mut().for_each(kill);
        let _ = fs::remove_dir_all(&self.folder);
    }
}

fn kill(process: &mut Child) {
    let _ = process.kill();
    let _ = process.wait();
}

/// Opens the valve, kills two nodes, and returns for how long the valve of the third one was open.
/// Returns `None` if the machine was too slow to kill them while it was open.
fn open_and_kill(attempt: u64) -> Option<Duration> {
    let mut processes = Processes::start();
    let [last, others @ ..] = &mut processes.nodes;
    let (sender, lines) = channel();
    let output = BufReader::new(last.stdout.take().unwrap()).lines().map_while(Result::ok);
    let mut output = output.filter(|line| line.starts_with("the valve"));
    thread::spawn(move || output.try_for_each(|line| sender.send((Instant::now(), line))));

    // The valve refuses until the time runs. Commands for a dead node do not open it again.
    let start = Instant::now();
    // How early the timer ends depends on the moment within a heartbeat interval.
    thread::sleep(Duration::from_millis(2070 + 37 * attempt));
    let (opened, line) = loop {
        assert!(start.elapsed() < TIMEOUT, "the valve does not open");
        writeln!(others[0].stdin.as_ref().unwrap(), "open").unwrap();
        if let Ok(line) = lines.recv_timeout(Duration::from_secs(2)) {
            break line;
        }
    };
    others.iter_mut().for_each(kill);
    let killed = Instant::now();
    let millis: u64 = line.trim_start_matches("the valve opens for ").trim_end_matches(" ms").parse().unwrap();
    assert!(millis <= 2000, "{line}");
    let (closed, line) = lines.recv_timeout(TIMEOUT).expect("the valve closes without a majority");
    (killed < closed && line == "the valve closes: its local timer has ended").then(|| closed - opened)
}

/// In each attempt, the timer is set to at most two seconds, and the valve closes. A busy machine
/// may wake a thread late, so only one attempt must be in time by the clock of the test, too.
///
/// covers: K5
#[test]
fn the_last_process_closes_its_valve_within_two_seconds() {
    if let Ok(arguments) = env::var(NODE) {
        let numbers: Vec<u16> = arguments.split(' ').map(|number| number.parse().unwrap()).collect();
        let Err(error) = node::run(NodeId::new(numbers[0] as u8).unwrap(), numbers[1..].try_into().unwrap());
        panic!("{error}");
    }
    let mut spans = (0..20).filter_map(open_and_kill).inspect(|span| println!("open for {span:?}"));
    assert!(spans.any(|span| span <= Duration::from_secs(2)));
}
