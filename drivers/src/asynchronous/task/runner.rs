//! The handle for the executor: it runs the tasks of a node, together or one by one.

use core::fmt;

use super::{LogWriter, Receiver, Replicator, Ticker, one_loop};
use crate::asynchronous::Platform;
use crate::engine::Halt;

/// The handle for the executor: all tasks of a node. Nothing happens before they run.
///
/// Dropping it, or one of its futures, stops the node like a power loss.
///
/// `PEERS` is the number of other nodes. So a task takes a `Runner<'static, Board>` in a cluster of
/// three, and a `Runner<'static, Board, 4>` in one of five.
pub struct Runner<'a, P: Platform, const PEERS: usize = 2> {
    tasks: Tasks<'a, P, PEERS>,
}

/// The tasks of a node one by one, for several executors or threads. All of them must run.
pub struct Tasks<'a, P: Platform, const PEERS: usize = 2> {
    /// Makes accepted entries durable.
    pub log_writer: LogWriter<'a, P>,
    /// Send messages, one task for each peer.
    pub replicators: [Replicator<'a, P>; PEERS],
    /// Receives messages.
    pub receiver: Receiver<'a, P>,
    /// Handles timeouts.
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
        one_loop::run(self.tasks).await
    }

    /// Returns the tasks one by one.
    ///
    /// Use this if the store blocks for long: run the log writer on its own thread, so that the
    /// node can send and receive during a write. Run all other tasks on one thread. A log in a file
    /// needs only `FileLog::with_sync_thread`.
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
