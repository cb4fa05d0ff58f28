//! The costs of a node in Rust, and of a witness.

use crate::*;

/// The optional features, with the names of their rows for flash and for `.bss`.
const OPTIONS: [(&str, &str, Option<&str>); 6] = [
    ("members,open", "changes of members", Some("changes of members and a place for a fourth node")),
    ("open,witness", "support for a witness", None),
    ("open,versions", "versions of commands", None),
    ("open,time", "versions and time stamps", None),
    ("open,digests", "a comparison of the states", Some("a comparison of the states")),
    ("open,recording", "a recording", None),
];

/// Measures the node without authentication.
pub(crate) fn open_run() -> Result<Run> {
    Run::of(Firmware::MPS2.with("open"))
}

pub(crate) fn rows(extent: Extent) -> Result<Vec<Row>> {
    let (open, sealed) = (open_run()?, Run::of(Firmware::MPS2)?);
    let mut rows = sizes(&open)?;
    for (features, flash, bss) in OPTIONS.into_iter().filter(|it| extent == Extent::All || it.0 == "open,versions") {
        let sizes = Image::open(&Firmware::MPS2.with(features).build()?)?.sizes();
        rows.push(Row::new(format!("with {flash}: all flash"), sizes.flash()));
        rows.extend(bss.map(|name| Row::new(format!("with {name}: `.bss`"), sizes.bss)));
    }
    let witness = Image::open(&Firmware::WITNESS.build()?)?.sizes();
    // When the cluster has started, the witness has stored a vote. This needs the most stack.
    let unused = MicrobitCluster::with_witness(1)?.unused_memory(WITNESS)?;
    let profiles = open.profiles()?;
    rows.extend([
        Row::new("the witness itself, on a Cortex-M0: all flash", witness.flash()),
        Row::new("the witness itself: all RAM, the deepest stack included", RAM_SIZE - unused),
        Row::new("instructions per entry, leader", open.leader()),
        Row::new("instructions per entry, follower", open.follower()),
        Row::new("instructions of the longest step of the core", longest(&profiles, |it| &it.steps)),
        Row::new("instructions of the longest time without interrupts", longest(&profiles, |it| &it.masked)),
        Row::new("with sealed links: all flash", sealed.image.sizes().flash()),
        Row::new("with sealed links: all RAM, the deepest stack included", sealed.ram()),
        Row::new("with sealed links: instructions per entry, leader", sealed.leader()),
        Row::new("with sealed links: instructions per entry, follower", sealed.follower()),
    ]);
    Ok(rows)
}

/// Returns the rows for code by part, and for the other contents of flash and RAM.
fn sizes(run: &Run) -> Result<Vec<Row>> {
    let (code, sizes) = (run.image.code(), run.image.sizes());
    let of = |parts: &[Part]| code.iter().filter(|((part, _), _)| parts.contains(part)).map(|(_, bytes)| bytes).sum();
    Ok(vec![
        Row::new("code: ring", of(&[Part::Ring])),
        Row::new("code: core", of(&[Part::Core])),
        Row::new("code: wire format", of(&[Part::Wire])),
        Row::new("code: ring, core and wire format", of(&[Part::Ring, Part::Core, Part::Wire])),
        Row::new("code: drivers", of(&[Part::Drivers])),
        Row::new("code: application and board", of(&[Part::Application])),
        Row::new("code: other crates", of(&[Part::Dependency])),
        Row::new("code: compiler's libraries", of(&[Part::Library, Part::Unknown])),
        Row::new("code: all", sizes.text),
        Row::new("constants (`.rodata`)", sizes.rodata),
        Row::new("initialized variables (`.data`)", sizes.data),
        Row::new("zero-initialized variables (`.bss`)", sizes.bss),
        Row::new("of which all memory of the node, one static", run.image.symbol("MEMORY")?.1),
        Row::new("stack, deepest seen", run.stack),
        Row::new("image: all flash", sizes.flash()),
        Row::new("all RAM, the deepest stack included", run.ram()),
    ])
}

/// Returns the length of the longest section of all boards, without one in 100 entries. Such
/// coincidences do not occur in every run.
fn longest(profiles: &[Profile], of: fn(&Profile) -> &Sections) -> u64 {
    let mut lengths = Vec::from_iter(profiles.iter().flat_map(|profile| &of(profile).ended).map(|ended| ended.1));
    lengths.sort_unstable();
    lengths.into_iter().nth_back(ENTRIES / 100).expect("each entry has sections")
}
