//! Values whose bytes decode as another value: serde counts a skipped variant only when it encodes.

use std::collections::{HashMap, HashSet};

use quoring::typed::{Error, TypedState};
use serde::{Deserialize, Serialize};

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
