//! Devices that send a frame periodically.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::rc::Rc;

use super::cable::BusId;
use crate::Duration;
use crate::controller::inputs::Page;
use crate::testing::Executor;
use crate::testing::can_bus::Bus;
use crate::transport::can::CanFrame;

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
}

impl Sensors {
    /// Starts a sensor, or changes what it sends next.
    pub(super) fn set(&mut self, executor: &Executor, id: SensorKey, bus: &'static Bus, behavior: SensorBehavior) {
        assert!(behavior.period > Duration::ZERO, "a sensor needs a period above 0");
        let start = || {
            let behavior = Rc::new(RefCell::new(behavior.clone()));
            let (current, clock) = (Rc::clone(&behavior), executor.clock());
            let task = executor.spawn(async move {
                loop {
                    let SensorBehavior { frame, period, is_awake } = current.borrow().clone();
                    if is_awake() {
                        bus.inject(frame);
                    }
                    clock.sleep(period).await;
                }
            });
            Sensor { behavior, task }
        };
        let sensor = self.0.entry(id).or_insert_with(start);
        sensor.behavior.replace(behavior);
    }

    pub(super) fn silence(&mut self, executor: &Executor, id: SensorKey) {
        self.0.remove(&id).into_iter().for_each(|sensor| executor.kill(sensor.task));
    }
}
