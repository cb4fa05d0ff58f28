//! The history of all client operations, as JSON lines for an independent checker of
//! linearizability.
//!
//! ```text
//!   {"client":3,"key":1,"op":"put","time":1200,"type":"invoke","value":2}
//!   {"client":3,"key":1,"op":"put","time":5310,"type":"ok","value":2}
//! ```
//! `quoring run --help` describes the fields.

use std::collections::BTreeMap;
use std::io::Write;

use serde_json::{Value, json};

use crate::node::Op;
use crate::world::Micros;

/// A sequence of operations that do not overlap. It is the `client` in the output.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub(crate) struct Process(u64);

/// The end of an operation.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Completion {
    /// It took effect. The result is `None` if it is unknown.
    Done(Option<u64>),
    /// It had no effect.
    Failed,
}

/// Writes the history, if there is an output for it.
#[derive(Default)]
pub(crate) struct HistoryWriter {
    sink: Option<Box<dyn Write + Send>>,
    /// The processes without an operation.
    idle: Vec<Process>,
    processes: u64,
    /// The open operations, as lines of the output.
    open: BTreeMap<Process, Value>,
}

impl HistoryWriter {
    pub(crate) fn new(sink: Option<Box<dyn Write + Send>>) -> Self {
        Self { sink, ..Self::default() }
    }

    /// Records that a command begins.
    pub(crate) fn invoke(&mut self, now: Micros, op: Option<Op<'_>>) -> Process {
        match op {
            Some(Op::Put { register, value }) => self.begin(now, "put", Some(register), value.into()),
            Some(Op::Get { register }) => self.begin(now, "get", Some(register), Value::Null),
            Some(Op::CompareAndSet { register, expected, value }) => {
                self.begin(now, "cas", Some(register), json!([expected, value]))
            }
            Some(Op::Line(_) | Op::Forbidden) | None => self.begin(now, "line", None, Value::Null),
        }
    }

    pub(crate) fn invoke_read(&mut self, now: Micros, register: u8) -> Process {
        self.begin(now, "read", Some(register), Value::Null)
    }

    /// Records that an operation ends. If a result is necessary and unknown, the outcome is `info`.
    pub(crate) fn complete(&mut self, now: Micros, process: Process, end: Completion) {
        let Some(mut line) = self.open.remove(&process) else { return };
        let value = line["value"].take();
        let kind;
        (kind, line["value"]) = match (line["op"].as_str(), end) {
            (_, Completion::Failed) => ("fail", value),
            (Some("put"), Completion::Done(_)) => ("ok", value),
            (_, Completion::Done(None)) => ("info", value),
            (Some("cas"), Completion::Done(Some(after))) => ("ok", json!([value[0], value[1], after])),
            (_, Completion::Done(Some(response))) => ("ok", response.into()),
        };
        self.write(now, kind, &mut line);
        self.idle.extend((kind != "info").then_some(process));
    }

    /// Records that the outcome of all open operations is unknown.
    pub(crate) fn finish(&mut self, now: Micros) {
        std::mem::take(&mut self.open).values_mut().for_each(|line| self.write(now, "info", line));
        self.sink.iter_mut().for_each(|sink| drop(sink.flush()));
    }

    fn begin(&mut self, now: Micros, op: &str, key: Option<u8>, value: Value) -> Process {
        let process = self.idle.pop().unwrap_or(Process(self.processes));
        self.processes = self.processes.max(process.0 + 1);
        if self.sink.is_some() {
            let mut line = json!({ "client": process.0, "op": op, "key": key, "value": value });
            self.write(now, "invoke", &mut line);
            self.open.insert(process, line);
        }
        process
    }

    /// Writes a line. Errors are ignored: the simulation goes on if the reader has closed its end.
    fn write(&mut self, now: Micros, kind: &str, line: &mut Value) {
        (line["type"], line["time"]) = (kind.into(), now.into());
        self.sink.iter_mut().for_each(|sink| drop(writeln!(sink, "{line}")));
    }
}
