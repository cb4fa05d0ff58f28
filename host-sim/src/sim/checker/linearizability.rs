//! The linearizability checker (Herlihy and Wing). The log gives the order: a command takes effect
//! at its index, and a read after the last entry of the state that it saw. The checker needs no
//! search. It checks that this order agrees with real time, and every response with a simple model.

use std::collections::{BTreeMap, HashMap};

use super::CheckResult;
use crate::sim::node::{Command, Effect, Op, Query, Reply};

/// The operations of the clients, and a model of the application.
#[derive(Default)]
pub(crate) struct LinearizabilityChecker {
    /// The model, which shares no code with the application on the nodes: the results of each
    /// query, by the index from which they apply.
    values: HashMap<Query, BTreeMap<u64, u64>>,
    lines: u64,
    /// The number of commands that took effect.
    pub(crate) effects: u64,
    /// The index of the last entry that the model has applied.
    last_applied: u64,
    /// The digest of the command in each of these entries, and the right reply to it.
    entries: HashMap<u64, (u64, Reply)>,
    /// The commands, by client and number.
    commands: HashMap<(u8, u32), Invocation>,
    /// For each open read, by client and number: the highest index that had returned when it began.
    reads: HashMap<(u8, u32), u64>,
    /// The highest index of a completed command or read.
    returned: u64,
}

struct Invocation {
    identity: u64,
    /// The command must take effect after this index: the highest that had returned when it began.
    earliest: u64,
    index: Option<u64>,
}

impl LinearizabilityChecker {
    /// Whether no node has applied this entry yet.
    pub(super) const fn is_new(&self, index: u64) -> bool {
        index > self.last_applied
    }

    pub(crate) fn on_invoke(&mut self, client: u8, sequence: u32, command: &[u8]) {
        let invocation = Invocation { identity: Command::identity(command), earliest: self.returned, index: None };
        self.commands.insert((client, sequence), invocation);
    }

    /// A node is the first to apply the command at `index`. The model applies it, too.
    pub(super) fn check_apply(&mut self, index: u64, bytes: &[u8]) -> CheckResult {
        self.last_applied = index;
        let command = Command::decode(bytes).ok_or_else(|| format!("entry {index} is not a command of a client"))?;
        let (Command { client, sequence, .. }, effect) = (command, self.apply(index, &command));
        self.entries.insert(index, (Command::digest(bytes), Reply { client, sequence, index, effect }));
        match self.commands.get_mut(&(client, sequence)).filter(|sent| sent.identity == Command::identity(bytes)) {
            None if effect != Effect::None => Err(format!("client {client} has not sent the command in entry {index}")),
            Some(Invocation { earliest, index: first, .. }) if matches!(effect, Effect::Applied(_)) => {
                let what = format_args!("command {sequence} of client {client} took effect at index");
                let first = first.replace(index).unwrap_or(index);
                require!(first == index, "{what} {first} and again at index {index}")?;
                let is_later = index > *earliest;
                require!(is_later, "{what} {index}, although index {earliest} had returned before the command began")
            }
            _ => Ok(()),
        }
    }

    /// Checks the reply to the command at `index`, which must be this command.
    pub(super) fn check_response(&self, index: u64, command: &[u8], reply: Reply) -> CheckResult {
        let (digest, right) =
            *self.entries.get(&index).ok_or_else(|| format!("answered entry {index}, which no node has applied"))?;
        let is_same = digest == Command::digest(command);
        require!(is_same, "answered a command with the response to another one, entry {index}: {reply:?}")?;
        require!(reply == right, "answered entry {index} with {reply:?}; expected {right:?}")
    }

    /// A client got the response to its command, which must have taken effect.
    pub(crate) fn check_returned(&mut self, client: u8, sequence: u32) -> CheckResult {
        let index = self.commands.get(&(client, sequence)).and_then(|invocation| invocation.index);
        require!(index.is_some(), "command {sequence} of client {client} has returned, but never took effect")?;
        self.returned = self.returned.max(index.unwrap_or(0));
        Ok(())
    }

    pub(crate) fn on_read_invoked(&mut self, client: u8, number: u32) {
        self.reads.insert((client, number), self.returned);
    }

    /// Checks the result of a client's read in the state after `index`.
    pub(crate) fn check_read(&self, read: (u8, u32), index: u64, query: Query, value: Option<u64>) -> CheckResult {
        let (client, earliest) = (read.0, *self.reads.get(&read).ok_or("answered a read that no client began")?);
        let stale = format_args!("gave client {client} a stale read: the state after entry {index}");
        require!(index >= earliest, "{stale}, although entry {earliest} had returned before the read began")?;
        let (right, what) = (self.query(index, query), format_args!("read {value:?} for {query:?}"));
        require!(value == Some(right), "{what} in the state after entry {index}; expected {right}")
    }

    /// A read ends, with the state after `index` or without a result.
    pub(crate) fn on_read_returned(&mut self, client: u8, number: u32, index: Option<u64>) {
        self.reads.remove(&(client, number));
        self.returned = self.returned.max(index.unwrap_or(0));
    }

    fn apply(&mut self, index: u64, &Command { client, sequence, route, op }: &Command<'_>) -> Effect {
        let next = self.query(index, Query::CommandCount(client)) as u32;
        let held = |register| self.query(index, Query::Register(register));
        let (register, value) = match op {
            Op::Forbidden | Op::Greeting => return Effect::None,
            _ if route.is_checked() && sequence < next => return Effect::Duplicate,
            _ if route.is_checked() && sequence > next => return Effect::OutOfOrder(next),
            Op::Put { register, value } => (Some(register), value),
            Op::CompareAndSet { register, expected, value } if held(register) == expected => (Some(register), value),
            Op::Get { register } | Op::CompareAndSet { register, .. } => (None, held(register)),
            Op::Line(_) => {
                self.lines += 1;
                (None, self.lines)
            }
        };
        self.effects += 1;
        self.values.entry(Query::CommandCount(client)).or_default().insert(index, u64::from(next) + 1);
        if let Some(register) = register {
            self.values.entry(Query::Register(register)).or_default().insert(index, value);
        }
        Effect::Applied(value)
    }

    /// Returns the result of a query in the state after `index`.
    fn query(&self, index: u64, query: Query) -> u64 {
        self.values.get(&query).and_then(|values| values.range(..=index).next_back()).map_or(0, |(_, &value)| value)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::sim::node::Route;

    fn put(client: u8, sequence: u32, value: u64) -> Vec<u8> {
        Command::proposal(client, sequence, Op::Put { register: 0, value })
    }

    /// Returns a checker that has seen these commands begin, and then take effect from index 1 on.
    fn after(commands: &[&[u8]]) -> LinearizabilityChecker {
        let mut history = LinearizabilityChecker::default();
        for bytes in commands.iter().rev() {
            let Command { client, sequence, .. } = Command::decode(bytes).unwrap();
            history.on_invoke(client, sequence, bytes);
        }
        (1..).zip(commands).for_each(|(index, bytes)| history.check_apply(index, bytes).unwrap());
        history
    }

    #[test]
    fn only_the_response_of_the_model_passes() {
        let (first, get) = (put(0, 0, 7), Command::proposal(1, 0, Op::Get { register: 0 }));
        let (gap, forbidden) = (put(0, 2, 8), Command::proposal(2, 0, Op::Forbidden));
        let in_session = Command::with_route(&put(0, 3, 9), Route::Session(0));
        let history = after(&[&first, &get, &first, &gap, &forbidden, &in_session]);
        assert_eq!(history.effects, 3);
        for (place, command, (client, sequence, index, effect), passes) in [
            (1, &first, (0, 0, 1, Effect::Applied(7)), true),
            (2, &get, (1, 0, 2, Effect::Applied(7)), true),
            (3, &first, (0, 0, 3, Effect::Duplicate), true),
            (4, &gap, (0, 2, 4, Effect::OutOfOrder(1)), true),
            (5, &forbidden, (2, 0, 5, Effect::None), true),
            (6, &in_session, (0, 3, 6, Effect::Applied(9)), true),
            (2, &get, (1, 0, 2, Effect::Applied(0)), false), // stale
            (2, &get, (0, 0, 1, Effect::Applied(7)), false), // of another entry
            (1, &get, (0, 0, 1, Effect::Applied(7)), false), // to another command
            (7, &get, (1, 0, 7, Effect::Applied(7)), false), // of no entry
        ] {
            let reply = Reply { client, sequence, index, effect };
            assert_eq!(history.check_response(place, command, reply).is_ok(), passes, "{place}: {reply:?}");
        }
    }

    #[test]
    fn a_command_takes_effect_between_its_beginning_and_its_return() {
        let mut history = after(&[&put(0, 0, 7), &put(0, 1, 7)]);
        history.check_returned(0, 1).unwrap();
        history.on_invoke(1, 0, &put(1, 0, 8));
        assert!(history.check_returned(1, 0).is_err(), "it has not taken effect");
        assert!(history.check_apply(3, &put(2, 0, 7)).is_err(), "no client has sent it");
        assert!(history.check_apply(4, &put(0, 1, 8)).is_err(), "its client has sent another one");
        assert!(history.check_apply(5, b"noise").is_err());
        assert!(history.check_apply(1, &put(1, 0, 8)).is_err(), "before a command that had returned");
    }

    #[test]
    fn a_read_sees_one_state_that_is_not_stale() {
        let mut history = after(&[&put(0, 0, 7), &put(0, 1, 8)]);
        history.on_read_invoked(1, 0);
        history.check_returned(0, 0).unwrap();
        history.on_read_invoked(1, 1);
        history.on_read_returned(2, 0, Some(2));
        history.on_read_invoked(1, 2);
        let passes =
            |(read, index, value)| history.check_read((1, read), index, Query::Register(0), Some(value)).is_ok();
        assert_eq!([(0, 0, 0), (0, 1, 7), (1, 2, 8), (2, 2, 8)].map(passes), [true; 4]);
        assert_eq!([(1, 0, 0), (2, 1, 7)].map(passes), [false; 2], "older than a command, and than a read");
        assert_eq!([(1, 1, 8), (1, 2, 7), (3, 2, 8)].map(passes), [false; 3], "another state, or no such read");
        history.check_read((1, 2), 2, Query::CommandCount(0), Some(2)).unwrap();
    }
}
