//! The operations of clients and their results, and a check that they are possible.
//!
//! Each register has one writer, which writes one value after the other. So a register may hold the
//! last acknowledged value or one that was tried later. Each value contains its register and the
//! number of the attempt, so no value is right by chance.

use crate::*;

/// The number of registers that the history checks. The request `load` writes another one.
pub const REGISTERS: u8 = 15;

/// The largest number of attempts per register.
const ATTEMPTS: u32 = 1 << 24;

/// The results of clients, and everything that the nodes of a cluster said.
#[derive(Default, Debug)]
pub struct History {
    registers: BTreeMap<u8, Register>,
    /// The log indices of acknowledged writes.
    indices: BTreeSet<u64>,
    /// Digests by the index of the last applied entry.
    digests: BTreeMap<u64, u32>,
    /// Leaders by term.
    leaders: BTreeMap<u64, u8>,
    /// The highest term of each node since it started.
    terms: BTreeMap<u8, u64>,
}

#[derive(Clone, Default, Debug)]
struct Register {
    attempts: u32,
    /// Attempts of which nothing was stored.
    refused: BTreeSet<u32>,
    /// The register holds this attempt or a later one.
    oldest: u32,
}

/// A write without a result yet.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Put {
    key: u8,
    value: u32,
    /// The last index that was acknowledged before the write began.
    acknowledged_before: u64,
}

/// A read without a result yet.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Get {
    pub key: u8,
    /// The oldest attempt that the read may return.
    oldest: u32,
}

impl Put {
    pub fn request(self) -> String {
        format!("put {} {}", self.key, self.value)
    }
}

impl Get {
    pub fn request(self) -> String {
        format!("get {}", self.key)
    }
}

impl History {
    /// Returns the number of acknowledged writes.
    pub fn acknowledged(&self) -> u64 {
        self.indices.len() as u64
    }

    /// Returns the highest index of an acknowledged write.
    pub fn newest(&self) -> u64 {
        self.indices.last().copied().unwrap_or_default()
    }

    /// Notes the start of a node. It may have lost a term that was not durable yet.
    pub fn restart(&mut self, node: u8) {
        self.terms.remove(&node);
    }

    /// Begins a write. The previous write to the same register must be over: it has a result, or
    /// its board has lost power.
    pub fn put(&mut self, key: u8) -> Put {
        let acknowledged_before = self.newest();
        let register = self.registers.entry(key).or_default();
        register.attempts += 1;
        Put { key, value: u32::from(key) * ATTEMPTS + register.attempts, acknowledged_before }
    }

    /// Checks the answer to a write. Returns whether it is acknowledged.
    pub fn written(&mut self, put: Put, answer: &Answer) -> Result<bool> {
        let register = self.registers.entry(put.key).or_default();
        match *answer {
            Answer::Applied(index) => {
                ensure!(index > put.acknowledged_before, "{put:?} was acknowledged at {index}, before an earlier one");
                ensure!(self.indices.insert(index), "{put:?} was acknowledged at {index}, like another write");
                register.oldest = register.oldest.max(put.value % ATTEMPTS);
            }
            Answer::Refused(_) => drop(register.refused.insert(put.value % ATTEMPTS)),
            Answer::Lost(_) => {}
            _ => bail!("{answer:?} as answer to {put:?}"),
        }
        Ok(matches!(answer, Answer::Applied(_)))
    }

    pub fn get(&self, key: u8) -> Get {
        Get { key, oldest: self.registers.get(&key).map_or(0, |register| register.oldest) }
    }

    /// Checks the answer to a read. Returns whether it is a value.
    pub fn read(&mut self, get: Get, answer: &Answer) -> Result<bool> {
        let value = match *answer {
            Answer::Value(value) => value,
            Answer::Refused(_) | Answer::Lost(_) => return Ok(false),
            _ => bail!("{answer:?} as answer to {get:?}"),
        };
        let register = self.registers.entry(get.key).or_default();
        let attempt = value % ATTEMPTS;
        ensure!(value == 0 || value / ATTEMPTS == u32::from(get.key), "{get:?} returned {value:#x}, of another key");
        ensure!(attempt <= register.attempts, "{get:?} returned attempt {attempt}, which was never made");
        ensure!(attempt >= get.oldest, "{get:?} returned attempt {attempt}, after a later one was known");
        ensure!(!register.refused.contains(&attempt), "{get:?} returned attempt {attempt}, which was refused");
        register.oldest = register.oldest.max(attempt);
        Ok(true)
    }

    pub fn status(&mut self, status: &Status) -> Result<()> {
        let Status { node, term, last, committed, applied, start, snapshot, digest, .. } = *status;
        let are_ordered = applied <= committed && committed <= last && start <= snapshot && status.durable <= last;
        ensure!(are_ordered, "the indices contradict each other: {status:?}");
        let newest = self.terms.entry(node).or_default();
        ensure!(term >= *newest, "the term was {newest} before: {status:?}");
        *newest = term;
        if status.is_leader() {
            let leader = *self.leaders.entry(term).or_insert(node);
            ensure!(leader == node, "a second leader in this term, besides node {leader}: {status:?}");
        }
        let known = *self.digests.entry(applied).or_insert(digest);
        ensure!(known == digest, "the applied commands differ from those with digest {known:08x}: {status:?}");
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::answer::Answer::{Applied, Refused, Value};

    #[test]
    fn a_register_holds_the_last_acknowledged_value_or_a_later_one() {
        let mut history = History::default();
        let never = history.get(5);
        history.read(never, &Value(0)).unwrap();
        let (first, second, third, fourth) = (history.put(5), history.put(5), history.put(5), history.put(5));
        history.written(second, &Applied(7)).unwrap();
        history.written(third, &Refused("full".into())).unwrap();
        assert_eq!((history.acknowledged(), history.newest()), (1, 7));
        let get = history.get(5);
        for wrong in [0, first.value, third.value, fourth.value + 1, history.put(6).value] {
            assert!(history.read(get, &Value(wrong)).is_err(), "{wrong:#x}");
        }
        history.read(get, &Value(second.value)).unwrap();
        history.read(get, &Value(fourth.value)).unwrap();
        // After a read, no later read may return an older value.
        let later = history.get(5);
        assert!(history.read(later, &Value(second.value)).is_err());
        history.read(get, &Value(second.value)).unwrap();
    }

    #[test]
    fn acknowledged_indices_are_unique_and_rise() {
        let mut history = History::default();
        let (one, other) = (history.put(1), history.put(2));
        history.written(one, &Applied(7)).unwrap();
        let later = history.put(3);
        assert!(history.written(other, &Applied(7)).is_err());
        history.written(other, &Applied(6)).unwrap();
        assert!(history.written(later, &Applied(5)).is_err());
    }

    fn status(node: u8, role: &str, term: u64, applied: u64, digest: u32) -> Status {
        Status { node, role: role.into(), term, last: 20, committed: 15, applied, digest, ..Status::default() }
    }

    #[test]
    fn contradictory_statuses_are_detected() {
        let mut history = History::default();
        history.status(&status(1, "leader", 3, 10, 77)).unwrap();
        history.status(&status(2, "follower", 3, 10, 77)).unwrap();
        history.status(&status(2, "leader", 4, 11, 78)).unwrap();
        // These are wrong: another digest, a second leader in a term, an older term than before,
        // and more applied than committed entries.
        assert!(history.status(&status(0, "follower", 3, 10, 76)).is_err());
        assert!(history.status(&status(0, "leader", 3, 10, 77)).is_err());
        assert!(history.status(&status(2, "follower", 3, 10, 77)).is_err());
        assert!(history.status(&status(0, "follower", 5, 16, 79)).is_err());
    }
}
