//! `content CASE [--extended]` prints what a node recovers from the data that CASE/form.txt
//! describes, in the words of the stored `content.txt`. It may write, so give it a copy.

use std::collections::HashMap;
use std::fmt::Write;
use std::path::PathBuf;
use std::{env, fs};

use futures_lite::future::block_on;
use quoring::store::file::{FileLog, FileSize};
use quoring::store::medium::Geometry;
use quoring::store::mock::{ChipKind, MockFlash, MockSpiChip};
use quoring::store::paged::{Layout, Owner, PagedLog};
use quoring::store::spi::{Fram, FramLog};
use quoring::{ClusterId, LogStore, NodeId, NodeSet};
use quoring_core::{LogIndex, Recovery, WitnessRecord};
use quoring_ring::DEFAULT_CRC32C;

/// The largest record in the stored data.
const RECORD: usize = 512;

/// What a `content.txt` contains.
#[derive(Clone, Copy, PartialEq)]
enum Words {
    Basic,
    /// Also promises, commit indexes and generations, which are stored since 0.1.2.
    Extended,
}

fn main() {
    let (case, words) = match &Vec::from_iter(env::args().skip(1))[..] {
        [case] => (PathBuf::from(case), Words::Basic),
        [case, option] if option == "--extended" => (PathBuf::from(case), Words::Extended),
        _ => panic!("content CASE [--extended]"),
    };
    let form = fs::read_to_string(case.join("form.txt")).expect("form.txt");
    let form: HashMap<_, _> = form.lines().filter_map(|line| line.split_once(' ')).collect();
    let number = |name: &str| form[name].parse::<u32>().expect(name);
    let owner = Owner::new(ClusterId(number("cluster")), NodeId::new(number("node") as u8).unwrap());
    let pages = || (number("log_pages") as u16, number("snapshot_pages") as u16);
    let image = || fs::read(case.join("image")).expect("image");
    let flash = || {
        let (word, page, count) = (number("word"), number("page"), number("log_pages") + 2 * number("snapshot_pages"));
        let mut geometry = Geometry::flash(word, page, count);
        geometry.ordered = form["kind"] == "flash" && form.get("ordered") != Some(&"no");
        geometry.erased = form.get("erased").map_or((form["kind"] == "flash").then_some(0xFF), |it| it.parse().ok());
        MockFlash::from_image(geometry, &image())
    };
    let layout = || Layout::new(pages().0, pages().1);
    let size = || FileSize::new(number("page"), pages().0, pages().1);
    let Owner { cluster, node, .. } = owner;
    match (form["kind"], words) {
        ("flash", Words::Basic) => {
            show(cluster, words, || PagedLog::<_, 16, 256, RECORD>::new(flash(), owner, layout()).unwrap());
        }
        ("flash" | "file", Words::Extended) => {
            show(cluster, words, || PagedLog::<_, 16, 32, 128>::new(flash(), owner, layout()).unwrap());
        }
        ("fram", _) => show(cluster, words, || {
            let (size, chip) = (8192, MockSpiChip::new(ChipKind::Fram, 8192));
            *chip.cells() = MockFlash::from_image(Geometry::overwritable(1, size, 1), &image());
            FramLog::<_, 1024, 5, 128>::open_fram(Fram::new(chip, size).unwrap(), cluster, node).unwrap()
        }),
        ("folder", Words::Basic) => {
            show(cluster, words, || FileLog::<RECORD>::open_existing(&case, cluster, node, size()).unwrap());
        }
        ("folder", Words::Extended) => {
            show(cluster, words, || FileLog::<1440>::open_existing(&case, cluster, node, size()).unwrap());
        }
        ("vote", Words::Basic) => show_votes(cluster, words, &fs::read(case.join("vote")).expect("vote"), 16),
        ("vote", Words::Extended) => show_votes(cluster, words, &image(), number("page") as usize),
        (kind, _) => panic!("unknown kind {kind}"),
    }
}

fn show_votes(cluster: ClusterId, words: Words, image: &[u8], page: usize) {
    for page in image.chunks(page).take(2) {
        let found = WitnessRecord::decode(page[..16].try_into().unwrap(), cluster, DEFAULT_CRC32C).expect("a vote");
        let vote = found.vote;
        print!("cluster {:08x}, term {}, vote for node {}", vote.bootstrap_id, vote.term.0, vote.node.get());
        if words == Words::Extended {
            print!(" in generation {}, own generation {}", found.voted_generation, found.generation);
        }
        println!();
    }
}

fn show<S: LogStore>(cluster: ClusterId, words: Words, open: impl Fn() -> S) {
    if words == Words::Extended {
        let mut recovery = Recovery::new(cluster, DEFAULT_CRC32C);
        block_on(open().recover(&mut recovery)).expect("a log");
        println!("promise {} us, commit index {}", recovery.promise().0, recovery.committed().0);
    }
    print!("{}", block_on(describe(&mut open(), cluster)));
}

fn hex(bytes: &[u8]) -> String {
    bytes.iter().map(|byte| format!("{byte:02x}")).collect()
}

fn ids(nodes: NodeSet) -> String {
    let ids: Vec<_> = nodes.iter().map(|id| id.get().to_string()).collect();
    if ids.is_empty() { "none".into() } else { ids.join(",") }
}

/// Recovers a log, and describes everything that a node takes from it.
async fn describe<S: LogStore>(store: &mut S, cluster: ClusterId) -> String {
    let mut recovery = Recovery::new(cluster, DEFAULT_CRC32C);
    if let Err(error) = store.recover(&mut recovery).await {
        return format!("refused {error:?}\n");
    }
    let found = match recovery.finish() {
        Ok(found) => found,
        Err(error) => return format!("refused {error:?}\n"),
    };
    let mut text = String::new();
    let (hard, members) = (found.hard, found.members());
    let vote = hard.vote.map_or("nobody".into(), |node| format!("node {}", node.get()));
    let may = if hard.is_voter { "may vote" } else { "must recover first" };
    let _ = writeln!(text, "term {}, vote for {vote}, {may}, incarnation {}", hard.term.0, hard.incarnation);
    let _ = writeln!(
        text,
        "cluster {:08x}, voters {}, outgoing {}, learners {}",
        found.bootstrap_id,
        ids(members.voters),
        ids(members.outgoing),
        ids(members.learners)
    );
    match found.snapshot {
        None => text += "no snapshot\n",
        Some(snapshot) => {
            let mut bytes = vec![0; snapshot.length as usize];
            let mut read = 0;
            while read < bytes.len() {
                read += store.read_snapshot(&snapshot, read as u64, &mut bytes[read..]).await.expect("its bytes");
            }
            let (term, index) = (snapshot.last.term.0, snapshot.last.index.0);
            let _ = writeln!(text, "snapshot up to entry {index} of term {term}: {}", hex(&bytes));
        }
    }
    let _ = writeln!(text, "last entry {}, reset needed: {}", found.last.0, found.needs_reset);
    store.purge(found.purgeable());
    let covered = found.snapshot.map_or(0, |snapshot| snapshot.last.index.0);
    for index in covered.max(found.start.index.0) + 1..=found.last.0 {
        let mut record = vec![0; RECORD];
        let length = match store.read(LogIndex(index), &mut record).await {
            Ok(length) => length,
            Err(error) => {
                let _ = writeln!(text, "entry {index} cannot be read: {error:?}");
                continue;
            }
        };
        let number = |at: usize| u32::from_le_bytes(record[at..at + 4].try_into().unwrap());
        let size = usize::from(u16::from_le_bytes([record[12], record[13]]));
        assert!(16 + size <= length, "the payload is in the record");
        let kind = match record[14] {
            1 => "command",
            2 => "no-op",
            3 => "members",
            5 => "command of a session",
            7 => "command of a stream",
            8 => "capabilities",
            9 => "time",
            _ => "unknown",
        };
        let _ = writeln!(text, "entry {index} of term {}: {kind} {}", number(4), hex(&record[16..16 + size]));
    }
    text
}
