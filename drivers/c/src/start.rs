//! Building a node in the caller's memory.

use core::cell::Cell;
use core::mem::MaybeUninit;

use quoring::parts::Parts;
use quoring::store::LogStore;
use quoring::store::paged::{Layout, Owner, Slices};

use crate::additions::digests::NO_DIGESTS;
use crate::application::{Application, RawEntry};
use crate::arena::Arena;
use crate::code::{Code, require};
use crate::config::{RawConfig, Settings};
use crate::devices::{self, Store};
use crate::handle::CNode;
use crate::new_link::{self, NewLink};
use crate::node::Node;

/// All memory of a node, except for its link.
struct Places {
    handle: &'static mut MaybeUninit<CNode>,
    node: &'static mut MaybeUninit<Node>,
    store: &'static mut MaybeUninit<Store>,
    buffers: Slices<'static>,
    parts: Parts<'static>,
}

/// Starts a node. It blocks while it reads the log, and while the flash is busy.
pub fn start(settings: &Settings, arena: &mut Arena, new_link: NewLink) -> Result<&'static CNode, Code> {
    // A library that cannot compare states starts only a program that has opted out.
    require(cfg!(feature = "digests") || settings.raw.additions.digest_interval == NO_DIGESTS, Code::E_FEATURE)?;
    let Some(places) = Places::take(settings, arena) else { return Err(Code::E_MEMORY) };
    let link = new_link(settings, arena)?;
    let store = place_store(settings, places.store, places.buffers)?;
    #[expect(clippy::question_mark, reason = "`?` keeps another copy of the node on the stack")]
    let node = match Node::start_in(&settings.config, store, link, settings.clock()?, places.parts) {
        Ok(node) => places.node.write(node),
        Err(error) => return Err(error.into()),
    };
    #[cfg(target_os = "linux")]
    if devices::is_file(&settings.raw.flash) {
        let board = quoring::clock::Clock::board(&settings.clock()?);
        crate::owner::claim(node.store_mut(), &settings.raw.flash, board)?;
    }
    node.store_mut().medium_mut().end_start();
    #[cfg(feature = "digests")]
    crate::additions::digests::begin(node, &settings.raw);
    #[cfg(feature = "time")]
    if settings.raw.additions.timer.has_deadline() {
        node.ask_for_deadline_context();
    }
    Ok(places.handle.write(CNode::new(node, new_application(&settings.raw))))
}

/// Returns the number of bytes that a start takes from its arena.
pub fn needed_memory(settings: &Settings) -> usize {
    let mut arena = Arena::new(&mut []);
    Places::take(settings, &mut arena);
    new_link::count(settings, &mut arena);
    arena.needed()
}

/// Returns the log of a node that does not run.
pub fn open_store(settings: &Settings, arena: &mut Arena) -> Result<Store, Code> {
    new_store(settings, take_buffers(settings, arena).ok_or(Code::E_MEMORY)?)
}

impl Places {
    fn take(settings: &Settings, arena: &mut Arena) -> Option<Self> {
        // First ask for all of them, so that an empty arena counts them.
        let handle = arena.reserve_one();
        let node = arena.reserve_one();
        let store = arena.reserve_one();
        let buffers = take_buffers(settings, arena);
        let parts = Parts::take(&settings.sizes, arena);
        Some(Self { handle: handle?, node: node?, store: store?, buffers: buffers?, parts: parts? })
    }
}

fn take_buffers(settings: &Settings, arena: &mut Arena) -> Option<Slices<'static>> {
    Slices::take(settings.raw.flash.log_pages.into(), settings.sizes.frame, arena)
}

/// Creates the store in its place.
// Not inlined, so that no copy of it is on the stack while the log is read.
#[inline(never)]
fn place_store(
    settings: &Settings,
    place: &'static mut MaybeUninit<Store>,
    buffers: Slices<'static>,
) -> Result<&'static mut Store, Code> {
    let store = place.write(new_store(settings, buffers)?);
    let snapshot = settings.raw.app.state_size().saturating_add(settings.sizes.snapshot_overhead());
    // Otherwise the cluster would work until its log is full.
    if store.snapshot_limit() < snapshot as u64 { Err(Code::E_SNAPSHOT_SPACE) } else { Ok(store) }
}

/// Returns the log on the caller's flash. It is not recovered yet.
fn new_store(settings: &Settings, buffers: Slices<'static>) -> Result<Store, Code> {
    let raw = settings.raw.flash;
    // Without snapshots, the log would fill up permanently.
    if raw.snapshot_pages == 0 {
        // A port gives a flash of two pages no snapshots, and more pages are the only fix.
        return Err(if raw.log_pages <= 2 { Code::E_LOG_SPACE } else { Code::E_SNAPSHOT_SPACE });
    }
    let owner = Owner { cluster: settings.config.cluster, node: settings.config.id };
    let layout = Layout { log_pages: raw.log_pages, snapshot_pages: raw.snapshot_pages };
    let log = buffers.into_log(settings.flash(), owner, layout)?;
    let salt = if devices::is_file(&raw) { settings.raw.random as u32 } else { 0 };
    Ok(log.with_salt(salt).with_crc(settings.config.crc))
}

fn new_application(config: &RawConfig) -> Application {
    Application {
        controller: Cell::new(None),
        raw: config.app,
        after_poll: config.additions.time_code,
        entry: Cell::new(RawEntry::NONE),
        #[cfg(feature = "time")]
        timer: crate::timer::Timer::new(config.additions.timer, config.additions.local_deadline),
    }
}
