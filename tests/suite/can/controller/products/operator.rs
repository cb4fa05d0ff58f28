//! The sources of commands. The operator presses a key once, and never checks its effect.

use std::collections::VecDeque;

use embassy_futures::select::{Either, select};
use quoring::controller::{Handle, Reason};
use quoring::{Duration, Instant};
use quoring_kit::ms;

use super::bench::{Bench, Fault};
use super::firmware::Release;
use super::oracle::{CYCLE, Doubt};
use super::outputs::BUS_DELAY;
use super::plant::{Command, OldMeter, Plant};
use super::product::{KEYPAD, LIGHT, Switch, TOOL, TOOL_BITS};
use super::sensors::Sensor;

/// The guide allows one frame in this time, for all command inputs together.
pub(super) const FRAME_INTERVAL: Duration = ms(25);
/// The watchdog has reset a hung board after this time.
const HANG: Duration = ms(1200);

#[derive(Default)]
pub(super) struct Operator {
    /// The last press, which is the position of a keypad or a selector.
    pub(super) position: bool,
    /// The frames that wait for their turn, and when that is.
    pub(super) outbox: VecDeque<Command>,
    next_turn: Instant,
    next_repeat: Instant,
    /// The last number of any command, and the counter of the keypad.
    pub(super) number: u16,
    alive: u8,
}

impl Bench {
    /// Sends the next frame if it is due. Returns when the one after that is.
    pub(super) fn send_due_frame(&mut self) -> Instant {
        let (now, operator) = (self.machine.now(), &mut self.operator);
        let period = if let Switch::Keypad(period) = self.product.switch { period } else { Duration(u64::MAX / 2) };
        let has_keypad = matches!(self.product.switch, Switch::Keypad(_));
        let repeat = (has_keypad && now >= operator.next_repeat).then_some(Command::Key(operator.position));
        if now >= operator.next_turn
            && let Some(command) = operator.outbox.pop_front().or(repeat)
        {
            operator.next_turn = now + FRAME_INTERVAL;
            if let Command::Key(_) = command {
                operator.next_repeat = now + period;
            }
            self.send_now(command);
        }
        match &self.operator {
            operator if !operator.outbox.is_empty() => operator.next_turn,
            operator if has_keypad => operator.next_turn.max(operator.next_repeat),
            _ => Instant(u64::MAX),
        }
    }

    fn send_now(&mut self, command: Command) {
        let mut data = Vec::new();
        postcard::to_extend(&command, &mut data).expect("a command can be encoded");
        self.operator.alive = self.operator.alive.wrapping_add(1);
        data.push(self.operator.alive);
        let id = match command {
            Command::Key(_) => KEYPAD,
            Command::Light(_) => LIGHT,
            _ if self.product.has_tool_mask => TOOL | self.machine.now().0 as u32 & TOOL_BITS,
            _ => TOOL,
        };
        match self.product.command_bus {
            0 => self.machine.send(id, &data),
            _ => self.machine.send_on_second_bus(id, &data),
        }
    }

    pub(super) fn send(&mut self, command: Command) {
        self.operator.outbox.push_back(command);
        self.send_due_frame();
    }

    const fn next_number(&mut self) -> u16 {
        self.operator.number += 1;
        self.operator.number
    }

    pub(super) fn send_note(&mut self) {
        let note = self.next_number();
        self.send(Command::Note(note));
    }

    pub(super) fn send_notes(&mut self, count: usize) {
        (0..count).for_each(|_| self.send_note());
        self.run_for(FRAME_INTERVAL.times(count as u32));
    }

    /// Sends more frames at once than the guide allows.
    pub(super) fn flood(&mut self) {
        self.oracle().doubt(Doubt::Flood, 0..self.product.boards);
        for _ in 0..2 + self.random.below(70) {
            let note = self.next_number();
            self.send_now(Command::Note(note));
        }
        self.operator.next_turn = self.machine.now() + FRAME_INTERVAL.times(2);
    }

    /// Presses START or STOP, or moves the key or the selector.
    pub(super) fn press(&mut self, is_on: bool) {
        self.log(format_args!("the operator switches on: {is_on}"));
        self.operator.position = is_on;
        match self.product.switch {
            Switch::Panel => self.send(Command::Switch(is_on)),
            Switch::Keypad(_) => self.send(Command::Key(is_on)),
            Switch::Selector(_) => self.start_sensor(Sensor::Selector),
        }
    }

    /// Starts the pump of a settled machine, and waits for its loads.
    pub(super) fn start(&mut self) {
        // After a stop, a key that is on must first go off.
        if !self.pump().is_on && self.pump().key {
            self.press(false);
        }
        self.press(true);
        self.run_until("a start", |bench| bench.operator.outbox.is_empty() && bench.pump().is_on);
        self.run_for(CYCLE.times(5));
        self.await_steady_loads();
    }

    /// Lets the sensor ask for one more step.
    pub(super) fn demand_step(&mut self) {
        self.demand[0] = self.demand[0].saturating_add(1);
        self.oracle().demanded_steps = self.demand[0];
        self.start_sensor(Sensor::Demand);
    }

    /// Sends a frame that may be lost, at any rate.
    pub(super) fn dim_light(&mut self) {
        let light = Command::Light(self.next_number());
        self.oracle().numbered.insert(light, self.machine.now() + self.times.expiry + BUS_DELAY.times(3));
        self.send_now(light);
    }

    /// Presses a button that only one board has.
    pub(super) fn press_button(&mut self, board: usize) -> Command {
        let number = self.next_number();
        self.oracle().numbered.insert(Command::Button(number), Instant(u64::MAX));
        self.views.borrow_mut()[board].button = Some(number);
        Command::Button(number)
    }

    /// Returns whether a board has a handle of the first release, and is not about to reset.
    pub(super) fn has_handle(&self, board: usize) -> bool {
        board < self.product.boards
            && matches!(self.installed[board], Release::First | Release::Larger)
            && self.machine.report(board).is_some_and(|report| report.reason != Some(Reason::Restarting))
            && !self.faults.contains(&Fault::TornWrite(board))
            && (self.hung_at[board] == Instant(0) || self.machine.now() > self.hung_at[board] + HANG)
    }

    /// Lets a task on a board submit a command, and cancel the call after `patience`. Returns
    /// whether the reply has come, or `None` if the call has not ended.
    pub(super) fn call(&mut self, board: usize, patience: Duration) -> Option<bool> {
        let (call, start) = (Command::Call(self.next_number()), self.machine.now());
        self.oracle().numbered.insert(call, start + self.times.expiry + CYCLE);
        let result = self.machine.run_task(board, async |handle: &Handle<Plant<OldMeter>>| {
            let wait = async {
                while self.machine.now() < start + patience {
                    handle.view().await;
                }
            };
            if let Either::First(result) = select(handle.submit(call), wait).await { Some(result) } else { None }
        });
        self.log(format_args!("{call:?} on board {board} ends with {result:?}"));
        if result != Some(Ok(())) {
            self.oracle().doubt(Doubt::UnansweredCall, [board].into_iter());
        }
        if let Some(Err(_)) = result {
            self.oracle().note_unanswered(board, call, start);
        }
        self.check_outputs();
        result.map(|it| it.is_ok())
    }
}
