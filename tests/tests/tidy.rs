//! Checks the form of all sources and texts: narrow comments, short files, one type for each name,
//! no retired words, and no ids of requirements in public documentation.
//!
//! `ONLY=core/src cargo test -p quoring-tests --test tidy` looks at one folder.

use std::collections::BTreeMap;
use std::fs;
use std::path::Path;

/// The widest comment, and the widest line of a text.
const COLUMNS: usize = 100;

/// The longest source file in a `src` folder.
const LINES: usize = 500;

/// The page with the measurements.
const RESULTS: &str = "benches/RESULTS.md";

/// Words of earlier versions and their replacements. A name of several words is also looked for
/// as it stands in text, in `snake_case` and in `CamelCase`.
const RETIRED: [(&str, &str); 39] = [
    ("boot number", "incarnation"),
    ("by leave", "transfer"),
    ("campaign now", "timeout now"),
    ("birth", "bootstrap id"),
    ("founding", "bootstrap"),
    ("founder", "voter"),
    ("office", "leadership"),
    ("intake", "forward receiver"),
    ("open window", "open forwarder"),
    ("tenant", "guard"),
    ("seat", "waiter"),
    ("reckon", "compute"),
    ("detour", "snapshot pending"),
    ("latch", "keep"),
    ("kept room", "reserved space"),
    ("owe", "schedule"),
    ("desk", "inbox"),
    ("ticket", "request id"),
    ("errand", "request"),
    ("manner", "submit mode"),
    ("whim", "client fault"),
    ("weather", "link profile"),
    ("scene", "context"),
    ("dawdle", "slow apply"),
    ("dawdling", "slow apply"),
    ("lapse", "fault window"),
    ("mood", "mode"),
    ("strike", "fault"),
    ("patience", "timeout"),
    ("whoever", "a noun"),
    ("nobody knows", "it is unknown"),
    ("seldom", "rarely"),
    ("to be had", "available"),
    ("start number", "instance number"),
    ("lose rounds", "cancel read rounds"),
    ("hand in", "submit"),
    ("handed in", "submitted"),
    ("lent", "passed"),
    ("somebody", "a noun"),
];

/// Reads a file, given its path from the root of the repository.
fn read(name: &str) -> String {
    fs::read_to_string(format!("../{name}")).expect(name)
}

/// Returns the paths of all files below a folder. Skips what builds and other tools leave, symbolic
/// links, and the releases in `tests/compat`, which never change.
fn files(folder: &str) -> Vec<String> {
    let mut found = Vec::new();
    for entry in fs::read_dir(format!("../{folder}")).expect(folder).map(Result::unwrap) {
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

/// The README repeats some measured numbers. Programs update the others.
#[test]
fn the_numbers_of_the_readme_are_those_that_were_measured() {
    let (readme, results) = (read("README.md"), read(RESULTS));
    let (_, section) = readme.split_once("## Five numbers").expect("the section");
    let (section, _) = section.split_once("\n## ").expect("another section follows");
    let cells = section.lines().filter_map(|line| Some(line.strip_suffix(" |")?.rsplit_once("| ")?.1));
    let words = cells.flat_map(str::split_whitespace).map(|word| word.trim_end_matches(','));
    let numbers = Vec::from_iter(words.filter(|word| word.starts_with(char::is_numeric)));
    assert!(numbers.len() >= 5, "{section}");
    report(numbers.iter().filter(|number| !results.contains(&format!("| {number} |"))), "numbers were not measured");
}

/// Other pages name a row or a section of the results, because a copy of a figure would drift.
#[test]
fn pages_refer_to_measurements_instead_of_repeating_them() {
    let (results, mut wrong, mut references) = (read(RESULTS), Vec::new(), 0);
    let is_manual = |page: &str| page.ends_with(".md") && ![RESULTS, "CHANGELOG.md", "CONTRIBUTING.md"].contains(&page);
    for (page, text) in texts().filter(|(page, _)| is_manual(page)) {
        let text = text.split_whitespace().collect::<Vec<_>>().join(" ");
        let before = |end: &str| text.match_indices(end).map(|(at, _)| &text[..at]).collect::<Vec<_>>();
        for start in before("\" in `benches/RESULTS.md`") {
            let (_, name) = start.rsplit_once('"').expect("a name in quotes");
            references += 1;
            if !["| ", "## "].iter().any(|mark| results.contains(&format!("{mark}{name}"))) {
                wrong.push(format!("{page}: the results have no row or section \"{name}\""));
            }
        }
        for unit in [" kB of flash", " kB of code", " kB of RAM", " instructions"] {
            let is_figure = before(unit).iter().any(|start| start.ends_with(char::is_numeric));
            wrong.extend(is_figure.then(|| format!("{page}: a figure in{unit} belongs in {RESULTS}")));
        }
    }
    assert!(references > 5 || std::env::var("ONLY").is_ok(), "the references are found");
    report(wrong, "pages repeat or miss a measurement");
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
fn a_source_file_has_one_concept_and_at_most_500_lines() {
    let long = texts().filter(|(name, text)| name.contains("/src/") && text.lines().count() > LINES);
    report(long.map(|(name, _)| name), "files are too long");
}

#[test]
fn a_name_stands_for_one_type_in_a_crate() {
    let (mut places, mut wrong) = (BTreeMap::new(), Vec::new());
    for (file, text) in sources() {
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

/// The name of a type that is defined at the margin of a file.
fn type_name(line: &str) -> Option<&str> {
    let line = line.trim_start_matches("pub(crate) ").trim_start_matches("pub(super) ").trim_start_matches("pub ");
    let name = ["struct ", "enum ", "trait ", "union ", "type "].iter().find_map(|word| line.strip_prefix(word))?;
    name.split(|c: char| !c.is_alphanumeric()).next()
}

#[test]
fn words_that_were_given_up_do_not_return() {
    // Alone or as a plural.
    let retired = RETIRED.map(|(word, replacement)| ([format!(" {word} "), format!(" {word}s ")], word, replacement));
    let mut wrong = Vec::new();
    // This file holds the words that it looks for.
    for (name, text) in texts().filter(|(name, _)| name != "CHANGELOG.md" && name != "tests/tests/tidy.rs") {
        // The text that names a stream of random numbers decides them, so it stays.
        for (number, line) in (1..).zip(text.lines()).filter(|(_, line)| !line.contains("Prng::new(")) {
            let words = words(line);
            let is_in_line = |forms: &[String; 2]| forms.iter().any(|form| words.contains(form));
            for (_, word, replacement) in retired.iter().filter(|(forms, ..)| is_in_line(forms)) {
                wrong.push(format!("{name}:{number}: {word} (now: {replacement}): {}", line.trim()));
            }
        }
    }
    report(wrong, "lines have retired words");
}

/// Returns the words of a line in lower case, with a space before and after each. `KeptRoom`,
/// `kept_room` and "kept room" become the same.
fn words(line: &str) -> String {
    let (mut words, mut previous) = (String::from(" "), ' ');
    for c in line.chars() {
        if c.is_uppercase() && previous.is_lowercase() {
            words.push(' ');
        }
        words.extend(if c.is_alphabetic() { c } else { ' ' }.to_lowercase());
        previous = c;
    }
    words + " "
}

#[test]
fn the_tests_that_the_requirements_name_exist() {
    let page = read("tests/REQUIREMENTS.md");
    let cells = page.lines().filter_map(|line| line.strip_suffix("` |")?.rsplit_once("| `"));
    let named: Vec<_> = cells.flat_map(|(_, tests)| tests.split("`<br>`")).collect();
    assert!(named.len() > 200, "the tests are read from the page's tables");
    let exists = |test: &str| match test.split_once("::") {
        // A macro makes a test of `name: ...`.
        Some((file, name)) => fs::read_to_string(format!("../{file}"))
            .is_ok_and(|text| text.contains(&format!("fn {name}()")) || text.contains(&format!("    {name}: "))),
        None => Path::new("..").join(test).is_file(),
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

#[test]
fn the_valve_of_the_guide_is_the_one_that_is_tested() {
    let source = read("drivers/examples/valve/valve.rs");
    let (_, code) = source.split_once("\n\n").expect("a comment comes first");
    assert!(read("drivers/guide/time.md").contains(code), "the example differs from the guide");
}
