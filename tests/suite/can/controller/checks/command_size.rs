//! A command that can never be sent: a machine refuses its type, and a board stops driving.

use std::marker::PhantomData;

use serde::de::DeserializeOwned;

use super::*;

/// A heater that any command of the type `C` switches off.
#[derive(Serialize, Deserialize)]
struct Heater<C> {
    has_tripped: bool,
    command: PhantomData<C>,
}

impl<C> Default for Heater<C> {
    fn default() -> Self {
        Self { has_tripped: false, command: PhantomData }
    }
}

impl<C: Serialize + DeserializeOwned> TypedState for Heater<C> {
    type Command = C;
    type Reply = ();

    fn apply(&mut self, _: C) {
        self.has_tripped = true;
    }
}

/// It takes up to `N` + 1 bytes.
type Bytes<const N: usize> = heapless::Vec<u8, N>;

/// A machine cannot know its largest size.
type Unbounded = Vec<u8>;

const TRIP_SIZE: Input = Input::optional(0x190, 1, ms(300));
const TRIP: u32 = 0x191;

fn heater_settings<C: Serialize + DeserializeOwned, const BYTES: usize, const FRAME: usize>()
-> Settings<Heater<C>, BYTES, FRAME> {
    Settings::new(3, BUS, HEALTH).without_stop_command().with_release(Duration::ZERO)
}

#[test]
fn a_machine_refuses_a_command_type_that_can_exceed_its_settings() {
    let refuses = |words: &[&str], create: fn()| assert_found(words, create);
    refuses(&["can take 49 bytes", "allow 48", "`Settings<_, 64, 144>`"], || {
        drop(Machine::new(heater_settings::<Bytes<48>, 64, 128>(), |_| {}));
    });
    refuses(&["can take 33 bytes", "allow 32", "`Settings<_, 64, 144>`"], || {
        drop(Machine::new(heater_settings::<Bytes<32>, 64, 128>().with_key(KEY), |_| {}));
    });
    refuses(&["can take 17 bytes", "allow 16", "`Settings<_, 17, 128>`"], || {
        drop(Machine::new(heater_settings::<Bytes<16>, 16, 128>(), |_| {}));
    });
    refuses(&["can take 180 bytes", "No FRAME allows more than 176"], || {
        drop(Machine::new(heater_settings::<[[u32; 18]; 2], 256, 256>(), |_| {}));
    });
    drop(Machine::new(heater_settings::<Bytes<47>, 64, 128>(), |_| {}));
    drop(Machine::new(heater_settings::<Bytes<31>, 64, 128>().with_key(KEY), |_| {}));
}

/// Submits a command of the size that the input names, only once on each board.
fn heat(cycle: &mut Cycle<'_, Heater<Unbounded>>, has_tried: &mut bool, limit: usize) {
    let size = if cycle.is_missing(TRIP_SIZE) { 0 } else { usize::from(cycle.data(TRIP_SIZE)[0]) };
    if size > 0 && !std::mem::replace(has_tried, true) {
        assert_eq!(cycle.submit(vec![0; size - 1]), size <= limit && cycle.is_active());
    }
    if !cycle.state().has_tripped {
        cycle.drive_pin();
    }
}

#[test]
fn a_trip_switches_the_heater_off_at_any_size() {
    const COMMANDS: &[CommandInput<Unbounded>] =
        &[CommandInput::new(TRIP, 1, |data| Some(vec![0; usize::from(data[0]) - 1]))];
    let plain = heater_settings::<Unbounded, 64, 128>().with_inputs(&[TRIP_SIZE]).with_commands(COMMANDS);
    let keyed = plain.with_key(KEY);
    for (settings, limit) in [(plain, 48), (keyed, 32), (keyed.with_second_bus(SECOND_BUS), 32)] {
        for (size, is_frame) in [limit, limit + 1, 100].into_iter().flat_map(|size| [(size, false), (size, true)]) {
            let machine = Machine::with_factory(settings, move |_| {
                let mut has_tried = false;
                move |cycle: &mut Cycle<'_, _>| heat(cycle, &mut has_tried, limit)
            });
            machine.commission();
            machine.run_until(|| machine.is_pin_on());
            machine.send(if is_frame { TRIP } else { 0x190 }, &[size as u8]);
            machine.run_for(ms(300));
            let on_time = machine.on_time(Pin::new(0));
            machine.run_for(seconds(3));
            assert_eq!(machine.on_time(Pin::new(0)), on_time, "{size} bytes: {machine}");
            assert_eq!(machine.state().has_tripped, size <= limit);
            let reason = (size > limit).then_some(Reason::OversizedCommand(limit));
            assert!((0..3).all(|board| machine.report(board).unwrap().reason == reason), "{machine}");
        }
    }
}
