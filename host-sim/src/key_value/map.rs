//! The application: a map from keys to values. It does not depend on Quoring.

use std::collections::BTreeMap;

use super::command::MapCommand;

/// The map. It is deterministic: the same commands in the same order give the same map on every
/// node.
///
/// This is the format of its snapshot. Numbers are little-endian, and pairs are sorted by key.
///
/// ```text
///  0         1             5
///  +---------+-------------+------------+--------------+-----+-------+-----
///  | version | pairs: u32  | key's: u8  | value's: u16 | key | value | next pair ...
///  |    1    |             | length     | length       |     |       |
///  +---------+-------------+------------+--------------+-----+-------+-----
/// ```
#[derive(Debug)]
pub(crate) struct Map {
    pairs: BTreeMap<String, String>,
    /// Size of the snapshot in bytes.
    size: usize,
}

const VERSION: u8 = 1;

/// Size of a snapshot's header in bytes.
const HEADER: usize = 5;

/// Size of a pair's header in bytes.
const PAIR_HEADER: usize = 3;

impl Map {
    /// Size in bytes of the largest snapshot. A command that would make it larger has no effect,
    /// and its response is `full`.
    pub(crate) const LIMIT: usize = 1 << 20;

    pub(crate) const fn new() -> Self {
        Self { pairs: BTreeMap::new(), size: HEADER }
    }

    pub(crate) fn len(&self) -> usize {
        self.pairs.len()
    }

    pub(crate) fn get(&self, key: &str) -> Option<&str> {
        self.pairs.get(key).map(String::as_str)
    }

    /// Executes a command and returns the response, which has at most
    /// [`quoring::state::RESPONSE_LIMIT`] bytes.
    ///
    /// | command | response |
    /// |---|---|
    /// | `put` | `created`, `replaced` or `full` |
    /// | `delete` | `deleted` or `not found` |
    /// | `cas` | `swapped`, `differs` or `full` |
    /// | `add` | the sum, `full`, or `not a number` (also if the sum is too large) |
    pub(crate) fn apply(&mut self, command: MapCommand<'_>) -> String {
        match command {
            MapCommand::Put { key, value } if self.get(key).is_some() => self.put(key, value, "replaced"),
            MapCommand::Put { key, value } => self.put(key, value, "created"),
            MapCommand::Delete { key } => {
                let Some(value) = self.pairs.remove(key) else { return "not found".into() };
                self.size -= size(key, &value);
                "deleted".into()
            }
            MapCommand::Cas { key, old, .. } if self.get(key) != old => "differs".into(),
            MapCommand::Cas { key, new, .. } => self.put(key, new, "swapped"),
            MapCommand::Add { key, number } => {
                let sum = self.get(key).unwrap_or("0").parse().ok().and_then(|count| number.checked_add(count));
                sum.map_or("not a number".into(), |sum| self.put(key, &sum.to_string(), &sum.to_string()))
            }
        }
    }

    /// Sets a value and returns `response`, unless the map would become too large.
    fn put(&mut self, key: &str, value: &str, response: &str) -> String {
        let needed = self.size - self.get(key).map_or(0, |old| size(key, old)) + size(key, value);
        if needed > Self::LIMIT {
            return "full".into();
        }
        self.size = needed;
        self.pairs.insert(key.into(), value.into());
        response.into()
    }

    /// Returns the snapshot of the map.
    pub(crate) fn snapshot(&self) -> Vec<u8> {
        let mut bytes = Vec::with_capacity(self.size);
        bytes.push(VERSION);
        bytes.extend((self.pairs.len() as u32).to_le_bytes());
        for (key, value) in &self.pairs {
            bytes.push(key.len() as u8);
            bytes.extend((value.len() as u16).to_le_bytes());
            bytes.extend(key.as_bytes());
            bytes.extend(value.as_bytes());
        }
        bytes
    }

    /// Returns the map of a snapshot; `None` if the snapshot is invalid.
    pub(crate) fn restore(bytes: &[u8]) -> Option<Self> {
        let (&[version, ref count @ ..], mut rest): (&[u8; HEADER], _) = bytes.split_first_chunk()?;
        let mut pairs = BTreeMap::new();
        for _ in 0..u32::from_le_bytes(*count) {
            let (&[key, low, high], texts): (&[u8; PAIR_HEADER], _) = rest.split_first_chunk()?;
            let (key, texts) = texts.split_at_checked(key.into())?;
            let (value, next) = texts.split_at_checked(u16::from_le_bytes([low, high]).into())?;
            pairs.insert(str::from_utf8(key).ok()?.into(), str::from_utf8(value).ok()?.into());
            rest = next;
        }
        (version == VERSION && rest.is_empty()).then_some(Self { pairs, size: bytes.len() })
    }
}

/// Returns the size of a pair in a snapshot.
fn size(key: &str, value: &str) -> usize {
    PAIR_HEADER + key.len() + value.len()
}
