//! Writes commands to a real log on simulated flash, and counts what that costs.
//!
//! A log of few pages is often short of a free one, and then copies entries to a new page. How
//! often depends on the timing of snapshots, which no formula captures.

use anyhow::{Result, anyhow};
use embassy_futures::block_on;
use quoring::store::LogStore;
use quoring::store::medium::{Geometry, WithoutReadBack};
use quoring::store::mock::{self, MockFlash};
use quoring::store::paged::{Error, Layout, Owner, WearEstimate};
use quoring::{ClusterId, NodeId};
use quoring_core::{Capacity, LogIndex, Recovery};
use quoring_ring::{Checksum, DEFAULT_CRC32C, HEADER, Header, Kind};

use super::{Costs, Load};
use crate::log_memory::{FlashLog, LogMemory};

/// A trial lasts for at least this many erases and snapshots, so that its beginning hardly counts.
const ERASES: u64 = 200;
const SNAPSHOTS: u64 = 40;

const CLUSTER: ClusterId = ClusterId(0);

/// The bytes of a log that a node keeps free for votes, and for the first entries of new leaders.
const VOTES: u64 = 4 * HEADER as u64;
const NO_OPS: u64 = 8 * HEADER as u64;

/// The most bytes by which a log grows before the node stores its commit index.
const LONGEST_STEP: u64 = 4096;

/// The size in bytes of the payload of a vote with a commit index.
const VOTE_PAYLOAD: u16 = 12;

/// A log, and as much of a node as decides what is written to it.
struct Trial<'a> {
    log: FlashLog<'a, WithoutReadBack<MockFlash>>,
    load: &'a Load,
    /// The last entry, and the last one that a snapshot covers.
    last: u64,
    covered: u64,
    /// The bytes by which the log has grown since the commit index was stored.
    growth: u64,
    commands: u64,
    snapshots: u64,
}

/// Returns the costs of a load.
pub(super) fn measure(plan: &WearEstimate, load: &Load) -> Result<Costs> {
    let flash = MockFlash::new(Geometry::flash(plan.word, plan.page, plan.log_pages.into()));
    let (owner, layout) = (Owner::new(CLUSTER, NodeId::default()), Layout::new(plan.log_pages, 0));
    let memory = LogMemory::default();
    let log = memory.open(WithoutReadBack(flash), owner, layout, load.frame as usize)?;
    let mut trial = Trial { log, load, last: 0, covered: 0, growth: 0, commands: 0, snapshots: 0 };
    block_on(trial.run()).map_err(|error| match error {
        Error::Full => anyhow!("the log is too small for these commands: use more pages, or a smaller --batch"),
        error => error.into(),
    })?;
    let (counted, commands) = (trial.log.medium().0.counters(), trial.commands as f64);
    Ok(Costs {
        erases: counted.erases as f64 / commands,
        bytes: counted.words as f64 * f64::from(plan.word) / commands,
        snapshots: trial.snapshots as f64 / commands,
    })
}

impl Trial<'_> {
    async fn run(&mut self) -> Result<(), Error<mock::Error>> {
        self.log.recover(&mut Recovery::new(CLUSTER, DEFAULT_CRC32C)).await?;
        while self.snapshots < SNAPSHOTS || self.log.medium().0.counters().erases < ERASES {
            while !self.wants_snapshot() {
                self.append_batch().await?;
                self.maintain().await?;
            }
            self.snapshots += 1;
            self.covered = self.last;
            self.log.purge(LogIndex(self.covered));
            self.maintain().await?;
        }
        Ok(())
    }

    async fn append_batch(&mut self) -> Result<(), Error<mock::Error>> {
        let (committed, free) = (self.last, self.log.capacity().free);
        let mut batch = Vec::new();
        for len in self.load.payloads() {
            self.last += 1;
            push_record(&mut batch, Kind::Command, self.last, len);
        }
        self.log.append(&batch).await?;
        self.commands += u64::from(self.load.batch);
        self.growth += free.saturating_sub(self.log.capacity().free);
        self.store_commit(committed).await
    }

    /// Writes the commit index to a vote record whenever the log has grown by a step.
    async fn store_commit(&mut self, committed: u64) -> Result<(), Error<mock::Error>> {
        let Capacity { total, free, .. } = self.log.capacity();
        self.growth = self.growth.min(total.saturating_sub(free) + VOTES);
        if self.growth < LONGEST_STEP.min(total / 4) || committed <= self.covered {
            return Ok(());
        }
        let mut vote = Vec::new();
        push_record(&mut vote, Kind::Vote, 0, VOTE_PAYLOAD);
        self.log.append(&vote).await?;
        self.growth = free.saturating_sub(self.log.capacity().free);
        Ok(())
    }

    async fn maintain(&mut self) -> Result<(), Error<mock::Error>> {
        while self.log.maintain().await? {}
        Ok(())
    }

    /// Decides as a node does: the fuller the log, the fewer entries are enough.
    fn wants_snapshot(&self) -> bool {
        let Capacity { total, free, .. } = self.log.capacity();
        let reserve = VOTES + NO_OPS + total / 8;
        let is_almost_full = free < total / 4 || free < reserve + u64::from(self.load.needed_bytes());
        let enough = match u64::from(self.load.snapshot_after) {
            _ if is_almost_full => 1,
            after if free < total / 2 => after.div_ceil(4),
            after => after,
        };
        self.last - self.covered >= enough
    }
}

/// Adds a record whose payload consists of `len` zeros.
fn push_record(batch: &mut Vec<u8>, kind: Kind, index: u64, len: u16) {
    let mut header = Header { checksum: 0, term: 1, index_low: index as u32, len, kind, flags: 0 };
    header.checksum = Checksum::new(CLUSTER.0, DEFAULT_CRC32C).of(&header, 0, &vec![0; len.into()]);
    let end = batch.len() + header.size();
    batch.extend(header.encode());
    batch.resize(end, 0);
}
