//! Tests of `quoring inspect`, `quoring recover` and `quoring wear` with the contents of logs.

use std::ops::RangeInclusive;

use embassy_futures::block_on;
use quoring::store::LogStore;
use quoring::store::file::{FileLog, FileSize};
use quoring::store::medium::Geometry;
use quoring::store::mock::{MockFlash, Tear};
use quoring::store::paged::{Layout, LayoutError, Owner, PagedLog, WearEstimate};
use quoring_core::{Bootstrap, Event, LogIndex, Members, NodeSet, Term};
use quoring_kit::{Setup, node_id, numbers};
use quoring_ring::{DEFAULT_CRC32C, Kind, record_size};
use quoring_sim::cli::wear::Cycle;
use serde_json::{Value, json};

use super::common::*;

const FLASH: Geometry = geometry(8, 1040, 4);

/// Returns a new log of node 2 with these batches.
fn log_with(geometry: Geometry, batches: impl IntoIterator<Item = Vec<u8>>) -> Log {
    let mut log = log_of(2, MockFlash::new(geometry), 128);
    start(&mut log);
    append(&mut log, batches);
    log
}

fn vote(term: u32, incarnation: u64, flags: u8) -> Vec<u8> {
    record(Kind::Vote, term, incarnation, flags, b"")
}

/// Returns a log with a vote for node 1 in term 3, entries 1 to 40, a snapshot of the first 20, and
/// after a restart these batches.
fn usual_log<const N: usize>(batches: [Vec<u8>; N]) -> Log {
    let mut log = log_with(FLASH, [vote(3, 0, 0xC1)].into_iter().chain((1..=40).map(entry)));
    save(&mut log, 20, b"state of the application");
    if N > 0 {
        start(&mut log);
        append(&mut log, batches);
    }
    log
}

/// Returns the usual log after the power has failed during one more entry.
fn torn_log(operations: u64, tear: Tear) -> Log {
    let mut log = usual_log([]);
    log.medium_mut().cut_after(operations, tear);
    block_on(log.append(&entry(41))).unwrap_err();
    log
}

/// Returns the report of a log, and its text with all records.
fn show(log: &Log) -> (Value, String) {
    (inspect(log.medium().image(), ""), quoring("inspect dump --entries").output)
}

#[track_caller]
fn check_result(report: &Value, can_start: bool, beginning: &str) {
    assert!(report["can_start"] == can_start && report["result"].as_str().unwrap().starts_with(beginning), "{report}");
}

/// Returns a field of all pages.
fn of_pages(report: &Value, key: &str) -> Value {
    items(&report["pages"]).map(|page| page[key].clone()).collect()
}

/// Returns the numbers of torn and of damaged items.
fn defects(report: &Value) -> [u64; 2] {
    ["torn", "damaged"].map(|key| items(&of_pages(report, key)).filter_map(Value::as_u64).sum())
}

fn records(report: &Value) -> impl Iterator<Item = &Value> {
    items(&report["pages"]).flat_map(|page| items(&page["items"])).flat_map(|item| items(&item["records"]))
}

#[test]
fn a_log_is_shown_with_all_its_entries() {
    let (report, long) = show(&usual_log([]));
    let result = "a node can start from this log: term 3, vote for node 1, snapshot up to entry 20, entries 1 to 40; \
                  it may vote; a cluster with voters 0, 1, 2";
    has(&report, json!({ "can_start": true, "result": result, "state": { "term": 3, "vote": 1 } }));
    has(&report["medium"], json!({ "node": 2, "cluster": 0xF1A5, "word": 8, "page": 1040, "erased": 0xFF }));
    has(&report["medium"], json!({ "log_pages": 4, "snapshot_pages": 1 }));
    has(&report["snapshots"][0], json!({ "last_index": 20, "bytes": 24 }));
    assert_eq!((of_pages(&report, "votes"), defects(&report)), (json!([1, 0, 0, 0]), [0, 0]));
    assert_eq!(of_pages(&report, "state"), json!(["live", "live", "live", "free"]));
    assert!(records(&report).filter_map(|record| record["index"].as_u64()).eq(1..=40), "each once, in order");

    let short = quoring("inspect dump").text(0);
    assert!(short.starts_with("log of node 2 of cluster 0x0000f1a5\n4 pages of 1040 bytes"), "{short}");
    assert_eq!(short.lines().last(), Some(result));
    contains(&long, "entry 40 of term 3, command, 32 bytes: \"ZZZZZZZZZZZZZZZZZZZZZZZZ\" ...\n");
    assert_eq!(long.lines().count(), short.lines().count() + 2 * 41, "one line for each batch and each record");
}

#[test]
fn records_that_were_replaced_or_are_in_the_snapshot_are_marked() {
    // Another leader replaces the entries from 39 on.
    let (report, _) = show(&usual_log([vote(4, 0, 0xC0), record(Kind::Command, 4, 39, 0, b"new")]));
    let mut records: Vec<_> = records(&report).collect();
    records.sort_by_key(|record| (record["term"].as_u64(), record["index"].as_u64()));
    let uses = [("dead", 1), ("covered", 20), ("live", 18), ("dead", 2), ("live", 2)];
    let uses = uses.map(|(usage, count)| vec![usage; count]).concat();
    assert_eq!(records.iter().map(|record| &record["use"]).collect::<Vec<_>>(), uses);
}

#[test]
fn a_recovering_node_the_voters_of_its_cluster_and_the_first_bytes_of_commands_are_shown() {
    let batches = [
        vote(3, 0, 0),
        record(Kind::Configuration, 3, 1, 0, &Bootstrap { id: 0xB1A7, ..FIRST }.encode()),
        record(Kind::Command, 3, 2, 0, b"put color green"),
        record(Kind::Command, 3, 3, 0, &[0, 0xFF, 7]),
        record(Kind::Session, 3, 4, 0, &[&[0; 16][..], b"add 5"].concat()),
    ];
    let (report, text) = show(&log_with(FLASH, batches));
    has(&report["state"], json!({ "is_voter": false, "bootstrap_id": 0xB1A7, "voters": [0, 1, 2] }));
    assert_eq!(text.matches("cluster 0x").count(), 1, "a cluster has one id: {text}");
    contains(&text, "vote of term 3, recovering\n");
    contains(&text, "\nbootstrap id: 0x0000b1a7, drawn when the cluster began");
    contains(&text, "1 of term 3, configuration, 8 bytes: bootstrap id 0x0000b1a7, a cluster with voters 0, 1, 2\n");
    contains(&text, "1 to 4; it must recover from the other nodes before it votes; a cluster with voters 0, 1, 2");
    for line in ["15 bytes: \"put color green\"\n", "3 bytes: 00 ff 07\n", "21 bytes: \"add 5\"\n"] {
        contains(&text, line);
    }
}

#[test]
fn the_incarnations_of_votes_and_pages_are_shown() {
    // The second begins a page, and counts though it is of an older term.
    let (report, text) = show(&usual_log([vote(3, 5, 0xC1), vote(2, 6, 0x40)]));
    assert_eq!(of_pages(&report, "incarnation"), json!([0, 0, 0, 5]));
    assert!(records(&report).filter_map(|record| record["incarnation"].as_u64()).eq([0, 5, 6]), "only of votes");
    has(&report, json!({ "can_start": true, "state": { "incarnation": 6 } }));
    contains(&text, "vote for node 1, incarnation 6, snapshot up to entry 20");
    contains(&text, "1 vote, begun in incarnation 5\n");
    for vote in ["in term 3 for node 1", "in term 3 for node 1, incarnation 5", "of term 2, incarnation 6"] {
        contains(&text, &format!("vote {vote}\n"));
    }
}

#[test]
fn the_largest_possible_record_is_read() {
    for (limit, page) in [(448, 1024), (1264, 2048), (2896, 4096), (52048, 65536)] {
        let mut log = log_of(2, MockFlash::new(Geometry { page, ..FLASH }), limit);
        start(&mut log);
        append(&mut log, [record(Kind::Command, 1, 1, 0, &vec![0xA5; limit - 16])]);
        has(&inspect(log.medium().image(), ""), json!({ "can_start": true, "state": { "last": 1 } }));
    }
}

#[test]
fn a_node_can_start_from_a_log_with_a_torn_tail() {
    for (operations, tear) in [(0, Tear::Partial), (3, Tear::Partial), (5, Tear::Random)] {
        let report = inspect(torn_log(operations, tear).medium().image(), "");
        assert_eq!((defects(&report), &report["state"]["last"]), ([1, 0], &json!(40)), "{report}");
    }
    // One wrong bit may also have faded after the entry was acknowledged, so the entry is kept.
    let report = inspect(torn_log(7, Tear::AllButOneBit).medium().image(), "");
    assert_eq!((defects(&report), &report["state"]["last"]), ([0, 0], &json!(41)), "{report}");
}

#[test]
fn a_flipped_bit_is_reported_with_page_and_byte_unless_no_node_needs_its_page() {
    let flipped = |offset| {
        let mut flash = usual_log([]).into_medium();
        flash.flip_bit(offset, 3);
        inspect(flash.image(), "")
    };
    // This byte belongs to the first command on the second page. Before it are two page headers, a
    // mark, the batch header and the record header.
    let report = flipped(1040 + 2 * 64 + 16 + 12 + 16 + 5);
    check_result(&report, false, "a node refuses to start: page 1 is damaged at byte 144: ");
    assert_eq!(defects(&report), [0, 1]);
    let report = flipped(300);
    assert_eq!(report["pages"][0]["state"], "skipped", "a snapshot covers it");
    has(&report, json!({ "can_start": true, "state": { "start": 13, "last": 40 } }));
    assert_eq!(of_pages(&flipped(4159), "state"), json!(["live", "live", "live", "not erased"]));
}

#[test]
fn empty_media_are_recognized() {
    for (image, can_start, result) in [
        (&b""[..], false, "this is not a log: the image is empty"),
        (log_with(FLASH, []).medium().image(), true, "a node begins an empty log: all bytes are 0xff, except"),
        (&[0xFF; 4096], true, "a node begins an empty log: all bytes are 0xff"),
        (&[0; 4096], true, "a node begins an empty log: all bytes are 0x00"),
        (b"QUORLOG\0", false, "a node refuses to start: "),
    ] {
        check_result(&inspect(image, ""), can_start, result);
    }
}

#[test]
fn the_existing_pages_of_a_truncated_image_are_shown() {
    let whole = usual_log([]).into_medium();
    for length in [64, 1000, 1040, 3000, 6239] {
        for options in ["--erased ff", "--erased none"] {
            let report = inspect(&whole.image()[..length], options);
            let result = format!("a part of the log is missing: the image ends at byte {length} of 6240; ");
            check_result(&report, false, &result);
            let missing = items(&report["pages"]).filter(|page| page["state"] == "missing").count();
            assert_eq!((missing, defects(&report)), (4_usize.saturating_sub(length / 1040), [0, 0]), "{report}");
        }
    }
}

#[test]
fn a_node_refuses_a_log_of_other_sizes_or_with_purged_entries_that_no_snapshot_covers() {
    for options in ["--word 16", "--log-pages 3", "--snapshot-pages 0"] {
        inspect(usual_log([]).medium().image(), options);
        contains(&quoring(format!("inspect dump {options}")).text(1), "another word size, page size, layout");
    }
    for (erased, options) in [(Some(0x00), ""), (Some(0xFF), ""), (None, "--erased none")] {
        let mut log = log_with(Geometry { erased, ..FLASH }, []);
        fill(&mut log, 1..=200, 1);
        let report = inspect(log.medium().image(), options);
        has(&report, json!({ "can_start": false, "medium": { "erased": erased } }));
        contains(report["result"].as_str().unwrap(), "but no snapshot covers the entries before");
    }
}

#[test]
fn damaged_images_never_cause_other_errors() {
    let (whole, mut random) = (torn_log(4, Tear::Random).into_medium(), quoring_kit::Random::new(7));
    for _ in 0..60 {
        let mut image = whole.image().to_vec();
        for _ in 0..=random.below(20) {
            let at = random.below(image.len());
            image[at] = random.below(256) as u8;
        }
        inspect(&image[..image.len() - random.below(2) * random.below(2000)], "");
    }
}

// `quoring recover`

/// Returns the first configuration and the commands 2 to `last`.
fn commands(last: u64) -> impl Iterator<Item = Vec<u8>> {
    [FIRST.records(CLUSTER, DEFAULT_CRC32C).to_vec()].into_iter().chain((2..=last).map(entry))
}

/// Checks that node 2 continues after `last` as the only voter, and can write.
fn check_continues(store: &mut impl LogStore, last: u64) {
    let recovered = start(store);
    let term = Term(3 + (1 << 24));
    assert_eq!((recovered.last, recovered.hard.term, recovered.hard.is_voter), (LogIndex(last + 1), term, true));
    assert_eq!(*recovered.members(), Members::voters(NodeSet::from_bits(0b100)));
    assert!(recovered.bootstrap_id > 0 && recovered.bootstrap_id.is_multiple_of(2));
    append(store, (last + 2..last + 40).map(entry));
    assert_eq!(start(store).last, LogIndex(last + 39));
}

/// The simulated flash refuses to write a word twice.
#[test]
fn a_changed_image_is_a_valid_log_for_every_word_size_and_erased_value() {
    for word in [1, 4, 8, 16, 32, 256] {
        for (erased, option) in [(Some(0xFF), ""), (Some(0), ""), (None, "--erased none")] {
            // After 13 or 61 entries, the first page is full for some of these words.
            for (last, ordered) in [13, 61, 100].into_iter().flat_map(|last| [(last, true), (last, false)]) {
                let geometry = Geometry { erased, ordered, ..geometry(word, 4096, 4) };
                let mut before = log_with(geometry, commands(last));
                if last == 100 {
                    save(&mut before, 60, b"state");
                }
                write("dump", before.medium().image());
                recover_with_tag(format!("dump --voters 2 --output new {option}")).text(0);
                assert!(read("dump") == before.medium().image(), "the input has changed");
                let shown = quoring(format!("inspect new {option}")).text(0);
                assert!(shown.ends_with("with voters 2, which continues after the loss of a majority\n"), "{shown}");
                check_continues(&mut log_of(2, MockFlash::from_image(geometry, &read("new")), 128), last);
                std::fs::remove_file(path("new")).unwrap();
            }
        }
    }
}

#[test]
fn the_log_in_a_folder_is_shown_and_is_changed_there_unless_a_node_uses_it() {
    let size = FileSize { page: 1 << 17, log_pages: 3, snapshot_pages: 1 };
    let open = || FileLog::<128>::open(path("node"), CLUSTER, node_id(2), size).unwrap();
    let mut running = open();
    check_result(&inspect(read("node/log"), ""), true, "a node begins an empty log: the file has no pages yet");
    start(&mut running);
    append(&mut running, commands(30));
    let before = read("node/log");
    let medium = json!({ "page": 1 << 17, "offset": 4096, "erased": null });
    has(&inspect(&before, ""), json!({ "state": { "last": 30 }, "medium": medium }));
    check_result(&inspect(&before[..before.len() - 1], ""), false, "a node refuses to start: ");
    recover_with_tag("node --voters 2").refused("is in use by another process");
    drop(running);
    wait_for_locks(&path("node"));
    let plan = quoring("recover node --voters 2").text(0);
    assert!(plan.contains("Nothing was written") && plan.contains("may be alive: 0, 1"), "{plan}");
    assert!(read("node/log") == before);
    quoring("recover node --voters 2 --force").refused("--force needs --tag");
    quoring("recover node --voters 2 --force --tag 0x1234").refused("It is another log");
    assert!(read("node/log") == before);
    let tag = plan.lines().find_map(|line| line.strip_prefix("tag: ")).unwrap();
    quoring(format!("recover node --voters 2 --force --tag {tag}")).text(0);
    let after = read("node/log");
    for option in [format!("--force --tag {tag}"), String::new()] {
        let text = quoring(format!("recover node --voters 2 {option}")).text(0);
        assert!(text.contains("continued before") && read("node/log") == after, "{text}");
    }
    check_continues(&mut open(), 30);
}

#[test]
fn an_impossible_request_says_why_and_writes_nothing() {
    let mut log = log_with(geometry(8, 4096, 4), commands(20));
    let whole = log.medium().image().to_vec();
    save(&mut log, 30, b"state");
    for (image, options, reason) in [
        (&whole[..], "2,3", "node 3 is not a member; the members are 0, 1, 2"),
        (&whole, "40", "node 40 is not a member"),
        (&whole, "0", "this is the log of node 2"),
        (&whole, "0,1,2", "at most one other voter"),
        (&whole, "2", "name a new file for the changed image"),
        (&whole, "2 --output dump", "cannot write"),
        (log.medium().image(), "2 --output new", "start node 2 once"),
        (&[0xFF; 6 * 4096], "2 --output new", "there is no log to continue"),
    ] {
        write("dump", image);
        recover_with_tag(format!("dump --voters {options}")).refused(reason);
        assert!(read("dump") == image && !path("new").exists(), "{options}");
    }
}

#[test]
fn a_node_goes_on_alone_with_a_changed_image_of_its_flash() {
    let cluster = Setup::new().start();
    let [survivor, ..] = cluster.led_by_first();
    survivor.commit_numbers(0..20);
    cluster.agree(20);
    cluster.kill();
    write("dump", survivor.store.image());
    recover_with_tag("dump --voters 0 --erased none --output new").text(0);
    survivor.store.set_image(&read("new"));
    survivor.reboot();
    assert_eq!((cluster.leader().id, survivor.poll_event()), (survivor.id, Some(Event::ContinuesAfterLoss)));
    survivor.commit_numbers(20..30);
    assert_eq!(survivor.applied(), numbers(0..30));
}

// `quoring wear`

/// Appends whole batches, allows all earlier entries to be purged, and erases pages in advance.
fn fill(log: &mut Log, entries: RangeInclusive<u64>, batch: u64) {
    for first in entries.step_by(batch as usize) {
        append(log, [(first..first + batch).flat_map(entry).collect()]);
        log.purge(LogIndex(first + batch - 1));
        maintain(log);
    }
}

#[test]
fn the_smallest_page_is_the_one_that_the_store_accepts() {
    let (owner, layout) = (Owner { cluster: CLUSTER, node: node_id(0) }, Layout { log_pages: 3, snapshot_pages: 1 });
    for word in [1, 16, 32, 64, 256] {
        let log = PagedLog::<_, 3, 256, 96>::new(MockFlash::new(geometry(word, 256, 3)), owner, layout);
        let Err(LayoutError::PageTooSmall(least)) = log else { panic!("{word}") };
        let wear = format!("wear --page 256 --word {word} --entry 4 --frame 96 --pages 3 --endurance 1 --rate 1");
        quoring(wear).refused(&format!("use --page {least} or more"));
    }
    assert_eq!(Cycle::new(&WearEstimate { word: 8, page: 320, log_pages: 4 }, 176, 1), None, "it does not fit");
}

/// With some of these sizes, the rest of a batch shifts the batches of the next page.
#[test]
fn the_calculated_wear_equals_the_counted_wear() {
    for (word, page, batch) in [(1, 1024, 1), (8, 2048, 1), (8, 2048, 3), (8, 1040, 7), (16, 4096, 8), (32, 2048, 5)] {
        let mut log = log_with(geometry(word, page, 5), []);
        let (cycle, laps) = (Cycle::new(&log.wear_estimate(), record_size(32) as u32, batch).unwrap(), 20 * 5);
        let [before, after] = [0, laps * cycle.entries].map(|done| {
            fill(&mut log, done + 1..=done + laps * cycle.entries, batch.into());
            log.medium().counters()
        });
        let counted = (after.erases - before.erases, (after.words - before.words) * u64::from(word));
        assert_eq!(counted, (laps * cycle.pages, laps * cycle.programmed), "{word}, {page}, {batch}");
        let wear = &log.medium().wear()[..5];
        assert!(wear.iter().max().unwrap() - wear.iter().min().unwrap() <= 1, "{wear:?}");
    }
}

#[test]
fn the_forecast_has_the_snapshots_that_each_node_saves() {
    let wear = "wear --json --page 4096 --pages 1024 --endurance 100000 --entry 32 --rate 10";
    let usual = quoring(wear).json(0);
    let stated = quoring(format!("{wear} --snapshot-bytes 500 --snapshot-every 4096")).json(0);
    assert_eq!(usual["days"], stated["days"]);
}
