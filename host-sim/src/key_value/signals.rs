//! The signals of a node on Unix.

use std::{process, thread};

use nix::sys::signal::{SigSet, Signal};

use super::stop::stop;

/// Lets SIGTERM and SIGINT stop the node. Call it before any other thread starts, because threads
/// inherit which signals are blocked.
pub(super) fn watch() -> nix::Result<()> {
    // These two would suspend a job in the background that uses its terminal.
    SigSet::from_iter([Signal::SIGTTIN, Signal::SIGTTOU]).thread_block()?;
    // A blocked signal reaches process 1, too.
    let ending = SigSet::from_iter([Signal::SIGTERM, Signal::SIGINT]);
    ending.thread_block()?;
    thread::spawn(move || {
        if ending.wait().is_ok() {
            thread::spawn(stop);
        }
        // Wrappers often pass SIGTERM on twice, so only a person's Ctrl-C cuts the handover short.
        while let Ok(signal) = ending.wait() {
            if signal == Signal::SIGINT {
                process::exit(0);
            }
        }
    });
    Ok(())
}
