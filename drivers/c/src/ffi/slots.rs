//! The product's structures in `quoring_controller.h`, and the slots in their fields `own`.
//!
//! They are static, and the product writes to them between two calls. So the library has only
//! shared references to them. The offset of all that follows `data` depends on
//! `QUORING_DATA_BYTES`, which each program chooses.

use core::cell::{Cell, UnsafeCell};
use core::marker::PhantomData;
use core::mem::MaybeUninit;
use core::sync::atomic::AtomicU8;
use core::{iter, ptr, slice};

use quoring::parts::controller::{InputMailbox, InputState, OutputState, PinState};
use quoring::state::RESPONSE_LIMIT;

use super::callbacks::call;
use super::{Out, UserData};
use crate::code::Code;

/// `QUORING_SLOT_...`
pub const MONITORED: u32 = 1;
pub const LIVE: u32 = 2;
pub const COMMAND: u32 = 4;
pub const OPTIONAL: u32 = 8;

/// Words of the caller that contain a `T`, which must be valid as zeros. Only the loop uses them.
#[repr(transparent)]
pub struct Opaque<T, const WORDS: usize>(UnsafeCell<[MaybeUninit<u64>; WORDS]>, PhantomData<T>);

impl<T, const WORDS: usize> Opaque<T, WORDS> {
    const fn as_ptr(&self) -> *mut T {
        const { assert!(size_of::<T>() <= 8 * WORDS && align_of::<T>() <= align_of::<u64>(), "enlarge it in the header") };
        self.0.get().cast()
    }

    /// Lends the value. `access` must not reach it again, so no callback may start a cycle.
    pub fn update(&self, access: impl FnOnce(&mut T)) {
        // SAFETY: the words are zeros or a `T`, and nothing else borrows them.
        access(unsafe { &mut *self.as_ptr() });
    }
}

impl<T: Copy, const WORDS: usize> Opaque<T, WORDS> {
    pub const fn get(&self) -> T {
        // SAFETY: the words are zeros or come from `set`, and nothing borrows them.
        unsafe { self.as_ptr().read() }
    }

    #[inline(never)] // Inlined, the copy would link `memmove`.
    pub const fn set(&self, value: T) {
        // SAFETY: the words have space for it, and nothing borrows them.
        unsafe { self.as_ptr().copy_from_nonoverlapping(&raw const value, 1) };
    }
}

/// The first fields of an input, a command input or an output.
#[repr(C)]
pub struct RawFrame {
    pub id: Cell<u32>,
    pub size: Cell<u8>,
    pub flags: Cell<u8>,
    pub bus: Cell<u8>,
    /// It is padding, except in a command input.
    pub(super) tag: Cell<MaybeUninit<u8>>,
    /// `timeout_us`, `within_us` or `period_us`
    pub time_us: Cell<u32>,
}

/// A link in a list of these three kinds of structures.
#[repr(transparent)]
pub struct FrameLink(pub(super) Cell<*mut RawFrame>);

/// `quoring_match_t`
#[repr(C)]
pub struct RawMatch {
    pub id_mask: Cell<u32>,
    pub position: Cell<u8>,
    pub mask: Cell<u8>,
    pub value: Cell<u8>,
    pub received_id: Cell<u32>,
    pub(super) input: FrameLink,
}

/// `quoring_input_slot_t`
#[repr(C)]
pub struct RawInputSlot {
    pub(super) next: FrameLink,
    pub matching: Cell<Option<&'static RawMatch>>,
    pub kind: Cell<u32>,
    pub mailbox: InputMailbox,
    pub(super) state: Opaque<InputState, 6>,
}

/// The fields of an input after its data. The bytes of the mailbox follow them.
#[repr(C)]
pub struct RawInputResults {
    pub age_us: Cell<u64>,
    pub count: Cell<u32>,
    pub is_missing: Cell<u8>,
    pub(super) slot: RawInputSlot,
}

/// `quoring_output_slot_t`. The data that the product has set last follows it.
#[repr(C)]
pub struct RawOutputSlot {
    pub(super) next: FrameLink,
    /// The first field of `quoring_change_t`.
    pub min_interval_us: Cell<Option<&'static Cell<u32>>>,
    pub kind: Cell<u32>,
    pub(super) state: Opaque<OutputState, 3>,
}

/// Returns where C places a `T` that follows the first fields and `width` bytes of data.
pub(super) const fn offset_after_data<T>(width: usize) -> usize {
    (size_of::<RawFrame>() + width).next_multiple_of(align_of::<T>())
}

const fn after_data<T>(frame: *mut RawFrame, width: usize) -> *mut T {
    frame.wrapping_byte_add(offset_after_data::<T>(width)).cast()
}

/// A `quoring_input_t` or `quoring_command_input_t`.
#[derive(Clone, Copy)]
pub struct CInput {
    pub frame: &'static RawFrame,
    pub slot: &'static RawInputSlot,
    /// A command input has neither results nor data.
    pub results: Option<&'static RawInputResults>,
    pub received: &'static [AtomicU8],
    raw: *mut RawFrame,
}

impl CInput {
    /// Returns whether its match, if it has one, has been added with no other input since.
    pub fn owns_match(&self) -> bool {
        self.slot.matching.get().is_none_or(|matching| matching.input.0.get() == self.raw)
    }

    /// Returns the tag of a command input, and otherwise 0.
    pub fn tag(&self) -> u8 {
        // SAFETY: a command input has a field there.
        if self.results.is_none() { unsafe { self.frame.tag.get().assume_init() } } else { 0 }
    }

    /// Returns whether it is a command input with `may_be_lost`.
    pub fn may_be_lost(&self) -> bool {
        // SAFETY: in a command input, that field follows the first fields.
        self.results.is_none() && unsafe { self.raw.add(1).cast::<u8>().read() } != 0
    }

    /// Lends the state and the product's `data`. `access` must not call the program.
    pub fn update(&self, access: impl FnOnce(&mut InputState, &mut [u8])) {
        // SAFETY: the input has as many bytes of data as its mailbox. No interrupt uses them, and
        // the product does not run meanwhile.
        let data = unsafe { slice::from_raw_parts_mut(self.raw.add(1).cast(), self.received.len()) };
        self.slot.state.update(|state| access(state, data));
    }
}

/// A `quoring_output_t`.
pub struct COutput {
    pub frame: &'static RawFrame,
    pub slot: &'static RawOutputSlot,
    raw: *mut RawFrame,
    width: usize,
}

impl COutput {
    /// Returns the product's `data`. The program must not run while it is borrowed.
    pub const fn data(&self) -> &[u8] {
        // SAFETY: the output has this many bytes there.
        unsafe { slice::from_raw_parts(self.raw.add(1).cast(), self.width) }
    }

    /// Lends the state, and the data that the product has set last.
    pub fn update(&self, access: impl FnOnce(&mut OutputState, &mut [u8])) {
        let last = after_data::<RawOutputSlot>(self.raw, self.width).wrapping_add(1).cast();
        // SAFETY: these bytes are in `own`. Only a cycle uses them, and no callback starts one.
        let last = unsafe { slice::from_raw_parts_mut(last, self.width) };
        self.slot.state.update(|state| access(state, last));
    }
}

impl FrameLink {
    /// Walks a list. `open` returns an item and its link.
    #[inline(always)]
    fn walk<T>(&self, open: impl Fn(*mut RawFrame) -> (T, &'static Self)) -> impl Iterator<Item = T> {
        let mut next = self.0.get();
        iter::from_fn(move || {
            let (item, link) = (!next.is_null()).then(|| open(next))?;
            next = link.0.get();
            Some(item)
        })
    }

    /// # Safety
    /// It is the list of the inputs, which have `width` bytes of data.
    pub(super) unsafe fn inputs(&self, width: usize) -> impl Iterator<Item = CInput> {
        self.walk(move |raw| {
            let results = after_data::<RawInputResults>(raw, width);
            // SAFETY: the header gives a static input these parts.
            let (frame, results, received) =
                unsafe { (&*raw, &*results, slice::from_raw_parts(results.add(1).cast(), width)) };
            (CInput { frame, slot: &results.slot, results: Some(results), received, raw }, &results.slot.next)
        })
    }

    /// # Safety
    /// It is the list of the command inputs.
    pub(super) unsafe fn command_inputs(&self) -> impl Iterator<Item = CInput> {
        self.walk(|raw| {
            // SAFETY: the header gives a static command input these parts.
            let (frame, slot) = unsafe { (&*raw, &*after_data::<RawInputSlot>(raw, size_of::<bool>())) };
            (CInput { frame, slot, results: None, received: &[], raw }, &slot.next)
        })
    }

    /// # Safety
    /// It is the list of the outputs, which have `width` bytes of data.
    pub(super) unsafe fn outputs(&self, width: usize) -> impl Iterator<Item = COutput> {
        self.walk(move |raw| {
            // SAFETY: the header gives a static output these parts.
            let (frame, slot) = unsafe { (&*raw, &*after_data::<RawOutputSlot>(raw, width)) };
            (COutput { frame, slot, raw, width }, &slot.next)
        })
    }
}

/// A link in a list of structures whose size is fixed.
pub type Link<T> = Cell<Option<&'static T>>;

/// A function that keeps a pin on until a time.
#[repr(transparent)]
#[derive(Clone, Copy)]
pub struct DriveFunction(Option<unsafe extern "C" fn(u64)>);

impl DriveFunction {
    pub const fn is_present(self) -> bool {
        self.0.is_some()
    }

    pub fn run(self, end: u64) {
        call!(self.0, (end), ());
    }
}

/// `quoring_pin_t`
#[repr(C)]
pub struct RawPin {
    pub drive_until: Cell<DriveFunction>,
    pub release_us: Cell<u32>,
    pub min_off_us: Cell<u32>,
    pub own: RawSlot<Self, PinState>,
}

/// `quoring_timer_t`, whose state has the type `T`.
#[repr(C)]
pub struct RawTimer<T: 'static> {
    pub(super) deadline: Cell<Option<unsafe extern "C" fn(UserData) -> u64>>,
    pub end_us: Cell<u64>,
    pub own: RawSlot<Self, T>,
}

impl<T> RawTimer<T> {
    pub const fn has_deadline(&self) -> bool {
        self.deadline.get().is_some()
    }

    #[cfg(feature = "time")]
    pub fn deadline(&self, context: UserData) -> u64 {
        call!(self.deadline.get(), (context), 0)
    }
}

/// `quoring_slot_t`, in an `Item`.
#[repr(C)]
pub struct RawSlot<Item: 'static, T> {
    pub next: Link<Item>,
    pub state: Opaque<T, 4>,
}

/// `quoring_command_t`
#[repr(C)]
pub struct RawCommand<State: 'static> {
    pub within_us: Cell<u32>,
    pub has_ended: Cell<u8>,
    pub result: Cell<Code>,
    pub(super) response: UnsafeCell<[u8; RESPONSE_LIMIT]>,
    pub(super) response_size: UnsafeCell<usize>,
    pub next: Link<Self>,
    pub state: Opaque<State, 4>,
}

impl<State> RawCommand<State> {
    pub fn set_response(&self, response: &[u8]) {
        // The pointers are those of the fields, and no response is longer.
        _ = Out(self.response.get().cast::<u8>()).write_at(0, response.get(..RESPONSE_LIMIT).unwrap_or(response));
        _ = Out(self.response_size.get()).write(response.len());
    }

    pub fn is(&self, other: &Self) -> bool {
        ptr::eq(self, other)
    }
}
