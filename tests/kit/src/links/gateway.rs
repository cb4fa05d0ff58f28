//! A network whose messages take a millisecond, and can be held back for any time.

use std::cell::{Cell, RefCell};

use embassy_futures::poll_once;
use embassy_sync::signal::Signal;
use quoring::mutex::NoopRawMutex;
use quoring::transport::memory::{MemoryNetwork, MemoryTransport};
use quoring::{NodeId, Transport};

use crate::{Boxed, Random, executor, leak, ms, node_id, reset_time};

const NODES: usize = 5;
const FRAME: usize = 256;
/// The most messages of one node that are on the way.
const QUEUE: usize = 16;

/// The messages of a sender, each with its receiver.
type Queue = Vec<(NodeId, Vec<u8>)>;

/// What happens to the messages from and to a node.
#[derive(Clone, Copy, PartialEq, Eq, Default)]
pub enum Plug {
    #[default]
    Connected,
    Loses,
    /// Its own messages wait until it is connected again. The others are lost.
    Holds,
}

/// A network for up to five nodes. The messages of a node stay on the way when it stops.
pub struct Gateway {
    /// Whether messages overtake each other, and come twice or not at all.
    pub is_noisy: Cell<bool>,
    plugs: [Cell<Plug>; NODES],
    queues: [RefCell<Queue>; NODES],
    network: MemoryNetwork<NoopRawMutex, NODES, FRAME, { NODES * QUEUE }>,
    random: RefCell<Random>,
    has_work: Signal<NoopRawMutex, ()>,
}

impl Gateway {
    /// Resets the time, and starts the network.
    pub fn start(seed: u64) -> &'static Self {
        reset_time();
        let (is_noisy, plugs, queues, network, has_work) = Default::default();
        let gateway = &*leak(Self { is_noisy, plugs, queues, network, random: Random::new(seed).into(), has_work });
        executor().spawn(gateway.run());
        gateway
    }

    /// Returns the transport of a node that starts. Messages that came while it was off are lost.
    pub fn connect(&'static self, node: usize) -> Boxed {
        while poll_once(self.end(node).receive(&mut [0; FRAME])).is_ready() {}
        Boxed::new(self.end(node)).sending(async move |_, peer, message: &[u8]| {
            let mut queue = self.queues[node].borrow_mut();
            queue.push((peer, message.to_vec()));
            queue.truncate(QUEUE);
            self.has_work.signal(());
            Ok(())
        })
    }

    pub fn plug(&self, node: usize) -> Plug {
        self.plugs[node].get()
    }

    pub fn set_plug(&self, node: usize, plug: Plug) {
        self.plugs[node].set(plug);
        self.has_work.signal(());
    }

    /// Connects all nodes, and ends the noise.
    pub fn heal(&self) {
        self.is_noisy.set(false);
        (0..NODES).for_each(|node| self.set_plug(node, Plug::Connected));
    }

    /// Returns whether a message with these bytes is on the way.
    pub fn carries(&self, bytes: &[u8]) -> bool {
        self.queues.iter().any(|queue| queue.borrow().iter().any(|(_, message)| contains(message, bytes)))
    }

    async fn run(&self) {
        loop {
            self.has_work.wait().await;
            executor().sleep(ms(1)).await;
            (0..NODES).filter(|sender| self.plug(*sender) != Plug::Holds).for_each(|sender| self.deliver_from(sender));
        }
    }

    fn deliver_from(&self, sender: usize) {
        let is_by_noise = |count| self.is_noisy.get() && self.random.borrow_mut().one_in(count);
        let mut queue = self.queues[sender].borrow_mut();
        queue.retain(|(peer, message)| {
            let is_disturbed = is_by_noise(8);
            let is_connected = [sender, peer.get().into()].map(|node| self.plug(node)) == [Plug::Connected; 2];
            if is_connected && !is_disturbed {
                assert!(poll_once(self.end(sender).send(*peer, message)).is_ready());
            }
            is_by_noise(if is_disturbed { 2 } else { 16 })
        });
        if !queue.is_empty() {
            self.has_work.signal(());
        }
    }

    fn end(&self, node: usize) -> MemoryTransport<'_, NoopRawMutex, FRAME, { NODES * QUEUE }> {
        self.network.endpoint(node_id(node)).expect("one of five nodes")
    }
}

/// Returns whether `part` occurs in `bytes`.
pub(crate) fn contains(bytes: &[u8], part: &[u8]) -> bool {
    bytes.windows(part.len()).any(|window| window == part)
}
