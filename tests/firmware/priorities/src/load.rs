//! Clients in thread mode, each with one command in flight.

use embassy_executor::Spawner;
use embassy_sync::blocking_mutex::raw::CriticalSectionRawMutex;
use embassy_sync::channel::Channel;
use quoring_mps2::interrupt_executor;
use quoring_registers::Command;

use crate::node::{FRAME, OneNode, REGISTERS, take_longest_apply};
use crate::{expect, sections};

const CLIENTS: usize = 3;

/// The number of commands of each client.
const COMMANDS: u32 = 500;

/// Receives a message from each client that has finished.
static FINISHED: Channel<CriticalSectionRawMutex, (), CLIENTS> = Channel::new();

/// Runs all clients and waits for their last response. Returns the [longest times](take_longest).
pub(crate) async fn run(node: OneNode, spawner: Spawner) -> [u32; 3] {
    take_longest();
    for key in 0..CLIENTS as u8 {
        spawner.spawn(expect(propose(node, key)));
    }
    for _ in 0..CLIENTS {
        FINISHED.receive().await;
    }
    take_longest()
}

/// Returns the ticks of the longest critical section, of the longest wait of a woken task, and of
/// the longest time until an entry was applied, and resets them.
fn take_longest() -> [u32; 3] {
    [sections::take_longest(), interrupt_executor::take_longest_wait(), take_longest_apply()]
}

#[embassy_executor::task(pool_size = CLIENTS)]
async fn propose(node: OneNode, key: u8) {
    // One client sends the largest possible commands, which keep the core busy for the longest
    // time.
    let len = if key == 0 { node.command_limit() } else { Command::SIZE };
    for value in 1..=COMMANDS {
        let mut command = [0; FRAME];
        command[..Command::SIZE].copy_from_slice(&Command { key, value }.encode());
        let answer = node.propose(command.get(..len).unwrap_or_default()).await;
        assert!(answer.is_ok(), "the only voter refused or lost a command");
        assert!(REGISTERS.with(|registers| registers.get(key)) == value, "a command with a response had no effect");
    }
    FINISHED.send(()).await;
}
