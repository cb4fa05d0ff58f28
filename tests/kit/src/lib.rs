//! Test clusters of complete Quoring nodes on one thread, in virtual time. A test runs in the same
//! way each time.
//!
//! ```
//! use quoring_kit::{Drive, elect, response};
//!
//! let (cluster, [leader, follower, _]) = elect();
//! assert_eq!(leader.propose(b"one").at_once(), Ok(response(1)));
//! leader.kill();
//! assert_eq!(follower.open_session().propose(b"two").wait(), Ok(response(2)));
//! assert_eq!(cluster.leader().history(), "one, two");
//! ```
//!
//! A test is a plain function. The nodes run only while it waits: for a future ([`Drive`]), for a
//! time ([`sleep`]) or for a condition ([`until`]). It can choose the nodes ([`Setup`]), stop and
//! restart them ([`Member`]), lose messages ([`Links`]), make stores slow or let them fail
//! ([`Store`]), and pause applications ([`TestApplication`]).
//!
//! Within [`on_both_front_ends`], a test runs twice: with asynchronous nodes, and with polled nodes
//! in a [`MainLoop`]. It then keeps to the methods of [`Slot`] and [`TestSession`], which ask the
//! same of both.
//!
//! [`can_bus`], [`rs485`] and [`ethernet`] are models of links, for the real transports.

#![allow(missing_docs)] // Some items say everything with their names.

mod application;
pub mod can_bus;
mod cluster;
pub mod ethernet;
pub mod flash;
mod front_end;
mod links;
mod main_loop;
mod member;
mod process;
mod processor;
mod published;
pub mod rs485;
mod seeds;
mod session;
mod state_machine;
mod store;
mod time;
pub mod uart;
mod waits;

use std::panic::{AssertUnwindSafe, catch_unwind};
use std::{env, fs};

pub use application::{TestApplication, numbers, response};
pub use cluster::{COMPILED, Nodes, Setup, elect, elect_and_commit};
pub use front_end::{FrontEnd, front_end, on_both_front_ends};
pub use links::{
    Boxed, CLUSTER, Gateway, Link, Links, MIXED, Mailboxes, Plug, Polled, SEAL, SealedLink, mailboxes, seal,
};
pub use main_loop::{MainLoop, Plain, Round};
pub use member::{Member, Slot, Steps, TestPlatform, chip, node_id, sized};
pub use process::{Ended, assert_contains, free_ports};
pub use processor::Processor;
pub use published::{BY_CHANCE, STEADY, assert_figures_published, assert_published};
pub use quoring::testing::{Client, Executor, Random, VirtualClock};
pub use seeds::any_seed;
pub use session::TestSession;
pub use state_machine::{Buffered, copy_piece};
pub use store::{Device, Fault, Log, NotStarted, Store, log, record};
pub use time::{BoardClock, Drive, clock, executor, idle, ms, now, reset_time, sleep, until, until_every};
pub use waits::WaitReporter;

/// Returns the size of a long test: `full` if the variable `QUORING_LONG` is 1, otherwise `short`.
pub fn short_or_full<T>(short: T, full: T) -> T {
    if env::var_os("QUORING_LONG").is_some_and(|value| value == "1") { full } else { short }
}

/// Lets a value live as long as the program, like a static of firmware.
pub fn leak<T>(value: T) -> &'static mut T {
    Box::leak(Box::new(value))
}

/// Returns a default value that a test shares with its tasks.
pub fn shared<T: Default>() -> &'static T {
    leak(T::default())
}

/// Checks that a test fails with one of these causes.
#[track_caller]
pub fn assert_found(causes: &[&str], test: impl FnOnce()) {
    let panic = catch_unwind(AssertUnwindSafe(test)).expect_err("the mistake is found");
    let text =
        panic.downcast::<String>().map_or_else(|panic| panic.downcast::<&str>().unwrap().to_string(), |text| *text);
    assert!(causes.iter().any(|cause| text.contains(cause)), "{text}");
}

/// Checks that a file has these lines. With the variable `REWRITE`, it writes them instead.
#[track_caller]
pub fn assert_recorded(file: &str, lines: &str) {
    if env::var_os("REWRITE").is_some() {
        return fs::write(file, lines).expect(file);
    }
    let recorded = fs::read_to_string(file).expect(file);
    let line = 1 + recorded.lines().zip(lines.lines()).take_while(|(old, new)| old == new).count();
    let advice = "If this is intended, run the test with REWRITE=1 and read the diff.";
    assert!(recorded.lines().eq(lines.lines()), "{file}:{line} differs from this result:\n{lines}{advice}");
}
