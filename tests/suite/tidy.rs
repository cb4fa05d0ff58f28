//! Checks the form of all sources and texts: narrow comments, one type for each name, the layers of
//! the C library, figures that agree with the measurements, and no ids of requirements in public
//! documentation.
//!
//! `ONLY=core/src cargo test --test tidy` looks at one folder.

use std::collections::BTreeMap;
use std::fs;
use std::path::Path;

/// The widest comment, and the widest line of a text.
const COLUMNS: usize = 100;

/// The folder with the measurements.
const REPORTS: &str = "benches/reports/";

/// Reads a file, given its path from the root of the repository.
fn read(name: &str) -> String {
    fs::read_to_string(format!("../../{name}")).expect(name)
}

/// Returns the paths of all files below a folder. Skips what builds and other tools leave, symbolic
/// links, and the releases in `tests/compat`, which never change.
fn files(folder: &str) -> Vec<String> {
    let mut found = Vec::new();
    for entry in fs::read_dir(format!("../../{folder}")).expect(folder).map(Result::unwrap) {
        let (path, name) = (entry.path(), entry.file_name().display().to_string());
        let is_of_tool = ["target", "node_modules"].contains(&&*name) || name.starts_with('.') && name != ".ci";
        match path.is_dir() {
            _ if path.is_symlink() => {}
            true if is_of_tool || path.join("commit").is_file() => {}
            true => found.extend(files(&format!("{folder}{name}/"))),
            false => found.push(format!("{folder}{name}")),
        }
    }
    found
}

/// Returns the sources and texts of this repository: path and content.
fn texts() -> impl Iterator<Item = (String, String)> {
    let only = std::env::var("ONLY").unwrap_or_default();
    let is_text = |name: &str| [".rs", ".md", ".sh", ".toml", ".x"].iter().any(|end| name.ends_with(end));
    let is_wanted = move |name: &String| name.starts_with(&only) && (is_text(name) || name.starts_with(".ci/"));
    files("").into_iter().filter(is_wanted).map(|name| (name.clone(), read(&name)))
}

/// Returns the Rust files in `src` folders.
fn sources() -> impl Iterator<Item = (String, String)> {
    texts().filter(|(name, _)| name.ends_with(".rs") && name.contains("/src/"))
}

fn report(wrong: impl IntoIterator<Item = impl ToString>, what: &str) {
    let wrong = Vec::from_iter(wrong.into_iter().map(|place| place.to_string()));
    assert!(wrong.is_empty(), "{} {what}:\n{}", wrong.len(), wrong.join("\n"));
}

/// Returns the number that a word such as `11,499` or `2.7` stands for.
fn number(word: &str) -> Option<f64> {
    word.starts_with(char::is_numeric).then(|| word.trim_end_matches('.').replace(',', "").parse().ok())?
}

/// Returns the figures that pages give in place: the page, the words around the figure, which `#`
/// stands for, and the value that was measured.
fn figures() -> Vec<(&'static str, &'static str, f64)> {
    let results = String::from_iter(files(REPORTS).iter().map(|report| read(report)));
    let nth = |row: &str, at: usize| {
        let cells = results.lines().find_map(|line| line.strip_prefix(&format!("| {row} |")));
        let measured = cells.and_then(|cells| cells.split_whitespace().filter_map(number).nth(at));
        measured.unwrap_or_else(|| panic!("{REPORTS} has no such figure in the row \"{row}\""))
    };
    let first = |row: &str| nth(row, 0);
    let kb = |row: &str| first(row) / 1000.0;
    let (flash, ram) = (kb("image: all flash"), kb("all RAM, the deepest stack included"));
    let (leader, follower) = (first("instructions per entry, leader"), first("instructions per entry, follower"));
    let least = |with: &str| kb(&format!("five functions and `QUORING_NO_KEY`, library {with} both: all flash"));
    let controller = kb("the controller in place of the five functions: all flash");
    let service = kb("the controller in place of the five functions, with the service: all flash");
    let members = kb("with changes of members: all flash");
    let witness = kb("the witness itself, on a Cortex-M0: all flash");
    let witness_ram = kb("the witness itself: all RAM, the deepest stack included");
    let sealed_ram = kb("with sealed links: all RAM, the deepest stack included");
    let sealed_leader = first("with sealed links: instructions per entry, leader");
    let failover = first("from the kill of the leader to a write, ms") / 1000.0;
    let idle = "500 kbit/s, idle | C, separate bank";
    let small = kb("all flash, on a Cortex-M0");
    let small_ram = kb("statics") + kb("deepest stack of the start");
    let pump = nth("`pump`, STM32G0B1", 2) / 1000.0;
    let chips = read("drivers/examples/chips/README.md");
    let doser = chips.lines().find(|line| line.starts_with("| [`stm32g0b1`]"));
    let doser = doser.and_then(|row| number(row.rsplit('|').nth(2)?.trim())).expect("its flash") / 1000.0;
    let headlines = [
        ("including the stack | # kB", small_ram),
        ("core alone | # kB", kb("the core alone: all flash, on a Cortex-M0")),
        ("flash: node on CAN | # kB", small),
        ("tutorial's controller | # kB", doser),
        ("pump controller | # kB", pump),
        ("median | # ms", nth(idle, 3)),
        ("1,000 | # ms", nth(idle, 4)),
        ("leader | # |", leader),
        ("follower | # |", follower),
    ];
    let summaries = ["README.md", "benches/RESULTS.md"];
    let mut figures = Vec::from_iter(
        summaries.into_iter().flat_map(|page| headlines.map(|(phrase, measured)| (page, phrase, measured))),
    );
    figures.extend([
        ("README.md", "rises to # ms at", nth("500 kbit/s, half full | C, separate bank", 3)),
        ("README.md", "and to # ms on an idle", nth("500 kbit/s, idle | C, shared bank", 3)),
        ("README.md", "up to # times as many", first("Quoring's core ÷ the best other library")),
        ("drivers/guide/failover-time.md", "is about # ms**", nth(idle, 3)),
        ("drivers/guide/failover-time.md", "takes about # ms at", nth(idle, 6)),
        ("core/src/lib.rs", "about # kB of flash", kb("the core alone: all flash, on a Cortex-M3")),
        ("drivers/guide/crates-and-features.md", "about # kB of flash", kb("a small typed state: added flash")),
        ("drivers/guide/snapshots.md", "needs # kB of stack", kb("a typed state of 2 kB: deepest stack to restore")),
        ("drivers/c/examples/pump/README.md", "takes # kB of flash", pump),
        ("drivers/flash-log/STORE.md", "programs about # bytes", first("8 | 2,048 | 1")),
        ("drivers/guide/tuning.md", "adds about # kB of flash", controller - least("with")),
        ("drivers/guide/tuning.md", "its service # kB more", service - controller),
        ("drivers/guide/tuning.md", "shrinks to # kB of flash", least("without")),
        ("drivers/guide/tuning.md", "| a node | # |", least("with")),
        ("drivers/guide/tuning.md", "or # kB with a key", kb("with a key: deepest stack of `quoring_start`")),
        ("drivers/guide/tuning.md", "about # kB of RAM", kb("`quoring_memory`")),
        ("drivers/guide/tuning.md", "and # kB of stack", kb("deepest stack of `quoring_start`")),
        ("drivers/guide/commands-and-reads.md", "about # kB of flash", first("`session-guard`")),
        ("drivers/guide/lease-and-handover.md", "takes # instructions", first("`OutputLease::holds`")),
        ("drivers/guide/flash-storage.md", "about # instructions", first("reading back")),
        ("drivers/guide/rust-in-a-main-loop.md", "about # kB of flash", small),
        ("drivers/guide/rust-in-a-main-loop.md", "and # kB of RAM", small_ram),
        ("drivers/guide/rust-in-a-main-loop.md", "has # kB left", kb("left of 128 KiB, beside a log of 12 KiB")),
        ("drivers/guide/membership.md", "adds about # kB of flash", members - flash),
        ("drivers/guide/membership.md", "program needs about # kB of flash", witness),
        ("drivers/guide/membership.md", "CAN needs # kB of flash", first("a witness on CAN")),
        ("drivers/guide/membership.md", "and # kB of RAM", witness_ram),
        ("drivers/guide/timelines-and-flash-maps.md", "about # kB of flash", first("`recording`")),
        ("drivers/guide/timelines-and-flash-maps.md", "up to # bytes of the recorder", nth("`recording`", 1)),
        ("drivers/guide/security.md", "about # kB of flash", kb("with sealed links: all flash") - flash),
        ("drivers/guide/security.md", "and # kB of RAM", sealed_ram - ram),
        ("drivers/guide/security.md", "leader # instructions", sealed_leader - leader),
        (
            "drivers/guide/time-and-timers.md",
            "about # kB of flash",
            kb("with versions and time stamps: all flash") - flash,
        ),
        ("drivers/guide/tuning.md", "about # s from killing", failover),
    ]);
    figures
}

/// Returns a text as one line, so that a phrase is found wherever the lines break.
fn one_line(text: &str) -> String {
    text.split_whitespace().collect::<Vec<_>>().join(" ")
}

/// Returns the numbers in a text that stand where a phrase has `#`.
fn numbers_in(text: &str, phrase: &str) -> Vec<f64> {
    let (before, after) = phrase.split_once('#').expect("a place for the number");
    let starts = text.match_indices(after).filter_map(|(at, _)| text[..at].rsplit_once(' '));
    starts.filter(|(start, _)| start.ends_with(before.trim_end())).filter_map(|(_, word)| number(word)).collect()
}

/// Pages quote figures in place. Each figure has its home, with its method, in a benchmark report.
#[test]
fn a_figure_on_a_page_is_within_a_tenth_of_its_measurement() {
    let mut wrong = Vec::new();
    for (page, phrase, measured) in figures() {
        match numbers_in(&one_line(&read(page)), phrase)[..] {
            [stated] if (stated - measured).abs() <= measured / 10.0 => {}
            [stated] => wrong.push(format!("{page}: \"{phrase}\" says {stated}, but {measured:.1} was measured")),
            _ => wrong.push(format!("{page}: \"{phrase}\" must occur once")),
        }
    }
    report(wrong, "figures are not those of the results");
}

/// Otherwise a new figure would drift unnoticed.
#[test]
fn each_size_and_count_of_instructions_on_a_page_is_compared_with_its_measurement() {
    let (figures, mut wrong) = (figures(), Vec::new());
    let is_exempt = |page: &str| page.starts_with(REPORTS) || ["CHANGELOG.md", "CONTRIBUTING.md"].contains(&page);
    for (page, text) in texts().filter(|(page, _)| page.ends_with(".md") && !is_exempt(page)) {
        let text = one_line(&text);
        for unit in ["# kB of flash", "# kB of code", "# kB of RAM", "# instructions"] {
            let compared = figures.iter().filter(|(name, phrase, _)| *name == page && phrase.ends_with(unit)).count();
            wrong.extend((numbers_in(&text, unit).len() > compared).then(|| format!("{page}: \"{unit}\"")));
        }
    }
    report(wrong, "pages have a figure that the function `figures` lacks");
}

/// A doc test cannot build its three crates, so the repository has them as examples.
#[test]
fn the_tutorial_shows_the_code_that_is_built() {
    for file in ["doser/src/lib.rs", "doser/tests/machine.rs", "chips/stm32g0b1/src/main.rs"] {
        let code = read(&format!("drivers/examples/{file}"));
        assert!(read("drivers/guide/rust-tutorial.md").contains(&code), "copy {file} to the page");
    }
}

#[test]
fn comments_and_texts_end_at_column_100() {
    let mut wrong = Vec::new();
    for (name, text) in texts() {
        let mut in_code = false;
        for (number, line) in (1..).zip(text.lines()) {
            in_code ^= line.trim_start().starts_with("```");
            let width = line.chars().count();
            let counts = match name.rsplit('.').next() {
                // The space excludes links, such as `https://`.
                Some("rs") => line.trim_start().starts_with("//") || line.contains(" // "),
                // A row of a table and a link cannot be wrapped.
                Some("md") => !in_code && !line.starts_with('|') && !line.contains("]("),
                _ => line.trim_start().starts_with('#'),
            };
            wrong.extend((counts && width > COLUMNS).then(|| format!("{name}:{number}: {width} columns")));
        }
    }
    report(wrong, "lines are too wide");
}

#[test]
fn a_name_stands_for_one_type_in_a_crate() {
    let (mut places, mut wrong) = (BTreeMap::new(), Vec::new());
    // A file that stands in for an absent feature is never compiled together with that feature.
    for (file, text) in sources().filter(|(file, _)| !(file.starts_with("core/") && file.contains("/without_"))) {
        let (package, _) = file.split_once("/src/").expect("a source");
        let production = text.split("#[cfg(test)]\nmod ").next().unwrap_or_default();
        // A module may have an `Error` of its own, and says whose it is: `udp::Error`.
        for name in production.lines().filter_map(type_name).filter(|name| *name != "Error") {
            let other = places.insert(format!("{package} {name}"), file.clone());
            wrong.extend(other.map(|other| format!("{name}: {other}, {file}")));
        }
    }
    report(wrong, "names stand for several types");
}

/// All rules share the `Progress` of a peer, so that is the one exception.
#[test]
fn the_fields_of_a_subject_of_the_core_are_private_to_its_folder() {
    let is_open_field = |line: &str| {
        let name = line.trim_start().strip_prefix("pub(crate) ").and_then(|rest| rest.split_once(": "));
        name.is_some_and(|(name, _)| !name.contains(' '))
    };
    let rules = sources().filter(|(file, _)| file.starts_with("core/src/raft/") && !file.ends_with("/progress.rs"));
    let wrong = rules.filter(|(_, text)| text.lines().any(is_open_field));
    report(wrong.map(|(file, _)| file), "files open a field to the whole crate");
}

/// The name of a type that is defined at the margin of a file.
fn type_name(line: &str) -> Option<&str> {
    let line = line.trim_start_matches("pub(crate) ").trim_start_matches("pub(super) ").trim_start_matches("pub ");
    let name = ["struct ", "enum ", "trait ", "union ", "type "].iter().find_map(|word| line.strip_prefix(word))?;
    name.split(|c: char| !c.is_alphanumeric()).next()
}

#[test]
fn a_module_of_the_c_library_uses_only_those_after_it_in_the_table_of_layers() {
    let lib = read("drivers/c/src/lib.rs");
    let rows = lib.lines().filter(|line| line.starts_with("//! |"));
    let modules = Vec::from_iter(rows.flat_map(|row| row.split('`').skip(1).step_by(2)));
    // A path belongs to the innermost module that the table names.
    let place = |path: &str| {
        let around = (0..modules.len()).filter(|&at| format!("{path}::").starts_with(&format!("{}::", modules[at])));
        around.max_by_key(|&at| modules[at].len())
    };
    let mut wrong = Vec::new();
    for (file, text) in sources().filter(|(file, _)| !file.contains("/tests") && !file.ends_with("/lib.rs")) {
        let Some(name) = file.strip_prefix("drivers/c/src/") else { continue };
        let module = name.trim_end_matches(".rs").replace('/', "::");
        let own = place(&module).unwrap_or_else(|| panic!("the table lacks {module}"));
        // An unknown path, such as `crate::{a, b}`, may lead anywhere.
        let above = paths_in(&text, &module).filter(|path| place(path).unwrap_or(0) < own);
        wrong.extend(above.map(|path| format!("{file}: {path}")));
    }
    report(wrong, "paths lead upwards, or to no module of the table");
}

/// Returns the paths into its own crate that a module names, from the root and up to any braces.
fn paths_in(text: &str, module: &str) -> impl Iterator<Item = String> {
    let parent = module.rsplit_once("::").map_or("", |(parent, _)| parent);
    text.split(|c: char| !c.is_alphanumeric() && c != '_' && c != ':').filter_map(move |path| {
        match path.split_once("::")? {
            ("crate", rest) => Some(rest.into()),
            ("super", rest) => Some(format!("{parent}::{rest}")),
            ("self", rest) => Some(format!("{module}::{rest}")),
            _ => None,
        }
    })
}

#[test]
fn the_tests_that_the_requirements_name_exist() {
    let page = read("tests/REQUIREMENTS.md");
    let cells = page.lines().filter_map(|line| line.strip_suffix("` |")?.rsplit_once("| `"));
    let named: Vec<_> = cells.flat_map(|(_, tests)| tests.split("`<br>`")).collect();
    assert!(named.len() > 200, "the tests are read from the page's tables");
    let exists = |test: &str| match test.split_once("::") {
        // A macro makes a test of `name: ...`.
        Some((file, name)) => fs::read_to_string(format!("../../{file}"))
            .is_ok_and(|text| text.contains(&format!("fn {name}()")) || text.contains(&format!("    {name}: "))),
        None => Path::new("../..").join(test).is_file(),
    };
    report(named.into_iter().filter(|test| !exists(test)), "tests do not exist");
}

#[test]
fn public_documentation_names_no_requirements() {
    let page = read("tests/REQUIREMENTS.md");
    let rows = page.lines().filter_map(|line| line.strip_prefix("| ")?.split(" |").next());
    let ids: Vec<_> = rows.filter(|id| id.starts_with(char::is_uppercase) && id.len() <= 3).collect();
    assert!(ids.len() > 100, "the ids are read from the page's tables");
    let mut wrong = Vec::new();
    // Documentation of tests names what they prove.
    for (name, text) in sources().filter(|(name, _)| !name.ends_with("tests.rs") && !name.contains("/tests/")) {
        let production = text.split("#[cfg(test)]").next().unwrap_or_default();
        for (number, line) in (1..).zip(production.lines().map(str::trim_start)) {
            let is_public = line.starts_with("///") || line.starts_with("//!");
            if is_public && line.split(|c: char| !c.is_alphanumeric() && c != '-').any(|word| ids.contains(&word)) {
                wrong.push(format!("{name}:{number}: {line}"));
            }
        }
    }
    report(wrong, "lines of documentation name requirements");
}
