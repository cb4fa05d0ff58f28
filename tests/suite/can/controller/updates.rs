//! Firmware updates of single boards.

use quoring::typed::Migration;

use super::*;

/// The next firmware counts the starts, in a field that it has inserted.
#[derive(Clone, Default, Serialize, Deserialize)]
struct CountingPump {
    starts: u32,
    pump: Pump,
}

impl From<Pump> for CountingPump {
    fn from(pump: Pump) -> Self {
        Self { starts: 0, pump }
    }
}

impl From<&CountingPump> for Pump {
    fn from(new: &CountingPump) -> Self {
        new.pump.clone()
    }
}

impl TypedState for CountingPump {
    type Command = Command;
    type Reply = u16;

    const MIGRATION: Option<Migration<Self>> = Some(Migration::from_previous::<Pump>(1));

    fn apply_with_context(&mut self, command: Command, context: CommandContext) -> u16 {
        self.starts += u32::from(matches!(command, Command::Switch(true)) && context.command_version() >= 1);
        self.pump.apply_with_context(command, context)
    }
}

const NEXT: Settings<CountingPump> = Settings::new(3, BUS, HEALTH)
    .with_election_timeout(TIMEOUT)
    .with_release(RELEASE)
    .with_stop_command(&Command::Stop)
    .with_commands(&[CommandInput::new(SWITCH, 1, |data| Some(Command::Switch(data[0] == 1)))])
    .with_config(|config| config.command_version = 1);

fn next_control(cycle: &mut Cycle<'_, CountingPump>) {
    if cycle.state().pump.is_on {
        cycle.drive_pin();
    }
}

/// Installs firmware on one board after the other, and starts the pump after each.
fn roll_out(machine: &Machine<Pump>, install: impl Fn(usize)) {
    for board in 0..3 {
        install(board);
        machine.run_until_ready();
        machine.run_for(seconds(3));
        machine.send(SWITCH, &[1]);
        machine.run_for(seconds(1));
        assert!(machine.is_pin_on(), "{machine}");
    }
}

#[test]
fn a_trial_rolls_back_and_an_update_migrates_the_state() {
    let (machine, _) = running(1);
    machine.send(NOTE, &[9, 0]);
    machine.run_until(|| machine.state().last_note == 9);
    let trial = NEXT.with_config(|config| {
        config.command_version = 1;
        config.hold_command_version(0);
    });
    roll_out(&machine, |board| machine.install(board, trial, next_control));
    assert_eq!(machine.state_as::<CountingPump>().starts, 0);
    roll_out(&machine, |board| machine.install(board, SETTINGS, control));
    assert_eq!(machine.state().last_note, 9);

    roll_out(&machine, |board| machine.install(board, NEXT, next_control));
    // The old firmware would halt on this spare.
    machine.replace(0);
    machine.run_until_ready();
    let state = machine.state_as::<CountingPump>();
    assert_eq!((state.starts, state.pump.last_note), (1, 9));
}

#[test]
#[should_panic = "call `state_as`"]
fn a_state_type_that_no_board_has_is_refused() {
    let machine = commissioned(2);
    (0..3).for_each(|board| machine.install(board, NEXT, next_control));
    _ = machine.state();
}

#[test]
#[should_panic = "keep `with_snapshot_pages(1)`"]
fn an_update_cannot_change_the_flash_layout() {
    blank(SETTINGS, 3).install(0, NEXT.with_snapshot_pages(2), next_control);
}

#[test]
fn a_migration_beyond_the_command_version_is_refused() {
    let forgotten = NEXT.with_config(|_| {});
    assert_found(&["config.command_version = 1"], || drop(Machine::new(forgotten, next_control)));
    assert_found(&["config.command_version = 1"], || blank(SETTINGS, 4).install(0, forgotten, next_control));
}

#[test]
fn firmware_that_applies_an_old_command_in_a_new_way_diverges() {
    #[derive(Default, Serialize, Deserialize)]
    struct InvertedPump(Pump);

    impl TypedState for InvertedPump {
        type Command = Command;
        type Reply = u16;

        fn apply(&mut self, command: Command) -> u16 {
            self.0.is_on = matches!(command, Command::Switch(false));
            0
        }
    }

    let machine = commissioned(5);
    let settings = Settings::<InvertedPump>::new(3, BUS, HEALTH).without_stop_command();
    machine.install(1, settings.with_election_timeout(TIMEOUT), |_| {});
    machine.run_until_ready();
    machine.send(SWITCH, &[1]);
    assert_found(&["diverging states"], || machine.run_for(seconds(1)));
}
