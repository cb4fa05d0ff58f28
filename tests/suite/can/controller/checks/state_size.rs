//! A machine refuses a state whose largest encoding exceeds `BYTES`.

use std::num::NonZeroU16;
use std::panic::catch_unwind;

use heapless::index_set::FnvIndexSet;
use heapless::{Deque, LinearMap, String as Text, Vec as List};
use serde::de::DeserializeOwned;

use super::*;

/// A state that takes one byte more than `T`.
#[derive(Serialize, Deserialize)]
struct Holder<T>(Option<T>);

impl<T> Default for Holder<T> {
    fn default() -> Self {
        Self(None)
    }
}

impl<T: Serialize + DeserializeOwned> TypedState for Holder<T> {
    type Command = ();
    type Reply = ();

    fn apply(&mut self, (): ()) {}
}

/// Returns the size of `T` that a machine names, or `None` if it accepts the state in one byte.
fn size<T: Serialize + DeserializeOwned + 'static>() -> Option<usize> {
    let refusal = catch_unwind(|| {
        drop(Machine::new(Settings::<Holder<T>, 1>::new(1, BUS, HEALTH).without_stop_command(), |_| {}))
    })
    .err()?;
    let text = refusal.downcast::<String>().unwrap();
    let (size, rest) = text.split_once("can take ").and_then(|(_, rest)| rest.split_once(' ')).expect(&text);
    assert!(rest.contains("BYTES is 1") && rest.contains(&format!("`Settings<_, {size}>`")), "{text}");
    Some(size.parse::<usize>().unwrap() - 1)
}

#[derive(Serialize, Deserialize)]
enum Step {
    Idle,
    Wait(Option<Timestamp>),
    Ramp { from: i16, to: i16, points: List<Option<u16>, 3> },
    Mark(u8, char),
}

#[derive(Serialize, Deserialize, PartialEq, Eq)]
enum Valve {
    Inlet,
    Outlet,
}

#[derive(Serialize, Deserialize)]
#[serde(try_from = "u32")]
struct Percent(u32);

impl TryFrom<u32> for Percent {
    type Error = u32;

    fn try_from(value: u32) -> Result<Self, u32> {
        if value <= 100 { Ok(Self(value)) } else { Err(value) }
    }
}

#[test]
fn the_largest_encoding_has_the_largest_numbers_variants_and_collections() {
    type Numbers = ([u32; 16], bool, i64, u128, f32, usize, NonZeroU16, core::time::Duration);
    type Collections = (List<Step, 5>, Text<200>, Deque<List<u8, 3>, 2>, FnvIndexSet<u16, 8>);
    type Maps = (LinearMap<Valve, u32, 4>, LinearMap<Text<3>, Percent, 20>);
    let numbers = 80 + 1 + 10 + 19 + 4 + 5 + 3 + 15;
    let collections = (1 + 5 * 20) + 202 + (1 + 2 * 4) + (1 + 8 * 3);
    let maps = (1 + 2 * 6) + (1 + 20 * 5);
    assert_eq!(size::<(Numbers, Collections, Maps)>(), Some(numbers + collections + maps));
}

#[test]
fn what_has_no_bound_or_rejects_all_values_counts_as_empty() {
    #[derive(Serialize, Deserialize)]
    #[serde(try_from = "u32")]
    struct Code(u32);

    impl TryFrom<u32> for Code {
        type Error = u32;

        fn try_from(value: u32) -> Result<Self, u32> {
            if value == 4711 { Ok(Self(value)) } else { Err(value) }
        }
    }

    type Unbounded = (Vec<u64>, String, std::collections::BTreeMap<u8, u64>);
    assert_eq!(size::<(Unbounded, Option<Code>, u32)>(), Some(3 + 1 + 5));
}

#[test]
fn a_recursive_state_is_accepted() {
    #[derive(Serialize, Deserialize)]
    struct Tree(u64, Option<Box<Self>>, Option<Box<Self>>);

    assert_eq!(size::<Tree>(), None);
}
