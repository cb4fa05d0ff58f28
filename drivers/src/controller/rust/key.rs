//! A key that authenticates the cluster's messages, with short tags as in C.

use core::fmt;

use embassy_sync::blocking_mutex::raw::NoopRawMutex;
use quoring_core::{Config, Late};
use quoring_ports::{Link, LinkReport, Received};

use super::link::{BoardLink, LinkLayer};
use super::{Board, SetupError};
use crate::transport::can::TagOf;
use crate::transport::redundant::LinkStatus;
use crate::transport::redundant::{BelowSeal, SealedRedundant};
use crate::transport::sealed::{SealError, SipMac, is_blank};

type SealedLink<'a, B, const PEERS: usize> =
    SealedRedundant<NoopRawMutex, BoardLink<'a, B>, <B as Board>::Clock, PEERS>;

/// The memory for a key: see [`Memory::with_key`](super::Memory::with_key).
pub struct KeyMemory<'a, B: Board, const PEERS: usize = 2>(Late<SealedLink<'a, B, PEERS>>);

/// The key for new sessions, and another one that peers may use. Neither is blank.
#[derive(Clone, Copy)]
pub(super) struct Keys {
    key: [u8; 16],
    other: Option<[u8; 16]>,
}

impl Keys {
    pub(super) fn new(key: [u8; 16], other: Option<[u8; 16]>) -> Result<Self, SetupError> {
        if is_blank(&key) || other.as_ref().is_some_and(is_blank) {
            return Err(SetupError::Key(SealError::BlankKey));
        }
        Ok(Self { key, other })
    }
}

/// A [`KeyMemory`] of any size.
pub(super) trait Seal<'a, B: Board> {
    /// Returns the link that authenticates the messages of `below`.
    fn seal(
        &'a mut self,
        below: BoardLink<'a, B>,
        clock: B::Clock,
        config: &Config,
        keys: Keys,
    ) -> Result<&'a mut dyn LinkLayer, SetupError>;
}

impl<B: Board, const PEERS: usize> KeyMemory<'_, B, PEERS> {
    /// Creates empty memory.
    #[must_use]
    #[inline(always)] // So that it is built in place, not on the stack.
    pub const fn new() -> Self {
        Self(Late::Empty)
    }
}

impl<'a, B: Board, const PEERS: usize> Seal<'a, B> for KeyMemory<'a, B, PEERS> {
    fn seal(
        &'a mut self,
        below: BoardLink<'a, B>,
        clock: B::Clock,
        config: &Config,
        keys: Keys,
    ) -> Result<&'a mut dyn LinkLayer, SetupError> {
        let link = self.0.fill(SealedRedundant::new(below, clock, config, SipMac, keys.key).map_err(SetupError::Key)?);
        link.set_keys(keys);
        Ok(link)
    }
}

impl<B: Board, const PEERS: usize> LinkLayer for SealedLink<'_, B, PEERS> {
    fn layer_report(&self) -> LinkReport {
        self.report()
    }

    fn bus_status(&self, bus: u8) -> Option<LinkStatus> {
        self.sealed().link().bus_status(bus)
    }

    fn set_keys(&self, keys: Keys) {
        // It refuses only a blank key.
        _ = self.sealed().set_keys(keys.key, keys.other);
    }
}

impl<B: Board> BoardLink<'_, B> {
    pub(super) fn set_keys(&self, keys: Keys) {
        if let Self::Layer(layer) = self {
            layer.set_keys(keys);
        }
    }
}

impl<B: Board> BelowSeal for BoardLink<'_, B> {
    fn use_short_tags(&mut self) {
        match self {
            Self::Can(link) => link.use_short_tags(),
            Self::Layer(layer) => layer.below_seal().into_iter().for_each(BelowSeal::use_short_tags),
        }
    }

    fn try_receive_tagged(&mut self, buffer: &mut [u8], tag_of: TagOf<'_>) -> Received {
        match self {
            Self::Can(link) => link.try_receive_tagged(buffer, tag_of),
            Self::Layer(layer) => {
                layer.below_seal().map_or(Received::Nothing, |it| it.try_receive_tagged(buffer, tag_of))
            }
        }
    }
}

impl<B: Board, const PEERS: usize> Default for KeyMemory<'_, B, PEERS> {
    fn default() -> Self {
        Self::new()
    }
}

impl<B: Board, const PEERS: usize> fmt::Debug for KeyMemory<'_, B, PEERS> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "KeyMemory of {} bytes", size_of::<Self>())
    }
}
