//! Tests of a cell that fails when it is written, although its page was erased well.

use super::*;

const SIX_PAGES: Layout = Layout { log_pages: 6, snapshot_pages: 1 };

/// A medium on which one write to a log page loses a bit, without an error.
#[derive(Clone)]
struct Weak {
    flash: MockFlash,
    /// The number of writes before that one. Below 0 when it has happened.
    writes_left: i32,
}

impl Medium for Weak {
    type Error = mock::Error;

    fn geometry(&self) -> Geometry {
        self.flash.geometry()
    }

    fn wears_out(&self) -> bool {
        true
    }

    fn read(&mut self, offset: u32, bytes: &mut [u8]) -> Result<(), mock::Error> {
        self.flash.read(offset, bytes)
    }

    fn write(&mut self, offset: u32, bytes: &[u8]) -> Result<(), mock::Error> {
        self.flash.write(offset, bytes)?;
        if offset < u32::from(SIX_PAGES.log_pages) * self.geometry().page {
            if self.writes_left == 0 {
                self.flash.flip_bit(offset + bytes.len() as u32 / 2, 3);
            }
            self.writes_left -= 1;
        }
        Ok(())
    }

    async fn erase(&mut self, offset: u32) -> Result<(), mock::Error> {
        self.flash.erase_now(offset)
    }

    async fn sync(&mut self) -> Result<(), mock::Error> {
        self.flash.sync_now()
    }
}

/// Runs a random history with one weak write, and restarts a copy after each later operation.
/// Returns the number of worn pages; `None` if the history has fewer writes.
fn run_history(geometry: Geometry, seed: u64, weak_write: i32) -> Option<u16> {
    let medium = Weak { flash: MockFlash::new(geometry), writes_left: i32::MAX };
    let mut log = PagedLog::<_, 8, 256, RECORD>::new(medium, owner(), SIX_PAGES).unwrap();
    now(log.recover(&mut Recovery::new(CLUSTER, DEFAULT_CRC32C))).unwrap();
    log.medium_mut().writes_left = weak_write;
    let (mut ops, mut model, mut worn, mut checks) = (OpGenerator::new(random(seed)), Model::default(), 0, 0);
    for _ in 0..250 {
        let op = ops.next(&model, log.capacity().free);
        let (result, place) = (op.run(&mut log), format!("seed {seed}, write {weak_write}, {op:?}"));
        let restart = || recover(&mut open(log.medium().flash.clone(), SIX_PAGES)).expect(&place);
        if let Err(error) = result {
            // The log has less space now. It may stop, but must not lose anything.
            assert_eq!((&*error, log.worn_pages()), ("WornOut", 1), "{place}");
            let found = restart();
            assert!(op.outcomes(&model).iter().any(|model| model.agrees(&found).is_ok()), "{place}");
            return Some(1);
        }
        op.apply(&mut model);
        log.assert_invariants();
        assert!(log.worn_pages() >= worn, "a worn page is used again: {place}");
        worn = log.worn_pages();
        if log.medium().writes_left < 0 {
            if checks < 4 || checks % 32 == 0 {
                model.agrees(&restart()).expect(&place);
            }
            checks += 1;
        }
    }
    (checks > 0).then_some(worn)
}

/// The weak write may belong to a batch, to the header of a page, or to a merge.
///
/// covers: D5
#[test]
fn a_write_that_loses_a_bit_costs_one_page_and_no_record() {
    for (geometry, seed) in [(NOR, 1), (NOR, 2), (geometry(8, None), 3)] {
        let worn: Vec<_> = (0..).step_by(3).map_while(|write| run_history(geometry, seed, write)).collect();
        assert!(worn.iter().all(|&pages| pages <= 1), "seed {seed}: {worn:?}");
        // A bit of padding may flip unnoticed.
        assert!(2 * worn.iter().sum::<u16>() > worn.len() as u16, "seed {seed}: {worn:?}");
    }
}
