//! A deserializer that makes up a value from a list of choices.

use std::any::type_name;
use std::collections::BTreeMap;
use std::format;
use std::string::String;
use std::vec::Vec;

use serde::de::value::{Error, U32Deserializer};
use serde::de::{self, DeserializeSeed, Error as _, Visitor};

/// How many values a number can have: see [`ValueMaker::number`].
pub(super) const NUMBERS: usize = 5;

#[derive(Clone, Copy)]
pub(super) enum ChoiceKind {
    /// An enum or an option with this many variants.
    Variant(usize),
    Length,
}

#[derive(Default)]
pub(super) struct ValueMaker {
    /// The choice at each place; by default, 0.
    pub(super) choices: BTreeMap<Vec<usize>, usize>,
    /// The places of the variants and lengths in the last value.
    pub(super) places: Vec<(Vec<usize>, ChoiceKind)>,
    /// The place of the last number in it.
    pub(super) last_number: Option<Vec<usize>>,
    pub(super) is_recursive: bool,
    /// The current place: the fields and variants that lead to it. The items of a list share one.
    path: Vec<usize>,
    /// The structs and enums around it.
    types: Vec<&'static str>,
    /// The index in the innermost collection. Items differ by it, so that a set or a map fills up.
    item: usize,
    is_key: bool,
}

impl ValueMaker {
    pub(super) fn restart(&mut self) {
        self.places.clear();
        (self.path, self.types) = (Vec::from([0]), Vec::new());
        (self.last_number, self.item, self.is_key) = (None, 0, false);
    }

    fn choice(&self) -> usize {
        self.choices.get(&self.path).copied().unwrap_or(0)
    }

    fn choose(&mut self, kind: ChoiceKind) -> usize {
        if self.item == 0 {
            self.places.push((self.path.clone(), kind));
        }
        self.choice()
    }

    /// Returns a number up to `max`, or a lower one that a conversion is more likely to accept.
    fn number(&mut self, max: u128) -> u128 {
        self.last_number.get_or_insert_default().clone_from(&self.path);
        let numbers: [_; NUMBERS] = [max, max >> 3, 100, 1, 0];
        let number = numbers[self.choice()];
        number - self.item as u128 % number.max(1)
    }

    fn text(&mut self, name: &str) -> String {
        let length = self.length(name);
        let mut text = "0".repeat(length) + &format!("{:x}", self.item);
        text.split_off(text.len() - length)
    }

    /// Returns the length of a collection. Those of `std` have no bound.
    fn length(&mut self, name: &str) -> usize {
        if name.starts_with("alloc::") || name.starts_with("std::") { 0 } else { self.choose(ChoiceKind::Length) }
    }

    fn within<T>(&mut self, step: usize, make: impl FnOnce(&mut Self) -> Result<T, Error>) -> Result<T, Error> {
        self.path.push(step);
        let value = make(self);
        self.path.pop();
        value
    }

    fn named<T>(&mut self, make: impl FnOnce(&mut Self) -> Result<T, Error>) -> Result<T, Error> {
        self.is_recursive |= self.types.contains(&type_name::<T>());
        if self.is_recursive {
            return Err(Error::custom("the type is recursive"));
        }
        self.types.push(type_name::<T>());
        let value = make(self);
        self.types.pop();
        value
    }

    fn members(&mut self, count: usize, is_collection: bool) -> MadeMembers<'_> {
        MadeMembers { maker: self, next: 0, count, is_collection }
    }
}

/// The fields of a struct, or the items of a collection.
struct MadeMembers<'m> {
    maker: &'m mut ValueMaker,
    next: usize,
    count: usize,
    is_collection: bool,
}

impl MadeMembers<'_> {
    fn item<'de, T: DeserializeSeed<'de>>(&mut self, seed: T, step: usize, is_key: bool) -> Result<T::Value, Error> {
        let outer = (self.maker.item, self.maker.is_key);
        (self.maker.item, self.maker.is_key) = (outer.0 + self.next - 1, is_key);
        let value = self.maker.within(step, |maker| seed.deserialize(maker));
        (self.maker.item, self.maker.is_key) = outer;
        value
    }

    fn advance(&mut self) -> bool {
        self.next += 1;
        self.next <= self.count
    }
}

impl<'de> de::SeqAccess<'de> for MadeMembers<'_> {
    type Error = Error;

    fn next_element_seed<T: DeserializeSeed<'de>>(&mut self, seed: T) -> Result<Option<T::Value>, Error> {
        match self.advance() {
            true if self.is_collection => self.item(seed, 0, false).map(Some),
            true => self.maker.within(self.next, |maker| seed.deserialize(maker)).map(Some),
            false => Ok(None),
        }
    }
}

impl<'de> de::MapAccess<'de> for MadeMembers<'_> {
    type Error = Error;

    fn next_key_seed<K: DeserializeSeed<'de>>(&mut self, seed: K) -> Result<Option<K::Value>, Error> {
        self.advance().then(|| self.item(seed, 0, true)).transpose()
    }

    fn next_value_seed<V: DeserializeSeed<'de>>(&mut self, seed: V) -> Result<V::Value, Error> {
        self.item(seed, 1, false)
    }
}

/// A variant, with its index.
struct MadeVariant<'m>(&'m mut ValueMaker, usize);

impl<'de> de::EnumAccess<'de> for MadeVariant<'_> {
    type Error = Error;
    type Variant = Self;

    fn variant_seed<V: DeserializeSeed<'de>>(self, seed: V) -> Result<(V::Value, Self), Error> {
        Ok((seed.deserialize(U32Deserializer::new(self.1 as u32))?, self))
    }
}

impl<'de> de::VariantAccess<'de> for MadeVariant<'_> {
    type Error = Error;

    fn unit_variant(self) -> Result<(), Error> {
        Ok(())
    }

    fn newtype_variant_seed<T: DeserializeSeed<'de>>(self, seed: T) -> Result<T::Value, Error> {
        self.0.within(self.1, |maker| seed.deserialize(maker))
    }

    fn tuple_variant<V: Visitor<'de>>(self, count: usize, visitor: V) -> Result<V::Value, Error> {
        self.0.within(self.1, |maker| visitor.visit_seq(maker.members(count, false)))
    }

    fn struct_variant<V: Visitor<'de>>(self, fields: &'static [&'static str], visitor: V) -> Result<V::Value, Error> {
        self.tuple_variant(fields.len(), visitor)
    }
}

/// Implements methods that pass one value to the visitor.
macro_rules! leaves {
    ($maker:ident, $name:ident: $($method:ident => $visit:ident($($value:expr)?),)*) => {$(
        #[allow(unused_variables)]
        fn $method<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Error> {
            let ($maker, $name) = (self, type_name::<V::Value>());
            visitor.$visit($($value)?)
        }
    )*};
}

impl<'de> de::Deserializer<'de> for &mut ValueMaker {
    type Error = Error;

    leaves! { maker, name:
        deserialize_unit => visit_unit(),
        deserialize_bool => visit_bool(maker.item.is_multiple_of(2)),
        deserialize_u8 => visit_u8(maker.number(u8::MAX.into()) as u8),
        deserialize_u16 => visit_u16(maker.number(u16::MAX.into()) as u16),
        deserialize_u32 => visit_u32(maker.number(u32::MAX.into()) as u32),
        // A chip's `usize` has 32 bits.
        deserialize_u64 => visit_u64(maker.number(if name == "usize" { u32::MAX.into() } else { u64::MAX.into() }) as u64),
        deserialize_u128 => visit_u128(maker.number(u128::MAX)),
        deserialize_i8 => visit_i8(maker.number(i8::MAX as u128) as i8),
        deserialize_i16 => visit_i16(maker.number(i16::MAX as u128) as i16),
        deserialize_i32 => visit_i32(maker.number(i32::MAX as u128) as i32),
        deserialize_i64 => visit_i64(maker.number(if name == "isize" { i32::MAX as u128 } else { i64::MAX as u128 }) as i64),
        deserialize_i128 => visit_i128(maker.number(i128::MAX as u128) as i128),
        deserialize_f32 => visit_f32(maker.number(u8::MAX.into()) as f32),
        deserialize_f64 => visit_f64(maker.number(u8::MAX.into()) as f64),
        deserialize_char => visit_char(char::from_u32(maker.number(char::MAX.into()) as u32).unwrap_or(char::MAX)),
        deserialize_str => visit_str(&maker.text(name)),
        deserialize_string => visit_str(&maker.text(name)),
        deserialize_bytes => visit_bytes(maker.text(name).as_bytes()),
        deserialize_byte_buf => visit_bytes(maker.text(name).as_bytes()),
    }

    serde::forward_to_deserialize_any!(identifier ignored_any);

    fn deserialize_any<V: Visitor<'de>>(self, _: V) -> Result<V::Value, Error> {
        Err(Error::custom("postcard cannot decode it either"))
    }

    fn deserialize_option<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Error> {
        match self.choose(ChoiceKind::Variant(2)) {
            0 => visitor.visit_none(),
            some => self.within(some, |maker| visitor.visit_some(maker)),
        }
    }

    fn deserialize_unit_struct<V: Visitor<'de>>(self, _: &str, visitor: V) -> Result<V::Value, Error> {
        visitor.visit_unit()
    }

    fn deserialize_newtype_struct<V: Visitor<'de>>(self, _: &str, visitor: V) -> Result<V::Value, Error> {
        self.named(|maker| visitor.visit_newtype_struct(maker))
    }

    fn deserialize_seq<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Error> {
        let length = self.length(type_name::<V::Value>());
        visitor.visit_seq(self.members(length, true))
    }

    fn deserialize_map<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Error> {
        let length = self.length(type_name::<V::Value>());
        visitor.visit_map(self.members(length, true))
    }

    fn deserialize_tuple<V: Visitor<'de>>(self, count: usize, visitor: V) -> Result<V::Value, Error> {
        visitor.visit_seq(self.members(count, false))
    }

    fn deserialize_tuple_struct<V: Visitor<'de>>(self, _: &str, count: usize, visitor: V) -> Result<V::Value, Error> {
        self.named(|maker| visitor.visit_seq(maker.members(count, false)))
    }

    fn deserialize_struct<V: Visitor<'de>>(
        self,
        name: &'static str,
        fields: &[&str],
        visitor: V,
    ) -> Result<V::Value, Error> {
        self.deserialize_tuple_struct(name, fields.len(), visitor)
    }

    fn deserialize_enum<V: Visitor<'de>>(self, _: &str, variants: &[&str], visitor: V) -> Result<V::Value, Error> {
        let chosen = self.choose(ChoiceKind::Variant(variants.len()));
        let index = if self.is_key { (chosen + self.item) % variants.len().max(1) } else { chosen };
        self.named(|maker| visitor.visit_enum(MadeVariant(maker, index)))
    }

    fn is_human_readable(&self) -> bool {
        false
    }
}
