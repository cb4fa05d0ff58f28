//! Messages on standard error. Its reader may be slow or gone, so a node never waits for it.

use std::io::{self, Write};
use std::sync::OnceLock;
use std::sync::atomic::{AtomicUsize, Ordering::Relaxed};
use std::sync::mpsc::{self, SyncSender};
use std::thread;
use std::time::{Duration, Instant};

/// Prints a line like `eprintln!`, but never fails.
macro_rules! say {
    ($($format:tt)*) => { $crate::key_value::messages::print(&format!($($format)*)) };
}

/// The number of messages that can wait. Further ones are only counted.
const QUEUE_LENGTH: usize = 1024;

/// How long a process that ends waits for its messages.
const FLUSH_TIME: Duration = Duration::from_secs(1);

static QUEUE: OnceLock<SyncSender<String>> = OnceLock::new();
static UNWRITTEN: AtomicUsize = AtomicUsize::new(0);
static DROPPED: AtomicUsize = AtomicUsize::new(0);

/// Starts a thread that writes all later messages.
pub(super) fn detach() {
    let (queue, messages) = mpsc::sync_channel(QUEUE_LENGTH);
    QUEUE.get_or_init(|| queue);
    thread::spawn(move || {
        for message in messages {
            write(&message);
            if let dropped @ 1.. = DROPPED.swap(0, Relaxed) {
                write(&format!("{dropped} messages were dropped, because nobody read standard error"));
            }
            UNWRITTEN.fetch_sub(1, Relaxed);
        }
    });
}

pub(super) fn print(message: &str) {
    let Some(queue) = QUEUE.get() else { return write(message) };
    UNWRITTEN.fetch_add(1, Relaxed);
    if queue.try_send(message.into()).is_err() {
        UNWRITTEN.fetch_sub(1, Relaxed);
        DROPPED.fetch_add(1, Relaxed);
    }
}

/// Waits for a limited time until all messages are written.
pub(super) fn flush() {
    let began = Instant::now();
    while UNWRITTEN.load(Relaxed) > 0 && began.elapsed() < FLUSH_TIME {
        thread::sleep(Duration::from_millis(1));
    }
}

/// Escapes all characters that could end a line or control a terminal.
pub(super) fn one_line(text: &str) -> String {
    let is_harmless = |c: char| c == ' ' || !c.is_control() && !c.is_whitespace();
    text.chars().map(|c| if is_harmless(c) { c.to_string() } else { c.escape_default().to_string() }).collect()
}

fn write(message: &str) {
    let lines: String = message.split('\n').map(|line| one_line(line) + "\n").collect();
    let _ = io::stderr().write_all(lines.as_bytes());
}
