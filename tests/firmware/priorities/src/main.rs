//! Tests a node whose application interrupts its other tasks. Another interrupt observes both. It
//! can occur at any instruction, even in critical sections.
//!
//! ```text
//!  priority
//!  0x00  the dual timer: reads watermarks and records at random times, without a lock
//!  ----  critical sections hold back the interrupts below this line
//!  0x40  devices: the timer of `embassy-time`, the serial line
//!  0x80  an executor: the application, and a task that checks the node
//!        thread mode: log writer, ticker, receiver, clients
//! ```
//!
//! The image prints these lines and ends, or panics at an error. Times are in ticks of 25 MHz.
//!
//! ```text
//!  quiet ...            the node under load without the dual timer, with its longest times
//!  watermarks ...       the same with the dual timer: the moments at which it read watermarks
//!  readers ...          a ring without a node: thread mode writes, the interrupt reads
//!  writers ...          the same with exchanged roles
//! ```
#![no_std]
#![no_main]

mod load;
mod node;
mod records;
mod ring;
mod sections;
mod watch;

use core::fmt::{self, Write};
use core::panic::PanicInfo;

use cortex_m::peripheral::NVIC;
use embassy_executor::{SpawnError, SpawnToken, Spawner};
use quoring_mps2::{Board, interrupt_executor};

/// The priority of the dual timer.
const HIGHEST: u8 = 0x00;
const DEVICES: u8 = 0x40;
const EXECUTOR: u8 = 0x80;

#[cortex_m_rt::entry]
fn main() -> ! {
    prioritize();
    quoring_mps2::run(|spawner| spawner.spawn(expect(start(spawner))))
}

/// Sets the priorities. Initially all interrupts have the one of the dual timer.
fn prioritize() {
    // SAFETY: these are the priorities of interrupts that are not enabled yet.
    let registers = unsafe { &*NVIC::PTR };
    // SAFETY: as above.
    registers.ipr.iter().take(32).for_each(|priority| unsafe { priority.write(DEVICES) });
}

#[embassy_executor::task]
async fn start(spawner: Spawner) {
    let Board { flash, mut line, .. } = Board::take();
    let application = interrupt_executor::start(EXECUTOR);
    let node = node::start(flash, spawner, application).await;

    let [section, wait, apply] = load::run(node, spawner).await;
    line.print(format_args!("quiet longest_section={section} longest_wait={wait} longest_apply={apply}")).await;
    watch::start(node.watermarks(), HIGHEST);
    load::run(node, spawner).await;
    let watch = watch::stop().await;
    line.print(format_args!("watermarks {watch}")).await;

    line.print(format_args!("readers {}", ring::read_in_interrupts(HIGHEST))).await;
    line.print(format_args!("writers {}", ring::write_in_interrupts(HIGHEST))).await;
    ask_host(END, ENDED);
}

/// Prints the reason on the emulator's output, and ends it with an error.
#[panic_handler]
fn panic(info: &PanicInfo<'_>) -> ! {
    let _ = writeln!(Host, "{info}");
    loop {
        ask_host(END, FAILED);
    }
}

/// The standard output of the emulator.
struct Host;

impl Write for Host {
    fn write_str(&mut self, text: &str) -> fmt::Result {
        text.bytes().for_each(|byte| ask_host(WRITE_BYTE, &raw const byte as usize));
        Ok(())
    }
}

/// Semihosting calls.
const WRITE_BYTE: usize = 0x03;
const END: usize = 0x18;
/// Exit reasons.
const ENDED: usize = 0x2_0026;
const FAILED: usize = 0x2_0023;

fn ask_host(call: usize, argument: usize) {
    // SAFETY: the emulator handles this breakpoint as a call, which reads at most one byte of
    // memory.
    unsafe { core::arch::asm!("bkpt 0xAB", inout("r0") call => _, in("r1") argument) };
}

/// Unwraps the token of a task. Each task is spawned once, so there is always space for it.
fn expect<S>(task: Result<SpawnToken<S>, SpawnError>) -> SpawnToken<S> {
    task.expect("each task is spawned once")
}
