//! The cluster's share of bus time, in percent.

use quoring_core::{Config, Duration, divide_word};

use super::config::CanConfig;
use crate::transport::can::CanError;

/// The share of a cluster that configures none.
pub(super) const DEFAULT: u32 = 25;

/// The largest share that a cluster takes unless it is told to. It still leaves gaps.
pub(super) const LARGEST_DEFAULT: u8 = 90;

/// The share of a cluster that makes no pauses.
pub(super) const WHOLE_BUS: u8 = 100;

/// How many of the longest messages must fit into an election timeout. A heartbeat waits behind
/// those in the outbox.
const LONG_MESSAGES: u32 = 5;

/// How many bytes for each peer must fit into an election timeout: those of an election, and the
/// first messages of a term, which are sent in full.
const TERM_BYTES: u32 = 600;

/// How many frames for each peer must fit into a heartbeat interval: twice those of a heartbeat.
const HEARTBEAT_FRAMES: u32 = 4;

/// The shares between which a node sends.
#[derive(Clone, Copy)]
pub(super) struct BusShare {
    pub(super) usual: u8,
    /// The share that the timeouts need.
    pub(super) least: u8,
}

impl BusShare {
    /// Returns the shares of a node with so many peers, and messages of up to `longest` bytes.
    pub(super) fn new(node: &Config, bus: &CanConfig, peers: u32, longest: u32) -> Result<Self, CanError> {
        let needed = needed(node, bus, peers, longest).clamp(1, LARGEST_DEFAULT.into());
        // The renewal of a lease can wait behind the messages for all peers.
        let ample = if node.lease_drift.is_some() { needed * peers } else { needed };
        let least = needed as u8;
        match bus.share() {
            None => Ok(Self { usual: ample.clamp(DEFAULT, LARGEST_DEFAULT.into()) as u8, least }),
            Some(usual) if (least..=WHOLE_BUS).contains(&usual) => Ok(Self { usual, least }),
            Some(_) => Err(CanError::Share(least)),
        }
    }
}

/// Returns the share that the timeouts need. It can be more than the whole bus.
#[inline(always)]
pub(super) fn needed(node: &Config, bus: &CanConfig, peers: u32, longest: u32) -> u32 {
    let segments = divide_word(bytes_in_timeout(peers, longest), bus.frame_size() as u32 - 1).0;
    let for_timeout = percent(segments, bus.micros_of_frame(bus.frame_size()), node.election_timeout);
    let for_heartbeat = percent(HEARTBEAT_FRAMES * peers, bus.micros_of_frame(8), node.heartbeat_interval);
    for_timeout.max(for_heartbeat)
}

/// Returns how many frames of 8 bytes a message and its response take, with those to the other
/// peers. An election timeout has ten such round trips, and heartbeats and stalls on top.
///
/// With three nodes they are 12. The four exchanges of a failover take about 50 frames.
pub(crate) fn round_trip_frames(peers: u32, longest: u32) -> u32 {
    divide_word(bytes_in_timeout(peers, longest), 100).0
}

#[inline(always)]
fn bytes_in_timeout(peers: u32, longest: u32) -> u32 {
    (LONG_MESSAGES * longest).max(TERM_BYTES * peers)
}

/// Returns how much of `span` some frames of `micros` each take.
#[inline(never)]
fn percent(frames: u32, micros: u32, span: Duration) -> u32 {
    let hundredth = divide_word(u32::try_from(span.0).unwrap_or(u32::MAX), 100).0;
    divide_word(frames.saturating_mul(micros), hundredth.max(1)).0
}
