//! The connection between a node's log and its chip.

use std::cell::Cell;
use std::rc::Rc;
use std::task::Poll;

use quoring::store::medium::{Geometry, Medium};
use quoring::store::mock;
use quoring::store::paged::Owner;

use super::{ChipError, ChipOperation, id_of};
use crate::log_memory::{FlashLog, LogMemory};
use crate::sim::world::{CLUSTER, Micros, World, uncounted};
use crate::{Checker, Fault, PlantedFault};

pub(crate) struct Bus {
    world: Rc<World>,
    node: usize,
    /// Whether operations take no time and never fail. The checkers and the simulator use this.
    is_instant: bool,
    /// Whether the log spins until a polled operation is done. No time can pass then.
    pub(super) is_blocking: Cell<bool>,
    wait: Cell<Option<ChipWait>>,
}

/// What a polled operation waits for.
#[derive(Clone, Copy)]
enum ChipWait {
    /// The end of the time that the chip needs.
    Until(Micros),
    EndOfHang,
}

impl Bus {
    pub(crate) fn new(world: &Rc<World>, node: usize) -> Self {
        Self { world: Rc::clone(world), node, is_instant: false, is_blocking: Cell::new(false), wait: Cell::new(None) }
    }

    pub(crate) fn instant(world: &Rc<World>, node: usize) -> Self {
        Self { is_instant: true, ..Self::new(world, node) }
    }

    pub(crate) fn open(self, memory: &LogMemory) -> FlashLog<'_, Self> {
        let (owner, world) = (Owner { cluster: CLUSTER, node: id_of(self.node) }, Rc::clone(&self.world));
        memory.open(self, owner, world.hardware.layout, world.size.message).expect("the hardware has space for a log")
    }

    /// Begins to wait for the chip. After a canceled write, the log must be replayed first.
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
        }
        self.finish_now()
    }

    /// Ends the operation if it is done, without a waker. Reads alone take no time here.
    pub(super) fn poll_finish(&self) -> Poll<Result<(), ChipError>> {
        let chip = &self.world.chips[self.node];
        if self.is_blocking.get() || chip.borrow().operations.is_empty() {
            return Poll::Ready(self.finish_now());
        }
        let now = self.world.now();
        let wait = match self.wait.take().unwrap_or_else(|| ChipWait::Until(self.begin_wait())) {
            ChipWait::Until(end) if now < end => ChipWait::Until(end),
            _ if !chip.borrow().is_hanging(now) => return Poll::Ready(self.finish_now()),
            ChipWait::Until(_) => {
                self.count_hang();
                ChipWait::EndOfHang
            }
            ChipWait::EndOfHang => ChipWait::EndOfHang,
        };
        self.wait.set(Some(wait));
        Poll::Pending
    }

    /// Begins an operation, or continues it.
    fn poll_operation(&self, operation: ChipOperation) -> Poll<Result<(), ChipError>> {
        if self.wait.get().is_none() {
            self.queue(|| operation);
        }
        self.poll_finish()
    }

    /// Performs the queued operations.
    pub(super) fn finish_now(&self) -> Result<(), ChipError> {
        let chip = &self.world.chips[self.node];
        if chip.borrow().is_writing {
            self.fail_write_if_due()?;
        }
        let worn_pages = chip.borrow().worn_pages();
        let finished = uncounted(|| chip.borrow_mut().finish());
        if chip.borrow().worn_pages() > worn_pages {
            self.world.count_fault(Fault::WornPages);
            self.world.trace(self.node, "worn page", format_args!("number {}", worn_pages + 1));
        }
        finished.map_err(|error| self.report_misuse(error))
    }

    /// Begins to wait for the queued operations. Returns when they are done, unless the chip hangs.
    fn begin_wait(&self) -> Micros {
        self.begin();
        let chip = &mut *self.world.chips[self.node].borrow_mut();
        if chip.slowness >= 10 {
            self.world.count_fault(Fault::StoreSlowdowns);
        }
        chip.completion_time(self.world.now())
    }

    fn count_hang(&self) {
        self.world.count_fault(Fault::StoreStalls);
        self.world.trace(self.node, "store hangs", "");
    }

    /// Waits for the time that the chip needs, and while it hangs.
    async fn wait_until_done(&self) {
        let (world, chip) = (&self.world, &self.world.chips[self.node]);
        world.sleep_until(self.begin_wait()).await;
        if chip.borrow().is_hanging(world.now()) {
            self.count_hang();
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

    /// Fails if a failure was injected. Any part of the queued operations may be done then.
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

    fn poll_erase(&mut self, offset: u32) -> Poll<Result<(), ChipError>> {
        self.poll_operation(ChipOperation::Erase { offset })
    }

    fn poll_sync(&mut self) -> Poll<Result<(), ChipError>> {
        self.poll_operation(ChipOperation::Sync)
    }
}
