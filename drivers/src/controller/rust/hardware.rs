//! The board and its CAN ports, which the controller shares with the node's store and link.

use core::cell::RefCell;
use core::future::poll_fn;
use core::task::{Context, Poll};

use embassy_futures::select::select;
use embassy_futures::yield_now;
use heapless::Deque;
use quoring_core::Instant;
use quoring_ports::Clock;

use super::Board;
use super::listener::Listener;
use crate::controller::BUSES;
use crate::parts::controller::OutgoingFrame;
use crate::transport::can::{BusState, CanConfig, CanFrame, CanPort, NotSent};

/// The cluster's frames that wait for the node. The inputs are checked before the node is polled,
/// so the port is emptied before the node asks for them.
pub(super) type ClusterFrames = Deque<CanFrame, 16>;

/// The most frames in one call of [`BoardBus::receive`], so that a flooded bus cannot block it.
const BURST: usize = 64;

pub(super) struct Hardware<'a, B: Board> {
    pub(super) board: B,
    pub(super) first: BoardBus<'a, B::Port>,
    pub(super) second: Option<&'a mut BoardBus<'a, B::Port>>,
    /// It gets all frames that are not the cluster's. A witness has none.
    pub(super) listener: Option<&'a Listener<'a>>,
    /// Whether the last flash page is set aside for the machine id.
    pub(super) has_id_page: bool,
    /// Whether each access to the flash feeds the watchdog, as during a start or a repair.
    pub(super) is_blocking: bool,
    /// The offset of the page that is being erased.
    pub(super) erasing: Option<u32>,
    /// Since when an erase or a sync has been pending.
    pub(super) busy_since: Option<Instant>,
}

/// One CAN bus of a board.
pub(super) struct BoardBus<'a, P> {
    pub(super) port: P,
    pub(super) config: CanConfig,
    pub(super) cluster_frames: &'a mut ClusterFrames,
    /// Whether the last call of `receive` has left no frame in the port.
    pub(super) is_drained: bool,
}

impl<'a, B: Board> Hardware<'a, B> {
    /// Returns the bus with this number, if the board has it.
    pub(super) fn bus(&mut self, number: u8) -> Option<&mut BoardBus<'a, B::Port>> {
        if number == 0 { Some(&mut self.first) } else { self.second.as_deref_mut() }
    }

    pub(super) fn buses(&mut self) -> impl Iterator<Item = &mut BoardBus<'a, B::Port>> {
        [Some(&mut self.first), self.second.as_deref_mut()].into_iter().flatten()
    }

    /// Empties the ports, as far as there is space. Returns whether a frame has arrived.
    pub(super) fn receive(&mut self, cx: &mut Context<'_>) -> bool {
        (0..BUSES as u8).fold(false, |has_frames, number| self.receive_on(number, cx) | has_frames)
    }

    fn receive_on(&mut self, number: u8, cx: &mut Context<'_>) -> bool {
        let listener = self.listener;
        let hear = |frame: &CanFrame| listener.into_iter().for_each(|it| it.hear(number, frame));
        self.bus(number).is_some_and(|bus| bus.receive(cx, hear))
    }

    /// Passes a frame to the board. Returns `None` if its bus is absent, or cannot carry it.
    pub(super) fn send_until(&mut self, frame: &OutgoingFrame<'_>, end: Instant) -> Option<Result<(), NotSent>> {
        let bus = frame.address.bus;
        let id = frame.address.can_id()?;
        if frame.data.len() > super::data_limit(self.bus(bus)?.config) {
            return None;
        }
        let frame = CanFrame::new(id, frame.data);
        Some(self.board.send_until(bus, &frame, end))
    }

    /// Waits until `time`, or until a frame arrives. Other tasks run at least once. Cancel-safe.
    pub(super) async fn wait(hardware: &RefCell<Self>, clock: &B::Clock, time: Instant) {
        yield_now().await;
        let frame = poll_fn(|cx| if hardware.borrow_mut().receive(cx) { Poll::Ready(()) } else { Poll::Pending });
        select(frame, clock.sleep_until(time)).await;
    }
}

impl<'a, P: CanPort> BoardBus<'a, P> {
    pub(super) const fn new(port: P, config: CanConfig, cluster_frames: &'a mut ClusterFrames) -> Self {
        Self { port, config, cluster_frames, is_drained: false }
    }

    /// Queues the cluster's frames, and passes the others to `hear`. Returns whether there was one.
    fn receive(&mut self, cx: &mut Context<'_>, mut hear: impl FnMut(&CanFrame)) -> bool {
        let mut count = 0;
        self.is_drained = false;
        while count < BURST && !self.cluster_frames.is_full() {
            let Poll::Ready(frame) = self.port.poll_receive(cx) else {
                self.is_drained = true;
                break;
            };
            count += 1;
            if self.config.sender(frame.id()).is_some() {
                _ = self.cluster_frames.push_back(frame);
            } else {
                hear(&frame);
            }
        }
        count > 0
    }
}

/// The port of the node's link on one bus.
pub(super) struct ClusterPort<'a, B: Board> {
    pub(super) hardware: &'a RefCell<Hardware<'a, B>>,
    pub(super) bus: u8,
}

impl<'a, B: Board> ClusterPort<'a, B> {
    pub(super) fn with_bus<R>(&self, access: impl FnOnce(&mut BoardBus<'a, B::Port>) -> R) -> R {
        let Hardware { first, second, .. } = &mut *self.hardware.borrow_mut();
        access(second.as_deref_mut().filter(|_| self.bus != 0).unwrap_or(first))
    }
}

impl<B: Board> CanPort for ClusterPort<'_, B> {
    const KEEPS_ORDER: bool = B::Port::KEEPS_ORDER;

    const WAKES: bool = B::Port::WAKES;

    fn poll_send(&mut self, cx: &mut Context<'_>, frame: &CanFrame) -> Poll<()> {
        self.with_bus(|bus| bus.port.poll_send(cx, frame))
    }

    fn poll_receive(&mut self, cx: &mut Context<'_>) -> Poll<CanFrame> {
        if self.with_bus(|bus| bus.cluster_frames.is_empty()) {
            self.hardware.borrow_mut().receive_on(self.bus, cx);
        }
        self.with_bus(|bus| bus.cluster_frames.pop_front()).map_or(Poll::Pending, Poll::Ready)
    }

    fn state(&mut self) -> BusState {
        self.with_bus(|bus| bus.port.state())
    }

    fn failed_writes(&self) -> u32 {
        self.with_bus(|bus| bus.port.failed_writes())
    }

    fn data_bit_rate(&self) -> Option<u32> {
        self.with_bus(|bus| bus.port.data_bit_rate())
    }

    fn keeps_order(&self) -> bool {
        self.with_bus(|bus| bus.port.keeps_order())
    }

    fn wakes(&self) -> bool {
        self.with_bus(|bus| bus.port.wakes())
    }
}
