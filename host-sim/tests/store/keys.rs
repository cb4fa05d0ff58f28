//! Key files as people copy them, logs with another key or id, and the replacement of the key.

use crate::*;

/// Starts one of three nodes with this `--dir`, and stops it at once.
fn start_and_stop(id: usize, dir: &Path) -> Ended {
    let peers = free_ports().map(local)[..3].join(",");
    run(&["serve", &id.to_string(), "--peers", &peers, "--dir", dir.to_str().unwrap()], b"stop\n")
}

#[test]
fn a_key_is_the_same_as_bytes_as_hex_and_as_base64() {
    let folder = folder("key-forms");
    let key = folder.join("cluster.key");
    let bytes: Vec<u8> = (224..=255).collect();
    let hex: String = bytes.iter().map(|byte| format!("{byte:02x}")).collect();
    let base64 = "4OHi4+Tl5ufo6err7O3u7/Dx8vP09fb3+Pn6+/z9/v8=";
    for content in [
        bytes.clone(),
        [&bytes[..], b"\r\n"].concat(),
        format!("{}\n{}\n", &hex[..60], &hex[60..]).into_bytes(),
        utf16(&format!("\u{feff}0x{}\r\n", hex.to_uppercase())),
        format!("\u{feff}{base64}\r\n").into_bytes(),
        base64.replace('+', "-").replace('/', "_").replace('=', "").into_bytes(),
    ] {
        fs::write(&key, &content).unwrap();
        // The node checks the half for the cluster, and `--new-key` copies it.
        start_and_stop(0, &folder).assert(0, &[]);
        run(&["serve", "--new-key", key.to_str().unwrap()], b"").assert(0, &[]);
        let new = fs::read(folder.join("cluster.key.new")).unwrap();
        assert!(new[..16] != bytes[..16] && new[16..] == bytes[16..], "{new:x?}");
        fs::remove_file(folder.join("cluster.key.new")).unwrap();
    }
}

#[test]
fn a_file_that_is_no_key_is_refused_with_its_path_before_a_log_is_created() {
    let folder = folder("no-key");
    let (log, key) = (folder.join("node-0"), folder.join("cluster.key"));
    let check = |reason: &str| {
        start_and_stop(0, &folder).assert(2, &[key.to_str().unwrap(), reason]);
        assert!(!log.exists());
    };
    for (content, reason) in [
        (vec![], "it is empty"),
        (vec![7; 16], "it has 16 bytes"),
        (vec![0; 32], "blank"),
        ("0123456789abc".repeat(5).into_bytes(), "it has 65 bytes"),
        (vec![7; 1 << 20], "more than 1024 bytes"),
    ] {
        fs::write(&key, content).unwrap();
        check(reason);
    }
    fs::remove_file(&key).and_then(|()| fs::create_dir(&key)).unwrap();
    check("is a folder");
}

#[test]
fn an_empty_log_of_another_key_may_be_deleted() {
    let folder = folder("late-key");
    let (log, key) = (folder.join("node-1"), folder.join("cluster.key"));
    start_and_stop(1, &folder).assert(0, &[]);
    fs::write(&key, (0..32).collect::<Vec<u8>>()).unwrap();
    let files = ["log", "lock"].map(|name| log.join(name));
    let advice = format!("safe to delete {} and {}", files[0].display(), files[1].display());
    start_and_stop(1, &folder).assert(2, &["The log is empty", &advice]);
    files.iter().for_each(|file| fs::remove_file(file).unwrap());
    start_and_stop(1, &folder).assert(0, &[]);
}

#[test]
fn a_log_with_data_is_kept_if_the_key_or_the_id_is_wrong() {
    let mut cluster = Cluster::start();
    assert_eq!(cluster.client(0).execute("put color green"), "created");
    assert_eq!(cluster.ask(0, "get color"), "ok value green");
    let node = cluster.leader();
    cluster.kill(node);
    let other = cluster.folder.join("other");
    fs::create_dir(&other).unwrap();
    let right_key = fs::read(cluster.folder.join("cluster.key")).unwrap();
    for (id, key, cause) in
        [(node, Vec::from_iter(0..32), "Probably the key file"), ((node + 1) % 3, right_key, "Probably the id")]
    {
        let moved = other.join(format!("node-{id}"));
        fs::write(other.join("cluster.key"), key).and_then(|()| fs::rename(cluster.disk(node), &moved)).unwrap();
        assert!(!start_and_stop(id, &other).assert(2, &[cause, "so keep it"]).messages.contains("delete"));
        fs::rename(moved, cluster.disk(node)).unwrap();
    }
    cluster.restart(node);
    assert_eq!(cluster.ask(node, "get color"), "ok value green");
}

/// In each step, two nodes get the command `keys`, and one restarts. At the end, one has the old
/// key again, and gives advice until that is corrected.
#[test]
fn the_key_is_replaced_while_the_cluster_runs() {
    let mut cluster = Cluster::start();
    assert_eq!(cluster.run("add steps 1").output, "1\n");
    let mut with_old_token = cluster.link(0);
    assert_eq!(with_old_token.execute("get steps"), "ok value 1");
    let [key, new, old] = ["cluster.key", "cluster.key.new", "cluster.key.old"].map(|name| cluster.folder.join(name));
    let first = fs::read(&key).unwrap();
    let finish_step = |cluster: &mut Cluster, message: &str| {
        for node in 0..3 {
            if node == 2 {
                cluster.restart(node);
            } else {
                cluster.process(node).tell(b"keys\n");
                cluster.await_message(node, message);
            }
            cluster.expect("get steps", &format!("ok value {}", cluster.run("add steps 1").output.trim()));
        }
    };
    let begin = || run(&["serve", "--new-key", key.to_str().unwrap()], b"");
    assert!(begin().output.contains("Then delete"));
    assert!(begin().messages.contains("finish that replacement"));
    finish_step(&mut cluster, "cluster.key.new");
    fs::rename(&key, &old).and_then(|()| fs::rename(&new, &key)).unwrap();
    finish_step(&mut cluster, "cluster.key.old");
    assert!(with_old_token.execute("get steps").starts_with("ok "));
    fs::remove_file(&old).unwrap();
    finish_step(&mut cluster, "accepts no other");
    assert!(with_old_token.execute("get steps").starts_with("refused the token"));

    // The old key is of no use now, also with the nodes that have not restarted.
    let right = fs::read(&key).unwrap();
    fs::write(&key, first).unwrap();
    cluster.restart(2);
    cluster.await_message(2, "refuses messages with another key: copy the key file");
    cluster.await_status(2, "copy the key file");
    assert!(cluster.link(2).ask("get steps").is_none_or(|reply| reply.starts_with("retry ")));
    fs::write(&key, right).unwrap();
    cluster.process(2).tell(b"keys\n");
    let status = cluster.await_status(2, "with another key, none for");
    assert!(!status.contains("copy"), "{status}");
}

#[test]
fn forged_and_repeated_messages_have_no_effect_and_show_in_the_status() {
    /// A vote response with the last possible term.
    const FORGED: &[u8] = &[0, 0, 0, 0, 0x44, 0, 0, 0, 0, 0, 0, 0, 255, 255, 255, 255, 255, 255, 255, 255, 0, 0, 0, 0];
    let cluster = Cluster::start();
    let follower = (cluster.leader() + 1) % 3;
    cluster.tap(follower, |message| vec![message, message, FORGED]);
    cluster.await_status(follower, "messages that were sent again");
    cluster.await_status(follower, "messages without a seal");
    assert!(cluster.ask(follower, "get color") == "ok not found" && cluster.number(follower, "term").unwrap() < 50);
}
