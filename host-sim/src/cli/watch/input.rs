//! The text of a log in UTF-8, from a file with a progress bar, or from a pipe as they arrive.

use std::fs::File;
use std::io::{self, ErrorKind, IsTerminal, Read};
use std::path::Path;
use std::sync::mpsc::{self, Receiver, RecvTimeoutError, SyncSender};
use std::thread;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};
use encoding_rs_io::DecodeReaderBytes;
use indicatif::{ProgressBar, ProgressFinish, ProgressStyle};

/// The most bytes that are read at once.
const PIECE: usize = 64 * 1024;

/// After this time without input, or without a cluster, a hint is printed.
const PATIENCE: Duration = Duration::from_secs(5);

pub(super) struct LogInput {
    name: String,
    /// An empty piece ends the log.
    pieces: Receiver<io::Result<Vec<u8>>>,
    progress: ProgressBar,
    is_quiet: bool,
    /// When to say that no cluster was found yet.
    hint_at: Option<Instant>,
}

pub(super) enum Arrival {
    Bytes(Vec<u8>),
    /// The input has become quiet.
    Nothing,
    End,
}

impl LogInput {
    pub(super) fn open(path: Option<&Path>) -> Result<Self> {
        let path = path.filter(|path| *path != Path::new("-"));
        let name = path.map_or("standard input".into(), |path| path.display().to_string());
        let (source, size): (Box<dyn Read + Send>, _) = if let Some(path) = path {
            let file = File::open(path).with_context(|| format!("cannot read {name}"))?;
            let size = file.metadata().ok().filter(|it| it.is_file()).map(|it| it.len());
            (Box::new(file), size)
        } else {
            ensure!(!io::stdin().is_terminal(), "name a log, or pipe one in: candump -L can0 | quoring watch");
            (Box::new(io::stdin()), None)
        };
        let (sender, pieces) = mpsc::sync_channel(2);
        #[cfg(unix)]
        end_on_signal(sender.clone())?;
        thread::spawn(move || read(DecodeReaderBytes::new(source), &sender));
        Ok(Self { name, pieces, progress: progress(size), is_quiet: false, hint_at: Some(Instant::now() + PATIENCE) })
    }

    /// Waits for what comes next.
    pub(super) fn next(&mut self) -> Result<Arrival> {
        let patience = if self.is_quiet { Duration::MAX } else { PATIENCE };
        let piece = self.pieces.recv_timeout(patience);
        self.is_quiet = matches!(piece, Err(RecvTimeoutError::Timeout));
        if self.is_quiet {
            self.hint_at = None;
            return Ok(Arrival::Nothing);
        }
        let piece = piece.unwrap_or(Ok(Vec::new())).with_context(|| format!("cannot read {}", self.name))?;
        self.progress.inc(piece.len() as u64);
        Ok(if piece.is_empty() { Arrival::End } else { Arrival::Bytes(piece) })
    }

    /// Reports once that the search for a cluster takes unusually long.
    pub(super) fn hint_of_search(&mut self) {
        if self.hint_at.take_if(|time| Instant::now() >= *time).is_some() {
            self.without_progress(|| eprintln!("Frames arrive, but none of a cluster so far. Ctrl-C tells more."));
        }
    }

    /// Hides the progress bar while something is printed.
    pub(super) fn without_progress<T>(&self, print: impl FnOnce() -> T) -> T {
        self.progress.suspend(print)
    }
}

fn read(mut source: impl Read, pieces: &SyncSender<io::Result<Vec<u8>>>) {
    let mut buffer = vec![0; PIECE];
    loop {
        let piece = match source.read(&mut buffer) {
            Err(error) if error.kind() == ErrorKind::Interrupted => continue,
            result => result.map(|len| buffer[..len].to_vec()),
        };
        let is_last = piece.as_ref().map_or(true, Vec::is_empty);
        if pieces.send(piece).is_err() || is_last {
            return;
        }
    }
}

/// Lets Ctrl-C end the log, so that the findings follow. A second one ends the process. Call it
/// before any other thread starts, because threads inherit which signals are blocked.
#[cfg(unix)]
fn end_on_signal(pieces: SyncSender<io::Result<Vec<u8>>>) -> nix::Result<()> {
    use nix::sys::signal::{SigSet, Signal};

    let ending = SigSet::from_iter([Signal::SIGINT, Signal::SIGTERM]);
    ending.thread_block()?;
    thread::spawn(move || {
        let _ = ending.wait();
        thread::spawn(move || pieces.send(Ok(Vec::new())));
        // Wrappers often pass SIGTERM on twice.
        while ending.wait() == Ok(Signal::SIGTERM) {}
        std::process::exit(2);
    });
    Ok(())
}

/// Returns a bar for a file, and a count for a pipe. It shows only on a terminal.
fn progress(size: Option<u64>) -> ProgressBar {
    let template =
        if size.is_some() { "{wide_bar} {bytes} of {total_bytes} {elapsed}" } else { "{bytes} read {elapsed}" };
    let style = ProgressStyle::with_template(template).expect("the template is valid");
    size.map_or_else(ProgressBar::no_length, ProgressBar::new).with_style(style).with_finish(ProgressFinish::AndClear)
}
