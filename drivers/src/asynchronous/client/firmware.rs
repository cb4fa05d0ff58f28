//! Whether firmware is new enough for the cluster.

use quoring_core::Capabilities;

use crate::engine::clients::{FirmwareError, compare_firmware};
use crate::{Node, Platform};

impl<P: Platform> Node<'_, P> {
    /// Checks whether firmware with these capabilities can run in the cluster. Call it before you
    /// install older firmware, and update no other node meanwhile. Only the command version and
    /// [`Capabilities::TIME`], which corresponds to the feature `time`, are compared.
    ///
    /// Cancel-safe.
    ///
    /// # Errors
    /// See [`FirmwareError`].
    pub async fn check_firmware(&self, firmware: Capabilities) -> Result<(), FirmwareError> {
        self.read().await.map_err(FirmwareError::Refused)?;
        self.shared.with(|state| compare_firmware(&state.raft, firmware))
    }
}
