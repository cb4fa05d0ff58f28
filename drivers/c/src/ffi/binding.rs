//! The structures of `quoring_binding.h`, and `quoring_board_t`.

use core::cell::Cell;
use core::ffi::c_void;
use core::sync::atomic::{AtomicBool, AtomicU8};
use core::{iter, slice};

use quoring::parts::Late;
use quoring::parts::controller::{CommandQueue, Maintenance, MaintenanceInbox, PendingFrame, QueueCounters};

use super::callbacks::call;
use super::slots::{CInput, COutput, DriveFunction, FrameLink, Link, Opaque, RawCommand, RawPin, RawTimer};
use super::{Given, Kept, RawCanFrame, check};
use crate::code::Code;

/// `quoring_binding_t`
#[repr(C)]
pub struct RawBinding<Tables, Program> {
    pub(super) tables: Tables,
    pub(super) program: Program,
}

impl<Tables, Program> Kept<RawBinding<Tables, Program>> {
    /// Returns the part that an interrupt may use.
    pub fn tables(&self) -> Result<&'static Tables, Code> {
        // SAFETY: the binding is static, and all fields of its tables are cells or atomics.
        check(self.0).map(|()| unsafe { &(*self.0).tables })
    }

    /// Returns the part that only the loop uses.
    pub fn program(&self) -> Result<Shared<Program>, Code> {
        // SAFETY: the caller has a binding there.
        check(self.0).map(|()| Shared(unsafe { &raw mut (*self.0).program }))
    }
}

/// A value that the caller's functions also change. Borrow it only between their calls.
pub struct Shared<T>(*mut T);

impl<T> Shared<T> {
    pub const fn get(&mut self) -> &mut T {
        // SAFETY: the pointer is checked, and no borrow spans a callback that uses the value.
        unsafe { &mut *self.0 }
    }
}

/// `quoring_tables_t`. `Parts` is the code of the optional parts, and the other two parameters are
/// the states of those slots. An interrupt reads nothing but `is_open` until that is set, and the
/// lists are complete by then.
#[repr(C)]
pub struct RawTables<Parts, Timer: 'static, Command: 'static> {
    pub(super) inputs: FrameLink,
    pub(super) command_inputs: FrameLink,
    pub(super) outputs: FrameLink,
    pub(super) pins: Link<RawPin>,
    pub(super) timers: Link<RawTimer<Timer>>,
    /// The commands that are in flight or have just ended.
    pub commands: Link<RawCommand<Command>>,
    pub queue: Link<RawQueue>,
    pub parts: Parts,
    pub(super) stop_command: Cell<*const u8>,
    pub(super) stop_size: Cell<usize>,
    pub health_id: Cell<u32>,
    pub service_flags: Cell<u8>,
    pub(super) data_bytes: Cell<u8>,
    pub omits_service: Cell<u8>,
    pub omits_stop: Cell<u8>,
    pub is_open: AtomicBool,
    pub inbox: MaintenanceInbox,
    pub maintenance: Opaque<Late<Maintenance>, 45>,
}

impl<Parts, Timer, Command> RawTables<Parts, Timer, Command> {
    /// Returns `QUORING_DATA_BYTES`, if any list has an item.
    pub const fn width(&self) -> usize {
        self.data_bytes.get() as usize
    }

    pub fn inputs(&self) -> impl Iterator<Item = CInput> {
        // SAFETY: `controller.c` sets the width before it lists an input there.
        unsafe { self.inputs.inputs(self.width()) }
    }

    pub fn command_inputs(&self) -> impl Iterator<Item = CInput> {
        // SAFETY: `controller.c` lists only command inputs there.
        unsafe { self.command_inputs.command_inputs() }
    }

    pub fn outputs(&self) -> impl Iterator<Item = COutput> {
        // SAFETY: `controller.c` sets the width before it lists an output there.
        unsafe { self.outputs.outputs(self.width()) }
    }

    pub fn pins(&self) -> impl Iterator<Item = &'static RawPin> + use<Parts, Timer, Command> {
        iter::successors(self.pins.get(), |pin| pin.own.next.get())
    }

    pub fn timers(&self) -> impl Iterator<Item = &'static RawTimer<Timer>> + use<Parts, Timer, Command> {
        iter::successors(self.timers.get(), |timer| timer.own.next.get())
    }

    /// Returns the bytes of the stop command, if the product has named one.
    pub fn stop_command(&self) -> Option<&'static [u8]> {
        let bytes = self.stop_command.get();
        // SAFETY: the program keeps this many bytes there, and does not change them.
        (!bytes.is_null()).then(|| unsafe { slice::from_raw_parts(bytes, self.stop_size.get()) })
    }

    pub fn command_queue(&self) -> Option<CommandQueue<'static>> {
        let (queue, width) = (self.queue.get()?, self.width());
        let capacity = queue.capacity.get();
        // SAFETY: `controller.c` has this many rows there, which only the library uses.
        let rows = unsafe { slice::from_raw_parts(queue.rows.get(), capacity * CommandQueue::row_size(width)) };
        const { assert!(size_of::<PendingFrame>() <= 8 * PENDING_WORDS, "enlarge it in the header") };
        // SAFETY: it also has this many words for each row, which start as zeros.
        let pending = unsafe { slice::from_raw_parts(queue.pending.get(), capacity) };
        Some(CommandQueue::new(&queue.counters, rows, pending, width))
    }
}

/// `QUORING_PENDING_WORDS`
pub(super) const PENDING_WORDS: usize = 4;

type MaskFilter = Option<unsafe extern "C" fn(u8, u32, u32, u8, Callback) -> Code>;
type ExactFilter = Option<unsafe extern "C" fn(u8, u32, u8, Callback) -> Code>;

/// `quoring_queue_t`
#[repr(C)]
pub struct RawQueue {
    pub(super) rows: Cell<*const AtomicU8>,
    pub(super) pending: Cell<*const Cell<PendingFrame>>,
    pub(super) capacity: Cell<usize>,
    pub(super) is_repeat: Cell<Option<unsafe extern "C" fn(*const u8, usize) -> bool>>,
    pub(super) add_filter: Cell<MaskFilter>,
    pub(super) add_exact_filter: Cell<ExactFilter>,
    pub(super) on_overrun: Cell<Callback>,
    pub(super) counters: QueueCounters,
    pub has_filters: Cell<u8>,
    /// The size of a frame whose data was ignored, or 0; and the number of its command input.
    pub ignored_size: Cell<u8>,
    pub ignored_input: Cell<u16>,
}

impl RawQueue {
    pub const fn has_repeat_filter(&self) -> bool {
        self.is_repeat.get().is_some()
    }

    pub fn is_repeat(&self, command: &[u8]) -> bool {
        call!(self.is_repeat.get(), (command.as_ptr(), command.len()), false)
    }

    /// Lets the port add a filter, if it can.
    pub fn add_port_filter(&self, bus: u8, id: u32, mask: u32, flags: u8) -> Code {
        call!(self.add_filter.get(), (bus, id, mask, flags, self.on_overrun.get()), Code::OK)
    }

    pub fn add_exact_filter(&self, bus: u8, id: u32, flags: u8) -> Code {
        call!(self.add_exact_filter.get(), (bus, id, flags, self.on_overrun.get()), Code::E_CALLBACK)
    }
}

/// A function that starts a node, whose handle has the type `Node`, with a `Config`.
#[repr(transparent)]
#[derive(Clone, Copy)]
pub struct StartFunction<Node, Config>(
    pub(super) Option<unsafe extern "C" fn(*mut Node, *mut c_void, usize, Config) -> Code>,
);

impl<Node, Config> StartFunction<Node, Config> {
    pub fn run(self, node: &mut Node, board: &RawBoard, config: Config) -> Code {
        call!(self.0, (node, board.memory, board.memory_size, config), Code::E_CALLBACK)
    }
}

/// `quoring_control_t`
#[repr(transparent)]
#[derive(Clone, Copy)]
pub struct ControlFunction(pub(super) Option<unsafe extern "C" fn(u64)>);

impl ControlFunction {
    pub fn run(self, now: u64) {
        call!(self.0, (now), ());
    }
}

/// An optional function without arguments, whose result has the type `R`.
#[repr(transparent)]
pub struct Callback<R = ()>(pub(super) Option<unsafe extern "C" fn() -> R>);

impl<R> Clone for Callback<R> {
    fn clone(&self) -> Self {
        *self
    }
}

impl<R> Copy for Callback<R> {}

impl<R> Callback<R> {
    pub const fn is_present(&self) -> bool {
        self.0.is_some()
    }

    pub fn run(&self) -> Option<R> {
        // SAFETY: the function has the type that the header declares.
        self.0.map(|function| unsafe { function() })
    }
}

type SendFunction = Option<unsafe extern "C" fn(*const RawCanFrame, u8, u64) -> Code>;

/// `quoring_board_t`
#[repr(C)]
pub struct RawBoard {
    pub(super) memory: *mut c_void,
    pub(super) memory_size: usize,
    pub(super) send_until: [SendFunction; 2],
    pub drive_until: DriveFunction,
    pub release_us: u32,
    pub feed_watchdog: Callback,
    pub is_begin_pressed: Callback<bool>,
    pub is_erase_pressed: Callback<bool>,
    pub reset: Callback,
}

impl RawBoard {
    /// Returns the node's memory, and its size.
    pub const fn memory(&self) -> (Given, usize) {
        (Given(self.memory.cast()), self.memory_size)
    }

    pub fn has_bus(&self, bus: u8) -> bool {
        self.send_until.get(usize::from(bus)).is_some_and(Option::is_some)
    }

    pub fn send_until(&self, bus: u8, frame: &RawCanFrame, flags: u8, end: u64) -> Code {
        call!(self.send_until.get(usize::from(bus)).copied().flatten(), (frame, flags, end), Code::E_CALLBACK)
    }
}
