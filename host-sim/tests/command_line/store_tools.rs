//! Tests of `quoring inspect` and `quoring wear`, called as processes.

use std::fs;
use std::path::{Path, PathBuf};

use embassy_futures::block_on;
use quoring::store::LogStore;
use quoring::store::file::{FileLog, FileSize};
use quoring::store::medium::{Geometry, Medium};
use quoring::store::mock::{MockFlash, Tear};
use quoring::store::paged::{Layout, Owner, PagedLog};
use quoring_core::{Bootstrap, LogIndex, NodeId, NodeSet, Recovery};
use quoring_ring::{DEFAULT_CRC32C, Kind, record_size};
use quoring_sim::cli::wear::Cycle;
use serde_json::Value;

use super::common::{CLUSTER, code, command, entry, folder, quoring, record, save};

const FLASH: Geometry = Geometry { word: 8, page: 1040, pages: 6, erased: Some(0xFF), ordered: true };
const LAYOUT: Layout = Layout { log_pages: 4, snapshot_pages: 1 };

type Log<M> = PagedLog<M, 16, 32, 128>;

fn owner() -> Owner {
    Owner { cluster: CLUSTER, node: NodeId::new(2).unwrap() }
}

fn open<M: Medium>(medium: M, layout: Layout) -> Log<M>
where
    M::Error: std::fmt::Debug,
{
    let mut log = Log::new(medium, owner(), layout).unwrap();
    block_on(log.recover(&mut Recovery::new(CLUSTER, DEFAULT_CRC32C))).unwrap();
    log
}

/// Returns a flash with a vote for node 1 in term 3, entries 1 to 40 and a snapshot of the first
/// 20. With `cut`, the power fails during one more entry.
fn flash(cut: Option<(u64, Tear)>) -> MockFlash {
    let mut log = open(MockFlash::new(FLASH), LAYOUT);
    block_on(async {
        log.append(&record(Kind::Vote, 3, 0, 0xC1, b"")).await.unwrap();
        for index in 1..=40 {
            log.append(&entry(index)).await.unwrap();
        }
        save(&mut log, 20, b"state of the application").await;
        if let Some((operations, tear)) = cut {
            log.medium_mut().cut_after(operations, tear);
            log.append(&entry(41)).await.unwrap_err();
        }
    });
    log.into_medium()
}

/// Writes a file for one test.
fn file(name: &str, bytes: &[u8]) -> PathBuf {
    let folder = PathBuf::from(env!("CARGO_TARGET_TMPDIR")).join("store-tools");
    fs::create_dir_all(&folder).unwrap();
    fs::write(folder.join(name), bytes).unwrap();
    folder.join(name)
}

fn text(bytes: &[u8]) -> String {
    String::from_utf8(bytes.to_vec()).unwrap()
}

/// Returns the exit code and the JSON output of `quoring inspect`, which must not change the file.
fn inspect(path: &Path, options: &[&str]) -> (i32, Value) {
    let before = fs::read(path).unwrap();
    let output = quoring(&[&["inspect", path.to_str().unwrap(), "--json"], options].concat());
    assert!(fs::read(path).unwrap() == before, "the inspected file has changed");
    assert!(matches!(code(&output), 0 | 1), "{options:?}: {}", text(&output.stderr));
    let report: Value = serde_json::from_slice(&output.stdout).unwrap();
    assert_eq!(report["can_start"], Value::from(code(&output) == 0));
    (code(&output), report)
}

fn result(report: &Value) -> &str {
    report["result"].as_str().unwrap()
}

fn total(report: &Value, key: &str) -> u64 {
    report["pages"].as_array().unwrap().iter().map(|page| page[key].as_u64().unwrap()).sum()
}

#[test]
fn a_log_is_shown_with_all_its_entries() {
    let path = file("healthy", flash(None).image());
    let (code, report) = inspect(&path, &["--entries"]);
    assert_eq!(code, 0, "{report}");
    let state = "a node can start from this log: term 3, vote for node 1, snapshot up to entry 20, entries 1 to 40";
    assert_eq!(result(&report), format!("{state}; it may vote; a cluster with voters 0, 1, 2"));
    let medium = &report["medium"];
    for (key, value) in [
        ("node", 2),
        ("cluster", 0xF1A5),
        ("word", 8),
        ("page", 1040),
        ("log_pages", 4),
        ("snapshot_pages", 1),
        ("erased", 0xFF),
    ] {
        assert_eq!(medium[key], Value::from(value), "{key}");
    }
    assert_eq!(total(&report, "votes"), 1);
    assert_eq!((total(&report, "torn"), total(&report, "damaged")), (0, 0));
    assert_eq!((&report["state"]["term"], &report["state"]["vote"]), (&3.into(), &1.into()));
    assert_eq!((&report["snapshots"][0]["last_index"], &report["snapshots"][0]["bytes"]), (&20.into(), &24.into()));
    let items = report["pages"].as_array().unwrap().iter().flat_map(|page| page["items"].as_array().cloned().unwrap());
    let records = items.flat_map(|item| item["records"].as_array().cloned().unwrap());
    let found: Vec<u64> = records.filter_map(|record| record["index"].as_u64()).collect();
    assert_eq!(found, (1..=40).collect::<Vec<u64>>(), "each entry once, in order");
}

#[test]
fn records_that_were_replaced_or_are_in_the_snapshot_are_marked() {
    let mut log = open(flash(None), LAYOUT);
    // Another leader replaces the entries from 39 on.
    block_on(async {
        log.append(&record(Kind::Vote, 4, 0, 0xC0, b"")).await.unwrap();
        log.append(&record(Kind::Command, 4, 39, 0, b"new")).await.unwrap();
    });
    let (_, report) = inspect(&file("uses", log.into_medium().image()), &["--entries"]);
    let mut uses: Vec<(u64, Option<u64>, String)> = Vec::new();
    for page in report["pages"].as_array().unwrap() {
        for record in
            page["items"].as_array().into_iter().flatten().flat_map(|item| item["records"].as_array().unwrap())
        {
            let usage = record["use"].as_str().unwrap().into();
            uses.push((record["term"].as_u64().unwrap(), record["index"].as_u64(), usage));
        }
    }
    let of = |wanted: &str| -> Vec<(u64, Option<u64>)> {
        let mut found: Vec<_> =
            uses.iter().filter(|(.., usage)| usage == wanted).map(|(term, index, _)| (*term, *index)).collect();
        found.sort_unstable();
        found
    };
    assert_eq!(of("dead"), [(3, None), (3, Some(39)), (3, Some(40))]);
    assert_eq!(of("covered"), (1..=20).map(|index| (3, Some(index))).collect::<Vec<_>>());
    let live = (21..=38).map(|index| (3, Some(index))).chain([(4, None), (4, Some(39))]);
    assert_eq!(of("live"), live.collect::<Vec<_>>());
}

#[test]
fn the_text_ends_with_the_result_and_lists_records_on_request() {
    let path = file("text", flash(None).image());
    let short = text(&quoring(&["inspect", path.to_str().unwrap()]).stdout);
    assert!(short.starts_with("log of node 2 of cluster 0x0000f1a5\n4 pages of 1040 bytes"), "{short}");
    assert!(short.lines().last().unwrap().starts_with("a node can start from this log: term 3"), "{short}");
    let long = text(&quoring(&["inspect", path.to_str().unwrap(), "--entries"]).stdout);
    assert!(
        long.contains("vote in term 3 for node 1")
            && long.contains("entry 40 of term 3, command, 32 bytes: \"ZZZZZZZZZZZZZZZZZZZZZZZZ\" ...\n"),
        "{long}"
    );
    assert_eq!(long.lines().count(), short.lines().count() + 2 * 41, "one line for each batch and each record");
}

/// covers: N2, N3
#[test]
fn a_recovering_node_and_the_voters_of_its_cluster_are_shown() {
    let mut log = open(MockFlash::new(FLASH), LAYOUT);
    let bootstrap = Bootstrap { id: 0xB1A7, voters: NodeSet::first(3) };
    block_on(async {
        log.append(&record(Kind::Vote, 3, 0, 0, b"")).await.unwrap();
        log.append(&record(Kind::Configuration, 3, 1, 0, &bootstrap.encode())).await.unwrap();
    });
    let path = file("recovering", log.into_medium().image());
    let shown = text(&quoring(&["inspect", path.to_str().unwrap(), "--entries"]).stdout);
    let cluster = "a cluster with voters 0, 1, 2";
    assert_eq!(shown.matches("cluster 0x").count(), 1, "a cluster has one id: {shown}");
    for line in [
        "vote of term 3, recovering\n".into(),
        "\nbootstrap id: 0x0000b1a7, drawn when the cluster began".into(),
        format!("entry 1 of term 3, configuration, 8 bytes: bootstrap id 0x0000b1a7, {cluster}\n"),
        format!("entries 1 to 1; it must recover from the other nodes before it votes; {cluster}"),
    ] {
        assert!(shown.contains(&line), "{line} {shown}");
    }
    let state = &inspect(&path, &[]).1["state"];
    assert_eq!((&state["is_voter"], &state["bootstrap_id"]), (&false.into(), &0xB1A7.into()));
    assert_eq!(state["voters"], Value::from(vec![0, 1, 2]));
}

/// covers: R15
#[test]
fn the_incarnations_of_votes_and_pages_are_shown() {
    let mut log = open(flash(None), LAYOUT);
    // The second begins a page, and counts though it is of an older term.
    for (term, incarnation, flags) in [(3, 5, 0xC1), (2, 6, 0x40)] {
        block_on(log.append(&record(Kind::Vote, term, incarnation, flags, b""))).unwrap();
    }
    let path = file("incarnations", log.medium().image());
    let (code, report) = inspect(&path, &["--entries"]);
    let pages = report["pages"].as_array().unwrap();
    let of_pages: Vec<u64> = pages.iter().filter_map(|page| page["incarnation"].as_u64()).collect();
    assert_eq!(of_pages, [0, 0, 0, 5]);
    let items = pages.iter().flat_map(|page| page["items"].as_array().unwrap());
    let records = items.filter_map(|item| item["records"].as_array()).flatten();
    let of_records: Vec<u64> = records.filter_map(|record| record["incarnation"].as_u64()).collect();
    assert_eq!(of_records, [0, 5, 6], "only votes have an incarnation");
    assert_eq!((code, &report["state"]["incarnation"]), (0, &6.into()), "{report}");
    assert!(result(&report).contains("vote for node 1, incarnation 6, snapshot up to entry 20"), "{report}");
    let shown = text(&quoring(&["inspect", path.to_str().unwrap(), "--entries"]).stdout);
    let votes = [
        "vote in term 3 for node 1\n",
        "vote in term 3 for node 1, incarnation 5\n",
        "vote of term 2, incarnation 6\n",
    ];
    for line in votes.into_iter().chain(["1 vote, begun in incarnation 5\n"]) {
        assert!(shown.contains(line), "{line} {shown}");
    }
}

#[test]
fn the_largest_possible_record_is_read() {
    fn check<const PAGE: u32, const RECORD: usize>() {
        let geometry = Geometry { page: PAGE, ..FLASH };
        let mut log = PagedLog::<_, 16, 32, RECORD>::new(MockFlash::new(geometry), owner(), LAYOUT).unwrap();
        block_on(async {
            log.recover(&mut Recovery::new(CLUSTER, DEFAULT_CRC32C)).await.unwrap();
            log.append(&record(Kind::Command, 1, 1, 0, &vec![0xA5; RECORD - 16])).await.unwrap();
        });
        let too_large = PagedLog::<_, 16, 32, { 1 << 17 }>::new(MockFlash::new(geometry), owner(), LAYOUT);
        assert!(too_large.is_err(), "the record limit must fit the page");
        let (code, report) = inspect(&file(&format!("largest-{PAGE}"), log.medium().image()), &[]);
        assert_eq!((code, &report["state"]["last"]), (0, &1.into()), "{PAGE}: {report}");
    }
    check::<1024, 448>();
    check::<2048, 1264>();
    check::<4096, 2896>();
    check::<65536, 52048>();
}

/// covers: D2
#[test]
fn a_node_can_start_from_a_log_with_a_torn_tail() {
    for (operations, tear) in [(0, Tear::Partial), (3, Tear::Partial), (5, Tear::Random), (7, Tear::AllButOneBit)] {
        let path = file(&format!("torn-{operations}"), flash(Some((operations, tear))).image());
        let (code, report) = inspect(&path, &[]);
        assert_eq!((code, total(&report, "torn"), total(&report, "damaged")), (0, 1, 0), "{operations}: {report}");
        assert_eq!(report["state"]["last"], 40);
    }
}

/// covers: D5
#[test]
fn damage_in_the_middle_is_reported_with_page_and_byte() {
    let mut flash = flash(None);
    // This byte belongs to the first command on the second page. Before it are two page headers, a
    // mark, the batch header and the record header.
    flash.flip_bit(1040 + 2 * 64 + 16 + 12 + 16 + 5, 3);
    let (code, report) = inspect(&file("rot", flash.image()), &[]);
    assert_eq!(code, 1, "{report}");
    assert!(result(&report).starts_with("a node refuses to start: page 1 is damaged at byte 144: "), "{report}");
    assert_eq!(total(&report, "damaged"), 1);
}

#[test]
fn a_damaged_page_is_skipped_if_a_snapshot_covers_it() {
    let mut flash = flash(None);
    flash.flip_bit(300, 3);
    let (code, report) = inspect(&file("skipped", flash.image()), &[]);
    assert_eq!((code, &report["pages"][0]["state"]), (0, &"skipped".into()), "{report}");
    assert_eq!((&report["state"]["start"], &report["state"]["last"]), (&13.into(), &40.into()));
}

#[test]
fn a_free_page_that_is_not_erased_is_shown_as_such() {
    let mut flash = flash(None);
    let states = |report: &Value| {
        report["pages"].as_array().unwrap().iter().map(|page| page["state"].clone()).collect::<Vec<_>>()
    };
    assert_eq!(states(&inspect(&file("blank", flash.image()), &[]).1), ["live", "live", "live", "free"]);
    flash.flip_bit(4159, 0);
    assert_eq!(states(&inspect(&file("not-blank", flash.image()), &[]).1), ["live", "live", "live", "not erased"]);
}

#[test]
fn empty_media_and_foreign_data_are_recognized() {
    let garbage: Vec<u8> = (0..5000_u32).map(|i| (i.wrapping_mul(0x9E37_79B1) >> 24) as u8).collect();
    for (name, bytes, expected_code, expected) in [
        ("empty", Vec::new(), 1, "this is not a log: the image is empty"),
        (
            "started",
            open(MockFlash::new(FLASH), LAYOUT).medium().image().to_vec(),
            0,
            "a node begins an empty log: all bytes are 0xff, except",
        ),
        ("garbage", garbage, 1, "this is not a log: no page of a log was found"),
        ("erased", vec![0xFF; 4096], 0, "a node begins an empty log: all bytes are 0xff"),
        ("zeros", vec![0; 4096], 0, "a node begins an empty log: all bytes are 0x00"),
        ("half-a-file", b"QUORLOG\0".to_vec(), 1, "a node refuses to start: "),
    ] {
        let (code, report) = inspect(&file(name, &bytes), &[]);
        assert_eq!(code, expected_code, "{name}: {report}");
        assert!(result(&report).starts_with(expected), "{name}: {report}");
    }
}

#[test]
fn the_existing_pages_of_a_truncated_image_are_shown() {
    let whole = flash(None).image().to_vec();
    for (length, erased) in
        [64, 1000, 1040, 3000, 6239].into_iter().flat_map(|length| [(length, "ff"), (length, "none")])
    {
        let image = file(&format!("truncated-{length}"), &whole[..length]);
        let (code, report) = inspect(&image, &["--erased", erased]);
        assert_eq!(code, 1, "{length}: {report}");
        let expected = format!("a part of the log is missing: the image ends at byte {length} of 6240; ");
        assert!(result(&report).starts_with(&expected), "{report}");
        let missing = report["pages"].as_array().unwrap().iter().filter(|page| page["state"] == "missing").count();
        assert_eq!(missing, 4_usize.saturating_sub(length / 1040), "{length}: {report}");
        assert_eq!((total(&report, "torn"), total(&report, "damaged")), (0, 0), "{length}: {report}");
    }
}

#[test]
fn the_value_of_erased_bytes_is_detected_or_given() {
    for (erased, options) in [(Some(0x00), &[][..]), (Some(0xFF), &[]), (None, &["--erased", "none"])] {
        let mut log = open(MockFlash::new(Geometry { erased, ..FLASH }), LAYOUT);
        let mut next = 1;
        fill(&mut log, &mut next, 200, 1);
        let (code, report) = inspect(&file(&format!("erased-{erased:?}"), log.medium().image()), options);
        // Some entries were purged, and no snapshot covers them.
        assert_eq!((code, &report["medium"]["erased"]), (1, &Value::from(erased)), "{report}");
        assert!(result(&report).contains("but no snapshot covers the entries before"), "{erased:?}: {report}");
    }
}

#[test]
fn a_node_refuses_to_start_with_other_sizes_than_those_of_the_log() {
    let path = file("sizes", flash(None).image());
    for options in [["--word", "16"], ["--log-pages", "3"], ["--snapshot-pages", "0"]] {
        let (code, report) = inspect(&path, &options);
        assert_eq!(code, 1, "{options:?}: {report}");
        assert!(result(&report).contains("another word size, page size, layout"), "{options:?}: {report}");
    }
}

#[test]
fn the_log_of_a_file_store_is_shown() {
    let folder = folder("file-store");
    let size = FileSize { page: 1 << 17, log_pages: 3, snapshot_pages: 1 };
    let path = folder.join("log");
    {
        let mut log: FileLog = FileLog::open(&folder, CLUSTER, NodeId::new(2).unwrap(), size).unwrap();
        assert_eq!(result(&inspect(&path, &[]).1), "a node begins an empty log: the file has no pages yet");
        block_on(async {
            log.recover(&mut Recovery::new(CLUSTER, DEFAULT_CRC32C)).await.unwrap();
            for index in 1..=9 {
                log.append(&entry(index)).await.unwrap();
            }
        });
    }
    let (code, report) = inspect(&path, &[]);
    assert_eq!((code, &report["state"]["last"], &report["medium"]["erased"]), (0, &9.into(), &Value::Null), "{report}");
    let of_folder = quoring(&["inspect", folder.to_str().unwrap(), "--json"]);
    assert_eq!(serde_json::from_slice::<Value>(&of_folder.stdout).unwrap(), report, "the folder names its log");
    assert_eq!((&report["medium"]["page"], &report["medium"]["offset"]), (&(1 << 17).into(), &4096.into()));
    let bytes = fs::read(&path).unwrap();
    let (code, report) = inspect(&file("short-file", &bytes[..bytes.len() - 1]), &[]);
    assert_eq!(code, 1, "{report}");
    assert!(result(&report).starts_with("a node refuses to start: "), "{report}");
}

#[test]
fn damaged_images_never_cause_other_errors() {
    let (whole, mut random) = (flash(Some((4, Tear::Random))).image().to_vec(), quoring_kit::Random::new(7));
    let mut below = |bound| random.below(bound);
    for round in 0..60 {
        let mut image = whole.clone();
        for _ in 0..=below(20) {
            let at = below(image.len());
            image[at] = below(256) as u8;
        }
        image.truncate(image.len() - below(2) * below(2000));
        // `inspect` asserts that the exit code is 0 or 1.
        inspect(&file(&format!("mutated-{round}"), &image), &["--entries"]);
    }
}

#[test]
fn sizes_can_have_units() {
    let wear = |page| {
        let options = ["wear", "--pages", "8", "--endurance", "10000", "--entry", "32", "--rate", "1", "--page", page];
        let output = quoring(&options);
        assert_eq!(code(&output), 0, "{}", text(&output.stderr));
        text(&output.stdout)
    };
    assert_eq!((wear("2k"), wear("4KiB")), (wear("2048"), wear("4096")));
}

#[test]
fn the_first_bytes_of_commands_are_shown_as_text_or_numbers() {
    let mut log = open(MockFlash::new(FLASH), LAYOUT);
    block_on(async {
        log.append(&record(Kind::Command, 3, 1, 0, b"put color green")).await.unwrap();
        log.append(&record(Kind::Command, 3, 2, 0, &[0, 0xFF, 7])).await.unwrap();
        log.append(&record(Kind::Session, 3, 3, 0, &[&[0; 16][..], b"add 5"].concat())).await.unwrap();
    });
    let path = file("commands", log.into_medium().image());
    let shown = text(&quoring(&["inspect", path.to_str().unwrap(), "--entries"]).stdout);
    for line in ["15 bytes: \"put color green\"\n", "3 bytes: 00 ff 07\n", "21 bytes: \"add 5\"\n"] {
        assert!(shown.contains(line), "{line} {shown}");
    }
}

#[test]
fn a_usage_error_shows_the_usage_of_the_command_and_ends_with_exit_code_2() {
    let path = file("usage", flash(None).image());
    let path = path.to_str().unwrap();
    let wear = ["wear", "--pages", "8", "--endurance", "10000", "--entry", "32", "--rate", "1", "--page"];
    let wrong: [&[&str]; 5] = [
        &["inspect", path, "--word", "3"],
        &["inspect", path, "--erased", "fff"],
        &["wear", "--page", "2048"],
        &[&wear[..], &["2x"]].concat(),
        &[&wear[..], &["2048", "--snapshot-bytes", "9"]].concat(),
    ];
    for arguments in wrong {
        let output = quoring(arguments);
        let stderr = text(&output.stderr);
        assert_eq!((code(&output), output.stdout.len()), (2, 0), "{arguments:?}: {stderr}");
        let usage = format!("\n\nUsage: quoring {} ", arguments[0]);
        assert!(stderr.starts_with("error: ") && stderr.contains(&usage), "{stderr}");
    }
}

#[test]
fn an_input_error_is_one_line_and_ends_with_exit_code_2() {
    let path = file("input", flash(None).image());
    let path = path.to_str().unwrap();
    let wear = ["wear", "--pages", "8", "--endurance", "10000", "--entry", "32", "--rate", "1", "--page"];
    let wrong: [&[&str]; 5] = [
        &["inspect", "/no/such/file"],
        &["inspect", "/"],
        &["inspect", path, "--offset", "1000000"],
        &[&wear[..], &["100"]].concat(),
        &[&wear[..], &["128"]].concat(),
    ];
    for arguments in wrong {
        let output = quoring(arguments);
        let (stderr, stdout) = (text(&output.stderr), &output.stdout);
        assert_eq!((code(&output), stdout.len(), stderr.lines().count()), (2, 0, 1), "{arguments:?}: {stderr}");
        assert!(stderr.starts_with("error: "), "{stderr}");
    }
}

/// Appends whole batches, allows all earlier entries to be purged, and erases pages in advance.
fn fill(log: &mut Log<MockFlash>, next: &mut u64, entries: u64, batch: u64) {
    let until = *next + entries;
    while *next < until {
        let records: Vec<u8> = (*next..*next + batch).flat_map(entry).collect();
        *next += batch;
        block_on(async {
            log.append(&records).await.unwrap();
            log.purge(LogIndex(*next - 1));
            while log.maintain().await.unwrap() {}
        });
    }
}

/// covers: D8
#[test]
fn the_calculated_wear_equals_the_counted_wear() {
    for (word, page, batch) in [(1, 1024, 1), (8, 2048, 1), (8, 2048, 3), (8, 1040, 7), (16, 4096, 8), (32, 2048, 5)] {
        let geometry = Geometry { word, page, pages: 5, ..FLASH };
        let mut log = open(MockFlash::new(geometry), Layout { log_pages: 5, snapshot_pages: 0 });
        let cycle = Cycle::new(&log.wear_estimate(), record_size(32) as u32, batch as u32).unwrap();
        let (laps, mut next) = (20 * 5, 1);
        let entries = laps * cycle.entries;
        fill(&mut log, &mut next, entries, batch);
        let before = log.medium().counters();
        fill(&mut log, &mut next, entries, batch);
        let after = log.medium().counters();
        let counted = Cycle {
            pages: after.erases - before.erases,
            entries,
            programmed: (after.words - before.words) * u64::from(word),
        };
        let expected = Cycle { pages: laps * cycle.pages, entries, programmed: laps * cycle.programmed };
        assert_eq!(counted, expected, "words of {word}, pages of {page}, {batch} at a time");
        let wear = log.medium().wear();
        assert!(wear.iter().max().unwrap() - wear.iter().min().unwrap() <= 1, "{wear:?}");
    }
}

/// Compares the forecast with a log that takes snapshots. The difference of up to 0.2 per cent
/// comes from the last page, which is only partly full.
/// covers: D8
#[test]
fn the_forecast_equals_the_counted_wear() {
    let (entries, every, bytes) = (20_000_u64, 50, 900_usize);
    let flash = "wear --json --page 1040 --pages 4 --word 8 --endurance 10000";
    let load = "--entry 32 --rate 0.5 --batch 2 --snapshot-bytes 900 --snapshot-every 50";
    let output = command().args(flash.split(' ')).args(load.split(' ')).output().unwrap();
    assert_eq!(code(&output), 0, "{}", text(&output.stderr));
    let forecast: Value = serde_json::from_slice(&output.stdout).unwrap();

    let mut log = open(MockFlash::new(FLASH), LAYOUT);
    let mut next = 1;
    for _ in 0..entries / every {
        fill(&mut log, &mut next, every, 2);
        block_on(save(&mut log, next - 1, &vec![0x77; bytes]));
    }
    let flash = log.into_medium();
    let near = |counted: f64, key: &Value, what: &str| {
        let forecast = key.as_f64().unwrap();
        assert!((counted / forecast - 1.0).abs() < 0.002, "{what}: counted {counted}, forecast {forecast}");
    };
    let days = entries as f64 / 0.5 / 86_400.0;
    let worst = |pages: &[u32]| f64::from(*pages.iter().max().unwrap()) / days;
    let (log_wear, slot_wear) = flash.wear().split_at(4);
    near(flash.counters().words as f64 * 8.0 / entries as f64, &forecast["bytes_per_entry"], "bytes");
    near(worst(log_wear), &forecast["log"]["erases_per_page_and_day"], "erases of the log");
    near(worst(slot_wear), &forecast["snapshots"]["erases_per_page_and_day"], "erases of snapshots");
    near(10_000.0 / worst(flash.wear()), &forecast["days"], "days");
}
