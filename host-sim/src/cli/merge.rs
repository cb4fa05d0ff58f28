//! `quoring merge`: adds up the results of sweeps on several machines.

mod results;

use std::collections::HashMap;
use std::io;
use std::path::{Path, PathBuf};

use anyhow::{Context, Result, bail, ensure};
use clap::Args;
use serde_json::Value;

use self::results::SweepResults;
use super::input::{read_all, read_file};
use super::print;

/// Size in bytes of all files together. That is enough for some 30,000 failed runs.
const INPUT_LIMIT: u64 = 64 << 20;

/// The arguments of `quoring merge`.
#[derive(Clone, Debug, Args)]
pub(super) struct Merge {
    /// The JSON results, up to 64 MiB in all. A file can contain several, and other lines between
    /// them; - stands for standard input.
    #[arg(value_name = "FILE", required = true)]
    files: Vec<PathBuf>,
}

/// The sum of the results so far.
#[derive(Default)]
struct MergedSweeps<'f> {
    total: Option<Value>,
    /// The file of each result with seeds, by the text of the result.
    files: HashMap<String, &'f Path>,
    /// The first seed, the last seed and the file of each of them.
    ranges: Vec<(u64, u64, &'f Path)>,
}

impl Merge {
    /// Prints the sum. Returns whether no run failed.
    pub(super) fn execute(self) -> Result<bool> {
        const ADVICE: &str = "name only results of `quoring sweep --json`, or fewer of them";
        let (mut merged, mut size) = (MergedSweeps::default(), 0);
        for file in &self.files {
            let content = if file.as_os_str() == "-" {
                read_all(io::stdin(), None, INPUT_LIMIT, ADVICE).context("cannot read standard input")?
            } else if file.is_dir() {
                let (folder, files) = (file.display(), file.join("*.json"));
                bail!("cannot read {folder}: it is a folder: name its files, as in {}", files.display());
            } else {
                read_file(file, INPUT_LIMIT, ADVICE)?
            };
            size += content.len() as u64;
            ensure!(size <= INPUT_LIMIT, "the files have more than {} MiB in all: {ADVICE}", INPUT_LIMIT >> 20);
            merged.add_file(file, &content).with_context(|| format!("cannot merge {}", file.display()))?;
        }
        merged.warn_of_gaps_and_overlaps();
        let total = merged.total.context("the files contain no result")?;
        print(format_args!("{total:#}"));
        Ok(total["failed"].as_array().is_some_and(Vec::is_empty))
    }
}

impl<'f> MergedSweeps<'f> {
    fn add_file(&mut self, file: &'f Path, content: &[u8]) -> Result<()> {
        let SweepResults { results, other_lines } = SweepResults::parse(content)?;
        if other_lines > 0 {
            eprintln!("note: skipped lines of {} that are no results: {other_lines}", file.display());
        }
        for result in results {
            if let Some((first, last)) = result["first_seed"].as_u64().zip(result["last_seed"].as_u64()) {
                if let Some(other) = self.files.insert(result.to_string(), file) {
                    let (other, file) = (other.display(), file.display());
                    eprintln!(
                        "warning: {other} and {file} have the same result for seeds {first}..{last}; it counts once"
                    );
                    continue;
                }
                self.ranges.push((first, last, file));
            }
            match &mut self.total {
                None => self.total = Some(result),
                Some(total) => add("", total, result)?,
            }
        }
        Ok(())
    }

    /// Prints the seeds that no result has, or several have. Both can be meant: a result does not
    /// say which options its sweep had.
    fn warn_of_gaps_and_overlaps(&mut self) {
        self.ranges.sort_unstable();
        let Some((&(_, mut end, mut end_file), ranges)) = self.ranges.split_first() else { return };
        for &(first, last, file) in ranges {
            if first <= end {
                let (a, b, last) = (end_file.display(), file.display(), last.min(end));
                eprintln!(
                    "warning: seeds {first}..{last} count twice, in {a} and {b}; leave one out unless their options differ"
                );
            } else if first - end > 1 {
                eprintln!("warning: no result has seeds {}..{}; is the file of a job missing?", end + 1, first - 1);
            }
            if last > end {
                (end, end_file) = (last, file);
            }
        }
    }
}

/// Adds the field `name` of a result to the total: numbers are added, and lists joined.
fn add(name: &str, total: &mut Value, result: Value) -> Result<()> {
    match (total, result) {
        (Value::Object(total), Value::Object(result)) => {
            for (name, value) in result {
                match total.get_mut(&name) {
                    Some(sum) => add(&name, sum, value)?,
                    None => drop(total.insert(name, value)),
                }
            }
        }
        (Value::Array(total), Value::Array(mut result)) => total.append(&mut result),
        (total, result) => match (name, total.as_u64(), result.as_u64()) {
            ("first_seed", Some(a), Some(b)) => *total = a.min(b).into(),
            ("last_seed", Some(a), Some(b)) => *total = a.max(b).into(),
            (_, Some(a), Some(b)) => {
                let too_large = || format!("the sum of \"{name}\" is too large to be true: check it in all files");
                *total = a.checked_add(b).with_context(too_large)?.into();
            }
            // A label that a tool has added.
            (_, None, None) => {}
            _ => bail!("\"{name}\" is a count in one result, but not in another: use the files as they were written"),
        },
    }
    Ok(())
}
