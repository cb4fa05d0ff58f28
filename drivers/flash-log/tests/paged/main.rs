//! Tests of the log on pages: capacity, errors, wear, and recovery from damaged media.

mod blank;
mod bytes;
mod chips;
mod damage;
mod idle;
mod nor;
mod power_cut;
mod readers;
mod refusals;
mod released_type;
mod rig;
mod space;
mod starts;
mod votes;
mod weak_writes;
mod worn;

use std::collections::VecDeque;
use std::future::{Future, poll_fn};
use std::mem::replace;
use std::pin::pin;
use std::task::{Context, Poll, Waker};

use quoring_core::{ClusterId, LogIndex, NodeId, Recovery, Snapshot};
use quoring_flash_log::mock::{self, MockFlash};
use quoring_flash_log::paged::{
    Damage, Error, Finding, Layout, LayoutError, Origin, Owner, PagedLog, WearEstimate, find_page_header,
};
use quoring_ports::{Geometry, LogStore, Medium, ReadError, SnapshotError};
use quoring_ring::DEFAULT_CRC32C;
use rig::*;

const NOR: Geometry = geometry(8, Some(0xFF));

/// Returns an empty log on an erased medium.
fn fresh(geometry: Geometry, layout: Layout) -> Log {
    let mut log = open(MockFlash::new(geometry), layout);
    recover(&mut log).unwrap();
    log
}

/// Returns the log after a restart.
fn restarted(log: Log) -> Log {
    let mut flash = log.into_medium();
    flash.cut_now();
    flash.restore_power();
    open(flash, LAYOUT)
}

fn append(log: &mut Log, batch: &[u8]) {
    now(log.append(batch)).unwrap_or_else(|error| panic!("{error}: {:?}", log.capacity()));
    log.assert_invariants();
}

fn merged_pages(log: &mut Log) -> usize {
    let mut count = 0;
    let merged = |finding| matches!(finding, Finding::Page { header, .. } if header.origin == Origin::Merged);
    log.inspect(|finding| count += usize::from(merged(finding))).unwrap();
    count
}
