//! The structures of `quoring_binding.h` with functions of the caller, and `quoring_board_t`.

use core::ffi::c_void;
use core::ptr;

use quoring::parts::controller::{InputHistory, PinState};

use super::callbacks::call;
use super::{Given, In, Kept, Out, RawCanFrame};
use crate::code::Code;

/// An input, an output or a pin in one of the caller's lists.
#[repr(transparent)]
#[derive(Clone, Copy)]
pub struct Cursor(*mut c_void);

impl Cursor {
    /// The place before the first item.
    pub const START: Self = Self(ptr::null_mut());
}

/// `quoring_binding_frame_t`
#[repr(C)]
#[derive(Clone, Copy, Default)]
pub struct RawFrame {
    pub id: u32,
    pub size: u8,
    pub flags: u8,
    pub bus: u8,
}

/// `quoring_binding_input_t`
#[repr(C)]
pub struct RawInput {
    pub frame: RawFrame,
    pub timeout_us: u32,
    pub last_size: u8,
    pub has_frame: u8,
    pub is_monitored: u8,
    pub has_overflowed: u8,
    pub is_live: u8,
    pub history: Kept<InputHistory>,
    pub age_us: Out<u64>,
    pub is_missing: Out<bool>,
}

/// `quoring_binding_output_t`
#[repr(C)]
pub struct RawOutput {
    pub frame: RawFrame,
    pub period_us: u32,
    pub min_interval_us: u32,
    pub has_changed: u8,
    pub has_data: u8,
    pub data: In<u8>,
    pub due_us: Kept<u64>,
}

/// `quoring_binding_pin_t`
#[repr(C)]
pub struct RawPin {
    pub(super) drive_until: Option<unsafe extern "C" fn(u64)>,
    pub release_us: u32,
    pub min_off_us: u32,
    pub state: Kept<PinState>,
}

impl RawPin {
    pub const fn is_present(&self) -> bool {
        self.drive_until.is_some()
    }

    pub fn drive_until(&self, end: u64) {
        call!(self.drive_until, (end), ());
    }
}

/// `quoring_binding_queued_t`
#[repr(C)]
pub struct RawQueued {
    pub frame: RawFrame,
    pub within_us: u32,
    pub age_us: u32,
    pub queued: u32,
    pub capacity: u32,
    pub has_filter: u8,
    pub is_repeat: u8,
    pub command: [u8; 65],
}

/// A structure of integers and raw pointers, which a callback fills in.
pub trait Description: Sized {
    fn zeroed() -> Self {
        // SAFETY: the types below consist of integers, raw pointers and optional functions.
        unsafe { core::mem::zeroed() }
    }
}

impl Description for RawInput {}
impl Description for RawOutput {}
impl Description for RawPin {}
impl Description for RawQueued {}

/// A function that walks one of the caller's lists.
#[repr(transparent)]
pub struct NextFunction<T>(Option<unsafe extern "C" fn(Cursor, *mut T) -> Cursor>);

impl<T: Description> NextFunction<T> {
    /// Moves to the next item, and returns its description.
    pub fn next(&self, cursor: &mut Cursor) -> Option<T> {
        let mut item = T::zeroed();
        *cursor = call!(self.0, (*cursor, &raw mut item), Cursor::START);
        (!cursor.0.is_null()).then_some(item)
    }
}

/// `quoring_binding_calls_t`
#[repr(C)]
pub struct RawCalls {
    pub(super) start: Option<unsafe extern "C" fn() -> Code>,
    pub(super) control: Option<unsafe extern "C" fn(u64) -> bool>,
    pub next_input: NextFunction<RawInput>,
    pub next_output: NextFunction<RawOutput>,
    pub next_pin: NextFunction<RawPin>,
    pub(super) note_sent: Option<unsafe extern "C" fn(Cursor)>,
}

impl RawCalls {
    pub fn start(&self) -> Code {
        call!(self.start, (), Code::E_CALLBACK)
    }

    pub fn control(&self, now: u64) -> bool {
        call!(self.control, (now), false)
    }

    pub fn note_sent(&self, output: Cursor) {
        call!(self.note_sent, (output), ());
    }
}

/// `quoring_binding_queue_t`
#[repr(C)]
pub struct RawQueue {
    pub next_input: NextFunction<RawInput>,
    pub(super) stamp: Option<unsafe extern "C" fn(u64)>,
    pub(super) peek: Option<unsafe extern "C" fn(*mut RawQueued) -> bool>,
    pub(super) pop: Callback,
}

impl RawQueue {
    pub fn stamp(&self, now: u64) {
        call!(self.stamp, (now), ());
    }

    pub fn peek(&self) -> Option<RawQueued> {
        let mut oldest = RawQueued::zeroed();
        call!(self.peek, (&raw mut oldest), false).then_some(oldest)
    }

    pub fn pop(&self) {
        self.pop.run();
    }
}

/// An optional function without arguments, whose result has the type `R`.
#[repr(transparent)]
#[derive(Clone, Copy)]
pub struct Callback<R = ()>(Option<unsafe extern "C" fn() -> R>);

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
    pub(super) drive_until: Option<unsafe extern "C" fn(u64)>,
    pub(super) release_us: u32,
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
