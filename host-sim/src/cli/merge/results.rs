//! The results of sweeps in a file, which may also hold other lines.

use anyhow::{Result, bail, ensure};
use serde_json::{Deserializer, Value};

use crate::cli::serve::store::text::{MARK, TextLines};

/// The fields of a result that are counts, or objects of counts.
const COUNTS: [&str; 10] = [
    "first_seed",
    "last_seed",
    "runs",
    "committed",
    "elections",
    "witness_commits",
    "virtual_ms",
    "allocations",
    "clients",
    "faults",
];

/// What a file holds.
#[derive(Debug, Default)]
pub(super) struct SweepResults {
    pub(super) results: Vec<Value>,
    /// The number of lines with something else, such as the messages of a scheduler.
    pub(super) other_lines: usize,
}

impl SweepResults {
    /// Finds the results in the content of a file. A part of one is an error, because the sum would
    /// lack its seeds.
    pub(super) fn parse(content: &[u8]) -> Result<Self> {
        let text = decode(content)?;
        let (mut found, mut rest) = (Self::default(), text.trim_start());
        while !rest.is_empty() {
            let number = || 1 + text[..text.len() - rest.len()].matches('\n').count();
            let length = if rest.strip_prefix('[').unwrap_or(rest).trim_start().starts_with('{') {
                let mut values = Deserializer::from_str(rest).into_iter();
                match values.next().unwrap_or(Ok(Value::Null)) {
                    Ok(Value::Array(values)) => values.into_iter().try_for_each(|value| found.add(value))?,
                    Ok(value) => found.add(value)?,
                    Err(error) => bail!(
                        "the result from line {} on is not complete JSON ({error} of it): wait until its job has \
                         ended, copy the file again, or repeat the job",
                        number()
                    ),
                }
                values.byte_offset()
            } else {
                let line = rest.split('\n').next().unwrap_or(rest);
                ensure!(
                    !["\"runs\"", "\"witness_commits\""].iter().any(|key| line.contains(key)),
                    "line {} is a part of a result that has no beginning: copy the whole output, without a prefix \
                     before its lines",
                    number()
                );
                found.other_lines += 1;
                line.len()
            };
            rest = rest[length..].trim_start();
        }
        ensure!(
            !found.results.is_empty(),
            "it contains no result of `quoring sweep --json`: wait until its job has ended, repeat the job, or leave \
             the file out"
        );
        Ok(found)
    }

    fn add(&mut self, value: Value) -> Result<()> {
        if ["runs", "failed", "violations"].iter().all(|key| value.get(key).is_none()) {
            self.other_lines += 1; // a message in JSON
            return Ok(());
        }
        let (Some(runs), Some(failed)) = (value.get("runs"), value["failed"].as_array()) else {
            bail!("it contains something other than results of sweeps: use the whole output of `quoring sweep --json`");
        };
        COUNTS.iter().try_for_each(|name| value.get(name).map_or(Ok(()), |count| check_count(name, count)))?;
        let has_enough_runs = runs.as_u64().is_some_and(|runs| runs >= failed.len() as u64);
        ensure!(has_enough_runs, "\"runs\" is {runs}, with {} that failed: repeat the job", failed.len());
        let is_ordered = value["first_seed"].as_u64() <= value["last_seed"].as_u64();
        ensure!(is_ordered, "\"first_seed\" is larger than \"last_seed\": repeat the job");
        self.results.push(value);
        Ok(())
    }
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
fn decode(content: &[u8]) -> Result<String> {
    let mut text = String::new();
    for line in TextLines::new(content, content.len()) {
        // A line that is not text stays visible: it does no harm beside a result, but inside one.
        text.push_str(&line?.text.map_or_else(|_| "?".into(), |line| line.replace(MARK, "")));
        text.push('\n');
    }
    Ok(text)
}
