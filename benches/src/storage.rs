//! Counts what the log programs and erases on simulated flash, and what it reads at a start:
//! `storage [--write]`.

use anyhow::{Context, Result, ensure};
use embassy_futures::block_on;
use quoring::store::LogStore;
use quoring::store::medium::Geometry;
use quoring::store::mock::MockFlash;
use quoring::store::paged::{Layout, Owner, PagedLog};
use quoring_core::{ClusterId, LogIndex, NodeId, Recovery};
use quoring_results::{figure, publish, row};
use quoring_ring::{Checksum, DEFAULT_CRC32C, Header, Kind};

const CLUSTER: ClusterId = ClusterId(7);
const COMMAND: [u8; 32] = [0x5A; 32];
/// Enough commands to go around the flash many times.
const COMMANDS: u32 = 80_000;

fn main() -> Result<()> {
    let head = ["page", "commands at a time", "bytes per command", "erases per 1,000", "bytes read at a start"];
    let mut rows = vec![row("word", head)];
    for (word, page) in [(8, 2048), (32, 2048), (256, 4096)] {
        for batch in [1, 8] {
            let mut flash = MockFlash::new(Geometry { word, page, pages: 8, erased: Some(0xFF), ordered: true });
            block_on(append(&mut flash, 0, COMMANDS, batch))?;
            let written = flash.counters();
            block_on(append(&mut flash, COMMANDS, COMMANDS, batch))?;
            ensure!(written.violations == 0, "the log has broken a rule of the flash");
            let each = [written.words * u64::from(word), written.erases * 1000];
            let [bytes, erases] = each.map(|count| format!("{:.1}", count as f64 / f64::from(COMMANDS)));
            let read = figure((flash.counters().bytes_read - written.bytes_read) as f64);
            rows.push(row(&word.to_string(), [figure(page.into()), batch.to_string(), bytes, erases, read]));
        }
    }
    publish("storage", &rows)
}

/// Recovers a log that ends at `last`, and appends entries up to `until`.
async fn append(flash: &mut MockFlash, last: u32, until: u32, batch: u32) -> Result<()> {
    let owner = Owner { cluster: CLUSTER, node: NodeId::new(0).context("a valid id")? };
    let mut log = PagedLog::<_, 8, 256, 256>::new(flash, owner, Layout { log_pages: 8, snapshot_pages: 0 })?;
    let mut recovery = Recovery::new(CLUSTER, DEFAULT_CRC32C);
    log.recover(&mut recovery).await?;
    ensure!(recovery.last() == LogIndex(last.into()), "the log ends at {}", recovery.last());
    for before in (last..until).step_by(batch as usize) {
        log.append(&(before + 1..=before + batch).flat_map(record).collect::<Vec<_>>()).await?;
        log.purge(LogIndex((before + batch).into()));
        while log.maintain().await? {}
    }
    Ok(())
}

fn record(index: u32) -> Vec<u8> {
    let len = COMMAND.len() as u16;
    let header = Header { checksum: 0, term: 1, index_low: index, len, kind: Kind::Command, flags: 0 };
    let checksum = Checksum::new(CLUSTER.0, DEFAULT_CRC32C).of(&header, 0, &COMMAND);
    [&Header { checksum, ..header }.encode()[..], &COMMAND].concat()
}
