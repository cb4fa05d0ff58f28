//! Metadata derived from the log: the capabilities that its entries need, and the cluster time.

#[cfg(feature = "time")]
use quoring_ring::{Header, Kind};

#[cfg(feature = "time")]
use crate::base::bytes::u64_at;
#[cfg(feature = "versions")]
use crate::base::bytes::{put_u32, put_u64, u32_at};
use crate::base::capabilities::Capabilities;
#[cfg(feature = "time")]
use crate::base::types::{Duration, Timestamp};

/// The metadata derived from the log up to a certain entry. Like the sessions, it is a pure
/// function of the log, so all nodes agree on it. Without the feature `versions`, it is empty.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
#[cfg_attr(feature = "defmt", derive(defmt::Format))]
#[cfg_attr(feature = "recording", derive(serde::Serialize, serde::Deserialize))]
pub struct LogState {
    /// The capabilities that the cluster has adopted permanently: later entries may need them.
    #[cfg(feature = "versions")]
    capabilities: Capabilities,
    /// The time of the last entry.
    #[cfg(feature = "time")]
    pub time: Timestamp,
}

impl LogState {
    /// The state before the first entry.
    pub const EMPTY: Self = Self {
        #[cfg(feature = "versions")]
        capabilities: Capabilities::NONE,
        #[cfg(feature = "time")]
        time: Timestamp(0),
    };
    /// The size in bytes of the encoded state.
    pub const SIZE: usize = 12;

    /// Returns the capabilities that the cluster has adopted permanently.
    pub const fn capabilities(&self) -> Capabilities {
        #[cfg(feature = "versions")]
        return self.capabilities.needed();
        #[cfg(not(feature = "versions"))]
        Capabilities::NONE
    }

    /// Returns whether the log has made the index and the version visible to `on_deadline` in C.
    #[cfg(feature = "time")]
    #[doc(hidden)]
    pub const fn has_deadline_context(&self) -> bool {
        self.capabilities.has_any(Capabilities::DEADLINE_CONTEXT)
    }

    /// Adds the capabilities in the payload of an entry of kind
    /// [`Capabilities`](quoring_ring::Kind::Capabilities).
    #[cfg(feature = "versions")]
    pub fn add_capabilities(&mut self, payload: &[u8]) {
        // A longer payload is that of a new generation.
        if let Ok(bits) = <&[u8; 4]>::try_from(payload) {
            self.capabilities = self.capabilities.union(Capabilities::from_bits(u32_at::<0, _>(bits)));
        }
    }

    /// Advances the time to that of the next entry. It never goes back.
    #[cfg(feature = "time")]
    pub fn advance_time(&mut self, header: &Header, payload: &[u8]) {
        match payload.first_chunk() {
            Some(time) if header.kind == Kind::Time => {
                self.time = self.time.max(Timestamp(u64_at::<0, 8>(time)));
            }
            _ => self.time = self.time + Duration::of_stamp(header.flags),
        }
    }

    /// Returns the state as bytes of a snapshot.
    #[cfg(feature = "versions")]
    pub(crate) fn encode(&self) -> [u8; Self::SIZE] {
        #[cfg(feature = "time")]
        let time = self.time.0;
        #[cfg(not(feature = "time"))]
        let time = 0_u64;
        let mut bytes = [0; Self::SIZE];
        put_u32::<0, _>(&mut bytes, self.capabilities.bits());
        put_u64::<4, _>(&mut bytes, time);
        bytes
    }

    /// Decodes the state in a snapshot.
    #[cfg(feature = "versions")]
    pub const fn decode(bytes: &[u8; Self::SIZE]) -> Self {
        let [c0, c1, c2, c3, _time @ ..] = *bytes;
        Self {
            capabilities: Capabilities::from_bits(u32::from_le_bytes([c0, c1, c2, c3])),
            #[cfg(feature = "time")]
            time: Timestamp(u64::from_le_bytes(_time)),
        }
    }
}
