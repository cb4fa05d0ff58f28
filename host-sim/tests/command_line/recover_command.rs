//! Tests of `quoring recover`, called as a process.

use std::fs;
use std::path::{Path, PathBuf};

use embassy_futures::block_on;
use quoring::store::LogStore;
use quoring::store::file::{FileLog, FileSize};
use quoring::store::medium::Geometry;
use quoring::store::mock::MockFlash;
use quoring::store::paged::{Layout, Owner, PagedLog};
use quoring_core::{Event, LogIndex, Members, NodeId, NodeSet, Term};
use quoring_kit::{Cluster, node_id, numbers};
use quoring_ring::DEFAULT_CRC32C;

use super::common::{CLUSTER, FIRST, entry, folder, quoring, save, start, wait_for_locks};

const LAYOUT: Layout = Layout { log_pages: 4, snapshot_pages: 1 };
const FLASH: Geometry = Geometry { word: 8, page: 4096, pages: 6, erased: Some(0xFF), ordered: true };
const SIZE: FileSize = FileSize { page: 1 << 12, log_pages: 4, snapshot_pages: 1 };

type Log = PagedLog<MockFlash, 4, 256, 128>;

/// Runs `quoring recover` for node 2 as the only voter. Returns the exit code and both outputs.
fn recover(path: &Path, options: &[&str]) -> (i32, String) {
    let voters = if options.contains(&"--voters") { &[][..] } else { &["--voters", "2"] };
    let output = quoring(&[&["recover", path.to_str().unwrap()], voters, options].concat());
    let text = [output.stdout, output.stderr].concat();
    (output.status.code().unwrap(), String::from_utf8(text).unwrap())
}

/// Returns the last line that `quoring inspect` shows.
fn inspect(path: &Path, options: &[&str]) -> String {
    let shown = quoring(&[&["inspect", path.to_str().unwrap()], options].concat()).stdout;
    String::from_utf8(shown).unwrap().lines().last().unwrap().into()
}

/// Writes an image to an empty folder. Returns its path and one for the changed image.
fn files(name: &str, image: &[u8]) -> (PathBuf, PathBuf) {
    let folder = folder(name);
    fs::write(folder.join("flash"), image).unwrap();
    (folder.join("flash"), folder.join("changed"))
}

/// Writes the first configuration and the commands 2 to `last`.
fn fill(store: &mut impl LogStore, last: u64) {
    start(store);
    block_on(store.append(&FIRST.records(CLUSTER, DEFAULT_CRC32C))).unwrap();
    (2..=last).for_each(|index| block_on(store.append(&entry(index))).unwrap());
}

fn log(flash: MockFlash) -> Log {
    let owner = Owner { cluster: CLUSTER, node: NodeId::new(2).unwrap() };
    Log::new(flash, owner, LAYOUT).unwrap()
}

/// Checks that node 2 continues after `last` as the only voter, and can write.
fn check(store: &mut impl LogStore, last: u64) {
    let recovered = start(store);
    assert_eq!((recovered.last, recovered.hard.term, recovered.hard.is_voter), (LogIndex(last + 1), Term(4), true));
    assert_eq!(*recovered.members(), Members::voters(NodeSet::from_bits(0b100)));
    assert!(recovered.bootstrap_id > 0 && recovered.bootstrap_id.is_multiple_of(2));
    (last + 2..last + 40).for_each(|index| block_on(store.append(&entry(index))).unwrap());
    assert_eq!(start(store).last, LogIndex(last + 39));
}

/// The simulated flash refuses to write a word twice.
///
/// covers: M1, D7
#[test]
fn a_changed_image_is_a_valid_log_for_every_word_size_and_erased_value() {
    for word in [1, 4, 8, 16, 32, 256] {
        for (erased, option) in [(Some(0xFF), &[][..]), (Some(0), &[]), (None, &["--erased", "none"])] {
            // After 13 or 61 entries, the first page is full for some of these words.
            for last in [13, 61, 100] {
                for ordered in [true, false] {
                    let geometry = Geometry { word, erased, ordered, ..FLASH };
                    let mut before = log(MockFlash::new(geometry));
                    fill(&mut before, last);
                    if last == 100 {
                        block_on(save(&mut before, 60, b"state"));
                    }
                    let image = before.medium().image();
                    let (path, changed) = files(&format!("{word}-{erased:?}"), image);
                    let force = [&["--force", "--output", changed.to_str().unwrap()], option].concat();
                    let (code, text) = recover(&path, &force);
                    assert_eq!(code, 0, "{geometry:?}, {last} entries: {text}");
                    assert!(fs::read(&path).unwrap() == image, "the input has changed");
                    let shown = inspect(&changed, option);
                    assert!(shown.ends_with("with voters 2, which continues after the loss of a majority"), "{shown}");
                    check(&mut log(MockFlash::from_image(geometry, &fs::read(&changed).unwrap())), last);
                }
            }
        }
    }
}

/// covers: M1, D7, N1
#[test]
fn the_log_in_a_folder_is_changed_there_unless_a_node_uses_it() {
    let folder = folder("folder");
    let open = || FileLog::<128>::open(&folder, CLUSTER, node_id(2), SIZE).unwrap();
    let mut running = open();
    fill(&mut running, 30);
    let before = fs::read(folder.join("log")).unwrap();
    let (code, text) = recover(&folder, &["--force"]);
    assert!(code == 2 && text.contains("is in use by another process"), "{text}");
    drop(running);
    wait_for_locks(&folder);
    let (code, text) = recover(&folder, &[]);
    assert!(code == 0 && text.contains("Nothing was written") && text.contains("may be alive: 0, 1"), "{text}");
    assert!(fs::read(folder.join("log")).unwrap() == before);
    assert_eq!(recover(&folder, &["--force"]).0, 0);
    check(&mut open(), 30);
}

/// covers: M5
#[test]
fn an_impossible_request_says_why_and_writes_nothing() {
    let mut flash = log(MockFlash::new(FLASH));
    fill(&mut flash, 20);
    let (whole, changed) = files("refused", flash.medium().image());
    block_on(save(&mut flash, 30, b"state"));
    let (behind, _) = files("behind", flash.medium().image());
    let (blank, _) = files("blank", &[0xFF; 6 * 4096]);
    let existing = whole.to_str().unwrap();
    for (path, options, reason) in [
        (&whole, &["--voters", "2,3"][..], "node 3 is not a member; the members are 0, 1, 2"),
        (&whole, &["--voters", "40"], "node 40 is not a member"),
        (&whole, &["--voters", "0"], "this is the log of node 2"),
        (&whole, &["--voters", "0,1,2"], "at most one other voter"),
        (&whole, &["--force"], "name a new file for the changed image"),
        (&whole, &["--force", "--output", existing], "cannot write"),
        (&behind, &["--force", "--output", changed.to_str().unwrap()], "start node 2 once"),
        (&blank, &["--force", "--output", changed.to_str().unwrap()], "there is no log to continue"),
    ] {
        let before = fs::read(path).unwrap();
        let (code, text) = recover(path, options);
        assert!(code == 2 && text.contains(reason), "{options:?}: {text}");
        assert!(fs::read(path).unwrap() == before && !changed.exists(), "{options:?}");
    }
}

/// covers: M1, N2
#[test]
fn a_node_goes_on_alone_with_a_changed_image_of_its_flash() {
    let cluster = Cluster::new();
    cluster.run(async {
        let leader = cluster.leader().await;
        cluster.propose(leader, 0..20).await;
        cluster.agree(20).await;
        (0..3).for_each(|node| cluster.kill(node));
        let (path, changed) = files("cluster", &cluster.store(0).image());
        let options = ["--voters", "0", "--erased", "none", "--force", "--output", changed.to_str().unwrap()];
        let (code, text) = recover(&path, &options);
        assert_eq!(code, 0, "{text}");
        cluster.store(0).set_image(&fs::read(&changed).unwrap());
        cluster.reboot(0);
        assert_eq!(cluster.leader().await, 0);
        assert_eq!(cluster.node(0).poll_event(), Some(Event::ContinuesAfterLoss));
        cluster.propose(0, 20..30).await;
        assert_eq!(cluster.applied(0), numbers(0..30));
    });
}
