//! The size of a type's largest encoding.
//!
//! Serde describes a type only by decoding it. So a deserializer makes up values, and a search
//! varies one option, variant or length at a time. The result is the size of a real value: where a
//! conversion rejects what the search tries, it can be too low, but never too high.

mod maker;

use std::panic::{AssertUnwindSafe, catch_unwind};
use std::vec::Vec;

use serde::Serialize;
use serde::de::DeserializeOwned;

use self::maker::{ChoiceKind, NUMBERS, ValueMaker};

/// A collection that grows beyond this length has no bound.
const LONGEST: usize = 1 << 16;

/// Returns the size of the largest encoding, in which collections without a bound are empty.
/// Returns `None` if the type is recursive, or its conversions panic or accept no value.
pub(super) fn largest_encoding<T: Serialize + DeserializeOwned>() -> Option<usize> {
    let measure = |maker: &mut ValueMaker| {
        let value = T::deserialize(maker).ok()?;
        postcard::serialized_size(&value).ok()
    };
    let mut search = SizeSearch { maker: ValueMaker::default(), measure };
    catch_unwind(AssertUnwindSafe(|| search.maximize(&[]))).ok().flatten().filter(|_| !search.maker.is_recursive)
}

struct SizeSearch {
    maker: ValueMaker,
    measure: fn(&mut ValueMaker) -> Option<usize>,
}

impl SizeSearch {
    /// Makes the best choices within the part of the value at `path`, and returns the whole size.
    fn maximize(&mut self, path: &[usize]) -> Option<usize> {
        let mut done = Vec::<Vec<usize>>::new();
        let mut size = self.size();
        while !self.maker.is_recursive {
            let is_open = |place: &[usize]| {
                place.len() > path.len() && place.starts_with(path) && !done.iter().any(|it| place.starts_with(it))
            };
            let Some((place, kind)) = self.maker.places.iter().find(|(place, _)| is_open(place)).cloned() else {
                break;
            };
            let choice = match kind {
                ChoiceKind::Variant(count) => self.best_variant(&place, count),
                ChoiceKind::Length => self.best_length(&place),
            };
            self.maker.choices.insert(place.clone(), choice);
            done.push(place);
            size = self.size();
        }
        size
    }

    fn best_variant(&mut self, place: &[usize], count: usize) -> usize {
        let mut try_variant = |variant: &usize| {
            self.maker.choices.insert(place.to_vec(), *variant);
            // Of invalid values, the one that gets furthest is best.
            (self.maximize(place), self.maker.places.len())
        };
        (0..count).max_by_key(&mut try_variant).unwrap_or(0)
    }

    fn best_length(&mut self, place: &[usize]) -> usize {
        self.maker.choices.insert(place.to_vec(), 1);
        let Some(mut size) = self.maximize(place) else { return 0 };
        // The longest length that has added bytes, and the shortest that has not.
        let (mut fits, mut exceeds) = (1, None);
        while exceeds != Some(fits + 1) {
            if fits >= LONGEST {
                return 0;
            }
            let length = exceeds.map_or(2 * fits, |exceeds| fits.midpoint(exceeds));
            self.maker.choices.insert(place.to_vec(), length);
            match self.try_size() {
                Some(larger) if larger > size => (fits, size) = (length, larger),
                _ => exceeds = Some(length),
            }
        }
        fits
    }

    /// Returns the size with the current choices, and lowers each number that is rejected.
    fn size(&mut self) -> Option<usize> {
        let mut lowered = Vec::new();
        loop {
            if let Some(size) = self.try_size() {
                return Some(size);
            }
            let last = self.maker.last_number.take();
            let choice = last.as_ref().map(|place| self.maker.choices.get(place).map_or(1, |choice| choice + 1));
            let (Some(place), Some(choice @ ..NUMBERS)) = (last, choice) else { break };
            lowered.push((place.clone(), choice - 1));
            self.maker.choices.insert(place, choice);
        }
        // The numbers were not the cause.
        self.maker.choices.extend(lowered.into_iter().rev());
        None
    }

    fn try_size(&mut self) -> Option<usize> {
        self.maker.restart();
        (self.measure)(&mut self.maker)
    }
}
