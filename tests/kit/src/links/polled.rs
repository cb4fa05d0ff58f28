//! The transport of a test as the link of a polled node.

use std::pin::pin;
use std::task::{Context, Poll, Waker};

use embassy_futures::poll_once;
use quoring::plain::{Link, Received, Sending};
use quoring::{NodeId, Transport};

/// A transport that takes and returns each message in one poll, as the memory network does.
pub struct Polled<T> {
    pub transport: T,
    /// Is woken when a message has arrived.
    pub interrupt: Waker,
}

impl<T: Transport> Link for Polled<T> {
    fn try_send(&mut self, peer: NodeId, message: &[u8]) -> Sending {
        match poll_once(self.transport.send(peer, message)) {
            Poll::Ready(Ok(())) => Sending::Taken,
            Poll::Ready(Err(_)) => Sending::Failed,
            Poll::Pending => Sending::Busy,
        }
    }

    fn try_receive(&mut self, buffer: &mut [u8]) -> Received {
        match pin!(self.transport.receive(buffer)).poll(&mut Context::from_waker(&self.interrupt)) {
            Poll::Ready(Ok(len)) => Received::Frame(len),
            Poll::Ready(Err(_)) | Poll::Pending => Received::Nothing,
        }
    }

    fn pipelines(&self) -> bool {
        self.transport.pipelines()
    }
}
