//! The measurements without faults.

use quoring::Duration;
use quoring::testing::can_bus::{Format, nanoseconds, standard};
use quoring::transport::can::CanFrame;

use crate::bench::{ACTUATOR_ID, Bench, OUTPUT_PERIOD, PIN};

const SECOND: Duration = Duration::from_secs(1);
const IDLE_TIME: Duration = Duration::from_secs(20);

/// Returns how often the pin goes off, plus how often the output frames pause for two periods.
pub(crate) fn count_needless_gaps(bench: &Bench) -> usize {
    let machine = &bench.machine;
    _ = machine.take_edges(PIN);
    let (mut gaps, mut last_frame) = (0, machine.now());
    for _ in 0..bench.options.seconds {
        machine.run_for(SECOND);
        gaps += machine.take_edges(PIN).iter().filter(|(.., is_on)| !is_on).count();
        for frame in machine.frames_after(ACTUATOR_ID, last_frame) {
            gaps += usize::from(frame.time - last_frame > OUTPUT_PERIOD.times(2));
            last_frame = frame.time;
        }
    }
    bench.assert_flash_work();
    gaps + usize::from(machine.now() - last_frame > OUTPUT_PERIOD.times(2))
}

/// Returns the percentage of the bus that the boards take, without their output frames.
pub(crate) fn measure_load(bench: &Bench) -> f64 {
    let (machine, bus) = (&bench.machine, bench.machine.bus(0));
    let start = machine.now();
    bus.take_traffic();
    machine.run_for(IDLE_TIME);
    let output = CanFrame::new(standard(ACTUATOR_ID as u16), &[0; 8]);
    let outputs = machine.frames_after(ACTUATOR_ID, start).len() as u64;
    let busy = bus.take_traffic().busy - outputs * nanoseconds(&output, Format::Classic, bus.bit_rate);
    100.0 * busy as f64 / (1000 * IDLE_TIME.0) as f64
}
