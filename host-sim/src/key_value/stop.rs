//! Graceful shutdown: the node hands over, and answers the commands that it has accepted.

use std::sync::OnceLock;
use std::sync::atomic::{AtomicBool, Ordering::Relaxed};
use std::time::{Duration, Instant};
use std::{process, thread};

use futures_lite::future::block_on;
use quoring::members::TransferError;
use quoring::{Node, Refused};

use super::messages;
use super::node::Host;
use super::service::Service;

/// The node, once it has started, and its election timeout.
static RUNNING: OnceLock<(Node<'static, Host>, Duration)> = OnceLock::new();

static IS_STOPPING: AtomicBool = AtomicBool::new(false);

/// The longest handover. It never ends if the disk hangs.
const LONGEST: Duration = Duration::from_secs(10);

pub(super) fn register(node: Node<'static, Host>, timeout: quoring::Duration) {
    RUNNING.get_or_init(|| (node, Duration::from_micros(timeout.0)));
}

/// Returns whether new commands should go to another node.
pub(super) fn is_stopping() -> bool {
    IS_STOPPING.load(Relaxed)
}

/// Ends the process. Nothing must be closed or synced: acknowledged entries are always durable.
pub(super) fn stop() -> ! {
    if let Some(&(node, timeout)) = RUNNING.get() {
        let handover = thread::spawn(move || {
            hand_over(node, timeout);
            IS_STOPPING.store(true, Relaxed);
            wait_until(|| Service::commands() == 0, timeout / 10);
        });
        wait_until(|| handover.is_finished(), LONGEST);
    }
    messages::flush();
    process::exit(0);
}

/// Lets another node lead, so that clients need not wait for an election.
fn hand_over(node: Node<'static, Host>, timeout: Duration) {
    match block_on(node.transfer(None)) {
        Ok(successor) => {
            // The successor may need the vote of this node.
            wait_until(|| node.status().leader.is_some(), timeout);
            say!("transferred leadership to node {successor}");
        }
        Err(TransferError::Refused(Refused::NotLeader { .. } | Refused::NoLeader | Refused::NotMember)) => {}
        Err(error) => say!("leadership was not transferred: {error}"),
    }
}

fn wait_until(condition: impl Fn() -> bool, longest: Duration) {
    let began = Instant::now();
    while !condition() && began.elapsed() < longest {
        thread::sleep(Duration::from_millis(1));
    }
}
