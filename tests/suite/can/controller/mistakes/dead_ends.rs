//! After a mistake in the firmware, the boards name its cause, and corrected firmware restores the
//! machine with its data.

use quoring::parts::controller::ErrorCode;
use quoring::testing::Random;
use quoring::typed::Migration;

use super::*;

const ADD: u32 = 0x220;

#[derive(Serialize, Deserialize)]
struct NarrowCounter(u8);

/// A counter whose previous type holds less.
#[derive(Default, Serialize, Deserialize)]
struct Counter(u16);

impl From<NarrowCounter> for Counter {
    fn from(previous: NarrowCounter) -> Self {
        Self(previous.0.into())
    }
}

impl From<&Counter> for NarrowCounter {
    fn from(counter: &Counter) -> Self {
        Self(counter.0 as u8)
    }
}

impl TypedState for Counter {
    type Command = ();
    type Reply = ();

    const MIGRATION: Option<Migration<Self>> = Some(Migration::from_previous::<NarrowCounter>(1));

    fn apply_with_context(&mut self, (): (), _: CommandContext) {
        self.0 += 1;
    }
}

const COUNTING: Settings<Counter> = Settings::new(3, BUS, HEALTH)
    .without_stop_command()
    .with_election_timeout(TIMEOUT)
    .with_commands(&[CommandInput::new(ADD, 0, |_| Some(()))]);
const RELEASED: Settings<Counter> = COUNTING.with_config(|config| config.command_version = 1);
const ON_TRIAL: Settings<Counter> = COUNTING.with_config(|config| {
    config.command_version = 1;
    config.hold_command_version(0);
});

/// Returns whether the machine counts a command.
fn counts(machine: &Machine<Counter>) -> bool {
    let before = machine.state().0;
    (0..100).any(|attempt| {
        if attempt % 20 == 0 {
            machine.send(ADD, &[]);
        }
        machine.run_for(ms(50));
        machine.state().0 > before
    })
}

fn power_cycle<S>(machine: &Machine<S>, boards: impl Iterator<Item = usize> + Clone) {
    boards.clone().for_each(|board| machine.cut_power(board));
    boards.for_each(|board| machine.restore_power(board));
    machine.run_for(seconds(4));
}

#[test]
fn the_end_of_a_trial_frees_a_log_that_a_lossy_migration_has_filled() {
    for (seed, elections) in [(3, 0), (6, 60), (8, 100)] {
        let (machine, mut random) = (Machine::new(ON_TRIAL, |_| {}).with_seed(seed), Random::new(seed));
        machine.commission();
        // Restarts and spares give the logs different pages.
        while counts(&machine) {
            match random.below(if seed > 3 { 150 } else { 10_000 }) {
                0 => {
                    machine.replace(random.below(3));
                    machine.run_for(seconds(15));
                }
                1 => power_cycle(&machine, 0..3),
                _ => {}
            }
        }
        let count = machine.state().0;
        let reports = machine.to_string();
        assert!(count > 255 && reports.contains("the conversion to the previous type"), "seed {seed}: {reports}");
        for _ in 0..elections {
            power_cycle(&machine, random.below(2)..3);
        }
        for board in 0..3 {
            machine.install(board, RELEASED, |_| {});
            machine.run_for(seconds(10));
        }
        machine.run_for(seconds(20));
        let statuses = [0, 1, 2].map(|board| machine.status(board));
        let is_restored = machine.state().0 >= count && (0..400).all(|_| counts(&machine));
        assert!(is_restored, "seed {seed}: {machine}\n{statuses:?}");
        machine.run_until_ready();
    }
}

/// The standby misses the last snapshot that the others can save, so its log is full first.
#[test]
fn a_standby_whose_log_has_no_space_for_the_new_version_gets_a_snapshot() {
    let machine = Machine::new(ON_TRIAL, |_| {});
    machine.commission();
    assert!((0..180).all(|_| counts(&machine)));
    machine.cut_power(0);
    while machine.state().0 < 256 {
        counts(&machine);
    }
    machine.restore_power(0);
    while counts(&machine) {}
    let last = |board: usize| machine.status(board).expect("the board runs").last;
    assert!(last(0) < last(1).min(last(2)), "{:?}", [0, 1, 2].map(last));
    assert!(machine.to_string().contains("the conversion to the previous type"));
    // The reason frame of `LINKS.md` for a blocked board.
    assert!(machine.frames(HEALTH + 8).iter().any(|frame| frame.data() == [1, 6, 0, 0, 0, 0, 0, 0]));
    (0..3).for_each(|board| machine.install(board, RELEASED, |_| {}));
    machine.run_until(|| (0..3).all(|board| machine.report(board).is_some_and(|report| report.reason.is_none())));
    assert!(counts(&machine), "{machine}");
}

#[test]
fn boards_with_a_changed_type_name_it_and_keep_their_logs() {
    let machine = Machine::new(RELEASED, |_| {});
    machine.commission();
    assert!((0..20).all(|_| counts(&machine)));
    let changed = SETTINGS.with_config(|config| config.command_version = 1);
    (0..3).for_each(|board| machine.install(board, changed, control));
    machine.run_for(seconds(3));
    for board in 0..3 {
        let Some(Reason::Halted(halt)) = machine.report(board).unwrap().reason else { panic!("{machine}") };
        assert_eq!(ErrorCode::from(halt), ErrorCode::TYPES);
        machine.hold(board, Button::Erase);
    }
    (0..3).for_each(|board| machine.install(board, RELEASED, |_| {}));
    machine.run_until_ready();
    assert_eq!(machine.state().0, 20);
}
