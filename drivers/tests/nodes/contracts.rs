//! `quoring::testing` accepts the project's own stores, transports and clocks, and finds mistakes
//! in others.

use std::cell::Cell;
use std::convert::Infallible;
use std::panic::{AssertUnwindSafe, catch_unwind};

use embassy_sync::blocking_mutex::raw::NoopRawMutex;
use embassy_sync::pipe::Pipe;
use embedded_io_async::{ErrorType, Write};
use futures_lite::future::block_on;
use quoring::clock::system::SystemClock;
use quoring::store::{LogStore, ReadError};
use quoring::testing::{check_clock, check_clock_over_time, check_store, check_transport};
use quoring::transport::memory::MemoryNetwork;
use quoring::transport::serial::Serial;
use quoring::{Clock, Instant, LogIndex, NodeId, Transport};
use quoring_core::Recovery;
use quoring_kit::{CLUSTER, Executor, Store, log, node_id};
use quoring_ring::Records;

/// Returns the message with which the test finds a mistake.
fn message(test: impl FnOnce()) -> String {
    let panic = catch_unwind(AssertUnwindSafe(test)).expect_err("the mistake is found");
    panic.downcast::<String>().map_or_else(|panic| panic.downcast::<&str>().unwrap().to_string(), |text| *text)
}

fn store() -> Store {
    Store::new(log(32 * 1024, 4096), Executor::default().clock(), 1)
}

/// A store with a mistake.
struct Wrong(Store, Mistake);

#[derive(Clone, Copy, PartialEq)]
enum Mistake {
    /// It acknowledges a batch without its last record.
    Acknowledge,
    /// It reads the entry before.
    Read,
}

impl LogStore for Wrong {
    type Error = <Store as LogStore>::Error;

    async fn recover(&mut self, log: &mut Recovery) -> Result<(), Self::Error> {
        self.0.recover(log).await
    }

    async fn append(&mut self, batch: &[u8]) -> Result<(), Self::Error> {
        let last = Records::new(batch).last().unwrap().unwrap().bytes.len();
        let kept = if self.1 == Mistake::Acknowledge { last } else { 0 };
        if kept == batch.len() { Ok(()) } else { self.0.append(&batch[..batch.len() - kept]).await }
    }

    async fn read(&mut self, index: LogIndex, buffer: &mut [u8]) -> Result<usize, ReadError<Self::Error>> {
        let behind = u64::from(self.1 == Mistake::Read && index.0 > 1);
        self.0.read(LogIndex(index.0 - behind), buffer).await
    }
}

/// covers: X1
#[test]
fn a_store_is_tested_against_its_contract() {
    let good = store();
    block_on(check_store(CLUSTER, || good.clone()));
    for (mistake, rule) in [(Mistake::Acknowledge, "rule 1"), (Mistake::Read, "rule 6")] {
        let bad = store();
        let found = message(|| block_on(check_store(CLUSTER, || Wrong(bad.clone(), mistake))));
        assert!(found.contains(rule), "{found}");
    }
}

/// A UART: it sends on, whether the other end listens or not.
struct Uart(&'static Pipe<NoopRawMutex, 2048>);

impl ErrorType for Uart {
    type Error = Infallible;
}

impl Write for Uart {
    async fn write(&mut self, bytes: &[u8]) -> Result<usize, Infallible> {
        // A full pipe takes nothing, and the bytes are lost.
        Ok(self.0.try_write(bytes).unwrap_or(bytes.len()))
    }

    async fn flush(&mut self) -> Result<(), Infallible> {
        Ok(())
    }
}

/// A transport that delivers two frames as one.
struct Joining<T>(T);

impl<T: Transport> Transport for Joining<T> {
    type Error = T::Error;

    async fn send(&self, peer: NodeId, frame: &[u8]) -> Result<(), T::Error> {
        self.0.send(peer, frame).await
    }

    async fn receive(&self, buffer: &mut [u8]) -> Result<usize, T::Error> {
        let first = self.0.receive(buffer).await?;
        Ok(first + self.0.receive(&mut buffer[first..]).await?)
    }
}

/// Tests two transports in virtual time.
fn test_link<T: Transport>(ends: [T; 2]) {
    let (executor, [first, second]) = (Executor::default(), ends);
    let ends = [(node_id(0), first), (node_id(1), second)];
    executor.run(check_transport(ends, 256, &executor.clock()));
}

/// covers: X1
#[test]
fn a_transport_is_tested_against_its_contract() {
    let pipes = || [(); 2].map(|()| -> &'static _ { Box::leak(Box::new(Pipe::new())) });
    let [there, back] = pipes();
    test_link([Serial::<NoopRawMutex, _, _>::new(back, Uart(there)), Serial::new(there, Uart(back))]);

    // The pipe itself makes the writer wait while it is full.
    let [there, back] = pipes();
    let found = message(|| test_link([Serial::<NoopRawMutex, _, _>::new(back, there), Serial::new(there, back)]));
    assert!(found.contains("rule 4"), "{found}");

    let network = MemoryNetwork::<NoopRawMutex, 2, 512, 8>::new();
    let ends = || [0, 1].map(|id| network.endpoint(node_id(id)).unwrap());
    test_link(ends());
    let found = message(|| test_link(ends().map(Joining)));
    assert!(found.contains("rule 1"), "{found}");
}

/// A clock that counts other units than microseconds.
struct Units(SystemClock, u64);

impl Clock for Units {
    fn now(&self) -> Instant {
        Instant(self.0.now().0 * 1000 / self.1)
    }

    async fn sleep_until(&self, deadline: Instant) {
        self.0.sleep_until(Instant(deadline.0 * self.1 / 1000 + 1)).await;
    }
}

/// covers: X1
#[test]
fn a_clock_is_tested_against_its_contract() {
    block_on(check_clock(&SystemClock::new()));
    let found = message(|| block_on(check_clock(&Units(SystemClock::new(), 1))));
    assert!(found.contains("microseconds"), "{found}");
}

/// A clock that counts microseconds in 32 bits, from an offset.
struct Wrapping(SystemClock, u64);

impl Clock for Wrapping {
    fn now(&self) -> Instant {
        Instant((self.0.now().0.wrapping_add(self.1) as u32).into())
    }

    async fn sleep_until(&self, deadline: Instant) {
        let left = (deadline.0 as u32).saturating_sub(self.now().0 as u32);
        self.0.sleep_until(Instant(self.0.now().0 + u64::from(left))).await;
    }
}

#[test]
fn a_clock_of_32_bits_is_found() {
    let clock = |start: u64| {
        let clock = SystemClock::new();
        Wrapping(clock, start.wrapping_sub(clock.now().0))
    };
    for start in [0, u64::from(u32::MAX) - 20_000] {
        let found = message(|| block_on(check_clock(&clock(start))));
        assert!(["32 bits", "went back", "before the deadline"].iter().any(|cause| found.contains(cause)), "{found}");
    }
}

/// A clock on a counter of milliseconds that the test controls. It keeps only the bits of a mask.
struct Millis(Cell<u64>, u64);

impl Clock for Millis {
    fn now(&self) -> Instant {
        Instant((self.0.get() & self.1) * 1000)
    }

    async fn sleep_until(&self, _: Instant) {
        std::future::pending().await
    }
}

#[test]
fn a_counter_that_wraps_after_weeks_is_found() {
    let check = |clock: Millis| check_clock_over_time(&clock, |time| clock.0.set(clock.0.get() + time.0 / 1000));
    check(Millis(Cell::new(0), u64::MAX));
    let found = message(|| check(Millis(Cell::new(0), u32::MAX.into())));
    assert!(found.contains("went back"), "{found}");
}
