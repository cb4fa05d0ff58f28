//! Tests of `quoring serve` and `quoring client`, called as processes.

use std::fs;
use std::io::{BufRead, BufReader, Write};
use std::net::{SocketAddr, TcpListener, UdpSocket};
use std::path::PathBuf;
use std::process::{Command, Stdio};

fn quoring() -> Command {
    Command::new(env!("CARGO_BIN_EXE_quoring"))
}

/// Returns addresses whose ports are free for both UDP and TCP.
fn addresses() -> String {
    let mut sockets = Vec::new();
    while sockets.len() < 3 {
        let tcp = TcpListener::bind(SocketAddr::from(([127, 0, 0, 1], 0))).unwrap();
        sockets.extend(UdpSocket::bind(tcp.local_addr().unwrap()).ok().map(|udp| (tcp, udp)));
    }
    let addresses: Vec<_> = sockets.iter().map(|(tcp, _)| tcp.local_addr().unwrap().to_string()).collect();
    addresses.join(",")
}

#[test]
fn a_cluster_in_one_terminal_survives_a_killed_node() {
    let folder = PathBuf::from(env!("CARGO_TARGET_TMPDIR")).join("serve");
    let _ = fs::remove_dir_all(&folder);
    let peers = addresses();
    let mut cluster = quoring();
    cluster.args(["serve", "--dev", "--timeout", "300", "--peers", &peers, "--dir"]).arg(&folder);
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
    let client = quoring().args(["client", "--peers", &peers, "--at", "1", "get", "visits"]).output().unwrap();
    assert_eq!(String::from_utf8_lossy(&client.stdout), "value 7\n");
    writeln!(input, "kill 3").unwrap();
    wait_for("there is no node 3");
    writeln!(input, "quit").unwrap();
    assert!(cluster.wait().unwrap().success());
    // The nodes have ended, so their addresses are free.
    assert!(peers.split(',').all(|address| UdpSocket::bind(address).is_ok()));
}

#[test]
fn a_cluster_in_one_terminal_reads_commands_from_windows_and_gets_a_new_key() {
    let folder = PathBuf::from(env!("CARGO_TARGET_TMPDIR")).join("serve-windows");
    let _ = fs::remove_dir_all(&folder);
    let mut cluster = quoring();
    cluster.args(["serve", "--dev", "--peers", &addresses(), "--dir"]).arg(&folder);
    let mut cluster = cluster.stdin(Stdio::piped()).stdout(Stdio::piped()).spawn().unwrap();
    let input = b"\xEF\xBB\xBFadd a 3\r\nput b gr\xFCn\r\n\r\nadd\ta\t4\r\nget\ta";
    cluster.stdin.take().unwrap().write_all(input).unwrap();
    let output = String::from_utf8(cluster.wait_with_output().unwrap().stdout).unwrap();
    assert!(output.contains("UTF-8 (line 2)\n") && output.contains("\nvalue 7\n"), "{output}");

    let begun = quoring().args(["serve", "--new-key"]).arg(folder.join("cluster.key")).output().unwrap();
    assert!(begun.status.success() && folder.join("cluster.key.new").exists(), "{begun:?}");
}
