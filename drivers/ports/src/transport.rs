//! The network between nodes.

use core::fmt::Debug;

use quoring_core::NodeId;

use crate::LinkReport;

/// The network between nodes. It transports each message as one datagram.
///
/// # Contract
/// 1. **Messages stay separate**: a message may arrive damaged, because its checksum detects that.
///    But two messages are never joined.
/// 2. **Unreliable**: messages may be lost, duplicated, reordered and delayed. A delay must stay
///    below 64 heartbeat intervals. Later messages from before a restart look like those of a
///    second board with the same id, which halts a node. They never cause a wrong result.
/// 3. **Shared**: one task for each peer sends while another task receives, all through `&self`.
/// 4. **Does not block forever**: `send` to a dead peer drops the message after a while.
/// 5. **Cancel-safe**: dropping a future loses at most the message that it was for.
#[allow(async_fn_in_trait)] // As for `LogStore`.
pub trait Transport {
    /// The error of the link.
    type Error: Debug;

    /// The number of bytes that [`seal`](Self::seal) appends to a message. The node's messages are
    /// shorter by as much.
    const TRAILER: usize = 0;

    /// Whether the transport returns only messages that their sender has authenticated. The node
    /// then verifies fewer checksums.
    const AUTHENTICATES: bool = false;

    /// Whether strangers can reach the link, as on an IP network or a radio. A node refuses such a
    /// transport, unless one on top authenticates it or the node
    /// [trusts the network](quoring_core::Config::trusts_network).
    const NEEDS_KEY: bool = false;

    /// Whether a node may also receive messages for other nodes, as with a radio. The node ignores
    /// them. A transport on top that splits messages must add the receiver's id to each part, and
    /// drop parts for other nodes.
    const BROADCASTS: bool = false;

    /// Prepares the message in the first `len` bytes of `buffer` for [`send`](Self::send), and
    /// returns its new length. Returns `None` if nothing can be sent to this peer yet: the message
    /// is lost.
    ///
    /// The node calls it for every message. A transport that authenticates messages appends a tag
    /// here, so that no copy is needed.
    fn seal(&self, peer: NodeId, buffer: &mut [u8], len: usize) -> Option<usize> {
        let _ = (peer, buffer);
        Some(len)
    }

    /// Returns whether the transport waits for the incarnation of the node, a number that differs
    /// at each start. The node writes one record to its log for it.
    fn needs_incarnation(&self) -> bool {
        false
    }

    /// Sets the incarnation, which is already durable. Called repeatedly as long as the transport
    /// [needs](Self::needs_incarnation) it: a node gets a new one after its recovery.
    fn set_incarnation(&self, incarnation: u32) {
        let _ = incarnation;
    }

    /// Sends `message` to `peer`.
    ///
    /// # Errors
    /// The link refused the message. It is lost, and the node continues.
    async fn send(&self, peer: NodeId, message: &[u8]) -> Result<(), Self::Error>;

    /// Returns whether several messages can be in flight to one peer. If not, a client stream sends
    /// one command at a time, and a leader one append, whatever
    /// [`Config::max_in_flight`](quoring_core::Config::max_in_flight) allows.
    fn pipelines(&self) -> bool {
        true
    }

    /// Returns a node whose messages for this one were dropped since the last call, because the
    /// configuration does not list it. A blank node then starts no second cluster. A transport that
    /// passes such messages on needs no such method.
    fn take_unlisted_node(&self) -> Option<NodeId> {
        None
    }

    /// Returns what the transport knows about its own faults, for the diagnosis of the node.
    fn report(&self) -> LinkReport {
        LinkReport::NONE
    }

    /// Waits for the next message, copies it into `buffer`, and returns its length. A message that
    /// is longer than `buffer` is dropped or truncated.
    ///
    /// # Errors
    /// The link failed. The node continues and retries.
    async fn receive(&self, buffer: &mut [u8]) -> Result<usize, Self::Error>;
}

/// A borrowed transport, for instance in a static.
impl<T: Transport> Transport for &T {
    type Error = T::Error;

    const TRAILER: usize = T::TRAILER;

    const AUTHENTICATES: bool = T::AUTHENTICATES;

    const NEEDS_KEY: bool = T::NEEDS_KEY;

    const BROADCASTS: bool = T::BROADCASTS;

    fn seal(&self, peer: NodeId, buffer: &mut [u8], len: usize) -> Option<usize> {
        T::seal(self, peer, buffer, len)
    }

    fn needs_incarnation(&self) -> bool {
        T::needs_incarnation(self)
    }

    fn set_incarnation(&self, incarnation: u32) {
        T::set_incarnation(self, incarnation);
    }

    async fn send(&self, peer: NodeId, message: &[u8]) -> Result<(), Self::Error> {
        T::send(self, peer, message).await
    }

    fn take_unlisted_node(&self) -> Option<NodeId> {
        T::take_unlisted_node(self)
    }

    fn report(&self) -> LinkReport {
        T::report(self)
    }

    fn pipelines(&self) -> bool {
        T::pipelines(self)
    }

    async fn receive(&self, buffer: &mut [u8]) -> Result<usize, Self::Error> {
        T::receive(self, buffer).await
    }
}
