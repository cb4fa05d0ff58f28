//! A node or a witness in C on the model of the bus. It is polled only when it has asked for that,
//! after an interrupt of its controller, and after a request.

use std::cell::RefCell;
use std::future::poll_fn;
use std::mem::MaybeUninit;
use std::ptr;
use std::task::{Context, Poll, Waker};

use embassy_futures::select::select;
use quoring::Instant;
use quoring::clock::Clock;
use quoring::transport::can::{CanFrame, CanPort};
use quoring_kit::can_bus::{Port, standard};
use quoring_kit::{CLUSTER, clock, executor, leak, ms, now, until_every};

use super::{BIT_RATE, DATA_BIT_RATE, DRIFT, FIRST_ID, KEY, Setup, WITNESS};
use crate::code::Code;
use crate::config::RawConfig;
use crate::exports;
use crate::ffi::config::{Addition, Extensible};
use crate::ffi::tests::board::{self, Devices};
use crate::ffi::{CanFunctions, ClockFunction, FD, Given, Handle, In, Out, RawCan, RawCanFrame, UserData};
use crate::handle::NodeHandle;
use crate::reports::RawStatus;

const MEMORY: usize = 20_000;

pub struct CBoard {
    /// Null on a witness.
    node: NodeHandle,
    devices: &'static Devices,
    driver: &'static Driver,
    task: usize,
}

struct Driver {
    port: Port,
    task: RefCell<Waker>,
}

impl CBoard {
    pub fn start(setup: Setup, port: Port) -> Self {
        let devices = &*leak(Devices::new(0xFF));
        let driver = &*leak(Driver { port, task: Waker::noop().clone().into() });
        let config = configure(setup, devices, driver);
        let memory = Given(leak([MaybeUninit::uninit(); MEMORY]).as_mut_ptr());
        let mut node = Handle::NONE;
        let task = if setup.has_witness && port.place == WITNESS {
            let mut witness = Handle::NONE;
            exports::quoring_witness_start(Out(&raw mut witness), memory, MEMORY, In(&raw const config))
                .check()
                .unwrap();
            executor().spawn(driver.run(move || exports::quoring_witness_poll(witness)))
        } else {
            exports::quoring_start(Out(&raw mut node), memory, MEMORY, In(&raw const config)).check().unwrap();
            executor().spawn(driver.run(move || exports::quoring_poll(node)))
        };
        Self { node, devices, driver, task }
    }

    pub fn power_off(&self) {
        executor().kill(self.task);
    }

    pub fn status(&self) -> RawStatus {
        self.node.get().unwrap().enter(|node| Ok(RawStatus::from(&*node))).unwrap()
    }

    /// Hands over if this node leads.
    pub fn transfer(&self, to: usize) {
        exports::quoring_forget(self.node, exports::quoring_transfer(self.node, to as u8).0);
        self.driver.task.borrow().wake_by_ref();
    }

    /// Sends a command that adds 1 and has these further bytes, and waits until it is applied here.
    pub fn commit(&self, bytes: &[u8], send: fn(&Self, &[u8])) {
        let before = self.devices.count.get();
        send(self, &[&[1], bytes].concat());
        self.driver.task.borrow().wake_by_ref();
        until_every(ms(1), || self.devices.count.get() == before + 1);
    }

    pub fn submit(&self, command: &[u8]) {
        let request = exports::quoring_submit(self.node, In(command.as_ptr()), command.len());
        assert_eq!(exports::quoring_forget(self.node, request.0), Code::OK);
    }

    pub fn propose_in_term(&self, command: &[u8]) {
        let term = self.status().term;
        assert_eq!(exports::quoring_propose_in_term(self.node, term, In(command.as_ptr()), command.len()), Code::OK);
    }
}

impl Driver {
    async fn run(&self, poll: impl Fn() -> u64) {
        poll_fn(|cx| Poll::Ready(self.task.replace(cx.waker().clone()))).await;
        loop {
            let next = Instant(poll());
            let mut polls = [Poll::Pending].into_iter();
            let woken = poll_fn(|_| polls.next().unwrap_or(Poll::Ready(())));
            select(clock().sleep_until(next), woken).await;
        }
    }
}

fn configure(setup: Setup, devices: &Devices, driver: &Driver) -> RawConfig {
    let mut config = RawConfig {
        cluster: CLUSTER.0,
        nodes: 3,
        id: driver.port.place as u8,
        frame: 128,
        snapshot_after: 0,
        random: 4711 + driver.port.place as u64,
        lease_drift_ppm: if setup.has_lease { DRIFT } else { 0 },
        key: In(if setup.has_key { KEY.as_ptr() } else { ptr::null() }),
        ..board::config(devices)
    };
    config.clock.now = ClockFunction(Some(now_us));
    let can = RawCan {
        context: ptr::from_ref(driver).cast_mut().cast(),
        first_id: FIRST_ID.into(),
        bit_rate: BIT_RATE,
        data_bit_rate: DATA_BIT_RATE,
        flags: if setup.is_fd { FD } else { 0 },
        share: 0,
        keeps_order: 1,
        is_polled: 0,
        functions: CanFunctions { send: Some(send), receive: Some(receive), state: None },
    };
    let add_can = if setup.has_key { exports::quoring_add_sealed_can } else { exports::quoring_add_can };
    add_can(Extensible(&raw mut config), addition(can));
    if setup.has_witness {
        exports::quoring_add_witness(Extensible(&raw mut config), addition(WITNESS as u8));
    }
    config
}

fn addition<T: 'static>(fields: T) -> In<Addition<T>> {
    In(leak(Addition { size: size_of::<Addition<T>>(), fields }))
}

extern "C" fn now_us(_: UserData) -> u64 {
    now().0
}

/// Calls the controller, and returns the result for C.
fn call(context: UserData, poll: impl FnOnce(Port, &mut Context<'_>) -> Poll<()>) -> Code {
    // SAFETY: the context is a driver that is never freed.
    let driver = unsafe { &*context.cast::<Driver>() };
    if poll(driver.port, &mut Context::from_waker(&driver.task.borrow())).is_ready() { Code::OK } else { Code::BUSY }
}

unsafe extern "C" fn send(context: UserData, frame: *const RawCanFrame) -> Code {
    // SAFETY: the library passes a frame.
    let RawCanFrame { id, size, data } = unsafe { frame.read() };
    call(context, |mut port, cx| port.poll_send(cx, &CanFrame::new(standard(id as u16), &data[..size.into()])))
}

unsafe extern "C" fn receive(context: UserData, place: *mut RawCanFrame) -> Code {
    // SAFETY: the library passes space for a frame.
    call(context, |mut port, cx| port.poll_receive(cx).map(|frame| unsafe { place.write((&frame).into()) }))
}
