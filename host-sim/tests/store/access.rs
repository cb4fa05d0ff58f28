//! What the store refuses by default: strangers, an unconfirmed first start, and restored backups.

use std::sync::Mutex;

use crate::*;

#[test]
fn a_client_without_the_token_reads_and_changes_nothing() {
    let cluster = Cluster::start();
    let session = cluster.open(0);
    cluster.expect(&format!("in {session} 1 put ready 4711"), "ok created");
    let requests = [format!("in {session} 2 delete ready"), format!("close {session}")];
    for token in [None, Some(MOCK_TOKEN.into()), Some(String::new())] {
        let mut stranger = Link::new(&cluster.addresses[cluster.leader()], token);
        for request in ["open", "get door", "members 0", &requests[0], &requests[1]] {
            assert_contains(&stranger.execute(request), &["refused the token is missing or wrong", "token`"]);
        }
        assert!(!stranger.execute("get ready").contains("4711"));
        assert!(["version", "status"].iter().all(|request| stranger.execute(request).starts_with("ok ")));
    }
    assert_eq!(cluster.run("get ready").output, "value 4711\n");
    assert_eq!(cluster.control(1, "token").output.trim(), token_in(&cluster.folder));
}

#[test]
fn a_client_with_a_wrong_token_or_without_a_key_ends_with_the_fix() {
    let cluster = Cluster::start();
    let peers = cluster.addresses.join(",");
    let client = |token: &str, command: &[&str]| {
        let mut client = quoring(&["client", "--peers", &peers, "--dir", "missing"]);
        Ended::run(client.args(command).env("QUORING_TOKEN", token), b"")
    };
    client(MOCK_TOKEN, &["get", "a"]).assert(2, &["the token is missing or wrong"]);
    client("123", &["get", "a"]).assert(2, &["QUORING_TOKEN is wrong"]);
    client("", &["put", "a", "1"]).assert(2, &["cannot read a key from missing", "set QUORING_TOKEN"]);
    cluster.leader();
    client("", &["status"]).assert(0, &[]);
}

#[test]
fn values_cross_the_network_encrypted() {
    const VALUE: &str = "a-secret-value";
    let cluster = Cluster::start();
    let (follower, seen) = ((cluster.leader() + 1) % 3, shared::<Mutex<Vec<u8>>>());
    cluster.tap(follower, move |message| {
        seen.lock().unwrap().extend(message);
        vec![message]
    });
    assert_eq!(cluster.run(&format!("put door {VALUE}")).output, "created\n");
    cluster.expect("get door", &format!("ok value {VALUE}"));
    let seen = seen.lock().unwrap();
    assert!(!seen.is_empty() && !String::from_utf8_lossy(&seen).contains(VALUE));
}

#[test]
fn blank_nodes_serve_only_after_each_commission() {
    let mut cluster = Cluster::before_commissioning();
    for _ in 0..2 {
        cluster.await_status(1, "run `quoring control 0 commission`");
        assert!(cluster.link(1).ask("get color").unwrap().starts_with("retry "));
        cluster.control(1, "commission").assert(2, &["run `quoring control 0 commission`"]);
        assert_eq!(cluster.control(0, "commission").output, "the cluster has started\n");
        assert_eq!(cluster.run("put color green").output, "created\n");
        assert_contains(&cluster.control(0, "commission").output, &["exists already"]);
        (0..3).for_each(|node| cluster.erase(node));
        cluster.restart_all();
    }
}

#[cfg(target_os = "linux")]
#[test]
fn a_restored_backup_does_not_start() {
    let mut cluster = Cluster::start();
    cluster.expect("get color", "ok not found");
    cluster.kill(1);
    let (folder, backup) = (cluster.disk(1), cluster.folder.join("backup"));
    assert!(Command::new("cp").arg("-a").args([&folder, &backup]).status().unwrap().success());
    fs::remove_dir_all(&folder).and_then(|()| fs::rename(backup, &folder)).unwrap();
    cluster.restart(1);
    if fs::metadata(&folder).unwrap().created().is_ok() {
        cluster.await_message(1, "if the folder is a backup or a copy, start the node with an empty one");
    }
    fs::remove_file(folder.join("board")).unwrap();
    cluster.restart(1);
    cluster.expect("get color", "ok not found");
}
