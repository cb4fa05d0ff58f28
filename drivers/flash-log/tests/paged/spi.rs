//! FRAM, and flash that erases in the background, on chips that are simulated at their SPI bus.

use std::cell::Cell;
use std::task::Poll;

use embedded_hal::spi::SpiDevice;
use embedded_storage::nor_flash::{NorFlash, ReadNorFlash};
use quoring_core::{Duration, Instant};
use quoring_flash_log::mock::{ChipKind, MockSpiChip, Tear};
use quoring_flash_log::nor::{Background, BackgroundErase, BackgroundError, Guarded, Nor, Partition, Sectors};
use quoring_flash_log::paged::Error;
use quoring_flash_log::spi::{Fram, SpiError, SpiFlash};
use quoring_ports::{Clock, LogStore, Medium};

use crate::model::{Model, OpGenerator};
use crate::rig::{entry, now, open, random, replay};

const PAGE: u32 = 768;
const FRAM_SIZE: u32 = 8 << 10;
const FLASH_SIZE: u32 = 64 << 10;
const OPEN_LINES: [u8; 2] = [0x00, 0xFF];

type TestFram = Fram<MockSpiChip, PAGE>;

/// A clock on which each sleep is over at once.
#[derive(Clone, Default)]
struct SkippingClock(Cell<u64>);

impl Clock for SkippingClock {
    fn now(&self) -> Instant {
        Instant(self.0.get())
    }

    async fn sleep_until(&self, deadline: Instant) {
        assert!(deadline < Instant(0) + Duration::from_millis(60_000), "the wait does not end");
        self.0.set(deadline.0);
    }
}

fn fram(chip: &MockSpiChip) -> TestFram {
    Fram::new(chip.clone(), FRAM_SIZE).unwrap()
}

fn flash(chip: &MockSpiChip) -> SpiFlash<MockSpiChip> {
    SpiFlash::new(chip.clone(), FLASH_SIZE).unwrap()
}

fn background<F: BackgroundErase>(flash: F) -> Background<F, SkippingClock> {
    Background::new(Nor::new(flash), SkippingClock::default())
}

/// Returns flash in which all bytes are programmed to 0.
fn used_flash() -> MockSpiChip {
    let chip = MockSpiChip::new(ChipKind::Flash, FLASH_SIZE);
    flash(&chip).write(0, &vec![0; FLASH_SIZE as usize]).unwrap();
    chip
}

fn erased_pages(chip: &MockSpiChip) -> Vec<usize> {
    (0..16).filter(|page| chip.cells().image()[page * 4096] == 0xFF).collect()
}

fn protect(chip: &MockSpiChip, blocks: u8) {
    chip.clone().write(&[0x06]).unwrap();
    chip.clone().write(&[0x01, blocks << 2]).unwrap();
}

/// Cuts the power of the chip at each word of random operations. The processor runs on, so the
/// driver must notice the cut. Returns the number of cuts.
fn cut_at_every_word<M: Medium + Clone>(chip: &MockSpiChip, steps: u64, start: impl Fn() -> M) -> u64 {
    let mut generator = OpGenerator::new(random(steps));
    let mut model = Model::default();
    let mut log = open(start());
    let mut cuts = 0;
    replay(&mut log).unwrap();
    for step in 0..steps {
        let op = generator.next(&model, log.capacity().free);
        let outcomes = op.outcomes(&model);
        let log_before = log.clone();
        let cells_before = chip.cells().clone();
        op.run(&mut log).unwrap();
        let cells_after = chip.cells().clone();
        for cut in 0..cells_after.operations() - cells_before.operations() {
            for tear in [Tear::Unchanged, Tear::Partial, Tear::Whole] {
                cuts += 1;
                chip.cells().clone_from(&cells_before);
                chip.cells().cut_after(cut, tear);
                chip.set_open_line(OPEN_LINES[cuts as usize % 2]);
                assert!(op.run(&mut log_before.clone()).is_err(), "step {step}, cut {cut}, {tear:?}");
                chip.restore_power();
                let found = replay(&mut open(start())).unwrap();
                assert!(outcomes.iter().any(|model| model.agrees(&found).is_ok()), "step {step}, cut {cut}, {tear:?}");
            }
        }
        *chip.cells() = cells_after;
        op.apply(&mut model);
    }
    assert_eq!(chip.cells().counters().violations, 0);
    cuts
}

#[test]
fn fram_survives_a_cut_at_every_byte() {
    let chip = MockSpiChip::new(ChipKind::Fram, FRAM_SIZE);
    assert!(cut_at_every_word(&chip, 100, || fram(&chip)) > 10_000);
}

#[test]
fn flash_survives_a_cut_in_every_write_and_every_erase_in_the_background() {
    let chip = MockSpiChip::new(ChipKind::Flash, FLASH_SIZE);
    assert!(cut_at_every_word(&chip, 600, || background(flash(&chip))) > 1000);
    assert!(chip.cells().wear()[0] > 1, "a page of the log was used again");
}

#[test]
fn fram_of_another_size_is_refused_and_keeps_its_log() {
    let sizes = || (12..=20).map(|bits| 1_u32 << bits);
    for (real, given) in sizes().flat_map(|real| sizes().map(move |given| (real, given))) {
        let chip = MockSpiChip::new(ChipKind::Fram, real);
        let has_same_width = (real > 1 << 16) == (given > 1 << 16);
        let expected = (given > real || !has_same_width).then_some(SpiError::WrongSize);
        assert_eq!(TestFram::new(chip.clone(), given).err(), expected, "{given} bytes for {real}");
        assert!(chip.cells().image()[256..].iter().all(|&byte| byte == 0), "{given} bytes for {real}");
    }
    for size in [0, 32, 8000, 1 << 25] {
        assert_eq!(TestFram::new(MockSpiChip::new(ChipKind::Fram, FRAM_SIZE), size).err(), Some(SpiError::WrongSize));
    }
}

#[test]
fn fram_is_accepted_whatever_it_holds() {
    for byte in 0..=255 {
        let chip = MockSpiChip::new(ChipKind::Fram, FRAM_SIZE);
        chip.cells().write(0, &[byte; FRAM_SIZE as usize]).unwrap();
        let mut log = open(fram(&chip));
        log.blocking_format().unwrap();
        assert_eq!(replay(&mut log).unwrap().last, 0);
    }
}

#[test]
fn an_access_reaches_the_last_byte_and_does_not_wrap_around() {
    for size in [64 << 10, 512 << 10] {
        let chip = MockSpiChip::new(ChipKind::Fram, size);
        let mut fram = TestFram::new(chip.clone(), size).unwrap();
        assert_eq!(fram.write(size - PAGE - 1, &[7]), Ok(()));
        assert_eq!(fram.write(size - PAGE - 1, &[8, 8]), Err(SpiError::OutOfBounds));
        assert_eq!(fram.read(u32::MAX, &mut [0]), Err(SpiError::OutOfBounds));
        assert_eq!(chip.cells().image().last(), Some(&7));
    }
    let chip = used_flash();
    assert_eq!(SpiFlash::new(chip.clone(), 8 * FLASH_SIZE).err(), Some(SpiError::WrongSize));
    assert_eq!(flash(&chip).erase(0, FLASH_SIZE + 4096), Err(SpiError::OutOfBounds));
    assert_eq!(flash(&chip).erase(0, 100), Err(SpiError::NotAligned));
    assert_eq!(flash(&chip).erase(100, 4196), Err(SpiError::NotAligned));
    assert_eq!(flash(&chip).erase(FLASH_SIZE - 8192, FLASH_SIZE), Ok(()));
    assert_eq!(erased_pages(&chip), [14, 15]);
}

#[test]
fn a_chip_that_does_not_answer_is_not_taken_for_a_blank_one() {
    for open_line in OPEN_LINES {
        let fram_chip = MockSpiChip::new(ChipKind::Fram, FRAM_SIZE);
        let flash_chip = MockSpiChip::new(ChipKind::Flash, FLASH_SIZE);
        let mut fram = fram(&fram_chip);
        let mut flash = flash(&flash_chip);
        for chip in [&fram_chip, &flash_chip] {
            chip.set_open_line(open_line);
            chip.cells().cut_now();
        }
        assert_eq!(fram.read(0, &mut [0; 4]), Err(SpiError::NoAnswer));
        assert_eq!(flash.read(0, &mut [0; 4]), Err(SpiError::NoAnswer));
        assert_eq!(TestFram::new(fram_chip, FRAM_SIZE).err(), Some(SpiError::NoAnswer));
        assert_eq!(SpiFlash::new(flash_chip, FLASH_SIZE).err(), Some(SpiError::NoAnswer));
    }
}

#[test]
fn a_protected_chip_acknowledges_nothing() {
    for blocks in 1..=3 {
        let chip = MockSpiChip::new(ChipKind::Fram, FRAM_SIZE);
        let mut running = fram(&chip);
        protect(&chip, blocks);
        assert_eq!(running.write(0, &[1]), Err(SpiError::Protected));
        assert_eq!(TestFram::new(chip, FRAM_SIZE).err(), Some(SpiError::Protected));
    }
    let chip = MockSpiChip::new(ChipKind::Flash, FLASH_SIZE);
    let mut log = open(background(flash(&chip)));
    replay(&mut log).unwrap();
    protect(&chip, 3);
    assert_eq!(now(log.append(&entry(1, 1, b"on"))), Err(Error::WriteProtected));
}

#[test]
fn mram_takes_no_stray_write_after_one_of_the_driver() {
    let mut chip = MockSpiChip::new(ChipKind::Mram, FRAM_SIZE);
    fram(&chip).write(0x1000 - PAGE, &[7]).unwrap();
    chip.write(&[0x02, 0x10, 0x00, 9]).unwrap();
    assert_eq!(chip.cells().image()[0x1000], 7);
}

#[test]
fn an_erase_in_the_background_returns_at_once_through_each_adapter() {
    let chip = used_flash();
    let partition = Partition::<_, 0x2000, 0x8000>::new(flash(&chip));
    let sectors = Sectors::<_, 4096>::new(partition, &[0..0x1000, 0x3000..0x4000]).unwrap();
    let mut medium = background(Guarded::new(sectors, |_| true));
    chip.set_erase_polls(5);
    for _ in 0..5 {
        assert_eq!(medium.poll_erase(4096), Poll::Pending);
    }
    assert_eq!(medium.poll_erase(4096), Poll::Ready(Ok(())));
    assert_eq!(erased_pages(&chip), [5]);
}

#[test]
fn an_abandoned_erase_does_not_stand_in_for_a_later_one() {
    let chip = used_flash();
    let mut medium = background(flash(&chip));
    assert_eq!(medium.poll_erase(0), Poll::Pending);
    now(medium.erase(4096)).unwrap();
    assert_eq!(medium.poll_erase(8192), Poll::Pending);
    medium.write(8192, &[1]).unwrap();
    now(medium.erase(8192)).unwrap();
    assert_eq!(erased_pages(&chip), [0, 1, 2]);
}

#[test]
fn a_start_waits_for_an_erase_from_before_the_reset() {
    let chip = used_flash();
    flash(&chip).begin_erase(0, 4096).unwrap();
    let mut bytes = [9; 2];
    flash(&chip).read(4095, &mut bytes).unwrap();
    assert_eq!(bytes, [0xFF, 0]);
}

/// Sends commands, as a boot loader does before the node starts.
fn send(chip: &MockSpiChip, commands: &[&[u8]]) {
    commands.iter().for_each(|command| chip.clone().write(command).unwrap());
}

/// Returns a flash whose log has one entry. The first pages of the chip are blank.
fn flash_with_log(size: u32) -> MockSpiChip {
    let chip = MockSpiChip::new(ChipKind::Flash, size);
    add_entry(&chip);
    chip
}

/// Starts the log, and appends an entry. Returns the number of entries.
fn add_entry(chip: &MockSpiChip) -> u64 {
    let flash = SpiFlash::new(chip.clone(), 2 * FLASH_SIZE).unwrap();
    let mut log = open(background(Partition::<_, FLASH_SIZE, FLASH_SIZE>::new(flash)));
    let index = replay(&mut log).unwrap().last + 1;
    now(log.append(&entry(1, index, b"on"))).unwrap();
    index
}

#[test]
fn a_log_is_found_whatever_addresses_a_boot_loader_has_chosen() {
    const WINBOND_MACRONIX_GIGADEVICE_MICRON: [u8; 4] = [0xEF, 0xC2, 0xC8, 0x20];
    const SPANSION_ISSI: [u8; 2] = [0x01, 0x9D];
    for size in [16 << 20, 32 << 20] {
        let (chip, mut entries) = (flash_with_log(size), 2..);
        let makers = WINBOND_MACRONIX_GIGADEVICE_MICRON.map(|maker| (maker, 0xC5));
        for (maker, write_bank) in makers.into_iter().chain(SPANSION_ISSI.map(|maker| (maker, 0x17))) {
            chip.set_maker(maker);
            for choice in [&[0xB7][..], &[write_bank, 1]] {
                send(&chip, &[&[0x06], choice]);
                assert_eq!(Some(add_entry(&chip)), entries.next(), "{size} bytes of {maker:#x} after {choice:x?}");
            }
        }
    }
}

#[test]
fn a_flash_that_keeps_addresses_of_four_bytes_is_named_and_left_unchanged() {
    let chip = flash_with_log(32 << 20);
    let operations = chip.cells().operations();
    chip.fix_addresses_at_four_bytes();
    assert_eq!(SpiFlash::new(chip.clone(), 2 * FLASH_SIZE).err(), Some(SpiError::FourByteAddresses));
    assert_eq!(chip.cells().operations(), operations);
}

#[test]
fn a_log_is_found_on_a_flash_that_sleeps_or_is_in_a_continuous_read() {
    for open_line in OPEN_LINES {
        let chip = flash_with_log(1 << 20);
        chip.set_open_line(open_line);
        send(&chip, &[&[0xB9]]);
        assert_eq!(add_entry(&chip), 2);
        chip.begin_continuous_read();
        assert_eq!(add_entry(&chip), 3);
        send(&chip, &[&[0xB7]]);
        chip.begin_continuous_read();
        assert_eq!(add_entry(&chip), 4);
    }
}

#[test]
fn a_start_finishes_an_erase_that_a_boot_loader_has_suspended() {
    let chip = used_flash();
    send(&chip, &[&[0x06], &[0x20, 0, 0, 0], &[0x75]]);
    flash(&chip).erase(4096, 8192).unwrap();
    assert_eq!(erased_pages(&chip), [0, 1]);
}

#[test]
fn a_start_leaves_a_flash_closed_to_stray_writes() {
    let chip = MockSpiChip::new(ChipKind::Flash, 32 << 20);
    flash(&chip);
    send(&chip, &[&[0x02, 0, 0, 0, 7]]);
    assert_eq!(chip.cells().image()[0], 0xFF);
}

#[test]
fn mram_that_sleeps_is_named_and_left_unchanged() {
    for open_line in OPEN_LINES {
        let chip = MockSpiChip::new(ChipKind::Mram, FRAM_SIZE);
        chip.set_open_line(open_line);
        send(&chip, &[&[0xB9]]);
        assert_eq!(TestFram::new(chip.clone(), FRAM_SIZE).err(), Some(SpiError::NoAnswer));
        assert_eq!(chip.cells().operations(), 0);
    }
}

#[test]
fn an_erase_without_an_end_fails_the_log() {
    let chip = MockSpiChip::new(ChipKind::Flash, FLASH_SIZE);
    let mut log = open(background(flash(&chip)));
    replay(&mut log).unwrap();
    chip.set_erase_polls(u32::MAX);
    assert_eq!(now(log.append(&entry(1, 1, b"on"))), Err(Error::Medium(BackgroundError::StaysBusy)));
}

#[test]
fn flash_outlasts_one_error_of_the_bus_at_any_moment() {
    for transactions in 0..320 {
        let chip = MockSpiChip::new(ChipKind::Flash, FLASH_SIZE);
        let mut log = open(background(flash(&chip)));
        replay(&mut log).unwrap();
        chip.fail_after(transactions);
        assert_eq!(now(log.append(&entry(1, 1, b"on"))), Ok(()), "after {transactions}");
        assert_eq!(replay(&mut log).unwrap().last, 1, "after {transactions}");
    }
}
