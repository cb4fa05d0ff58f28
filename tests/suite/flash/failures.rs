//! A medium that fails once, and then works again. After a power cut all later operations fail too,
//! which would hide an error that the log has ignored.

use quoring_flash_log::mock::{self, MockFlash};
use quoring_flash_log::paged::Error;
use quoring_ports::{Geometry, LogStore, Medium, ReadError};

use crate::model::{Model, OpGenerator};
use crate::rig::{NOR, append, append_each, entry, fresh, geometry, open, random, read, scan};

/// A medium that refuses one sync, or without erasing one write. `driver_errors.rs` has the writes
/// and erases of flash, after which the log goes on.
#[derive(Clone)]
struct Flaky {
    flash: MockFlash,
    /// The number of operations before that one; `None` if it is over, or if there is none.
    operations_left: Option<u32>,
}

impl Flaky {
    fn new(geometry: Geometry) -> Self {
        Self { flash: MockFlash::new(geometry), operations_left: None }
    }

    fn count_operation(&mut self) -> Result<(), mock::Error> {
        let fails = self.operations_left == Some(0);
        self.operations_left = self.operations_left.and_then(|left| left.checked_sub(1));
        if fails { Err(mock::Error::PowerLoss) } else { Ok(()) }
    }
}

impl Medium for Flaky {
    type Error = mock::Error;

    fn geometry(&self) -> Geometry {
        self.flash.geometry()
    }

    fn read(&mut self, offset: u32, bytes: &mut [u8]) -> Result<(), mock::Error> {
        self.flash.read(offset, bytes)
    }

    fn write(&mut self, offset: u32, bytes: &[u8]) -> Result<(), mock::Error> {
        if self.geometry().erased.is_none() {
            self.count_operation()?;
        }
        self.flash.write(offset, bytes)
    }

    async fn erase(&mut self, offset: u32) -> Result<(), mock::Error> {
        self.flash.erase_now(offset)
    }

    async fn sync(&mut self) -> Result<(), mock::Error> {
        self.count_operation()?;
        self.flash.sync_now()
    }
}

const MEDIA: [Geometry; 3] = [NOR, geometry(1, None), geometry(32, Some(0))];

/// The history has appends, merges, maintenance and snapshots.
#[test]
fn an_operation_fails_if_any_of_its_writes_or_syncs_does() {
    for (seed, geometry) in (0..).zip(MEDIA) {
        let mut log = open(Flaky::new(geometry));
        scan(&mut log).unwrap();
        let mut model = Model::default();
        let mut ops = OpGenerator::new(random(seed));
        for _ in 0..400 {
            let op = ops.next(&model, log.capacity().free);
            for failing in 0.. {
                let mut copy = log.clone();
                copy.medium_mut().operations_left = Some(failing);
                let result = op.run(&mut copy);
                if copy.medium().operations_left.is_some() {
                    break;
                }
                assert!(result.is_err(), "operation {failing} of {op:?} on {geometry:?}");
            }
            op.run(&mut log).unwrap();
            op.apply(&mut model);
        }
    }
}

#[test]
fn a_first_start_fails_if_any_of_its_writes_or_syncs_does() {
    for geometry in MEDIA {
        for failing in 0.. {
            let mut log = open(Flaky { operations_left: Some(failing), ..Flaky::new(geometry) });
            let result = scan(&mut log);
            if log.medium().operations_left.is_some() {
                break;
            }
            assert!(result.is_err(), "operation {failing} on {geometry:?}");
        }
    }
}

#[test]
fn an_entry_that_loses_a_bit_while_the_log_runs_is_not_returned() {
    let mut log = fresh(NOR);
    append(&mut log, &entry(1, 1, b"a command"));
    // The log may keep the newest entry in memory.
    append_each(&mut log, 1, 2..=4, b"later");
    let place = log.medium().image().windows(9).position(|bytes| bytes == b"a command").unwrap();
    log.medium_mut().flip_bit(place as u32, 0);
    assert!(matches!(read(&mut log, 1), Err(ReadError::Store(Error::Corrupt { .. }))));
}
