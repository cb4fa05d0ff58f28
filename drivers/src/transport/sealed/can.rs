//! Authenticated messages on CAN, with short tags. `LINKS.md` explains why they are safe.

use core::fmt;
use core::future::poll_fn;
use core::mem::MaybeUninit;
use core::pin::pin;
use core::sync::atomic::Ordering;

use embassy_futures::yield_now;
use embassy_sync::blocking_mutex::Mutex;
use embassy_sync::blocking_mutex::raw::RawMutex;
use quoring_core::{Config, NodeId};
use quoring_ports::{Link, LinkReport, Received, Sending};

use super::{Cipher, SEAL, SealError, Sealed, SealedState, SipMac, SipMac24, check};
use crate::transport::can::{Can, CanError, CanPort};
use crate::{Clock, Transport};

/// A cipher that leaves the message as it is: a message authentication code. Any four bytes of its
/// tag must be as hard to guess as four random ones.
pub trait Mac: Cipher {}

impl Mac for SipMac {}

impl Mac for SipMac24 {}

/// [`Sealed`] on [`Can`], with the short forms of CAN. Those carry four bytes of the tag in place
/// of their checksum. Messages in full keep all eight.
///
/// A guess of a short tag is right once in 2^32 times, and a running node checks about 16 wrong
/// ones a minute at most. After those it accepts only messages in full for a minute. If that is not
/// enough, or to encrypt, use `Sealed` on `Can`: it sends everything in full.
pub struct SealedCan<'b, M: RawMutex, P, C, const PEERS: usize, K = SipMac> {
    sealed: Sealed<M, Can<'b, M, P, C>, C, PEERS, K>,
}

impl<'b, M: RawMutex, P: CanPort, C: Clock, const PEERS: usize, K: Mac> SealedCan<'b, M, P, C, PEERS, K> {
    /// Creates the transport, as [`Sealed::new`] does.
    ///
    /// # Errors
    /// See [`SealError`].
    pub fn new(mut can: Can<'b, M, P, C>, clock: C, config: &Config, mac: K, key: [u8; 16]) -> Result<Self, SealError> {
        let key = check(PEERS, &clock, config, &mac, &key)?;
        can.use_tags();
        Ok(Self { sealed: Sealed::checked(can, clock, config, mac, key) })
    }

    /// Creates the transport in its place in the memory of the C library.
    #[doc(hidden)]
    pub fn new_in<'p>(
        place: &'p mut MaybeUninit<Self>,
        mut can: Can<'b, M, P, C>,
        clock: C,
        config: &Config,
        mac: K,
        key: [u8; 16],
    ) -> Result<&'p mut Self, SealError> {
        let key = check(PEERS, &clock, config, &mac, &key)?;
        can.use_tags();
        Ok(place.write(Self { sealed: Sealed::checked(can, clock, config, mac, key) }))
    }

    /// Returns the transport with the keys and their counters. Do not receive with it.
    pub const fn sealed(&self) -> &Sealed<M, Can<'b, M, P, C>, C, PEERS, K> {
        &self.sealed
    }

    /// Returns the transport with the status of the bus. Do not receive with it.
    pub const fn can(&self) -> &Can<'b, M, P, C> {
        &self.sealed.link
    }
}

/// Returns the tag that a message and its number must have in the session with its sender.
#[cfg_attr(target_pointer_width = "32", inline(never))]
pub(super) fn tag_of<const PEERS: usize>(
    state: &Mutex<impl RawMutex, SealedState<PEERS>>,
    mac: &impl Mac,
    message: &mut [u8],
) -> Option<[u8; 8]> {
    let &[.., from, _] = message.first_chunk::<8>()?;
    let from = NodeId::new(from)?;
    let key = state.lock(|state| Some(state.peer(from)?.session.as_ref()?.open_key))?;
    Some(mac.seal(&key.0, message))
}

impl<M: RawMutex, P: CanPort, C: Clock, const PEERS: usize, K: Mac> Transport for SealedCan<'_, M, P, C, PEERS, K> {
    type Error = CanError;

    const TRAILER: usize = SEAL;

    const AUTHENTICATES: bool = true;

    fn seal(&self, peer: NodeId, buffer: &mut [u8], len: usize) -> Option<usize> {
        self.sealed.seal(peer, buffer, len)
    }

    fn pipelines(&self) -> bool {
        Transport::pipelines(&self.sealed)
    }

    fn take_unlisted_node(&self) -> Option<NodeId> {
        self.sealed.take_unlisted_node()
    }

    fn report(&self) -> LinkReport {
        Transport::report(&self.sealed)
    }

    fn needs_incarnation(&self) -> bool {
        Transport::needs_incarnation(&self.sealed)
    }

    fn set_incarnation(&self, incarnation: u32) {
        self.sealed.set_incarnation(incarnation);
    }

    fn send(&self, peer: NodeId, message: &[u8]) -> impl Future<Output = Result<(), CanError>> {
        self.sealed.send(peer, message)
    }

    // Cancel-safe. A hello that was not sent yet is sent by the next call.
    async fn receive(&self, buffer: &mut [u8]) -> Result<usize, CanError> {
        let sealed = &self.sealed;
        loop {
            let len = {
                let tag_of = |message: &mut [u8]| tag_of(&sealed.state, &sealed.cipher, message);
                let mut receiving = pin!(sealed.link.run(buffer, tag_of, |_, _, _| None));
                let mut sending = pin!(sealed.send_hellos());
                let received = poll_fn(|cx| {
                    if sealed.has_hellos.load(Ordering::Relaxed) {
                        let _ = sending.as_mut().poll(cx);
                    }
                    receiving.as_mut().poll(cx)
                });
                received.await
            };
            // A rebuilt message has its whole seal again, and passes the same checks as any other.
            if let Some(len) = sealed.open_or_count(buffer.get_mut(..len).unwrap_or_default()) {
                return Ok(len);
            }
            yield_now().await;
        }
    }
}

impl<M: RawMutex, P: CanPort, C: Clock, const PEERS: usize, K: Mac> Link for SealedCan<'_, M, P, C, PEERS, K> {
    fn try_send(&mut self, peer: NodeId, message: &[u8]) -> Sending {
        self.sealed.try_send(peer, message)
    }

    fn try_receive(&mut self, buffer: &mut [u8]) -> Received {
        self.sealed.try_receive_with(buffer, |Sealed { link, state, cipher, .. }, buffer| {
            link.try_receive_with(buffer, &|message| tag_of(state, cipher, message))
        })
    }

    fn trailer(&self) -> usize {
        SEAL
    }

    fn authenticates(&self) -> bool {
        true
    }

    fn seal(&mut self, peer: NodeId, buffer: &mut [u8], len: usize) -> Option<usize> {
        Link::seal(&mut self.sealed, peer, buffer, len)
    }

    fn needs_incarnation(&self) -> bool {
        Link::needs_incarnation(&self.sealed)
    }

    fn set_incarnation(&mut self, incarnation: u32) {
        Link::set_incarnation(&mut self.sealed, incarnation);
    }

    fn pipelines(&self) -> bool {
        Link::pipelines(&self.sealed)
    }

    fn take_unlisted_node(&mut self) -> Option<NodeId> {
        Link::take_unlisted_node(&mut self.sealed)
    }

    fn report(&self) -> LinkReport {
        Link::report(&self.sealed)
    }
}

impl<M: RawMutex, P, C, const PEERS: usize, K> fmt::Debug for SealedCan<'_, M, P, C, PEERS, K> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("SealedCan").field(&self.sealed).finish()
    }
}
