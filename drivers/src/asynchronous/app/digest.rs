//! Comparison of the application's state on all nodes.

use super::{Committed, Step};
use crate::application::Application;
use crate::asynchronous::Platform;
use crate::engine::Halt;
use crate::engine::applier::{DigestWriter, OnDifference};

impl<'a, P: Platform> Committed<'a, P> {
    /// Changes how the nodes compare their states: after every `interval` entries, or never for 0.
    /// Call it on all nodes with the same interval, before the first step.
    ///
    /// By default, they compare every 256 entries, or less often if the state exceeds 4 KiB, and a
    /// node that differs from the majority halts. Its application is not deterministic, or its
    /// memory was damaged. A small state is also compared every ten seconds while the log is idle.
    ///
    /// [`update`](Self::update) computes the digests with [`Application::digest`]. If you handle
    /// the steps yourself, call [`next_comparing`](Self::next_comparing). Zeros at the end of the
    /// state count only after this call.
    pub const fn compare_states(&mut self, interval: u32, on_difference: OnDifference) {
        self.applier.compare_states(interval, on_difference);
    }

    /// Waits for the next step as [`next`](Self::next) does, and compares the state on all nodes.
    /// When a digest is due, `write_state` adds the data that must match.
    ///
    /// # Errors
    /// The node has halted.
    pub async fn next_comparing(&mut self, write_state: impl Fn(&mut DigestWriter)) -> Result<Step<'_, 'a, P>, Halt> {
        loop {
            if self.needs_digest() {
                let mut digest = self.applier.begin_digest(&self.shared.common);
                write_state(&mut digest);
                self.applier.finish_digest(&mut self.shared, &digest);
            }
            if let Some(step) = self.find_step().await? {
                return Ok(self.begin_step(step));
            }
        }
    }

    /// Returns whether to call [`report_digest`](Self::report_digest) now. Ask after each response
    /// to a command, before the next step.
    pub const fn needs_digest(&self) -> bool {
        self.applier.needs_digest()
    }

    /// Reports a digest of the state, for example a checksum. Nodes with the same state must report
    /// the same digest.
    pub fn report_digest(&mut self, value: u32) {
        self.applier.report_digest(&mut self.shared, value);
    }

    /// Computes and reports a digest. A state that cannot be written has none, and its next
    /// snapshot reports the error.
    pub(super) async fn compare_state(&mut self, application: &impl Application) {
        let mut digest = self.applier.begin_digest(&self.shared.common);
        if application.digest(&mut digest).await.is_ok() {
            self.applier.finish_digest(&mut self.shared, &digest);
        }
    }
}
