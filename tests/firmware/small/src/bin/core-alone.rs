//! The core and the ring alone, with the driver from the front page of `quoring-core`.
//!
//! The image is only linked, for its size. The UART stands in for the clock, the network, the
//! writes to the flash and the application, so that the compiler can leave nothing out.
#![no_std]
#![no_main]

#[expect(unreachable_pub, reason = "the page shows it as a library")]
#[path = "../../../../../core/doc/driver.rs"]
mod driver;
#[path = "../uart.rs"]
mod uart;

use core::panic::PanicInfo;
use core::{ptr, slice};

use quoring_core::{ClusterId, Config, Instant, NodeId, NodeSet};
use static_cell::ConstStaticCell;

use crate::driver::{Board, MESSAGE, Memory};

/// The address and the size of the log: the flash after the program.
const LOG: usize = 116 << 10;
const LOG_SIZE: usize = 12 << 10;

struct Chip {
    log_length: usize,
}

impl Board for Chip {
    fn log(&self) -> &[u8] {
        // SAFETY: these bytes are flash that `memory.x` leaves free, and nothing changes them.
        unsafe { slice::from_raw_parts(ptr::with_exposed_provenance(LOG), self.log_length.min(LOG_SIZE)) }
    }

    fn append(&mut self, records: &[u8]) -> bool {
        uart::write(records);
        self.log_length += records.len();
        self.log_length <= LOG_SIZE
    }

    fn send(&mut self, to: NodeId, message: &[u8]) {
        uart::write(&[to.get()]);
        uart::write(message);
    }

    fn apply(&mut self, command: &[u8]) {
        uart::write(command);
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
    let config = Config { seed: number(), ..Config::new(id, ClusterId(7), NodeSet::first(3)) };
    let mut chip = Chip { log_length: number() as usize };
    let mut node = driver::start(MEMORY.try_take()?, &config, &chip, Instant(number())).ok()?;
    let mut buffer = [0; MESSAGE];
    loop {
        let now = Instant(number());
        let bytes = buffer.get_mut(..number() as usize)?;
        uart::read(bytes);
        match number() {
            0 => driver::receive(node.raft, &chip, now, bytes),
            _ => uart::write(&[node.raft.propose(now, bytes).is_ok().into()]),
        }
        driver::poll(&mut node, &mut chip, now);
    }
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
