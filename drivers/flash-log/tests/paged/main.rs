//! The log on pages: power loss at every write, damage, wear, and the drivers of real media. The
//! basics are in `tests/suite/flash`.

mod blank;
mod costs;
mod damage;
mod defects;
mod driver_errors;
mod flash_tools;
mod nor;
mod power_cut;
mod spi;
mod starts;
mod worn;

use quoring_core::LogIndex;
use quoring_flash_log::mock::{self, MockFlash, Tear};
use quoring_flash_log::paged::{Error, Finding, Layout, LayoutError, PagedLog};
use quoring_kit::flash::model::{self, *};
use quoring_kit::flash::rig::{self, *};
use quoring_ports::{Geometry, LogStore, Medium, ReadError, SnapshotError};
use quoring_ring::DEFAULT_CRC32C;
