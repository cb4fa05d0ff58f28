//! Authenticated links for a node without an executor.

use core::sync::atomic::Ordering;

use embassy_sync::blocking_mutex::raw::RawMutex;
use quoring_core::{Duration, NodeId};
use quoring_ports::{Link, LinkReport, Received, Sending};

use super::hello::HELLO;
use super::{Cipher, Counter, Outgoing, SEAL, Sealed};
use crate::clock::Clock;

/// How many hellos and refused messages one call handles. A link that always has another message
/// must not keep the node from its other work.
const BURST: usize = 16;

/// The time after which a hello is offered again to a busy link.
const BUSY_PAUSE: Duration = Duration(500);

impl<M: RawMutex, T: Link, C: Clock, const PEERS: usize, K: Cipher> Link for Sealed<M, T, C, PEERS, K> {
    fn try_send(&mut self, peer: NodeId, message: &[u8]) -> Sending {
        self.link.try_send(peer, message)
    }

    fn try_receive(&mut self, buffer: &mut [u8]) -> Received {
        self.try_receive_with(buffer, |sealed, buffer| sealed.link.try_receive(buffer))
    }

    fn trailer(&self) -> usize {
        self.link.trailer() + SEAL
    }

    fn authenticates(&self) -> bool {
        true
    }

    fn seal(&mut self, peer: NodeId, buffer: &mut [u8], len: usize) -> Option<usize> {
        match self.seal_or_greet(peer, buffer, len)? {
            Outgoing::Message(len) => self.link.seal(peer, buffer, len),
            Outgoing::Hello => Some(HELLO),
        }
    }

    fn needs_incarnation(&self) -> bool {
        !self.has_incarnation.load(Ordering::Relaxed)
    }

    fn set_incarnation(&mut self, incarnation: u32) {
        self.use_incarnation(incarnation);
    }

    fn pipelines(&self) -> bool {
        self.link.pipelines()
    }

    fn take_unlisted_node(&mut self) -> Option<NodeId> {
        self.state.get_mut().unlisted.take().or_else(|| self.link.take_unlisted_node())
    }

    fn report(&self) -> LinkReport {
        self.report_above(self.link.report())
    }
}

impl<M: RawMutex, T: Link, C: Clock, const PEERS: usize, K: Cipher> Sealed<M, T, C, PEERS, K> {
    /// Sends the hellos that wait, and returns the next message from `receive` that opens.
    pub(super) fn try_receive_with(
        &mut self,
        buffer: &mut [u8],
        receive: impl Fn(&mut Self, &mut [u8]) -> Received,
    ) -> Received {
        for _ in 0..BURST {
            let is_busy = self.try_send_hellos() == Sending::Busy;
            let retry_at = is_busy.then(|| self.clock.now() + BUSY_PAUSE);
            let len = match (receive(self, buffer), retry_at) {
                (Received::Frame(len), _) => len,
                (Received::Nothing, Some(retry_at)) => return Received::NothingUntil(retry_at),
                (Received::NothingUntil(end), Some(retry_at)) => return Received::NothingUntil(end.min(retry_at)),
                (nothing, None) => return nothing,
            };
            let delivers_twice = self.link.delivers_twice();
            match self.open(buffer.get_mut(..len).unwrap_or_default()) {
                Ok(Some(len)) => {
                    self.copies_due = self.copies_due.saturating_add(delivers_twice.into());
                    return Received::Frame(len);
                }
                Ok(None) => {}
                Err(Counter::Replayed) if delivers_twice && self.copies_due > 0 => self.copies_due -= 1,
                Err(counter) => self.count(counter),
            }
        }
        Received::NothingUntil(self.clock.now())
    }

    /// Sends hellos until none is left or the link is busy. A lost one is repeated later.
    fn try_send_hellos(&mut self) -> Sending {
        while self.has_hellos.load(Ordering::Relaxed)
            && let Some(hello) = self.next_hello()
        {
            if let Some(bytes) = self.encode(&hello)
                && self.link.try_send(hello.to, &bytes) == Sending::Busy
            {
                return Sending::Busy;
            }
            self.remove_hello(&hello);
        }
        Sending::Taken
    }
}
