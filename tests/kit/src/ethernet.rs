//! A model of a network chip with its driver.

use std::cell::{Cell, RefCell};
use std::collections::VecDeque;
use std::task::{Context, Waker};

use embassy_net_driver::{Capabilities, Driver, HardwareAddress, LinkState, RxToken, TxToken};
use quoring::Duration;

use crate::{Boxed, Random, elect_and_commit, executor, leak, shared};

/// The largest packet.
pub const MTU: usize = 1514;

pub type Packet = Vec<u8>;

/// A chip. A reference to it is its driver.
#[derive(Default)]
pub struct Chip {
    /// Its address, unless it is for IP packets.
    address: Option<[u8; 6]>,
    /// Whether the driver stores only one waker for all events: that of the last caller.
    shares_waker: bool,
    /// The number of packets that the chip can hold for sending.
    capacity: usize,
    pub incoming: RefCell<VecDeque<Packet>>,
    outgoing: RefCell<VecDeque<Packet>>,
    is_down: Cell<bool>,
    /// The wakers for received packets, for free space, and for changes of the link.
    wakers: [Cell<Option<Waker>>; 3],
    /// The number of calls of the driver.
    pub calls: Cell<usize>,
}

impl Chip {
    pub fn new(address: Option<[u8; 6]>, shares_waker: bool, capacity: usize) -> &'static Self {
        leak(Self { address, shares_waker, capacity, ..Self::default() })
    }

    /// Delivers a packet to the node.
    pub fn deliver(&self, packet: &[u8]) {
        self.incoming.borrow_mut().push_back(packet.into());
        self.wake(0);
    }

    /// Takes the oldest packet that the node has sent.
    pub fn take_sent(&self) -> Option<Packet> {
        self.outgoing.borrow_mut().pop_front().inspect(|_| self.wake(1))
    }

    pub fn set_link(&self, link: LinkState) {
        self.is_down.set(link == LinkState::Down);
        self.wake(2);
    }

    fn wake(&self, event: usize) {
        self.wakers[if self.shares_waker { 0 } else { event }].take().into_iter().for_each(Waker::wake);
    }

    /// Stores the waker of a caller. Like many drivers, it does so also if the caller need not
    /// wait.
    fn register(&self, event: usize, cx: &Context<'_>) {
        self.wakers[if self.shares_waker { 0 } else { event }].set(Some(cx.waker().clone()));
        self.calls.update(|calls| calls + 1);
    }
}

pub struct Received(Packet);

impl RxToken for Received {
    fn consume<R, F: FnOnce(&mut [u8]) -> R>(mut self, f: F) -> R {
        f(&mut self.0)
    }
}

impl TxToken for &Chip {
    fn consume<R, F: FnOnce(&mut [u8]) -> R>(self, len: usize, f: F) -> R {
        assert!(len <= MTU);
        // Bytes that were in the buffer before.
        let mut packet = vec![0xEE; len.max(60)];
        let result = f(&mut packet[..len]);
        self.outgoing.borrow_mut().push_back(packet);
        result
    }
}

impl Driver for &'static Chip {
    type RxToken<'a> = Received;
    type TxToken<'a> = Self;

    fn receive(&mut self, cx: &mut Context<'_>) -> Option<(Received, Self)> {
        self.register(0, cx);
        Some((Received(self.incoming.borrow_mut().pop_front()?), self))
    }

    fn transmit(&mut self, cx: &mut Context<'_>) -> Option<Self> {
        self.register(1, cx);
        (self.outgoing.borrow().len() < self.capacity).then_some(self)
    }

    fn link_state(&mut self, cx: &mut Context<'_>) -> LinkState {
        self.register(2, cx);
        if self.is_down.get() { LinkState::Down } else { LinkState::Up }
    }

    fn capabilities(&self) -> Capabilities {
        let mut capabilities = Capabilities::default();
        capabilities.max_transmission_unit = MTU;
        capabilities
    }

    fn hardware_address(&self) -> HardwareAddress {
        self.address.map_or(HardwareAddress::Ip, HardwareAddress::Ethernet)
    }
}

/// Lets three nodes agree over these transports, while packets are carried between their chips
/// every 100 microseconds. Of `2 * one_of` packets, one is lost and one is damaged.
pub fn agree_on_segment(chips: [&'static Chip; 3], transports: [Boxed; 3], one_of: usize) {
    let (mut random, faults) = (Random::new(9), shared::<Cell<usize>>());
    executor().spawn(async move {
        loop {
            for mut packet in chips.map(Chip::take_sent).into_iter().flatten() {
                let event = random.below(2 * one_of);
                faults.update(|faults| faults + usize::from(event < 2));
                if event == 1 {
                    let at = random.below(packet.len());
                    packet[at] ^= 1 << random.below(8);
                }
                // To all chips, like a switch that has not learned the addresses yet.
                chips.iter().filter(|_| event > 0).for_each(|chip| chip.deliver(&packet));
            }
            executor().sleep(Duration(100)).await;
        }
    });
    elect_and_commit::<0>(transports);
    assert!(one_of > 20 || faults.get() > 10);
}
