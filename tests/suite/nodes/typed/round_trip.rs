//! Values whose bytes decode as another value: serde counts a skipped variant only when it encodes.

use std::collections::{HashMap, HashSet};

use quoring::typed::{Error, Replica, TypedState};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};

use super::probes::Count;
use super::start;
use crate::*;

#[derive(Clone, Copy, PartialEq, Debug, Serialize, Deserialize)]
enum Position {
    Hold,
    #[serde(skip)]
    #[expect(dead_code)]
    SelfTest,
    Closed,
    Open,
}

#[derive(Clone, Serialize, Deserialize)]
struct Valve(Position);

impl TypedState for Valve {
    /// Without a position, it closes the valve.
    type Command = Option<Position>;
    type Reply = Position;

    fn apply(&mut self, position: Option<Position>) -> Position {
        self.0 = position.unwrap_or(Position::Closed);
        self.0
    }
}

#[test]
fn a_value_after_a_skipped_variant_is_not_sent_returned_or_saved() {
    on_both_front_ends(|| {
        let (cluster, [leader, follower, _]) = start::<Valve, 16>(&Valve(Position::Hold));
        assert_eq!(follower.propose(&Some(Position::Closed)), Err(Error::CommandAltered));
        assert_eq!(follower.propose(&Some(Position::Hold)), Ok(Position::Hold));
        (0..12).for_each(|_| assert_eq!(leader.propose(&None), Err(Error::UnknownReply)));
        assert_eq!(follower.reported.get(), Some(UpdateError::Save(SaveError::Undecodable)));
        let follower = follower.restart();
        cluster.leader();
        assert_eq!(follower.read().0, Position::Closed);
    });
}

fn encode<C: Serialize + DeserializeOwned>(command: &C) -> Result<(), Error> {
    Replica::<Count<C>, 32>::encode(command).map(drop)
}

#[test]
fn a_skipped_variant_is_found_anywhere_in_a_command() {
    use self::Position::{Closed, Hold, Open};
    assert_eq!(encode(&vec![Hold, Hold]), Ok(()));
    assert_eq!(encode(&vec![Hold, Closed, Closed]), Err(Error::CommandAltered));
    assert_eq!(encode(&(1.5, Ok::<_, ()>([Hold, Closed]))), Err(Error::CommandAltered));
    assert_eq!(encode(&HashMap::from([(1, Closed), (2, Hold)])), Err(Error::CommandAltered));
    assert_eq!(encode(&Open), Err(Error::UnknownCommand));
}

#[test]
fn a_variant_that_a_skipped_one_shifts_to_the_fallback_is_found() {
    #[derive(Serialize, Deserialize)]
    enum Lenient {
        Hold,
        #[serde(skip)]
        #[expect(dead_code)]
        SelfTest,
        Close,
        #[serde(other)]
        Unknown,
    }

    assert_eq!([Lenient::Hold, Lenient::Unknown].map(|command| encode(&command)), [Ok(()); 2]);
    assert_eq!(encode(&(7, Lenient::Close)), Err(Error::CommandAltered));
}

#[test]
fn an_omitted_field_is_found_even_if_the_other_bytes_decode() {
    #[derive(Serialize, Deserialize)]
    struct Run {
        #[serde(skip_serializing_if = "Option::is_none")]
        ramp: Option<()>,
        pumps: Vec<u8>,
    }

    assert_eq!(encode(&Run { ramp: Some(()), pumps: vec![0] }), Ok(()));
    assert_eq!(encode(&Run { ramp: None, pumps: vec![0] }), Err(Error::CommandAltered));
}

/// One field of each kind that postcard encodes.
#[derive(Clone, Default, Debug, Serialize, Deserialize)]
struct Kinds {
    map: HashMap<u8, i128>,
    set: HashSet<char>,
    floats: (f32, f64),
    address: Option<std::net::IpAddr>,
    nothing: (),
    result: Option<Result<i8, String>>,
}

impl TypedState for Kinds {
    type Command = Self;
    type Reply = ();

    fn apply(&mut self, all: Self) {
        *self = all;
    }
}

#[test]
fn hash_maps_and_nan_survive_the_round_trip() {
    let kinds = Kinds {
        map: (0..6).map(|key| (key, if key == 0 { i128::MIN } else { key.into() })).collect(),
        set: "aäbc€".chars().collect(),
        floats: (f32::NAN, -0.0),
        address: Some([10, 0, 0, 1].into()),
        nothing: (),
        result: Some(Err("dry".into())),
    };
    let (cluster, [leader, follower, _]) = start::<Kinds, 128>(&Kinds::default());
    (0..12).for_each(|_| leader.propose(&kinds).unwrap());
    assert_eq!(follower.reported.get(), None);
    let follower = follower.restart();
    cluster.leader();
    let read = follower.read();
    assert_eq!((read.map, read.set, read.result), (kinds.map, kinds.set, kinds.result));
}
