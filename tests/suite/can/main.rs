//! The transport for CAN on a model of the bus, in virtual time.
//!
//! `cargo test --test can -- --nocapture` prints the published tables.

#![allow(missing_docs, unreachable_pub)]

// The port for FDCAN finds a model of its driver under this name.
extern crate self as embassy_stm32;

mod bench;
mod bus_off;
#[path = "fdcan.rs"]
pub mod can;
mod catch_up;
mod controller;
mod faults;
mod foreign;
mod format;
mod gateways;
mod guard;
mod link;
mod losses;
mod neighbours;
mod numbers;
mod pair;
mod plain;
mod ports;
#[path = "fdcan_registers.rs"]
pub mod registers;
mod rules;
mod same_id;
#[cfg(target_os = "linux")]
mod socket;
mod strangers;
mod tags;
mod timeouts;
mod timing;
mod update;
mod withdrawal;

use std::cell::{Cell, RefCell};
use std::collections::{HashSet, VecDeque};
use std::future::poll_fn;
use std::rc::Rc;
use std::task::{Context, Poll, Waker};

use quoring::mutex::NoopRawMutex;
use quoring::transport::can::{BusState, Can, CanBuffers, CanConfig, CanFault, CanFrame, CanPort, CanStatus, Id};
use quoring::{Config, Duration, Instant, NodeId, NodeSet, Role, Transport};
use quoring_kit::can_bus::{Bus, Controller, Format, Noise, Order, Port, extended, standard};
use quoring_kit::*;

pub use crate::registers::{self as interrupt, self as pac, peripherals};

use crate::bench::{Bench, CLASSIC, FD, FOLLOWER_COMMAND_FRAMES, LEADER_COMMAND_FRAMES, Setup, assert_frames};
use crate::link::Link;
use crate::pair::{End, Ends, PAIR, append, commit_index, confirm, confirm_response, flipped, message, response};
