//! Tools program all bytes of a file, also the blank ones. With error correction, these words read
//! as erased, but take no write. `power_cut.rs` joins that with power cuts.

use quoring_flash_log::mock::MockFlash;
use quoring_flash_log::paged::{Layout, PagedLog};
use quoring_ports::{LogStore, Medium, WithoutReadBack};

use crate::rig::{
    NOR, Quirk, Quirky, RECORD, after_restart, append, entry, geometry, now, open, owner, replay, save, scan, unordered,
};

/// A log that cannot spare a page.
fn smallest<M: Medium>(medium: M) -> PagedLog<M, 8, 256, RECORD> {
    let mut log = PagedLog::new(medium, owner(), Layout::new(3, 1)).unwrap();
    scan(&mut log).unwrap();
    log
}

/// Checks that a dump with one or two pages keeps working, on the medium that `restore` makes of
/// it.
fn check_dumps<M: Medium>(restore: impl Fn(MockFlash) -> M) {
    let mut original = smallest(MockFlash::new(NOR));
    for last in 1..=16 {
        append(&mut original, &entry(1, last, b"before"));
        let mut log = smallest(restore(original.medium().clone()));
        now(log.append(&entry(1, last + 1, b"after"))).unwrap();
        save(&mut log, (1, last), b"state").unwrap();
        assert_eq!(log.worn_pages(), 0, "{last} entries");
        assert_eq!(scan(&mut log).unwrap().last().0, last + 1);
    }
}

fn programmed(mut flash: MockFlash) -> MockFlash {
    flash.program_blank_words();
    flash
}

#[test]
fn a_restored_dump_goes_on_if_the_driver_refuses_the_write() {
    check_dumps(programmed);
    check_dumps(|flash| WithoutReadBack(programmed(flash)));
}

/// Flash that reports no error for a write before its first erase, but then cannot read the words.
struct Overwritten {
    erases: u64,
}

impl Quirk for Overwritten {
    const WEARS_OUT: bool = true;

    fn after_write(&mut self, flash: &mut MockFlash, offset: u32, bytes: &[u8]) {
        if flash.counters().erases == self.erases {
            (offset..offset + bytes.len() as u32).for_each(|at| flash.make_unreadable(at));
        }
    }
}

#[test]
fn a_restored_dump_goes_on_if_the_write_spoils_its_words() {
    check_dumps(|flash| {
        let erases = flash.counters().erases;
        Quirky(flash, Overwritten { erases })
    });
}

#[test]
fn a_log_begins_on_the_padding_of_a_firmware_image() {
    for geometry in [NOR, unordered(16, Some(0xFF)), geometry(32, Some(0xFF))] {
        let mut log = open(programmed(MockFlash::new(geometry)));
        replay(&mut log).unwrap();
        append(&mut log, &entry(1, 1, b"first"));
        assert_eq!(after_restart(&log).unwrap().last, 1);
    }
}

/// An SPI chip that is not ready reads as blank, and its writes time out.
#[test]
fn other_flash_is_not_erased_for_a_refused_mark() {
    let mut log = open(programmed(MockFlash::new(unordered(1, Some(0xFF)))));
    assert!(scan(&mut log).is_err());
    assert_eq!(log.medium().counters().erases, 0);
}
