//! The other devices on the buses, as a test sees them: sensors, tools and actuators.

use std::rc::Rc;
use std::vec::Vec;

use quoring_core::Role;

use super::cabinet::Cabinet;
use super::cable::bus_id;
use super::sensors::{SensorBehavior, SensorKey};
use super::{Machine, SentFrame};
use crate::controller::{EXTENDED, Input, Output, PINS, Pin};
use crate::parts::controller::{BoardReason, FrameAddress, MaintenanceFrame};
use crate::status::Health;
use crate::{Clock, Duration, Instant};

impl<S> Machine<S> {
    /// Lets a sensor send `data` once in each `period`. Each [page](Input::with_page) has its own
    /// sensor. For another identifier within a mask, pass an input with that identifier.
    #[track_caller]
    pub fn set_input(&self, input: Input, data: &[u8], period: Duration) {
        self.set_sensor(input, data, period, Rc::new(|| true));
    }

    /// Like [`set_input`](Self::set_input), for a drive that sends its status only while it
    /// receives `output`.
    #[track_caller]
    pub fn set_reply(&self, input: Input, data: &[u8], period: Duration, output: Output) {
        let cabinet = Rc::clone(&self.cabinet);
        self.set_sensor(input, data, period, Rc::new(move || recent_frame(&cabinet, output).is_some()));
    }

    /// Stops a sensor.
    pub fn silence_input(&self, input: Input) {
        self.sensors.borrow_mut().silence(&self.executor, sensor_key(input));
        self.cabinet.field.silenced.borrow_mut().insert(sensor_key(input));
    }

    /// Blocks a sensor's frames for one board: all pages, and all identifiers within its mask.
    pub fn block_input(&self, board: usize, input: Input) {
        self.slot(board).blocked.borrow_mut().push(input);
    }

    /// Undoes [`block_input`](Self::block_input).
    pub fn unblock_input(&self, board: usize, input: Input) {
        self.slot(board).blocked.borrow_mut().retain(|blocked| blocked.address != input.address);
    }

    /// Sends one frame, as a tool does. It arrives when the machine runs.
    #[track_caller]
    pub fn send(&self, id: u32, data: &[u8]) {
        self.send_frame(FrameAddress::of(id), data);
    }

    /// Like [`send`](Self::send), on the second bus.
    #[track_caller]
    pub fn send_on_second_bus(&self, id: u32, data: &[u8]) {
        self.send_frame(FrameAddress { bus: 1, ..FrameAddress::of(id) }, data);
    }

    /// Returns whether this pin is on, on any board.
    #[must_use]
    #[track_caller]
    pub fn is_on(&self, pin: Pin) -> bool {
        self.cabinet.actuators.borrow().is_on(number_of(pin), self.now())
    }

    /// Returns the total time for which this pin has been on, on any board.
    #[must_use]
    #[track_caller]
    pub fn on_time(&self, pin: Pin) -> Duration {
        self.cabinet.actuators.borrow().on_time(number_of(pin), self.now())
    }

    /// Like [`is_on`](Self::is_on), for pin 0.
    #[must_use]
    pub fn is_pin_on(&self) -> bool {
        self.is_on(Pin::new(0))
    }

    /// Like [`on_time`](Self::on_time), for pin 0.
    #[must_use]
    pub fn pin_time(&self) -> Duration {
        self.on_time(Pin::new(0))
    }

    /// Returns the time, the board and the new level of each edge of a pin since the last call,
    /// oldest first. Only the last 10,000 are kept.
    #[must_use]
    #[track_caller]
    pub fn take_edges(&self, pin: Pin) -> Vec<(Instant, usize, bool)> {
        self.cabinet.actuators.borrow_mut().take_edges(number_of(pin), self.now())
    }

    /// Returns the data of an output; `None` if no frame has arrived for three periods.
    #[must_use]
    pub fn output(&self, output: Output) -> Option<Vec<u8>> {
        recent_frame(&self.cabinet, output).map(|frame| frame.data().to_vec())
    }

    /// Returns the data of the last frame that any board has sent with this identifier.
    #[must_use]
    pub fn last_frame(&self, id: u32) -> Option<Vec<u8>> {
        self.last_data(FrameAddress::of(id))
    }

    /// Like [`last_frame`](Self::last_frame), on the second bus.
    #[must_use]
    pub fn last_frame_on_second_bus(&self, id: u32) -> Option<Vec<u8>> {
        self.last_data(FrameAddress { bus: 1, ..FrameAddress::of(id) })
    }

    /// Returns the frames that the boards have sent with this identifier, oldest first. The machine
    /// keeps the last 10,000 of each identifier on each bus.
    #[must_use]
    pub fn frames(&self, id: u32) -> Vec<SentFrame> {
        self.list(id, |_| true)
    }

    /// Like [`frames`](Self::frames), for those that have arrived after `time`.
    #[must_use]
    pub fn frames_after(&self, id: u32, time: Instant) -> Vec<SentFrame> {
        self.list(id, |arrival| arrival > time)
    }

    #[track_caller]
    fn set_sensor(&self, input: Input, data: &[u8], period: Duration, is_awake: Rc<dyn Fn() -> bool>) {
        assert!(input.page.contains(data), "the data {data:?} is not on the page of that input");
        let cable = self.cabinet.cable(input.address.bus.into());
        let behavior = SensorBehavior {
            frame: cable.frame(input.address, data),
            period,
            is_awake,
            bus: cable.bus,
            field: Rc::clone(&self.cabinet.field),
        };
        self.sensors.borrow_mut().set(&self.executor, sensor_key(input), behavior);
    }

    #[track_caller]
    fn send_frame(&self, address: FrameAddress, data: &[u8]) {
        let cable = self.cabinet.cable(address.bus.into());
        self.cabinet.field.has_device[usize::from(address.bus)].set(true);
        cable.bus.inject(cable.frame(address, data));
    }

    fn last_data(&self, address: FrameAddress) -> Option<Vec<u8>> {
        let frame = self.cabinet.frames.borrow().last(bus_id(address))?;
        self.show(&frame);
        Some(frame.data().to_vec())
    }

    /// Notes that the test sees a frame, which may say that its sender has halted.
    fn show(&self, frame: &SentFrame) {
        let health_id = self.slot(frame.board).firmware.borrow().health_id;
        if let Some(
            MaintenanceFrame::Reason(_, BoardReason::Error(_))
            | MaintenanceFrame::Health(Health { role: Role::Halted, .. }),
        ) = MaintenanceFrame::decode(health_id, frame.id(), frame.data())
        {
            self.cabinet.incidents.borrow_mut().acknowledge_stop(frame.board);
        }
    }

    fn list(&self, id: u32, is_recent: impl Fn(Instant) -> bool) -> Vec<SentFrame> {
        let frames = self.cabinet.frames.borrow().list(id & !EXTENDED, is_recent);
        frames.iter().for_each(|frame| self.show(frame));
        frames
    }
}

#[track_caller]
fn number_of(pin: Pin) -> usize {
    assert!(usize::from(pin.number) < PINS, "there is no pin {}: the pins are 0 to {}", pin.number, PINS - 1);
    pin.number.into()
}

#[track_caller]
fn sensor_key(input: Input) -> SensorKey {
    (bus_id(input.address), input.page)
}

/// Returns the last frame of an output, unless that is older than three periods.
fn recent_frame(cabinet: &Cabinet, output: Output) -> Option<SentFrame> {
    let now = cabinet.time.now();
    cabinet.frames.borrow().last(bus_id(output.address)).filter(|frame| now <= frame.time + output.period.times(3))
}
