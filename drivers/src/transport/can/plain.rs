//! CAN for a node without an executor.

use core::task::{Context, Waker};

use embassy_sync::blocking_mutex::raw::RawMutex;
use quoring_core::{Config, Instant, NodeId};
use quoring_ports::{Link, LinkReport, Received, Sending};

use super::codec::tags::TagOf;
use super::link::outbox::Payload;
use super::link::pump::Pump;
use super::link::receive::Delivery;
use super::link::status::count;
use super::link::transmit::Pause;
use super::{Can, CanPort};
use crate::clock::Clock;

/// Frames leave only in [`try_receive`](Link::try_receive). The port gets a waker that does
/// nothing, so poll the node when a frame has arrived, unless [`CanPort::WAKES`] is `false`.
impl<M: RawMutex, P: CanPort, C: Clock> Link for Can<'_, M, P, C> {
    fn try_send(&mut self, peer: NodeId, message: &[u8]) -> Sending {
        let now = self.clock.now();
        let link = &mut self.pump_mut().link;
        let Ok(index) = link.outbox_for(peer, message) else { return Sending::Failed };
        if link.push(now, index, Payload::Message, message).is_some() {
            return Sending::Taken;
        }
        if link.peers.get(index).is_some_and(|peer| now < link.gives_up_at(peer.queued_at)) {
            return Sending::Busy;
        }
        count(&mut link.status.unsent);
        Sending::Failed
    }

    #[inline(never)] // In the loop of a node, it would take 500 bytes more on a Cortex-M0.
    fn try_receive(&mut self, buffer: &mut [u8]) -> Received {
        self.try_receive_with(buffer, &|_| None)
    }

    fn pipelines(&self) -> bool {
        self.pipelines
    }

    fn take_unlisted_node(&mut self) -> Option<NodeId> {
        self.pump_mut().link.unlisted.take()
    }

    fn report(&self) -> LinkReport {
        self.with(Pump::report)
    }

    fn suits(&self, config: &Config) -> bool {
        self.with(|pump, _| pump.link.suits(config))
    }
}

impl<'b, M: RawMutex, P: CanPort, C: Clock> Can<'b, M, P, C> {
    /// Sends what the controller takes, and receives until a message is complete.
    pub(in crate::transport) fn try_receive_with(&mut self, buffer: &mut [u8], tag_of: TagOf<'_>) -> Received {
        let now = self.clock.now();
        let pump = self.pump_mut();
        // The node has handed over the messages of its round, and no other task will add one.
        pump.link.gathering = 0;
        let mut context = Context::from_waker(Waker::noop());
        match pump.poll(&mut context, &mut Delivery { now, buffer, tag_of }, &|_, _, _| None) {
            Ok(len) => Received::Frame(len),
            Err(Pause::Yield) => Received::NothingUntil(now),
            Err(Pause::Until(Instant(u64::MAX))) => Received::Nothing,
            Err(Pause::Until(end)) => Received::NothingUntil(end),
        }
    }

    fn pump_mut(&mut self) -> &mut Pump<'b, P> {
        self.pump.get_mut()
    }
}
