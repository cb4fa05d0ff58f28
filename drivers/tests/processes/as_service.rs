//! The store among the habits of a server: signals, no terminal, names that come and go, readers
//! and clients that vanish.

use std::io::Read;
use std::os::unix::fs::PermissionsExt;

use serde_json::{Value, json};

use crate::*;

fn control(folder: &Path, command: &str) -> Ended {
    run(&["--dir", folder.to_str().unwrap(), "--control", command], b"")
}

/// A folder and an address for node 0, which is a whole cluster unless it gets peers.
struct Machine {
    folder: PathBuf,
    address: String,
}

impl Machine {
    fn new(name: &str) -> Self {
        Self { folder: folder(name), address: local(free_ports()[0]) }
    }

    /// Returns a command of the shell, in which `NODE` starts the node.
    fn shell(&self, script: &str) -> Command {
        let node = format!("\"$KV\" --id 0 --dir log --timeout 100 --peers {}", self.address);
        let mut command = Command::new("sh");
        command.args(["-c", &script.replace("NODE", &node)]).env("KV", example("key_value", &[]).get_program());
        command.current_dir(&self.folder).stdin(Stdio::piped()).stdout(Stdio::null()).stderr(Stdio::piped());
        command
    }

    /// Starts it, and waits until it takes commands.
    fn start(&self, script: &str) -> Process {
        let process = Process::start(&mut self.shell(script));
        until("the node runs", || self.control("status").code == 0);
        process
    }

    fn control(&self, command: &str) -> Ended {
        control(&self.folder.join("log"), command)
    }

    fn assert_serves(&self) {
        assert_eq!(Client::start(&self.address, 0).execute("delete color"), "not found");
    }

    /// Builds the library `./unkind.so`.
    fn make_unkind(&self) {
        let source = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/processes/unkind_system.c");
        let script = format!("cc -Wall -Wextra -Werror -shared -fPIC -o unkind.so '{source}' -ldl");
        Ended::run(&mut self.shell(&script), b"").assert(0, &[]);
    }

    /// Replaces a file at once.
    fn write(&self, name: &str, text: &str) {
        fs::write(self.folder.join("draft"), text).unwrap();
        fs::rename(self.folder.join("draft"), self.folder.join(name)).unwrap();
    }
}

fn messages_of(process: &mut Process) -> String {
    io::read_to_string(process.0.stderr.take().unwrap()).unwrap()
}

#[test]
fn nodes_that_are_restarted_in_turn_by_signals_hand_over_and_fail_no_command() {
    let mut cluster = Cluster::with_timeout(None);
    let load = Load::start(&cluster);
    let mut messages = String::new();
    for (node, signal) in [(0, "TERM"), (1, "INT"), (2, "TERM")] {
        (0..3).for_each(|node| _ = cluster.ask(node, "get count"));
        load.await_more(20);
        cluster.process(node).signal(signal);
        cluster.await_success(node);
        messages += &cluster.messages(node);
        cluster.restart(node);
        until("it is ready", || control(&cluster.disk(node), "ready").code == 0);
    }
    assert_contains(&messages, &["transferred leadership"]);
    load.stop(&cluster);
}

#[test]
fn only_the_owner_can_command_a_node_also_in_a_deep_folder_and_after_a_crash() {
    let machine = Machine::new(&"deep".repeat(40));
    drop(machine.start("exec NODE"));
    machine.control("status").assert(1, &["log/control", "check that the node runs"]);
    let node = machine.start("umask 0; exec NODE </dev/null");
    assert_eq!(fs::metadata(machine.folder.join("log/control")).unwrap().permissions().mode() & 0o777, 0o600);
    assert_contains(&machine.control("keys").output, &["accepts no other"]);
    machine.control("peer 1 127.0.0.1:1").assert(1, &["there is no node 1"]);
    machine.control("stop").assert(0, &[]);
    assert_eq!(node.end(), Some(0));
}

#[test]
fn the_status_for_monitoring_has_the_keys_of_the_guide_and_shows_a_missing_node() {
    let mut cluster = Cluster::with_timeout(None);
    let leader = cluster.leader();
    let folder = cluster.disk(leader);
    let status = || serde_json::from_str::<Value>(&control(&folder, "status --json").output).unwrap();
    until("all is well", || status()["tolerates_failure"] == true);
    assert_eq!(status()["voters"], json!([0, 1, 2]));
    for object in [status(), status()["peers"][0].take()] {
        for key in object.as_object().unwrap().keys() {
            assert!(include_str!("../../guide/serve.md").contains(&format!("`{key}`")), "{key}");
        }
    }
    cluster.kill((leader + 1) % 3);
    until("the node is missed", || status()["tolerates_failure"] == false);
}

#[test]
fn a_node_serves_and_stops_while_the_reader_of_its_messages_is_blocked_or_gone() {
    for is_gone in [false, true] {
        let machine = Machine::new("reader");
        let mut node = machine.start("exec NODE");
        node.0.stderr.take_if(|_| is_gone);
        node.tell(format!("{}\n", "x".repeat(100)).repeat(5000));
        machine.assert_serves();
        node.signal("TERM");
        assert_eq!(node.end(), Some(0));
    }
}

#[test]
fn silent_clients_make_way_for_new_ones_and_active_ones_stay() {
    let machine = Machine::new("silent");
    let mut node = machine.start("ulimit -n 64; exec NODE");
    let ask = |mut client: &TcpStream| client.write_all(b"version\n").and_then(|()| client.read_exact(&mut [0; 5]));
    let active = TcpStream::connect(&machine.address).unwrap();
    let mut silent = Vec::new();
    for _ in 0..100 {
        let client = TcpStream::connect(&machine.address).unwrap();
        client.set_read_timeout(Some(TIMEOUT)).unwrap();
        ask(&client).unwrap();
        ask(&active).unwrap();
        silent.push(client);
    }
    assert!(ask(&silent[0]).is_err());
    // In this table, timer 2 is that of keepalive.
    let ports = [active.peer_addr(), active.local_addr()].map(|address| address.unwrap().port());
    let row = format!(":{:04X} 0100007F:{:04X} 01 00000000:00000000 02:", ports[0], ports[1]);
    until("it is probed", || fs::read_to_string("/proc/net/tcp").unwrap().contains(&row));
    machine.control("stop").assert(0, &[]);
    assert_eq!(messages_of(&mut node).matches("closes silent ones").count(), 1);
}

#[test]
fn no_refusal_repeats_a_control_character() {
    let machine = Machine::new("characters");
    let _node = machine.start("exec NODE");
    let mut link = Link(machine.address.clone(), None);
    for request in ["members 0#ok", "put a#b", "put a b#c", "add a 1#2", "in 1-1 1 add a 1#2", "o#k"] {
        for character in ["\r", "\x1B", "\x0B", "\u{85}", "\u{2028}"] {
            let reply = link.ask(request.replace('#', character)).unwrap();
            assert!(reply.starts_with("refused "), "{reply:?}");
            assert!(!reply.contains(character), "{reply:?}");
        }
    }
}

#[test]
fn a_node_names_the_peer_that_has_swapped_addresses() {
    let cluster = Cluster::start();
    let leader = cluster.leader();
    let [meant, reached] = [1, 2].map(|step| (leader + step) % 3);
    cluster.redirect(leader, meant, &cluster.addresses[reached]);
    cluster.await_message(reached, &format!("node {leader} takes this one for node {meant}"));
}

#[test]
fn a_log_does_not_start_on_another_machine() {
    let machine = Machine::new("clone");
    let start = |id| Ended::run(&mut machine.shell(&format!("echo {id} >id; NODE --machine-id id")), b"stop\n");
    start("first").assert(0, &[]);
    start("clone").assert(1, &["names another machine"]);
    start("first").assert(0, &[]);
}

#[test]
#[ignore = "needs a C compiler"]
fn a_node_starts_without_the_names_of_its_peers_and_follows_them() {
    let machine = Machine::new("names");
    machine.make_unkind();
    machine.write("hanging", "");
    let [port, ..] = free_ports();
    let _node = machine.start(&format!("LD_PRELOAD=./unkind.so exec NODE,hanging:1,moving:{port}"));
    for address in ["127.0.0.2", "127.0.0.3"] {
        let peer = UdpSocket::bind((address, port)).unwrap();
        peer.set_read_timeout(Some(TIMEOUT)).unwrap();
        machine.write("moving", address);
        peer.recv(&mut [0; 2048]).expect(address);
    }
}

#[test]
#[ignore = "needs a C compiler"]
fn a_failed_sync_is_reported_with_its_file_and_cause() {
    let machine = Machine::new("sync");
    machine.make_unkind();
    let mut node = machine.start("LD_PRELOAD=./unkind.so exec NODE");
    machine.assert_serves();
    machine.write("broken", "");
    Link(machine.address.clone(), None).ask("open");
    assert_contains(&messages_of(&mut node), &["log/log", "Input/output error"]);
    assert_eq!(node.end(), Some(1));
}

#[test]
#[ignore = "needs `script` of util-linux"]
fn a_job_in_the_background_of_a_terminal_serves() {
    let machine = Machine::new("background");
    let _terminal = machine.start("SHELL=sh exec script -qc 'set -m; stty tostop; NODE & wait' /dev/null");
    machine.assert_serves();
    machine.control("stop").assert(0, &[]);
}

#[test]
#[ignore = "needs systemd-analyze"]
fn systemd_accepts_the_unit_of_the_guide() {
    let machine = Machine::new("unit");
    let (_, rest) = include_str!("../../guide/serve.md").split_once("```ini\n").unwrap();
    let (unit, _) = rest.split_once("```").unwrap();
    // The program must exist.
    machine.write("quoring@.service", &unit.replace("/usr/local/bin/quoring", "/bin/true"));
    let verified = Ended::run(&mut machine.shell("systemd-analyze verify ./quoring@0.service"), b"").assert(0, &[]);
    assert!(!verified.messages.contains("quoring@"), "{}", verified.messages);
}
