//! The history of all client operations, as JSON lines for an independent linearizability checker.
//!
//! ```text
//!   {"client":3,"key":1,"op":"put","time":1200,"type":"invoke","value":2}
//!   {"client":3,"key":1,"op":"put","time":5310,"type":"ok","value":2}
//! ```
//! `quoring run --help` describes the fields.

use std::io::Write;

use serde_json::{Value, json};

use crate::sim::node::Op;
use crate::sim::world::Micros;

/// The number of a sequence of operations that do not overlap. It is the `client` in the output.
pub(super) type Process = usize;
/// Writes the history, if there is an output for it.
#[derive(Default)]
pub(crate) struct HistoryWriter {
    sink: Option<Box<dyn Write + Send>>,
    idle: Vec<Process>,
    /// The open operation of each process, as a line of the output.
    open: Vec<Option<Value>>,
}

impl HistoryWriter {
    pub(crate) fn new(sink: Option<Box<dyn Write + Send>>) -> Self {
        Self { sink, ..Self::default() }
    }

    pub(crate) fn invoke(&mut self, now: Micros, op: Option<Op<'_>>) -> Process {
        let (op, key, value) = match op {
            Some(Op::Put { register, value }) => ("put", Some(register), value.into()),
            Some(Op::Get { register }) => ("get", Some(register), Value::Null),
            Some(Op::CompareAndSet { register, expected, value }) => ("cas", Some(register), json!([expected, value])),
            Some(Op::Line(_) | Op::Forbidden | Op::Greeting) | None => ("line", None, Value::Null),
        };
        self.begin(now, op, key, value)
    }

    pub(crate) fn invoke_read(&mut self, now: Micros, register: u8) -> Process {
        self.begin(now, "read", Some(register), Value::Null)
    }

    /// Records that an operation ends. A read without a result has failed. If another operation
    /// needs one and has none, its outcome is `info`.
    pub(crate) fn complete(&mut self, now: Micros, process: Process, result: Option<u64>) {
        let Some(mut line) = self.open.get_mut(process).and_then(Option::take) else { return };
        let (kind, value) = match (line["op"].as_str(), &line["value"], result) {
            (Some("read"), _, None) => ("fail", Value::Null),
            (Some("put"), value, _) => ("ok", value.clone()),
            (_, value, None) => ("info", value.clone()),
            (Some("cas"), value, Some(after)) => ("ok", json!([value[0], value[1], after])),
            (.., Some(result)) => ("ok", result.into()),
        };
        line["value"] = value;
        self.write(now, kind, &mut line);
        self.idle.extend((kind != "info").then_some(process));
    }

    /// Records that the outcome of all open operations is unknown.
    pub(crate) fn finish(&mut self, now: Micros) {
        std::mem::take(&mut self.open).iter_mut().flatten().for_each(|line| self.write(now, "info", line));
        self.sink.iter_mut().for_each(|sink| drop(sink.flush()));
    }

    fn begin(&mut self, now: Micros, op: &str, key: Option<u8>, value: Value) -> Process {
        let process = self.idle.pop().unwrap_or(self.open.len());
        if self.sink.is_some() {
            let mut line = json!({ "client": process, "op": op, "key": key, "value": value });
            self.write(now, "invoke", &mut line);
            self.open.resize(self.open.len().max(process + 1), None);
            self.open[process] = Some(line);
        }
        process
    }

    /// Writes a line. Errors are ignored, because the reader may have closed its end.
    fn write(&mut self, now: Micros, kind: &str, line: &mut Value) {
        (line["type"], line["time"]) = (kind.into(), now.into());
        self.sink.iter_mut().for_each(|sink| drop(writeln!(sink, "{line}")));
    }
}
