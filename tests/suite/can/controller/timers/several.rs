//! A state with two timed outputs and a schedule.

use std::cell::Cell;

use quoring_kit::leak;

use super::*;

const DEFROST_PERIOD: Duration = seconds(6 * 3600);
const VALVE: Pin = Pin::new(0);
const HORN: Pin = Pin::new(1);

#[derive(Default, Serialize, Deserialize)]
struct Room {
    valve_end: Option<Timestamp>,
    horn_end: Option<Timestamp>,
    next_defrost: Option<Timestamp>,
}

impl TypedState for Room {
    /// The seconds of the valve and of the horn; 0 leaves one as it is. It starts the schedule.
    type Command = [u8; 2];
    type Reply = ();

    fn apply_with_context(&mut self, [valve, horn]: [u8; 2], context: CommandContext) {
        if [valve, horn] == STOP {
            (self.valve_end, self.horn_end) = (None, None);
            return;
        }
        let now = context.time().unwrap();
        let after = |time: u8| (time > 0).then(|| now + seconds(time.into()));
        (self.valve_end, self.horn_end) = (after(valve).or(self.valve_end), after(horn).or(self.horn_end));
        self.next_defrost.get_or_insert(now + DEFROST_PERIOD);
    }

    fn next_deadline(&self) -> Option<Timestamp> {
        [self.valve_end, self.horn_end, self.next_defrost].into_iter().flatten().min()
    }

    fn handle_deadline(&mut self, now: Timestamp) {
        self.valve_end = self.valve_end.filter(|end| *end > now);
        self.horn_end = self.horn_end.filter(|end| *end > now);
        self.next_defrost = self.next_defrost.map(|due| if due > now { due } else { now + DEFROST_PERIOD });
    }
}

const STOP: [u8; 2] = [u8::MAX; 2];
const UNTIMED: Settings<Room> = Settings::new(3, BUS, HEALTH)
    .with_bus_load(10)
    .with_inputs(&[DRIVE])
    .with_pins(&[VALVE, HORN])
    .with_release(Duration::ZERO)
    .with_stop_command(&STOP)
    .with_commands(&[CommandInput::new(DOSE, 2, |data| Some([data[0], data[1]]))]);
const TIMED: Settings<Room> = UNTIMED.with_timers(&[|room| room.valve_end, |room| room.horn_end]);

fn drive_both(cycle: &mut Cycle<'_, Room>) {
    cycle.drive_until(VALVE, cycle.deadline_of(cycle.state().valve_end));
    cycle.drive_until(HORN, cycle.deadline_of(cycle.state().horn_end));
}

type RoomControl = Box<dyn FnMut(&mut Cycle<'_, Room>)>;

/// Returns a machine one second after a command.
fn dosing_with(settings: Settings<Room>, times: [u8; 2], create: impl Fn() -> RoomControl + 'static) -> Machine<Room> {
    let machine = Machine::with_factory(settings, move |_| create());
    machine.set_input(DRIVE, &[1], SENSOR_PERIOD);
    machine.commission();
    machine.run_for(seconds(1));
    machine.send(DOSE, &times);
    machine.run_for(seconds(1));
    machine
}

fn dosing(times: [u8; 2]) -> Machine<Room> {
    dosing_with(TIMED, times, || Box::new(drive_both))
}

#[track_caller]
fn assert_on_time(machine: &Machine<Room>, pin: Pin, time: Duration, shortfall: Duration) {
    assert!(
        !machine.is_on(pin) && (time - shortfall..=time).contains(&machine.on_time(pin)),
        "{:?}",
        machine.on_time(pin)
    );
}

#[test]
fn each_output_ends_at_its_own_deadline() {
    for times in [[6, 3], [3, 6], [4, 4]] {
        let machine = dosing(times);
        machine.run_for(seconds(6));
        for (pin, time) in [VALVE, HORN].into_iter().zip(times) {
            assert_on_time(&machine, pin, seconds(time.into()), ms(100));
            assert_eq!(machine.take_edges(pin).len(), 2, "the other deadline does not interrupt it");
        }
    }
}

#[test]
fn both_timers_continue_after_a_failover() {
    let machine = dosing([8, 4]);
    let gap = machine.longest_gap();
    machine.cut_power(machine.active().unwrap());
    machine.run_for(seconds(8));
    assert_on_time(&machine, VALVE, seconds(8), gap);
    assert_on_time(&machine, HORN, seconds(4), gap);
}

#[test]
fn the_end_of_the_horn_does_not_reopen_the_valve_after_a_blackout() {
    let machine = dosing([30, 3]);
    assert!(machine.is_on(VALVE) && machine.is_on(HORN));
    (0..3).for_each(|board| machine.cut_power(board));
    machine.run_for(seconds(3600));
    let before = machine.on_time(VALVE);
    (0..3).for_each(|board| machine.restore_power(board));
    machine.run_for(seconds(10));
    machine.send(DOSE, &[0, 1]);
    machine.run_until(|| machine.is_on(HORN));
    machine.run_until(|| machine.state().valve_end.is_none());
    assert_eq!(machine.on_time(VALVE), before);
}

/// A product that times only its valve, with `Cycle::deadline`.
fn dosing_with_one_timer(times: [u8; 2]) -> Machine<Room> {
    let settings = UNTIMED.with_timers(&[|room| room.valve_end]);
    dosing_with(settings, times, || Box::new(|cycle| cycle.drive_pin_until(cycle.deadline())))
}

#[test]
fn an_old_deadline_that_becomes_the_next_one_never_reopens_the_valve() {
    // With two boards off, the cluster time pauses, but the third board keeps its timers.
    for boards in [2, 3] {
        let machine = dosing_with_one_timer([10, 3]);
        assert!(machine.is_on(VALVE));
        (0..boards).for_each(|board| machine.cut_power(board));
        machine.run_for(seconds(20));
        let before = machine.on_time(VALVE);
        (0..boards).for_each(|board| machine.restore_power(board));
        machine.run_until(|| machine.active().is_some() && machine.state().valve_end.is_none());
        assert_eq!(machine.on_time(VALVE), before);

        machine.send(DOSE, &[2, 0]);
        machine.run_for(seconds(3));
        assert_on_time(&machine, VALVE, before + seconds(2), ms(100));
    }
}

#[test]
fn an_old_deadline_that_becomes_the_next_one_keeps_its_end() {
    let machine = dosing_with_one_timer([0, 0]);
    // More doses than there are timers.
    for _ in 0..70 {
        machine.send(DOSE, &[0, 60]);
        machine.run_for(ms(50));
    }
    machine.send(DOSE, &[6, 3]);
    machine.run_for(seconds(7));
    assert_on_time(&machine, VALVE, seconds(6), ms(300));
}

#[test]
fn a_failover_prefers_the_board_that_knows_the_later_timer() {
    for offset in [1, 2] {
        let machine = dosing([20, 0]);
        let active = machine.active().unwrap();
        machine.cut_power((active + offset) % 3);
        machine.restore_power((active + offset) % 3);
        machine.run_for(seconds(3));
        // All boards know this timer, which ends first.
        machine.send(DOSE, &[0, 8]);
        machine.run_for(seconds(1));
        machine.cut_power(active);
        machine.run_for(seconds(3));
        assert!(machine.is_on(VALVE) && machine.is_on(HORN), "{machine}");
    }
}

#[test]
fn a_schedule_does_not_keep_a_blind_board_active() {
    let untimed = dosing_with(UNTIMED, [0, 0], || Box::new(|cycle| cycle.drive_pin()));
    // The short timer has run out when the sensor fails.
    for machine in [untimed, dosing([0, 3])] {
        let first = machine.active().unwrap();
        for standby in [(first + 1) % 3, (first + 2) % 3] {
            machine.cut_power(standby);
            machine.restore_power(standby);
            machine.run_for(seconds(5));
        }
        assert!(machine.active() == Some(first) && machine.state().next_defrost.is_some());
        machine.block_input(first, DRIVE);
        assert!(machine.run_until(|| machine.active().is_some_and(|board| board != first)) < seconds(2));
    }
}

#[test]
fn a_deadline_that_the_settings_do_not_list_drives_nothing() {
    let schedule: fn(&mut Cycle<'_, Room>) =
        |cycle| cycle.drive_pin_until(cycle.deadline_of(cycle.state().next_defrost));
    let unnamed: fn(&mut Cycle<'_, Room>) = |cycle| {
        if cycle.state().valve_end.is_some() {
            cycle.drive_pin_until(cycle.deadline());
        }
    };
    for (settings, control) in [(TIMED, schedule), (TIMED, unnamed), (UNTIMED, unnamed), (UNTIMED, drive_both)] {
        let machine = dosing_with(settings, [5, 5], move || Box::new(control));
        assert_eq!(machine.report(0).unwrap().reason, Some(Reason::UnlistedTimer));
        assert_eq!(machine.on_time(VALVE), Duration::ZERO);
    }
}

#[test]
fn a_test_fails_on_an_unlisted_timer_that_has_run_out() {
    assert_found(&["in `with_timers`"], || {
        let machine = dosing_with(UNTIMED, [2, 0], || Box::new(drive_both));
        machine.run_for(seconds(5));
        assert_eq!(machine.report(0).unwrap().reason, None);
    });
}

#[test]
fn every_board_can_show_the_remaining_time() {
    let left: &[Cell<Option<Duration>>; 3] = leak(Default::default());
    let machine = dosing_with(TIMED, [30, 0], move || {
        Box::new(move |cycle| {
            left[usize::from(cycle.board())].set(cycle.state().valve_end.zip(cycle.time()).map(|(end, now)| end - now));
        })
    });
    machine.run_for(seconds(9));
    assert!(left.iter().all(|it| it.get().is_some_and(|it| it.0.abs_diff(seconds(20).0) < ms(100).0)), "{left:?}");
}
