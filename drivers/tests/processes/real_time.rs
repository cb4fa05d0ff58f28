//! Helpers for tests in real time. The tests of the key-value store use them too.

use std::io::{self, BufRead, BufReader, Write};
use std::path::{Path, PathBuf};
use std::process::{Child, Command};
use std::sync::mpsc::{Receiver, channel};
use std::time::{Duration, Instant};
use std::{fs, thread};

/// The longest time that a test waits for anything.
pub(crate) const TIMEOUT: Duration = Duration::from_secs(30);

pub(crate) fn sleep(millis: u64) {
    thread::sleep(Duration::from_millis(millis));
}

/// Calls `ask` until it returns a value.
#[track_caller]
pub(crate) fn await_some<T>(what: &str, mut ask: impl FnMut() -> Option<T>) -> T {
    let deadline = Instant::now() + TIMEOUT;
    loop {
        if let Some(found) = ask() {
            return found;
        }
        assert!(Instant::now() < deadline, "timeout: {what}");
        sleep(5);
    }
}

/// Waits until a condition holds.
#[track_caller]
pub(crate) fn until(what: &str, mut holds: impl FnMut() -> bool) {
    await_some(what, || holds().then_some(()));
}

/// Returns an empty folder for one test.
pub(crate) fn folder(name: &str) -> PathBuf {
    let folder = Path::new(env!("CARGO_TARGET_TMPDIR")).join(format!("real-time-{name}"));
    _ = fs::remove_dir_all(&folder);
    fs::create_dir_all(&folder).unwrap();
    folder
}

/// Copies the folder of a log that a test has opened. A process that another test starts just then
/// can inherit the lock of the original for a moment. The copy counts as a move.
pub(crate) fn copy_log(original: &Path, copy: &Path) {
    fs::create_dir(copy).unwrap();
    for file in fs::read_dir(original).unwrap().map(Result::unwrap) {
        fs::copy(file.path(), copy.join(file.file_name())).unwrap();
    }
    fs::remove_file(copy.join("board")).unwrap();
}

pub(crate) fn local(port: u16) -> String {
    format!("127.0.0.1:{port}")
}

/// A process that is killed when this is dropped.
pub(crate) struct Process(pub(crate) Child);

impl Process {
    /// Writes to its standard input.
    pub(crate) fn tell(&self, input: impl AsRef<[u8]>) {
        self.0.stdin.as_ref().unwrap().write_all(input.as_ref()).unwrap();
    }

    pub(crate) fn start(command: &mut Command) -> Self {
        Self(command.spawn().unwrap())
    }
}

impl Drop for Process {
    fn drop(&mut self) {
        _ = self.0.kill().and_then(|()| self.0.wait());
    }
}

pub(crate) fn lines_of(output: Option<impl io::Read + Send + 'static>) -> Receiver<String> {
    let ((sender, receiver), lines) = (channel(), BufReader::new(output.unwrap()).lines());
    thread::spawn(move || lines.map_while(Result::ok).try_for_each(|line| sender.send(line)));
    receiver
}
