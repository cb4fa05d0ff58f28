//! The link that consists of the caller's functions.

use quoring::plain::{Link, Received, Sending};
use quoring::{Config, NodeId};

use crate::ffi::RawLink;

/// The caller's link as it is.
pub struct OpenLink {
    raw: RawLink,
    pipelines: bool,
}

impl OpenLink {
    // Inlined, this copy would be the only call of `memmove`, which takes 1.6 kB.
    #[inline(never)]
    pub const fn new(raw: &RawLink, config: &Config) -> Self {
        Self { raw: *raw, pipelines: config.max_in_flight > 1 }
    }
}

impl Link for OpenLink {
    fn try_send(&mut self, peer: NodeId, message: &[u8]) -> Sending {
        self.raw.send(peer.get(), message).into()
    }

    fn try_receive(&mut self, buffer: &mut [u8]) -> Received {
        match self.raw.receive(buffer) {
            0 => Received::Nothing,
            len => Received::Frame(len.min(buffer.len())),
        }
    }

    fn pipelines(&self) -> bool {
        self.pipelines
    }
}
