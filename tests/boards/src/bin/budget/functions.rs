//! Prints the instructions per entry and the code size of each function.

use std::cmp::Reverse;

use crate::*;

/// The number of sections to print.
const SECTIONS: usize = 15;

/// Prints the costs of each part and function, and the longest sections.
pub(crate) fn print(run: &Run) -> Result<()> {
    let (image, profiles) = (&run.image, run.profiles()?);
    let mut costs: BTreeMap<String, [u64; 3]> = BTreeMap::new();
    let mut add = |(part, function), column: usize, count| {
        for name in [format!("{part:?}"), format!("{part:?} {function}")] {
            costs.entry(name).or_default()[column] += count;
        }
    };
    for (column, profile) in profiles[..2].iter().enumerate() {
        profile.executed().for_each(|(address, times)| add(image.owner(address), column, times));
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
    Ok(())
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
