//! Tests of `quoring serve` and `quoring client`, called as processes.

use std::fs;
use std::io::{BufRead, BufReader, Write};
use std::net::{TcpListener, TcpStream, UdpSocket};
use std::process::Stdio;

use quoring_kit::Ended;
use serde_json::json;

use super::common::{Expected, addresses, command, path, quoring, write};

#[test]
fn a_cluster_in_one_terminal_survives_a_killed_node() {
    let peers = addresses().join(",");
    let mut cluster = command(&format!("serve --dev --timeout 300 --peers {peers} --dir data"));
    let mut cluster = cluster.stdin(Stdio::piped()).stdout(Stdio::piped()).spawn().unwrap();
    let mut input = cluster.stdin.take().unwrap();
    let mut lines = BufReader::new(cluster.stdout.take().unwrap()).lines().map_while(Result::ok);
    // Waits for a line of the output. At its end, the process has failed.
    let mut wait_for = |wanted: &str| assert!(lines.any(|line| line == wanted), "no line: {wanted}");

    writeln!(input, "add visits 3").unwrap();
    wait_for("3");
    writeln!(input, "kill 0\nadd visits 4").unwrap();
    wait_for("7");
    writeln!(input, "start 0").unwrap();
    assert_eq!(quoring(format!("client --peers {peers} --dir data --at 1 get visits")).text(0), "value 7\n");
    writeln!(input, "kill 3").unwrap();
    wait_for("there is no node 3");
    writeln!(input, "quit").unwrap();
    assert!(cluster.wait().unwrap().success());
    // The nodes have ended, so their addresses are free.
    assert!(peers.split(',').all(|address| UdpSocket::bind(address).is_ok()));
}

#[test]
fn a_cluster_in_one_terminal_reads_commands_from_windows_and_gets_a_new_key() {
    let mut cluster = command(&format!("serve --dev --peers {} --dir data", addresses().join(",")));
    let mut cluster = cluster.stdin(Stdio::piped()).stdout(Stdio::piped()).spawn().unwrap();
    let input = b"\xEF\xBB\xBFadd a 3\r\nput b gr\xFCn\r\n\r\nadd\ta\t4\r\nget\ta";
    cluster.stdin.take().unwrap().write_all(input).unwrap();
    let output = String::from_utf8(cluster.wait_with_output().unwrap().stdout).unwrap();
    assert!(output.contains("UTF-8 (line 2)\n") && output.contains("\nvalue 7\n"), "{output}");

    quoring("serve --new-key data/cluster.key").text(0);
    assert!(path("data/cluster.key.new").exists());
}

#[test]
fn a_replaced_node_gets_a_generation() {
    // Runs the cluster until these nodes have recovered, and a command is done.
    let run = |blank: &[u8]| {
        let peers = addresses().join(",");
        let mut cluster = command(&format!("serve --dev --timeout 300 --peers {peers} --dir data"));
        let mut cluster = cluster.stdin(Stdio::piped()).stdout(Stdio::piped()).spawn().unwrap();
        let lines = BufReader::new(cluster.stdout.as_mut().unwrap()).lines().map_while(Result::ok);
        let is_awaited = |line: &String| blank.iter().any(|id| *line == format!("node {id} has recovered"));
        assert_eq!(lines.filter(is_awaited).take(blank.len()).count(), blank.len());
        for id in 0..3 {
            quoring(format!("client --peers {peers} --dir data --at {id} add visits 1")).text(0);
        }
        assert!(cluster.wait_with_output().unwrap().status.success());
    };
    run(&[0, 1, 2]);
    fs::remove_dir_all(path("data/node-1")).unwrap();
    run(&[1]);
    assert_eq!(quoring("inspect data/node-1 --json").json(0)["state"]["generations"], json!([0, 1]));
}

#[test]
fn a_start_that_only_an_operator_can_mend_has_its_own_exit_code_on_request() {
    let address = addresses().remove(0);
    let start = |options: &str| {
        let mut node = command(&format!("serve 0 --peers {address} --dir data {options}"));
        Ended::run(&mut node, b"stop\n").code
    };
    write("first", "first");
    write("other", "other");
    assert_eq!(start("--machine-id first --timeout 1s"), 0);
    for wrong in ["--machine-id other", "--timeout soon"] {
        assert_eq!([start(wrong), start(&format!("{wrong} --sysexits"))], [2, 78], "{wrong}");
    }
    let _taken = UdpSocket::bind(&address).unwrap();
    assert_eq!(start("--sysexits"), 2, "the port may become free");
}

#[test]
fn a_starting_node_answers_the_first_connection_that_it_accepts() {
    for address in (0..7).flat_map(|_| addresses()) {
        let mut node = command(&format!("serve 0 --peers {address} --dir data"));
        let mut node = node.stdin(Stdio::null()).stderr(Stdio::null()).spawn().unwrap();
        let client = loop {
            assert_eq!(node.try_wait().unwrap(), None);
            if let Ok(client) = TcpStream::connect(&address) {
                break client;
            }
        };
        let mut reply = String::new();
        let asked = writeln!(&client, "version").and_then(|()| BufReader::new(&client).read_line(&mut reply));
        node.kill().and_then(|()| node.wait()).unwrap();
        assert!(reply.starts_with("ok "), "{asked:?}: {reply}");
    }
}

#[test]
fn a_taken_tcp_port_is_reported_before_the_log_is_created() {
    let address = addresses().remove(0);
    let _taken = TcpListener::bind(&address).unwrap();
    quoring(format!("serve 0 --peers {address} --dir data")).refused("(TCP)");
    assert!(!path("data/node-0").exists());
}
