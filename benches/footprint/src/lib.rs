//! Three examples of `Resources` as statics, whose sizes `benches/memory.sh` reads.
#![no_std]

use embassy_sync::blocking_mutex::raw::CriticalSectionRawMutex;
use quoring::status::LogIndex;
use quoring::store::ReadError;
use quoring::{Clock, Instant, LogStore, NodeId, Platform, Resources, Transport};
use static_cell::ConstStaticCell as Cell;

/// The smallest useful node of three.
pub static SMALLEST: Cell<Resources<'static, EmptyPlatform, 64, 16, 2, 128, 2, 2>> = Cell::new(Resources::new());
/// The usual node of three.
pub static USUAL: Cell<Resources<'static, EmptyPlatform, 256, 32, 2, 256, 8, 8>> = Cell::new(Resources::new());
/// A node of five with larger commands.
pub static OF_FIVE: Cell<Resources<'static, EmptyPlatform, 1024, 256, 4, 512, 16, 8>> = Cell::new(Resources::new());

/// A platform whose devices take no memory.
#[derive(Clone, Copy, Debug)]
pub struct EmptyPlatform;

impl Platform for EmptyPlatform {
    type Mutex = CriticalSectionRawMutex;
    type Store = Self;
    type Transport = Self;
    type Clock = Self;
}

impl LogStore for EmptyPlatform {
    type Error = ();

    async fn recover(&mut self, _log: &mut quoring::store::Recovery) -> Result<(), ()> {
        Err(())
    }

    async fn append(&mut self, _batch: &[u8]) -> Result<(), ()> {
        Err(())
    }

    async fn read(&mut self, _index: LogIndex, _buffer: &mut [u8]) -> Result<usize, ReadError<()>> {
        Err(ReadError::Missing)
    }
}

impl Transport for EmptyPlatform {
    type Error = ();

    async fn send(&self, _peer: NodeId, _frame: &[u8]) -> Result<(), ()> {
        Err(())
    }

    async fn receive(&self, _buffer: &mut [u8]) -> Result<usize, ()> {
        core::future::pending().await
    }
}

impl Clock for EmptyPlatform {
    fn now(&self) -> Instant {
        Instant(0)
    }

    async fn sleep_until(&self, _deadline: Instant) {
        core::future::pending().await
    }
}
