//! The connection between a node's log and its chip.

use std::rc::Rc;

use quoring::store::medium::{Geometry, Medium};
use quoring::store::mock;
use quoring::store::paged::Owner;

use super::{ChipError, ChipOperation, id_of};
use crate::log_memory::{FlashLog, LogMemory};
use crate::world::{CLUSTER, World, uncounted};
use crate::{Checker, Fault, PlantedFault};

pub(crate) struct Bus {
    pub(crate) world: Rc<World>,
    pub(crate) node: usize,
    /// Whether operations take no time and never fail. The checkers and the simulator use this.
    pub(crate) is_instant: bool,
}

impl Bus {
    pub(crate) fn open(self, memory: &LogMemory) -> FlashLog<'_, Self> {
        let (owner, world) = (Owner { cluster: CLUSTER, node: id_of(self.node) }, Rc::clone(&self.world));
        memory.open(self, owner, world.hardware.layout, world.size.frame).expect("the hardware has space for a log")
    }

    /// Begins to wait for the chip. After a cancelled write, the store must be recovered first.
    fn begin(&self) {
        if !self.world.chips[self.node].borrow_mut().begin() {
            let what = "used the store after a cancelled write without recovering it first";
            self.world.report(Checker::Contracts, self.node, what);
        }
    }

    /// Queues an operation that changes the contents.
    fn queue(&self, operation: impl FnOnce() -> ChipOperation) {
        uncounted(|| self.world.chips[self.node].borrow_mut().operations.push(operation()));
    }

    /// Waits until all queued operations are done.
    pub(crate) async fn finish(&self) -> Result<(), ChipError> {
        let chip = &self.world.chips[self.node];
        if chip.borrow().is_idle() {
            return Ok(());
        }
        if !self.is_instant {
            self.wait_until_done().await;
            if chip.borrow().is_writing {
                self.fail_write_if_due()?;
            }
        }
        uncounted(|| chip.borrow_mut().finish()).map_err(|error| self.report_misuse(error))
    }

    /// Waits for the time that the chip needs, and while it hangs.
    async fn wait_until_done(&self) {
        let (world, chip) = (&self.world, &self.world.chips[self.node]);
        self.begin();
        if chip.borrow().slowness >= 10 {
            world.count_fault(Fault::StoreSlowdowns);
        }
        let usual = chip.borrow_mut().completion_time(world.now());
        world.sleep_until(usual).await;
        if chip.borrow().stalled_until > world.now() {
            world.count_fault(Fault::StoreStalls);
            world.trace(self.node, "store hangs", "");
        }
        // The simulator may extend the hang in the meantime.
        while chip.borrow().stalled_until > world.now() {
            if world.has_planted(PlantedFault::RepeatedWrite) && chip.borrow().is_writing {
                self.begin();
            }
            let until = chip.borrow().stalled_until;
            world.sleep_until(until).await;
        }
    }

    /// Fails if the simulator says so. Any part of the queued operations may be done then.
    fn fail_write_if_due(&self) -> Result<(), ChipError> {
        self.fail_if_due().inspect_err(|_| _ = uncounted(|| self.world.chips[self.node].borrow_mut().lose_power()))
    }

    fn fail_if_due(&self) -> Result<(), ChipError> {
        let chip = &mut *self.world.chips[self.node].borrow_mut();
        if self.is_instant || !std::mem::take(&mut chip.fails_next) {
            return Ok(());
        }
        chip.has_failed = true;
        self.world.count_fault(Fault::FlashFailures);
        self.world.trace(self.node, "flash error", "");
        Err(ChipError::Failed)
    }

    /// Reports an operation that breaks a rule of flash. Reading a torn word breaks none.
    fn report_misuse(&self, error: mock::Error) -> ChipError {
        if !matches!(error, mock::Error::Unreadable(_)) {
            self.world.report(Checker::Contracts, self.node, format_args!("broke a rule of the flash chip: {error}"));
        }
        ChipError::Flash(error)
    }
}

impl Medium for Bus {
    type Error = ChipError;

    fn geometry(&self) -> Geometry {
        self.world.chips[self.node].borrow().flash.geometry()
    }

    fn read(&mut self, offset: u32, bytes: &mut [u8]) -> Result<(), ChipError> {
        self.fail_if_due()?;
        let read = self.world.chips[self.node].borrow_mut().read(offset, bytes);
        read.map_err(|error| self.report_misuse(error))
    }

    fn write(&mut self, offset: u32, bytes: &[u8]) -> Result<(), ChipError> {
        self.queue(|| ChipOperation::Write { offset, bytes: bytes.to_vec() });
        self.fail_write_if_due()
    }

    async fn erase(&mut self, offset: u32) -> Result<(), ChipError> {
        self.queue(|| ChipOperation::Erase { offset });
        self.finish().await
    }

    async fn sync(&mut self) -> Result<(), ChipError> {
        self.queue(|| ChipOperation::Sync);
        self.finish().await
    }
}
