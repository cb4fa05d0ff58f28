//! A log store on NOR flash, on FRAM or in a file, for a node of `quoring` or on its own.
//!
//! [`PagedLog`] keeps the log and two snapshots in constant memory. Power may fail at any moment:
//! everything that was acknowledged survives, and an unacknowledged write is either complete or
//! absent.
//!
//! | storage | use | feature |
//! |---|---|---|
//! | a flash driver for `embedded-storage` | [`PagedLog`] on `nor::Nor` | `nor` |
//! | flash that erases in the background | [`PagedLog`] on `nor::Background` | `nor` |
//! | FRAM, MRAM or flash on an SPI bus | the drivers `spi::Fram` and `spi::SpiFlash` | `spi` |
//! | any other memory | [`PagedLog`] on your own [`Medium`] | |
//! | a folder on a host | `file::FileLog` | `std` |
//! | RAM, which loses everything on power loss | [`PagedLog`] on [`ram::Ram`] | |
//! | simulated flash with power cuts, for tests | [`PagedLog`] on `mock::MockFlash` | `std` |
//!
//! `STORE.md` in this crate describes the format byte by byte.
//!
//! # Example
//! This program appends a record, cuts the power, and finds the record again. The mock never waits,
//! so `block_on` returns at once.
#![cfg_attr(feature = "std", doc = "```")]
#![cfg_attr(not(feature = "std"), doc = "```ignore")]
//! use embassy_futures::block_on;
//! use quoring_core::{ClusterId, LogIndex, NodeId, Recovery};
//! use quoring_flash_log::mock::MockFlash;
//! use quoring_flash_log::{Geometry, Layout, LogStore, Owner, PagedLog};
//! use quoring_ring::{Checksum, DEFAULT_CRC32C, Header, Kind};
//!
//! const CLUSTER: ClusterId = ClusterId(7);
//!
//! /// A log of 4 pages with words of 8 bytes and records of up to 128 bytes.
//! fn open(flash: MockFlash) -> PagedLog<MockFlash, 4, 8, 128> {
//!     let owner = Owner { cluster: CLUSTER, node: NodeId::new(0).unwrap() };
//!     PagedLog::new(flash, owner, Layout { log_pages: 4, snapshot_pages: 0 }).unwrap()
//! }
//!
//! // Entry 1 of term 1. Its payload has 16 bytes, so the record needs no padding.
//! let payload = b"valve 3 is open.";
//! let kind = Kind::Command;
//! let mut header = Header { checksum: 0, term: 1, index_low: 1, len: 16, kind, flags: 0 };
//! header.checksum = Checksum::new(CLUSTER.0, DEFAULT_CRC32C).of(&header, 0, payload);
//! let record = [header.encode(), *payload].concat();
//!
//! let geometry = Geometry { word: 8, page: 2048, pages: 4, erased: Some(0xFF), ordered: true };
//! let mut log = open(MockFlash::new(geometry));
//! block_on(log.recover(&mut Recovery::new(CLUSTER, DEFAULT_CRC32C)))?;
//! block_on(log.append(&record))?;
//!
//! let mut flash = log.into_medium();
//! flash.cut_now();
//! flash.restore_power();
//! let (mut log, mut found) = (open(flash), Recovery::new(CLUSTER, DEFAULT_CRC32C));
//! block_on(log.recover(&mut found))?;
//! assert_eq!(found.last(), LogIndex(1));
//!
//! let mut buffer = [0; 128];
//! let length = block_on(log.read(LogIndex(1), &mut buffer)).unwrap();
//! assert_eq!(buffer[..length], record);
//! # Ok::<_, quoring_flash_log::paged::Error<quoring_flash_log::mock::Error>>(())
//! ```
// docs.rs shows which feature an item needs.
#![cfg_attr(docsrs, feature(doc_cfg))]
#![no_std]
#![warn(missing_debug_implementations)]

#[cfg(any(test, feature = "std"))]
extern crate std;

#[cfg(feature = "std")]
pub mod file;
#[cfg(feature = "std")]
pub mod mock;
#[cfg(feature = "nor")]
pub mod nor;
pub mod paged;
pub mod ram;
#[cfg(feature = "spi")]
pub mod spi;

pub use paged::{Layout, Owner, PagedLog};
pub use quoring_ports::{Geometry, LogStore, Medium, ReadError, SnapshotError};

#[cfg(feature = "nor")]
pub use embedded_storage;
