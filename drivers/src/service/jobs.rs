//! Whether this machine has a job for the lease. A leader without one yields to a machine that has
//! one.

use std::sync::{Mutex, MutexGuard, PoisonError};

use super::ServicePlatform;
use crate::Node;

/// The calls of `run_exclusively` on one machine.
pub(super) struct Jobs {
    node: Node<'static, ServicePlatform>,
    calls: Mutex<Calls>,
}

#[derive(Default)]
struct Calls {
    /// The number of calls that wait for the lease or run their job.
    open: usize,
    /// Whether the last job has ended by itself. It keeps the lease here until another machine
    /// leads, because the others would start it anew.
    has_ended: bool,
}

/// One call. It is dropped when its job ends, panics or is aborted.
pub(super) struct OpenCall<'j>(&'j Jobs);

impl Jobs {
    pub(super) fn new(node: Node<'static, ServicePlatform>) -> Self {
        node.set_has_job(false);
        Self { node, calls: Mutex::default() }
    }

    pub(super) fn open_call(&self) -> OpenCall<'_> {
        self.change(|calls| *calls = Calls { open: calls.open + 1, has_ended: false });
        OpenCall(self)
    }

    /// Forgets a job that has ended whenever another machine leads.
    pub(super) async fn watch_leader(&self) -> ! {
        let mut watch = self.node.watch();
        loop {
            let status = watch.changed().await;
            let has_ended = self.calls().has_ended;
            if has_ended && status.leader.is_some_and(|leader| leader != status.id) {
                self.change(|calls| calls.has_ended = false);
            }
        }
    }

    fn calls(&self) -> MutexGuard<'_, Calls> {
        self.calls.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn change(&self, change: impl FnOnce(&mut Calls)) {
        let mut calls = self.calls();
        change(&mut calls);
        self.node.set_has_job(calls.open > 0 || calls.has_ended);
    }
}

impl OpenCall<'_> {
    /// Notes that the job has ended by itself.
    pub(super) fn end(self) {
        self.0.change(|calls| calls.has_ended = true);
    }
}

impl Drop for OpenCall<'_> {
    fn drop(&mut self) {
        self.0.change(|calls| calls.open -= 1);
    }
}
