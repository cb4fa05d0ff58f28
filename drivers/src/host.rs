//! The node for Linux below `Service` and `quoring serve`: a log in a folder, encrypted UDP, and
//! the id of the machine.

use std::boxed::Box;
use std::fmt;
use std::marker::PhantomData;
use std::string::String;
use std::vec::Vec;

use crate::clock::OnBoard;
use crate::mutex::CriticalSectionRawMutex;
use crate::store::file::{self, FileLog};
use crate::transport::sealed::{AesCcm, SealError, Sealed};
use crate::{Clock, Committed, Config, Node, Platform, Resources, Runner, StartError, Transport};

/// The largest number of clients that wait on one node, and of sessions in the cluster.
pub const CLIENTS: usize = 64;

/// The platform of a node on the UDP transport `U`. Other threads may use its handle.
#[derive(Debug)]
pub struct Host<U, C, const PEERS: usize, const FRAME: usize>(PhantomData<fn() -> (U, C)>);

impl<U: Transport, C: Clock, const PEERS: usize, const FRAME: usize> Platform for Host<U, C, PEERS, FRAME> {
    type Mutex = CriticalSectionRawMutex;
    type Store = FileLog<FRAME>;
    type Transport = Sealed<CriticalSectionRawMutex, U, C, PEERS, AesCcm>;
    type Clock = OnBoard<C>;
}

/// What a node is made of.
pub struct HostParts<U, C, const FRAME: usize> {
    /// The node's settings.
    pub config: Config,
    /// Its log.
    pub log: FileLog<FRAME>,
    /// Its link, without a key.
    pub udp: U,
    /// Its clock.
    pub clock: C,
    /// The cluster's key, and the other one during a rotation.
    pub keys: ([u8; 16], Option<[u8; 16]>),
    /// The content of a file that identifies the machine; empty for no check.
    pub machine_id: Vec<u8>,
}

/// Why a node has not started.
#[derive(Debug)]
pub enum HostError {
    /// A key is blank, or the cluster has too many nodes.
    Link(SealError),
    /// The log or the configuration was refused.
    Start(StartError<file::Error>),
}

/// A node that has started, with its application's handle and its tasks.
pub type HostNode<P, const PEERS: usize> = (Node<'static, P>, Committed<'static, P>, Runner<'static, P, PEERS>);

impl<U: Transport + 'static, C: Clock + Clone + 'static, const FRAME: usize> HostParts<U, C, FRAME> {
    /// Reads the log, and starts the node. Its ring has `RING` units, and `BATCH` bytes of commands
    /// share one write.
    ///
    /// # Errors
    /// See [`HostError`].
    pub fn start<const PEERS: usize, const RING: usize, const BATCH: usize>(
        self,
    ) -> Result<HostNode<Host<U, C, PEERS, FRAME>, PEERS>, HostError> {
        let Self { config, log, udp, clock, keys: (key, other_key), machine_id } = self;
        let transport = Sealed::new(udp, clock.clone(), &config, AesCcm, key).map_err(HostError::Link)?;
        transport.set_keys(key, other_key).map_err(HostError::Link)?;
        // A log has the checksum of the id's text, or of its bytes if an early release claimed it.
        let owner = log.board().map_err(|error| HostError::Start(StartError::Store(error)))?;
        let by_bytes = OnBoard::new(clock.clone(), &machine_id, 0);
        let is_by_bytes = owner != 0 && by_bytes.board() == owner;
        let clock = if is_by_bytes { by_bytes } else { OnBoard::new(clock, &trim_id(&machine_id), 0) };
        let memory =
            Box::leak(Box::new(Resources::<_, RING, 512, PEERS, FRAME, CLIENTS, CLIENTS, BATCH, BATCH>::new()));
        async_io::block_on(crate::new(config, log, transport, clock, memory)).map_err(HostError::Start)
    }
}

/// Returns a machine id without what editors and the device tree add to a text. Logs store the
/// checksum of the result, so it must not change.
#[must_use]
pub fn trim_id(id: &[u8]) -> Vec<u8> {
    let text = match id.strip_prefix(b"\xFF\xFE") {
        Some(units) => String::from_utf16le(units).ok(),
        None => String::from_utf8(id.into()).ok(),
    };
    let is_end = |c: char| c == '\0' || c.is_ascii_whitespace();
    let text = text.as_deref().map(|text| text.trim_start_matches('\u{feff}').trim_end_matches(is_end));
    let text = text.filter(|text| !text.contains(|c: char| c.is_control() && !c.is_ascii_whitespace()));
    text.map_or(id, |text| text.trim_ascii().as_bytes()).into()
}

impl<U, C, const FRAME: usize> fmt::Debug for HostParts<U, C, FRAME> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        // Not the keys.
        f.debug_struct("HostParts").field("config", &self.config).finish_non_exhaustive()
    }
}

impl fmt::Display for HostError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Link(error) => error.fmt(f),
            Self::Start(error) => error.fmt(f),
        }
    }
}

impl std::error::Error for HostError {}

#[test]
fn a_text_is_trimmed_and_a_binary_id_is_not() {
    for id in [&b"ab"[..], b" ab\r\n", b"ab\0", b"\xEF\xBB\xBFab", b"\xFF\xFEa\0b\0\r\0\n\0"] {
        assert_eq!(trim_id(id), b"ab");
    }
    assert_eq!(trim_id(&[7, 1, 0]), [7, 1, 0]);
}
