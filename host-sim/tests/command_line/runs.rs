//! Tests of the commands that simulate and calculate, and of wrong usage.

use std::fs::File;
use std::process::Command;

use quoring_kit::Ended;
use serde_json::{Value, json};

use super::common::{Expected, contains, has, path, quoring, read, write};

const GUIDE: &[u8] = include_bytes!("../../data/field-guide.txt");

#[test]
fn replicate_gives_every_node_exactly_the_file() {
    let long = [vec![b'x'; 8000], b"\n".to_vec(), vec![0xFF; 8170]].concat();
    for text in [&b""[..], b"\n\n\n", b"first\nsecond", b"\x00\xFF\xC3\x28\r\n", GUIDE, &long] {
        write("file", text);
        for faults in ["none", "all"] {
            quoring(format!("replicate file --out {faults} --nodes 3 --faults {faults}")).text(0);
            assert!((0..3).all(|id| read(&format!("{faults}/node-{id}.log")) == text));
        }
    }
    write("file", [&long[..], b"\n"].concat());
    quoring("replicate file --out out").refused("line 2 has 8171 bytes");
    quoring("run --lines file").refused("nodes with a medium ring accept lines of up to 954 bytes");
    assert!(!path("out/node-0.log").exists() && !path("all/node-3.log").exists());
}

/// When `replicate` fails, it prints a `replay` command with these options.
#[test]
fn run_and_replay_repeat_the_replication_of_a_file() {
    write("file", GUIDE);
    let report = |command| {
        let text = quoring(format!("{command} --nodes 3 --faults all --seed 11")).text(0);
        text.split_once("node  role").unwrap().1.to_owned()
    };
    let first = report("replicate file --out out");
    assert_eq!(report("run --ring wide --lines file"), first);
    assert_eq!(report("replay --trace --ring wide --lines file"), first);
    quoring("run --lines file --entries 5").refused("cannot be used with");
    write("it's", "");
    let command = r"quoring run --seed 7 --nodes 3 --lines 'it'\''s' --faults all --ring wide --witness all";
    contains(&quoring("run --lines it's --seed 7 --nodes 3 --ring wide --witness all").text(0), command);
}

#[test]
fn run_and_sweep_print_their_reports_as_json() {
    let report = quoring("run --seed 7 --nodes 5 --entries 500 --faults all --json").json(0);
    let faults = "dropped duplicated reordered corrupted partitions crashes power_losses torn_writes store_stalls \
                  flash_failures bit_rot snapshots_installed snapshots_interrupted clock_stops";
    let actions = "streams_at_follower items_forwarded sessions_expired reads_at_follower transfers member_changes \
                   incarnations";
    let sums = "elections virtual_ms ram_bytes_per_node snapshots_saved purged_pages erases most_erases_of_a_page";
    for (counts, keys) in [(&report, sums), (&report["faults"], faults), (&report["clients"], actions)] {
        keys.split(' ').for_each(|key| assert!(counts[key].is_u64(), "{key}"));
    }
    let sizes = [quoring_sim::Fault::ALL.len(), quoring_sim::Action::ALL.len()];
    assert_eq!(["faults", "clients"].map(|key| report[key].as_object().unwrap().len()), sizes, "all names differ");
    has(&report, json!({ "seed": 7, "nodes": 5, "entries": 500, "committed": 500, "applied_min": 500 }));
    has(&report, json!({ "allocations": 0, "allocated_bytes": 0, "violations": [] }));

    let report = quoring("sweep --seeds 1..6 --nodes 3 --entries 100 --jobs 2 --json").json(0);
    has(&report, json!({ "runs": 6, "committed": 600, "failed": [] }));
    assert!(report["faults"]["dropped"].as_u64() > Some(0));
    let liveness = "commands_in_storms commands_between_storms commands_checked_ms output_checked_ms lease_ms";
    liveness.split(' ').for_each(|key| assert!(report["liveness"][key].as_u64() > Some(0), "{key}"));
    quoring_sim::KnownLimit::ALL.into_iter().for_each(|limit| assert!(report["known_limits"][limit.name()].is_u64()));
    let text = quoring("sweep --seeds 1..1 --nodes 3 --entries 100").text(0);
    for line in ["commands completed in fault storms", "commands checked for", "runs classified by a known limit"] {
        contains(&text, line);
    }
}

#[test]
fn a_replay_has_the_same_trace_and_another_seed_has_not() {
    let command = |seed| format!("replay --seed {seed} --nodes 3 --entries 100 --faults all --trace");
    let [first, again, other] = [5, 5, 6].map(|seed| quoring(command(seed)).text(0));
    assert!(first.len() > 10_000 && first == again && first != other);
    assert!(first.starts_with(&format!("# quoring {}\n# time", command(5))));
    contains(&first, "#       time  who  what         detail\n    0.000000  sim  hardware     words");
    assert!(!first.contains(" \n"));
}

#[test]
fn the_seed_chooses_the_front_ends_and_the_scheduler() {
    let trace = |seed| quoring(format!("replay --seed {seed} --nodes 1 --entries 1 --faults none --trace")).text(0);
    let traces: String = (1..=20).map(trace).collect();
    for scheduler in ["all tasks in one future", "separate tasks"] {
        contains(&traces, scheduler);
    }
    for front_ends in ["asynchronous nodes;", "plain nodes", "mixed front ends;"] {
        contains(&traces, front_ends);
    }
}

#[test]
fn a_chosen_front_end_is_used_and_is_part_of_the_command_that_repeats_the_run() {
    for front_end in ["asynchronous", "plain"] {
        let options = format!("--seed 1 --nodes 1 --entries 1 --faults none --front-end {front_end}");
        let replay = format!("replay {options} --trace");
        contains(&quoring(format!("run {options} --json")).text(0), &replay);
        contains(&quoring(replay).text(0), &format!("number 1, {front_end}"));
    }
}

#[test]
#[cfg_attr(not(unix), ignore = "needs a shell")]
fn the_merged_results_of_all_jobs_are_those_of_one_sweep() {
    let programs = std::path::Path::new(env!("CARGO_BIN_EXE_quoring")).parent().unwrap();
    for job in ["0", "1", "2"] {
        let mut script = Command::new("sh");
        script.arg(concat!(env!("CARGO_MANIFEST_DIR"), "/jobs/slurm.sh")).current_dir(path(""));
        script.env("PATH", format!("{}:{}", programs.display(), std::env::var("PATH").unwrap()));
        script.envs([("SEEDS", "1..4"), ("SLURM_ARRAY_TASK_ID", job), ("SLURM_ARRAY_TASK_COUNT", "3")]);
        assert!(script.status().unwrap().success());
    }
    let merged = quoring("merge sweep-0.json sweep-1.json sweep-2.json").json(0);
    assert_eq!(merged, quoring("sweep --seeds 1..4 --nodes 5 --json").json(0));
    write("failed", r#"{ "runs": 1, "failed": [{ "seed": 9 }] } { "runs": 2, "failed": [] }"#);
    has(&quoring("merge failed sweep-0.json").json(1), json!({ "runs": 4, "failed": [{ "seed": 9 }] }));
}

fn result(first: u64, last: u64) -> Value {
    let runs = last - first + 1;
    json!({ "first_seed": first, "last_seed": last, "runs": runs, "faults": { "crashes": 3 * runs }, "failed": [] })
}

#[test]
fn merge_gives_the_same_sum_however_the_results_were_saved() {
    let (a, b) = (result(1, 2), result(3, 5));
    let windows = format!("\u{feff}{a:#}\n\u{feff}{b:#}\n").replace('\n', "\r\n");
    for content in [
        windows.clone().into_bytes(),
        windows.encode_utf16().flat_map(u16::to_le_bytes).collect(),
        format!("\u{feff}{a}\u{feff}{b}").into_bytes(),
        format!("{:#}", json!([a, b])).into_bytes(),
        [b"gr\xFCn\n", format!("[INFO] job 1\n{a:#}\n{{\"level\":\"info\"}}\n{b:#}\nreal 0m3s").as_bytes()].concat(),
        format!("{b}\n{a}\n{b:#}").into_bytes(),
    ] {
        write("file", content);
        assert_eq!(quoring("merge file").json(0), result(1, 5));
    }
}

#[test]
fn merge_warns_of_seeds_that_are_missing_or_come_twice() {
    write("0", result(1, 4).to_string());
    for (second, warning) in [
        (result(1, 4), "0 and 1 have the same result for seeds 1..4; it counts once"),
        (result(3, 9), "seeds 3..4 count twice"),
        (result(7, 9), "no result has seeds 5..6"),
        (result(5, 9), ""),
    ] {
        write("1", second.to_string());
        let Ended { code, messages, .. } = quoring("merge 0 1");
        assert!(code == 0 && messages.contains(warning) && messages.is_empty() == warning.is_empty(), "{messages}");
    }
}

#[test]
fn merge_refuses_a_file_that_would_make_the_sum_wrong() {
    write("0", result(1, 2).to_string());
    let whole = format!("{:#}", result(3, 5));
    let runs = |runs: &str| whole.replace("\"runs\": 3", &format!("\"runs\": {runs}"));
    for (content, reason) in [
        (String::new(), "contains no result"),
        ("result    OK: no check failed in 3 runs".into(), "contains no result"),
        (r#"{ "runs": 1 }"#.into(), "something other than results"),
        (format!("started\n{}", &whole[..40]), "from line 2 on is not complete JSON"),
        (format!("{}\n{whole}", &whole[1..]), "has no beginning"),
        (format!("[pod] {}\n{whole}", result(6, 7)), "without a prefix"),
        (runs("-3"), "not a count"),
        (runs("1e30"), "not a count"),
        (runs("\"3\""), "\"runs\" is \"3\""),
        (runs(&u64::MAX.to_string()), "too large to be true"),
        (whole.replace(": 9", ": null"), "\"crashes\" is null"),
        (whole.replace(": 9", ": {}"), "\"crashes\" is a count in one result"),
        (whole.replace(": 5", ": 2"), "larger than \"last_seed\""),
    ] {
        write("1", content);
        assert_eq!(quoring("merge 0 1").refused("cannot merge 1: ").refused(reason).output, "");
    }
}

#[test]
fn folders_huge_files_and_endless_devices_are_refused_with_the_limit() {
    let commands = [("merge", 64), ("replicate --out out", 64), ("inspect", 256), ("replay --recording", 256)];
    for (command, limit) in commands {
        File::create(path("huge")).unwrap().set_len((limit << 20) + 1).unwrap();
        let refuses = |file: &str, words: &str| quoring(format!("{command} {file}")).refused(words);
        refuses("huge", &format!("read huge: it has more than {limit} MiB, the limit for a file"));
        refuses(".", if command == "inspect" { "no file 'log'" } else { "read .: it is a folder" });
        if cfg!(unix) {
            refuses("/dev/zero", "read /dev/zero: it has more than 64 MiB, the limit for a device");
        }
    }
    write("huge", vec![b'\n'; 1_000_001]);
    quoring("replicate huge --out out").refused("more than 1000000 lines");
}

#[test]
fn help_is_printed_on_request() {
    for arguments in ["help", "--help", "help sweep", "sweep --help"] {
        let Ended { code, output, messages } = quoring(arguments);
        assert!(code == 0 && messages.is_empty() && output.contains("Usage: quoring"), "{arguments}: {output}");
        assert_eq!(output.contains("--seeds"), arguments.contains("sweep"), "{arguments}: {output}");
    }
}

const BOUND: &str = "bound --json --round-trip 2ms";
const WEAR: &str = "wear --pages 8 --endurance 10000 --entry 32 --rate 1 --page";

#[test]
fn a_usage_error_says_what_is_wrong_and_points_to_the_help() {
    let wrong = format!(
        "run --nodes 0; run --nodes 33; run --seed -1; run --entries many; run --faults some; run --colour; sweep; \
         sweep --seeds 9..1; sweep --seeds 9; sweep --seeds 1..9 --shard 3/3; serve; serve 32; replicate; \
         inspect dump --word 3; inspect dump --erased fff; wear --page 2048; {WEAR} 2x; {WEAR} 2048 --snapshot-bytes 9"
    );
    for arguments in wrong.split("; ") {
        assert_eq!(quoring(arguments).refused("--help").output, "", "{arguments}");
    }
    quoring("frobnicate").refused("\n\nUsage: quoring [OPTIONS]\n       quoring <COMMAND>");
    quoring("run --nodes 33").refused("error: invalid value '33' for '--nodes <N>'").refused("--help");
    quoring("replicate").refused("<FILE>");
}

#[test]
fn an_input_error_is_one_line() {
    write("dump", [0xFF; 4096]);
    let wrong = format!(
        "run --entries 1 --history no/file; replicate no/file --out out; replicate . --out out; inspect no/file; \
         inspect .; inspect dump --offset 1000000; {WEAR} 100; {WEAR} 128"
    );
    for arguments in wrong.split("; ") {
        let ended = quoring(arguments).refused("");
        assert_eq!((&*ended.output, ended.messages.lines().count()), ("", 1), "{arguments}");
    }
}

#[test]
fn sizes_and_times_can_have_units() {
    write("dump", "x");
    for (size, bytes) in [("2k", 2048), ("4KiB", 4096), ("1.5kB", 1536), ("1M", 1 << 20), ("0X8_C0fb", 0x8_C0FB)] {
        quoring(format!("inspect dump --offset {size}")).refused(&format!("byte {bytes} is beyond"));
    }
    for size in ["", "k", "-1", "0x", "0x4k", "0x100000000", "2x", "5000M", "2k2", "32", "2M"] {
        quoring(format!("{WEAR}={size}")).refused("invalid value");
    }
    quoring(format!("{WEAR} 1M")).text(0);
    let within = |time: &str| quoring(format!("{BOUND} --write 0ms --timeout 1s --within={time}"));
    for (time, micros) in [("300us", 300), ("20ms", 20_000), ("20", 20_000), ("0.5s", 500_000), ("2msec", 2_000)] {
        assert_eq!(within(time).json(1)["within"]["us"], micros);
    }
    for time in ["", "0.5", "ms", "-1ms", "2h", "NaNs", "4000s"] {
        within(time).refused("invalid value");
    }
}

#[test]
fn bound_calculates_the_time_without_a_leader_and_the_timeout_for_a_shorter_one() {
    let bound = |timeout: &str| quoring(format!("{BOUND} --write 5ms --within 300ms --timeout {timeout}"));
    let result = bound("1s").json(1);
    assert_eq!(result["bound_us"], 1_478_000);
    let longest = result["within"]["longest_timeout_us"].as_u64().unwrap();
    assert_eq!([longest, longest + 100].map(|timeout| bound(&format!("{timeout}us")).code), [0, 1]);
    assert_eq!(bound(&format!("{longest}us --witness")).code, 1, "a witness is asked later");
    bound("10ms").refused("ten round trips");
}

#[test]
fn bound_calculates_the_shortest_timeout_with_which_the_output_stays() {
    let bound = |more: &str| quoring(format!("{BOUND} --write 5ms --erase 85ms {more}"));
    let shortest = |more: &str| bound(more).json(0)["shortest_timeout_us"].as_u64().unwrap();
    assert_eq!(shortest("--heartbeat 10ms"), 90_000 + 10 * 2000);
    assert_eq!(shortest("--heartbeat 1s"), 3_000_000);
    assert_eq!(shortest("--lease --drift 0 --heartbeat 10ms"), 4 * 90_000 + 2 * 10_000 + 10 * 2000);
    assert_eq!(shortest("--lease --drift 0 --heartbeat 10ms --background"), 4 * 5000 + 2 * 10_000 + 10 * 2000);
    assert_eq!(shortest("--lease --drift 0 --heartbeat 10ms --background --half-duplex"), 60_000);
    bound("--half-duplex --heartbeat 3ms").refused("two round trips");
    let long_erase = quoring(format!("{BOUND} --write 5ms --erase 3s --background")).json(0);
    assert_eq!(long_erase["shortest_timeout_us"], 3_005_000);
    let usual = shortest("--lease");
    assert!(shortest("--lease --drift 60000") > usual * 112 / 100);
    assert_eq!(bound(&format!("--lease --timeout {usual}us")).code, 0);
    assert_eq!(bound(&format!("--lease --timeout {}us", usual - 1000)).json(1)["timeout_holds"], false);
}

#[test]
fn bound_calculates_the_time_without_a_driver() {
    let bound = |more: &str| quoring(format!("{BOUND} --write 5ms --lease {more}"));
    let gap = |more: &str| bound(more).json(0)["without_driver_us"].as_u64().unwrap();
    assert!(gap("--timeout 1s --witness") > gap("--timeout 1s") + 1_000_000);
    let longest = &bound("--timeout 1s --within 300ms").json(1)["within"]["longest_timeout_us"];
    assert!((299_900..=300_000).contains(&gap(&format!("--timeout {longest}us"))));
    assert!(bound("--within 80ms").json(1)["within"]["longest_timeout_us"].is_null(), "that lease would not last");
}

#[test]
fn bound_suits_the_slower_of_two_links_alone() {
    let bound = |links: &str| quoring(format!("bound --lease --write 5ms --within 900ms {links}"));
    let cases = [
        ("2ms --second-round-trip 9ms", "second", "9ms"),
        ("9ms --second-round-trip 2ms --second-half-duplex", "first", "9ms"),
        ("9ms --half-duplex --second-round-trip 2ms", "first", "9ms --half-duplex"),
        ("9ms --second-round-trip 9ms --second-half-duplex", "second", "9ms --half-duplex"),
    ];
    for (links, slower, alone) in cases {
        let mut expected = bound(&format!("--json --round-trip {alone}")).json(0);
        expected["slower_link"] = slower.into();
        assert_eq!(bound(&format!("--json --round-trip {links}")).json(0), expected, "{links}");
        let text = bound(&format!("--round-trip {alone}")).text(0);
        let expected = format!("The {slower} link decides, with its round trip of 9 ms.\n{text}");
        assert_eq!(bound(&format!("--round-trip {links}")).text(0), expected);
    }
    assert_eq!(bound("--round-trip 2ms --timeout 100ms").code, 0);
    assert_eq!(bound("--round-trip 2ms --timeout 100ms --second-round-trip 9ms").code, 1);
    bound("--round-trip 2ms --second-half-duplex").refused("--second-round-trip");
}

#[test]
fn bound_leaves_time_between_heartbeats_on_a_faster_link_that_is_half_duplex() {
    let links = "bound --write 1ms --round-trip 10ms --second-round-trip 9ms --second-half-duplex";
    let words = ["The first link decides", "The second link sets the heartbeat interval", "interval of 18 ms"];
    quoring_kit::assert_contains(&quoring(links).text(0), &words);
    quoring(format!("{links} --heartbeat 17ms")).refused("at least 18 ms");
}

#[test]
fn bound_prints_what_the_guide_shows() {
    let page = include_str!("../../../drivers/guide/tuning.md");
    let examples = Vec::from_iter(page.split("$ quoring ").skip(1).filter_map(|rest| rest.split_once('\n')));
    assert!(!examples.is_empty());
    for (arguments, shown) in examples {
        let printed = quoring(arguments).text(i32::from(arguments.contains("--within")));
        assert!(shown.starts_with(&printed), "{printed}");
    }
}
