//! Transports over small datagrams, serial lines and Ethernet: the bytes of `LINKS.md`,
//! faults of the link, and clusters on top.

mod ethernet;
mod fragments;
mod half_duplex;
mod lag;
mod plain;
mod radio;
mod redundant;
mod sealed;
mod sealed_sessions;
mod serial;

use std::cell::{Cell, RefCell};
use std::collections::VecDeque;
use std::convert::Infallible;
use std::pin::pin;
use std::task::Poll;

use embassy_futures::join::join;
use embassy_futures::poll_once;
use quoring::clock::OnBoard;
use quoring::mutex::NoopRawMutex;
use quoring::transport::DroppedFrames;
use quoring::transport::sealed::{Sealed, SipMac};
use quoring::{Config, Duration, NodeId, NodeSet, Transport};
use quoring_kit::*;

/// Returns the lines of a test vector in `LINKS.md`.
fn vector(title: &str) -> Vec<Vec<u8>> {
    let (_, block) =
        include_str!("../../../drivers/LINKS.md").split_once(&format!("```vector {title}\n")).expect("this vector");
    let (lines, _) = block.split_once("```").expect("the vector ends");
    let byte = |digits| u8::from_str_radix(digits, 16).expect("hex digits");
    lines.lines().map(|line| line.split_whitespace().map(byte).collect()).collect()
}

/// Polls a future many times, and returns its result if it is ready by then.
fn ready<T>(future: impl Future<Output = T>) -> Option<T> {
    let mut future = pin!(future);
    (0..2000).find_map(|_| if let Poll::Ready(value) = poll_once(future.as_mut()) { Some(value) } else { None })
}

/// Sends a message to a node. That must succeed without help.
fn send(transport: &impl Transport, to: usize, message: &[u8]) {
    ready(transport.send(node_id(to), message)).expect("it does not wait").unwrap();
}

/// Returns the next message that a transport has, received in a buffer of `size` bytes.
fn receive(transport: &impl Transport, size: usize) -> Option<Vec<u8>> {
    let mut buffer = vec![0; size];
    let len = ready(transport.receive(&mut buffer))?.unwrap();
    Some(buffer[..len].to_vec())
}

/// Returns all messages that it has.
fn receive_all(transport: &impl Transport, size: usize) -> Vec<Vec<u8>> {
    std::iter::from_fn(|| receive(transport, size)).collect()
}
