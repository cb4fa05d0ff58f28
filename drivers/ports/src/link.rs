//! The network for a polled node, which has no executor.

use quoring_core::{Config, Instant, NodeId};

use crate::LinkReport;
#[cfg(doc)]
use crate::Transport;

/// The network between nodes, as a main loop uses it: no call blocks.
///
/// Messages may be lost, duplicated, corrupted, reordered, and delayed as for a [`Transport`]. But
/// two messages are never joined. A simple link needs only [`try_send`](Self::try_send) and
/// [`try_receive`](Self::try_receive).
pub trait Link {
    /// Takes a copy of `message` for `peer`. The link must not stay busy forever for a dead peer.
    fn try_send(&mut self, peer: NodeId, message: &[u8]) -> Sending;

    /// Copies the next message into `buffer`. A message that is longer is dropped or truncated.
    ///
    /// The node calls this again after it has sent messages, so the link can do its own work here.
    /// It is not called while the last message waits for the store, at most for a few writes or
    /// erases.
    fn try_receive(&mut self, buffer: &mut [u8]) -> Received;

    /// See [`Transport::TRAILER`]. The value never changes.
    fn trailer(&self) -> usize {
        0
    }

    /// See [`Transport::AUTHENTICATES`]. The value never changes.
    fn authenticates(&self) -> bool {
        false
    }

    /// See [`Transport::seal`].
    fn seal(&mut self, peer: NodeId, buffer: &mut [u8], len: usize) -> Option<usize> {
        let _ = (peer, buffer);
        Some(len)
    }

    /// See [`Transport::needs_incarnation`].
    fn needs_incarnation(&self) -> bool {
        false
    }

    /// See [`Transport::set_incarnation`].
    fn set_incarnation(&mut self, incarnation: u32) {
        let _ = incarnation;
    }

    /// See [`Transport::pipelines`].
    fn pipelines(&self) -> bool {
        true
    }

    /// See [`Transport::take_unlisted_node`].
    fn take_unlisted_node(&mut self) -> Option<NodeId> {
        None
    }

    /// See [`Transport::report`].
    // A trait object would keep this method in each program.
    fn report(&self) -> LinkReport
    where
        Self: Sized,
    {
        LinkReport::NONE
    }

    /// Returns whether the link is fast enough for the timeouts. Of two links, each one must be.
    fn suits(&self, config: &Config) -> bool
    where
        Self: Sized,
    {
        let _ = config;
        true
    }

    /// Returns whether it is normal that each message arrives twice. An authentication layer above
    /// this link then does not count the second copy as replayed. The value never changes.
    fn delivers_twice(&self) -> bool
    where
        Self: Sized,
    {
        false
    }
}

/// The result of [`Link::try_send`].
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
#[cfg_attr(feature = "defmt", derive(defmt::Format))]
#[must_use]
pub enum Sending {
    /// The link has accepted the message.
    Taken,
    /// There is no space now. The node offers the same message again later.
    Busy,
    /// The message is lost. The node counts that, and continues.
    Failed,
}

/// The result of [`Link::try_receive`].
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
#[cfg_attr(feature = "defmt", derive(defmt::Format))]
#[must_use]
pub enum Received {
    /// The buffer begins with a message of this length.
    Frame(usize),
    /// No message has arrived.
    Nothing,
    /// There is no message yet, and the link must be polled again at this time, which may be in the
    /// past.
    NothingUntil(Instant),
}
