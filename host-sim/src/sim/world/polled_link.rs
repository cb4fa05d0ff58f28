//! The link of a polled node. It has the faults of the transport, and is busy where that waits.

use std::rc::Rc;
use std::task::{Poll, Waker};

use quoring::plain::{Link, Received, Sending};
use quoring::{Config, Instant, NodeId};

use super::attacker::{SealedLink, unsealed};
use super::{Micros, World, uncounted};
use crate::Fault;

/// The link of a node: authenticated if there is an attacker.
pub(crate) struct PolledLink {
    open: OpenLink,
    sealed: Option<SealedLink<OpenLink>>,
}

#[derive(Clone)]
struct OpenLink {
    world: Rc<World>,
    node: usize,
    /// For each peer whose message has to wait, the time from which the link takes it.
    free_at: [Option<Micros>; NodeId::COUNT],
    /// Whether the last message was a hello. The checkers must see its effect before the next one.
    has_delivered_hello: bool,
}

impl PolledLink {
    pub(crate) fn new(world: &Rc<World>, node: usize, config: &Config) -> Self {
        let open = OpenLink { world: Rc::clone(world), node, free_at: [None; _], has_delivered_hello: false };
        Self { sealed: world.seal_link(node, config, open.clone()), open }
    }
}

impl Link for PolledLink {
    fn try_send(&mut self, peer: NodeId, message: &[u8]) -> Sending {
        let Some(sealed) = &mut self.sealed else { return self.open.try_send(peer, message) };
        sealed.try_send(peer, message)
    }

    fn try_receive(&mut self, buffer: &mut [u8]) -> Received {
        let Some(sealed) = &mut self.sealed else { return self.open.try_receive(buffer) };
        let received = sealed.try_receive(buffer);
        self.open.world.check_sealed_session(self.open.node, sealed.counts().sessions);
        if let Received::Frame(_) = received {
            self.open.world.check_opened_message(self.open.node);
        }
        received
    }

    /// It is rounded up, so that aligned buffers leave the core as much space as on other nodes.
    fn trailer(&self) -> usize {
        self.sealed.as_ref().map_or(0, |sealed| sealed.trailer().next_multiple_of(quoring_ring::ALIGN))
    }

    fn seal(&mut self, peer: NodeId, buffer: &mut [u8], len: usize) -> Option<usize> {
        self.sealed.as_mut().map_or(Some(len), |sealed| sealed.seal(peer, buffer, len))
    }

    fn needs_incarnation(&self) -> bool {
        self.sealed.as_ref().is_some_and(|sealed| sealed.needs_incarnation())
    }

    fn set_incarnation(&mut self, incarnation: u32) {
        let Some(sealed) = &mut self.sealed else { return };
        self.open.world.note_incarnation(self.open.node);
        sealed.set_incarnation(incarnation);
    }
}

impl Link for OpenLink {
    fn try_send(&mut self, peer: NodeId, message: &[u8]) -> Sending {
        let world = &self.world;
        let to = usize::from(peer.get());
        let draw = || world.now() + world.network.borrow_mut().draw_wait();
        if *self.free_at[to].get_or_insert_with(draw) > world.now() {
            return Sending::Busy;
        }
        self.free_at[to] = None;
        if world.network.borrow_mut().draw_error() {
            world.count_fault(Fault::LinkErrors);
            return Sending::Failed;
        }
        uncounted(|| world.transmit(self.node, to, message));
        Sending::Taken
    }

    fn try_receive(&mut self, buffer: &mut [u8]) -> Received {
        if std::mem::take(&mut self.has_delivered_hello) {
            return Received::NothingUntil(Instant(0));
        }
        let network = &mut *self.world.network.borrow_mut();
        while let Poll::Ready(len) = network.receive(self.node, buffer, Waker::noop()) {
            if network.draw_error() {
                self.world.count_fault(Fault::LinkErrors);
                continue;
            }
            self.world.note_delivery(self.node, &buffer[..len]);
            self.has_delivered_hello = self.world.attacker.is_some() && unsealed(&buffer[..len]).is_none();
            return Received::Frame(len);
        }
        Received::Nothing
    }
}
