//! Prints the instructions per entry and the code size of each function.

use std::cmp::Reverse;
use std::collections::BTreeMap;

use quoring_boards::image::Image;

use crate::profile::{Profile, Sections};
use crate::run::{ENTRIES, Run};

/// The number of sections to print.
const SECTIONS: usize = 15;

/// The smallest number of instructions per entry that is printed for a call.
const CALLS: u64 = 15;

/// Prints the costs of each part and function, and the longest sections.
pub(crate) fn print(run: &Run) {
    let (image, profiles) = (&run.image, run.profiles());
    let mut costs: BTreeMap<String, [u64; 3]> = BTreeMap::new();
    let mut add = |(part, function), column: usize, count| {
        for name in [format!("{part:?}"), format!("{part:?} {function}")] {
            costs.entry(name).or_default()[column] += count;
        }
    };
    for (column, profile) in profiles[..2].iter().enumerate() {
        profile.executed().for_each(|(_, address, times)| add(image.owner(address), column, times));
    }
    image.code().into_iter().for_each(|(owner, bytes)| add(owner, 2, bytes));
    let mut costs = Vec::from_iter(costs);
    costs.sort_by_key(|(_, [leader, follower, code])| Reverse((leader + follower, *code)));
    println!("Instructions per entry on the leader and on a follower, and bytes of code:");
    for (name, [leader, follower, code]) in costs {
        let [leader, follower] = [leader, follower].map(|count| count as f64 / ENTRIES as f64);
        println!("{leader:8.1} {follower:8.1} {code:7}  {name}");
    }
    println!("\nThe longest steps under the lock of the node: instructions, count");
    print_sections(image, &profiles, |profile| &profile.steps);
    println!("\nThe longest sections with disabled interrupts: instructions, count");
    print_sections(image, &profiles, |profile| &profile.masked);
}

fn print_sections(image: &Image, profiles: &[Profile], of: fn(&Profile) -> &Sections) {
    let mut all: BTreeMap<u64, (u64, u64)> = BTreeMap::new();
    for (address, length) in profiles.iter().flat_map(|profile| &of(profile).ended) {
        let (longest, count) = all.entry(*address).or_default();
        (*longest, *count) = (*length.max(longest), *count + 1);
    }
    let mut all = Vec::from_iter(all);
    all.sort_by_key(|(_, lengths)| Reverse(*lengths));
    for (address, (longest, count)) in all.into_iter().take(SECTIONS) {
        let frames = image.frames(address).into_iter().filter(|frame| frame.part.is_project());
        println!("{longest:7} {count:7}  {}", Vec::from_iter(frames.map(|frame| frame.function)).join(" < "));
    }
}

/// A function with the instructions of all that it called or that was inlined into it.
#[derive(Default)]
struct Tree {
    instructions: u64,
    functions: BTreeMap<String, Tree>,
}

/// Prints the tree of calls on the leader and on a follower.
pub(crate) fn print_calls(run: &Run) {
    for (board, profile) in ["leader", "follower"].into_iter().zip(run.profiles()) {
        let mut root = Tree::default();
        for (call, address, times) in profile.executed() {
            let frames: Vec<_> = profile.callers(call, address).flat_map(|address| run.image.frames(address)).collect();
            frames.into_iter().rev().fold(&mut root, |caller, frame| {
                let function = caller.functions.entry(frame.function).or_default();
                function.instructions += times;
                function
            });
        }
        println!("{board}:");
        root.print(0);
    }
}

impl Tree {
    fn print(&self, depth: usize) {
        let mut functions = Vec::from_iter(&self.functions);
        functions.sort_by_key(|(_, function)| Reverse(function.instructions));
        for (name, function) in functions.into_iter().filter(|(_, it)| it.instructions >= CALLS * ENTRIES as u64) {
            println!("{:7} {:depth$}{name}", function.instructions / ENTRIES as u64, "");
            function.print(depth + 1);
        }
    }
}
