//! A thread that syncs a file, so that the caller can do other work meanwhile.

use std::future::poll_fn;
use std::panic::AssertUnwindSafe;
use std::sync::mpsc::{self, Receiver, Sender};
use std::sync::{Arc, Mutex, PoisonError};
use std::task::{Poll, Waker};
use std::thread::{self, JoinHandle};
use std::{io, mem};

/// A thread that runs syncs, one after the other. Dropping this waits for its end.
#[derive(Debug)]
pub(super) struct SyncThread {
    requests: Sender<Arc<Request>>,
    /// It is only joined, so the log stays `UnwindSafe`.
    thread: AssertUnwindSafe<Option<JoinHandle<()>>>,
    /// Returns whether the next sync is one for this thread.
    pub(super) is_wanted: fn() -> bool,
}

/// One sync. Each has its own result, because an earlier sync may have missed later writes.
type Request = Mutex<Progress>;

#[derive(Debug, Default)]
struct Progress {
    result: Option<io::Result<()>>,
    waker: Option<Waker>,
}

impl SyncThread {
    pub(super) fn start(
        sync: impl FnMut() -> io::Result<()> + Send + 'static,
        is_wanted: fn() -> bool,
    ) -> io::Result<Self> {
        let (requests, queue) = mpsc::channel();
        let thread = thread::Builder::new().name("quoring-sync".into()).spawn(move || serve(&queue, sync))?;
        Ok(Self { requests, thread: AssertUnwindSafe(Some(thread)), is_wanted })
    }

    /// Starts a sync and waits for its end.
    pub(super) async fn sync(&self) -> io::Result<()> {
        let request = Arc::<Request>::default();
        self.requests.send(Arc::clone(&request)).map_err(|_| io::Error::other("the thread that syncs has ended"))?;
        poll_fn(|cx| {
            let mut progress = request.lock().unwrap_or_else(PoisonError::into_inner);
            progress.waker = Some(cx.waker().clone());
            progress.result.take().map_or(Poll::Pending, Poll::Ready)
        })
        .await
    }
}

impl Drop for SyncThread {
    // No sync of this log may still run when the log is opened again.
    fn drop(&mut self) {
        // The thread ends when its queue has no sender.
        self.requests = mpsc::channel().0;
        // An executor that runs a task when it is woken may drop the log on that very thread.
        if let Some(thread) = self.thread.take().filter(|thread| thread.thread().id() != thread::current().id()) {
            let _ = thread.join();
        }
    }
}

fn serve(queue: &Receiver<Arc<Request>>, mut sync: impl FnMut() -> io::Result<()>) {
    for request in queue {
        let done = Progress { result: Some(sync()), waker: None };
        // The lock is released first, because some executors run the task at once.
        let waiting = mem::replace(&mut *request.lock().unwrap_or_else(PoisonError::into_inner), done);
        waiting.waker.into_iter().for_each(Waker::wake);
    }
}

#[cfg(test)]
mod tests {
    use embassy_futures::{block_on, poll_once};

    use super::*;

    /// Returns a thread whose syncs last until their results are sent.
    fn thread() -> (SyncThread, Sender<io::Result<()>>) {
        let (disk, results) = mpsc::channel();
        (SyncThread::start(move || results.recv().unwrap_or(Ok(())), || true).unwrap(), disk)
    }

    #[test]
    fn the_end_of_a_sync_wakes_the_task() {
        struct Signal(Sender<()>);
        impl std::task::Wake for Signal {
            fn wake(self: Arc<Self>) {
                self.0.send(()).unwrap();
            }
        }
        let ((thread, disk), (signal, woken)) = (thread(), mpsc::channel());
        let mut sync = std::pin::pin!(thread.sync());
        let waker = Waker::from(Arc::new(Signal(signal)));
        assert!(sync.as_mut().poll(&mut std::task::Context::from_waker(&waker)).is_pending());
        drop(waker);
        disk.send(Ok(())).unwrap();
        woken.recv().expect("the waker is called before it is dropped");
        assert!(matches!(poll_once(sync), Poll::Ready(Ok(()))));
    }

    #[test]
    fn the_file_is_closed_when_the_thread_is_dropped() {
        let (file, closed) = mpsc::channel();
        drop(SyncThread::start(move || file.send(()).map_err(io::Error::other), || true).unwrap());
        assert_eq!(closed.try_recv(), Err(mpsc::TryRecvError::Disconnected));
    }

    #[test]
    fn a_sync_does_not_take_the_result_of_one_that_was_dropped() {
        let (thread, disk) = thread();
        assert!(poll_once(thread.sync()).is_pending());
        disk.send(Ok(())).unwrap();
        disk.send(Err(io::ErrorKind::StorageFull.into())).unwrap();
        assert_eq!(block_on(thread.sync()).unwrap_err().kind(), io::ErrorKind::StorageFull);
    }
}
