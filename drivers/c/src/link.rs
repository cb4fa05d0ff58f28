//! The caller's link, authenticated if there is a key.

use core::future::poll_fn;
use core::mem::MaybeUninit;
use core::task::Poll;

use quoring::clock::OnBoard;
#[cfg(feature = "key")]
use quoring::transport::sealed::{Sealed, SipMac};
use quoring::{NodeId, Transport};

use crate::code::Code;
use crate::config::RawLink;
use crate::devices::Timer;
use crate::scheduler::Scheduler;
use crate::settings::Settings;

/// The caller's link as it is.
#[derive(Clone, Copy)]
pub struct PlainLink {
    raw: RawLink,
    scheduler: &'static Scheduler,
}

impl Transport for PlainLink {
    type Error = Code;

    fn send(&self, peer: NodeId, frame: &[u8]) -> impl Future<Output = Result<(), Code>> {
        self.scheduler.until_done(move || self.raw.send(peer.get(), frame))
    }

    fn receive(&self, buffer: &mut [u8]) -> impl Future<Output = Result<usize, Code>> {
        poll_fn(move |_| match self.raw.receive(buffer) {
            0 => self.scheduler.wait_for_frame(),
            len => Poll::Ready(Ok(len.min(buffer.len()))),
        })
    }
}

/// The link with a key.
#[cfg(feature = "key")]
pub type SealedLink =
    Sealed<quoring::mutex::NoopRawMutex, PlainLink, OnBoard<Timer>, { crate::settings::MAX_NODES - 1 }, SipMac>;
/// Without the feature, no node has one.
#[cfg(not(feature = "key"))]
pub use PlainLink as SealedLink;

/// The transport of a node.
pub struct Link {
    plain: PlainLink,
    sealed: Option<&'static SealedLink>,
    pipelines: bool,
}

impl Link {
    /// Creates the transport. `place` is for its keys, and is there if the node has a key.
    // Not inlined, so that the keys are not on the stack during the whole start.
    #[inline(never)]
    pub fn new(
        settings: &Settings<'_>,
        scheduler: &'static Scheduler,
        clock: OnBoard<Timer>,
        place: Option<&'static mut MaybeUninit<SealedLink>>,
    ) -> Result<Self, Code> {
        let plain = PlainLink { raw: settings.raw.link, scheduler };
        let sealed = match place {
            #[cfg(feature = "key")]
            Some(place) => {
                let key = settings.raw.key.bytes(16)?.try_into().map_err(|_| Code::E_KEY)?;
                Some(&*place.write(Sealed::new(plain, clock, &settings.config, SipMac, key).map_err(|_| Code::E_KEY)?))
            }
            _ => {
                let _ = clock;
                None
            }
        };
        Ok(Self { plain, sealed, pipelines: settings.config.max_in_flight > 1 })
    }

    /// Returns the counters of the authenticated link, if there is one.
    #[cfg(feature = "key")]
    pub fn counts(&self) -> Option<quoring::transport::sealed::SealCounts> {
        self.sealed.map(Sealed::counts)
    }
}

impl Transport for Link {
    type Error = Code;

    const TRAILER: usize = SealedLink::TRAILER;

    fn seal(&self, peer: NodeId, buffer: &mut [u8], len: usize) -> Option<usize> {
        self.sealed.map_or(Some(len), |sealed| sealed.seal(peer, buffer, len))
    }

    fn needs_incarnation(&self) -> bool {
        self.sealed.is_some_and(Transport::needs_incarnation)
    }

    fn set_incarnation(&self, incarnation: u32) {
        if let Some(sealed) = self.sealed {
            sealed.set_incarnation(incarnation);
        }
    }

    /// The frame is sealed already.
    fn send(&self, peer: NodeId, frame: &[u8]) -> impl Future<Output = Result<(), Code>> {
        self.plain.send(peer, frame)
    }

    fn take_unlisted_node(&self) -> Option<NodeId> {
        self.sealed?.take_unlisted_node()
    }

    fn pipelines(&self) -> bool {
        self.pipelines
    }

    async fn receive(&self, buffer: &mut [u8]) -> Result<usize, Code> {
        match self.sealed {
            Some(sealed) => sealed.receive(buffer).await,
            None => self.plain.receive(buffer).await,
        }
    }
}
