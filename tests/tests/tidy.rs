//! Checks the form of all sources and texts: narrow comments, short files, one type for each name,
//! no retired words, and no ids of requirements in public documentation.
//!
//! `ONLY=core/src cargo test -p quoring-tests --test tidy` looks at one folder.

use std::collections::BTreeMap;
use std::fs;
use std::path::Path;

use quoring_tests::sources::{Source, sources};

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

/// Returns the sources and texts of this repository.
fn texts() -> Vec<Source> {
    let only = std::env::var("ONLY").unwrap_or_default();
    let is_text = |name: &str| [".rs", ".md", ".sh", ".toml", ".x"].iter().any(|end| name.ends_with(end));
    sources("", |name| name.starts_with(&only) && (is_text(name) || name.starts_with(".ci/")))
}

/// The comment of a line of source; `None` if it has none.
fn comment(line: &str) -> Option<&str> {
    // The space excludes links, such as `https://`.
    let start = line.trim_start().starts_with("//").then(|| line.find("//")).flatten();
    start.or_else(|| line.find(" // ")).and_then(|start| line.get(start..))
}

fn report(wrong: &[String], what: &str) {
    assert!(wrong.is_empty(), "{} {what}:\n{}", wrong.len(), wrong.join("\n"));
}

/// Reads a file of the repository.
fn read(name: &str) -> String {
    fs::read_to_string(Path::new(env!("CARGO_MANIFEST_DIR")).join("..").join(name)).expect(name)
}

/// The README repeats some measured numbers. Programs update the others.
#[test]
fn the_numbers_of_the_readme_are_those_that_were_measured() {
    let (readme, results) = (read("README.md"), read(RESULTS));
    let (_, section) = readme.split_once("## Five numbers").expect("the section");
    let (section, _) = section.split_once("\n## ").expect("another section follows");
    let cells = section.lines().filter_map(|line| Some(line.strip_suffix(" |")?.rsplit_once("| ")?.1));
    let numbers: Vec<_> = cells.flat_map(str::split_whitespace).map(|word| word.trim_end_matches(',')).collect();
    let numbers: Vec<_> = numbers.into_iter().filter(|word| word.starts_with(char::is_numeric)).collect();
    let is_missing = |number: &&&str| !results.contains(&format!("| {number} |"));
    let wrong: Vec<_> = numbers.iter().filter(is_missing).map(ToString::to_string).collect();
    assert!(numbers.len() >= 5, "{section}");
    report(&wrong, "numbers are not in benches/RESULTS.md");
}

/// Other pages name a row or a section of the results, because a copy of a figure would drift.
#[test]
fn pages_refer_to_measurements_instead_of_repeating_them() {
    let (results, mut wrong, mut references) = (read(RESULTS), Vec::new(), 0);
    let is_manual = |page: &&Source| {
        page.name.ends_with(".md") && ![RESULTS, "CHANGELOG.md", "CONTRIBUTING.md"].contains(&&*page.name)
    };
    for page in texts().iter().filter(is_manual) {
        let text = page.content.split_whitespace().collect::<Vec<_>>().join(" ");
        let before = |end: &str| text.match_indices(end).map(|(at, _)| &text[..at]).collect::<Vec<_>>();
        for start in before("\" in `benches/RESULTS.md`") {
            let (_, name) = start.rsplit_once('"').expect("a name in quotes");
            references += 1;
            if !["| ", "## "].iter().any(|mark| results.contains(&format!("{mark}{name}"))) {
                wrong.push(format!("{}: the results have no row or section \"{name}\"", page.name));
            }
        }
        for unit in [" kB of flash", " kB of code", " kB of RAM", " instructions"] {
            let is_figure = before(unit).iter().any(|start| start.ends_with(char::is_numeric));
            wrong.extend(is_figure.then(|| format!("{}: a figure in{unit} belongs in {RESULTS}", page.name)));
        }
    }
    assert!(references > 5 || std::env::var("ONLY").is_ok(), "the references are found");
    report(&wrong, "pages repeat or miss a measurement");
}

#[test]
fn comments_and_texts_end_at_column_100() {
    let mut wrong = Vec::new();
    for text in texts() {
        let mut in_code = false;
        for (number, line) in text.lines() {
            in_code ^= line.trim_start().starts_with("```");
            let width = line.chars().count();
            let counts = match text.name.rsplit('.').next() {
                Some("rs") => comment(line).is_some(),
                // A row of a table and a link cannot be wrapped.
                Some("md") => !in_code && !line.starts_with('|') && !line.contains("]("),
                _ => line.trim_start().starts_with('#'),
            };
            if counts && width > COLUMNS {
                wrong.push(format!("{}:{number}: {width} columns", text.name));
            }
        }
    }
    report(&wrong, "lines are too wide");
}

#[test]
fn a_source_file_has_one_concept_and_at_most_500_lines() {
    let texts = texts();
    let long = texts.iter().filter(|text| text.package().is_some() && text.content.lines().count() > LINES);
    report(&long.map(|text| text.name.clone()).collect::<Vec<_>>(), "files are too long");
}

#[test]
fn a_name_stands_for_one_type_in_a_crate() {
    let mut types: BTreeMap<(String, String), Vec<String>> = BTreeMap::new();
    for text in texts().iter().filter(|text| text.is_rust()) {
        let Some(package) = text.package() else { continue };
        let production = text.content.split("#[cfg(test)]\nmod ").next().unwrap_or_default();
        for (number, line) in (1..).zip(production.lines()) {
            // A module may have an `Error` of its own, and says whose it is: `udp::Error`.
            if let Some(name) = type_name(line).filter(|name| *name != "Error") {
                let place = format!("{}:{number}", text.name);
                types.entry((package.into(), name.into())).or_default().push(place);
            }
        }
    }
    let twice = types.into_iter().filter(|(_, places)| places.len() > 1);
    let wrong: Vec<_> = twice.map(|((_, name), places)| format!("{name}: {}", places.join(", "))).collect();
    report(&wrong, "names stand for several types");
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
    for text in texts().iter().filter(|text| !["CHANGELOG.md", "tests/tests/tidy.rs"].contains(&&*text.name)) {
        // The text that names a stream of random numbers decides them, so it stays.
        for (number, line) in text.lines().filter(|(_, line)| !line.contains("Prng::new(")) {
            let words = words(line);
            let is_in_line = |forms: &[String; 2]| forms.iter().any(|form| words.contains(form));
            for (_, word, replacement) in retired.iter().filter(|(forms, ..)| is_in_line(forms)) {
                wrong.push(format!("{}:{number}: {word} (now: {replacement}): {}", text.name, line.trim()));
            }
        }
    }
    report(&wrong, "lines have retired words");
}

/// Returns the words of a line in lower case, with a space before and after each. `KeptRoom`,
/// `kept_room` and "kept room" become the same.
fn words(line: &str) -> String {
    let mut words = String::from(" ");
    let mut previous = ' ';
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
    let root = Path::new(env!("CARGO_MANIFEST_DIR")).join("..");
    let page = read("tests/REQUIREMENTS.md");
    let cells = page.lines().filter_map(|line| line.strip_suffix("` |")?.rsplit_once("| `"));
    let named: Vec<_> = cells.flat_map(|(_, tests)| tests.split("`<br>`")).collect();
    assert!(named.len() > 200, "the tests are read from the page's tables");
    let exists = |test: &str| match test.split_once("::") {
        // A macro makes a test of `name: ...`.
        Some((file, name)) => fs::read_to_string(root.join(file))
            .is_ok_and(|text| text.contains(&format!("fn {name}()")) || text.contains(&format!("    {name}: "))),
        None => root.join(test).is_file(),
    };
    let missing: Vec<_> = named.into_iter().filter(|test| !exists(test)).map(String::from).collect();
    report(&missing, "tests do not exist");
}

#[test]
fn public_documentation_names_no_requirements() {
    let page = read("tests/REQUIREMENTS.md");
    let rows = page.lines().filter_map(|line| line.strip_prefix("| ")?.split(" |").next());
    let ids: Vec<_> = rows.filter(|id| id.starts_with(char::is_uppercase) && id.len() <= 3).collect();
    assert!(ids.len() > 100, "the ids are read from the page's tables");
    let mut wrong = Vec::new();
    for text in texts().iter().filter(|text| text.is_rust() && text.package().is_some()) {
        // Documentation of tests names what they prove.
        let production = text.content.split("#[cfg(test)]").next().unwrap_or_default();
        let is_test = text.name.ends_with("tests.rs") || text.name.contains("/tests/");
        for (number, line) in (1..).zip(production.lines()).filter(|_| !is_test) {
            let line = line.trim_start();
            let is_public = line.starts_with("///") || line.starts_with("//!");
            let mut words = line.split(|c: char| !c.is_alphanumeric() && c != '-');
            if is_public && words.any(|word| ids.contains(&word)) {
                wrong.push(format!("{}:{number}: {line}", text.name));
            }
        }
    }
    report(&wrong, "lines of documentation name requirements");
}

#[test]
fn the_valve_of_the_guide_is_the_one_that_is_tested() {
    let source = read("drivers/examples/valve/valve.rs");
    let (_, code) = source.split_once("\n\n").expect("a comment comes first");
    assert!(read("drivers/guide/time.md").contains(code), "the example differs from the guide");
}
