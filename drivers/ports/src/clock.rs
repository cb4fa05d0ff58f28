//! The clock of a node.

use quoring_core::{Duration, Instant};

/// The monotonic clock of one node. The clocks of different nodes need not agree.
#[allow(async_fn_in_trait)] // As for `LogStore`.
pub trait Clock {
    /// Returns the time in microseconds since any origin. It never decreases: a node stops if it
    /// does. Extend a counter that wraps around to 64 bits.
    ///
    /// With a lease it must also never stand still, or two nodes can drive the output. So read a
    /// hardware counter that runs on during an erase and in sleep, not a tick that an interrupt
    /// counts. See "Known limits" in the guide of the crate `quoring`.
    fn now(&self) -> Instant;

    /// Returns a random number that differs at each start, for instance from a hardware generator.
    /// It is mixed into [`Config::seed`](quoring_core::Config::seed). Returns 0 if there is no
    /// source of random numbers.
    fn seed(&self) -> u64 {
        0
    }

    /// Returns a number that this board has and others do not, the same at each start, for instance
    /// a hash of its chip's unique id. It [marks the log](crate::LogStore::claim), and is mixed
    /// into [`Config::seed`](quoring_core::Config::seed) too. Returns 0 if there is none.
    fn board(&self) -> u32 {
        0
    }

    /// Returns the time that an erase of this board's flash takes at least, such as half of the
    /// usual time in its data sheet. If the clock shows less for an erase, it has stood still: the
    /// node reports that, and gives up its lease until a majority confirms it again.
    ///
    /// With `None`, the node concludes that only from exactly 1 or 2 ms, which is what a tick of a
    /// millisecond shows. [`Duration::ZERO`] switches the check off.
    ///
    /// With `None`, an erase that takes no time at all is accepted, because that is right for
    /// imitations of flash. FRAM and files are never checked.
    fn shortest_erase(&self) -> Option<Duration> {
        None
    }

    /// Sleeps until `deadline`. May return later, but never earlier. Cancel-safe.
    async fn sleep_until(&self, deadline: Instant);
}
