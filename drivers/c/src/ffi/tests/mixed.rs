//! A cluster of one node in C and one in Rust.

use std::cell::{Cell, RefCell};
use std::collections::VecDeque;
use std::future::poll_fn;
use std::marker::PhantomData;
use std::pin::pin;
use std::ptr;
use std::rc::Rc;
use std::task::{Context, Poll, Waker};

use embassy_futures::{block_on, join::join};
use quoring::clock::Clock;
use quoring::mutex::NoopRawMutex;
use quoring::state::{ByteState, Response};
use quoring::store::paged::{Layout, Owner, PagedLog};
use quoring::store::ram::Ram;
use quoring::transport::Transport;
use quoring::transport::sealed::{Sealed, SipMac};
use quoring::{ClusterId, Config, Instant, NodeId, NodeSet, Platform, Resources, Role};

use super::board::{Devices, config};
use crate::code::Code;
use crate::config::RawConfig;
use crate::exports::{
    quoring_command_limit, quoring_memory, quoring_poll, quoring_start, quoring_submit, quoring_transfer,
};
use crate::ffi::{Given, Handle, In, Out};

const MESSAGE: usize = 128;

/// Clock and link of node 1. The test polls it all the time, so it needs no wakers.
#[derive(Clone)]
struct Port(Rc<Cell<u64>>, Rc<[RefCell<VecDeque<Vec<u8>>>; 2]>);

impl Clock for Port {
    fn now(&self) -> Instant {
        Instant(self.0.get())
    }

    async fn sleep_until(&self, deadline: Instant) {
        poll_fn(|_| if self.now() >= deadline { Poll::Ready(()) } else { Poll::Pending }).await;
    }
}

impl Transport for Port {
    type Error = ();

    async fn send(&self, _: NodeId, message: &[u8]) -> Result<(), ()> {
        self.1[0].borrow_mut().push_back(message.to_vec());
        Ok(())
    }

    async fn receive(&self, buffer: &mut [u8]) -> Result<usize, ()> {
        let message = poll_fn(|_| self.1[1].borrow_mut().pop_front().map_or(Poll::Pending, Poll::Ready)).await;
        buffer[..message.len()].copy_from_slice(&message);
        Ok(message.len())
    }
}

struct RustBoard<T>(PhantomData<T>);

impl<T: Transport> Platform for RustBoard<T> {
    type Mutex = NoopRawMutex;
    type Store = PagedLog<Ram<1024, 6>, 4, 4, MESSAGE>;
    type Transport = T;
    type Clock = Port;
}

/// Sends the largest command from the node in C, while each of the two nodes leads.
fn run_both<T: Transport + 'static>(key: *const u8, transport: impl FnOnce(Port, &Config) -> T) {
    let devices = Devices::new(0xFF);
    let raw = RawConfig { nodes: 2, key: In(key), ..config(&devices) };
    let (size, limit) = (quoring_memory(In(&raw const raw)), quoring_command_limit(In(&raw const raw)));
    let (mut memory, mut c_node) = (Box::<[u64]>::new_uninit_slice(size / 8), Handle::NONE);
    let memory = Given(memory.as_mut_ptr().cast());
    assert_eq!(quoring_start(Out(&raw mut c_node), memory, size, In(&raw const raw)), Code::OK);

    let port = Port(devices.now.clone(), devices.inboxes.clone());
    let config =
        Config { without_commissioning: true, ..Config::new(NodeId::new(1).unwrap(), ClusterId(0), NodeSet::first(2)) };
    let store = PagedLog::new(Ram::new(), Owner::new(config.cluster, config.id), Layout::new(4, 1)).unwrap();
    let resources = Box::leak(Box::new(Resources::<RustBoard<T>, MESSAGE, 16, 1, MESSAGE>::new()));
    let started = quoring::new(config, store, transport(port.clone(), &config), port, resources);
    let (node, mut committed, runner) = block_on(started).unwrap();
    let sum = Cell::new(0);
    let mut tasks = pin!(join(runner.run(), async {
        let mut state = ByteState::new([0], |sum, command| (sum[0] += command[0], Response::EMPTY).1);
        while committed.update(&mut state).await.is_ok() {
            sum.set(state.bytes[0]);
        }
    }));
    let mut run_for_ten_seconds = || {
        for _ in 0..10_000 {
            devices.now.update(|now| now + 1000);
            quoring_poll(c_node);
            assert!(tasks.as_mut().poll(&mut Context::from_waker(Waker::noop())).is_pending());
        }
    };

    run_for_ten_seconds();
    assert_eq!(node.command_limit(), limit + size_of::<quoring::client::RequestId>());
    let led_first = node.status().role == Role::Leader;
    quoring_submit(c_node, In([3; MESSAGE].as_ptr()), limit);
    run_for_ten_seconds();
    quoring_transfer(c_node, 1);
    let mut transfer = pin!(node.transfer(None));
    let _ = transfer.as_mut().poll(&mut Context::from_waker(Waker::noop()));
    run_for_ten_seconds();
    assert_ne!(node.status().role == Role::Leader, led_first);
    quoring_submit(c_node, In([4; MESSAGE].as_ptr()), limit);
    run_for_ten_seconds();
    assert_eq!((devices.count.get(), sum.get()), (7, 7));
}

#[test]
#[cfg_attr(miri, ignore = "slow")]
fn nodes_in_c_and_in_rust_agree_with_and_without_a_key() {
    run_both(ptr::null(), |port, _| port);
    let key = *b"sixteen bytes...";
    run_both(key.as_ptr(), |port, config| {
        Sealed::<NoopRawMutex, _, _, 1>::new(port.clone(), port, config, SipMac, key).unwrap()
    });
}
