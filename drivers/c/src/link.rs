//! The caller's link, authenticated if there is a key.

use quoring::NodeId;
use quoring::plain::{Link, Received, Sending};
#[cfg(feature = "key")]
use quoring::transport::sealed::{SealCounts, Sealed, SipMac};

use crate::arena::Arena;
use crate::code::Code;
use crate::config::RawLink;
use crate::settings::Settings;

/// The bytes that a link with a key appends to each frame.
#[cfg(feature = "key")]
pub const SEAL: usize = quoring::transport::sealed::SEAL;
#[cfg(not(feature = "key"))]
pub const SEAL: usize = 0;

/// The link of a node, with or without a key.
pub trait AnyLink: Link {
    /// Returns the counters of an authenticated link.
    #[cfg(feature = "key")]
    fn counts(&self) -> Option<SealCounts> {
        None
    }
}

/// A function that creates the link in the arena. Each entry point names one, so only a program
/// that may have a key links the code for it.
pub type NewLink = fn(&Settings, &mut Arena) -> Result<&'static mut dyn AnyLink, Code>;

/// The caller's link as it is.
struct OpenLink {
    raw: RawLink,
    pipelines: bool,
}

#[cfg(feature = "key")]
type SealedLink = Sealed<
    quoring::mutex::NoopRawMutex,
    OpenLink,
    crate::devices::BoardClock,
    { crate::settings::MAX_NODES - 1 },
    SipMac,
>;

pub fn without_key(settings: &Settings, arena: &mut Arena) -> Result<&'static mut dyn AnyLink, Code> {
    if settings.has_key() {
        return Err(Code::E_KEY);
    }
    Ok(arena.reserve_one().ok_or(Code::E_MEMORY)?.write(OpenLink::new(settings)))
}

// Not inlined, so that the keys are not on the stack during the whole start.
#[inline(never)]
pub fn with_any_key(settings: &Settings, arena: &mut Arena) -> Result<&'static mut dyn AnyLink, Code> {
    #[cfg(feature = "key")]
    if settings.has_key() {
        let place = arena.reserve_one::<SealedLink>().ok_or(Code::E_MEMORY)?;
        let key = settings.raw.key.bytes(16)?.try_into().map_err(|_| Code::E_KEY)?;
        let clock = crate::devices::clock(settings)?;
        let sealed = Sealed::new(OpenLink::new(settings), clock, &settings.config, SipMac, key);
        return Ok(place.write(sealed.map_err(|_| Code::E_KEY)?));
    }
    without_key(settings, arena)
}

/// Takes as much from the arena as the link does.
pub fn count(settings: &Settings, arena: &mut Arena) {
    if settings.has_key() {
        #[cfg(feature = "key")]
        arena.reserve_one::<SealedLink>();
    } else {
        arena.reserve_one::<OpenLink>();
    }
}

impl OpenLink {
    // Inlined, this copy would be the only call of `memmove`, which takes 1.6 kB.
    #[inline(never)]
    const fn new(settings: &Settings) -> Self {
        Self { raw: settings.raw.link, pipelines: settings.config.max_in_flight > 1 }
    }
}

impl Link for OpenLink {
    fn try_send(&mut self, peer: NodeId, frame: &[u8]) -> Sending {
        match self.raw.send(peer.get(), frame) {
            Code::OK => Sending::Taken,
            Code::BUSY => Sending::Busy,
            _ => Sending::Failed,
        }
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

impl AnyLink for OpenLink {}

#[cfg(feature = "key")]
impl AnyLink for SealedLink {
    fn counts(&self) -> Option<SealCounts> {
        Some(Sealed::counts(self))
    }
}
