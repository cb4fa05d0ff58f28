//! The board and its CAN port, which the controller shares with the node's store and link.

use core::cell::RefCell;
use core::task::{Context, Poll};

use heapless::{Deque, Vec};
use quoring_core::Instant;

use super::inputs::{InputKind, InputSlot};
use super::{Board, DATA};
use crate::engine::controller::{FrameAddress, ServiceInbox};
use crate::transport::can::{BusState, CanConfig, CanFrame, CanPort, raw_id};

/// How many frames of the cluster, and how many of command inputs, can wait.
pub(super) const QUEUE: usize = 16;

/// The most frames in one call of [`FrameSorter::receive`], so that a flooded bus cannot block it.
const BURST: usize = 64;

pub(super) struct Hardware<'a, B: Board> {
    pub(super) board: B,
    pub(super) frames: FrameSorter<'a, B::Port>,
    /// Whether each access to the flash feeds the watchdog, as during a start or a repair.
    pub(super) is_blocking: bool,
    /// The offset of the page that is being erased.
    pub(super) erasing: Option<u32>,
    /// Since when an erase or a sync has been pending.
    pub(super) busy_since: Option<Instant>,
}

/// Demultiplexes received frames. The inputs are checked before the node is polled, so the
/// cluster's frames between them must wait here.
pub(super) struct FrameSorter<'a, P> {
    pub(super) port: P,
    bus: CanConfig,
    health_id: u32,
    pub(super) cluster_frames: &'a mut Deque<CanFrame, QUEUE>,
    pub(super) inputs: &'a mut [InputSlot],
    pub(super) tool_frames: &'a mut Deque<ToolFrame, QUEUE>,
    /// A frame for which `tool_frames` had no space.
    pub(super) overflow: Option<FrameAddress>,
    pub(super) inbox: &'a ServiceInbox,
    /// The start of the last cycle. The port was empty then.
    pub(super) emptied_at: Instant,
}

/// A frame of a command input.
pub(super) struct ToolFrame {
    /// The frame arrived after this time.
    pub(super) earliest: Instant,
    pub(super) address: FrameAddress,
    pub(super) data: Vec<u8, DATA, u8>,
}

impl<'a, P: CanPort> FrameSorter<'a, P> {
    pub(super) fn new(
        port: P,
        (bus, health_id): (CanConfig, u32),
        inputs: &'a mut [InputSlot],
        (cluster_frames, tool_frames): (&'a mut Deque<CanFrame, QUEUE>, &'a mut Deque<ToolFrame, QUEUE>),
        inbox: &'a ServiceInbox,
        now: Instant,
    ) -> Self {
        Self { port, bus, health_id, cluster_frames, inputs, tool_frames, overflow: None, inbox, emptied_at: now }
    }

    /// Empties the port, as far as there is space. Returns whether a frame has arrived.
    pub(super) fn receive(&mut self, cx: &mut Context<'_>) -> bool {
        let mut count = 0;
        while count < BURST
            && !self.cluster_frames.is_full()
            && let Poll::Ready(frame) = self.port.poll_receive(cx)
        {
            count += 1;
            if self.bus.sender(frame.id()).is_some() {
                _ = self.cluster_frames.push_back(frame);
            } else {
                self.hear(&frame);
            }
        }
        count > 0
    }

    fn hear(&mut self, frame: &CanFrame) {
        let (id, is_extended) = raw_id(frame.id());
        let address = FrameAddress { id, is_extended, bus: 0 };
        for slot in self.inputs.iter_mut().filter(|slot| slot.input.address == address) {
            if slot.hear(frame.data()) && slot.input.kind == InputKind::Command {
                let data = frame.data().iter().copied().take(DATA).collect();
                let queued = self.tool_frames.push_back(ToolFrame { earliest: self.emptied_at, address, data });
                self.overflow = queued.err().map(|_| address).or(self.overflow);
            }
        }
        if is_extended == FrameAddress::of(self.health_id).is_extended {
            self.inbox.hear(self.health_id, id, frame.data());
        }
    }
}

/// The port of the node's link.
pub(super) struct ClusterPort<'a, B: Board>(pub(super) &'a RefCell<Hardware<'a, B>>);

impl<B: Board> CanPort for ClusterPort<'_, B> {
    const KEEPS_ORDER: bool = B::Port::KEEPS_ORDER;

    const WAKES: bool = B::Port::WAKES;

    fn poll_send(&mut self, cx: &mut Context<'_>, frame: &CanFrame) -> Poll<()> {
        self.0.borrow_mut().frames.port.poll_send(cx, frame)
    }

    fn poll_receive(&mut self, cx: &mut Context<'_>) -> Poll<CanFrame> {
        let frames = &mut self.0.borrow_mut().frames;
        if frames.cluster_frames.is_empty() {
            frames.receive(cx);
        }
        frames.cluster_frames.pop_front().map_or(Poll::Pending, Poll::Ready)
    }

    fn state(&mut self) -> BusState {
        self.0.borrow_mut().frames.port.state()
    }

    fn failed_writes(&self) -> u32 {
        self.0.borrow().frames.port.failed_writes()
    }

    fn data_bit_rate(&self) -> Option<u32> {
        self.0.borrow().frames.port.data_bit_rate()
    }

    fn keeps_order(&self) -> bool {
        self.0.borrow().frames.port.keeps_order()
    }

    fn wakes(&self) -> bool {
        self.0.borrow().frames.port.wakes()
    }
}
