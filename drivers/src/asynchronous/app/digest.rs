//! Comparison of the application's state on all nodes.

use super::Committed;
use crate::application::Application;
use crate::asynchronous::Platform;
use crate::engine::applier::{OnDifference, SaveError};

impl<P: Platform> Committed<'_, P> {
    /// Compares the state of the application on all nodes after every `interval` entries; 0 turns
    /// this off again. Call it on all nodes with the same interval, before the first step.
    ///
    /// If a node differs, its application is not deterministic, or its memory was damaged. The
    /// leader then reports [`Event::StateDiffers`](crate::Event::StateDiffers).
    ///
    /// [`update`](Self::update) computes the digests with [`Application::digest`]. If you handle
    /// the steps yourself, see [`needs_digest`](Self::needs_digest).
    ///
    /// The same state must give the same digest, so write a hash map in a fixed order. During a
    /// firmware update, both versions must also produce the same digest.
    pub const fn compare_states(&mut self, interval: u32, on_difference: OnDifference) {
        self.applier.compare_states(interval, on_difference);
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

    /// Computes and reports a digest, if one is due.
    pub(super) async fn compare_state(&mut self, application: &impl Application) -> Result<(), SaveError> {
        if let Some(mut digest) = self.applier.begin_digest(&self.shared.common) {
            application.digest(&mut digest).await?;
            self.report_digest(digest.value());
        }
        Ok(())
    }
}
