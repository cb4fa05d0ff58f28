//! Waiting, with a time limit.

use std::os::fd::BorrowedFd;

use rustix::event::{PollFd, PollFlags, Timespec, poll};
use rustix::io::Errno;

use crate::*;

/// The time limit for every wait. It is long because machines may be busy.
pub const TIMEOUT: Duration = Duration::from_secs(120);

/// Calls `attempt` until it returns a value or an error. `what` describes the value in errors.
pub fn until<T>(what: &str, mut attempt: impl FnMut() -> Result<Option<T>>) -> Result<T> {
    let start = Instant::now();
    loop {
        if let Some(found) = attempt()? {
            return Ok(found);
        }
        ensure!(start.elapsed() < TIMEOUT, "timeout while waiting until {what}");
    }
}

/// Waits until a socket has data or the time is over. A signal ends the wait early.
pub(crate) fn readable<'a>(sockets: impl IntoIterator<Item = BorrowedFd<'a>>, timeout: Duration) -> Result<()> {
    let mut polled = Vec::from_iter(sockets.into_iter().map(|socket| PollFd::from_borrowed_fd(socket, PollFlags::IN)));
    match poll(&mut polled, Some(&Timespec::try_from(timeout)?)) {
        Ok(_) | Err(Errno::INTR) => Ok(()),
        Err(error) => Err(error).context("cannot wait for sockets"),
    }
}
