//! Three processes compare the state of their applications. One of them adds wrongly, once, and
//! then gets the state of the others.

use std::io::{self, BufRead, BufReader};
use std::net::UdpSocket;
use std::path::Path;
use std::process::{Command, Stdio};
use std::sync::mpsc::{Sender, channel};
use std::{env, fs, process, thread, time};

use embassy_sync::blocking_mutex::raw::CriticalSectionRawMutex;
use futures_lite::future::block_on;
use quoring::clock::system::SystemClock;
use quoring::store::file::{FileLog, FileSize};
use quoring::transport::udp::UdpTransport;
use quoring::{
    ByteState, ClusterId, Committed, Config, Halt, Node, NodeId, NodeSet, OnDifference, Platform, Resources, Response,
    Role, UpdateError,
};

struct Host;

impl Platform for Host {
    type Mutex = CriticalSectionRawMutex;
    type Store = FileLog<512>;
    type Transport = UdpTransport;
    type Clock = SystemClock;
}

/// The node with the fault, and the command after which it adds wrongly.
const ODD: u8 = 1;
const FAULT: u64 = 500;

/// The number of commands that the cluster applies.
const COMMANDS: u64 = 3000;

/// Each command adds this number.
const COMMAND: u8 = 7;

/// The variable that makes a process a node.
const NODE: &str = "QUORING_TEST_NODE";

/// The longest time that the test waits for a line.
const TIMEOUT: time::Duration = time::Duration::from_secs(60);

/// Adds the first byte of a command to the sum, and counts the commands. The sum stands before the
/// count.
fn add(state: &mut [u8; 16], command: &[u8]) -> Response {
    let [mut sum, mut count] = numbers(state);
    count += 1;
    sum += u64::from(command[0]);
    state[..8].copy_from_slice(&sum.to_le_bytes());
    state[8..].copy_from_slice(&count.to_le_bytes());
    Response::EMPTY
}

fn add_wrongly(state: &mut [u8; 16], command: &[u8]) -> Response {
    let response = add(state, command);
    if numbers(state)[1] == FAULT {
        state[0] ^= 1;
    }
    response
}

fn numbers(state: &[u8; 16]) -> [u64; 2] {
    [0, 8].map(|at| u64::from_le_bytes(state[at..at + 8].try_into().unwrap()))
}

/// Runs a node if this process is one, until it halts. The variable has its id, the ports, the
/// folder and whether it adds wrongly.
#[test]
fn node() {
    let Ok(arguments) = env::var(NODE) else { return };
    // The node ends with the test.
    thread::spawn(|| {
        let _ = io::stdin().lines().count();
        process::exit(0);
    });
    let words: Vec<_> = arguments.split(' ').collect();
    let ports = [1, 2, 3].map(|place| words[place].parse::<u16>().unwrap());
    let id = NodeId::new(words[0].parse().unwrap()).unwrap();
    let cluster = ClusterId(ports[0].into());
    let peers = [0, 1, 2].map(|node| (NodeId::new(node).unwrap(), ([127, 0, 0, 1], ports[usize::from(node)]).into()));
    let config = Config { snapshot_after: 500, ..Config::new(id, cluster, NodeSet::first(3)) };
    let store =
        FileLog::open(words[4], cluster, id, FileSize { page: 4096, log_pages: 32, snapshot_pages: 2 }).unwrap();
    let transport = UdpTransport::bind(([127, 0, 0, 1], ports[usize::from(id.get())]), &peers).unwrap();
    let memory = Box::leak(Box::new(Resources::<Host, 1024, 64, 2, 512, 16>::new()));
    let started = block_on(quoring::new(config, store, transport, SystemClock::new(), memory));
    let (node, committed, runner) = started.unwrap();
    thread::spawn(move || propose(node));
    thread::spawn(move || print_events(node));
    thread::spawn(move || async_io::block_on(runner.run()));
    let halt = block_on(apply(committed, if words[5] == "wrong" { add_wrongly } else { add }));
    println!("halts: {halt}");
}

/// Keeps the state up to date until the node halts. Prints it once at the end.
async fn apply(mut committed: Committed<'static, Host>, add: fn(&mut [u8; 16], &[u8]) -> Response) -> Halt {
    let mut state = ByteState::new([0; 16], add);
    committed.compare_states(250, OnDifference::Halt);
    let mut is_printed = false;
    loop {
        match committed.update(&mut state).await {
            Ok(()) => {}
            Err(UpdateError::Halted(halt)) => return halt,
            Err(error) => panic!("{error}"),
        }
        let [sum, count] = numbers(&state.bytes);
        if count >= COMMANDS && !is_printed {
            is_printed = true;
            println!("sum {}", if sum == count * u64::from(COMMAND) { "right" } else { "wrong" });
        }
    }
}

/// Proposes commands while this node leads, until enough are applied.
fn propose(node: Node<'static, Host>) {
    loop {
        let status = node.status();
        let is_needed = status.role == Role::Leader && status.applied.0 < COMMANDS + 100;
        if !is_needed || block_on(node.propose(&[COMMAND])).is_err() {
            thread::sleep(time::Duration::from_millis(10));
        }
    }
}

fn print_events(node: Node<'static, Host>) {
    loop {
        println!("{}", block_on(node.next_event()));
    }
}

/// Runs the process of a node, and starts it again with an empty folder when it halts. Sends its
/// lines.
fn supervise(id: u8, arguments: &str, folder: &Path, lines: &Sender<(u8, String)>) {
    for is_wrong in [id == ODD, false] {
        let folder = folder.join(id.to_string());
        let _ = fs::remove_dir_all(&folder);
        let add = if is_wrong { "wrong" } else { "right" };
        let mut command = Command::new(env::current_exe().unwrap());
        command.args(["--exact", "digests::node", "--nocapture"]).stdout(Stdio::piped());
        let mut process = command
            .stdin(Stdio::piped())
            .env(NODE, format!("{id} {arguments} {} {add}", folder.display()))
            .spawn()
            .unwrap();
        for line in BufReader::new(process.stdout.take().unwrap()).lines().map_while(Result::ok) {
            // Fails after the test has ended.
            let _ = lines.send((id, line));
        }
        process.wait().unwrap();
    }
}

/// covers: X7
#[test]
fn a_process_with_another_state_is_named_within_a_thousand_commands_and_heals() {
    let sockets = [0; 3].map(|_| UdpSocket::bind("127.0.0.1:0").unwrap());
    let ports = sockets.each_ref().map(|socket| socket.local_addr().unwrap().port().to_string()).join(" ");
    drop(sockets);
    let folder = Path::new(env!("CARGO_TARGET_TMPDIR")).join(format!("digests-{}", std::process::id()));
    let (sender, lines) = channel();
    for id in 0..3 {
        let (ports, folder, lines) = (ports.clone(), folder.clone(), sender.clone());
        thread::spawn(move || supervise(id, &ports, &folder, &lines));
    }

    let (mut named_after, mut halted, mut right) = (None, false, [false; 3]);
    while right != [true; 3] {
        let (id, line) = lines.recv_timeout(TIMEOUT).expect("all nodes get the same state");
        if let Some(rest) = line.strip_prefix(&format!("finds that the state of node {ODD} after entry ")) {
            let index: u64 = rest.split(' ').next().unwrap().parse().unwrap();
            named_after.get_or_insert(index);
        }
        halted |= id == ODD && line.starts_with("halts: the state after entry");
        assert!(!line.starts_with("halts") || id == ODD, "node {id} {line}");
        right[usize::from(id)] |= line == "sum right";
    }
    assert!(halted && named_after.is_some_and(|index| index < FAULT + 1000), "{halted}, {named_after:?}");
    let _ = fs::remove_dir_all(&folder);
}
