//! Tests of the command `quoring`, called as a process.

use std::collections::HashMap;
use std::fs;
use std::path::PathBuf;
use std::process::{Command, Output};

use serde_json::Value;

use super::common::{code, folder, quoring};

fn stderr(output: &Output) -> String {
    String::from_utf8(output.stderr.clone()).unwrap()
}

fn replicate(name: &str, text: &[u8], options: &[&str]) -> (Output, Vec<Vec<u8>>) {
    let folder = folder(name);
    let (file, out) = (folder.join("file"), folder.join("out"));
    fs::write(&file, text).unwrap();
    let arguments = [&["replicate", file.to_str().unwrap(), "--out", out.to_str().unwrap()], options].concat();
    let output = quoring(&arguments);
    let logs = (0..32).map_while(|id| fs::read(out.join(format!("node-{id}.log"))).ok()).collect();
    (output, logs)
}

#[test]
fn replicate_gives_every_node_exactly_the_file() {
    let long = [vec![b'x'; 8000], b"\n".to_vec(), vec![0xFF; 8170]].concat();
    let texts = [
        &b""[..],
        b"\n\n\n",
        b"first\nsecond",
        b"\x00\xFF\xC3\x28\r\n",
        include_bytes!("../../data/field-guide.txt"),
        &long,
    ];
    for (number, text) in texts.iter().enumerate() {
        for faults in ["none", "all"] {
            let (output, logs) =
                replicate(&format!("replicate-{number}-{faults}"), text, &["--nodes", "3", "--faults", faults]);
            assert_eq!(code(&output), 0, "{}", stderr(&output));
            assert_eq!(logs.len(), 3);
            assert!(logs.iter().all(|log| log == text));
        }
    }
}

/// When `replicate` fails, it prints a `replay` command with these options.
#[test]
fn run_and_replay_repeat_the_replication_of_a_file() {
    let text = include_bytes!("../../data/field-guide.txt");
    let (output, _) = replicate("again", text, &["--nodes", "3", "--faults", "all", "--seed", "11"]);
    let report = |output: &Output| {
        let text = String::from_utf8(output.stdout.clone()).unwrap();
        text[text.find("node  role").unwrap()..].to_owned()
    };
    let file = PathBuf::from(env!("CARGO_MANIFEST_DIR")).join("data/field-guide.txt");
    let options = ["--seed", "11", "--nodes", "3", "--faults", "all", "--ring", "wide", "--lines"];
    for command in [&["run"][..], &["replay", "--trace"]] {
        let again = quoring(&[command, &options, &[file.to_str().unwrap()]].concat());
        assert_eq!((code(&again), report(&again)), (0, report(&output)));
    }
    let both = quoring(&["run", "--lines", "file", "--entries", "5"]);
    assert!(code(&both) == 2 && stderr(&both).contains("cannot be used with"), "{}", stderr(&both));
}

#[test]
fn a_line_that_is_too_long_is_an_error() {
    let (output, logs) = replicate("too-long", &[b"fits\n".to_vec(), vec![b'x'; 8171]].concat(), &[]);
    assert_eq!((code(&output), logs.len()), (2, 0));
    assert!(stderr(&output).contains("line 2 has 8171 bytes"), "{}", stderr(&output));
}

#[test]
fn run_prints_its_report_as_json() {
    let output = quoring(&["run", "--seed", "7", "--nodes", "5", "--entries", "500", "--faults", "all", "--json"]);
    assert_eq!(code(&output), 0);
    let report: Value = serde_json::from_slice(&output.stdout).unwrap();
    for key in [
        "seed",
        "nodes",
        "entries",
        "committed",
        "applied_min",
        "elections",
        "virtual_ms",
        "ram_bytes_per_node",
        "snapshots_saved",
        "purged_pages",
        "erases",
        "most_erases_of_a_page",
    ] {
        assert!(report[key].is_u64(), "{key}");
    }
    for fault in [
        "dropped",
        "duplicated",
        "reordered",
        "corrupted",
        "partitions",
        "crashes",
        "power_losses",
        "torn_writes",
        "store_stalls",
        "flash_failures",
        "bit_rot",
        "snapshots_installed",
        "snapshots_interrupted",
        "clock_stops",
    ] {
        assert!(report["faults"][fault].is_u64(), "{fault}");
    }
    for action in [
        "streams_at_follower",
        "items_forwarded",
        "sessions_expired",
        "reads_at_follower",
        "transfers",
        "member_changes",
        "incarnations",
    ] {
        assert!(report["clients"][action].is_u64(), "{action}");
    }
    assert_eq!((&report["seed"], &report["committed"], &report["applied_min"]), (&7.into(), &500.into(), &500.into()));
    assert_eq!((&report["allocations"], &report["allocated_bytes"]), (&0.into(), &0.into()));
    assert_eq!(report["violations"], Value::Array(Vec::new()));
}

#[test]
fn a_replay_has_the_same_trace_and_another_seed_has_not() {
    let trace = |seed| {
        quoring(&["replay", "--seed", seed, "--nodes", "3", "--entries", "100", "--faults", "all", "--trace"]).stdout
    };
    let first = trace("5");
    assert!(first.len() > 10_000);
    assert!(first == trace("5") && first != trace("6"));
    let text = String::from_utf8(first).unwrap();
    assert!(text.starts_with("# quoring replay --seed 5 --nodes 3 --entries 100 --faults all --trace\n# time"));
}

/// covers: C12
#[test]
fn every_operation_in_a_history_has_one_end_and_those_of_a_client_do_not_overlap() {
    let file = folder("history").join("history.jsonl");
    let arguments = ["run", "--seed", "7", "--nodes", "3", "--entries", "300", "--json", "--history"];
    assert_eq!(code(&quoring(&[&arguments[..], &[file.to_str().unwrap()]].concat())), 0);
    let text = fs::read_to_string(&file).unwrap();
    let lines: Vec<Value> = text.lines().map(|line| serde_json::from_str(line).unwrap()).collect();
    let mut open: HashMap<u64, &Value> = HashMap::new();
    let (mut unknown, mut commands, mut before) = (Vec::new(), 0, 0);
    for line in &lines {
        let (client, time) = (line["client"].as_u64().unwrap(), line["time"].as_u64().unwrap());
        assert!(time >= before && !unknown.contains(&client), "{line}");
        before = time;
        if line["type"] == "invoke" {
            assert!(open.insert(client, line).is_none(), "{line}");
            commands += u64::from(line["op"] != "read");
            continue;
        }
        let begun = open.remove(&client).unwrap();
        assert_eq!((&begun["op"], &begun["key"]), (&line["op"], &line["key"]));
        match line["type"].as_str().unwrap() {
            "ok" => assert!(!line["value"].is_null()),
            "fail" => {}
            "info" => unknown.push(client),
            other => panic!("{other}"),
        }
    }
    assert!(open.is_empty());
    assert_eq!(commands, 300);
    assert!(lines.iter().any(|line| line["op"] == "read" && line["type"] == "ok"));
}

#[test]
fn a_sweep_counts_runs_and_faults() {
    let output = quoring(&["sweep", "--seeds", "1..6", "--nodes", "3", "--entries", "100", "--jobs", "2", "--json"]);
    assert_eq!(code(&output), 0);
    let report: Value = serde_json::from_slice(&output.stdout).unwrap();
    assert_eq!((&report["runs"], &report["committed"]), (&6.into(), &600.into()));
    assert_eq!(report["failed"], Value::Array(Vec::new()));
    assert!(report["faults"]["dropped"].as_u64() > Some(0));
}

/// covers: X6
#[test]
fn the_merged_results_of_all_jobs_are_those_of_one_sweep() {
    let folder = folder("merge");
    let script = PathBuf::from(env!("CARGO_MANIFEST_DIR")).join("jobs").join("slurm.sh");
    let binary = PathBuf::from(env!("CARGO_BIN_EXE_quoring"));
    let path = format!("{}:{}", binary.parent().unwrap().display(), std::env::var("PATH").unwrap());
    for job in ["0", "1", "2"] {
        let variables =
            [("SEEDS", "1..4"), ("SLURM_ARRAY_TASK_ID", job), ("SLURM_ARRAY_TASK_COUNT", "3"), ("PATH", &path)];
        let mut command = Command::new("sh");
        assert!(command.arg(&script).envs(variables).current_dir(&folder).status().unwrap().success());
    }
    let files = [0, 1, 2].map(|job| folder.join(format!("sweep-{job}.json")).to_str().unwrap().to_owned());
    let merged = quoring(&["merge", &files[0], &files[1], &files[2]]);
    let whole = quoring(&["sweep", "--seeds", "1..4", "--nodes", "5", "--json"]);
    assert_eq!((code(&merged), code(&whole)), (0, 0), "{}", stderr(&merged));
    let value = |output: &Output| serde_json::from_slice::<Value>(&output.stdout).unwrap();
    assert_eq!(value(&merged), value(&whole));

    let failed = folder.join("failed.json");
    fs::write(&failed, r#"{ "runs": 1, "failed": [{ "seed": 9 }] } { "runs": 2, "failed": [] }"#).unwrap();
    let merged = quoring(&["merge", failed.to_str().unwrap(), &files[0]]);
    assert_eq!(
        (code(&merged), &value(&merged)["runs"], &value(&merged)["failed"][0]["seed"]),
        (1, &4.into(), &9.into())
    );
    fs::write(&failed, r#"{ "runs": 1 }"#).unwrap();
    assert_eq!(code(&quoring(&["merge", failed.to_str().unwrap()])), 2);
}

#[test]
fn help_is_printed_on_request() {
    for arguments in [&["help"][..], &["--help"], &["help", "sweep"], &["sweep", "--help"]] {
        let output = quoring(arguments);
        let stdout = String::from_utf8(output.stdout.clone()).unwrap();
        assert_eq!((code(&output), output.stderr.len()), (0, 0), "{arguments:?}");
        assert!(stdout.contains("Usage: quoring"), "{arguments:?}: {stdout}");
        assert_eq!(stdout.contains("--seeds"), arguments.len() == 2, "{arguments:?}: {stdout}");
    }
}

#[test]
fn a_usage_error_shows_the_usage_of_the_command_and_ends_with_exit_code_2() {
    let wrong: [(&[&str], &str); 13] = [
        (&["run", "--nodes", "0"], "run"),
        (&["run", "--nodes", "33"], "run"),
        (&["run", "--seed", "-1"], "run"),
        (&["run", "--entries", "many"], "run"),
        (&["run", "--faults", "some"], "run"),
        (&["run", "--colour"], "run"),
        (&["sweep", "--seeds", "9..1"], "sweep"),
        (&["sweep", "--seeds", "9"], "sweep"),
        (&["sweep"], "sweep"),
        (&["sweep", "--seeds", "1..9", "--shard", "3/3"], "sweep"),
        (&["serve"], "serve"),
        (&["serve", "32"], "serve"),
        (&["frobnicate"], "[COMMAND]"),
    ];
    for (arguments, command) in wrong {
        let output = quoring(arguments);
        let stderr = stderr(&output);
        assert_eq!((code(&output), output.stdout.len()), (2, 0), "{arguments:?}: {stderr}");
        assert!(stderr.starts_with("error: "), "{stderr}");
        assert!(stderr.contains(&format!("\n\nUsage: quoring {command}")), "{stderr}");
    }
}

#[test]
fn an_input_error_is_one_line_and_ends_with_exit_code_2() {
    let wrong: [&[&str]; 3] = [
        &["run", "--entries", "1", "--history", "/no/such/folder/file"],
        &["replicate", "/no/such/file", "--out", "/tmp"],
        &["replicate", "/", "--out", "/tmp"],
    ];
    for arguments in wrong {
        let output = quoring(arguments);
        let (stderr, stdout) = (stderr(&output), &output.stdout);
        assert_eq!((code(&output), stdout.len(), stderr.lines().count()), (2, 0, 1), "{arguments:?}: {stderr}");
        assert!(stderr.starts_with("error: "), "{stderr}");
    }
}

/// covers: K2
#[test]
fn bound_calculates_the_time_without_a_leader_and_the_timeout_for_a_shorter_one() {
    let bound = |timeout: &str, more: &[&str]| {
        let link =
            ["bound", "--round-trip", "2ms", "--write", "5ms", "--within", "300ms", "--json", "--timeout", timeout];
        let output = quoring(&[&link, more].concat());
        (code(&output), serde_json::from_slice::<Value>(&output.stdout).unwrap_or_default())
    };
    let (too_long, result) = bound("1s", &[]);
    assert_eq!((too_long, &result["bound_us"]), (1, &1_478_000.into()));
    let longest = result["within"]["longest_timeout_us"].as_u64().unwrap();
    assert_eq!(bound(&format!("{longest}us"), &[]).0, 0);
    assert_eq!(bound(&format!("{}us", longest + 100), &[]).0, 1);
    assert_eq!(bound(&format!("{longest}us"), &["--witness"]).0, 1, "a witness is asked later");
    assert_eq!(bound("10ms", &[]).0, 2, "less than ten round trips");
}
