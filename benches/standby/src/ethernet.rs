//! Ethernet with 100 Mbit/s and a switch: a network in memory whose frames take time.

use std::cell::Cell;

use embassy_sync::channel::Channel;
use quoring::mutex::NoopRawMutex;
use quoring::{Clock, Duration, Instant, NodeId, Transport};
use quoring_kit::{Boxed, Mailboxes, Polled, Processor, clock, executor, leak, mailboxes};

use crate::{BOARDS, FRAME};

/// How many frames wait in a board, in each direction. More are lost.
const QUEUE: usize = 8;

/// The bytes around a message, with the preamble and the pause.
const OVERHEAD: usize = 40;
const SHORTEST_FRAME: usize = 84;
const BITS_PER_MICROSECOND: usize = 100;

/// The microseconds that a frame spends in the switch and in the drivers.
const DELAY: u64 = 20;

pub(crate) struct Switch {
    ports: [Mailboxes<FRAME, QUEUE>; BOARDS],
    /// The microseconds of all frames.
    pub(crate) busy: Cell<u64>,
}

struct Packet {
    arrival: Instant,
    peer: NodeId,
    bytes: Vec<u8>,
}

impl Switch {
    pub(crate) fn new() -> Self {
        Self { ports: std::array::from_fn(mailboxes()), busy: Cell::new(0) }
    }

    pub(crate) fn connect(&'static self, board: usize, processor: &'static Processor) -> Polled<Boxed> {
        let port = self.ports[board];
        let cable = &*leak(Channel::<NoopRawMutex, Packet, QUEUE>::new());
        executor().spawn(async move {
            loop {
                let Packet { arrival, peer, bytes } = cable.receive().await;
                clock().sleep_until(arrival).await;
                port.send(peer, &bytes).await.expect("the frame fits");
            }
        });
        let transport = Boxed::new(port).sending(async move |_, peer, frame: &[u8]| {
            let on_cable = (8 * (frame.len() + OVERHEAD).max(SHORTEST_FRAME) / BITS_PER_MICROSECOND) as u64;
            self.busy.update(|busy| busy + on_cable);
            let arrival = processor.now() + Duration(2 * on_cable + DELAY);
            cable.try_send(Packet { arrival, peer, bytes: frame.to_vec() }).map_err(|_| "the queue is full".into())
        });
        Polled { transport, interrupt: processor.interrupt() }
    }
}
