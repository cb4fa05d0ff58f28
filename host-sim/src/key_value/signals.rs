//! The signals of a node on Unix.

use std::{mem, process, thread};

use nix::sys::signal::{SigSet, Signal};

use super::stop::stop;

/// A closed terminal and log rotation scripts send these. A node has nothing to reopen.
const HARMLESS: [Signal; 3] = [Signal::SIGHUP, Signal::SIGUSR1, Signal::SIGUSR2];

const ENDING: [Signal; 3] = [Signal::SIGTERM, Signal::SIGINT, Signal::SIGQUIT];

/// Makes termination signals stop the node. Call it before any other thread starts, because threads
/// inherit which signals are blocked.
pub(super) fn watch() -> nix::Result<()> {
    // These two would suspend a job in the background that uses its terminal.
    SigSet::from_iter([Signal::SIGTTIN, Signal::SIGTTOU]).thread_block()?;
    // A blocked signal reaches process 1, too.
    let watched = SigSet::from_iter(HARMLESS.into_iter().chain(ENDING));
    watched.thread_block()?;
    thread::spawn(move || {
        let mut is_stopping = false;
        while let Ok(signal) = watched.wait() {
            if HARMLESS.contains(&signal) {
                say!("the node runs on after {signal}; SIGTERM would stop it");
            } else if !mem::replace(&mut is_stopping, true) {
                say!("the node stops after {signal}");
                thread::spawn(stop);
            } else if signal == Signal::SIGINT {
                // Wrappers often pass SIGTERM on twice, so only a person's Ctrl-C cuts the handover
                // short.
                process::exit(0);
            }
        }
    });
    Ok(())
}

/// Makes a parent process ignore the same signals as its nodes, so that it leaves no orphans. Call
/// it before any other thread starts.
pub(crate) fn ignore_harmless() -> nix::Result<()> {
    SigSet::from_iter(HARMLESS).thread_block()
}
