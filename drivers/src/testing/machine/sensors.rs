//! Devices that send a frame periodically.

use std::cell::Cell;
use std::collections::BTreeMap;
use std::rc::Rc;

use crate::Duration;
use crate::testing::Executor;
use crate::testing::can_bus::Bus;
use crate::transport::can::{CanFrame, Id};

#[derive(Default)]
pub(super) struct Sensors(BTreeMap<Id, Sensor>);

struct Sensor {
    message: Rc<Cell<(CanFrame, Duration)>>,
    task: usize,
}

impl Sensors {
    /// Starts a sensor, or changes what it sends next.
    pub(super) fn set(&mut self, executor: &Executor, bus: &'static Bus, frame: CanFrame, period: Duration) {
        let start = || {
            let message = Rc::new(Cell::new((frame, period)));
            let (current, clock) = (Rc::clone(&message), executor.clock());
            let task = executor.spawn(async move {
                loop {
                    let (frame, period) = current.get();
                    bus.inject(frame);
                    clock.sleep(period).await;
                }
            });
            Sensor { message, task }
        };
        self.0.entry(frame.id()).or_insert_with(start).message.set((frame, period));
    }

    pub(super) fn silence(&mut self, executor: &Executor, id: Id) {
        self.0.remove(&id).into_iter().for_each(|sensor| executor.kill(sensor.task));
    }
}
