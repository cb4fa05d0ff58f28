//! A tool's frame that waits in one port while its log entry arrives through the other one. The
//! queues of a [`Machine`] are too short for that, so these boards have unbounded ones.

use std::cell::{Cell, RefCell};
use std::collections::VecDeque;
use std::task::{Context, Poll};

use quoring::clock::{Clock, OnBoard};
use quoring::controller::{Board, Controller, IdMask, Memory, SecondBusMemory};
use quoring::transport::can::{BusState, CanFrame, CanPort, NotSent, StandardId};
use quoring::{Instant, Role};
use quoring_flash_log::mock::MockFlash;
use quoring_ports::Geometry;

use super::*;

#[derive(Default)]
struct Wiring {
    now: Cell<Instant>,
    /// The receive queue of each board on each bus.
    queues: [[RefCell<VecDeque<CanFrame>>; 3]; 2],
}

/// A board's connection to one bus. It is also the board's clock.
#[derive(Clone, Copy)]
struct Plug<'w> {
    wiring: &'w Wiring,
    bus: usize,
    board: usize,
}

impl Plug<'_> {
    fn send(self, frame: &CanFrame) {
        let others = self.wiring.queues[self.bus].iter().enumerate().filter(|(board, _)| *board != self.board);
        others.for_each(|(_, queue)| queue.borrow_mut().push_back(*frame));
    }
}

impl CanPort for Plug<'_> {
    fn poll_send(&mut self, _: &mut Context<'_>, frame: &CanFrame) -> Poll<()> {
        self.send(frame);
        Poll::Ready(())
    }

    fn poll_receive(&mut self, _: &mut Context<'_>) -> Poll<CanFrame> {
        self.wiring.queues[self.bus][self.board].borrow_mut().pop_front().map_or(Poll::Pending, Poll::Ready)
    }

    fn state(&mut self) -> BusState {
        BusState::Active
    }
}

impl Clock for Plug<'_> {
    fn now(&self) -> Instant {
        self.wiring.now.get()
    }

    async fn sleep_until(&self, _: Instant) {}
}

struct WiredBoard<'w> {
    plug: Plug<'w>,
    flash: MockFlash,
}

impl<'w> Board for WiredBoard<'w> {
    type Flash = MockFlash;
    type Port = Plug<'w>;
    type Clock = OnBoard<Plug<'w>>;

    fn id(&self) -> u8 {
        self.plug.board as u8
    }

    fn clock(&self) -> Self::Clock {
        OnBoard::new(self.plug, &[self.id(), 7], 1 + u64::from(self.id()))
    }

    fn flash(&mut self) -> &mut MockFlash {
        &mut self.flash
    }

    fn flash_timing(&self) -> FlashTiming {
        SEPARATE_BANK
    }

    fn start_can(
        &mut self,
        number: u8,
        _: CanConfig,
        _: &mut dyn Iterator<Item = IdMask>,
        _: &mut dyn Iterator<Item = IdMask>,
    ) -> Result<Plug<'w>, &'static str> {
        Ok(Plug { bus: number.into(), ..self.plug })
    }

    fn take_command_overrun(&mut self) -> bool {
        false
    }

    fn send_until(&mut self, number: u8, frame: &CanFrame, _: Instant) -> Result<(), NotSent> {
        Plug { bus: number.into(), ..self.plug }.send(frame);
        Ok(())
    }

    fn drive_until(&mut self, number: u8, _: Instant) -> bool {
        number == 0
    }

    fn margin(&self) -> Duration {
        ms(1)
    }

    fn feed_watchdog(&mut self) {}

    fn is_begin_pressed(&mut self) -> bool {
        false
    }

    fn is_erase_pressed(&mut self) -> bool {
        false
    }

    fn reset(&mut self) {}
}

fn frame(id: u32, data: &[u8]) -> CanFrame {
    CanFrame::new(StandardId::new(id as u16).unwrap().into(), data)
}

#[test]
fn a_frame_behind_a_backlog_on_the_second_bus_takes_effect_once() {
    const NOTES: &[CommandInput<Command>] =
        &[CommandInput::new(NOTE, 1, |data| Some(Command::Note(data[0].into()))).within(seconds(20)).on_second_bus()];
    let settings = bare(3, BUS).with_second_bus(SECOND_BUS).with_commands(NOTES);
    let wiring = Wiring::default();
    let mut memory: [(Memory<_>, _); 3] = std::array::from_fn(|_| (Memory::new(), SecondBusMemory::new()));
    let mut boards = Vec::from_iter(memory.iter_mut().enumerate().map(|(board, (memory, second_bus))| {
        let flash = MockFlash::new(Geometry { word: 8, page: 2048, pages: 8, erased: Some(0xFF), ordered: true });
        let board = WiredBoard { plug: Plug { wiring: &wiring, bus: 0, board }, flash };
        Controller::new(settings, board, memory.with_second_bus(second_bus)).unwrap()
    }));
    let run = |boards: &mut [Controller<'_, Pump, _, 64, 128, 32>], time: Duration| {
        let end = wiring.now.get() + time;
        while wiring.now.get() < end {
            boards.iter_mut().for_each(|board| _ = board.step(|_| {}));
            wiring.now.set(wiring.now.get() + ms(2));
        }
    };
    run(&mut boards, seconds(2));
    boards[0].press(Button::Begin);
    run(&mut boards, seconds(8));
    let leader = boards.iter_mut().position(|board| board.node().unwrap().status().role == Role::Leader).unwrap();

    for (board, queue) in wiring.queues[1].iter().enumerate() {
        let backlog = if board == leader { 0 } else { 10_000 };
        queue.borrow_mut().extend(std::iter::repeat_n(frame(0x100, &[]), backlog).chain([frame(NOTE, &[5])]));
    }
    run(&mut boards, ms(500));
    assert!(wiring.queues[1].iter().all(|queue| queue.borrow().len() < 100), "the backlog is gone");
    assert!(boards.iter().all(|board| board.state().notes == 1));

    boards.remove(leader);
    run(&mut boards, seconds(3));
    assert!(boards.iter_mut().any(|board| board.node().unwrap().status().role == Role::Leader));
    assert!(boards.iter().all(|board| board.state().notes == 1), "the next leader has appended the frame again");
}
