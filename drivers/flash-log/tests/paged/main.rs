//! Tests of the log on pages: capacity, errors, wear, and replay from damaged media.

mod blank;
mod bytes;
mod costs;
mod damage;
mod defects;
mod driver_errors;
mod failures;
mod flash_tools;
mod model;
mod nor;
mod polled;
mod power_cut;
mod readers;
mod refusals;
mod released_type;
mod rig;
mod space;
mod spi;
mod starts;
mod votes;
mod worn;

use model::*;
use quoring_core::{ClusterId, EntryId, LogIndex, Members, NodeId, NodeSet, Recovery, Snapshot, Term};
use quoring_flash_log::mock::{self, MockFlash, Tear};
use quoring_flash_log::paged::{Error, Finding, Layout, LayoutError, Origin, Owner, PagedLog};
use quoring_ports::{Geometry, LogStore, Medium, ReadError, SnapshotError};
use quoring_ring::DEFAULT_CRC32C;
use rig::*;
