//! Tests of the history file of `quoring run --history FILE`. They use only its times and values,
//! as an independent checker does.

use std::collections::{BTreeMap, HashMap};

use serde_json::Value;

use super::common::{Expected, quoring, read};

/// An operation of a client on a register.
#[derive(Clone, Copy, Debug)]
struct Operation {
    begin: u64,
    /// `u64::MAX` if the outcome is unknown.
    end: u64,
    read: Option<u64>,
    written: Option<u64>,
    /// Whether it only reads. A compare-and-set also reads, but a test cannot change its result.
    is_plain_read: bool,
}

/// Returns the operations on each register of a run. Checks that each has one end, and that those
/// of a client do not overlap.
fn history(seed: u64) -> BTreeMap<u64, Vec<Operation>> {
    quoring(format!("run --nodes 3 --entries 600 --json --seed {seed} --history file")).text(0);
    let lines: Vec<Value> =
        serde_json::Deserializer::from_slice(&read("file")).into_iter().map(Result::unwrap).collect();
    assert!(lines.is_sorted_by_key(|line| line["time"].as_u64()));
    assert_eq!(lines.iter().filter(|line| line["type"] == "invoke" && line["op"] != "read").count(), 600);
    assert!(seed != 7 || lines.iter().any(|line| line["op"] == "read" && line["type"] == "ok"), "this seed reads");
    let (mut begun, mut unknown, mut registers) = (HashMap::new(), Vec::new(), BTreeMap::<u64, Vec<Operation>>::new());
    for line in &lines {
        let (client, time) = (&line["client"], line["time"].as_u64().unwrap());
        assert!(!unknown.contains(&client), "{line}");
        match line["type"].as_str().unwrap() {
            "invoke" => {
                assert!(begun.insert(client, line).is_none(), "{line}");
                continue;
            }
            "ok" => assert!(!line["value"].is_null()),
            "info" => unknown.push(client),
            other => assert_eq!(other, "fail"),
        }
        let first = begun.remove(client).unwrap();
        assert_eq!((&first["op"], &first["key"]), (&line["op"], &line["key"]));
        let (begin, value) = (first["time"].as_u64().unwrap(), &line["value"]);
        let (read, written) = match (line["op"].as_str().unwrap(), line["type"].as_str().unwrap()) {
            (_, "fail") | ("get" | "read", "info") => continue,
            ("put", _) => (None, value.as_u64()),
            ("get" | "read", _) => (value.as_u64(), None),
            ("cas", "info") => (None, value[1].as_u64()),
            ("cas", _) if value[1] == value[2] => (value[0].as_u64(), value[1].as_u64()),
            ("cas", _) => (value[2].as_u64(), None),
            (other, _) => panic!("{other}"),
        };
        let end = if line["type"] == "info" { u64::MAX } else { time };
        let is_plain_read = line["op"] != "cas" && read.is_some();
        let operation = Operation { begin, end, read, written, is_plain_read };
        registers.entry(line["key"].as_u64().unwrap()).or_default().push(operation);
    }
    assert!(begun.is_empty());
    registers
}

/// Whether no order of the operations explains the results (Gibbons and Korach, "Testing shared
/// memories"). Each value needs a period that contains its write and its reads, and these periods
/// must not overlap.
fn is_contradictory(operations: &[Operation]) -> bool {
    // For each value: the first end and the last beginning of its operations.
    let mut values = BTreeMap::from([(0, (0, 0))]);
    let mut written = BTreeMap::from([(0, 0)]);
    for operation in operations {
        if let Some(value) = operation.written {
            assert!(written.insert(value, operation.begin).is_none(), "{value} was written twice");
        }
        for value in operation.read.into_iter().chain(operation.written) {
            let (end, begin) = values.entry(value).or_insert((u64::MAX, 0));
            (*end, *begin) = (operation.end.min(*end), operation.begin.max(*begin));
        }
    }
    let from_nowhere = |operation: &Operation| {
        operation.read.is_some_and(|value| written.get(&value).is_none_or(|&begin| operation.end < begin))
    };
    let excludes = |(value, &(end, begin)): (&u64, &(u64, u64))| {
        let shares = |(other, &(first, last)): (&u64, &(u64, u64))| value != other && first < begin && end < last;
        end < begin && values.iter().any(shares)
    };
    operations.iter().any(from_nowhere) || values.iter().any(excludes)
}

/// Returns a value that had been overwritten before this read began.
fn stale(operations: &[Operation], read: &Operation) -> Option<u64> {
    let seen = operations.iter().filter(|other| other.end < read.begin).max_by_key(|other| other.begin)?;
    let now = seen.written.or(seen.read);
    let before = operations.iter().filter(|other| other.written.is_some() && other.written != now);
    before.filter(|other| other.end < seen.begin).max_by_key(|other| other.end)?.written
}

#[test]
fn a_stale_read_anywhere_in_a_history_is_found_by_its_value() {
    let mut planted = 0;
    for seed in [7, 8, 9] {
        for operations in history(seed).values_mut() {
            assert!(!is_contradictory(operations), "seed {seed}");
            for place in 0..operations.len() {
                let read = operations[place];
                let Some(value) = stale(operations, &read).filter(|_| read.is_plain_read) else { continue };
                operations[place].read = Some(value);
                assert!(is_contradictory(operations), "seed {seed}: {value} instead of {read:?}");
                operations[place] = read;
                planted += 1;
            }
        }
    }
    assert!(planted > 100, "{planted} places");
}
