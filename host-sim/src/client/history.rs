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
    open: BTreeMap<Process, ClientOperation>,
}

struct ClientOperation {
    op: &'static str,
    key: Value,
    value: Value,
}

impl HistoryWriter {
    pub(crate) fn new(sink: Option<Box<dyn Write + Send>>) -> Self {
        Self { sink, ..Self::default() }
    }

    /// Records that a command begins.
    pub(crate) fn invoke(&mut self, now: Micros, op: Option<Op<'_>>) -> Process {
        let (op, key, value) = match op {
            Some(Op::Put { register, value }) => ("put", register.into(), value.into()),
            Some(Op::Get { register }) => ("get", register.into(), Value::Null),
            Some(Op::CompareAndSet { register, expected, value }) => ("cas", register.into(), json!([expected, value])),
            Some(Op::Line(_) | Op::Forbidden) | None => ("line", Value::Null, Value::Null),
        };
        self.begin(now, ClientOperation { op, key, value })
    }

    /// Records that a read begins.
    pub(crate) fn invoke_read(&mut self, now: Micros, register: u8) -> Process {
        self.begin(now, ClientOperation { op: "read", key: register.into(), value: Value::Null })
    }

    /// Records that an operation ends. If a result is necessary and unknown, the outcome is `info`.
    pub(crate) fn complete(&mut self, now: Micros, process: Process, end: Completion) {
        let Some(operation) = self.open.remove(&process) else { return };
        let ClientOperation { op, value, .. } = &operation;
        let (kind, value) = match (*op, end) {
            (_, Completion::Failed) => ("fail", value.clone()),
            ("put", Completion::Done(_)) => ("ok", value.clone()),
            (_, Completion::Done(None)) => ("info", value.clone()),
            ("cas", Completion::Done(Some(after))) => ("ok", json!([value[0], value[1], after])),
            (_, Completion::Done(Some(response))) => ("ok", response.into()),
        };
        self.write(now, process, kind, &operation, &value);
        if kind != "info" {
            self.idle.push(process);
        }
    }

    /// Records that the outcome of all open operations is unknown.
    pub(crate) fn finish(&mut self, now: Micros) {
        for (process, operation) in std::mem::take(&mut self.open) {
            self.write(now, process, "info", &operation, &operation.value);
        }
        if let Some(sink) = &mut self.sink {
            let _ = sink.flush();
        }
    }

    fn begin(&mut self, now: Micros, operation: ClientOperation) -> Process {
        let process = self.idle.pop().unwrap_or(Process(self.processes));
        self.processes = self.processes.max(process.0 + 1);
        if self.sink.is_some() {
            self.write(now, process, "invoke", &operation, &operation.value);
            self.open.insert(process, operation);
        } else {
            self.idle.push(process);
        }
        process
    }

    /// Writes a line. Errors are ignored: the simulation goes on if the reader has closed its end.
    fn write(&mut self, now: Micros, process: Process, kind: &str, operation: &ClientOperation, value: &Value) {
        let ClientOperation { op, key, .. } = operation;
        if let Some(sink) = &mut self.sink {
            let line = json!({ "client": process.0, "type": kind, "op": op, "key": key, "value": value, "time": now });
            let _ = writeln!(sink, "{line}");
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_operations_of_a_process_do_not_overlap_and_end_after_an_unknown_outcome() {
        let (reader, writer) = std::io::pipe().unwrap();
        let mut history = HistoryWriter::new(Some(Box::new(writer)));
        let swap = Some(Op::CompareAndSet { register: 2, expected: 7, value: 8 });
        let [put, first] = [Some(Op::Put { register: 2, value: 7 }), swap].map(|op| history.invoke(1, op));
        [put, first].into_iter().for_each(|process| history.complete(2, process, Completion::Done(None)));
        for (op, end) in
            [(None, Completion::Done(Some(8))), (swap, Completion::Done(Some(8))), (None, Completion::Failed)]
        {
            let process = if op.is_some() { history.invoke(3, op) } else { history.invoke_read(3, 2) };
            history.complete(4, process, end);
        }
        history.invoke(5, Some(Op::Get { register: 0 }));
        history.finish(6);
        drop(history);
        let lines = serde_json::Deserializer::from_reader(reader).into_iter::<Value>().flatten();
        let ends = lines.filter(|line| line["type"] != "invoke");
        let ends: Value = ends.map(|line| json!([line["client"], line["op"], line["type"], line["value"]])).collect();
        let expected = json!([
            [0, "put", "ok", 7],
            [1, "cas", "info", [7, 8]],
            [0, "read", "ok", 8],
            [0, "cas", "ok", [7, 8, 8]],
            [0, "read", "fail", null],
            [0, "get", "info", null],
        ]);
        assert_eq!(ends, expected);
    }
}
