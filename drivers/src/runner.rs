//! The handle for the executor: it runs the tasks of a node, together or one by one.

use core::fmt;
use core::future::poll_fn;
use core::pin::pin;
use core::task::Poll;

use embassy_futures::select::select_array;

use crate::halt::Halt;
use crate::platform::Platform;
use crate::task::{LogWriter, Receiver, Replicator, Ticker};

/// The handle for the executor: all tasks of a node. Nothing happens before they run.
///
/// Dropping it, or one of its futures, stops the node like a loss of power.
pub struct Runner<'a, P: Platform, const PEERS: usize> {
    tasks: Tasks<'a, P, PEERS>,
}

/// The tasks of a node one by one, for several executors or threads. All of them must run.
pub struct Tasks<'a, P: Platform, const PEERS: usize> {
    /// Makes accepted entries durable.
    pub log_writer: LogWriter<'a, P>,
    /// Send messages, one task for each peer.
    pub replicators: [Replicator<'a, P>; PEERS],
    /// Receives messages.
    pub receiver: Receiver<'a, P>,
    /// Keeps the timeouts.
    pub ticker: Ticker<'a, P>,
}

impl<'a, P: Platform, const PEERS: usize> Runner<'a, P, PEERS> {
    pub(crate) const fn new(tasks: Tasks<'a, P, PEERS>) -> Self {
        Self { tasks }
    }

    /// Runs all tasks in one future, until the node halts. Returns the reason.
    ///
    /// This works also with a store that blocks while it writes, such as a log in a file. The node
    /// then receives nothing during a write, so the election timeout must be longer than the
    /// longest write.
    pub async fn run(self) -> Halt {
        let Tasks { log_writer, replicators, receiver, ticker } = self.split();
        let shared = receiver.shared();
        let mut replicators = pin!(select_array(replicators.map(Replicator::run)));
        let (mut receiver, mut ticker, mut log_writer) =
            (pin!(receiver.run()), pin!(ticker.run()), pin!(log_writer.run()));
        poll_fn(|cx| {
            // These tasks are polled below in any case, so they need no wake-up before that.
            shared.mute_replicators();
            shared.wakers.log_writer.mute();
            if let Poll::Ready(halt) = receiver.as_mut().poll(cx) {
                return Poll::Ready(halt);
            }
            // Before the log writer: a blocking store then writes while the peers write.
            if let Poll::Ready((halt, _)) = replicators.as_mut().poll(cx) {
                return Poll::Ready(halt);
            }
            if let Poll::Ready(halt) = ticker.as_mut().poll(cx) {
                return Poll::Ready(halt);
            }
            // On a follower, the replicators are polled again after the log writer, to acknowledge
            // the entries that it has written.
            let acknowledges = shared.ring.leading() == 0 && shared.ring.accepted() != shared.ring.flushed();
            if acknowledges {
                shared.mute_replicators();
            }
            if let Poll::Ready(halt) = log_writer.as_mut().poll(cx) {
                return Poll::Ready(halt);
            }
            if acknowledges && let Poll::Ready((halt, _)) = replicators.as_mut().poll(cx) {
                return Poll::Ready(halt);
            }
            Poll::Pending
        })
        .await
    }

    /// Returns the tasks one by one.
    ///
    /// Use this on a host whose disk is slow: run the log writer on its own thread, so that the
    /// node can send and receive during a write. Run all other tasks on one thread. With a fast
    /// disk, [`run`](Self::run) is faster, because waking another thread takes longer than the
    /// write.
    pub fn split(self) -> Tasks<'a, P, PEERS> {
        self.tasks
    }
}

impl<P: Platform, const PEERS: usize> fmt::Debug for Runner<'_, P, PEERS> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("Runner").field(&self.tasks).finish()
    }
}

impl<P: Platform, const PEERS: usize> fmt::Debug for Tasks<'_, P, PEERS> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let peers = self.replicators.iter().filter_map(Replicator::peer);
        f.debug_struct("Tasks").field("peers", &peers.collect::<quoring_core::NodeSet>()).finish_non_exhaustive()
    }
}
