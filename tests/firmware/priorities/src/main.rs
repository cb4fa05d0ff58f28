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
//! The image prints these lines by semihosting and ends, or panics at an error. Times are in ticks
//! of 25 MHz.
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

use core::panic::PanicInfo;

use cortex_m::peripheral::NVIC;
use embassy_executor::{SpawnError, SpawnToken, Spawner};
use quoring_mps2::{Board, interrupt_executor};
use semihosting::{println, process::exit};

const DEVICES: u8 = 0x40;
const EXECUTOR: u8 = 0x80;

#[cortex_m_rt::entry]
fn main() -> ! {
    // SAFETY: these are the priorities of interrupts that are not enabled yet.
    unsafe { (*NVIC::PTR).ipr.iter().take(32).for_each(|priority| priority.write(DEVICES)) };
    quoring_mps2::run(|spawner| spawner.spawn(expect(start(spawner))))
}

#[embassy_executor::task]
async fn start(spawner: Spawner) {
    let node = node::start(Board::take().flash, spawner, interrupt_executor::start(EXECUTOR)).await;
    let [section, wait, apply] = load::run(node).await;
    println!("quiet longest_section: {section}, longest_wait: {wait}, longest_apply: {apply}");
    println!("watermarks {:?}", watch::during(node.watermarks(), load::run(node)).await);
    println!("readers {:?}", ring::read_in_interrupts());
    println!("writers {:?}", ring::write_in_interrupts());
    exit(0)
}

#[panic_handler]
fn panic(info: &PanicInfo<'_>) -> ! {
    println!("{info}");
    exit(1)
}

/// Unwraps the token of a task. Each task is spawned once, so there is always space for it.
fn expect<S>(task: Result<SpawnToken<S>, SpawnError>) -> SpawnToken<S> {
    task.expect("each task is spawned once")
}
