//! Power cuts on a disk with a cache: any of the sectors that were written since the last sync may
//! be lost. After a failed sync, the cache still shows them, but no later sync writes them.

use std::collections::BTreeMap;
use std::sync::mpsc;

use quoring_ports::Geometry;

use super::*;
use crate::file::doubt::Rewritten;
use crate::mock;
use crate::paged::{PageHeader, SnapshotHeader};

const SECTOR: usize = 512;
const BYTES: usize = (SIZE.pages() * SIZE.page) as usize;

/// A disk with its cache.
#[derive(Debug)]
struct Disk {
    durable: Vec<u8>,
    cache: Vec<u8>,
    /// The contents that were written to each sector since the last sync, oldest first.
    unsynced: BTreeMap<usize, Vec<[u8; SECTOR]>>,
    /// Power fails after this many syncs.
    syncs: usize,
}

impl Disk {
    fn new(durable: Vec<u8>) -> Self {
        Self { cache: durable.clone(), durable, unsynced: BTreeMap::new(), syncs: usize::MAX }
    }

    /// Returns the disk after a power cut: each sector has its durable content or any that was
    /// written since.
    fn after_loss(&self, mut choose: impl FnMut(usize) -> usize) -> Self {
        let mut left = self.durable.clone();
        for (&sector, versions) in &self.unsynced {
            if let Some(version) = choose(versions.len() + 1).checked_sub(1) {
                left[sector * SECTOR..][..SECTOR].copy_from_slice(&versions[version]);
            }
        }
        Self::new(left)
    }

    /// Returns the disk after a failed sync, as the next process finds it.
    fn after_failed_sync(&self, choose: impl FnMut(usize) -> usize) -> Self {
        Self { cache: self.cache.clone(), ..self.after_loss(choose) }
    }

    /// Drops some sectors from the cache, unless they wait for a sync.
    fn evict(&mut self, mut is_dropped: impl FnMut() -> bool) {
        for sector in (0..BYTES / SECTOR).filter(|sector| !self.unsynced.contains_key(sector) && is_dropped()) {
            self.cache[sector * SECTOR..][..SECTOR].copy_from_slice(&self.durable[sector * SECTOR..][..SECTOR]);
        }
    }
}

impl Medium for Disk {
    type Error = mock::Error;

    fn geometry(&self) -> Geometry {
        Geometry { word: WORD, page: SIZE.page, pages: SIZE.pages(), erased: None, ordered: false }
    }

    fn read(&mut self, offset: u32, bytes: &mut [u8]) -> Result<(), Self::Error> {
        bytes.copy_from_slice(&self.cache[offset as usize..][..bytes.len()]);
        Ok(())
    }

    fn write(&mut self, offset: u32, bytes: &[u8]) -> Result<(), Self::Error> {
        let offset = offset as usize;
        self.cache[offset..][..bytes.len()].copy_from_slice(bytes);
        for sector in offset / SECTOR..(offset + bytes.len()).div_ceil(SECTOR) {
            self.unsynced.entry(sector).or_default().push(self.cache.as_chunks().0[sector]);
        }
        Ok(())
    }

    async fn erase(&mut self, _: u32) -> Result<(), Self::Error> {
        Ok(())
    }

    async fn sync(&mut self) -> Result<(), Self::Error> {
        self.syncs = self.syncs.checked_sub(1).ok_or(mock::Error::PowerLoss)?;
        for sector in mem::take(&mut self.unsynced).into_keys() {
            self.durable[sector * SECTOR..][..SECTOR].copy_from_slice(&self.cache[sector * SECTOR..][..SECTOR]);
        }
        Ok(())
    }
}

/// An operation on the log.
struct Change {
    /// The snapshot that has the bytes. Without one, they are a batch to append.
    snapshot: Option<Snapshot>,
    bytes: Vec<u8>,
    /// All contents that the log passes through, from that before the operation to that after it.
    contents: Vec<Content>,
}

impl Change {
    fn succeeds(&self, log: &mut impl LogStore) -> bool {
        match &self.snapshot {
            Some(snapshot) => save(log, snapshot, &self.bytes).is_some(),
            None => block_on(log.append(&self.bytes)).is_ok(),
        }
    }
}

/// Returns a generator of random numbers below a bound.
fn random(mut seed: u64) -> impl FnMut(usize) -> usize {
    move |below| {
        seed = seed.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1_442_695_040_888_963_407);
        (seed >> 33) as usize % below.max(1)
    }
}

/// Returns a random history: batches of many sizes, votes, replaced entries, commands that are
/// copies of the log's own pages, and snapshots.
fn history(random: &mut impl FnMut(usize) -> usize) -> Vec<Change> {
    let ((mut log, _), mut content) = (start_on(Disk::new(vec![0; BYTES])), Content::default());
    let next = |number: u8| {
        let mut change = Change { snapshot: None, bytes: vote(), contents: vec![content.clone()] };
        if number % 6 == 5 {
            change.bytes = vec![number; random(1000)];
            change.snapshot = Some(content.save(&change.bytes));
            change.contents.push(content.clone());
        } else {
            if random(4) == 0 {
                content.truncate(content.saved + random(content.entries.len() - content.saved + 1));
            }
            for _ in 0..=random(4) {
                change.bytes.extend(if random(4) == 0 {
                    let from = random(SIZE.log_pages as usize * SIZE.page as usize - 200) & !15;
                    content.add(&log.medium_mut().cache[from..][..random(180)])
                } else {
                    content.add(&vec![number; random(90)])
                });
                change.contents.push(content.clone());
            }
        }
        assert!(change.succeeds(&mut log), "change {number}");
        change
    };
    (0..80).map(next).collect()
}

/// Returns a history without snapshots, whose many votes make the log merge its pages. The oldest
/// one has a single entry, so the first merge leaves the newest page alone.
fn history_of_merges() -> Vec<Change> {
    let mut content = Content::default();
    let next = |number: u8| {
        let before = content.clone();
        let entry = if number == 0 || number > 3 { content.add(&vec![7; usize::from(number) * 3]) } else { Vec::new() };
        let bytes = [vote().repeat(12), entry].concat();
        Change { snapshot: None, bytes, contents: vec![before, content.clone()] }
    };
    (0..20).map(next).collect()
}

/// Power fails at each sync of the history, and random sectors survive. The log must hold
/// everything acknowledged and a prefix of the interrupted operation, and must continue to work.
#[test]
fn acknowledged_entries_survive_the_loss_of_unsynced_sectors() {
    let mut random = random(1);
    let history = history(&mut random);
    let end = std::slice::from_ref(history.last().unwrap().contents.last().unwrap());
    for syncs in 0.. {
        let (mut log, _) = start_on(Disk::new(vec![0; BYTES]));
        log.medium_mut().syncs = syncs;
        let cut = history.iter().find(|change| !change.succeeds(&mut log));
        for round in 0..40 {
            let mut started = start_on(log.medium_mut().after_loss(|versions| match round {
                0 => 0,
                1 => versions - 1,
                _ => random(versions),
            }));
            let found = cut.map_or(end, |cut| &cut.contents).iter().find(|content| content.is_replayed(&mut started));
            let mut content = found.unwrap_or_else(|| panic!("sync {syncs}, {round}: {:?}", started.1)).clone();

            block_on(started.0.append(&content.add(b"after the cut"))).unwrap();
            let disk = Disk::new(started.0.into_medium().durable);
            assert!(content.is_replayed(&mut start_on(disk)), "sync {syncs}, {round}, afterwards");
        }
        if cut.is_none() {
            return assert!(syncs >= 50, "the history has only {syncs} syncs");
        }
    }
}

/// Starts as a `FileLog` does, and calls `meanwhile` after replay. Returns `None` if the start
/// fails because the cache has changed.
fn start_after_doubt(disk: Disk, meanwhile: impl FnOnce(&mut Disk)) -> Option<(Pages<Disk, RECORD>, Recovered)> {
    let mut log = pages(disk, &HEADER).unwrap().with_salt(8);
    let doubt = Doubt::find(&mut log).unwrap();
    let (mut log, found) = replay(log).unwrap();
    meanwhile(log.medium_mut());
    let rewritten = doubt.rewrite(log.medium_mut()).unwrap();
    block_on(log.medium_mut().sync()).unwrap();
    (rewritten == Rewritten::AsReplayed).then_some((log, found))
}

/// Returns the headers of all pages and snapshots that these bytes hold.
fn headers(bytes: &[u8]) -> Vec<impl PartialEq + fmt::Debug> {
    let parse = |header| (PageHeader::parse(header, DEFAULT_CRC32C), SnapshotHeader::parse(header, DEFAULT_CRC32C));
    bytes.chunks(SIZE.page as usize).map(|page| parse(page.first_chunk().unwrap())).collect()
}

/// Each sync of the history fails, and the node starts again with the same cache. The system may
/// drop sectors from that before the start or during it.
#[test]
fn what_a_start_reads_after_a_failed_sync_survives_a_power_cut() {
    let mut random = random(1);
    fail_each_sync(&history(&mut random), &mut random);
    fail_each_sync(&history_of_merges(), &mut random);
}

fn fail_each_sync(history: &[Change], mut random: impl FnMut(usize) -> usize) {
    for syncs in 0.. {
        let (mut log, _) = start_on(Disk::new(vec![0; BYTES]));
        log.medium_mut().syncs = syncs;
        // Maintenance after each change would merge pages before there are three.
        let fails = |(number, change): &(usize, &Change)| {
            !change.succeeds(&mut log) || number % 8 == 7 && (0..4).any(|_| block_on(log.maintain()).is_err())
        };
        let Some((_, failed)) = history.iter().enumerate().find(fails) else { return };
        for round in 0..24 {
            let mut disk = log.medium_mut().after_failed_sync(|versions| if round == 0 { 0 } else { random(versions) });
            disk.evict(|| round % 3 == 1 && random(2) == 0);
            let Some(mut started) = start_after_doubt(disk, |disk| disk.evict(|| round % 3 == 2 && random(2) == 0))
            else {
                assert_eq!(round % 3, 2, "sync {syncs}, {round}: the start fails although nothing has changed");
                continue;
            };
            let mut content = failed.contents.iter().find(|content| content.is_replayed(&mut started)).unwrap().clone();
            let after_cut = |log: &Pages<Disk, RECORD>| start_on(log.medium().after_loss(|_| 0));
            let Disk { durable, cache, .. } = started.0.medium();
            assert_eq!(headers(durable), headers(cache), "sync {syncs}, {round}");
            assert!(content.is_replayed(&mut after_cut(&started.0)), "sync {syncs}, {round}");

            block_on(started.0.append(&content.add(b"after the start"))).unwrap();
            assert!(content.is_replayed(&mut after_cut(&started.0)), "sync {syncs}, {round}, afterwards");
        }
    }
}

/// The history runs on a file. A sync makes durable what the file has when the sync begins.
#[test]
fn acknowledged_entries_survive_power_cuts_with_a_sync_thread() {
    let mut random = random(2);
    let scratch = Scratch::with_log();
    let mut disk = Disk::new(scratch.bytes().split_off(RESERVED as usize));
    let (begin_sync, syncs) = mpsc::channel();
    let medium = scratch.medium_with_thread(move |pages| begin_sync.send(pages).map_err(io::Error::other));
    let (mut log, _) = start_on(medium);
    for (number, change) in history(&mut random).iter().enumerate() {
        assert!(change.succeeds(&mut log), "change {number}");
        for pages in syncs.try_iter() {
            disk.write(0, &pages).unwrap();
            let mut started = start_on(disk.after_loss(&mut random));
            assert!(change.contents.iter().any(|content| content.is_replayed(&mut started)), "during change {number}");
            block_on(disk.sync()).unwrap();
        }
        let acknowledged = change.contents.last().unwrap();
        assert!(acknowledged.is_replayed(&mut start_on(disk.after_loss(|_| 0))), "after change {number}");
    }
}

/// Each sync of the history fails once. A later one would succeed, but not write what was lost.
#[test]
fn nothing_is_acknowledged_from_a_failed_sync_on() {
    let history = &history(&mut random(3))[..20];
    for failing in 0.. {
        let scratch = Scratch::with_log();
        let (fail, failures) = mpsc::channel();
        let mut syncs = 0..;
        let sync = move |_| {
            if syncs.next() != Some(failing) {
                return Ok(());
            }
            fail.send(()).unwrap();
            Err(io::ErrorKind::StorageFull.into())
        };
        let log = pages::<_, RECORD>(scratch.medium_with_thread(sync), &HEADER).unwrap();
        let replayed = replay(log);
        assert_eq!(replayed.is_err(), failures.try_recv().is_ok(), "sync {failing}, at the start");
        let Ok((mut log, _)) = replayed else { continue };
        let mut has_failed = false;
        for change in history {
            let is_acknowledged = change.succeeds(&mut log);
            has_failed |= failures.try_recv().is_ok();
            assert_eq!(is_acknowledged, !has_failed, "sync {failing}");
        }
        if !has_failed {
            return assert!(failing >= history.len(), "the history has only {failing} syncs");
        }
    }
}
