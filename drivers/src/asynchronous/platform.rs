//! The platform of a node.

use embassy_sync::blocking_mutex::raw::RawMutex;
use embassy_sync::mutex::Mutex as StoreMutex;

use crate::{Clock, LogStore, Transport};

/// The four things that a board or host provides to a node. They are named here once, so that every
/// handle has only one type parameter.
///
/// ```
/// # use quoring::store::{paged::PagedLog, ram::Ram};
/// # use quoring::{Platform, transport::memory::MemoryTransport};
/// # use embassy_sync::blocking_mutex::raw::NoopRawMutex;
/// # struct ManualClock;
/// # impl quoring::Clock for ManualClock {
/// #     fn now(&self) -> quoring::Instant { quoring::Instant(0) }
/// #     async fn sleep_until(&self, _: quoring::Instant) {}
/// # }
/// struct Board;
///
/// impl Platform for Board {
///     type Mutex = NoopRawMutex; // all tasks on one executor
///     // 8 pages of 4 KiB, records of up to 256 bytes, the size of a message
///     type Store = PagedLog<Ram<4096, 8>, 8, 4, 256>;
///     type Transport = MemoryTransport<'static, NoopRawMutex, 256, 8>;
///     type Clock = ManualClock;
/// }
/// ```
pub trait Platform {
    /// The mutex that guards the state of the node. Use `NoopRawMutex` if all tasks run on one
    /// executor, else `CriticalSectionRawMutex` or [another mutex](crate::mutex).
    type Mutex: RawMutex;
    /// The storage of the log.
    type Store: LogStore;
    /// The network between the nodes.
    type Transport: Transport;
    /// The monotonic clock of this node.
    type Clock: Clock;
}

/// The platform's devices.
pub(crate) struct Devices<P: Platform> {
    pub(crate) store: StoreMutex<P::Mutex, P::Store>,
    pub(crate) transport: P::Transport,
    pub(crate) clock: P::Clock,
}
