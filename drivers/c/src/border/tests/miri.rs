//! Uses all `unsafe` code with one node, so that Miri can judge it.

use std::cell::Cell;
use std::mem::zeroed;

use super::super::*;

const PAGE: usize = 1024;

/// The devices and the state of a board.
struct Devices {
    flash: [Cell<u8>; 6 * PAGE],
    now: Cell<u64>,
    count: Cell<u8>,
}

fn devices<'d>(context: UserData) -> &'d Devices {
    // SAFETY: each context is the `Devices` of the test, which outlive the node.
    unsafe { &*context.cast() }
}

fn flash(context: UserData, offset: u32) -> *mut u8 {
    devices(context).flash[offset as usize..].as_ptr().cast_mut().cast()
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

extern "C" fn send(_: UserData, _: u8, _: *const u8, _: usize) -> Code {
    Code::OK
}

extern "C" fn receive(_: UserData, _: *mut u8, _: usize) -> usize {
    0
}

unsafe extern "C" fn apply(context: UserData, command: *const u8, _: usize, response: *mut u8) -> usize {
    let count = &devices(context).count;
    // SAFETY: each command has one byte, and the response has space for one.
    unsafe {
        count.set(count.get() + *command);
        *response = count.get();
    }
    1
}

fn config(devices: &Devices) -> RawConfig {
    let context = ptr::from_ref(devices).cast_mut().cast();
    // SAFETY: zeros are valid for all fields.
    let mut config: RawConfig = unsafe { zeroed() };
    (config.size, config.nodes, config.frame, config.snapshot_after) = (size_of::<RawConfig>(), 1, 128, 2);
    config.clock = RawClock { now: ClockFunction(Some(now)), context };
    let functions = FlashFunctions { read: Some(read), write: Some(write), erase: Some(erase), sync: None };
    config.flash = RawFlash {
        context,
        page_size: PAGE as u32,
        word_size: 8,
        log_pages: 4,
        snapshot_pages: 1,
        functions,
        ..config.flash
    };
    config.link.functions = LinkFunctions { send: Some(send), receive: Some(receive) };
    let (state, state_size) = (devices.count.as_ptr(), 1);
    config.app =
        RawApp { context, functions: AppFunctions { apply: Some(apply), state, state_size, ..config.app.functions } };
    config
}

/// Runs a command that adds 3, and returns its response.
fn add_three(node: Handle, devices: &Devices) -> u8 {
    let request = quoring_submit(node, In([3].as_ptr()), 1).0;
    let (mut response, mut size) = (MaybeUninit::<[u8; RESPONSE_LIMIT]>::uninit(), 0);
    for _ in 0..100 {
        devices.now.set(quoring_poll(node));
        if quoring_result(node, request, Out(response.as_mut_ptr().cast()), Out(&raw mut size)) == Code::OK {
            assert_eq!(size, 1);
            // SAFETY: the first byte was written.
            return unsafe { *response.as_ptr().cast() };
        }
    }
    panic!("the command has no result");
}

#[test]
fn a_node_starts_twice_in_the_same_memory_and_keeps_its_state() {
    let devices = Devices { flash: [const { Cell::new(0x55) }; _], now: Cell::new(0), count: Cell::new(0) };
    let config = config(&devices);
    let size = quoring_memory(In(&raw const config));
    let mut memory = Box::<[u64]>::new_uninit_slice(size / 8);
    let (memory, mut node) = (memory.as_mut_ptr().cast(), Handle::NONE);
    assert_eq!(quoring_format(Given(memory), size, In(&raw const config)), Code::OK);
    for expected in [[3, 6, 9], [12, 15, 18]] {
        devices.count.set(0);
        assert_eq!(quoring_start_abi1(Out(&raw mut node), Given(memory), size, In(&raw const config)), Code::OK);
        assert_eq!([(); 3].map(|()| add_three(node, &devices)), expected);
        let mut status = MaybeUninit::<RawStatus>::uninit();
        assert_eq!(quoring_status(node, Out(status.as_mut_ptr())), Code::OK);
        // SAFETY: the call has succeeded.
        assert!(unsafe { status.assume_init() }.snapshot > 0);
    }
}
