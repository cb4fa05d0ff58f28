//! Changes to the types of a state and of its commands. Each keeps every value, or halts the
//! updated node with its cause. JSON, which has names, tells whether the values are the same.

use std::marker::PhantomData;

use heapless::{String as Text, Vec as List};
use quoring::typed::TypedState;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use super::Board;
use crate::*;

const KEPT: Option<Halt> = None;
const STATE: Option<Halt> = Some(Halt::StateTypeChanged);
const COMMAND: Option<Halt> = Some(Halt::CommandTypeChanged);
const REFUSED: Option<Halt> = Some(Halt::StateRefused);
/// At any index.
const UNKNOWN: Option<Halt> = Some(Halt::UnknownCommand(LogIndex(0)));

/// Longer than an election, and than the recovery of a blank node.
const SOON: Duration = ms(4000);

trait Data: Clone + Default + Serialize + DeserializeOwned + 'static {}

impl<T: Clone + Default + Serialize + DeserializeOwned + 'static> Data for T {}

/// A state of any type, which a command sets from JSON.
#[derive(Clone, Default, Serialize, Deserialize)]
struct Any<T>(T);

impl<T: Data> TypedState for Any<T> {
    type Command = Option<String>;
    type Reply = ();

    fn apply(&mut self, json: Option<String>) {
        if let Some(json) = json {
            self.0 = serde_json::from_str(&json).expect("only the old firmware applies this command");
        }
    }
}

/// The last command of any type, as JSON.
#[derive(Clone, Default, Serialize, Deserialize)]
#[serde(bound = "")]
struct Last<C>(String, PhantomData<C>);

impl<C: Data> TypedState for Last<C> {
    type Command = C;
    type Reply = ();

    fn apply(&mut self, command: C) {
        self.0 = json!(command).to_string();
    }
}

/// Returns whether `new` has each value of `old` under the same name, and zeros under others.
fn keeps(old: &Value, new: &Value) -> bool {
    match (old, new) {
        (Value::Object(old), Value::Object(new)) => {
            let is_kept = |name| keeps(old.get(name).unwrap_or(&json!(0)), new.get(name).unwrap_or(&json!(0)));
            old.keys().chain(new.keys()).all(is_kept)
        }
        _ => old == new,
    }
}

/// Updates a follower that keeps its flash, and then the same follower with blank flash. Both must
/// halt as expected, or have `value`.
fn update<New: TypedState + Clone + Default + 'static>(
    node: Member,
    value: &Value,
    read: fn(New) -> Value,
    expected: Option<Halt>,
) {
    for is_blank in [false, true] {
        if is_blank {
            node.erase();
        }
        let board = Board::<New, 128>::install(node, &New::default(), |_| {});
        sleep(SOON);
        let halt =
            node.halted().and_then(|halt| if matches!(halt, Halt::UnknownCommand(_)) { UNKNOWN } else { Some(halt) });
        assert_eq!(halt, expected, "blank: {is_blank}");
        if halt.is_none() {
            let new = read(board.read());
            assert!(keeps(value, &new), "{value} has become {new}; blank: {is_blank}");
        }
    }
}

/// Updates a cluster whose snapshots have `value`.
fn state<Old: Data, New: Data>(value: &Value, expected: Option<Halt>) {
    let (_, [leader, follower, _]) = super::start::<Any<Old>, 128>(&Any::default());
    leader.propose(&Some(value.to_string())).unwrap();
    (0..8).for_each(|_| leader.propose(&None).unwrap());
    sleep(SOON);
    update::<Any<New>>(follower.node, value, |state| json!(state), expected);
}

/// Updates a cluster whose log has the command `value`, and is too short for a regular snapshot.
fn command<Old: Data, New: Data>(value: &Value, expected: Option<Halt>) {
    let cluster = Setup::small().tune(|config| config.snapshot_after = 4096).start();
    let boards = cluster.each(|node| Board::<Last<Old>, 128>::install(node, &Last::default(), |_| {}));
    let leader = cluster.leader().number;
    boards[leader].propose(&serde_json::from_value(value.clone()).unwrap()).unwrap();
    sleep(SOON);
    update::<Last<New>>(boards[(leader + 1) % 3].node, value, |last| last.0.parse().unwrap(), expected);
}

/// Declares a test for each row: its name and outcome, its types, and a value of the type `Old`.
macro_rules! changes {
    ($check:ident: $($name:ident: $expected:ident { $($item:item)* } $value:tt)*) => {$(
        #[test]
        #[allow(dead_code)]
        fn $name() {
            $(#[derive(Clone, Default, Serialize, Deserialize)] $item)*
            on_both_front_ends(|| $check::<Old, New>(&json!($value), $expected));
        }
    )*};
}

#[derive(Clone, Default, Serialize, Deserialize)]
struct Pump {
    limit: u16,
    hours: u32,
}

#[derive(Clone, Default, Serialize, Deserialize)]
struct LongerPump {
    limit: u16,
    hours: u32,
    trips: u32,
}

#[derive(Clone, Default, Serialize, Deserialize)]
enum Mode {
    #[default]
    Off,
    Auto,
}

#[derive(Clone, Default, Serialize, Deserialize)]
enum ModeWithLast {
    #[default]
    Off,
    Auto,
    Manual,
}

#[derive(Clone, Default, Serialize, Deserialize)]
enum ModeWithMiddle {
    #[default]
    Off,
    Manual,
    Auto,
}

/// A number from 500 to 900.
#[derive(Clone, Default, Serialize, Deserialize)]
#[serde(try_from = "u16")]
struct Speed(u16);

impl TryFrom<u16> for Speed {
    type Error = &'static str;

    fn try_from(speed: u16) -> Result<Self, Self::Error> {
        (500..=900).contains(&speed).then_some(Self(speed)).ok_or("out of range")
    }
}

/// Declares a struct with 24 bytes, and then these.
macro_rules! wide {
    ($name:ident: $($last:ident)*) => { wide!(@ $name: a b c d e f g h i j k l m n o p q r s t u v w x $($last)*); };
    (@ $name:ident: $($field:ident)*) => {
        #[derive(Clone, Default, Serialize, Deserialize)]
        #[serde(default)]
        struct $name { $($field: u8),* }
    };
}
wide!(Wide: unused low alarms);
wide!(WideWithoutLast: unused low);
wide!(WideWithoutMiddle: low alarms);

changes! { state:
    a_wide_struct_gets_a_field: KEPT {
        struct Old(WideWithoutLast);
        struct New(Wide);
    } { "unused": 7, "low": 10 }
    a_wide_struct_loses_its_unused_last_field: KEPT {
        struct Old(Wide);
        struct New(WideWithoutLast);
    } { "unused": 7, "low": 10 }
    a_wide_struct_loses_a_late_field: STATE {
        struct Old(Wide);
        struct New(WideWithoutMiddle);
    } { "unused": 7, "low": 10 }
    outer_fields_are_appended: KEPT {
        struct Old { level: u32 }
        struct New { level: u32, trips: u16, starts: u64 }
    } { "level": 300 }
    an_unused_last_field_is_removed: KEPT {
        struct Old { level: u32, trips: u16 }
        struct New { level: u32 }
    } { "level": 300, "trips": 0 }
    a_used_last_field_is_removed: REFUSED {
        struct Old { level: u32, trips: u16 }
        struct New { level: u32 }
    } { "level": 300, "trips": 2 }
    an_outer_field_is_inserted: STATE {
        struct Old { level: u32, trips: u16 }
        struct New { level: u32, starts: u16, trips: u16 }
    } { "level": 300, "trips": 2 }
    a_first_field_is_removed: STATE {
        struct Old { inlet: Pump, outlet: Pump }
        struct New { outlet: Pump }
    } { "inlet": { "limit": 60, "hours": 9 }, "outlet": { "limit": 0, "hours": 0 } }
    a_field_is_inserted_first: STATE {
        struct Old { inlet: Pump }
        struct New { outlet: Pump, inlet: Pump }
    } { "inlet": { "limit": 60, "hours": 9 } }
    fields_of_one_type_are_swapped: STATE {
        struct Old { low: u16, high: u16 }
        struct New { high: u16, low: u16 }
    } { "low": 10, "high": 90 }
    a_field_is_renamed_or_replaced: STATE {
        struct Old { level: u32, trips: u16 }
        struct New { level: u32, timeout: u16 }
    } { "level": 300, "trips": 2 }
    a_renamed_field_keeps_its_name_for_serde: KEPT {
        struct Old { level: u32 }
        struct New { #[serde(rename = "level")] liters: u32 }
    } { "level": 300 }
    a_field_gets_an_alias_and_a_default: KEPT {
        struct Old { level: u32 }
        struct New { #[serde(alias = "liters", default)] level: u32 }
    } { "level": 300 }
    a_field_is_skipped: STATE {
        struct Old { level: u32, trips: u32 }
        struct New { #[serde(skip)] level: u32, trips: u32 }
    } { "level": 300, "trips": 0 }
    an_inner_field_is_appended_in_an_array: STATE {
        struct Old { pumps: [Pump; 2] }
        struct New { pumps: [LongerPump; 2] }
    } { "pumps": [{ "limit": 60, "hours": 1000 }, { "limit": 70, "hours": 1000 }] }
    an_inner_field_takes_the_next_outer_one: STATE {
        struct Old { pump: Pump, level: u32 }
        struct New { pump: LongerPump, level: u32 }
    } { "pump": { "limit": 60, "hours": 1000 }, "level": 300 }
    an_inner_field_is_appended_in_a_list: STATE {
        struct Old { pumps: List<Pump, 4>, level: u32 }
        struct New { pumps: List<LongerPump, 4>, level: u32 }
    } { "pumps": [{ "limit": 60, "hours": 1000 }], "level": 300 }
    an_inner_type_without_a_value_changes: KEPT {
        struct Old { pump: Option<Pump>, level: u32 }
        struct New { pump: Option<LongerPump>, level: u32 }
    } { "pump": null, "level": 300 }
    an_inner_field_is_removed: STATE {
        struct Old { pump: LongerPump, level: u32 }
        struct New { pump: Pump, level: u32 }
    } { "pump": { "limit": 60, "hours": 1000, "trips": 3 }, "level": 0 }
    varints_are_widened: KEPT {
        struct Old { level: u16, trim: i32 }
        struct New { level: u128, trim: i64 }
    } { "level": 65535, "trim": -70000 }
    a_byte_is_widened: STATE {
        struct Old { level: u8 }
        struct New { level: u16 }
    } { "level": 200 }
    an_integer_is_too_narrow: STATE {
        struct Old { level: u32 }
        struct New { level: u16 }
    } { "level": 70000 }
    an_integer_gets_a_sign: STATE {
        struct Old { level: u16 }
        struct New { level: i16 }
    } { "level": 300 }
    a_float_becomes_an_integer: STATE {
        struct Old { gain: f32 }
        struct New { gain: u32 }
    } { "gain": 0.1 }
    a_field_becomes_optional: STATE {
        struct Old { level: u8, trips: u8 }
        struct New { level: Option<u8>, trips: u8 }
    } { "level": 1, "trips": 7 }
    a_number_becomes_a_timestamp: KEPT {
        struct Old { until: Option<u64> }
        struct New { until: Option<Timestamp> }
    } { "until": 5_000_000 }
    an_array_grows: STATE {
        struct Old { limits: [u8; 2], level: u8 }
        struct New { limits: [u8; 3], level: u8 }
    } { "limits": [1, 2], "level": 3 }
    capacities_grow: KEPT {
        struct Old { name: Text<8>, limits: List<u16, 2> }
        struct New { name: Text<16>, limits: Vec<u16> }
    } { "name": "inlet", "limits": [1, 300] }
    a_capacity_is_too_small: STATE {
        struct Old { name: Text<8> }
        struct New { name: Text<4> }
    } { "name": "inlet" }
    a_variant_is_appended: KEPT {
        struct Old { mode: Mode }
        struct New { mode: ModeWithLast }
    } { "mode": "Auto" }
    a_variant_is_inserted: STATE {
        struct Old { mode: Mode }
        struct New { mode: ModeWithMiddle }
    } { "mode": "Auto" }
    a_variant_is_removed: STATE {
        struct Old { mode: ModeWithMiddle }
        struct New { mode: Mode }
    } { "mode": "Manual" }
    a_variant_is_skipped: STATE {
        enum Old { #[default] Off, Test, Auto }
        enum New { #[default] Off, #[serde(skip)] Test, Auto }
    } "Test"
    the_first_variant_is_another_one: STATE {
        enum Reversed { #[default] Auto, Off }
        struct Old { level: u8, mode: Mode }
        struct New { level: u8, mode: Reversed }
    } { "level": 0, "mode": "Off" }
    a_variant_falls_back_to_other: STATE {
        enum Lenient { #[default] Off, #[serde(other)] Unknown }
        struct Old { mode: ModeWithLast }
        struct New { mode: Lenient }
    } { "mode": "Manual" }
}

changes! { command:
    a_command_variant_is_appended: KEPT {
        enum Old { #[default] Close, Open(u8) }
        enum New { #[default] Close, Open(u8), Flush }
    } { "Open": 200 }
    command_variants_are_swapped: COMMAND {
        enum Old { #[default] Close, Open }
        enum New { #[default] Open, Close }
    } "Close"
    unused_command_variants_are_swapped: COMMAND {
        enum Old { #[default] Hold, Close, Open }
        enum New { #[default] Hold, Open, Close }
    } "Hold"
    a_command_variant_is_removed: COMMAND {
        enum Old { #[default] Hold, Close, Open }
        enum New { #[default] Hold, Open }
    } "Close"
    a_used_last_command_variant_is_removed: UNKNOWN {
        enum Old { #[default] Hold, Close }
        enum New { #[default] Hold }
    } "Close"
    a_command_variant_is_skipped: COMMAND {
        enum Old { #[default] Hold, Test, Close }
        enum New { #[default] Hold, #[serde(skip)] Test, Close }
    } "Test"
    a_variant_is_inserted_before_other: COMMAND {
        enum Old { #[default] Hold, #[serde(other)] Unknown }
        enum New { #[default] Hold, Open, #[serde(other)] Unknown }
    } "Unknown"
    a_nested_variant_is_appended: KEPT {
        enum Old { #[default] Hold, Set(u8, Mode) }
        enum New { #[default] Hold, Set(u8, ModeWithLast) }
    } { "Set": [3, "Auto"] }
    a_variant_is_inserted_in_a_second_nested_enum: COMMAND {
        enum Other { #[default] Off, Auto, Test, Manual }
        struct Old { first: Mode, second: Option<ModeWithLast> }
        struct New { first: Mode, second: Option<Other> }
    } { "first": "Off", "second": "Manual" }
    variants_are_swapped_in_an_enum_with_the_name_of_another: COMMAND {
        #[serde(rename = "Mode")] enum OldValve { #[default] Close, Open }
        #[serde(rename = "Mode")] enum NewValve { #[default] Open, Close }
        enum Old { #[default] Hold, Pump(Mode), Valve(OldValve) }
        enum New { #[default] Hold, Pump(Mode), Valve(NewValve) }
    } { "Valve": "Close" }
    a_second_use_of_an_enum_gets_another_type: COMMAND {
        enum FanMode { #[default] Off, Auto, Boost, Manual }
        enum Old { #[default] Hold, Pump(ModeWithLast), Fan(ModeWithLast) }
        enum New { #[default] Hold, Pump(ModeWithLast), Fan(FanMode) }
    } { "Fan": "Manual" }
    variants_with_a_range_check_are_swapped: COMMAND {
        enum Old { #[default] Hold, Low(Speed), High(Speed) }
        enum New { #[default] Hold, High(Speed), Low(Speed) }
    } { "Low": 600 }
    a_variant_is_appended_after_a_range_check: KEPT {
        struct Old { speed: Speed, mode: Mode }
        struct New { speed: Speed, mode: ModeWithLast }
    } { "speed": 600, "mode": "Auto" }
    a_field_is_inserted_before_a_range_check: COMMAND {
        struct Old { speed: Speed, low: u16 }
        struct New { high: u16, speed: Speed, low: u16 }
    } { "speed": 600, "low": 700 }
    variants_with_an_enum_of_one_variant_are_swapped: COMMAND {
        enum Zone { #[default] Main }
        enum Old { Close(Zone), Open(Zone), #[default] Hold }
        enum New { Open(Zone), Close(Zone), #[default] Hold }
    } { "Close": "Main" }
    an_enum_gets_its_second_variant: KEPT {
        enum Zone { #[default] Off }
        enum Old { #[default] Hold, Run { zone: Zone, speed: u8 } }
        enum New { #[default] Hold, Run { zone: Mode, speed: u8 } }
    } { "Run": { "zone": "Off", "speed": 90 } }
    a_second_variant_is_rolled_back: KEPT {
        enum Zone { #[default] Off }
        enum Old { #[default] Hold, Run { zone: Mode, speed: u8 } }
        enum New { #[default] Hold, Run { zone: Zone, speed: u8 } }
    } { "Run": { "zone": "Off", "speed": 90 } }
    a_field_of_an_unused_variant_is_rolled_back: KEPT {
        enum Old { #[default] Hold, Run { speed: u16, ramp: u8 } }
        enum New { #[default] Hold, Run { speed: u16 } }
    } "Hold"
    a_field_is_appended_to_a_command: KEPT {
        struct Old { speed: u16 }
        struct New { speed: u16, ramp: u8 }
    } { "speed": 900 }
    a_field_is_appended_to_a_variant: KEPT {
        enum Old { #[default] Hold, Run { speed: u16 } }
        enum New { #[default] Hold, Run { speed: u16, ramp: u8, hours: u32 } }
    } { "Run": { "speed": 900 } }
    a_field_is_inserted_in_a_command: COMMAND {
        struct Old { speed: u8 }
        struct New { ramp: u8, speed: u8 }
    } { "speed": 90 }
    a_first_field_is_removed_from_a_command: COMMAND {
        struct Old { ramp: u8, speed: u16 }
        struct New { speed: u16 }
    } { "ramp": 200, "speed": 1 }
    a_last_field_is_removed_from_a_command: UNKNOWN {
        struct Old { speed: u16, ramp: u8 }
        struct New { speed: u16 }
    } { "speed": 900, "ramp": 0 }
    fields_of_a_command_are_swapped: COMMAND {
        enum Old { #[default] Hold, Range { low: u16, high: u16 } }
        enum New { #[default] Hold, Range { high: u16, low: u16 } }
    } { "Range": { "low": 10, "high": 90 } }
    an_inner_field_is_appended_in_a_command: COMMAND {
        struct Old { pump: Option<Pump>, level: u32 }
        struct New { pump: Option<LongerPump>, level: u32 }
    } { "pump": { "limit": 60, "hours": 1000 }, "level": 300 }
    a_varint_of_a_command_is_widened: KEPT {
        enum Old { #[default] Hold, Add(u16) }
        enum New { #[default] Hold, Add(u64) }
    } { "Add": 900 }
    a_byte_of_a_command_is_widened: COMMAND {
        struct Old(u8, u8);
        struct New(u16, u8);
    } [200, 1]
    a_capacity_of_a_command_grows: KEPT {
        struct Old { name: Text<8> }
        struct New { name: Text<16> }
    } { "name": "inlet" }
    a_capacity_of_a_command_is_too_small: UNKNOWN {
        struct Old { name: Text<16> }
        struct New { name: Text<8> }
    } { "name": "second inlet" }
}
