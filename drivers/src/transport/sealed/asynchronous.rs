//! Authenticated links for a node with an executor.

use core::future::{pending, poll_fn};
use core::pin::pin;
use core::sync::atomic::Ordering;

use embassy_futures::yield_now;
use embassy_sync::blocking_mutex::raw::RawMutex;
use quoring_core::NodeId;
use quoring_ports::LinkReport;

use super::hello::HELLO;
use super::{Cipher, Outgoing, SEAL, Sealed};
use crate::{Clock, Transport};

impl<M: RawMutex, T: Transport, C: Clock, const PEERS: usize, K: Cipher> Transport for Sealed<M, T, C, PEERS, K> {
    type Error = T::Error;

    const TRAILER: usize = T::TRAILER + SEAL;

    const AUTHENTICATES: bool = true;

    fn seal(&self, peer: NodeId, buffer: &mut [u8], len: usize) -> Option<usize> {
        match self.seal_or_greet(peer, buffer, len)? {
            Outgoing::Message(len) => self.link.seal(peer, buffer, len),
            Outgoing::Hello => Some(HELLO),
        }
    }

    fn needs_incarnation(&self) -> bool {
        !self.has_incarnation.load(Ordering::Relaxed)
    }

    fn set_incarnation(&self, incarnation: u32) {
        self.use_incarnation(incarnation);
    }

    // Not an `async fn`, which would be one more state machine.
    fn send(&self, peer: NodeId, message: &[u8]) -> impl Future<Output = Result<(), T::Error>> {
        self.link.send(peer, message)
    }

    fn take_unlisted_node(&self) -> Option<NodeId> {
        self.with(|state| state.unlisted.take()).or_else(|| self.link.take_unlisted_node())
    }

    fn report(&self) -> LinkReport {
        self.report_above(self.link.report())
    }

    fn pipelines(&self) -> bool {
        self.link.pipelines()
    }

    fn receive(&self, buffer: &mut [u8]) -> impl Future<Output = Result<usize, T::Error>> {
        self.receive_or_pass(buffer, |_| false)
    }
}

impl<M: RawMutex, T: Transport, C: Clock, const PEERS: usize, K: Cipher> Sealed<M, T, C, PEERS, K> {
    /// Receives the next message that opens, or that `passes` lets through as it is.
    ///
    /// Cancel-safe, as that of the link. A hello that was not sent yet is sent by the next call.
    pub(super) async fn receive_or_pass(
        &self,
        buffer: &mut [u8],
        passes: impl Fn(&[u8]) -> bool,
    ) -> Result<usize, T::Error> {
        loop {
            let len = {
                let (mut receiving, mut sending) = (pin!(self.link.receive(buffer)), pin!(self.send_hellos()));
                // The node continues listening while it sends a hello: on a shared line, it must
                // hear the others.
                let received = poll_fn(|cx| {
                    if self.has_hellos.load(Ordering::Relaxed) {
                        let _ = sending.as_mut().poll(cx);
                    }
                    receiving.as_mut().poll(cx)
                });
                received.await?
            };
            let message = buffer.get_mut(..len).unwrap_or_default();
            if passes(message) {
                return Ok(len);
            }
            if let Some(len) = self.open_or_count(message) {
                return Ok(len);
            }
            // A link that always has another message must not starve the other tasks.
            yield_now().await;
        }
    }

    /// Sends all hellos, until the future is dropped.
    pub(super) async fn send_hellos(&self) {
        loop {
            let Some(hello) = self.next_hello() else { return pending().await };
            if let Some(bytes) = self.encode(&hello) {
                // A lost one is repeated.
                let _ = self.link.send(hello.to, &bytes).await;
            }
            // After it was sent: the future may be dropped before.
            self.remove_hello(&hello);
        }
    }
}
