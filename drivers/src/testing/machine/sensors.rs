//! Devices that send a frame periodically.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::rc::Rc;

use super::FieldFault;
use super::cable::BusId;
use super::field::FieldState;
use crate::controller::inputs::Page;
use crate::testing::Executor;
use crate::testing::can_bus::Bus;
use crate::transport::can::CanFrame;
use crate::{Clock, Duration};

pub(super) type SensorKey = (BusId, Page);

#[derive(Default)]
pub(super) struct Sensors(BTreeMap<SensorKey, Sensor>);

struct Sensor {
    behavior: Rc<RefCell<SensorBehavior>>,
    task: usize,
}

#[derive(Clone)]
pub(super) struct SensorBehavior {
    pub(super) frame: CanFrame,
    pub(super) period: Duration,
    /// Whether the device sends in this period.
    pub(super) is_awake: Rc<dyn Fn() -> bool>,
    pub(super) bus: &'static Bus,
    pub(super) field: Rc<FieldState>,
}

impl SensorBehavior {
    fn send(&self) {
        if (self.is_awake)() && !self.field.has(FieldFault::SilentSensors) {
            self.bus.inject(self.frame);
        }
    }
}

impl Sensors {
    /// Starts a sensor, or changes what it sends next.
    pub(super) fn set(&mut self, executor: &Executor, id: SensorKey, behavior: SensorBehavior) {
        assert!(behavior.period > Duration::ZERO, "a sensor needs a period above 0");
        behavior.field.note_sensor(id, behavior.period);
        let start = || {
            let behavior = Rc::new(RefCell::new(behavior.clone()));
            let (current, clock) = (Rc::clone(&behavior), executor.clock());
            let task = executor.spawn(async move {
                loop {
                    let behavior = current.borrow().clone();
                    behavior.send();
                    let due = clock.now() + behavior.field.sensor_pause(behavior.period);
                    clock.sleep(behavior.period).await;
                    // A late frame comes within a period once the jitter has ended.
                    while clock.now() < due && behavior.field.jitter().is_some() {
                        clock.sleep(behavior.period.min(due - clock.now())).await;
                    }
                }
            });
            Sensor { behavior, task }
        };
        let sensor = self.0.entry(id).or_insert_with(start);
        sensor.behavior.replace(behavior);
    }

    /// Lets each sensor send an extra frame.
    pub(super) fn send_now(&self) {
        self.0.values().for_each(|sensor| sensor.behavior.borrow().send());
    }

    pub(super) fn silence(&mut self, executor: &Executor, id: SensorKey) {
        self.0.remove(&id).into_iter().for_each(|sensor| executor.kill(sensor.task));
    }
}
