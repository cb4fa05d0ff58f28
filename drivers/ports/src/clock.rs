//! The clock of a node.

use quoring_core::{Duration, Instant};

/// The monotonic clock of one node. The clocks of different nodes need not agree.
#[allow(async_fn_in_trait)] // As for `LogStore`.
pub trait Clock {
    /// Returns the time in microseconds since any origin. It never decreases: a node stops if it
    /// does. Extend a wrapping counter to 64 bits.
    ///
    /// With a lease it must also never stall, or two nodes can drive the output (split brain). So
    /// read a hardware counter that keeps running during an erase and in sleep, not a tick that an
    /// interrupt counts. See "Known limits" in the `quoring` guide.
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

    /// Returns the minimum erase time of this board's flash, such as half of the typical time in
    /// its data sheet. If the clock measures less for an erase, it has stalled: the node reports
    /// that, and drops its lease until a majority confirms it again.
    ///
    /// With `None`, the node assumes a stall only if it measures exactly 1 or 2 ms, which is what a
    /// 1 ms tick shows. [`Duration::ZERO`] switches the check off.
    ///
    /// With `None`, an erase that takes no time at all is accepted, because that is right for
    /// emulated flash. FRAM and files are never checked.
    fn shortest_erase(&self) -> Option<Duration> {
        None
    }

    /// Returns whether the clock may lose time while an erase keeps interrupts off. A node with a
    /// lease does not start with such a clock.
    fn may_lose_time(&self) -> bool {
        false
    }

    /// Sleeps until `deadline`. May return later, but never earlier. Cancel-safe.
    async fn sleep_until(&self, deadline: Instant);
}
