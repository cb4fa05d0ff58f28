//! The key-value store as a system service: signals, no terminal, host names that stop resolving,
//! and readers and clients that disconnect.

use std::io::Read;
use std::os::unix::fs::{MetadataExt, PermissionsExt, chown};

use serde_json::{Value, json};

use crate::*;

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
        let node = format!("\"$KV\" serve 0 --without-commissioning --dir . --timeout 100 --peers {}", self.address);
        let mut command = Command::new("sh");
        command.args(["-c", &script.replace("NODE", &node)]).env("KV", quoring(&[]).get_program());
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
        control(&self.folder, 0, command)
    }

    fn link(&self) -> Link {
        Link::new(&self.address, Some(token_in(&self.folder)))
    }

    fn assert_serves(&self) {
        assert_eq!(Client::start(&self.address, 0, &token_in(&self.folder)).execute("delete color"), "not found");
    }

    /// Builds the library `./unkind.so`.
    fn make_unkind(&self) {
        let source = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/store/unkind_system.c");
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
        until("it is ready", || cluster.control(node, "ready").code == 0);
    }
    assert_contains(&messages, &["transferred leadership"]);
    load.stop(&cluster);
}

#[test]
fn a_node_runs_on_after_the_signals_of_a_terminal_and_of_rotated_logs() {
    let machine = Machine::new("hangup");
    let mut node = machine.start("exec NODE");
    let messages = lines_of(node.0.stderr.take());
    for signal in ["HUP", "USR1", "USR2"] {
        node.signal(signal);
        assert!(messages.iter().any(|line| line.contains(&format!("runs on after SIG{signal}"))));
    }
    machine.assert_serves();
    node.signal("QUIT");
    assert_eq!(node.end(), Some(0));
}

#[test]
fn a_node_is_not_spared_while_another_one_is_frozen_or_dead() {
    let mut cluster = Cluster::start();
    until("all are ready", || cluster.control(0, "ready").code == 0);
    cluster.process(2).signal("STOP");
    for node in [0, 1] {
        cluster.control(node, "stop --if-spare").assert(2, &["runs on", "node 2"]);
    }
    cluster.kill(2);
    cluster.control(0, "ready --local").assert(0, &[]);
    cluster.control(0, "stop --if-spare").assert(2, &["runs on", "node 2"]);

    // It would end at once if it did not wait for node 2.
    let mut ready = quoring(&["control", "0", "--dir", cluster.folder.to_str().unwrap(), "ready"]);
    let mut ready = Process::start(&mut ready);
    cluster.control(1, "ready --local").assert(0, &[]);
    sleep(300);
    assert_eq!(ready.0.try_wait().unwrap(), None);
    cluster.restart(2);
    assert_eq!(ready.end(), Some(0));
    until("it is spared", || cluster.control(0, "stop --if-spare").code == 0);

    // A script can still stop all nodes.
    cluster.control(1, "ready --local").assert(0, &[]);
    assert_contains(&cluster.control(1, "stop").assert(0, &[]).output, &["warning", "node 0"]);
    cluster.control(2, "stop").assert(0, &[]);
    (0..3).for_each(|node| cluster.await_success(node));
}

#[test]
fn a_node_that_cannot_ask_the_others_is_ready_with_a_warning_but_is_not_spared() {
    let cluster = Cluster::start();
    // A tap passes on only UDP.
    (0..3).for_each(|node| cluster.tap(node, |message| vec![message]));
    assert_contains(&cluster.control(0, "ready").assert(0, &[]).output, &["is ready, but", "firewall"]);
    cluster.control(0, "stop --if-spare").assert(2, &["runs on"]);
}

#[test]
fn keys_fails_for_each_key_file_that_the_node_cannot_use() {
    let machine = Machine::new("unused-key");
    let _node = machine.start("exec NODE");
    for (name, make) in [
        ("cluster.key.new", "head -c 20 cluster.key >FILE"),
        ("cluster.key.new", "head -c 32 /dev/urandom >FILE"),
        ("cluster.key.old", "ln -s missing FILE"),
    ] {
        Ended::run(&mut machine.shell(&make.replace("FILE", name)), b"").assert(0, &[]);
        machine.control("keys").assert(2, &["keeps its keys", name]);
        fs::remove_file(machine.folder.join(name)).unwrap();
    }
    machine.assert_serves();
}

#[test]
fn whoever_can_read_the_key_can_read_the_new_one() {
    let key = folder("owner").join("key");
    fs::write(&key, Vec::from_iter(0..32)).unwrap();
    fs::set_permissions(&key, fs::Permissions::from_mode(0o640)).unwrap();
    _ = chown(&key, Some(4711), Some(4712)); // only root can
    run(&["serve", "--new-key", key.to_str().unwrap()], b"").assert(0, &[]);
    let access = |path| fs::metadata(path).map(|file| (file.uid(), file.gid(), file.mode())).unwrap();
    assert_eq!(access(key.with_extension("new")), access(key));
}

#[test]
fn only_the_owner_can_command_a_node_also_in_a_deep_folder_and_after_a_crash() {
    let machine = Machine::new(&"deep".repeat(40));
    drop(machine.start("exec NODE"));
    machine.control("status").assert(2, &["node-0/control", "check that the node runs"]);
    let node = machine.start("umask 0; exec NODE </dev/null");
    assert_eq!(fs::metadata(machine.folder.join("node-0/control")).unwrap().permissions().mode() & 0o777, 0o600);
    assert_contains(&machine.control("keys").output, &["accepts no other"]);
    machine.control("peer 1 127.0.0.1:1").assert(2, &["there is no node 1"]);
    machine.control("stop").assert(0, &[]);
    assert_eq!(node.end(), Some(0));
}

#[test]
fn the_status_for_monitoring_has_the_keys_of_the_guide_and_shows_a_missing_node() {
    let mut cluster = Cluster::with_timeout(None);
    let leader = cluster.leader();
    let folder = cluster.folder.clone();
    let status = || serde_json::from_str::<Value>(&control(&folder, leader, "status --json").output).unwrap();
    until("all is well", || status()["tolerates_failure"] == true);
    assert_eq!(status()["voters"], json!([0, 1, 2]));
    for object in [status(), status()["peers"][0].take()] {
        for key in object.as_object().unwrap().keys() {
            assert!(include_str!("../../../drivers/guide/key-value-store.md").contains(&format!("`{key}`")), "{key}");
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
    let mut idle_with_token = machine.link();
    assert_eq!(idle_with_token.execute("get color"), "ok not found");
    let mut silent = Vec::new();
    for _ in 0..100 {
        let client = TcpStream::connect(&machine.address).unwrap();
        client.set_read_timeout(Some(TIMEOUT)).unwrap();
        ask(&client).unwrap();
        ask(&active).unwrap();
        silent.push(client);
    }
    assert!(ask(&silent[0]).is_err());
    assert!(idle_with_token.ask("version").is_some(), "strangers displace only each other");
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
    let mut link = machine.link();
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
    start("clone").assert(2, &["names another machine"]);
    start("first").assert(0, &[]);
}

#[test]
fn the_id_of_a_machine_is_the_same_however_it_was_saved_and_an_empty_one_is_named() {
    let machine = Machine::new("spelling");
    let start = |id| {
        machine.write("id", id);
        Ended::run(&mut machine.shell("NODE --machine-id id"), b"stop\n")
    };
    start("").assert(0, &["warning: --machine-id id is empty"]);
    for id in ["\u{feff}first\r\n", "first", "first\0"] {
        start(id).assert(0, &[]);
    }
    start("\u{feff}\n").assert(2, &["--machine-id id is empty"]);
    let unchecked = Ended::run(&mut machine.shell("NODE --machine-id /dev/null"), b"stop\n").assert(0, &[]);
    assert!(!unchecked.messages.contains("empty, so"));
}

#[test]
fn a_start_writes_little_and_a_refused_one_leaves_the_log_alone() {
    let machine = Machine::new("card");
    machine.write("id", "first");
    drop(machine.start("exec NODE --machine-id id"));
    let node = machine.start("exec NODE --machine-id id");
    machine.assert_serves();
    let counters = fs::read_to_string(format!("/proc/{}/io", node.0.id())).unwrap();
    let written: u32 = counters.lines().find_map(|line| line.strip_prefix("wchar: ")?.parse().ok()).unwrap();
    assert!(written < 100_000, "{written}");
    drop(node);

    let log = fs::File::options().write(true).open(machine.folder.join("node-0/log")).unwrap();
    log.set_modified(std::time::UNIX_EPOCH).unwrap();
    machine.write("id", "other");
    Ended::run(&mut machine.shell("NODE --machine-id id"), b"").assert(2, &["names another machine"]);
    assert_eq!(log.metadata().unwrap().mtime(), 0);
}

#[test]
fn a_node_that_is_starting_sends_clients_on() {
    let machine = Machine::new("starting");
    // The node reads this pipe when it has opened its log, and gets no further.
    Ended::run(&mut machine.shell("mkfifo id"), b"").assert(0, &[]);
    let _node = Process::start(&mut machine.shell(&format!("exec NODE,{} --machine-id id", local(free_ports()[0]))));
    let mut pipe = fs::File::options().write(true).open(machine.folder.join("id")).unwrap();
    assert!(TcpStream::connect(&machine.address).is_err());
    pipe.write_all(b"first").unwrap();
    drop(pipe);
    for request in ["open", "get color"] {
        let reply = await_some("a reply", || machine.link().ask(request));
        assert_contains(&reply, &["retry this node has not caught up", "waits for node 1"]);
    }
}

#[test]
#[ignore = "needs a C compiler"]
fn the_status_names_a_peer_whose_name_is_unknown() {
    let machine = Machine::new("unknown-name");
    machine.make_unkind();
    let _node = machine.start("LD_PRELOAD=./unkind.so exec NODE,unknown:1");
    until("it is named", || machine.control("status").output.contains("cannot resolve unknown"));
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
    machine.link().ask("open");
    assert_contains(&messages_of(&mut node), &["node-0/log", "Input/output error"]);
    assert_eq!(node.end(), Some(2));
}

/// The test runs itself again, with the library.
#[test]
#[cfg(target_os = "linux")]
#[ignore = "needs a C compiler"]
fn the_system_clock_counts_a_suspend() {
    if Path::new("unkind.so").exists() {
        let clock = quoring::clock::system::SystemClock::new();
        fs::write("suspended", "").unwrap();
        return assert!(quoring::Clock::now(&clock).0 >= 3_600_000_000);
    }
    let machine = Machine::new("suspend");
    machine.make_unkind();
    let mut again = machine.shell("LD_PRELOAD=./unkind.so exec \"$TESTS\" --ignored counts_a_suspend");
    Ended::run(again.env("TESTS", std::env::current_exe().unwrap()), b"").assert(0, &[]);
    assert!(machine.folder.join("suspended").exists());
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
    let (_, rest) = include_str!("../../../drivers/guide/key-value-store.md").split_once("```ini\n").unwrap();
    let (unit, _) = rest.split_once("```").unwrap();
    // The program must exist.
    machine.write("quoring@.service", &unit.replace("/usr/local/bin/quoring", "/bin/true"));
    let verified = Ended::run(&mut machine.shell("systemd-analyze verify ./quoring@0.service"), b"").assert(0, &[]);
    // Versions before 254 ignore the two keys for growing pauses.
    let is_about_pauses = |line: &str| line.contains("RestartSteps") || line.contains("RestartMaxDelaySec");
    let mut complaints = verified.messages.lines().filter(|line| line.contains("quoring@"));
    assert!(complaints.all(is_about_pauses), "{}", verified.messages);
}
