use doser::{FLOW, PUMP, SETTINGS, control};
use quoring::{Duration, testing::Machine};

#[test]
fn a_dose_survives_a_failover_and_the_count_survives_a_rescue() {
    let machine = Machine::new(SETTINGS, control);
    machine.set_input(FLOW, &[10], Duration::from_millis(100));
    machine.commission();

    machine.send(0x210, &[5]); // a tool asks for 5 seconds
    machine.run_for(Duration::from_secs(1));
    assert!(machine.is_pin_on());

    // Another board finishes the dose at its original end time, so the gap is not made up.
    let first = machine.active().unwrap();
    machine.cut_power(first);
    machine.run_until(|| machine.is_pin_on());
    machine.run_for(Duration::from_secs(5));
    assert_eq!(machine.output(PUMP), Some(vec![0]));
    assert!(machine.pin_time() <= Duration::from_secs(5));

    // Two boards are lost, and the third one has the only log.
    let second = machine.active().unwrap();
    machine.replace(first);
    machine.replace(second);
    machine.rescue(3 - first - second); // the ids are 0, 1 and 2
    assert_eq!(machine.state().doses, 1);
}
