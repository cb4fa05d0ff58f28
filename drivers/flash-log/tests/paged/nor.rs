//! Tests of the log on drivers that behave as those of real chips: reads of torn words raise a
//! fault, reads and buffers must be aligned, and sectors have different sizes.

use std::cell::Cell;
use std::ops::Range;

use embedded_storage::nor_flash::{ErrorType, NorFlash, NorFlashErrorKind, ReadNorFlash};
use quoring_flash_log::nor::{Guarded, Nor, NorLog, Partition, Sectors};

use super::*;

/// Bytes of the largest record.
const RECORD: usize = 128;

/// Flash that programs up to 256 bytes at once.
const SPI: Geometry = Geometry { word: 8, page: 1024, pages: 8, erased: Some(0xFF), ordered: false };

thread_local! {
    /// Whether a handler for the faults of error correction is installed.
    static IS_GUARDED: Cell<bool> = const { Cell::new(false) };
    /// The flag of the flash that reports such a fault.
    static REJECTED: Cell<bool> = const { Cell::new(false) };
}

/// A driver with these sizes of reads, writes and erases. If `ERASE` is more than a page, the bytes
/// from `ERASE` to `2 * ERASE` are one sector, as in the STM32F4.
struct Chip<const READ: usize, const WORD: usize = 8, const ERASE: usize = 1024>(MockFlash);

impl<const READ: usize, const WORD: usize, const ERASE: usize> ErrorType for Chip<READ, WORD, ERASE> {
    type Error = NorFlashErrorKind;
}

impl<const READ: usize, const WORD: usize, const ERASE: usize> ReadNorFlash for Chip<READ, WORD, ERASE> {
    const READ_SIZE: usize = READ;

    fn read(&mut self, offset: u32, bytes: &mut [u8]) -> Result<(), NorFlashErrorKind> {
        assert!((offset as usize).is_multiple_of(READ) && bytes.len().is_multiple_of(READ), "{offset} {}", bytes.len());
        // Flash inside a chip is read as memory.
        if self.0.geometry().ordered && !self.0.is_readable(offset, bytes.len()) {
            assert!(IS_GUARDED.get(), "the processor stops with a fault");
            REJECTED.set(true);
            bytes.copy_from_slice(&self.0.image()[offset as usize..][..bytes.len()]);
            return Ok(());
        }
        self.0.read(offset, bytes).map_err(|_| NorFlashErrorKind::Other)
    }

    fn capacity(&self) -> usize {
        self.0.image().len()
    }
}

impl<const READ: usize, const WORD: usize, const ERASE: usize> NorFlash for Chip<READ, WORD, ERASE> {
    const WRITE_SIZE: usize = WORD;
    const ERASE_SIZE: usize = ERASE;

    fn erase(&mut self, from: u32, to: u32) -> Result<(), NorFlashErrorKind> {
        let page = self.0.geometry().page as usize;
        let is_border = |at: usize| at.is_multiple_of(page) && (at <= ERASE || at >= 2 * ERASE);
        assert!(is_border(from as usize) && is_border(to as usize), "sectors are erased as a whole");
        (from..to).step_by(page).try_for_each(|page| self.0.erase_now(page)).map_err(|_| NorFlashErrorKind::Other)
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

/// Replays the log. Returns it and its last entry.
fn start<const READ: usize>(chip: MockFlash) -> (PagedLog<Nor<Chip<READ>>, 8, 8, RECORD>, u64) {
    let mut log = PagedLog::new(Nor::new(Chip(chip)), owner(), LAYOUT).unwrap();
    let last = scan(&mut log).unwrap().last().0;
    (log, last)
}

/// Tests entries, snapshots, and reads into buffers of any size, over restarts.
fn goes_on<const READ: usize>() {
    let mut chip = MockFlash::new(SPI);
    for round in 0..20 {
        let (mut log, last) = start::<READ>(chip);
        assert_eq!(last, round * 5);
        let largest = log.record_limit();
        assert!(largest == if READ > 4 { RECORD - 2 * READ } else { RECORD });
        for index in round * 5 + 1..=round * 5 + 5 {
            log.purge(LogIndex(index - 1));
            let batch = entry(1, index, &vec![index as u8; largest - 16 - index as usize % 7]);
            now(log.append(&batch)).unwrap();
            for length in 0..=batch.len() {
                let mut buffer = vec![0; length];
                let read = now(log.read(LogIndex(index), &mut buffer));
                if length < batch.len() {
                    assert!(matches!(read, Err(ReadError::TooSmall(size)) if size == batch.len()), "{read:?}");
                } else {
                    assert!(read.is_ok() && buffer == batch);
                }
            }
        }
        let state: Vec<u8> = (0..500 + round as u32).map(|at| ((at * at) >> 3) as u8).collect();
        let saved = save(&mut log, (1, round * 5 + 5), &state).unwrap();
        for offset in (0..state.len()).step_by(13) {
            for length in [1, 2, 3, 4, 5, 31, 32, 33, 127, 128, 129, 300] {
                let mut buffer = vec![0; length];
                let count = now(log.read_snapshot(&saved, offset as u64, &mut buffer)).unwrap();
                assert_eq!(count, length.min(state.len() - offset));
                assert_eq!(buffer[..count], state[offset..offset + count], "{READ}: {length} bytes at {offset}");
            }
        }
        chip = log.into_medium().into_inner().0;
    }
    assert_eq!(chip.counters().violations, 0);
}

#[test]
fn a_log_survives_restarts_with_any_read_size() {
    goes_on::<1>();
    goes_on::<4>();
    goes_on::<8>();
    goes_on::<32>();
}

/// By default, flash programs pages of 256 bytes in any order. The node starts whatever an
/// interruption leaves of one.
#[test]
fn a_partly_programmed_page_does_not_prevent_a_start() {
    assert_eq!(Nor::new(Chip::<1>(MockFlash::new(SPI))).geometry(), SPI);
    assert!(Nor::new(Chip::<1>(MockFlash::new(SPI))).with_ordered_writes().geometry().ordered);
    let (mut chip, mut random, mut last) = (MockFlash::new(SPI), random(7), 0);
    for life in 0..3000 {
        let tear = Tear::ALL[random(6) as usize];
        chip.set_seed(life);
        let (mut log, found) = start::<4>(chip);
        assert!(found == last || found == last + 1, "life {life}: {found} after {last}");
        last = found;
        log.purge(LogIndex(last));
        for _ in 0..random(4) {
            now(log.append(&entry(1, last + 1, &[last as u8; 90]))).unwrap();
            last += 1;
        }
        chip = log.into_medium().into_inner().0;
        chip.cut_after(random(3), tear);
        let (mut log, _) = start::<4>(chip);
        log.purge(LogIndex(last));
        while now(log.append(&entry(1, last + 1, &[last as u8; 90]))).is_ok() {
            last += 1;
        }
        chip = log.into_medium().into_inner().0;
        chip.restore_power();
        assert_eq!(chip.counters().violations, 0);
    }
    assert!(last > 3000);
}

/// A client sends a command that contains a valid batch for the position where it is stored. Power
/// fails so that only these bytes remain. They must never count.
#[test]
fn the_inside_of_a_torn_batch_is_not_taken_for_a_batch() {
    let layout = Layout { snapshot_pages: 0, ..LAYOUT };
    let open = |flash| PagedLog::<_, 8, 8, RECORD>::new(flash, owner(), layout).unwrap();
    let mut log = open(MockFlash::new(SPI));
    scan(&mut log).unwrap();
    now(log.append(&entry(1, 1, b""))).unwrap();
    let begins = 144 + 32;
    let counts = |image: &[u8]| {
        let found = scan(&mut open(MockFlash::from_image(SPI, image))).unwrap().finish().unwrap();
        (found.last.0, found.hard.term.0, found.hard.vote.is_some())
    };
    // The forged batch is valid directly after the previous one.
    let mut image = log.medium().image().to_vec();
    image[begins..begins + 32].copy_from_slice(&forged_batch(begins));
    assert_eq!(counts(&image), (1, 9, true));
    for offset in [32, 48, 64] {
        let mut payload = vec![0xFF; offset - 28];
        payload.extend(forged_batch(begins + offset));
        let mut whole = log.clone();
        now(whole.append(&entry(1, 2, &payload))).unwrap();
        let mut image = whole.medium().image().to_vec();
        assert_eq!(counts(&image), (2, 1, false));
        image[begins..begins + offset].fill(0xFF);
        assert_eq!(counts(&image), (1, 1, false), "the inside counts at {offset}");
    }
}

/// Returns a valid second batch of the first page for this offset, with a vote in term 9.
fn forged_batch(at: usize) -> Vec<u8> {
    let crc = DEFAULT_CRC32C;
    let owner = crc(3, &CLUSTER.0.to_le_bytes());
    let place = crc(crc(crc(owner, &[0; 4]), &1_u32.to_le_bytes()), &(at as u32).to_le_bytes());
    let body = vote(9, 0x85);
    let mut header = [&[2, 0, 1, 0][..], &crc(place, &body[..12]).to_le_bytes()].concat();
    header.extend(crc(place, &header).to_le_bytes());
    [&header[..], &body, &crc(place, &body).to_le_bytes()].concat()
}

/// Without snapshots the log fills up, and the cluster stops.
#[test]
fn flash_without_pages_for_snapshots_is_refused() {
    for pages in 3..7 {
        let chip = Chip::<1>(MockFlash::new(Geometry { pages, ..SPI }));
        let opened = NorLog::<_, 3, 8, 256>::open(chip, owner().cluster, owner().node).map(drop);
        assert_eq!(opened.err(), (pages < 5).then_some(LayoutError::NoSnapshots { pages: 5 }));
    }
}

/// Cuts the power at each word that `entries` appends and two snapshots write or erase. Each start
/// after that replays all acknowledged entries, and the log keeps working.
fn survives_rejected_words<const WORD: usize, const PAGE: usize, const LOG_PAGES: usize>(pages: u32, entries: u64) {
    let start = |flash: &MockFlash| {
        let chip = Guarded::new(Chip::<1, WORD, PAGE>(flash.clone()), guard);
        let mut log = NorLog::<_, LOG_PAGES, WORD, 256>::open(chip, CLUSTER, owner().node).unwrap();
        let last = scan(&mut log).expect("each start recovers").last().0;
        log.purge(LogIndex(last.saturating_sub(5)));
        (log, last)
    };
    let geometry = Geometry { word: WORD as u32, page: PAGE as u32, pages, erased: Some(0xFF), ordered: true };
    // Replay writes nothing when the log has its first page.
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
            let is_done = now(log.append(&entry(1, index, &[7; 16]))).is_ok()
                && (!index.is_multiple_of(entries / 2) || save(&mut log, (1, index), &[9; 100]).is_ok());
            let mut after = log.into_medium().into_inner().into_inner().0;
            assert_eq!(after.counters().violations, 0);
            after.restore_power();
            if is_done {
                flash = after;
                break;
            }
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

#[test]
fn an_stm32g474_starts_after_a_power_cut_at_any_word() {
    survives_rejected_words::<8, 2048, 12>(16, 60);
}

/// The pages are smaller than those of the chip, so that the log needs several.
#[test]
fn an_stm32h743_starts_after_a_power_cut_at_any_word() {
    survives_rejected_words::<32, 4096, 4>(8, 100);
}

/// Refuses buffers as the driver for the QSPI of the nRF52840 does.
struct Qspi;

impl Quirk for Qspi {
    fn after_read(&mut self, _: &MockFlash, offset: u32, bytes: &mut [u8]) {
        assert_eq!((bytes.as_ptr().addr() % 4, bytes.len() % 4, offset % 4), (0, 0, 0));
    }

    fn after_write(&mut self, _: &mut MockFlash, offset: u32, bytes: &[u8]) {
        assert_eq!((bytes.as_ptr().addr() % 4, bytes.len() % 4, offset % 4), (0, 0, 0));
    }
}

#[test]
fn the_medium_gets_aligned_buffers_only() {
    let medium = Quirky(MockFlash::new(Geometry { word: 4, page: 4096, ..SPI }), Qspi);
    let mut log = PagedLog::<_, 4, 4, 256>::new(medium, owner(), LAYOUT).unwrap();
    scan(&mut log).unwrap();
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

#[test]
fn sectors_of_different_sizes_are_pages_of_one_size() {
    const SECTORS: &[Range<u32>] = &[4096..6144, 6144..8192, 8192..16384, 16384..18432, 18432..22528, 22528..24576];
    let mut flash = MockFlash::new(Geometry { word: 4, page: 2048, pages: 12, erased: Some(0xFF), ordered: false });
    for round in 0..20 {
        let sectors = Sectors::<_, 2048>::new(Chip::<1, 4, 8192>(flash), SECTORS).unwrap();
        let mut log = NorLog::<_, 4, 4, 256>::open(sectors, CLUSTER, owner().node).unwrap();
        assert_eq!(scan(&mut log).unwrap().last().0, round * 30);
        for index in round * 30 + 1..=round * 30 + 30 {
            now(log.append(&entry(1, index, &[7; 40]))).unwrap();
        }
        save(&mut log, (1, round * 30 + 30), &[round as u8; 1900]).unwrap();
        flash = log.into_medium().into_inner().into_inner().0;
        assert_eq!(flash.counters().violations, 0);
    }
    assert!(flash.image()[..4096].iter().all(|byte| *byte == 0xFF), "other sectors stay as they are");
    const SMALL: &[Range<u32>] = &[0..2048, 2048..4095];
    const OUTSIDE: &[Range<u32>] = &[0..2048, 22528..32768];
    for (sectors, wrong) in [(SMALL, 2048), (OUTSIDE, 22528)] {
        let refused = Sectors::<_, 2048>::new(Chip::<1, 4, 8192>(flash.clone()), sectors).map(drop);
        assert_eq!(refused, Err(LayoutError::Sector(wrong)));
    }
}

#[test]
fn a_partition_ends_with_its_last_byte() {
    let mut partition = Partition::<_, 1024, 2048>::new(Chip::<1>(MockFlash::new(SPI)));
    assert_eq!([2040, 2048].map(|offset| partition.write(offset, &[0; 8]).is_ok()), [true, false]);
}

/// A driver whose operations all fail.
struct Broken;

impl ErrorType for Broken {
    type Error = NorFlashErrorKind;
}

impl ReadNorFlash for Broken {
    const READ_SIZE: usize = 1;

    fn read(&mut self, _: u32, _: &mut [u8]) -> Result<(), NorFlashErrorKind> {
        Err(NorFlashErrorKind::Other)
    }

    fn capacity(&self) -> usize {
        4096
    }
}

impl NorFlash for Broken {
    const WRITE_SIZE: usize = 8;
    const ERASE_SIZE: usize = 1024;

    fn erase(&mut self, _: u32, _: u32) -> Result<(), NorFlashErrorKind> {
        Err(NorFlashErrorKind::Other)
    }

    fn write(&mut self, _: u32, _: &[u8]) -> Result<(), NorFlashErrorKind> {
        Err(NorFlashErrorKind::Other)
    }
}

#[test]
fn each_adapter_passes_on_the_errors_of_its_driver() {
    #[track_caller]
    fn assert_fails(flash: impl NorFlash) {
        let mut medium = Nor::new(flash);
        assert!(medium.read(0, &mut [0; 8]).is_err());
        assert!(medium.write(0, &[0; 8]).is_err());
        assert!(now(medium.erase(0)).is_err());
    }
    assert_fails(Broken);
    assert_fails(Guarded::new(Broken, guard));
    assert_fails(Partition::<_, 1024, 2048>::new(Broken));
    assert_fails(Sectors::<_, 1024>::new(Broken, &[0..1024, 1024..4096]).unwrap());
}

#[test]
fn bytes_beyond_the_end_of_a_page_lie_in_the_next_sector() {
    let chip = Chip::<1>(MockFlash::new(SPI));
    let mut sectors = Sectors::<_, 1024>::new(chip, &[1024..3072, 4096..5120]).unwrap();
    let bytes = [[1; 8], [2; 8]].concat();
    sectors.write(1016, &bytes).unwrap();
    let mut read = [0; 16];
    sectors.read(1016, &mut read).unwrap();
    assert_eq!(read[..], bytes);
    let flash = sectors.into_inner().0;
    assert_eq!([&flash.image()[2040..2048], &flash.image()[4096..4104]].concat(), bytes);
}
