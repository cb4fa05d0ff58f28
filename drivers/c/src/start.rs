//! Building a node in the caller's memory.

use core::cell::Cell;
use core::mem::MaybeUninit;
use core::pin::Pin;
use core::sync::atomic::AtomicBool;

use quoring::clock::OnBoard;
use quoring::parts::{self, Assembled, DevicePlace, Memory, Parts, PlacedDevices};
use quoring::store::paged::Slices;
use quoring::{LogStore, LogWriter, Receiver, Replicator, Ticker};

use crate::arena::Arena;
use crate::code::Code;
use crate::devices::{self, Board, Store, Timer};
use crate::link::{Link, SealedLink};
use crate::node::CNode;
use crate::requests::{Requests, Slot};
use crate::scheduler::{Scheduler, Task, TaskSlot};
use crate::settings::{MAX_NODES, MAX_PARALLEL, Settings};
use crate::{application, clients};

/// The tasks besides replicators and senders of commands.
const SINGLE_TASKS: usize = 6;
const _: () = assert!(SINGLE_TASKS + MAX_NODES + MAX_PARALLEL < 32, "each task is one bit of a set");

/// Starts a node. With an empty arena, it only counts the bytes that it needs.
pub fn start(settings: &Settings<'_>, arena: &mut Arena) -> Result<&'static CNode, Code> {
    // First take all memory, so that all of it is counted.
    let (sizes, raw) = (&settings.sizes, settings.raw);
    let task_count = SINGLE_TASKS + sizes.peers + sizes.clients;
    let place = arena.reserve::<CNode>(1).and_then(<[_]>::first_mut);
    let scheduler = arena.take_one(|| Scheduler::new(raw.clock, task_count)).map(|scheduler| &*scheduler);
    let tasks = take_task_slots(arena, scheduler, task_count);
    let slots = take_request_slots(arena, settings);
    let (parts, devices) = (Parts::take(sizes, arena), DevicePlace::take(arena));
    let buffers = Slices::take(raw.flash.log_pages.into(), settings.frame, arena);
    let sealed = arena.reserve::<SealedLink>((!raw.key.is_null()).into());
    let frame_space = sizes.frame.next_multiple_of(8);
    let frames = arena.take_bytes(sizes.peers * frame_space);
    let mut receivers = Futures::reserve(arena, 1, Receiver::run);
    let mut applications = Futures::reserve(arena, 1, application::update);
    let mut senders = Futures::reserve(arena, sizes.clients, clients::send_commands);
    let mut readers = Futures::reserve(arena, 1, clients::confirm_reads);
    let mut changers = Futures::reserve(arena, 1, clients::make_changes);
    let mut replicators = Futures::reserve(arena, sizes.peers, Replicator::run);
    let mut tickers = Futures::reserve(arena, 1, Ticker::run);
    let mut log_writers = Futures::reserve(arena, 1, LogWriter::run);
    let (Some(place), Some(scheduler), Some(tasks), Some(slots), Some(parts), Some(devices)) =
        (place, scheduler, tasks, slots, parts, devices)
    else {
        return Err(Code::E_MEMORY);
    };
    // If the last piece fits, so do all before it.
    let (Some(buffers), Some(sealed), Some(frames), true) = (buffers, sealed, frames, log_writers.has_space()) else {
        return Err(Code::E_MEMORY);
    };

    let clock = OnBoard::new(Timer(scheduler), raw.chip_id.bytes(raw.chip_id_size)?, raw.random);
    let link = Link::new(settings, scheduler, clock, sealed.first_mut())?;
    let devices = place_devices(settings, scheduler, devices, buffers, link, clock)?;
    let Assembled { node: raft, committed, log_writer, receiver, ticker } = recover(settings, devices, parts)?;
    let node = &*place.write(CNode {
        lease: raft.output_lease(),
        raft,
        scheduler,
        tasks,
        requests: Requests::new(slots, scheduler),
        app: raw.app,
        command_limit: settings.command_limit(),
        halt: Cell::new(Code::OK),
        is_restoring: Cell::new(false),
        is_entered: AtomicBool::new(false),
    });

    // In this order, one round takes a frame to its result, and a command to the link. Replicators
    // go before the log writer, so that the peers write at the same time as this node.
    let mut free = tasks.iter();
    receivers.spawn(free.next(), receiver);
    applications.spawn(free.next(), (node, committed));
    (0..sizes.clients).for_each(|_| senders.spawn(free.next(), node));
    readers.spawn(free.next(), node);
    changers.spawn(free.next(), node);
    for (peer, frame) in settings.config.peers().iter().zip(frames.chunks_mut(frame_space.max(1))) {
        let frame = frame.get_mut(..sizes.frame).unwrap_or_default();
        replicators.spawn(free.next(), parts::replicator(raft, peer, frame));
    }
    tickers.spawn(free.next(), ticker);
    log_writers.spawn(free.next(), log_writer);
    Ok(node)
}

/// Returns the log of a node that does not run.
pub fn open_store(settings: &Settings<'_>, arena: &mut Arena) -> Result<Store, Code> {
    let scheduler = arena.take_one(|| Scheduler::new(settings.raw.clock, 0));
    let buffers = Slices::take(settings.raw.flash.log_pages.into(), settings.frame, arena);
    devices::store(settings, scheduler.ok_or(Code::E_MEMORY)?, buffers.ok_or(Code::E_MEMORY)?)
}

fn take_task_slots(
    arena: &mut Arena,
    scheduler: Option<&'static Scheduler>,
    count: usize,
) -> Option<&'static [TaskSlot]> {
    let Some(scheduler) = scheduler else { return arena.reserve::<TaskSlot>(count).and(None) };
    let mut numbers = 0..;
    arena.take(count, || scheduler.slot(numbers.next().unwrap_or(0))).map(|slots| &*slots)
}

fn take_request_slots(arena: &mut Arena, settings: &Settings<'_>) -> Option<&'static [Slot]> {
    let size = Slot::buffer_size(settings.command_limit());
    let mut buffers = arena.take_bytes(settings.requests * size).unwrap_or_default().chunks_mut(size);
    arena.take(settings.requests, || Slot::new(buffers.next().unwrap_or_default())).map(|slots| &*slots)
}

/// Creates the store, and moves it to its place with transport and clock.
// Not inlined, like `Link::new` and `recover`: the three then use the same space on the stack.
#[inline(never)]
fn place_devices(
    settings: &Settings<'_>,
    scheduler: &'static Scheduler,
    place: DevicePlace<'static, Board>,
    buffers: Slices<'static>,
    link: Link,
    clock: OnBoard<Timer>,
) -> Result<PlacedDevices<'static, Board>, Code> {
    let raw = settings.raw;
    let store = devices::store(settings, scheduler, buffers)?;
    // Otherwise the cluster would work until its log is full.
    if store.snapshot_limit() < raw.app.state_size().saturating_add(settings.sizes.snapshot_overhead()) as u64 {
        return Err(Code::E_SNAPSHOT_SPACE);
    }
    Ok(place.fill(store, link, clock))
}

/// Reads the log. A busy flash is asked again at once.
#[inline(never)]
fn recover(
    settings: &Settings<'_>,
    devices: PlacedDevices<'static, Board>,
    parts: Parts<'static, Board>,
) -> Result<Assembled<'static, Board>, Code> {
    Ok(devices.start(&settings.config, parts)?)
}

/// Space for the futures that one function returns.
struct Futures<M, F: 'static> {
    make: M,
    free: &'static mut [MaybeUninit<F>],
}

impl<M, F: Task> Futures<M, F> {
    fn reserve<A>(arena: &mut Arena, count: usize, make: M) -> Self
    where
        M: Fn(A) -> F,
    {
        Self { make, free: arena.reserve(count).unwrap_or_default() }
    }

    const fn has_space(&self) -> bool {
        !self.free.is_empty()
    }

    /// Creates a future in the next space, and makes it the task of `slot`.
    // Not inlined, so that only one future at a time is on the stack.
    #[inline(never)]
    fn spawn<A>(&mut self, slot: Option<&TaskSlot>, arguments: A)
    where
        M: Fn(A) -> F,
    {
        if let (Some(slot), Some(place)) = (slot, self.free.split_off_first_mut()) {
            slot.task.set(Some(Pin::static_mut(place.write((self.make)(arguments)))));
        }
    }
}
