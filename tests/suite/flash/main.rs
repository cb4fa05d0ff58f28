//! The basics of the flash log: its format, its capacity, reads, votes and errors. The long
//! searches are in `drivers/flash-log/tests/paged`.

mod bytes;
mod failures;
mod polled;
mod readers;
mod refusals;
mod space;
mod votes;

use quoring_core::{ClusterId, LogIndex, NodeId, Recovery};
use quoring_flash_log::mock::{self, MockFlash, Tear};
use quoring_flash_log::paged::{Error, Finding, Layout, LayoutError, Owner, PagedLog};
use quoring_kit::flash::model::{self, *};
use quoring_kit::flash::rig::{self, *};
use quoring_ports::{Geometry, LogStore, Medium, ReadError, SnapshotError};
use quoring_ring::DEFAULT_CRC32C;
