//! Tests of the log on drivers that behave as those of real chips: reads of torn words raise a
//! fault, buffers must be aligned, and sectors have different sizes.

use std::cell::Cell;
use std::ops::Range;

use super::rig::{CLUSTER, entry, now, owner, snapshot, vote};
use embedded_storage::nor_flash::{ErrorType, NorFlash, NorFlashErrorKind, ReadNorFlash};
use quoring_core::{LogIndex, Recovery};
use quoring_flash_log::mock::{MockFlash, Tear};
use quoring_flash_log::nor::{Guarded, NorLog, Sectors};
use quoring_flash_log::paged::{Layout, LayoutError, PagedLog};
use quoring_ports::{Geometry, LogStore, Medium};
use quoring_ring::DEFAULT_CRC32C;

thread_local! {
    /// Whether a handler for the faults of error correction is installed.
    static IS_GUARDED: Cell<bool> = const { Cell::new(false) };
    /// The flag of the flash that reports such a fault.
    static REJECTED: Cell<bool> = const { Cell::new(false) };
}

/// A driver for flash inside a chip, which reads it as memory.
struct Chip<const WORD: usize, const PAGE: usize>(MockFlash);

impl<const WORD: usize, const PAGE: usize> ErrorType for Chip<WORD, PAGE> {
    type Error = NorFlashErrorKind;
}

impl<const WORD: usize, const PAGE: usize> ReadNorFlash for Chip<WORD, PAGE> {
    const READ_SIZE: usize = 1;

    fn read(&mut self, offset: u32, bytes: &mut [u8]) -> Result<(), NorFlashErrorKind> {
        if !self.0.is_readable(offset, bytes.len()) {
            assert!(IS_GUARDED.get(), "the processor stops with a fault");
            REJECTED.set(true);
        }
        bytes.copy_from_slice(&self.0.image()[offset as usize..][..bytes.len()]);
        Ok(())
    }

    fn capacity(&self) -> usize {
        self.0.image().len()
    }
}

impl<const WORD: usize, const PAGE: usize> NorFlash for Chip<WORD, PAGE> {
    const WRITE_SIZE: usize = WORD;
    const ERASE_SIZE: usize = PAGE;

    fn erase(&mut self, from: u32, to: u32) -> Result<(), NorFlashErrorKind> {
        assert_eq!(to - from, PAGE as u32);
        self.0.erase_now(from).map_err(|_| NorFlashErrorKind::Other)
    }

    fn write(&mut self, offset: u32, bytes: &[u8]) -> Result<(), NorFlashErrorKind> {
        // The driver for the STM32H7 takes the flag of an earlier read for a failure of the write.
        assert!(!REJECTED.get(), "the guard clears the flag");
        self.0.write(offset, bytes).map_err(|_| NorFlashErrorKind::Other)
    }
}

fn guard(read: &mut dyn FnMut()) -> bool {
    IS_GUARDED.set(true);
    read();
    IS_GUARDED.set(false);
    !REJECTED.replace(false)
}

/// Cuts the power at each word that `entries` appends and two snapshots write or erase. Each start
/// after that recovers all acknowledged entries, and the log goes on.
fn survives_rejected_words<const WORD: usize, const PAGE: usize, const LOG_PAGES: usize>(pages: u32, entries: u64) {
    type Log<const WORD: usize, const PAGE: usize, const LOG_PAGES: usize> =
        NorLog<Guarded<Chip<WORD, PAGE>>, LOG_PAGES, WORD, 256>;
    let start = |flash: &MockFlash| -> (Log<WORD, PAGE, LOG_PAGES>, u64) {
        let chip = Guarded::new(Chip(flash.clone()), guard);
        let mut log = NorLog::open(chip, CLUSTER, owner().node).unwrap();
        let mut found = Recovery::new(CLUSTER, DEFAULT_CRC32C);
        now(log.recover(&mut found)).expect("each start recovers");
        log.purge(LogIndex(found.last().0.saturating_sub(5)));
        (log, found.last().0)
    };
    let step = |log: &mut Log<WORD, PAGE, LOG_PAGES>, index: u64| -> Result<(), ()> {
        now(log.append(&entry(1, index, &[7; 16]))).map_err(drop)?;
        if index.is_multiple_of(entries / 2) {
            let saved = snapshot((1, index), &[9; 100]);
            now(log.begin_snapshot(saved.last)).map_err(drop)?;
            now(log.write_snapshot(saved.last, 0, &[9; 100])).map_err(drop)?;
            now(log.finish_snapshot(&saved)).map_err(drop)?;
        }
        Ok(())
    };
    let geometry = Geometry { word: WORD as u32, page: PAGE as u32, pages, erased: Some(0xFF), ordered: true };
    // Recovery writes nothing when the log has its first page.
    let mut log = start(&MockFlash::new(geometry)).0;
    now(log.append(&vote(1, 0x80))).unwrap();
    let mut flash = log.into_medium().into_inner().into_inner().0;
    let mut cuts = 0;
    for index in 1..=entries {
        for cut in 0.. {
            let mut cut_flash = flash.clone().with_seed(cut);
            cut_flash.cut_after(cut, Tear::Unreadable);
            let (mut log, last) = start(&cut_flash);
            assert_eq!(last, index - 1);
            let done = step(&mut log, index);
            let mut after = log.into_medium().into_inner().into_inner().0;
            assert_eq!(after.counters().violations, 0);
            if done.is_ok() {
                after.restore_power();
                flash = after;
                break;
            }
            after.restore_power();
            cuts += 1;
            let (mut log, last) = start(&after);
            assert!(last == index || last == index - 1, "entry {last} after a cut in entry {index}");
            now(log.append(&entry(1, last + 1, &[8; 16]))).unwrap();
            let after = log.into_medium().into_inner().into_inner().0;
            assert_eq!(start(&after).1, last + 1);
        }
    }
    assert!(cuts > entries, "{cuts} cuts");
}

/// covers: D2
#[test]
fn an_stm32g474_starts_after_a_power_cut_at_any_word() {
    survives_rejected_words::<8, 2048, 12>(16, 60);
}

/// The pages are smaller than those of the chip, so that the log needs several.
///
/// covers: D2
#[test]
fn an_stm32h743_starts_after_a_power_cut_at_any_word() {
    survives_rejected_words::<32, 4096, 4>(8, 100);
}

/// A medium that refuses buffers as the driver for the QSPI of the nRF52840 does.
struct Qspi(MockFlash);

fn assert_aligned(offset: u32, bytes: &[u8]) {
    assert!(bytes.as_ptr().addr().is_multiple_of(4) && bytes.len().is_multiple_of(4) && offset.is_multiple_of(4));
}

impl Medium for Qspi {
    type Error = <MockFlash as Medium>::Error;

    fn geometry(&self) -> Geometry {
        self.0.geometry()
    }

    fn read(&mut self, offset: u32, bytes: &mut [u8]) -> Result<(), Self::Error> {
        assert_aligned(offset, bytes);
        self.0.read(offset, bytes)
    }

    fn write(&mut self, offset: u32, bytes: &[u8]) -> Result<(), Self::Error> {
        assert_aligned(offset, bytes);
        self.0.write(offset, bytes)
    }

    async fn erase(&mut self, offset: u32) -> Result<(), Self::Error> {
        self.0.erase_now(offset)
    }

    async fn sync(&mut self) -> Result<(), Self::Error> {
        self.0.sync_now()
    }
}

/// covers: D4
#[test]
fn the_medium_gets_aligned_buffers_only() {
    let geometry = Geometry { word: 4, page: 4096, pages: 8, erased: Some(0xFF), ordered: false };
    let layout = Layout { log_pages: 4, snapshot_pages: 2 };
    let mut log: PagedLog<Qspi, 4, 4, 256> = PagedLog::new(Qspi(MockFlash::new(geometry)), owner(), layout).unwrap();
    now(log.recover(&mut Recovery::new(CLUSTER, DEFAULT_CRC32C))).unwrap();
    let memory: Vec<u8> = (0..=255).cycle().take(2000).collect();
    for index in 1..=300 {
        // A batch that is larger than the buffer of the log, at any place in memory.
        let mut batch = vec![0; index as usize % 4];
        (0..8).for_each(|more| batch.extend(entry(1, index * 8 - 7 + more, &memory[..40])));
        now(log.append(&batch[index as usize % 4..])).unwrap();
        log.purge(LogIndex(index * 8));
        if index % 20 == 0 {
            let saved = snapshot((1, index * 8), &memory[3..1990]);
            now(log.begin_snapshot(saved.last)).unwrap();
            let mut at = 3;
            for length in [57, 1, 2, 3, 300, 700, 924] {
                now(log.write_snapshot(saved.last, at as u64 - 3, &memory[at..at + length])).unwrap();
                at += length;
            }
            now(log.finish_snapshot(&saved)).unwrap();
            let mut buffer = [0; 1001];
            assert_eq!(now(log.read_snapshot(&saved, 77, &mut buffer[1..])), Ok(1000));
            assert_eq!(buffer[1..], memory[80..1080]);
        }
    }
}

/// A chip with one sector of 8 KiB and others of 2 KiB.
struct Mixed(MockFlash);

impl ErrorType for Mixed {
    type Error = NorFlashErrorKind;
}

impl ReadNorFlash for Mixed {
    const READ_SIZE: usize = 1;

    fn read(&mut self, offset: u32, bytes: &mut [u8]) -> Result<(), NorFlashErrorKind> {
        self.0.read(offset, bytes).map_err(|_| NorFlashErrorKind::Other)
    }

    fn capacity(&self) -> usize {
        self.0.image().len()
    }
}

impl NorFlash for Mixed {
    const WRITE_SIZE: usize = 4;
    const ERASE_SIZE: usize = 8192; // the largest one, as in the drivers for the STM32F4

    fn erase(&mut self, from: u32, to: u32) -> Result<(), NorFlashErrorKind> {
        let border = |at: u32| at.is_multiple_of(2048) && (at <= 8192 || at >= 16384);
        assert!(border(from) && border(to), "sectors are erased as a whole");
        (from..to).step_by(2048).try_for_each(|page| self.0.erase_now(page)).map_err(|_| NorFlashErrorKind::Other)
    }

    fn write(&mut self, offset: u32, bytes: &[u8]) -> Result<(), NorFlashErrorKind> {
        self.0.write(offset, bytes).map_err(|_| NorFlashErrorKind::Other)
    }
}

/// covers: D4
#[test]
fn sectors_of_different_sizes_are_pages_of_one_size() {
    const SECTORS: &[Range<u32>] = &[4096..6144, 6144..8192, 8192..16384, 16384..18432, 18432..22528, 22528..24576];
    type Log = NorLog<Sectors<Mixed, 2048>, 4, 4, 256>;
    let mut flash = MockFlash::new(Geometry { word: 4, page: 2048, pages: 12, erased: Some(0xFF), ordered: false });
    for round in 0..20 {
        let sectors = Sectors::new(Mixed(flash), SECTORS).unwrap();
        let mut log = Log::open(sectors, CLUSTER, owner().node).unwrap();
        let mut found = Recovery::new(CLUSTER, DEFAULT_CRC32C);
        now(log.recover(&mut found)).unwrap();
        assert_eq!(found.last().0, round * 30);
        for index in round * 30 + 1..=round * 30 + 30 {
            now(log.append(&entry(1, index, &[7; 40]))).unwrap();
        }
        let saved = snapshot((1, round * 30 + 30), &[round as u8; 1900]);
        now(log.begin_snapshot(saved.last)).unwrap();
        now(log.write_snapshot(saved.last, 0, &[round as u8; 1900])).unwrap();
        now(log.finish_snapshot(&saved)).unwrap();
        flash = log.into_medium().into_inner().into_inner().0;
        assert_eq!(flash.counters().violations, 0);
    }
    assert!(flash.image()[..4096].iter().all(|byte| *byte == 0xFF), "other sectors stay as they are");
    const SMALL: &[Range<u32>] = &[0..2048, 2048..4095];
    const OUTSIDE: &[Range<u32>] = &[0..2048, 22528..32768];
    for (sectors, wrong) in [(SMALL, 2048), (OUTSIDE, 22528)] {
        let refused = Sectors::<_, 2048>::new(Mixed(flash.clone()), sectors).map(drop);
        assert_eq!(refused, Err(LayoutError::Sector(wrong)));
    }
}
