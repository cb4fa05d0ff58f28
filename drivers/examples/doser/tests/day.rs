use doser::{FLOW, SETTINGS, control};
use quoring::{Duration, testing::Machine};

#[test]
fn a_day_with_a_dose_and_a_failover_in_each_hour() {
    let hours = std::env::var("DOSER_HOURS").map_or(24, |hours| hours.parse().unwrap());
    // Most of the work is heartbeats, so a long election timeout makes the test faster.
    let machine = Machine::new(SETTINGS.with_election_timeout(Duration::from_secs(5)), control);
    machine.set_input(FLOW, &[10], Duration::from_millis(100));
    machine.commission();

    for hour in 1..=hours {
        machine.send(0x210, &[60]);
        machine.run_for(Duration::from_secs(3590));
        let active = machine.active().unwrap();
        machine.cut_power(active);
        machine.run_for(Duration::from_secs(10));
        machine.restore_power(active);
        assert_eq!(machine.state().doses, hour);
    }
    let dosed = |seconds| Duration::from_secs(seconds * u64::from(hours));
    assert!((dosed(59)..=dosed(60)).contains(&machine.pin_time()));
}
