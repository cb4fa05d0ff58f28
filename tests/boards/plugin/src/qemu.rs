//! The used part of QEMU's plugin interface, and the callbacks.

use core::ffi::{CStr, c_char, c_int, c_uint, c_void};
use std::sync::OnceLock;

use crate::count::{self, Counts};

/// The version of the plugin interface.
// SAFETY: no other symbol of this library or of QEMU has this name: QEMU looks it up in the plugin.
#[unsafe(no_mangle)]
pub static qemu_plugin_version: c_int = 1;

/// The counts of the board. A process emulates one board. They are set before any callback runs.
static COUNTS: OnceLock<Counts> = OnceLock::new();

/// A block of translated instructions, and one of them. QEMU owns both.
type Block = c_void;
type Insn = c_void;

type Callback = extern "C" fn(c_uint, *mut c_void);

/// The callback reads no registers.
const NO_REGISTERS: c_int = 0;
/// Adds a number to a 64-bit counter.
const ADD: c_int = 0;
/// Calls only for stores.
const STORES: c_int = 2;
const SIGKILL: c_int = 9;

unsafe extern "C" {
    fn raise(signal: c_int) -> c_int;
    fn qemu_plugin_register_vcpu_tb_trans_cb(id: u64, callback: extern "C" fn(u64, *mut Block));
    fn qemu_plugin_register_atexit_cb(id: u64, callback: extern "C" fn(u64, *mut c_void), data: *mut c_void);
    fn qemu_plugin_tb_n_insns(block: *const Block) -> usize;
    fn qemu_plugin_tb_get_insn(block: *const Block, index: usize) -> *mut Insn;
    fn qemu_plugin_tb_vaddr(block: *const Block) -> u64;
    fn qemu_plugin_register_vcpu_tb_exec_cb(block: *mut Block, callback: Callback, flags: c_int, data: *mut c_void);
    fn qemu_plugin_insn_data(insn: *const Insn) -> *const u8;
    fn qemu_plugin_insn_size(insn: *const Insn) -> usize;
    fn qemu_plugin_register_vcpu_insn_exec_inline(insn: *mut Insn, operation: c_int, word: *mut c_void, operand: u64);
    fn qemu_plugin_register_vcpu_insn_exec_cb(insn: *mut Insn, callback: Callback, flags: c_int, data: *mut c_void);
    fn qemu_plugin_mem_is_store(info: u32) -> bool;
    fn qemu_plugin_register_vcpu_mem_cb(
        insn: *mut Insn,
        callback: extern "C" fn(c_uint, u32, u64, *mut c_void),
        flags: c_int,
        accesses: c_int,
        data: *mut c_void,
    );
}

/// Installs the plugin. QEMU calls this function after loading it, and ends if the result is not 0.
///
/// # Safety
/// `arguments` must point to `count` C strings.
// SAFETY: no other symbol of this library or of QEMU has this name: QEMU looks it up in the plugin.
#[unsafe(no_mangle)]
pub unsafe extern "C" fn qemu_plugin_install(
    id: u64,
    _info: *const c_void,
    count: c_int,
    arguments: *const *const c_char,
) -> c_int {
    let count = usize::try_from(count).unwrap_or(0);
    let arguments = (0..count).map(|index| {
        // SAFETY: QEMU passes that many pointers to C strings, which live during this call.
        unsafe { CStr::from_ptr(*arguments.add(index)) }.to_string_lossy().into_owned()
    });
    let Ok(counts) = Counts::new(arguments).inspect_err(|why| eprintln!("quoring-probe: {why}")) else { return 1 };
    assert!(COUNTS.set(counts).is_ok(), "quoring-probe: loaded twice");
    // SAFETY: QEMU has just given this `id` to the plugin, and the callbacks have the types of the
    // interface.
    unsafe {
        qemu_plugin_register_vcpu_tb_trans_cb(id, translated);
        qemu_plugin_register_atexit_cb(id, ended, core::ptr::null_mut());
    }
    0
}

/// Registers the callbacks and counters for a new block.
extern "C" fn translated(_id: u64, block: *mut Block) {
    let counts = COUNTS.wait();
    // SAFETY: QEMU lends the block for the duration of this call.
    let (address, len) = unsafe { (qemu_plugin_tb_vaddr(block), qemu_plugin_tb_n_insns(block)) };
    if let Some(number) = counts.block(address, len) {
        // SAFETY: the callback has the type of the interface, and its data is a number that is
        // never used as a pointer.
        unsafe { qemu_plugin_register_vcpu_tb_exec_cb(block, executed, NO_REGISTERS, number as usize as *mut c_void) };
    }
    for index in 0..len {
        // SAFETY: as above, and `index` is below the number of instructions.
        let insn = unsafe { qemu_plugin_tb_get_insn(block, index) };
        // SAFETY: the instruction lives as long as the block, and its data has the given size.
        let bytes = unsafe { core::slice::from_raw_parts(qemu_plugin_insn_data(insn), qemu_plugin_insn_size(insn)) };
        watch(counts, insn, count::marker(bytes));
    }
}

fn watch(counts: &'static Counts, insn: *mut Insn, hint: Option<u8>) {
    // SAFETY: the callbacks have the types of the interface, and their data is a number that is
    // never used as a pointer. The counter lives forever, and only the thread of the single core
    // writes it.
    unsafe {
        if let Some(hint) = hint {
            qemu_plugin_register_vcpu_insn_exec_cb(insn, marker, NO_REGISTERS, usize::from(hint) as *mut c_void);
        }
        qemu_plugin_register_vcpu_insn_exec_inline(insn, ADD, counts.instructions.as_ptr().cast(), 1);
        if counts.size > 0 {
            qemu_plugin_register_vcpu_mem_cb(insn, stored, NO_REGISTERS, STORES, core::ptr::null_mut());
        }
    }
}

extern "C" fn executed(_core: c_uint, block: *mut c_void) {
    COUNTS.wait().executed(block as usize as u32);
}

extern "C" fn marker(_core: c_uint, hint: *mut c_void) {
    COUNTS.wait().marker(hint as usize as u8);
}

/// Handles a store. QEMU calls this function after the access, and also for loads, although it was
/// asked for stores only.
extern "C" fn stored(_core: c_uint, info: u32, address: u64, _data: *mut c_void) {
    // SAFETY: QEMU has just passed this value.
    let is_store = unsafe { qemu_plugin_mem_is_store(info) };
    if is_store && COUNTS.wait().stored(address) {
        // SAFETY: this signal ends the process before the next instruction of the board.
        unsafe { raise(SIGKILL) };
    }
}

extern "C" fn ended(_id: u64, _data: *mut c_void) {
    if let Err(error) = COUNTS.wait().report() {
        eprintln!("quoring-probe: the report cannot be written: {error}");
    }
}
