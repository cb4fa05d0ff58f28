//! `quoring merge`: adds up the results of sweeps on several machines.

use std::collections::HashMap;
use std::io;
use std::path::{Path, PathBuf};

use anyhow::{Context, Result, bail, ensure};
use clap::Args;
use serde_json::{Deserializer, Value, json};

use super::print;
use crate::dump::{decode_text, read_all, read_file};

/// Size in bytes of all files together. That is enough for some 30,000 failed runs.
const INPUT_LIMIT: u64 = 64 << 20;

#[derive(Clone, Debug, Args)]
pub(crate) struct Merge {
    /// The JSON results, up to 64 MiB in total. A file can contain several, and other lines between
    /// them; - stands for standard input.
    #[arg(value_name = "FILE", required = true)]
    files: Vec<PathBuf>,
}

#[derive(Default)]
struct MergedSweeps<'f> {
    total: Value,
    /// The file of each result with seeds, by the text of the result.
    files: HashMap<String, &'f Path>,
    /// The first seed, the last seed and the file of each of them.
    ranges: Vec<(u64, u64, &'f Path)>,
}

impl Merge {
    /// Prints the sum. Returns whether no run failed.
    pub(super) fn execute(self) -> Result<bool> {
        const ADVICE: &str = "name only results of `quoring sweep --json`, or fewer of them";
        let (mut merged, mut size) = (MergedSweeps { total: json!({}), ..MergedSweeps::default() }, 0);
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
        print(format_args!("{:#}", merged.total));
        Ok(merged.total["failed"].as_array().is_some_and(Vec::is_empty))
    }
}

impl<'f> MergedSweeps<'f> {
    fn add_file(&mut self, file: &'f Path, content: &[u8]) -> Result<()> {
        for result in find_results(file, content)? {
            if let Some((first, last)) = result["first_seed"].as_u64().zip(result["last_seed"].as_u64()) {
                if let Some(other) = self.files.insert(result.to_string(), file) {
                    let both = format_args!("{} and {}", other.display(), file.display());
                    eprintln!("warning: {both} have the same result for seeds {first}..{last}; it counts once");
                    continue;
                }
                self.ranges.push((first, last, file));
            }
            add("", &mut self.total, result)?;
        }
        Ok(())
    }

    /// Warns of seeds that are in no result, or in several. Either may be intended, because a
    /// result does not record the options of its sweep.
    fn warn_of_gaps_and_overlaps(&mut self) {
        self.ranges.sort_unstable();
        let Some((&(_, mut end, mut end_file), ranges)) = self.ranges.split_first() else { return };
        for &(first, last, file) in ranges {
            if first <= end {
                let (a, b, last) = (end_file.display(), file.display(), last.min(end));
                let advice = "leave one out unless their options differ";
                eprintln!("warning: seeds {first}..{last} count twice, in {a} and {b}; {advice}");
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
pub(super) fn add(name: &str, total: &mut Value, result: Value) -> Result<()> {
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

/// The fields of a result that are counts, or objects of counts.
const COUNTS: &str = "first_seed last_seed runs committed elections witness_commits virtual_ms allocations clients \
                      faults liveness known_limits";

/// Finds the results in the content of a file. A truncated result is an error, because the sum
/// would lack its seeds.
fn find_results(file: &Path, content: &[u8]) -> Result<Vec<Value>> {
    let text = decode(content);
    const INCOMPLETE: &str = "wait until its job has ended, copy the file again, or repeat the job";
    let (mut results, mut other_lines, mut rest) = (Vec::new(), 0, text.trim_start());
    let mut take = |value: Value| {
        // Schedulers write messages between the results, some of them in JSON.
        if ["runs", "failed", "violations"].iter().all(|key| value.get(key).is_none()) {
            other_lines += 1;
            return Ok(());
        }
        check_result(&value).map(|()| results.push(value))
    };
    while !rest.is_empty() {
        let number = || 1 + text[..text.len() - rest.len()].matches('\n').count();
        let length = if rest.trim_prefix('[').trim_start().starts_with('{') {
            let mut values = Deserializer::from_str(rest).into_iter();
            match values.next().unwrap_or(Ok(Value::Null)) {
                Ok(Value::Array(values)) => values.into_iter().try_for_each(&mut take)?,
                Ok(value) => take(value)?,
                Err(error) => {
                    bail!("the result from line {} on is not complete JSON ({error} of it): {INCOMPLETE}", number())
                }
            }
            values.byte_offset()
        } else {
            let line = rest.split('\n').next().unwrap_or(rest);
            let is_part = line.contains("\"runs\"") || line.contains("\"witness_commits\"");
            let advice = "copy the whole output, without a prefix before its lines";
            ensure!(!is_part, "line {} is a part of a result that has no beginning: {advice}", number());
            take(line.into())?;
            line.len()
        };
        rest = rest[length..].trim_start();
    }
    let advice = "wait until its job has ended, repeat the job, or leave the file out";
    ensure!(!results.is_empty(), "it contains no result of `quoring sweep --json`: {advice}");
    if other_lines > 0 {
        eprintln!("note: skipped lines of {} that are no results: {other_lines}", file.display());
    }
    Ok(results)
}

fn check_result(value: &Value) -> Result<()> {
    let (Some(runs), Some(failed)) = (value.get("runs"), value["failed"].as_array()) else {
        bail!("it contains something other than results of sweeps: use the whole output of `quoring sweep --json`");
    };
    COUNTS.split(' ').try_for_each(|name| value.get(name).map_or(Ok(()), |count| check_count(name, count)))?;
    let has_enough_runs = runs.as_u64().is_some_and(|runs| runs >= failed.len() as u64);
    ensure!(has_enough_runs, "\"runs\" is {runs}, with {} that failed: repeat the job", failed.len());
    let is_ordered = value["first_seed"].as_u64() <= value["last_seed"].as_u64();
    ensure!(is_ordered, "\"first_seed\" is larger than \"last_seed\": repeat the job");
    Ok(())
}

/// Checks that a field is a count, or an object of counts.
fn check_count(name: &str, value: &Value) -> Result<()> {
    match value {
        Value::Object(fields) => fields.iter().try_for_each(|(name, value)| check_count(name, value)),
        _ if value.is_u64() => Ok(()),
        _ => bail!("\"{name}\" is {value}, which is not a count: use the file as `quoring sweep --json` wrote it"),
    }
}

/// Returns the text of a file, with LF at the end of each line.
fn decode(content: &[u8]) -> String {
    // Joined files have byte order marks in the middle.
    decode_text(content).replace("\r\n", "\n").replace('\r', "\n").replace('\u{feff}', "")
}
