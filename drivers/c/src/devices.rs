//! The caller's flash and clock, as `quoring` uses them.

use quoring::clock::OnBoard;
use quoring::mutex::NoopRawMutex;
use quoring::store::medium::{Geometry, Medium};
use quoring::store::paged::{Layout, Owner, PagedLog, Slices};
use quoring::{Clock, Instant, Platform};

use crate::code::Code;
use crate::config::{NO_READ_BACK, RawFlash};
use crate::link::Link;
use crate::scheduler::Scheduler;
use crate::settings::{MAX_WORD, Settings};

/// The platform of all nodes in C.
pub struct Board;

impl Platform for Board {
    type Mutex = NoopRawMutex;
    type Store = Store;
    type Transport = Link;
    type Clock = OnBoard<Timer>;
}

pub type Store = PagedLog<Flash, 0, MAX_WORD, 0, Slices<'static>>;

/// The caller's clock.
#[derive(Clone, Copy)]
pub struct Timer(pub &'static Scheduler);

impl Clock for Timer {
    fn now(&self) -> Instant {
        self.0.now()
    }

    fn sleep_until(&self, deadline: Instant) -> impl Future<Output = ()> {
        self.0.sleep_until(deadline)
    }
}

/// The caller's flash.
pub struct Flash {
    raw: RawFlash,
    scheduler: &'static Scheduler,
}

/// Returns the log on the caller's flash. It is not recovered yet.
pub fn store(settings: &Settings<'_>, scheduler: &'static Scheduler, buffers: Slices<'static>) -> Result<Store, Code> {
    let (raw, config) = (settings.raw.flash, &settings.config);
    // Without snapshots, the log would fill up for good.
    if raw.snapshot_pages == 0 {
        return Err(Code::E_SNAPSHOT_SPACE);
    }
    let owner = Owner { cluster: config.cluster, node: config.id };
    let layout = Layout { log_pages: raw.log_pages, snapshot_pages: raw.snapshot_pages };
    let log = buffers.into_log(Flash { raw, scheduler }, owner, layout)?;
    let is_file = raw.overwrites != 0 && raw.writes_in_order == 0;
    Ok(log.with_salt(if is_file { settings.raw.random as u32 } else { 0 }))
}

impl Medium for Flash {
    type Error = Code;

    fn geometry(&self) -> Geometry {
        let raw = &self.raw;
        Geometry {
            word: raw.word_size,
            page: raw.page_size,
            pages: u32::from(raw.log_pages) + 2 * u32::from(raw.snapshot_pages),
            erased: (raw.overwrites == 0).then_some(if raw.erases_to_zero == 0 { 0xFF } else { 0 }),
            ordered: raw.writes_in_order != 0,
        }
    }

    fn wears_out(&self) -> bool {
        self.raw.reads_back != NO_READ_BACK
    }

    fn read(&mut self, offset: u32, bytes: &mut [u8]) -> Result<(), Code> {
        self.raw.read(offset, bytes).check()
    }

    fn write(&mut self, offset: u32, bytes: &[u8]) -> Result<(), Code> {
        self.raw.write(offset, bytes).check()
    }

    fn erase(&mut self, offset: u32) -> impl Future<Output = Result<(), Code>> {
        let raw = &self.raw;
        self.scheduler.until_done(move || raw.erase(offset))
    }

    fn sync(&mut self) -> impl Future<Output = Result<(), Code>> {
        self.scheduler.until_done(|| self.raw.sync())
    }
}
