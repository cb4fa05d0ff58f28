//! Runs the controller while a thread plays the receive interrupt, so that Miri can check both.

use std::cell::Cell;
use std::ffi::c_void;
use std::mem::zeroed;
use std::sync::atomic::Ordering::Relaxed;
use std::sync::atomic::{AtomicBool, AtomicU8};
use std::{ptr, slice, thread};

use quoring::parts::controller::{CommandQueue, PendingFrame};

use super::board::{Devices, config};
use crate::code::Code;
use crate::controller::{RawProgram, Tables};
use crate::exports::{
    quoring_binding_hear, quoring_binding_note_overrun, quoring_binding_open, quoring_binding_step,
    quoring_binding_use_queue, quoring_binding_use_service, quoring_memory, quoring_start,
};
use crate::ffi::binding::{Callback, ControlFunction, RawBinding, RawBoard, RawQueue, StartFunction};
use crate::ffi::config::Extensible;
use crate::ffi::slots::{COMMAND, RawFrame, RawInputResults, RawInputSlot, RawOutputSlot};
use crate::ffi::{Given, In, Kept, Out, RawCanFrame, UserData};
use crate::handle::NodeHandle;

const WIDTH: usize = 8;
const CAPACITY: usize = 4;
const SENSOR: u32 = 0x181;
const KEYPAD: u32 = 0x302;
const HEALTH: u32 = 0x330;
const ANNOUNCEMENT: u32 = 0x321;
const BEGIN: u8 = 1;

/// How many frames of each input must arrive whole.
const WANTED: u32 = if cfg!(miri) { 4 } else { 2000 };

/// `quoring_input_t` and `quoring_output_t`
#[repr(C)]
struct WithData<Rest>(RawFrame, [u8; WIDTH], Rest, [u8; WIDTH]);

/// `quoring_command_input_t`
#[repr(C)]
struct CommandInput(RawFrame, bool, RawInputSlot);

/// What a program in C has in static variables.
struct Firmware {
    binding: RawBinding<Tables, RawProgram>,
    board: RawBoard,
    sensor: WithData<RawInputResults>,
    drive: WithData<RawOutputSlot>,
    keypad: CommandInput,
    queue: RawQueue,
    pending: [Cell<PendingFrame>; CAPACITY],
    rows: [AtomicU8; CAPACITY * CommandQueue::row_size(WIDTH)],
}

static mut FIRMWARE: Firmware =
    // SAFETY: zeros are valid for all fields.
    unsafe { zeroed() };

thread_local! {
    /// The number in the last frame of the sensor and of the keypad, and how many there were.
    static SEEN: [Cell<(u32, u32)>; 2] = const { [Cell::new((0, 0)), Cell::new((0, 0))] };
}

/// Each frame has its number twice. So a torn one has two numbers.
fn note_frame(input: usize, data: &[u8]) {
    let (number, copy) = data.split_at(4);
    assert_eq!(number, copy, "the frame is torn");
    let number = u32::from_le_bytes(number.try_into().unwrap());
    SEEN.with(|seen| {
        let (last, count) = seen[input].get();
        assert!(number > last, "frame {number} follows frame {last}");
        seen[input].set((number, count + 1));
    });
}

unsafe extern "C" fn apply(_: UserData, command: *const u8, size: usize, _: *mut u8) -> usize {
    // SAFETY: the library passes a command of this size.
    note_frame(1, unsafe { slice::from_raw_parts(command, size) });
    0
}

extern "C" fn control(_: u64) {
    // SAFETY: only the loop uses these fields, and the library borrows none of them in this call.
    let (data, count) = unsafe { (FIRMWARE.sensor.1, (*ptr::addr_of!(FIRMWARE.sensor.2.count)).get()) };
    if count > 0 {
        note_frame(0, &data);
    }
}

extern "C" fn start(node: *mut NodeHandle, memory: *mut c_void, size: usize, config: Extensible) -> Code {
    quoring_start(Out(node), Given(memory.cast()), size, config.as_input())
}

extern "C" fn send(_: *const RawCanFrame, _: u8, _: u64) -> Code {
    Code::OK
}

extern "C" fn reset() {}

fn binding() -> Kept<RawBinding<Tables, RawProgram>> {
    // SAFETY: this only computes an address.
    Kept(unsafe { &raw mut FIRMWARE.binding })
}

/// Does what the functions `quoring_add_...` do.
fn list_slots() {
    let declare = |frame: *mut RawFrame, id: u32, time_us: u32| {
        // SAFETY: it points to a static structure.
        let fields = unsafe { &*frame };
        fields.id.set(id);
        fields.size.set(WIDTH as u8);
        fields.time_us.set(time_us);
        frame
    };
    let tables = binding().tables().unwrap();
    // SAFETY: no other thread runs yet.
    unsafe {
        tables.inputs.0.set(declare((&raw mut FIRMWARE.sensor).cast(), SENSOR, 100_000));
        tables.outputs.0.set(declare((&raw mut FIRMWARE.drive).cast(), 0x202, 50_000));
        tables.command_inputs.0.set(declare((&raw mut FIRMWARE.keypad).cast(), KEYPAD, 0));
        FIRMWARE.keypad.2.kind = Cell::new(COMMAND);
        FIRMWARE.queue.rows = Cell::new((&raw const FIRMWARE.rows).cast());
        FIRMWARE.queue.pending = Cell::new((&raw const FIRMWARE.pending).cast());
        FIRMWARE.queue.capacity = Cell::new(CAPACITY);
        tables.queue.set((&raw const FIRMWARE.queue).as_ref());
    }
    tables.data_bytes.set(WIDTH as u8);
    tables.health_id.set(HEALTH);
    tables.omits_stop.set(1);
    assert_eq!([quoring_binding_use_queue(binding()), quoring_binding_use_service(binding())], [Code::OK; 2]);
}

fn play_interrupt(is_done: &AtomicBool) {
    for number in (1..u32::MAX).take_while(|_| !is_done.load(Relaxed)) {
        let mut data = [0; 64];
        data[..WIDTH].copy_from_slice([number.to_le_bytes(); 2].as_flattened());
        for (id, size) in [(SENSOR, 8), (KEYPAD, 8), (SENSOR, 1), (ANNOUNCEMENT, 4)] {
            quoring_binding_hear(binding(), 0, In(&RawCanFrame { id, size, data }), 0);
        }
        quoring_binding_note_overrun(binding());
        thread::yield_now();
    }
}

#[test]
fn frames_of_an_interrupt_reach_the_product_whole_and_in_order() {
    let devices = Devices::new(0xFF);
    let mut config = config(&devices);
    config.cluster = 1;
    config.election_timeout_us = 40_000;
    config.lease_drift_ppm = 200;
    config.snapshot_after = 0;
    config.app.functions.apply = Some(apply);
    let size = quoring_memory(In(&raw const config));
    let mut memory = Box::<[u64]>::new_uninit_slice(size / 8);
    list_slots();
    // SAFETY: no other thread runs yet.
    unsafe {
        FIRMWARE.board.memory = memory.as_mut_ptr().cast();
        FIRMWARE.board.memory_size = size;
        FIRMWARE.board.send_until = [Some(send), None];
        FIRMWARE.board.reset = Callback(Some(reset));
        FIRMWARE.binding.program.board = (&raw const FIRMWARE.board).as_ref();
        FIRMWARE.binding.program.start = StartFunction(Some(start));
        FIRMWARE.binding.program.control = ControlFunction(Some(control));
        FIRMWARE.binding.program.config = Extensible(&raw mut config);
    }
    let is_done = AtomicBool::new(false);
    thread::scope(|scope| {
        scope.spawn(|| play_interrupt(&is_done));
        let opened = quoring_binding_open(binding());
        let has_enough = || SEEN.with(|seen| seen.iter().all(|input| input.get().1 >= WANTED));
        while opened == Code::OK && !has_enough() && devices.now.get() < 10_000_000 * u64::from(WANTED) {
            // SAFETY: only the loop uses this field, and no cycle runs.
            unsafe { FIRMWARE.binding.program.pressed = BEGIN };
            quoring_binding_step(binding());
            devices.now.set(devices.now.get() + 10_000);
            thread::yield_now();
        }
        is_done.store(true, Relaxed);
        assert!(opened == Code::OK && has_enough(), "{opened:?}, {:?}", SEEN.with(Clone::clone));
    });
}
