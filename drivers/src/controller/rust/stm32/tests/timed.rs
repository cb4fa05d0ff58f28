//! The flash driver on a G0 or G4 with 512 KiB whose operations take time. The model panics at each
//! access that would stall a real chip or return stale data.

use core::cell::RefCell;
use core::task::Poll;
use std::boxed::Box;
use std::vec;

use quoring_core::{Duration, Instant};
use quoring_ports::{Clock, Medium};

use super::*;

const ACR: u32 = 0x4002_2000;
const KEYR: u32 = ACR + 0x08;
const SR: u32 = ACR + 0x10;
const CR: u32 = ACR + 0x14;
const PG: u32 = 1;
const PER: u32 = 2;
const START: u32 = 1 << 16;
const LOCK: u32 = 1 << 31;

const BANK: Range<u32> = 0x0804_0000..0x0808_0000;
const LOG: Range<u32> = 0x0807_0000..0x0808_0000;
const PAGE: usize = 2 << 10;

const ERASE: Duration = Duration::from_millis(40);
const WRITE: Duration = Duration(125);

struct Model {
    /// Each access takes a microsecond.
    now: Instant,
    busy_until: Instant,
    acr: u32,
    cr: u32,
    has_first_key: bool,
    is_cache_stale: bool,
    /// The words of `BANK`.
    words: Vec<u32>,
}

#[derive(Clone, Copy)]
struct Timed<const FAMILY: u8>(&'static RefCell<Model>);

impl<const FAMILY: u8> Timed<FAMILY> {
    /// The bit of ACR that enables the cache for data, and the one that empties it.
    const CACHE: u32 = if FAMILY == G0 { 1 << 9 } else { 1 << 10 };
    const CACHE_RESET: u32 = Self::CACHE << 2;
    /// BSY2 of a G0, and BSY of a G4.
    const BUSY: u32 = if FAMILY == G0 { 1 << 17 } else { 1 << 16 };
    /// The bits of CR that select the first page of the second bank.
    const FIRST_PAGE: u32 = if FAMILY == G0 { 1 << 13 | 256 << 3 } else { 1 << 11 };
    const OPTIONS: Fixed<FAMILY> = Fixed(&[(FLASH_KIB, 512), (OPTR, G0_NSWAP_BANK | G4_DBANK), (G4_IDCODE, G47X_G48X)]);

    fn new() -> Self {
        let (now, words) = (Instant(0), vec![0; BANK.len() / 4]);
        let model = Model {
            now,
            busy_until: now,
            acr: Self::CACHE,
            cr: LOCK,
            has_first_key: false,
            is_cache_stale: false,
            words,
        };
        Self(Box::leak(Box::new(RefCell::new(model))))
    }

    fn open(self) -> impl Medium<Error: core::fmt::Debug> {
        let flash = Stm32Flash::new(self, LOG, &PROGRAM).unwrap();
        Background::new(Nor::new(flash).with_ordered_writes(), self)
    }

    fn start(model: &mut Model, time: Duration) {
        assert_eq!(model.acr & Self::CACHE, 0, "read-while-write with the data cache on");
        (model.busy_until, model.is_cache_stale) = (model.now + time, true);
    }
}

impl<const FAMILY: u8> Stm32Chip for Timed<FAMILY> {
    const FAMILY: Stm32Family = Fixed::<FAMILY>::FAMILY;
    const FLASH: FlashTiming = Self::FAMILY.flash_timing(true);

    fn get(self, address: u32) -> u32 {
        let model = &mut *self.0.borrow_mut();
        model.now.0 += 1;
        let is_busy = model.now < model.busy_until;
        match address {
            ACR => model.acr,
            CR => model.cr,
            SR => u32::from(is_busy) * Self::BUSY,
            _ if BANK.contains(&address) => {
                assert!(!is_busy, "a read of the busy bank");
                assert!(!model.is_cache_stale, "a read through a stale cache");
                model.words[(address - BANK.start) as usize / 4]
            }
            _ => Self::OPTIONS.get(address),
        }
    }

    fn put(self, address: u32, value: u32) {
        let model = &mut *self.0.borrow_mut();
        model.now.0 += 1;
        assert!(model.now >= model.busy_until, "a write to {address:#x} while the flash is busy");
        match address {
            ACR => {
                model.is_cache_stale &= value & (Self::CACHE | Self::CACHE_RESET) != Self::CACHE_RESET;
                model.acr = value;
            }
            KEYR => {
                assert_eq!(
                    (model.cr & LOCK, value),
                    (LOCK, [0x4567_0123, 0xCDEF_89AB][usize::from(model.has_first_key)])
                );
                model.has_first_key ^= true;
                model.cr &= if model.has_first_key { !0 } else { !LOCK };
            }
            SR => {}
            CR => {
                assert_eq!(model.cr & LOCK, 0, "a write to the locked CR");
                model.cr = value & !START;
                if value & START != 0 {
                    let page = (value ^ (START | PER | Self::FIRST_PAGE)) >> 3;
                    model.words.chunks_mut(PAGE / 4).nth(page as usize).expect("a page of the second bank").fill(!0);
                    Self::start(model, ERASE);
                }
            }
            _ => {
                assert_eq!(model.cr, PG);
                let word = &mut model.words[(address - BANK.start) as usize / 4];
                assert_eq!(core::mem::replace(word, value), !0, "a second write to a word");
                if address % 8 == 4 {
                    Self::start(model, WRITE);
                }
            }
        }
    }

    fn barrier(self) {}
}

impl<const FAMILY: u8> Clock for Timed<FAMILY> {
    fn now(&self) -> Instant {
        self.0.borrow().now
    }

    async fn sleep_until(&self, deadline: Instant) {
        self.0.borrow_mut().now = deadline;
    }
}

fn erase_without_blocking<const FAMILY: u8>() {
    let chip = Timed::<FAMILY>::new();
    let mut flash = chip.open();
    let mut cycles = 0;
    loop {
        let before = chip.now();
        let poll = flash.poll_erase(PAGE as u32);
        assert!(chip.now() < before + Duration(50), "the poll blocks");
        if let Poll::Ready(result) = poll {
            break result.unwrap();
        }
        cycles += 1;
        chip.0.borrow_mut().now.0 += 1000;
    }
    assert_eq!(cycles, 40);
    let model = chip.0.borrow();
    assert_eq!((model.cr, model.acr), (LOCK, Timed::<FAMILY>::CACHE));
    let first = (LOG.start - BANK.start) as usize / PAGE;
    let erased = model.words.chunks(PAGE / 4).enumerate().filter(|(_, page)| page[0] != 0);
    assert_eq!(erased.map(|(number, _)| number).collect::<Vec<_>>(), [first + 1]);
}

#[test]
fn an_erase_runs_in_the_background_and_then_restores_the_lock_and_the_cache() {
    erase_without_blocking::<G0>();
    erase_without_blocking::<G4>();
}

fn access_during_erases<const FAMILY: u8>() {
    let chip = Timed::<FAMILY>::new();
    let mut flash = chip.open();
    assert!(flash.poll_erase(0).is_pending());
    let before = chip.now();
    flash.write(0, &[7; 256]).unwrap();
    assert!(chip.now() < before + ERASE + WRITE.times(32) + Duration::from_millis(1));
    assert!(flash.poll_erase(PAGE as u32).is_pending());
    assert!(flash.poll_erase(2 * PAGE as u32).is_pending());
    let mut bytes = [0; 264];
    flash.read(0, &mut bytes).unwrap();
    assert_eq!((&bytes[..256], &bytes[256..]), (&[7; 256][..], &[0xFF; 8][..]));
}

#[test]
fn reads_writes_and_other_erases_wait_for_a_running_erase() {
    access_during_erases::<G0>();
    access_during_erases::<G4>();
}

#[test]
#[should_panic = "a read of the busy bank"]
fn the_model_rejects_a_read_of_the_busy_bank() {
    let chip = Timed::<G4>::new();
    assert!(chip.open().poll_erase(0).is_pending());
    chip.get(BANK.start);
}
