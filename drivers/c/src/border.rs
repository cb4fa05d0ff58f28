//! The border to C: the exported symbols, and all uses of the caller's pointers and functions.
//!
//! Only C creates values of the pointer types here, so each keeps what `quoring.h` says about it.
//! Null is checked, but sizes and lifetimes cannot be. Structures are copied at any alignment,
//! because some allocators align to 4 bytes only.

#[cfg(test)]
mod tests;

use core::ffi::{c_char, c_void};
use core::mem::MaybeUninit;
use core::{ptr, slice};

use quoring::RESPONSE_LIMIT;

use crate::code::Code;
use crate::config::{RawApp, RawClock, RawConfig, RawFlash, RawLink};
use crate::functions;
use crate::node::CNode;
use crate::reports::{RawCounter, RawEvent, RawPeer, RawStatus};

/// Exports each of `functions` under the name that the header gives it.
macro_rules! export {
    ($($symbol:ident = $function:ident($($name:ident: $type:ty),*) -> $result:ty;)*) => {$(
        #[unsafe(no_mangle)]
        pub extern "C" fn $symbol($($name: $type),*) -> $result {
            functions::$function($($name),*).into()
        }
    )*};
}

export! {
    quoring_text = text(result: Code) -> *const c_char;
    quoring_memory = memory(config: In<RawConfig>) -> usize;
    quoring_command_limit = command_limit(config: In<RawConfig>) -> usize;
    quoring_start_abi1 = start(node: Out<Handle>, memory: Given, size: usize, config: In<RawConfig>) -> Code;
    quoring_start_holding_generations_abi1 =
        start_holding_generations(node: Out<Handle>, memory: Given, size: usize, config: In<RawConfig>) -> Code;
    quoring_start_without_key_abi1 =
        start_without_key(node: Out<Handle>, memory: Given, size: usize, config: In<RawConfig>) -> Code;
    quoring_start_holding_without_key_abi1 =
        start_holding_without_key(node: Out<Handle>, memory: Given, size: usize, config: In<RawConfig>) -> Code;
    quoring_poll = poll(node: Handle) -> u64;
    quoring_format = format(memory: Given, size: usize, config: In<RawConfig>) -> Code;
    quoring_log_tag = log_tag(node: Handle) -> u32;
    quoring_format_log = format_log(memory: Given, size: usize, config: In<RawConfig>, tag: u32) -> Code;
    quoring_continue_log =
        continue_log(memory: Given, size: usize, config: In<RawConfig>, voters: u32, tag: u32) -> Code;
    quoring_continue_after_loss =
        continue_after_loss(memory: Given, size: usize, config: In<RawConfig>, voters: u32, number: u32) -> Code;
    quoring_submit = submit(node: Handle, command: In<u8>, size: usize) -> Code;
    quoring_submit_within = submit_within(node: Handle, command: In<u8>, size: usize, micros: u32) -> Code;
    quoring_read = read(node: Handle) -> Code;
    quoring_transfer = transfer(node: Handle, to: u8) -> Code;
    quoring_transfer_at_once = transfer_at_once(node: Handle, to: u8) -> Code;
    quoring_set_members = set_members(node: Handle, voters: u32, learners: u32) -> Code;
    quoring_result = result(node: Handle, request: i32, response: Out<u8>, size: Out<usize>) -> Code;
    quoring_cancel = cancel(node: Handle, request: i32) -> Code;
    quoring_forget = forget(node: Handle, request: i32) -> Code;
    quoring_may_drive = may_drive(node: Handle, now: u64) -> bool;
    quoring_drive_end = drive_end(node: Handle) -> u64;
    quoring_propose_in_term = propose_in_term(node: Handle, token: u32, command: In<u8>, size: usize) -> Code;
    quoring_drive_token = drive_token(node: Handle, now: u64) -> u32;
    quoring_fit_until = fit_until(node: Handle, deadline: u64) -> Code;
    quoring_set_application_timeout = set_application_timeout(node: Handle, micros: u64) -> Code;
    quoring_set_shortest_erase = set_shortest_erase(node: Handle, micros: u32) -> Code;
    quoring_check_clock = check_clock(config: In<RawConfig>, shortest: u32, action: Action, context: UserData) -> Code;
    quoring_status = status(node: Handle, status: Out<RawStatus>) -> Code;
    quoring_peer = peer(node: Handle, id: u8, peer: Out<RawPeer>) -> Code;
    quoring_waits_for = waits_for(node: Handle, text: Out<u8>, size: usize) -> Code;
    quoring_event = event(node: Handle, event: Out<RawEvent>) -> Code;
    quoring_event_text = event_text(kind: u8) -> *const c_char;
    quoring_counter = counter(node: Handle, number: u32, counter: Out<RawCounter>) -> Code;
    quoring_suspect_leader = suspect_leader(node: Handle) -> Code;
    quoring_version = version() -> u32;
    quoring_crc32c = crc32c(crc: u32, bytes: In<u8>, size: usize) -> u32;
}

/// A pointer to values that the caller passes, valid during the call.
#[repr(transparent)]
pub struct In<T>(*const T);

/// A pointer to space for results, valid during the call.
#[repr(transparent)]
pub struct Out<T>(*mut T);

/// A pointer to memory that the caller gives away.
#[repr(transparent)]
pub struct Given(*mut MaybeUninit<u8>);

/// A pointer to a running node, or null.
#[repr(transparent)]
#[derive(Clone, Copy)]
pub struct Handle(*const CNode);

fn check<T>(pointer: *const T) -> Result<(), Code> {
    if !pointer.is_null() && pointer.is_aligned() { Ok(()) } else { Err(Code::E_ARGUMENT) }
}

impl In<RawConfig> {
    pub fn get(&self) -> Result<RawConfig, Code> {
        check(self.0.cast::<u8>())?;
        // SAFETY: the structure begins with its size in all versions.
        if unsafe { self.0.cast::<usize>().read_unaligned() } != size_of::<RawConfig>() {
            return Err(Code::E_VERSION);
        }
        // SAFETY: the structure has this size, and any bits are valid for its fields.
        Ok(unsafe { self.0.read_unaligned() })
    }
}

impl In<u8> {
    pub const fn is_null(&self) -> bool {
        self.0.is_null()
    }

    /// Returns the bytes. `size` is the number that the caller has passed with them.
    pub fn bytes(&self, size: usize) -> Result<&[u8], Code> {
        match size.cast_signed() {
            0 => Ok(&[]),
            // SAFETY: the caller has this many bytes there, and does not change them meanwhile.
            1.. => check(self.0).map(|()| unsafe { slice::from_raw_parts(self.0, size) }),
            _ => Err(Code::E_TOO_LARGE),
        }
    }
}

impl<T> Out<T> {
    pub fn check(&self) -> Result<(), Code> {
        check(self.0.cast::<u8>())
    }

    pub const fn is_null(&self) -> bool {
        self.0.is_null()
    }

    pub fn write(&self, value: T) -> Result<(), Code> {
        // SAFETY: the caller has space for one value there.
        self.check().map(|()| unsafe { self.0.write_unaligned(value) })
    }
}

impl Out<Handle> {
    /// Writes the pointer at once and as a whole, because an interrupt may read it.
    pub fn publish(&self, node: Handle) -> Result<(), Code> {
        // SAFETY: the caller has space for a pointer there, and it is aligned.
        check(self.0).map(|()| unsafe { self.0.write_volatile(node) })
    }
}

impl Out<u8> {
    /// Writes bytes from `offset` on. They end within the size that the header or the caller names.
    pub fn write_at(&self, offset: usize, bytes: &[u8]) -> Result<(), Code> {
        // SAFETY: the caller has space for them, outside of the node.
        self.check().map(|()| unsafe { self.0.add(offset).copy_from_nonoverlapping(bytes.as_ptr(), bytes.len()) })
    }
}

impl Given {
    /// Returns the memory. `size` is the number that the caller has passed with it.
    pub fn bytes(self, size: usize) -> Result<&'static mut [MaybeUninit<u8>], Code> {
        check(self.0)?;
        isize::try_from(size).map_err(|_| Code::E_MEMORY)?;
        // SAFETY: the caller leaves the memory alone for as long as it uses the node. All
        // references into it are stored in it, so none is used after that.
        Ok(unsafe { slice::from_raw_parts_mut(self.0, size) })
    }
}

impl Handle {
    pub const NONE: Self = Self(ptr::null());

    pub const fn new(node: &'static CNode) -> Self {
        Self(node)
    }

    pub fn get(self) -> Result<&'static CNode, Code> {
        // SAFETY: the pointer comes from `new`, and the caller has not started another node there.
        check(self.0).map(|()| unsafe { &*self.0 })
    }
}

/// A pointer that is passed to the caller's functions.
pub type UserData = *mut c_void;

/// The functions of `quoring_flash_t`.
#[repr(C)]
#[derive(Clone, Copy)]
pub struct FlashFunctions {
    read: Option<unsafe extern "C" fn(UserData, u32, *mut u8, usize) -> Code>,
    write: Option<unsafe extern "C" fn(UserData, u32, *const u8, usize) -> Code>,
    erase: Option<unsafe extern "C" fn(UserData, u32) -> Code>,
    sync: Option<unsafe extern "C" fn(UserData) -> Code>,
}

/// The functions of `quoring_link_t`.
#[repr(C)]
#[derive(Clone, Copy)]
pub struct LinkFunctions {
    send: Option<unsafe extern "C" fn(UserData, u8, *const u8, usize) -> Code>,
    receive: Option<unsafe extern "C" fn(UserData, *mut u8, usize) -> usize>,
}

/// The functions and the state of `quoring_app_t`.
#[repr(C)]
#[derive(Clone, Copy)]
pub struct AppFunctions {
    apply: Option<unsafe extern "C" fn(UserData, *const u8, usize, *mut u8) -> usize>,
    state: *mut u8,
    state_size: usize,
    save: Option<unsafe extern "C" fn(UserData, usize, *mut u8, usize) -> usize>,
    restore: Option<unsafe extern "C" fn(UserData, usize, *const u8, usize) -> Code>,
}

/// The function `now_us`.
#[repr(transparent)]
#[derive(Clone, Copy)]
pub struct ClockFunction(Option<unsafe extern "C" fn(UserData) -> u64>);

/// The function during which `quoring_check_clock` measures the time.
#[repr(transparent)]
pub struct Action(Option<unsafe extern "C" fn(UserData) -> Code>);

/// Calls a function of the caller, or returns `$missing`.
macro_rules! call {
    ($function:expr, $arguments:tt, $missing:expr) => {
        // SAFETY: the function has the type that the header declares, and keeps to its buffers.
        $function.map_or($missing, |function| unsafe { function $arguments })
    };
}

impl RawConfig {
    /// Returns whether all necessary functions are there.
    pub const fn has_callbacks(&self) -> bool {
        let (flash, link, app) = (&self.flash.functions, &self.link.functions, &self.app.functions);
        let has_flash = flash.read.is_some() && flash.write.is_some();
        let can_erase = flash.erase.is_some() || self.flash.overwrites != 0;
        let has_link = link.send.is_some() && link.receive.is_some();
        has_flash && can_erase && has_link && app.apply.is_some() && self.clock.now.0.is_some()
    }
}

impl Action {
    pub fn run(&self, context: UserData) -> Code {
        call!(self.0, (context), Code::E_ARGUMENT)
    }
}

impl RawClock {
    pub fn now(&self) -> u64 {
        call!(self.now.0, (self.context), 0)
    }
}

impl RawFlash {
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
    pub fn send(&self, to: u8, frame: &[u8]) -> Code {
        call!(self.functions.send, (self.context, to, frame.as_ptr(), frame.len()), Code::E_CALLBACK)
    }

    pub fn receive(&self, frame: &mut [u8]) -> usize {
        call!(self.functions.receive, (self.context, frame.as_mut_ptr(), frame.len()), 0)
    }
}

impl RawApp {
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

/// Raises a fault, like `__builtin_trap`. The firmware's fault handler or its watchdog then resets
/// the board, which is safe at any instant. Only a bug in Quoring leads here.
#[cfg(not(test))]
#[panic_handler]
fn panic(_: &core::panic::PanicInfo<'_>) -> ! {
    // SAFETY: each of these is an undefined instruction, and nothing else.
    #[cfg(not(target_family = "wasm"))]
    unsafe {
        #[cfg(any(target_arch = "arm", target_arch = "aarch64"))]
        core::arch::asm!("udf #254");
        #[cfg(any(target_arch = "riscv32", target_arch = "riscv64"))]
        core::arch::asm!("unimp");
        #[cfg(any(target_arch = "x86", target_arch = "x86_64"))]
        core::arch::asm!("ud2");
    }
    loop {
        #[cfg(target_family = "wasm")]
        core::arch::wasm32::unreachable();
    }
}
