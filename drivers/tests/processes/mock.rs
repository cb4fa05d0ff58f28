//! A mock of a node's client port, and a client process that runs to its end.

use std::io::{BufRead, BufReader, Write};
use std::net::TcpListener;
use std::process::Stdio;
use std::sync::mpsc::{self, Receiver};
use std::thread;

use super::{TIMEOUT, command};

/// A server that replies as the test says.
pub(super) struct MockNode {
    pub(super) address: String,
    requests: Receiver<String>,
}

impl MockNode {
    /// Starts a server. If `reply` returns `None`, it closes the connection instead.
    pub(super) fn start(mut reply: impl FnMut(&str) -> Option<String> + Send + 'static) -> Self {
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let address = listener.local_addr().unwrap().to_string();
        let (sender, requests) = mpsc::channel();
        thread::spawn(move || {
            for client in listener.incoming().flatten() {
                for request in BufReader::new(&client).lines().map_while(Result::ok) {
                    let _ = sender.send(request.clone());
                    let Some(reply) = reply(&request) else { break };
                    let _ = (&client).write_all(format!("{reply}\n").as_bytes());
                }
            }
        });
        Self { address, requests }
    }

    /// Starts a server with one reply after the other. An empty one closes the connection.
    pub(super) fn with_replies(replies: &'static [&'static str]) -> Self {
        let mut replies = replies.iter();
        Self::start(move |_| replies.next().filter(|reply| !reply.is_empty()).map(ToString::to_string))
    }

    /// Waits for the next requests.
    pub(super) fn requests(&self, count: usize) -> Vec<String> {
        (0..count).map(|_| self.requests.recv_timeout(TIMEOUT).expect("a request in time")).collect()
    }
}

/// What a process has left behind.
#[derive(Debug)]
pub(super) struct Ended {
    pub(super) code: Option<i32>,
    pub(super) output: String,
    pub(super) messages: String,
}

/// Runs the example with this standard input until it ends.
pub(super) fn run(arguments: &[&str], input: &[u8]) -> Ended {
    let mut command = command(&arguments.iter().map(ToString::to_string).collect::<Vec<_>>());
    let mut process = command.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::piped()).spawn().unwrap();
    let mut pipe = process.stdin.take().unwrap();
    let ended = thread::scope(|scope| {
        scope.spawn(move || pipe.write_all(input));
        process.wait_with_output().unwrap()
    });
    let [output, messages] = [ended.stdout, ended.stderr].map(|bytes| String::from_utf8(bytes).unwrap());
    Ended { code: ended.status.code(), output, messages }
}

/// Returns a text in UTF-16, as PowerShell writes it.
pub(super) fn utf16(text: &str) -> Vec<u8> {
    text.encode_utf16().flat_map(u16::to_le_bytes).collect()
}
