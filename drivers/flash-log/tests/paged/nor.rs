//! Tests of the log on a flash driver with the traits of `embedded-storage`.

use super::rig::*;
use embedded_storage::nor_flash::{ErrorType, NorFlash, NorFlashError, NorFlashErrorKind, ReadNorFlash};
use quoring_core::{LogIndex, Recovery};
use quoring_flash_log::mock::{self, MockFlash, Tear};
use quoring_flash_log::nor::{Nor, NorLog};
use quoring_flash_log::paged::{Layout, LayoutError, PagedLog};
use quoring_ports::{Geometry, LogStore, Medium, ReadError};
use quoring_ring::DEFAULT_CRC32C;

/// A mock chip that reads in blocks of `READ` bytes.
struct Chip<const READ: usize>(MockFlash);

/// Bytes of the largest record.
const RECORD: usize = 128;

type ChipLog<const READ: usize> = PagedLog<Nor<Chip<READ>>, 8, 8, RECORD>;

#[derive(Debug)]
struct Broken(#[allow(dead_code)] mock::Error);

impl NorFlashError for Broken {
    fn kind(&self) -> NorFlashErrorKind {
        NorFlashErrorKind::Other
    }
}

impl<const READ: usize> ErrorType for Chip<READ> {
    type Error = Broken;
}

impl<const READ: usize> ReadNorFlash for Chip<READ> {
    const READ_SIZE: usize = READ;

    fn read(&mut self, offset: u32, bytes: &mut [u8]) -> Result<(), Broken> {
        assert!((offset as usize).is_multiple_of(READ) && bytes.len().is_multiple_of(READ), "{offset} {}", bytes.len());
        self.0.read(offset, bytes).map_err(Broken)
    }

    fn capacity(&self) -> usize {
        self.0.image().len()
    }
}

impl<const READ: usize> NorFlash for Chip<READ> {
    const WRITE_SIZE: usize = 8;
    const ERASE_SIZE: usize = 1024;

    fn erase(&mut self, from: u32, to: u32) -> Result<(), Broken> {
        (from..to).step_by(Self::ERASE_SIZE).try_for_each(|page| self.0.erase_now(page)).map_err(Broken)
    }

    fn write(&mut self, offset: u32, bytes: &[u8]) -> Result<(), Broken> {
        self.0.write(offset, bytes).map_err(Broken)
    }
}

/// Flash that programs up to 256 bytes at once.
const SPI: Geometry = Geometry { word: 8, page: 1024, pages: 8, erased: Some(0xFF), ordered: false };

fn start<const READ: usize>(chip: MockFlash) -> (ChipLog<READ>, Recovery) {
    let mut log = ChipLog::new(Nor::new(Chip(chip)), owner(), LAYOUT).unwrap();
    let mut recovery = Recovery::new(CLUSTER, DEFAULT_CRC32C);
    now(log.recover(&mut recovery)).unwrap();
    (log, recovery)
}

/// Tests entries, snapshots, and reads into buffers of any size, over restarts.
fn goes_on<const READ: usize>() {
    let mut chip = MockFlash::new(SPI);
    for round in 0..20 {
        let (mut log, recovery) = start::<READ>(chip);
        assert_eq!(recovery.last(), LogIndex(round * 5));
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
        let saved = snapshot((1, round * 5 + 5), &state);
        now(log.begin_snapshot(saved.last)).unwrap();
        now(log.write_snapshot(saved.last, 0, &state)).unwrap();
        now(log.finish_snapshot(&saved)).unwrap();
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

/// covers: D4
#[test]
fn a_log_survives_restarts_with_any_read_size() {
    goes_on::<1>();
    goes_on::<2>();
    goes_on::<4>();
    goes_on::<8>();
    goes_on::<16>();
    goes_on::<32>();
}

/// By default, flash programs pages of 256 bytes in any order. The node starts whatever an
/// interruption leaves of one.
///
/// covers: D2
#[test]
fn a_partly_programmed_page_does_not_prevent_a_start() {
    assert_eq!(Nor::new(Chip::<1>(MockFlash::new(SPI))).geometry(), SPI);
    assert!(Nor::new(Chip::<1>(MockFlash::new(SPI))).with_ordered_writes().geometry().ordered);
    let mut chip = MockFlash::new(SPI);
    let mut random = random(7);
    let (mut last, mut torn) = (0, 0);
    for life in 0..3000 {
        let tear = Tear::ALL[random(6) as usize];
        chip.set_seed(life);
        let (mut log, recovery) = start::<4>(chip);
        let found = recovery.last().0;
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
        torn += 1;
        chip = log.into_medium().into_inner().0;
        chip.restore_power();
        assert_eq!(chip.counters().violations, 0);
    }
    assert!(torn == 3000 && last > 3000);
}

/// A client sends a command that contains a valid batch for the position where it is stored. Power
/// fails so that only these bytes remain. They must never count.
///
/// covers: D2, D3
#[test]
fn the_inside_of_a_torn_batch_is_not_taken_for_a_batch() {
    let layout = Layout { snapshot_pages: 0, ..LAYOUT };
    let open = |flash| PagedLog::<_, 8, 8, RECORD>::new(flash, owner(), layout).unwrap();
    let mut log = open(MockFlash::new(SPI));
    now(log.recover(&mut Recovery::new(CLUSTER, DEFAULT_CRC32C))).unwrap();
    now(log.append(&entry(1, 1, b""))).unwrap();
    let begins = 144 + 32;
    let counts = |image: &[u8]| {
        let mut log = open(MockFlash::from_image(SPI, image));
        let mut recovery = Recovery::new(CLUSTER, DEFAULT_CRC32C);
        now(log.recover(&mut recovery)).unwrap();
        let found = recovery.finish().unwrap();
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
