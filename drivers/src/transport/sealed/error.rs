//! Errors in setting up an authenticated link.

use core::fmt;

/// The reason why a transport cannot authenticate messages.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
#[cfg_attr(feature = "defmt", derive(defmt::Format))]
#[non_exhaustive]
pub enum SealError {
    /// All bytes of the key are equal, as in flash that was never written. Create a random key.
    BlankKey,
    /// The cipher needs random numbers, but [`Clock::seed`](crate::Clock::seed) returned 0.
    NoRandomness,
    /// The cluster has more than `PEERS` other nodes.
    Peers,
}

impl fmt::Display for SealError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::BlankKey => "the key is blank: create 16 random bytes, and store them on every node",
            Self::NoRandomness => "this cipher needs a clock whose `seed` returns a new random number at each start",
            Self::Peers => "the cluster has more nodes than `PEERS` allows: build the node with a larger `PEERS`",
        })
    }
}

impl core::error::Error for SealError {}
