//! Uses all `unsafe` code with one node, so that Miri can check it.

use std::mem::MaybeUninit;

use quoring::state::RESPONSE_LIMIT;
use quoring::store::DEFAULT_CRC32C;

use super::board::{Devices, config};
use crate::code::Code;
use crate::exports::{
    quoring_add_crc, quoring_add_hooks, quoring_format, quoring_memory, quoring_poll, quoring_result, quoring_start,
    quoring_status, quoring_submit,
};
use crate::ffi::config::{Addition, Extensible};
use crate::ffi::{CrcFunction, Given, Handle, In, Out, RawHooks};
use crate::handle::NodeHandle;
use crate::reports::RawStatus;

extern "C" fn crc32c(sum: u32, bytes: *const u8, size: usize) -> u32 {
    DEFAULT_CRC32C(sum, In(bytes).bytes(size).unwrap())
}

/// Runs a command that adds 3, and returns its response.
fn add_three(node: NodeHandle, devices: &Devices) -> u8 {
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
    let devices = Devices::new(0x55);
    let mut config = config(&devices);
    let hooks = Addition { size: size_of::<Addition<RawHooks>>(), fields: RawHooks::NONE };
    assert_eq!(quoring_add_hooks(Extensible(&raw mut config), In(&raw const hooks)), Code::OK);
    let crc = Addition { size: size_of::<Addition<CrcFunction>>(), fields: CrcFunction(Some(crc32c)) };
    assert_eq!(quoring_add_crc(Extensible(&raw mut config), In(&raw const crc)), Code::OK);
    let size = quoring_memory(In(&raw const config));
    let mut memory = Box::<[u64]>::new_uninit_slice(size / 8);
    let (memory, mut node) = (memory.as_mut_ptr().cast(), Handle::NONE);
    assert_eq!(quoring_format(Given(memory), size, In(&raw const config)), Code::OK);
    for expected in [[3, 6, 9], [12, 15, 18]] {
        devices.count.set(0);
        assert_eq!(quoring_start(Out(&raw mut node), Given(memory), size, In(&raw const config)), Code::OK);
        assert_eq!([(); 3].map(|()| add_three(node, &devices)), expected);
        let mut status = MaybeUninit::<RawStatus>::uninit();
        assert_eq!(quoring_status(node, Out(status.as_mut_ptr())), Code::OK);
        // SAFETY: the call has succeeded.
        assert!(unsafe { status.assume_init() }.snapshot > 0);
    }
}
