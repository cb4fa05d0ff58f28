//! Calls to the caller's callbacks.

use core::{ptr, slice};

use quoring::state::RESPONSE_LIMIT;

#[cfg(feature = "time")]
use super::structures::{DeadlineFunction, TimerFunctions};
use super::structures::{
    IdleFunction, RawApp, RawCan, RawCanFrame, RawClock, RawFlash, RawHooks, RawLink, RawRs485, UserData,
};
use crate::code::Code;

/// The function during which `quoring_check_clock` measures the time.
#[repr(transparent)]
pub struct Action(Option<unsafe extern "C" fn(UserData) -> Code>);

/// Calls a function of the caller, or returns `$missing`.
macro_rules! call {
    ($function:expr, $arguments:tt, $missing:expr) => {
        match $function {
            // SAFETY: the function has the type that the header declares, and keeps to its buffers.
            Some(function) => unsafe { function $arguments },
            None => $missing,
        }
    };
}
pub(super) use call;

impl Action {
    pub fn run(&self, context: UserData) -> Code {
        call!(self.0, (context), Code::E_ARGUMENT)
    }
}

impl RawClock {
    #[inline(never)] // It has a dozen callers.
    pub fn now(&self) -> u64 {
        call!(self.now.0, (self.context), 0)
    }
}

impl RawFlash {
    pub const fn can_read_and_write(&self) -> bool {
        self.functions.read.is_some() && self.functions.write.is_some()
    }

    pub fn read(&self, offset: u32, bytes: &mut [u8]) -> Code {
        call!(self.functions.read, (self.context, offset, bytes.as_mut_ptr(), bytes.len()), Code::E_CALLBACK)
    }

    pub fn write(&self, offset: u32, bytes: &[u8]) -> Code {
        call!(self.functions.write, (self.context, offset, bytes.as_ptr(), bytes.len()), Code::E_CALLBACK)
    }

    pub fn erase(&self, offset: u32) -> Code {
        call!(self.functions.erase, (self.context, offset), Code::OK)
    }

    pub fn sync(&self) -> Code {
        call!(self.functions.sync, (self.context), Code::OK)
    }
}

impl RawLink {
    pub const fn has_callbacks(&self) -> bool {
        self.functions.send.is_some() && self.functions.receive.is_some()
    }

    pub fn send(&self, to: u8, message: &[u8]) -> Code {
        call!(self.functions.send, (self.context, to, message.as_ptr(), message.len()), Code::E_CALLBACK)
    }

    pub fn receive(&self, buffer: &mut [u8]) -> usize {
        call!(self.functions.receive, (self.context, buffer.as_mut_ptr(), buffer.len()), 0)
    }
}

impl RawApp {
    pub const fn can_apply(&self) -> bool {
        self.functions.apply.is_some()
    }

    /// Returns whether there is exactly one way to copy the state.
    pub const fn has_state(&self) -> bool {
        match (self.functions.save, self.functions.restore) {
            (Some(_), Some(_)) => self.functions.state.is_null(),
            (None, None) => self.state_size() > 0,
            _ => false,
        }
    }

    /// Returns the size of a state in one piece; 0 if the caller copies it.
    pub const fn state_size(&self) -> usize {
        if self.functions.state.is_null() { 0 } else { self.functions.state_size }
    }

    /// Runs `access` on a state in one piece. No function of the caller runs meanwhile.
    pub fn with_state<R>(&self, access: impl FnOnce(&mut [u8]) -> R) -> R {
        let state = ptr::NonNull::new(self.functions.state).unwrap_or(ptr::NonNull::dangling());
        // SAFETY: the caller has a state of this size, which only `apply` changes.
        access(unsafe { slice::from_raw_parts_mut(state.as_ptr(), self.state_size()) })
    }

    pub fn apply(&self, command: &[u8], response: &mut [u8; RESPONSE_LIMIT]) -> usize {
        call!(self.functions.apply, (self.context, command.as_ptr(), command.len(), response.as_mut_ptr()), 0)
    }

    pub fn save(&self, offset: usize, bytes: &mut [u8]) -> usize {
        call!(self.functions.save, (self.context, offset, bytes.as_mut_ptr(), bytes.len()), 0)
    }

    pub fn restore(&self, offset: usize, bytes: &[u8]) -> Code {
        call!(self.functions.restore, (self.context, offset, bytes.as_ptr(), bytes.len()), Code::E_CALLBACK)
    }
}

impl RawCan {
    pub const fn has_callbacks(&self) -> bool {
        self.functions.send.is_some() && self.functions.receive.is_some()
    }

    pub fn send(&self, frame: &RawCanFrame) -> Code {
        call!(self.functions.send, (self.context, frame), Code::E_CALLBACK)
    }

    pub fn receive(&self, frame: &mut RawCanFrame) -> Code {
        call!(self.functions.receive, (self.context, frame), Code::E_CALLBACK)
    }

    pub fn state(&self) -> i32 {
        call!(self.functions.state, (self.context), 0)
    }
}

impl RawRs485 {
    pub const fn has_callbacks(&self) -> bool {
        self.functions.read.is_some() && self.functions.write.is_some()
    }

    pub fn read(&self, bytes: &mut [u8]) -> usize {
        call!(self.functions.read, (self.context, bytes.as_mut_ptr(), bytes.len()), 0)
    }

    pub fn write(&self, bytes: &[u8]) -> Code {
        call!(self.functions.write, (self.context, bytes.as_ptr(), bytes.len()), Code::E_CALLBACK)
    }
}

#[cfg(feature = "time")]
impl TimerFunctions {
    pub const fn has_both_or_none(&self) -> bool {
        self.deadline.is_some() == self.on_deadline.is_some()
    }

    pub const fn has_deadline(&self) -> bool {
        self.deadline.is_some()
    }

    pub fn deadline(&self, app: &RawApp) -> u64 {
        call!(self.deadline, (app.context), 0)
    }

    pub fn on_deadline(&self, app: &RawApp, time: u64) {
        call!(self.on_deadline, (app.context, time), ());
    }
}

#[cfg(feature = "time")]
impl DeadlineFunction {
    pub const fn is_present(self) -> bool {
        self.0.is_some()
    }

    pub fn run(self, app: &RawApp) -> u64 {
        call!(self.0, (app.context), 0)
    }
}

impl RawHooks {
    pub const NONE: Self = Self { idle: IdleFunction(None), context: ptr::null_mut() };

    pub const fn has_idle(&self) -> bool {
        self.idle.0.is_some()
    }

    pub fn idle(&self) {
        call!(self.idle.0, (self.context), ());
    }
}
