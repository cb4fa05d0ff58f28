//! A client process of the example.

use std::io::{BufRead, BufReader, Read, Write};
use std::process::{Child, Stdio};
use std::sync::mpsc::{self, Receiver};
use std::thread;

use super::{Cluster, TIMEOUT, command};

/// A client process. Dropping it kills the process.
pub(crate) struct Client {
    process: Child,
    responses: Receiver<String>,
    messages: Receiver<String>,
}

impl Client {
    /// Starts a client that connects to this node first.
    pub(crate) fn start(cluster: &Cluster, node: usize) -> Self {
        Self::with_arguments(&cluster.arguments(&["--client", "--at", &node.to_string()]))
    }

    pub(crate) fn with_arguments(arguments: &[String]) -> Self {
        let mut command = command(arguments);
        command.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::piped());
        let mut process = command.spawn().unwrap();
        let responses = lines_of(process.stdout.take().unwrap());
        let messages = lines_of(process.stderr.take().unwrap());
        Self { process, responses, messages }
    }

    pub(crate) fn send(&mut self, line: &str) {
        writeln!(self.process.stdin.as_mut().unwrap(), "{line}").unwrap();
    }

    /// Returns the response to the oldest command without one.
    pub(crate) fn response(&self) -> String {
        self.responses.recv_timeout(TIMEOUT).expect("a response in time")
    }

    pub(crate) fn execute(&mut self, command: &str) -> String {
        self.send(command);
        self.response()
    }

    /// Returns the next line of its standard error.
    pub(crate) fn message(&self) -> String {
        self.messages.recv_timeout(TIMEOUT).expect("a message in time")
    }

    /// Closes its input, and returns its exit code.
    pub(crate) fn end(mut self) -> Option<i32> {
        self.process.wait().unwrap().code()
    }
}

impl Drop for Client {
    fn drop(&mut self) {
        let _ = self.process.kill();
        let _ = self.process.wait();
    }
}

fn lines_of(output: impl Read + Send + 'static) -> Receiver<String> {
    let (sender, receiver) = mpsc::channel();
    thread::spawn(move || BufReader::new(output).lines().map_while(Result::ok).try_for_each(|line| sender.send(line)));
    receiver
}
