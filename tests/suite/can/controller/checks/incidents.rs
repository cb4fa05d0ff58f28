//! A machine fails a test that overlooks a halt or a state warning.

use super::*;

const UNSEEN: &str = "has not looked at a halt or a warning";
const REASON: u32 = HEALTH + 8;

/// A timer with an interval, and a list that can outgrow `BYTES`.
#[derive(Default, Serialize, Deserialize)]
struct Flusher {
    interval: u8,
    next: Option<Timestamp>,
    intervals: Vec<u8>,
}

impl TypedState for Flusher {
    type Command = u8;
    type Reply = ();

    fn apply_with_context(&mut self, interval: u8, context: CommandContext) {
        (self.interval, self.next) = (interval, context.time().ok().map(|now| now + seconds(interval.into())));
        self.intervals.push(interval);
    }

    fn next_deadline(&self) -> Option<Timestamp> {
        self.next
    }

    fn handle_deadline(&mut self, now: Timestamp) {
        self.next = Some(now + seconds(self.interval.into()));
    }
}

const FLUSHER: Settings<Flusher> = Settings::new(3, BUS, HEALTH)
    .without_stop_command()
    .with_election_timeout(TIMEOUT)
    .with_commands(&[CommandInput::new(DOSE, 1, |data| Some(data[0]))]);

fn flusher(intervals: &[u8]) -> Machine<Flusher> {
    let machine = Machine::new(FLUSHER, |_| {});
    machine.commission();
    for interval in intervals {
        machine.send(DOSE, &[*interval]);
        machine.run_for(ms(100));
    }
    machine.run_for(seconds(1));
    machine
}

/// Returns a machine in which board 1 has halted, because its firmware has other types.
fn with_halt() -> Machine<Flusher> {
    let machine = flusher(&[60]);
    machine.install(1, SETTINGS, control);
    machine.run_for(seconds(2));
    machine
}

fn blackout(machine: &Machine<Flusher>) {
    (0..3).for_each(|board| machine.cut_power(board));
    (0..3).for_each(|board| machine.restore_power(board));
    machine.run_for(seconds(5));
}

#[test]
fn an_unseen_halt_fails_the_test_even_after_its_repair() {
    let machine = with_halt();
    _ = (machine.report(0), machine.health(2), machine.last_frame(REASON), machine.flash(1).counters());
    machine.install(1, FLUSHER, |_| {});
    machine.run_until_ready();
    _ = machine.report(1);
    assert_found(&["board 1 halted at "], || drop(machine));
}

#[test]
fn a_test_sees_a_halt_in_a_report_a_frame_or_the_printed_machine() {
    assert!(matches!(with_halt().report(1).unwrap().reason, Some(Reason::Halted(_))));
    assert!(with_halt().health(1).is_some());
    assert!(with_halt().last_frame(REASON + 1).is_some());
    assert!(!with_halt().frames(REASON + 1).is_empty());
    let machine = with_halt();
    machine.cut_power(1);
    assert!(machine.to_string().contains("board 1 halted at"));
}

#[test]
fn an_injected_flash_fault_needs_no_look() {
    let machine = flusher(&[]);
    let active = machine.active().unwrap();
    machine.flash(active).fail_reads(0, 1 << 40);
    machine.send(DOSE, &[60]);
    machine.run_until(|| machine.status(active).is_some_and(|status| status.role == quoring_core::Role::Halted));
}

#[test]
fn an_unsaved_state_fails_the_test() {
    assert_found(&["warned at"], || drop(flusher(&[200; 200])));
}

#[test]
fn a_kept_deadline_fails_the_test_after_a_failover_or_a_blackout() {
    let machine = flusher(&[0]);
    machine.cut_power(machine.active().unwrap());
    machine.run_for(seconds(5));
    assert_found(&[UNSEEN], || drop(machine));

    let machine = flusher(&[0]);
    blackout(&machine);
    assert_found(&[UNSEEN], || drop(machine));
    assert_found(&[UNSEEN], || drop(flusher(&[0, 60])));
}

#[test]
fn a_warning_that_the_test_has_seen_on_one_board_passes() {
    let machine = flusher(&[0]);
    assert!(matches!(machine.report(0).unwrap().warning, Some(Warning::State(_))));
    blackout(&machine);
}

#[test]
fn a_command_rate_that_wears_out_the_flash_fails_the_test_after_ten_minutes() {
    let keypad = |minutes: u64| {
        let machine = blank(settings(1, BUS), 1);
        machine.commission();
        machine.set_input(Input::optional(SWITCH, 1, ms(300)), &[1], ms(200));
        machine.run_for(seconds(60 * minutes));
    };
    keypad(3);
    assert_found(&["wearing out the flash"], || keypad(13));
}

#[test]
fn a_kept_deadline_passes_after_a_blackout_and_a_correction() {
    let machine = flusher(&[0]);
    blackout(&machine);
    machine.send(DOSE, &[60]);
    machine.run_until(|| machine.state().interval == 60);
    machine.run_for(seconds(1));
}
