//! The border to C: the exported symbols, and all uses of the caller's pointers and functions.
//!
//! Only C creates values of the pointer types here, so each keeps what `quoring.h` says about it.
//! Null is checked, but sizes and lifetimes cannot be. Structures are copied at any alignment,
//! because some allocators align to 4 bytes only.

mod callbacks;
mod config;
#[cfg(test)]
mod tests;

use core::ffi::c_char;
use core::mem::MaybeUninit;
use core::{ptr, slice};

pub use self::callbacks::{
    Action, AppFunctions, CanFunctions, ClockFunction, FlashFunctions, IdleFunction, LineFunctions, LinkFunctions,
    TimerFunctions, UserData,
};
pub use self::config::{Addition, Extensible};
use crate::additions::can::{self, RawCan};
use crate::additions::digests::{self, RawDigests};
use crate::additions::rs485::{self, RawRs485};
use crate::additions::time::{self, RawTime};
use crate::additions::versions::{self, RawVersions};
use crate::additions::witness::{self, WitnessHandle};
use crate::application::RawEntry;
use crate::code::Code;
use crate::config::{RawConfig, RawHooks};
use crate::counters::RawCounter;
use crate::functions;
use crate::node::CNode;
use crate::reports::{RawEvent, RawPeer, RawStatus};

/// Exports functions of a module under the names that the headers give them.
macro_rules! export {
    ($module:ident: $($symbol:ident = $function:ident($($name:ident: $type:ty),*) -> $result:ty;)*) => {$(
        #[unsafe(no_mangle)]
        pub extern "C" fn $symbol($($name: $type),*) -> $result {
            $module::$function($($name),*).into()
        }
    )*};
}

export! {
    functions:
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
    quoring_add_hooks = add_hooks(config: Extensible, hooks: In<Addition<RawHooks>>) -> Code;
    quoring_wait_ticks = wait_ticks(next: u64, now: u64, tick: u32) -> u32;
    quoring_entry = entry(node: Handle) -> *const RawEntry;
    quoring_set_keys = set_keys(node: Handle, preferred: In<u8>, other: In<u8>) -> Code;
    quoring_flash_days = flash_days(node: Handle, cycles: u32) -> u32;
}

export! {
    can:
    quoring_add_can = add(config: Extensible, can: In<Addition<RawCan>>) -> Code;
    quoring_add_sealed_can = add_sealed(config: Extensible, can: In<Addition<RawCan>>) -> Code;
}

export! {
    rs485:
    quoring_add_rs485 = add(config: Extensible, line: In<Addition<RawRs485>>) -> Code;
}

export! {
    time:
    quoring_add_time = add(config: Extensible, time: In<Addition<RawTime>>) -> Code;
    quoring_local_deadline = local_deadline(node: Handle) -> u64;
}

export! {
    versions:
    quoring_add_versions = add(config: Extensible, versions: In<Addition<RawVersions>>) -> Code;
    quoring_command_version = command_version(node: Handle) -> Code;
}

export! {
    digests:
    quoring_add_digests = add(config: Extensible, digests: In<Addition<RawDigests>>) -> Code;
}

export! {
    witness:
    quoring_add_witness = add(config: Extensible, id: In<Addition<u8>>) -> Code;
    quoring_witness_memory = memory(config: In<RawConfig>) -> usize;
    quoring_witness_start =
        start(witness: Out<WitnessHandle>, memory: Given, size: usize, config: In<RawConfig>) -> Code;
    quoring_witness_start_without_key =
        start_without_key(witness: Out<WitnessHandle>, memory: Given, size: usize, config: In<RawConfig>) -> Code;
    quoring_witness_poll = poll(witness: WitnessHandle) -> u64;
    quoring_witness_halt = halt(witness: WitnessHandle) -> Code;
    quoring_witness_waits_for = waits_for(witness: WitnessHandle, text: Out<u8>, size: usize) -> Code;
    quoring_witness_set_keys = set_keys(witness: WitnessHandle, preferred: In<u8>, other: In<u8>) -> Code;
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

/// A pointer to a running node or witness, or null.
#[repr(transparent)]
pub struct Handle<T = CNode>(*const T);

fn check<T>(pointer: *const T) -> Result<(), Code> {
    if !pointer.is_null() && pointer.is_aligned() { Ok(()) } else { Err(Code::E_ARGUMENT) }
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

impl<T> Out<Handle<T>> {
    /// Writes the pointer at once and as a whole, because an interrupt may read it.
    pub fn publish(&self, node: Handle<T>) -> Result<(), Code> {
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

impl<T> Clone for Handle<T> {
    fn clone(&self) -> Self {
        *self
    }
}

impl<T> Copy for Handle<T> {}

impl<T> Handle<T> {
    pub const NONE: Self = Self(ptr::null());

    pub const fn new(node: &'static T) -> Self {
        Self(node)
    }

    pub fn get(self) -> Result<&'static T, Code> {
        // SAFETY: the pointer comes from `new`, and the caller has not started another node there.
        check(self.0).map(|()| unsafe { &*self.0 })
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
