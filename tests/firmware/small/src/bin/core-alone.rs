//! The core and the ring alone, with the example engine of `quoring-core`.
//!
//! The image is only linked, for its size. The UART stands in for the clock, the network, the
//! storage and the application, so that the compiler can leave nothing out.
#![no_std]
#![no_main]

#[rustfmt::skip] // It has its own line width.
#[expect(unreachable_pub, reason = "it is written as a library")]
#[path = "../../../../../core/examples/engine/engine.rs"]
mod engine;
#[rustfmt::skip]
#[expect(unreachable_pub, reason = "it is written as a library")]
#[path = "../../../../../core/examples/engine/ports.rs"]
mod ports;
#[path = "../uart.rs"]
mod uart;

use core::hint::black_box;
use core::panic::PanicInfo;

use quoring_core::{Capacity, ClusterId, Config, EntryId, Instant, LogIndex, NodeId, NodeSet, Snapshot};
use static_cell::ConstStaticCell;

use crate::engine::{Engine, Memory};
use crate::ports::{Application, Halt, MESSAGE, Network, STATE, Storage, Vote};

struct Uart;

impl Storage for Uart {
    fn vote(&self) -> Vote {
        black_box(Vote::default())
    }

    fn save_vote(&mut self, vote: Vote) -> Result<(), Halt> {
        black_box(vote);
        outcome()
    }

    fn start(&self) -> EntryId {
        black_box(EntryId::ZERO)
    }

    fn capacity(&self) -> Capacity {
        Capacity::new(number(), number(), LogIndex(number()))
    }

    fn read(&self, index: LogIndex, buffer: &mut [u8; MESSAGE]) -> Result<Option<usize>, Halt> {
        black_box(index);
        uart::read(buffer);
        outcome().map(|()| (number() as usize).checked_sub(1))
    }

    fn append(&mut self, index: LogIndex, record: &[u8]) -> Result<(), Halt> {
        black_box(index);
        uart::write(record);
        outcome()
    }

    fn purge(&mut self, start: EntryId) -> Result<(), Halt> {
        black_box(start);
        outcome()
    }

    fn reset(&mut self, start: EntryId) -> Result<(), Halt> {
        self.purge(start)
    }

    fn snapshot(&self) -> Option<Snapshot> {
        black_box(None)
    }

    fn read_snapshot(&self, offset: usize, buffer: &mut [u8]) -> Result<(), Halt> {
        black_box(offset);
        uart::read(buffer);
        outcome()
    }

    fn save_snapshot(&mut self, snapshot: &Snapshot, bytes: &[u8]) -> Result<(), Halt> {
        black_box(snapshot);
        uart::write(bytes);
        outcome()
    }

    fn sync(&mut self) -> Result<(), Halt> {
        outcome()
    }
}

impl Network for Uart {
    fn send(&mut self, to: NodeId, message: &[u8]) {
        uart::write(&[to.get()]);
        uart::write(message);
    }
}

impl Application for Uart {
    fn apply(&mut self, entry: EntryId, command: &[u8]) {
        black_box(entry);
        uart::write(command);
    }

    fn save(&self, buffer: &mut [u8; STATE]) -> usize {
        uart::read(buffer);
        number() as usize
    }

    fn restore(&mut self, state: &[u8]) {
        uart::write(state);
    }
}

#[cortex_m_rt::entry]
fn main() -> ! {
    uart::start();
    run();
    stop()
}

/// Runs the node. Returns only after a failure.
fn run() -> Option<()> {
    static MEMORY: ConstStaticCell<Memory<'static>> = ConstStaticCell::new(Memory::new());
    let id = NodeId::new(number() as u8)?;
    let config =
        Config { seed: number(), without_commissioning: true, ..Config::new(id, ClusterId(7), NodeSet::first(3)) };
    let mut engine = Engine::start(MEMORY.try_take()?, &config, (Uart, Uart, Uart), Instant(number())).ok()?;
    let mut buffer = [0; MESSAGE];
    loop {
        let now = Instant(number());
        let bytes = buffer.get_mut(..number() as usize)?;
        uart::read(bytes);
        match number() {
            0 => engine.receive(now, bytes).ok()?,
            _ => uart::write(&[engine.node.raft.propose(now, bytes).is_ok().into()]),
        }
        black_box(engine.poll(now).ok()?);
    }
}

fn outcome() -> Result<(), Halt> {
    if number() == 0 { Ok(()) } else { Err(Halt::Storage) }
}

fn number() -> u64 {
    let mut bytes = [0; 8];
    uart::read(&mut bytes);
    u64::from_le_bytes(bytes)
}

fn stop() -> ! {
    loop {
        cortex_m::asm::wfi();
    }
}

#[panic_handler]
fn panic(_: &PanicInfo<'_>) -> ! {
    stop()
}
