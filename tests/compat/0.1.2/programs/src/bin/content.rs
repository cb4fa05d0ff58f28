//! `content CASE` says what a node recovers from the data in CASE, which `form.txt` there
//! describes. It may write to the data, so give it a copy.

#[allow(dead_code)]
#[path = "../../../../programs/src/lib.rs"]
mod words;

use std::collections::HashMap;
use std::{env, fs, path::PathBuf};

use quoring::plain::block_on;
use quoring::store::file::{FileLog, FileSize};
use quoring::store::medium::Geometry;
use quoring::store::mock::{ChipKind, MockFlash, MockSpiChip};
use quoring::store::paged::{Layout, Owner, PagedLog};
use quoring::store::spi::{Fram, FramLog};
use quoring::{ClusterId, DEFAULT_CRC32C, LogStore, NodeId, Recovery};
use quoring_core::WitnessRecord;

fn main() {
    let case = PathBuf::from(env::args().nth(1).expect("a folder"));
    let form = fs::read_to_string(case.join("form.txt")).expect("form.txt");
    let form: HashMap<_, _> = form.lines().filter_map(|line| line.split_once(' ')).collect();
    let number = |name: &str| form[name].parse::<u32>().expect(name);
    let (cluster, node) = (ClusterId(number("cluster")), NodeId::new(number("node") as u8).unwrap());
    let [page, log_pages, snapshot_pages] = ["page", "log_pages", "snapshot_pages"].map(number);
    let image = || fs::read(case.join("image")).expect("image");
    match form["kind"] {
        kind @ ("flash" | "file") => show(cluster, || {
            let geometry = if kind == "flash" { Geometry::flash } else { Geometry::overwritable };
            let mut geometry = geometry(number("word"), page, log_pages + 2 * snapshot_pages);
            geometry.ordered = kind == "flash";
            let (flash, layout) =
                (MockFlash::from_image(geometry, &image()), Layout::new(log_pages as u16, snapshot_pages as u16));
            PagedLog::<_, 16, 32, 128>::new(flash, Owner::new(cluster, node), layout).expect("a layout")
        }),
        "fram" => show(cluster, || {
            let (size, chip) = (8192, MockSpiChip::new(ChipKind::Fram, 8192));
            *chip.cells() = MockFlash::from_image(Geometry::overwritable(1, size, 1), &image());
            FramLog::<_, 1024, 5, 128>::open_fram(Fram::new(chip, size).expect("a chip"), cluster, node)
                .expect("a layout")
        }),
        "folder" => show(cluster, || {
            let size = FileSize::new(page, log_pages as u16, snapshot_pages as u16);
            FileLog::<1440>::open_existing(&case, cluster, node, size).expect("a log")
        }),
        "vote" => {
            for page in image().chunks(page as usize).take(2) {
                let found =
                    WitnessRecord::decode(page[..16].try_into().unwrap(), cluster, DEFAULT_CRC32C).expect("a vote");
                let (term, node, generation) = (found.vote.term.0, found.vote.node.get(), found.voted_generation);
                print!(
                    "cluster {:08x}, term {term}, vote for node {node} in generation {generation}",
                    found.vote.bootstrap_id
                );
                println!(", own generation {}", found.generation);
            }
        }
        kind => panic!("unknown kind {kind}"),
    }
}

/// Prints what 0.1.2 has added to a log, and then the rest in the words of 0.1.0.
fn show<S: LogStore>(cluster: ClusterId, open: impl Fn() -> S) {
    let mut recovery = Recovery::new(cluster, DEFAULT_CRC32C);
    if block_on(open().recover(&mut recovery)).is_ok() {
        println!("promise {} us, commit index {}", recovery.promise().0, recovery.committed().0);
    }
    print!("{}", block_on(words::describe(&mut open(), cluster)));
}
