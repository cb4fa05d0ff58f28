//! Typed commands for a `Service` and for a test cluster.

use super::{Error, Replica, TypedState, command};
#[cfg(feature = "service")]
use crate::service::{FRAME, Service};
#[cfg(feature = "testing")]
use crate::testing::Cluster;

#[cfg(feature = "service")]
impl<S: TypedState + Send, const BYTES: usize> Service<Replica<S, BYTES>> {
    /// Sends a typed command as [`propose`](Self::propose) does, and returns its reply.
    ///
    /// # Errors
    /// See [`Error`].
    pub async fn propose_typed(&self, command: &S::Command) -> Result<S::Reply, Error> {
        if S::version_of(command) > self.node().command_version() {
            // After a start, this node may not know the version yet.
            self.read(|_| ()).await.map_err(|_| crate::Refused::Halted)?;
        }
        command::check_version::<S>(command, self.node().command_version())?;
        let mut frame = [0; FRAME];
        let space = frame.get_mut(..self.node().shared.with(|state| state.raft.request_limit())).unwrap_or_default();
        command::decode_reply::<S>(&self.propose(command::encode_for_node::<S, BYTES>(command, space)?).await?)
    }
}

#[cfg(feature = "testing")]
impl<const NODES: usize, S: TypedState + Clone + 'static, const BYTES: usize> Cluster<NODES, Replica<S, BYTES>> {
    /// Sends a typed command as [`propose`](Self::propose) does, and returns its reply.
    ///
    /// # Panics
    /// The command is refused, or it or its reply is too long.
    #[track_caller]
    pub fn propose_typed(&self, command: &S::Command) -> S::Reply {
        let propose = || -> Result<_, Error> {
            command::check_version::<S>(command, self.command_version(S::version_of(command)))?;
            command::decode_reply::<S>(&self.propose(&command::encode::<S, BYTES>(command)?))
        };
        match propose() {
            Ok(reply) => reply,
            Err(error) => panic!("{error}"),
        }
    }
}
