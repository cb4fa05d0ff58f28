//! A log store that survives its node and fails on demand.

mod polled;

use std::cell::{Cell, RefCell};
use std::num::NonZeroU32;
use std::ops::Deref;
use std::rc::Rc;
use std::task::Waker;

use embassy_futures::block_on;
use embassy_sync::blocking_mutex::raw::NoopRawMutex;
use embassy_sync::signal::Signal;
use quoring::status::{EntryId, LogIndex};
use quoring::store::{Capacity, Recovery, Snapshot, SnapshotError};
use quoring::{Clock, Duration, Instant, LogStore};
use quoring_flash_log::mock::{self, Counters, MockFlash};
use quoring_flash_log::{Geometry, Layout, Medium, Owner, PagedLog, ReadError, paged};
use quoring_ring::{Checksum, DEFAULT_CRC32C, Header, Kind, Records};

use crate::links::contains;
use crate::{CLUSTER, Random, VirtualClock, node_id};

const PAGES: u16 = 8;

/// The log in the store of a test node.
pub type Log = PagedLog<MockFlash, { PAGES as usize }, 8, 272>;
type Error = paged::Error<mock::Error>;

/// The reason why a node with a [`Store`] does not start.
pub type NotStarted = quoring::StartError<Error>;

/// The error of a store that fails on demand.
const FAILURE: Error = Error::Full;

/// Creates an empty log of `bytes` bytes, at least 8 KiB, with snapshots of up to `snapshot` bytes.
pub fn log(bytes: usize, snapshot: usize) -> Log {
    let page = bytes / usize::from(PAGES);
    let snapshot_pages = if snapshot == 0 { 0 } else { (snapshot + 128).div_ceil(page) as u16 };
    let pages = u32::from(PAGES + 2 * snapshot_pages);
    let geometry = Geometry { word: 4, page: page as u32, pages, erased: None, ordered: true };
    let owner = Owner { cluster: CLUSTER, node: node_id(0) };
    PagedLog::new(MockFlash::new(geometry), owner, Layout { log_pages: PAGES, snapshot_pages })
        .expect("pages for a record")
}

/// Returns the bytes of a record in a log of the test cluster.
pub fn record(kind: Kind, term: u32, index_low: u32, flags: u8, payload: &[u8]) -> Vec<u8> {
    let mut header = Header { checksum: 0, term, index_low, len: payload.len() as u16, kind, flags };
    header.checksum = Checksum::new(CLUSTER.0, DEFAULT_CRC32C).of(&header, 0, payload);
    [&header.encode(), payload, &[0; 16]].concat()[..header.size()].into()
}

/// The behavior of a [`Store`] when the node appends a batch.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub enum Fault {
    #[default]
    None,
    /// Writes the batch after 1 to 5 ms, as flash does.
    Slow,
    Fails,
    /// Waits until the test sets another behavior.
    Hangs,
    /// Writes the first record of the batch, then waits until the future is dropped.
    Tears,
    /// Writes the batch, but entries cannot be read back.
    Unreadable,
    /// Writes the batch, but entries are read back with a flipped bit in their checksums.
    FlipsBits,
}

/// A log store that survives its node and fails on demand. All clones use the same device.
#[derive(Clone)]
pub struct Store {
    log: Rc<RefCell<Log>>,
    clock: VirtualClock,
    random: Rc<RefCell<Random>>,
    device: Rc<Device>,
    /// When the pending write of a polled node ends.
    write_end: Option<Instant>,
}

/// A function that gets the counters of a medium before and after some work: see
/// [`Store::set_timing`].
type Timing = Box<dyn FnMut(Counters, Counters) -> Option<Instant>>;

/// The settings and counters of a [`Store`].
#[derive(Default)]
pub struct Device {
    /// How long each write takes: an append, or a piece of a snapshot.
    pub write_time: Cell<Duration>,
    /// The number of appends that were begun.
    pub appends: Cell<usize>,
    /// The number of appends that were begun but not completed.
    pub unfinished: Cell<usize>,
    pub reads: Cell<usize>,
    /// The number of snapshots that were begun.
    pub snapshots: Cell<usize>,
    /// The last entry that the node allows the store to remove.
    pub purgeable: Cell<LogIndex>,
    /// The number of pages that the store reports as worn out, besides those that are.
    pub worn: Cell<u16>,
    /// The number of calls for snapshots, to write or to read, before one of them fails.
    pub snapshot_calls_left: Cell<Option<usize>>,
    /// The most bytes that one read of a snapshot returns.
    pub read_limit: Cell<Option<usize>>,
    /// Whether the log erases pages ahead of time. The start of a polled node sets it.
    pub maintains: Cell<bool>,
    pub fails_maintenance: Cell<bool>,
    /// Whether each append is reported to have erased a page.
    pub erases_at_append: Cell<bool>,
    has_erased: Cell<bool>,
    timing: RefCell<Option<Timing>>,
    fault: Cell<Fault>,
    fault_changed: Signal<NoopRawMutex, ()>,
    /// The interrupt of a polled node, for a change of the fault and the end of a write.
    pub(crate) interrupt: RefCell<Option<Waker>>,
    damaged: Cell<Option<(Snapshot, u64)>>,
}

impl Deref for Store {
    type Target = Device;

    fn deref(&self) -> &Device {
        &self.device
    }
}

impl Store {
    /// Creates a store on a log. The `seed` determines how long slow appends take.
    pub fn new(log: Log, clock: VirtualClock, seed: u64) -> Self {
        let random = Rc::new(Random::new(seed).into());
        Self { log: Rc::new(log.into()), clock, random, device: Rc::default(), write_end: None }
    }

    /// Sets the behavior of appends, including one that waits.
    pub fn set_fault(&self, fault: Fault) {
        self.fault.set(fault);
        self.fault_changed.signal(());
        self.interrupt.borrow().iter().for_each(Waker::wake_by_ref);
    }

    /// Lets the work of a polled node on the medium take time. `spend` gets the counters before and
    /// after it, and may block the processor. It returns the end of an erase in the background.
    pub fn set_timing(&self, spend: impl FnMut(Counters, Counters) -> Option<Instant> + 'static) {
        self.timing.replace(Some(Box::new(spend)));
    }

    /// Appends records while no node uses the store.
    pub fn write(&self, records: &[u8]) {
        self.read_all();
        block_on(self.log.borrow_mut().append(records)).expect("records that continue the log");
    }

    /// Returns the bytes of the medium.
    pub fn image(&self) -> Vec<u8> {
        self.log.borrow().medium().image().to_vec()
    }

    /// Returns whether these bytes are anywhere on the medium.
    pub fn holds(&self, bytes: &[u8]) -> bool {
        contains(self.log.borrow().medium().image(), bytes)
    }

    /// Replaces the bytes of the medium while no node uses the store. Zeros are a blank medium.
    pub fn set_image(&self, image: &[u8]) {
        let mut log = self.log.borrow_mut();
        *log.medium_mut() = MockFlash::from_image(log.medium().geometry(), image);
    }

    /// Wears out the last bit of a page. The log notices that when it next uses the page.
    pub fn wear_out(&self, page: u32) {
        let mut log = self.log.borrow_mut();
        let size = log.medium().geometry().page;
        log.medium_mut().wear_out_bit((page + 1) * size - 1, 0);
    }

    /// Replaces the log and its medium while no node uses the store.
    pub fn set_log(&self, log: Log) {
        self.log.replace(log);
    }

    /// Opens the medium with a new log, as the next program does. No node may use the store.
    pub fn reopen_with(&self, log: Log) {
        let old = self.log.replace(log);
        *self.log.borrow_mut().medium_mut() = old.into_medium();
    }

    pub fn snapshot(&self) -> Option<Snapshot> {
        self.read_all().finish().expect("a log that a node can start from").snapshot
    }

    pub fn snapshot_bytes(&self) -> Vec<u8> {
        let snapshot = self.snapshot().expect("a snapshot");
        let mut bytes = vec![0; snapshot.length as usize];
        assert_eq!(block_on(self.log.borrow_mut().read_snapshot(&snapshot, 0, &mut bytes)), Ok(bytes.len()));
        bytes
    }

    /// Damages the newest snapshot: from now on, the byte at this offset reads wrongly.
    pub fn damage_snapshot(&self, offset: u64) {
        self.damaged.set(self.snapshot().zip(Some(offset)));
    }

    /// Counts an append, and tears it if it shall. Returns how long it waits for slow flash.
    fn begin_append(&self, batch: &[u8]) -> Result<Duration, Error> {
        self.has_erased.set(self.erases_at_append.get());
        self.appends.update(|count| count + 1);
        self.unfinished.update(|count| count + 1);
        if self.fault.get() == Fault::Tears {
            let first = Records::new(batch).next().expect("a batch has records").expect("whole ones");
            block_on(self.log.borrow_mut().append(first.bytes))?;
        }
        let micros = if self.fault.get() == Fault::Slow { 1000 + self.random.borrow_mut().below(4000) } else { 0 };
        Ok(Duration(micros as u64))
    }

    fn hangs(&self) -> bool {
        matches!(self.fault.get(), Fault::Hangs | Fault::Tears)
    }

    /// Counts a call for a snapshot, and fails if it is the one that shall.
    fn count_snapshot_call(&self) -> Result<(), Error> {
        let left = self.snapshot_calls_left.get();
        self.snapshot_calls_left.set(left.and_then(|left| left.checked_sub(1)));
        if left == Some(0) { Err(FAILURE) } else { Ok(()) }
    }

    fn read_all(&self) -> Recovery {
        let mut recovery = Recovery::new(CLUSTER, DEFAULT_CRC32C);
        block_on(self.log.borrow_mut().recover(&mut recovery)).expect("a readable log");
        recovery
    }
}

impl LogStore for Store {
    type Error = Error;

    async fn recover(&mut self, log: &mut Recovery) -> Result<(), Error> {
        block_on(self.log.borrow_mut().recover(log))
    }

    fn claim(&mut self, board: NonZeroU32) -> Result<(), Error> {
        self.log.borrow_mut().claim(board)
    }

    async fn append(&mut self, batch: &[u8]) -> Result<(), Error> {
        self.clock.sleep(self.begin_append(batch)?).await;
        while self.hangs() {
            self.fault_changed.wait().await;
        }
        let fails = self.fault.get() == Fault::Fails;
        self.clock.sleep(self.write_time.get()).await;
        self.unfinished.update(|count| count - 1);
        if fails { Err(FAILURE) } else { block_on(self.log.borrow_mut().append(batch)) }
    }

    async fn read(&mut self, index: LogIndex, buffer: &mut [u8]) -> Result<usize, ReadError<Error>> {
        self.reads.update(|count| count + 1);
        match self.fault.get() {
            Fault::Unreadable => Err(ReadError::Store(FAILURE)),
            Fault::FlipsBits => block_on(self.log.borrow_mut().read(index, buffer)).inspect(|_| buffer[0] ^= 1),
            _ => block_on(self.log.borrow_mut().read(index, buffer)),
        }
    }

    fn capacity(&self) -> Capacity {
        self.log.borrow().capacity()
    }

    fn worn_pages(&self) -> u16 {
        self.worn.get() + self.log.borrow().worn_pages()
    }

    fn take_erased(&mut self) -> bool {
        self.write_end.is_none_or(|end| end <= self.clock.now()) && self.has_erased.take()
    }

    fn purge(&mut self, index: LogIndex) {
        self.purgeable.set(index);
        self.log.borrow_mut().purge(index);
    }

    fn needs_maintenance(&self) -> bool {
        self.maintains.get() && self.log.borrow().needs_maintenance()
    }

    async fn maintain(&mut self) -> Result<bool, Error> {
        if self.fails_maintenance.get() {
            return Err(FAILURE);
        }
        if self.maintains.get() { block_on(self.log.borrow_mut().maintain()) } else { Ok(false) }
    }

    fn snapshot_limit(&self) -> u64 {
        self.log.borrow().snapshot_limit()
    }

    async fn begin_snapshot(&mut self, last: EntryId) -> Result<(), Error> {
        self.snapshots.update(|count| count + 1);
        self.count_snapshot_call()?;
        block_on(self.log.borrow_mut().begin_snapshot(last))
    }

    async fn write_snapshot(&mut self, last: EntryId, offset: u64, bytes: &[u8]) -> Result<(), SnapshotError<Error>> {
        self.clock.sleep(self.write_time.get()).await;
        self.count_snapshot_call().map_err(SnapshotError::Store)?;
        block_on(self.log.borrow_mut().write_snapshot(last, offset, bytes))
    }

    async fn finish_snapshot(&mut self, snapshot: &Snapshot) -> Result<(), SnapshotError<Error>> {
        self.count_snapshot_call().map_err(SnapshotError::Store)?;
        block_on(self.log.borrow_mut().finish_snapshot(snapshot))
    }

    async fn read_snapshot(
        &mut self,
        of: &Snapshot,
        at: u64,
        buffer: &mut [u8],
    ) -> Result<usize, SnapshotError<Error>> {
        self.count_snapshot_call().map_err(SnapshotError::Store)?;
        let len = buffer.len().min(self.read_limit.get().unwrap_or(usize::MAX));
        let buffer = &mut buffer[..len];
        let read = block_on(self.log.borrow_mut().read_snapshot(of, at, buffer));
        let damaged = self.damaged.get().filter(|(snapshot, _)| snapshot == of);
        if let Some(byte) = damaged.and_then(|(_, offset)| buffer.get_mut(offset.checked_sub(at)? as usize)) {
            *byte ^= 1;
        }
        read
    }
}
