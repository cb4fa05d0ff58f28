//! Clients in thread mode, each with one command in flight.

use embassy_futures::join::join_array;
use quoring_mps2::interrupt_executor;
use quoring_registers::Command;

use crate::node::{FRAME, OneNode, REGISTERS, take_longest_apply};
use crate::sections;

/// The number of commands of each client.
const COMMANDS: u32 = 500;

/// Runs three clients and waits for their last response. Returns the [longest times](take_longest).
pub(crate) async fn run(node: OneNode) -> [u32; 3] {
    take_longest();
    join_array([0, 1, 2].map(|key| propose(node, key))).await;
    take_longest()
}

/// Returns the ticks of the longest critical section, of the longest wait of a woken task, and of
/// the longest time until an entry was applied, and resets them.
fn take_longest() -> [u32; 3] {
    [sections::take_longest(), interrupt_executor::take_longest_wait(), take_longest_apply()]
}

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
}
