//! Checks the form of all sources: narrow comments, one type for each name, the layers of the C
//! library, the guide's listings, and no ids of requirements in public documentation.
//!
//! `ONLY=core/src cargo test --test tidy` looks at one folder.

use std::collections::BTreeMap;
use std::fs;
use std::path::Path;

/// The widest comment or listing.
const COLUMNS: usize = 100;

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

/// Returns the sources, scripts and manifests of this repository: path and content.
fn texts() -> impl Iterator<Item = (String, String)> {
    let only = std::env::var("ONLY").unwrap_or_default();
    let is_text = |name: &str| [".rs", ".sh", ".toml", ".x"].iter().any(|end| name.ends_with(end));
    let is_wanted = move |name: &String| name.starts_with(&only) && (is_text(name) || name.starts_with(".ci/"));
    files("").into_iter().filter(is_wanted).map(|name| (name.clone(), read(&name)))
}

/// Returns the Rust files in `src` folders.
fn sources() -> impl Iterator<Item = (String, String)> {
    texts().filter(|(name, _)| name.ends_with(".rs") && name.contains("/src/"))
}

/// Returns the pages of the guide: path and content.
fn guide_pages() -> impl Iterator<Item = (String, String)> {
    files("drivers/guide/").into_iter().filter(|name| name.ends_with(".md")).map(|name| (name.clone(), read(&name)))
}

fn report(wrong: impl IntoIterator<Item = impl ToString>, what: &str) {
    let wrong = Vec::from_iter(wrong.into_iter().map(|place| place.to_string()));
    assert!(wrong.is_empty(), "{} {what}:\n{}", wrong.len(), wrong.join("\n"));
}

/// A page must also read as plain Markdown, so it has copies in place of mdBook's includes.
/// `REWRITE=1` updates them.
#[test]
fn listings_are_copies_of_their_sources() {
    let mut stale = Vec::new();
    for (name, page) in guide_pages() {
        let fresh = with_fresh_listings(&page);
        if page != fresh && std::env::var_os("REWRITE").is_some() {
            fs::write(format!("../../{name}"), fresh).unwrap();
        } else if page != fresh {
            stale.push(name);
        }
    }
    report(stale, "pages have stale listings; run `REWRITE=1 cargo test --test tidy`");
}

/// The byte diagrams in `formats` are wider, and scroll.
#[test]
fn listings_fit_the_pages_of_the_guide() {
    let mut wrong = Vec::new();
    for (name, page) in guide_pages() {
        let mut is_code = false;
        for (number, line) in (1..).zip(page.lines()) {
            is_code ^= line.trim_start().starts_with("```");
            if is_code && line.chars().count() > COLUMNS {
                wrong.push(format!("{name}:{number}"));
            }
        }
    }
    report(wrong, "lines of listings are too wide");
}

/// Fills each code block that follows a line `<!-- listing: PATH -->` or `<!-- listing: PATH#ANCHOR
/// -->`.
fn with_fresh_listings(page: &str) -> String {
    let (mut fresh, mut lines) = (String::new(), page.split_inclusive('\n'));
    while let Some(line) = lines.next() {
        fresh += line;
        let Some(source) = line.trim_end().strip_prefix("<!-- listing: ").and_then(|it| it.strip_suffix(" -->")) else {
            continue;
        };
        fresh += lines.next().filter(|fence| fence.starts_with("```")).expect(source);
        fresh += &listing(source);
        fresh += lines.find(|line| line.starts_with("```")).expect(source);
    }
    fresh
}

/// Returns a whole file, or its lines from `ANCHOR: NAME` to `ANCHOR_END: NAME`, unindented.
fn listing(source: &str) -> String {
    let (path, anchor) = source.split_once('#').unwrap_or((source, ""));
    let text = read(path);
    let mut lines = Vec::from_iter(text.lines());
    if !anchor.is_empty() {
        let find = |mark| lines.iter().position(|line| line.ends_with(&format!("{mark}: {anchor}"))).expect(source);
        lines = lines[find("ANCHOR")..find("ANCHOR_END")].to_vec();
    }
    lines.retain(|line| !line.trim_start().starts_with("// ANCHOR"));
    let indents = lines.iter().filter(|line| !line.is_empty()).map(|line| line.len() - line.trim_start().len());
    let indent = indents.min().expect(source);
    lines.iter().map(|line| format!("{}\n", line.get(indent..).unwrap_or_default())).collect()
}

#[test]
fn the_tutorial_shows_all_changes_for_a_key_and_a_second_bus() {
    let page = read("drivers/guide/rust-tutorial.md");
    let listing = page.split("```diff\n").nth(1).and_then(|rest| rest.split("```").next()).unwrap();
    let [old, new] =
        ["doser.rs", "two_buses.rs"].map(|file| read(&format!("drivers/examples/chips/stm32g474/examples/{file}")));
    for (sign, text, other) in [('-', &old, &new), ('+', &new, &old)] {
        let changed = text.lines().filter(|line| !line.starts_with("//!") && !other.lines().any(|it| it == *line));
        let shown = listing.lines().filter_map(|line| line.strip_prefix(sign));
        assert_eq!(Vec::from_iter(shown), Vec::from_iter(changed));
    }
}

#[test]
fn comments_end_at_column_100() {
    let mut wrong = Vec::new();
    for (name, text) in texts() {
        for (number, line) in (1..).zip(text.lines()) {
            let width = line.chars().count();
            let counts = match name.rsplit('.').next() {
                // The space excludes links, such as `https://`.
                Some("rs") => line.trim_start().starts_with("//") || line.contains(" // "),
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
