//! The outermost fields of a value as short hashes. New firmware may append such fields, so two
//! values are compared only in the fields that both have.

use serde::Serialize;

use super::meaning::{self, Meaning, Part, mix};

/// The number of fields with a hash of their own. If there are more, the first ones share a hash.
pub(super) const FIELD_HASHES: usize = 24;

#[derive(Clone, Copy, Default)]
pub(super) struct Shape {
    /// The number of outermost fields. A value that is not a struct or variant counts as one field.
    pub(super) count: u8,
    /// The name and the value of each field. The first hash also covers the variant around them.
    pub(super) fields: [u16; FIELD_HASHES],
    /// The whole value.
    pub(super) whole: u16,
    /// The value of the first field, without its name.
    pub(super) first: u16,
    /// See [`Meaning::all_variants`].
    pub(super) all_variants: u32,
}

const fn shorten(hash: u32) -> u16 {
    (hash >> 16) as u16
}

/// Returns the place of the hash of a field, which is one of `count`.
fn slot(field: u8, count: u8) -> usize {
    let shared = usize::from(count).saturating_sub(FIELD_HASHES);
    usize::from(field).saturating_sub(shared).min(FIELD_HASHES - 1)
}

impl Shape {
    pub(super) fn of(value: &impl Serialize) -> Self {
        let shape = Self::up_to(value, FIELD_HASHES as u8);
        if usize::from(shape.count) <= FIELD_HASHES { shape } else { Self::up_to(value, shape.count) }
    }

    pub(super) fn count_fields(value: &impl Serialize) -> u8 {
        Self::up_to(value, 0).count
    }

    /// Returns the shape of a value, in which only the first `limit` fields have hashes.
    pub(super) fn up_to(value: &impl Serialize, limit: u8) -> Self {
        let mut shape = Self::default();
        let meaning = meaning::walk(value, &mut |part| {
            if let Part::Field { name, value, .. } = part {
                shape.add(name, value, limit);
            }
        });
        if let Some(meaning) = meaning {
            shape.finish(meaning, limit);
        }
        shape
    }

    fn add(&mut self, name: u32, value: u32, limit: u8) {
        if self.count == 0 {
            self.first = shorten(value);
        }
        if self.count < limit {
            let field = &mut self.fields[slot(self.count, limit)];
            *field = shorten(mix(mix((*field).into(), name), value));
        }
        self.count = self.count.saturating_add(1);
    }

    fn finish(&mut self, meaning: Meaning, limit: u8) {
        let content = meaning.whole.wrapping_sub(meaning.outer_variants);
        if self.count == 0 && content != 0 {
            self.add(0, content, limit);
        }
        self.whole = shorten(meaning.whole);
        self.all_variants = meaning.all_variants;
        self.fields[0] ^= shorten(meaning.outer_variants);
    }

    /// Returns one hash of all hashed fields.
    pub(super) fn folded(&self) -> u16 {
        shorten(self.fields.iter().fold(0, |hash, &field| mix(hash, field.into())))
    }

    /// Returns whether `value` agrees with this shape in the fields that both have, or one is the
    /// first field of the other: new firmware may wrap the old state in a new struct.
    pub(super) fn agrees_with(&self, value: &impl Serialize) -> bool {
        let other = Self::up_to(value, self.count);
        let common = if other.count < self.count { slot(other.count, self.count) } else { FIELD_HASHES };
        let agrees = self.fields.iter().zip(&other.fields).take(common).all(|(own, other)| own == other);
        // A value without data agrees with any. Another one needs a hash in common.
        agrees && (common > 0 || other.whole == 0) || self.whole == other.first || self.first == other.whole
    }
}
