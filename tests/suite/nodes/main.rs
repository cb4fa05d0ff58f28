//! Whole nodes, with all tasks of the drivers, on one thread and in virtual time.

mod application;
mod auto_sessions;
mod client_outcomes;
mod clocks;
mod commission;
mod constant_memory;
mod contracts;
mod detached_save;
mod device_failures;
mod diagnosis;
mod digests;
mod dose;
mod expiry;
mod factory;
mod full_follower;
mod generations;
mod in_process;
mod late_messages;
mod on_flash;
mod one_future;
mod output_lease;
mod pieces;
mod plain;
mod procedures;
mod random_faults;
mod reads;
mod refusals;
mod replication_loops;
mod same_id;
mod session_clients;
mod session_guard;
mod sessions;
mod slow_application;
mod small_logs;
mod snapshots;
mod start;
mod streams;
mod survivor;
mod time;
mod time_refresh;
mod transfer;
mod typed;
mod valve;
mod versions;
mod waits;
mod watch;
mod witness;

use std::cell::{Cell, RefCell};
use std::pin::pin;
use std::rc::Rc;
use std::task::Poll;

use embassy_futures::poll_once;
use embassy_futures::select::{Either, select};
use quoring::client::*;
use quoring::members::*;
use quoring::repair::*;
use quoring::state::*;
use quoring::status::*;
use quoring::store::{DEFAULT_CRC32C, Recovery};
use quoring::tasks::*;
use quoring::transport::sealed::SipMac;
use quoring::*;
use quoring_core::wire::Message;
use quoring_kit::*;

/// The outcome of a proposal.
type Outcome = Result<Response, ProposeError>;

const EXPIRED: Outcome = Err(ProposeError::Lost(Lost::SessionExpired));
const TOO_LATE: Outcome = Err(ProposeError::Refused(Refused::Expired));

/// The reason that [`reject_bad`] gives.
const BAD: Rejection = Rejection(7);

/// Firmware that does not admit the command `bad`.
fn reject_bad(config: &mut Config) {
    config.admit = |command| if command == b"bad" { Err(BAD) } else { Ok(()) };
}

/// Firmware that knows neither streams nor sessions.
fn without_clients(config: &mut Config) {
    config.capabilities = Capabilities::NONE;
}

/// Returns whether the nodes of this run have streams.
fn has_streams() -> bool {
    front_end() == FrontEnd::Asynchronous
}

/// Returns whether the message takes this command to the leader.
fn forwards(message: &Message<'_>, command: &[u8]) -> bool {
    matches!(message, Message::Forward(forward) if forward.items.ends_with(command))
}

fn set(nodes: &[Member]) -> NodeSet {
    nodes.iter().map(|node| node.id).collect()
}

/// Sends a command that the stream must take, and waits for its outcome.
fn send(stream: &mut Stream<'static, TestPlatform>, command: &[u8]) -> Result<Response, Lost> {
    stream.send(command).wait().expect("the stream is open").wait()
}

/// Sends batches of two commands, each after the responses to the one before.
async fn send_pairs(mut stream: Stream<'static, TestPlatform>, pairs: usize) {
    for _ in 0..pairs {
        for sent in stream.send_batch([&b"stream"[..]; 2]).await.expect("the leader stays") {
            sent.await.expect("the leader stays");
        }
    }
}

/// Proposes 20 commands, one after the other.
async fn propose_often(mut session: Session<'static, TestPlatform>) {
    for _ in 0..20 {
        session.propose(b"session").await.expect("it does not expire");
    }
}

/// Halts a node: its store fails, and the leader appends an entry.
fn halt(node: Member, leader: Member) {
    node.store.set_fault(Fault::Fails);
    _ = leader.offer(b"last").start();
    idle();
    assert_eq!(node.halted(), Some(Halt::Append));
}

/// Runs a test on the leader of a new cluster, and on a follower of another one. It gets the
/// cluster, its leader, and the node.
fn on_leader_and_follower(setup: fn() -> Setup, test: impl Fn(&Nodes, Member, Member)) {
    for place in 0..2 {
        let (cluster, roles) = setup().elect();
        println!("on the {:?}", roles[place].status().role);
        test(&cluster, roles[0], roles[place]);
    }
}
