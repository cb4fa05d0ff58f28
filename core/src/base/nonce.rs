//! Nonces: the numbers of recovery requests. A response repeats the number, so a response to an
//! earlier request, or to another board, does not count.
//!
//! ```text
//!   bit   31 .. 4   3     2       1        0
//!        +---------+---+------+--------+-------+
//!        | random  | 1 | seat | legacy | first |      0 as a whole: no request
//!        +---------+---+------+--------+-------+
//! ```
//! `first` is 0 in the second request of a start, and `seat` is 1 in a request for a seat. `legacy`
//! is 1 if the sender does not support generations; bits 2 and 3 are then random, too.
//!
//! A leader asks its witness with a number that no recovering node uses:
//!
//! ```text
//!   bit   31 .. 24     23 .. 16     15 .. 5   4      3 .. 0
//!        +------------+------------+---------+------+------+
//!        | generation | generation | round   | used | 1100 |
//!        | of witness | of leader  |         |      |      |
//!        +------------+------------+---------+------+------+
//! ```
//! `used` is 1 if any id has left generation 0.

#[cfg(feature = "witness")]
use crate::{LogGenerations, NodeId};

const FIRST: u32 = 0b0001;
const LEGACY: u32 = 0b0010;
const SEAT: u32 = 0b0100;
const ALWAYS: u32 = 0b1000;
#[cfg(feature = "witness")]
const USED: u32 = 0b1_0000;

/// Returns the number of a request from a node that does not support generations.
pub(crate) const fn legacy(random: u32, is_second: bool) -> u32 {
    (random | LEGACY | FIRST) ^ is_second as u32
}

/// Returns the number of the same request from a node that supports generations.
pub(crate) const fn with_generations(nonce: u32) -> u32 {
    nonce & !(LEGACY | SEAT) | ALWAYS
}

/// Returns the number of a request for a seat.
pub(crate) const fn for_seat(random: u32) -> u32 {
    with_generations(random) | SEAT | FIRST
}

/// Returns whether the sender of this request supports generations.
pub(crate) const fn knows_generations(nonce: u32) -> bool {
    nonce & (ALWAYS | LEGACY) == ALWAYS
}

/// Returns whether this is a request for a seat.
pub(crate) const fn asks_for_seat(nonce: u32) -> bool {
    knows_generations(nonce) && nonce & SEAT != 0
}

/// Returns the number with which a leader asks its witness in this round.
#[cfg(feature = "witness")]
pub(crate) fn of_leader(log: &LogGenerations, witness: NodeId, leader: NodeId, round: u32) -> u32 {
    let generations = log.newest();
    let used = if log.is_used() { USED } else { 0 };
    let [.., high, low] = (round << 5 | used | ALWAYS | SEAT).to_be_bytes();
    u32::from_be_bytes([generations.of(witness), generations.of(leader), high, low])
}

/// Returns the generations of the witness and of the leader in that number, if their cluster uses
/// generations.
#[cfg(feature = "witness")]
pub(crate) const fn generations_in(nonce: u32) -> Option<(u8, u8)> {
    let [witness, leader, ..] = nonce.to_be_bytes();
    if asks_for_seat(nonce) && nonce & (USED | FIRST) == USED { Some((witness, leader)) } else { None }
}
