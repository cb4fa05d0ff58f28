//! The control function of a random product, and what the test sees of it.

use std::cell::RefCell;
use std::rc::Rc;

use quoring::controller::{Cycle, Output};
use quoring::status::LogIndex;
use quoring::{Duration, Instant};
use quoring_kit::ms;

use super::plant::{Command, HasPump, Pump};
use super::product::{PLACES, Product, Switch};
use super::sensors::{SENSORS, Sensor};

const PULSE_INTERVAL: Duration = ms(170);
const STATUS_ID: u32 = 0x310;
const STATUS_PERIOD: Duration = ms(50);

/// What the control function of a board has seen and done in its last call, and its own inputs.
#[derive(Clone, Default)]
pub(super) struct View {
    pub(super) calls: u64,
    pub(super) applied: LogIndex,
    pub(super) pump: Pump,
    pub(super) is_active: bool,
    /// The level of a GPIO with a second load.
    pub(super) heats: bool,
    /// Whether `is_missing` was false for each sensor.
    pub(super) has_input: [bool; SENSORS],
    /// A sensor that was not missing, but had the data of another frame.
    pub(super) misread: Option<Sensor>,
    /// Whether the command of the board's button has ended without a reply.
    pub(super) is_unanswered: bool,
    pub(super) selector: Option<bool>,
    pub(super) engine_id: Option<u32>,
    /// How many one-time frames the board has queued, in all its runs.
    pub(super) pulses: u32,
    /// The time left on the board's timer for the horn.
    pub(super) horn_left: Duration,

    /// Whether the board's own check fails.
    pub(super) is_unfit: bool,
    /// A press of the board's own button, until `control` has submitted it.
    pub(super) button: Option<u16>,
}

pub(super) type Views = Rc<RefCell<[View; PLACES]>>;

/// The local variables of a running program.
#[derive(Clone)]
struct Program {
    product: &'static Product,
    outputs: [Option<Output>; 5],
    views: Views,
    board: Option<usize>,
    rest_end: Instant,
    pulse_due: Instant,
    status_due: Instant,
}

/// A reset clears the GPIO.
impl Drop for Program {
    fn drop(&mut self) {
        self.board.into_iter().for_each(|board| self.views.borrow_mut()[board].heats = false);
    }
}

pub(super) fn control<S: HasPump>(
    product: &'static Product,
    views: &Views,
) -> impl FnMut(&mut Cycle<'_, S>) + Clone + use<S> {
    let [rest_end, pulse_due, status_due] = [Instant(0); 3];
    let (views, outputs) = (Rc::clone(views), product.outputs());
    let mut program = Program { product, outputs, views, board: None, rest_end, pulse_due, status_due };
    move |cycle| program.run(cycle)
}

impl Program {
    fn run(&mut self, cycle: &mut Cycle<'_, impl HasPump>) {
        let views = Rc::clone(&self.views);
        let view = &mut views.borrow_mut()[*self.board.insert(cycle.board().into())];
        if view.is_unfit {
            cycle.unfit();
        }
        view.is_unanswered = matches!(cycle.result(&Command::Button(0)), Some(Err(_)));
        view.button.take_if(|number| cycle.submit_local(Command::Button(*number)));
        (view.selector, view.misread) = (None, None);
        for &sensor in &self.product.sensors {
            self.read(cycle, view, sensor);
        }
        self.drive_pins(cycle, view);
        self.send_frames(cycle, view);

        let pump = cycle.state().pump();
        (view.calls, view.is_active, view.heats) = (view.calls + 1, cycle.is_active(), cycle.is_active() && pump.is_on);
        if std::mem::replace(&mut view.applied, cycle.status().applied) != view.applied {
            view.pump.clone_from(pump);
        }
    }

    /// Reads a sensor, and decides what follows from it. Every board does so.
    fn read(&self, cycle: &mut Cycle<'_, impl HasPump>, view: &mut View, sensor: Sensor) {
        let (input, pump) = (self.product.input(sensor), cycle.state().pump());
        if sensor == Sensor::Level && !self.product.guards_level && cycle.data(input)[0] < 20 {
            _ = cycle.submit(Command::Alarm) || cycle.submit_local(Command::Alarm);
        }
        view.has_input[sensor as usize] = !cycle.is_missing(input);
        if !view.has_input[sensor as usize] {
            return;
        }
        let data = cycle.bytes(input);
        let mut is_right = sensor.constant().is_none_or(|constant| constant == data);
        match sensor {
            Sensor::Selector => {
                let is_on = *view.selector.insert(self.product.switch == Switch::Selector(data[0]));
                if is_on != pump.is_on {
                    cycle.submit(Command::Select(is_on));
                }
            }
            Sensor::Engine => {
                view.engine_id = cycle.id(input);
                is_right = view.engine_id.map(|id| id as u8) == Some(data[0]);
            }
            Sensor::Demand => {
                if pump.steps < data[0] {
                    cycle.submit(Command::Step);
                }
                let first = if data[1] == 1 { pump.axes[0].wrapping_add(1) } else { pump.axes[0] };
                for (axis, value) in [(0, first), (1, data[2])] {
                    if pump.axes[usize::from(axis)] != value {
                        cycle.submit(Command::Axis(axis, value));
                    }
                }
            }
            _ => {}
        }
        view.misread = view.misread.or((!is_right).then_some(sensor));
    }

    /// Only the pump asks whether the board is active. For the rest, the controller sees to that.
    fn drive_pins(&mut self, cycle: &mut Cycle<'_, impl HasPump>, view: &mut View) {
        let pump = cycle.state().pump();
        if !cycle.is_active() || !pump.is_on {
            self.rest_end = cycle.now() + self.product.rest;
        } else if cycle.now() >= self.rest_end && self.product.pump.is_some() {
            cycle.drive_pin();
        }
        if let Some(fan) = self.product.fan.filter(|_| pump.is_on) {
            cycle.drive(fan.pin);
        }
        if let Some((horn, _)) = self.product.horn {
            let end = cycle.deadline_of(pump.horn_end);
            view.horn_left = end - cycle.now();
            if pump.is_on {
                cycle.drive_until(horn.pin, end);
            }
        }
    }

    fn send_frames(&mut self, cycle: &mut Cycle<'_, impl HasPump>, view: &mut View) {
        let ([drive, counter, display, pulse, overlap], pump) = (self.outputs, cycle.state().pump());
        if let Some(output) = drive {
            cycle.set(output, &[pump.is_on.into()]);
        }
        if let Some(output) = counter {
            let count = cycle.last_sent(output).map_or(0, |last| u32::from_le_bytes(last) + 1);
            cycle.set(output, &count.to_le_bytes());
        }
        if let Some(output) = display {
            cycle.set(output, &u32::from(pump.note).to_le_bytes());
        }
        if let Some(output) = overlap {
            cycle.set(output, &[0xFE]);
        }
        let now = cycle.now();
        if pulse.is_some_and(|output| now >= self.pulse_due && cycle.send_once(output, &view.pulses.to_le_bytes())) {
            (view.pulses, self.pulse_due) = (view.pulses + 1, now + PULSE_INTERVAL);
        }
        let id = STATUS_ID + u32::from(cycle.board());
        if self.product.has_status && now >= self.status_due && cycle.send(id, &[pump.steps], STATUS_PERIOD) {
            self.status_due = now + STATUS_PERIOD;
        }
    }
}
