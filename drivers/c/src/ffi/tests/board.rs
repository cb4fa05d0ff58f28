//! The callbacks of a board, as a program in C would write them.

use std::cell::{Cell, RefCell};
use std::collections::VecDeque;
use std::mem::zeroed;
use std::rc::Rc;
use std::{ptr, slice};

use crate::code::Code;
use crate::config::RawConfig;
use crate::ffi::{AppFunctions, ClockFunction, FlashFunctions, LinkFunctions, RawClock, RawLink, UserData};

const PAGE: usize = 1024;

/// The devices and the state of a board.
pub struct Devices {
    /// One cell: Miri would visit each of many whenever a callback borrows the devices.
    flash: Cell<[u8; 6 * PAGE]>,
    pub now: Rc<Cell<u64>>,
    /// The messages for each node. This board is node 0.
    pub inboxes: Rc<[RefCell<VecDeque<Vec<u8>>>; 2]>,
    /// The sum of the first bytes of all commands.
    pub count: Cell<u8>,
}

impl Devices {
    /// Creates a board whose flash consists of this byte.
    pub fn new(byte: u8) -> Self {
        Self { flash: Cell::new([byte; _]), now: Rc::default(), inboxes: Rc::default(), count: Cell::new(0) }
    }
}

fn devices<'d>(context: UserData) -> &'d Devices {
    // SAFETY: each context is the `Devices` of the test, which outlive the node.
    unsafe { &*context.cast() }
}

fn flash(context: UserData, offset: u32) -> *mut u8 {
    devices(context).flash.as_ptr().cast::<u8>().wrapping_add(offset as usize)
}

extern "C" fn now(context: UserData) -> u64 {
    devices(context).now.get()
}

unsafe extern "C" fn read(context: UserData, offset: u32, bytes: *mut u8, size: usize) -> Code {
    // SAFETY: the library passes a buffer of this size, and stays within the flash.
    unsafe { bytes.copy_from(flash(context, offset), size) };
    Code::OK
}

unsafe extern "C" fn write(context: UserData, offset: u32, bytes: *const u8, size: usize) -> Code {
    // SAFETY: as in `read`.
    unsafe { bytes.copy_to(flash(context, offset), size) };
    Code::OK
}

extern "C" fn erase(context: UserData, offset: u32) -> Code {
    // SAFETY: as in `read`.
    unsafe { flash(context, offset).write_bytes(0xFF, PAGE) };
    Code::OK
}

unsafe extern "C" fn send(context: UserData, to: u8, message: *const u8, size: usize) -> Code {
    // SAFETY: the library passes a message of this size.
    let message = unsafe { slice::from_raw_parts(message, size) };
    devices(context).inboxes[usize::from(to)].borrow_mut().push_back(message.to_vec());
    Code::OK
}

unsafe extern "C" fn receive(context: UserData, buffer: *mut u8, size: usize) -> usize {
    let message = devices(context).inboxes[0].borrow_mut().pop_front().unwrap_or_default();
    // SAFETY: the library passes a buffer of this size.
    unsafe { slice::from_raw_parts_mut(buffer, size)[..message.len()].copy_from_slice(&message) };
    message.len()
}

unsafe extern "C" fn apply(context: UserData, command: *const u8, _: usize, response: *mut u8) -> usize {
    let count = &devices(context).count;
    // SAFETY: each command has a byte, and the response has space for one.
    unsafe {
        count.set(count.get() + *command);
        *response = count.get();
    }
    1
}

/// Returns the configuration of a cluster of one node.
pub fn config(devices: &Devices) -> RawConfig {
    let context = ptr::from_ref(devices).cast_mut().cast();
    // SAFETY: zeros are valid for all fields.
    let mut config: RawConfig = unsafe { zeroed() };
    (config.size, config.nodes, config.frame, config.snapshot_after) = (size_of::<RawConfig>(), 1, 128, 2);
    config.without_commissioning = 1;
    config.clock = RawClock { now: ClockFunction(Some(now)), context };
    (config.flash.context, config.flash.page_size, config.flash.word_size) = (context, PAGE as u32, 8);
    (config.flash.log_pages, config.flash.snapshot_pages) = (4, 1);
    config.flash.functions = FlashFunctions { read: Some(read), write: Some(write), erase: Some(erase), sync: None };
    config.link = RawLink { context, functions: LinkFunctions { send: Some(send), receive: Some(receive) } };
    let (state, state_size) = (devices.count.as_ptr(), 1);
    config.app.context = context;
    config.app.functions = AppFunctions { apply: Some(apply), state, state_size, save: None, restore: None };
    config
}
