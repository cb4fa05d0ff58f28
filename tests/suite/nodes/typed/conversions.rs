//! Types whose `serde` conversions round, scale or clamp. All nodes decode the same value, so they
//! are valid in commands, replies and states.

use quoring::testing::check_typed_update;
use quoring::typed::{Replica, TypedState};
use serde::{Deserialize, Deserializer, Serialize};

use super::{Board, start};
use crate::*;

/// A pressure that is stored in hundredths. For some values, each round trip loses one.
#[derive(Clone, Copy, Default, PartialEq, Debug, Serialize, Deserialize)]
#[serde(from = "u16", into = "u16")]
struct Bar(f32);

impl From<Bar> for u16 {
    fn from(bar: Bar) -> Self {
        (bar.0 * 100.0) as Self
    }
}

impl From<u16> for Bar {
    fn from(hundredths: u16) -> Self {
        Self(f32::from(hundredths) / 100.0)
    }
}

#[derive(Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord, Debug, Serialize, Deserialize)]
enum Stage {
    #[default]
    Off,
    Low,
    High,
    Boost,
}

fn percent<'de, D: Deserializer<'de>>(from: D) -> Result<u16, D::Error> {
    u16::deserialize(from).map(|percent| percent.min(100))
}

fn running<'de, D: Deserializer<'de>>(from: D) -> Result<Stage, D::Error> {
    Stage::deserialize(from).map(|stage| stage.clamp(Stage::Low, Stage::High))
}

#[derive(Clone, Copy, Default, PartialEq, Debug, Serialize, Deserialize)]
struct Pump {
    pressure: Bar,
    #[serde(deserialize_with = "running")]
    stage: Stage,
    #[serde(deserialize_with = "percent")]
    speed: u16,
}

impl TypedState for Pump {
    type Command = Self;
    type Reply = Self;

    fn apply(&mut self, pump: Self) -> Self {
        *self = pump;
        pump
    }
}

/// Returns the value after one round trip.
fn decoded(pump: Pump) -> Pump {
    let stage = pump.stage.clamp(Stage::Low, Stage::High);
    Pump { pressure: u16::from(pump.pressure).into(), stage, speed: pump.speed.min(100) }
}

#[test]
fn each_value_is_sent_returned_and_saved() {
    let stages = [Stage::Off, Stage::Low, Stage::High, Stage::Boost].into_iter().cycle();
    for (count, stage) in (0..1024u16).zip(stages) {
        let pump = Pump { pressure: Bar(f32::from(count) * 6.0 / 1023.0), stage, speed: count };
        let mut replica = Replica::<Pump, 8>::new(Pump::default());
        let response = Application::apply(&mut replica, &Replica::<Pump, 8>::encode(&pump).unwrap());
        assert_eq!(*replica, decoded(pump));
        assert_eq!(Replica::<Pump, 8>::decode_reply(&response), Ok(decoded(*replica)));

        let mut snapshot = Vec::new();
        quoring::plain::block_on(Application::save(&Replica::<Pump, 8>::new(pump), &mut snapshot)).unwrap();
        quoring::plain::block_on(Application::restore(&mut replica, &mut snapshot.as_slice())).unwrap();
        assert_eq!(*replica, decoded(pump));
    }
}

#[test]
fn the_fingerprint_of_a_converted_state_matches_after_a_restart() {
    #[derive(Clone, Serialize, Deserialize)]
    struct Fixed(Pump, u8);

    impl TypedState for Fixed {
        type Command = ();
        type Reply = ();

        fn apply(&mut self, (): ()) {
            self.1 += 1;
        }
    }

    let pump = Pump { pressure: Bar(0.595), stage: Stage::Boost, speed: 300 };
    on_both_front_ends(|| {
        let (cluster, [leader, follower, _]) = start::<Fixed, 8>(&Fixed(pump, 0));
        (0..12).for_each(|_| leader.propose(&()).unwrap());
        assert_eq!(follower.reported.get(), None);
        let follower: Board<_, 8> = follower.restart();
        cluster.leader();
        let Fixed(restored, commands) = follower.read();
        assert_eq!((restored, commands), (decoded(pump), 12));
    });
}

#[test]
fn a_field_can_be_appended_after_a_clamped_one() {
    #[derive(Clone, Debug, Serialize, Deserialize)]
    #[serde(bound = "")]
    struct Speed<C>(u16, std::marker::PhantomData<C>);

    #[derive(Clone, Debug, Serialize, Deserialize)]
    struct Old {
        #[serde(deserialize_with = "percent")]
        speed: u16,
    }

    #[derive(Clone, Debug, Serialize, Deserialize)]
    struct New {
        #[serde(deserialize_with = "percent")]
        speed: u16,
        ramp: u8,
    }

    impl TypedState for Speed<Old> {
        type Command = Old;
        type Reply = ();

        fn apply(&mut self, command: Old) {
            self.0 = command.speed;
        }
    }

    impl TypedState for Speed<New> {
        type Command = New;
        type Reply = ();

        fn apply(&mut self, command: New) {
            self.0 = command.speed;
        }

        fn version_of(_: &New) -> u8 {
            1
        }
    }

    check_typed_update(
        Replica::<Speed<Old>, 8>::new(Speed(0, std::marker::PhantomData)),
        Replica::<Speed<New>, 8>::new(Speed(0, std::marker::PhantomData)),
        1,
        |random| Old { speed: random as u16 % 300 },
        |random| New { speed: random as u16 % 300, ramp: 1 },
        1..=3,
    );
}
