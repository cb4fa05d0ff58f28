//! Sockets that a loop watches.
//!
//! The system reports only changes, so a socket is registered once. It remembers whether it may
//! have something to read, which saves the calls that would only report that it has not.

use std::io::{self, ErrorKind};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex};
use std::task::{Context, Poll};

use atomic_waker::AtomicWaker;
use mio::event::Event;
use mio::{Interest, Registry, Token};
use slab::Slab;

use super::lock;

/// Whether the system reports new data even if the last read did not fail with `WouldBlock`.
const REPORTS_ALL_DATA: bool = cfg!(any(target_os = "linux", target_os = "android"));

/// The number of bytes that a socket has taken.
type Written = io::Result<usize>;

/// The sockets of a loop, by token.
#[derive(Debug)]
pub(super) struct Sources {
    registry: Registry,
    table: Mutex<Slab<Arc<Readiness>>>,
}

/// What the loop has found out about a socket.
#[derive(Debug, Default)]
struct Readiness {
    is_readable: AtomicBool,
    /// The end of the stream or an error waits behind the data. No further event reports it.
    has_ended: AtomicBool,
    reader: AtomicWaker,
    writer: AtomicWaker,
}

/// A socket in a loop. One task can wait to read, and one to write.
#[derive(Debug)]
pub(super) struct Source<S: mio::event::Source> {
    pub(super) socket: S,
    pub(super) sources: Arc<Sources>,
    readiness: Arc<Readiness>,
    token: Token,
    /// Whether the loop also watches for space to write. If it always did, each datagram that was
    /// sent would wake it.
    awaits_space: bool,
}

impl Sources {
    pub(super) fn new(registry: Registry) -> Self {
        Self { registry, table: Mutex::default() }
    }

    /// Wakes the tasks that wait for this event.
    pub(super) fn handle(&self, event: &Event) {
        let Some(readiness) = lock(&self.table).get(event.token().0).cloned() else { return };
        let has_ended = event.is_read_closed() || event.is_error();
        if has_ended {
            readiness.has_ended.store(true, Ordering::Release);
        }
        if has_ended || event.is_readable() {
            readiness.is_readable.store(true, Ordering::Release);
            readiness.reader.wake();
        }
        if event.is_writable() || event.is_write_closed() || event.is_error() {
            readiness.writer.wake();
        }
    }
}

impl<S: mio::event::Source> Source<S> {
    pub(super) fn new(sources: &Arc<Sources>, socket: S) -> io::Result<Self> {
        let readiness = Arc::<Readiness>::default();
        let token = Token(lock(&sources.table).insert(Arc::clone(&readiness)));
        let mut source = Self { socket, sources: Arc::clone(sources), readiness, token, awaits_space: false };
        sources.registry.register(&mut source.socket, token, Interest::READABLE)?;
        Ok(source)
    }

    /// Calls `read` when there may be something to read. `is_all` tells from its result whether it
    /// has taken all that there was.
    pub(super) fn poll_read<T>(
        &self,
        cx: &Context<'_>,
        read: impl FnOnce(&S) -> io::Result<T>,
        is_all: impl FnOnce(&T) -> bool,
    ) -> Poll<io::Result<T>> {
        let Readiness { is_readable, has_ended, reader, .. } = &*self.readiness;
        // Both before the read, so that no event is lost if the loop runs on another thread.
        reader.register(cx.waker());
        if !is_readable.swap(false, Ordering::AcqRel) {
            return Poll::Pending;
        }
        match read(&self.socket) {
            Err(error) if error.kind() == ErrorKind::WouldBlock => Poll::Pending,
            result => {
                if !(REPORTS_ALL_DATA && result.as_ref().is_ok_and(is_all)) || has_ended.load(Ordering::Acquire) {
                    is_readable.store(true, Ordering::Release);
                }
                Poll::Ready(result)
            }
        }
    }

    /// Calls `write`, and waits for space if there is none.
    pub(super) fn poll_write(&mut self, cx: &Context<'_>, write: impl FnOnce(&S) -> Written) -> Poll<Written> {
        let result = write(&self.socket);
        let is_full = result.as_ref().is_err_and(|error| error.kind() == ErrorKind::WouldBlock);
        if is_full {
            self.readiness.writer.register(cx.waker());
        }
        if is_full || self.awaits_space {
            // This also reports space that has become free since the write.
            let interest = if is_full { Interest::READABLE | Interest::WRITABLE } else { Interest::READABLE };
            self.sources.registry.reregister(&mut self.socket, self.token, interest)?;
            self.awaits_space = is_full;
        }
        if is_full { Poll::Pending } else { Poll::Ready(result) }
    }
}

impl<S: mio::event::Source> Drop for Source<S> {
    fn drop(&mut self) {
        let _ = self.sources.registry.deregister(&mut self.socket);
        lock(&self.sources.table).remove(self.token.0);
    }
}
