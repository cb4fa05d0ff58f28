//! The additions to the doser that the guide describes: health checks, timers and maintenance.

use std::cell::Cell;

use doser::{Command, Doser, FLOW, PUMP};
use quoring::controller::{Button, Cycle, Handle, Input, Settings};
use quoring::{Duration, testing::Machine};

// ANCHOR: health
/// The pump's status. Its byte is 1 while the motor has tripped.
const STATUS: Input = Input::monitored(0x183, 1, Duration::from_millis(500));
const SETTINGS: Settings<Doser> = doser::SETTINGS.with_inputs(&[FLOW, STATUS]);

fn control(cycle: &mut Cycle<Doser>, has_valve_supply: bool) {
    doser::control(cycle);
    if !has_valve_supply {
        cycle.unfit(); // a fault of this board, so another one takes over
    }
    // The pump may be silent until an active board commands it.
    let has_pump_fault =
        if cycle.is_missing(STATUS) { cycle.is_active() } else { cycle.data(STATUS)[0] == 1 };
    if has_pump_fault && cycle.state().until.is_some() {
        cycle.submit(Command::Stop); // a fault of the machine, which no failover would fix
    }
}
// ANCHOR_END: health

// ANCHOR: handover
/// Returns whether this board can restart without a failover.
async fn prepare_restart(handle: &Handle<Doser>) -> bool {
    !handle.view().await.is_active || handle.hand_over().await.is_ok()
}
// ANCHOR_END: handover

// ANCHOR: redundant
/// On the active board, returns whether all other boards are healthy and up to date.
async fn is_fully_redundant(handle: &Handle<Doser>) -> bool {
    let view = handle.view().await;
    view.is_active && view.report.wait.is_none()
}
// ANCHOR_END: redundant

/// Returns a running machine, and each board's valve supply.
fn commissioned() -> (Machine<Doser>, &'static [Cell<bool>; 3]) {
    // ANCHOR: factory
    let supplies: &[Cell<bool>; 3] = Box::leak(Box::new([true; 3].map(Cell::new)));
    let machine = Machine::with_factory(SETTINGS, move |board| {
        move |cycle| control(cycle, supplies[board].get())
    });
    // ANCHOR_END: factory
    machine.set_input(FLOW, &[10], Duration::from_millis(100));
    machine.set_reply(STATUS, &[0], Duration::from_millis(100), PUMP);
    machine.commission();
    machine.run_for(Duration::from_secs(1));
    (machine, supplies)
}

#[test]
fn a_failed_check_moves_the_dose_and_a_silent_pump_ends_it() {
    let (machine, supplies) = commissioned();
    machine.send(0x210, &[60]);
    machine.run_until(|| machine.is_pin_on());
    let first = machine.active().unwrap();
    supplies[first].set(false);
    machine.run_until(|| machine.active().is_some_and(|board| board != first));
    machine.run_for(Duration::from_secs(1));
    assert!(machine.is_pin_on());

    machine.silence_input(STATUS);
    machine.run_for(Duration::from_secs(2));
    assert_eq!((machine.is_pin_on(), machine.state().until), (false, None));
    assert!(machine.active().is_some());
}

#[test]
fn each_board_restarts_without_a_failover() {
    let (machine, _) = commissioned();
    let is_redundant = || machine.run_task(machine.active().unwrap(), is_fully_redundant);
    for _ in 0..3 {
        let board = machine.active().unwrap();
        assert!(is_redundant());
        assert!(machine.run_task(board, prepare_restart));
        let successor = machine.active().filter(|active| *active != board);
        assert!(machine.run_task(board, prepare_restart), "it is a standby now");

        machine.cut_power(board);
        machine.run_for(Duration::from_secs(1));
        assert!(successor.is_some() && machine.active() == successor && !is_redundant());
        machine.restore_power(board);
        machine.run_for(Duration::from_secs(20));
    }
}

#[test]
fn an_erased_board_joins_as_a_spare() {
    let (machine, _) = commissioned();
    machine.send(0x210, &[1]);
    machine.run_until(|| machine.state().doses == 1);
    machine.unplug(2);
    machine.run_for(Duration::from_secs(15));
    machine.hold(2, Button::Erase);
    machine.run_for(Duration::from_secs(5));
    let reason = machine.report(2).and_then(|report| report.reason);
    assert_eq!(reason, Some(quoring::controller::Reason::NoMachineId));

    machine.plug(2);
    machine.run_until_ready();
    machine.cut_power(machine.active().unwrap());
    machine.send(0x210, &[1]);
    machine.run_until(|| machine.state().doses == 2);
}

mod two_timers {
    use quoring::controller::{CanConfig, CommandInput, Cycle, Pin, Settings};
    use quoring::{CommandContext, Duration, Timestamp, testing::Machine, typed::TypedState};
    use serde::{Deserialize, Serialize};

    const BASE: Settings<Doser> = Settings::new(3, CanConfig::standard(0x680, 500_000), 0x6C0)
        .with_commands(&[CommandInput::new(0x210, 1, |data| Some(data[0]))])
        .with_stop_command(&0)
        .with_release(Duration::ZERO);

    // ANCHOR: timers
    #[derive(Default, Serialize, Deserialize)]
    struct Doser {
        valve_end: Option<Timestamp>,
        horn_end: Option<Timestamp>,
        next_flush: Option<Timestamp>,
    }

    const VALVE: Pin = Pin::new(0);
    const HORN: Pin = Pin::new(1);
    const SETTINGS: Settings<Doser> = BASE // your other settings
        .with_pins(&[VALVE, HORN])
        .with_timers(&[|doser| doser.valve_end, |doser| doser.horn_end]);

    fn control(cycle: &mut Cycle<Doser>) {
        cycle.drive_until(VALVE, cycle.deadline_of(cycle.state().valve_end));
        cycle.drive_until(HORN, cycle.deadline_of(cycle.state().horn_end));
    }
    // ANCHOR_END: timers

    impl TypedState for Doser {
        type Command = u8;
        type Reply = ();

        fn apply_with_context(&mut self, seconds: u8, context: CommandContext) {
            let after = |seconds| context.time().ok().map(|now| now + Duration::from_secs(seconds));
            (self.valve_end, self.horn_end) = (after(seconds.into()), after(seconds.min(1).into()));
            self.next_flush = after(3600);
        }

        fn next_deadline(&self) -> Option<Timestamp> {
            [self.valve_end, self.horn_end, self.next_flush].into_iter().flatten().min()
        }

        fn handle_deadline(&mut self, now: Timestamp) {
            for deadline in [&mut self.valve_end, &mut self.horn_end, &mut self.next_flush] {
                deadline.take_if(|deadline| *deadline <= now);
            }
        }
    }

    #[test]
    fn each_pin_follows_its_own_timer() {
        let machine = Machine::new(SETTINGS, control);
        machine.commission();
        machine.send(0x210, &[5]);
        machine.run_for(Duration::from_secs(10));
        let seconds = [VALVE, HORN].map(|pin| machine.on_time(pin).0.div_ceil(1_000_000));
        assert_eq!(seconds, [5, 1]);
    }
}
