//! An update that changes an inner type, and `check_typed_update` with correct and faulty firmware.

use quoring::testing::check_typed_update;
use quoring::typed::{Migration, Replica, TypedState};
use serde::{Deserialize, Serialize};

use super::{Board, start};
use crate::*;

/// Longer than it takes to elect a leader and to ask all members.
const SOON: Duration = ms(4000);

#[derive(Clone, Default, Debug, Serialize, Deserialize)]
struct OldStation {
    hours: [u32; 3],
    until: Option<Timestamp>,
}

#[derive(Serialize, Deserialize)]
enum OldCommand {
    Ran(u8, u8),
}

impl TypedState for OldStation {
    type Command = OldCommand;
    type Reply = ();

    fn apply_with_context(&mut self, OldCommand::Ran(pump, hours): OldCommand, context: CommandContext) {
        self.hours[usize::from(pump % 3)] += u32::from(hours);
        self.until = context.time().ok().map(|now| now + ms(7000));
    }

    fn next_deadline(&self) -> Option<Timestamp> {
        self.until
    }

    fn handle_deadline(&mut self, _: Timestamp) {
        self.until = None;
    }
}

const NONE: u8 = 0;
const NO_MIGRATION: u8 = 1;
const NO_VERSION: u8 = 2;
const EARLY_DATA: u8 = 3;
const OTHER_EFFECT: u8 = 4;

#[derive(Clone, Copy, Default, PartialEq, Debug, Serialize, Deserialize)]
struct Pump {
    hours: u32,
    trips: u16,
}

#[derive(Clone, Default, Debug, Serialize, Deserialize)]
struct Station<const MISTAKE: u8> {
    pumps: [Pump; 3],
    until: Option<Timestamp>,
}

#[derive(Serialize, Deserialize)]
enum Command {
    Ran(u8, u8),
    Tripped(u8),
}

impl<const MISTAKE: u8> From<OldStation> for Station<MISTAKE> {
    fn from(old: OldStation) -> Self {
        Self { pumps: old.hours.map(|hours| Pump { hours, trips: 0 }), until: old.until }
    }
}

impl<const MISTAKE: u8> From<&Station<MISTAKE>> for OldStation {
    fn from(new: &Station<MISTAKE>) -> Self {
        Self { hours: new.pumps.map(|pump| pump.hours), until: new.until }
    }
}

impl<const MISTAKE: u8> TypedState for Station<MISTAKE> {
    type Command = Command;
    type Reply = ();

    const MIGRATION: Option<Migration<Self>> =
        if MISTAKE == NO_MIGRATION { None } else { Some(Migration::from_previous::<OldStation>(1)) };

    fn apply_with_context(&mut self, command: Command, context: CommandContext) {
        match command {
            Command::Ran(pump, hours) => {
                let pump = &mut self.pumps[usize::from(pump % 3)];
                pump.hours += u32::from(hours) + u32::from(MISTAKE == OTHER_EFFECT);
                pump.trips += u16::from(MISTAKE == EARLY_DATA);
                self.until = context.time().ok().map(|now| now + ms(7000));
            }
            Command::Tripped(pump) => self.pumps[usize::from(pump % 3)].trips += 1,
        }
    }

    fn version_of(command: &Command) -> u8 {
        (MISTAKE != NO_VERSION && matches!(command, Command::Tripped(_))).into()
    }

    fn next_deadline(&self) -> Option<Timestamp> {
        self.until
    }

    fn handle_deadline(&mut self, _: Timestamp) {
        self.until = None;
    }
}

fn install<const MISTAKE: u8>(node: Member) -> Board<Station<MISTAKE>, 64> {
    let board = Board::install(node, &Station::default(), |config| config.command_version = 1);
    sleep(SOON);
    board
}

#[test]
fn a_migration_keeps_the_values_and_later_firmware_needs_none() {
    on_both_front_ends(|| {
        let (cluster, [first, second, third]) = start::<OldStation, 64>(&OldStation::default());
        (0..9).for_each(|pump| first.propose(&OldCommand::Ran(pump, 100)).unwrap());
        let second = install::<NONE>(second.node);
        first.node.hand_over(second.node);
        third.node.erase();
        (0..9).for_each(|pump| second.propose(&Command::Ran(pump, pump % 3)).unwrap());
        let third = third.restart();
        sleep(SOON);
        assert_eq!(third.read().hours, [300, 303, 306], "an old node has restored the snapshot of a new one");
        assert!(!second.node.events().iter().any(|event| matches!(event, Event::StateDiffers { .. })));

        let [first, _] = [first.node, third.node].map(install::<NONE>);
        first.propose(&Command::Tripped(1)).unwrap();
        let pumps = [(300, 0), (303, 1), (306, 0)].map(|(hours, trips)| Pump { hours, trips });
        cluster.each(|node| assert_eq!(install::<NO_MIGRATION>(node).read().pumps, pumps));
    });
}

/// A wrapper may copy the snapshot through memory, which loses its command version.
#[test]
fn without_the_version_of_a_snapshot_a_migration_refuses_the_previous_type() {
    use quoring::plain::block_on;
    let (mut old, mut new) = (Vec::new(), Vec::new());
    let mut replica = Replica::<_, 48>::new(Station::<NONE>::default());
    block_on(Replica::<_, 48>::new(OldStation { hours: [1, 2, 3], until: None }).save(&mut old)).unwrap();
    block_on(replica.save(&mut new)).unwrap();
    assert_eq!(block_on(replica.restore(&mut &old[..])), Err(RestoreError::StateTypeChanged));
    assert_eq!(block_on(replica.restore(&mut &new[..])), Ok(()));
}

fn check<const MISTAKE: u8>() {
    let (old, new) =
        (Replica::<_, 32>::new(OldStation::default()), Replica::<_, 48>::new(Station::<MISTAKE>::default()));
    let old_command = |random: u64| OldCommand::Ran(random as u8, (random >> 8) as u8);
    let new_command = |random: u64| match random >> 62 {
        0 => Command::Tripped(random as u8),
        _ => Command::Ran(random as u8, (random >> 8) as u8),
    };
    check_typed_update(old, new, 1, old_command, new_command, 1..=3);
}

#[test]
fn the_update_test_passes_a_correct_migration() {
    check::<NONE>();
}

#[test]
#[should_panic(expected = "the state type has changed")]
fn the_update_test_finds_a_missing_migration() {
    check::<NO_MIGRATION>();
}

#[test]
#[should_panic(expected = "the old firmware cannot decode the new firmware's command")]
fn the_update_test_finds_a_command_without_a_version() {
    check::<NO_VERSION>();
}

#[test]
#[should_panic(expected = "the conversion to the previous type and back changes the state")]
fn the_update_test_finds_new_data_before_the_new_version() {
    check::<EARLY_DATA>();
}

#[test]
#[should_panic(expected = "both firmwares must apply a command alike")]
fn the_update_test_finds_another_effect_of_an_old_command() {
    check::<OTHER_EFFECT>();
}

/// A state that counts commands, which have this type.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(bound = "")]
struct Count<C>(u32, std::marker::PhantomData<C>);

impl<C: Serialize + serde::de::DeserializeOwned> TypedState for Count<C> {
    type Command = C;
    type Reply = ();

    fn apply(&mut self, _: C) {
        self.0 += 1;
    }
}

fn count<C: Serialize + serde::de::DeserializeOwned>() -> Replica<Count<C>, 16> {
    Replica::new(Count(0, std::marker::PhantomData))
}

#[test]
#[should_panic(expected = "the old firmware misreads the new firmware's command")]
fn the_update_test_finds_a_variant_that_old_firmware_takes_for_other() {
    #[derive(Clone, Debug, Serialize, Deserialize)]
    enum Old {
        Hold,
        #[serde(other)]
        Unknown,
    }
    #[derive(Clone, Debug, Serialize, Deserialize)]
    enum New {
        Hold,
        Unknown,
        Open,
    }
    check_typed_update(count(), count(), 1, |_| Old::Hold, |_| New::Open, [1]);
}

#[test]
#[should_panic(expected = "the old firmware cannot decode the new firmware's command")]
fn the_update_test_finds_a_longer_text_without_a_version() {
    let (short, long) = (heapless::String::<4>::new(), heapless::String::<8>::try_from("outlet").unwrap());
    check_typed_update(count(), count(), 1, |_| short.clone(), |_| long.clone(), [1]);
}
