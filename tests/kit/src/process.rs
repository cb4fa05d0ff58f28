//! Programs that a test runs as processes: their results and their ports.

use std::io::Write;
use std::net::{Ipv4Addr, TcpListener, TcpStream, UdpSocket};
use std::process::{self, Command, Stdio};
use std::sync::atomic::{AtomicU16, Ordering};
use std::thread;

/// What a process has left behind: its exit code, standard output and standard error.
#[derive(Debug)]
pub struct Ended {
    pub code: i32,
    pub output: String,
    pub messages: String,
}

impl Ended {
    /// Runs a command with this standard input until it ends.
    pub fn run(command: &mut Command, input: &[u8]) -> Self {
        let mut process = command.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::piped()).spawn().unwrap();
        let mut pipe = process.stdin.take().unwrap();
        let ended = thread::scope(|scope| {
            scope.spawn(move || pipe.write_all(input));
            process.wait_with_output().unwrap()
        });
        let [output, messages] = [ended.stdout, ended.stderr].map(|bytes| String::from_utf8(bytes).unwrap());
        Self { code: ended.status.code().expect("no signal"), output, messages }
    }

    /// Checks the exit code, and that the messages have all these parts.
    #[track_caller]
    pub fn assert(self, code: i32, parts: &[&str]) -> Self {
        assert_eq!(self.code, code, "{parts:?}: {self:?}");
        assert_contains(&self.messages, parts);
        self
    }
}

/// Checks that a text has all these parts.
#[track_caller]
pub fn assert_contains(text: &str, parts: &[&str]) {
    assert!(parts.iter().all(|part| text.contains(part)), "{parts:?} are not all in:\n{text}");
}

/// Returns four local ports that are free for both TCP and UDP, and that no other test of this
/// program gets. They are below the ephemeral range, so they stay free while a node is down.
pub fn free_ports() -> [u16; 4] {
    static TAKEN: AtomicU16 = AtomicU16::new(0);
    let first = 20_000 + (process::id() % 10_000) as u16;
    let is_free = |&port: &u16| {
        let address = (Ipv4Addr::LOCALHOST, port);
        let is_bindable = UdpSocket::bind(address).and_then(|udp| Ok((udp, TcpListener::bind(address)?))).is_ok();
        // A process that another test is starting keeps these two sockets open for a moment.
        is_bindable && TcpStream::connect(address).is_err()
    };
    let mut free = std::iter::repeat_with(|| first + TAKEN.fetch_add(1, Ordering::Relaxed)).filter(is_free);
    [0; 4].map(|_| free.next().unwrap())
}
