//! The replicated application: four registers and a text.
//!
//! Each client numbers its commands from 0, and each command must take effect once and in that
//! order. For a command in a session the cluster guarantees this; for every other command the
//! application checks the number itself.
//!
//! All integers are little-endian:
//!
//! ```text
//!   command   client u8 | sequence u32 | route u4, operation u4 | arguments | filler
//!             in a stream, before the arguments: stream u32 | item u32
//!             with a ticket, before the arguments: ticket u32
//!             arguments of put: register u8, value u64
//!                          get: register u8
//!                          compare-and-set: register u8, expected u64, value u64
//!                          line: the bytes of the line, without filler
//!                          forbidden, greeting: none
//!   reply     tag u8 | client u8 | sequence u32 | value u64 | index u64
//!   state     next sequence u32 x 8 | registers u64 x 4 | lines u64 | digest u64 | alarm u64 |
//!             journal | text
//! ```
//!
//! Bit 3 of the operation marks a command in a new form, which old firmware does not know.

use quoring::Timestamp;
use quoring::client::Rejection;

pub(crate) const MAX_CLIENTS: usize = 8;
pub(crate) const REGISTERS: usize = 4;
/// Size in bytes of a command's client, sequence, route and operation.
pub(crate) const COMMAND_HEADER: usize = 6;
/// Size in bytes of an encoded [`Reply`].
pub(crate) const REPLY_SIZE: usize = 22;

/// Size in bytes of an encoded state without journal and text.
pub(crate) const STATE_SIZE: usize = 4 * MAX_CLIENTS + 8 * REGISTERS + 24;
/// The largest number of replies in the journal.
pub(crate) const MAX_JOURNAL: usize = 1024;

/// Size in bytes of the stream and item numbers in a command.
pub(crate) const ITEM_SIZE: usize = 8;
/// Size in bytes of the ticket in a command.
pub(crate) const TICKET_SIZE: usize = 4;
/// Offset in a command of the byte with its route and operation.
const OP_OFFSET: usize = COMMAND_HEADER - 1;
const FORBIDDEN: u8 = 5;
const GREETING: u8 = 6;
const OP: u8 = 0x07;
const NEW_FORM: u8 = 0x08;

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) struct Command<'b> {
    pub(crate) client: u8,
    /// The number of the command, counted from 0 by its client.
    pub(crate) sequence: u32,
    pub(crate) route: Route,
    pub(crate) op: Op<'b>,
}

/// The path by which a command reached the log.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Route {
    /// Proposed at the leader, without space for a ticket.
    Proposal,
    /// Sent in a session, with a ticket. The application applies it without checking its number.
    Session(u32),
    /// Sent as an item of a stream. Streams are numbered over the whole simulation, items within
    /// their stream. A command that is sent again in another stream is another item.
    Stream { stream: u32, item: u32 },
    /// Sent in any other way, with a ticket. A ticket identifies what the node treats as one
    /// command, so a client that repeats a command takes a new one, unless it resumes a session.
    Ticket(u32),
}

/// A question about the application's state.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub(crate) enum Query {
    Register(u8),
    /// The number of commands of this client that took effect.
    CommandCount(u8),
}

/// An operation. Its result is the new value of the register, or the number of lines. A forbidden
/// one does nothing, and a strict node rejects it. A greeting does nothing either.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Op<'b> {
    Put { register: u8, value: u64 },
    Get { register: u8 },
    CompareAndSet { register: u8, expected: u64, value: u64 },
    Line(&'b [u8]),
    Forbidden,
    Greeting,
}

/// The application's response to a command.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) struct Reply {
    pub(crate) client: u8,
    pub(crate) sequence: u32,
    /// The index of the entry that contained the command.
    pub(crate) index: u64,
    pub(crate) effect: Effect,
}

/// What a command did to the state.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Effect {
    /// The command took effect, with this result.
    Applied(u64),
    /// Nothing: the command took effect at an earlier index.
    Duplicate,
    /// Nothing: the client's command with this number must come first.
    OutOfOrder(u32),
    /// Nothing: the command is forbidden, or a greeting.
    None,
}

/// The state that all nodes must agree on, without the text.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub(crate) struct StateMachine {
    next: [u32; MAX_CLIENTS],
    registers: [u64; REGISTERS],
    lines: u64,
    /// A digest of all commands that took effect, and of their results.
    digest: u64,
    /// When the alarm is raised that a command has set; 0 for no alarm.
    alarm: u64,
    /// The newest results, as a ring buffer. It exists to make snapshots longer.
    journal: Vec<u64>,
}

#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub(crate) struct Application {
    pub(crate) machine: StateMachine,
    /// All lines that took effect, one after the other.
    pub(crate) text: Vec<u8>,
    /// The index of the last applied entry. It is not saved.
    pub(crate) applied: u64,
    pub(crate) has_alarms: bool,
}

/// The check of a lax node. It rejects anything that is not a command, such as an empty entry.
pub(crate) fn admit_any_command(command: &[u8]) -> Result<(), Rejection> {
    Command::decode(command).map(drop).ok_or(Rejection(0))
}

/// The check of a strict node. It also rejects forbidden commands.
pub(crate) fn admit(command: &[u8]) -> Result<(), Rejection> {
    if Command::is_forbidden(command) { Err(Rejection(FORBIDDEN)) } else { admit_any_command(command) }
}

impl Route {
    pub(crate) const fn ticket(self) -> Option<u32> {
        if let Self::Session(ticket) | Self::Ticket(ticket) = self { Some(ticket) } else { None }
    }

    /// Whether the application checks the number of the command.
    pub(crate) const fn is_checked(self) -> bool {
        !matches!(self, Self::Session(_))
    }
}

impl Application {
    /// Returns an application in its initial state, with a journal of this length.
    pub(crate) fn new(journal: usize) -> Self {
        Self { machine: StateMachine { journal: vec![0; journal], ..StateMachine::default() }, ..Self::default() }
    }

    /// Applies the command of entry `index`. Returns `None` if it cannot be decoded.
    pub(crate) fn apply(&mut self, index: u64, command: &[u8]) -> Option<Reply> {
        self.applied = index;
        let (Command { client, sequence, route, op }, machine) = (Command::decode(command)?, &mut self.machine);
        let next = machine.next.get_mut(usize::from(client))?;
        let effect = match sequence.cmp(next) {
            _ if matches!(op, Op::Forbidden | Op::Greeting) => Effect::None,
            std::cmp::Ordering::Less if route.is_checked() => Effect::Duplicate,
            std::cmp::Ordering::Greater if route.is_checked() => Effect::OutOfOrder(*next),
            _ => {
                *next += 1;
                let value = machine.execute(op, &mut self.text)?;
                machine.digest = digest(machine.digest ^ index, &value.to_le_bytes());
                if let Some(place) = machine.command_count().checked_rem(machine.journal.len() as u64) {
                    machine.journal[place as usize] = index ^ value << 32;
                }
                Effect::Applied(value)
            }
        };
        Some(Reply { client, sequence, index, effect })
    }

    /// Makes the time and the command version of an applied entry part of the state, so that the
    /// checkers compare them. With timestamps, sets an alarm if there is none.
    pub(crate) fn note(&mut self, time: Timestamp, command_version: u8) {
        let machine = &mut self.machine;
        machine.digest = mix(machine.digest, time.0 ^ u64::from(command_version) << 56);
        self.has_alarms |= time > Timestamp(0);
        if self.has_alarms && machine.alarm == 0 {
            machine.alarm = time.0 + 1 + machine.digest % 500_000;
        }
    }

    pub(crate) fn alarm(&self) -> Option<Timestamp> {
        (self.machine.alarm > 0).then_some(Timestamp(self.machine.alarm))
    }

    pub(crate) const fn raise_alarm(&mut self, now: Timestamp) {
        (self.machine.digest, self.machine.alarm, self.has_alarms) = (mix(self.machine.digest, now.0), 0, true);
    }

    pub(crate) fn save(&self) -> Vec<u8> {
        let StateMachine { next, registers, lines, digest, alarm, journal } = &self.machine;
        let next = next.iter().flat_map(|next| next.to_le_bytes());
        let words = registers.iter().chain([lines, digest, alarm]).chain(journal).flat_map(|word| word.to_le_bytes());
        next.chain(words).chain(self.text.iter().copied()).collect()
    }

    /// Decodes a state with a journal of this length. Returns `None` if it is too short.
    pub(crate) fn restore(journal: usize, state: &[u8]) -> Option<Self> {
        let (state, text) = state.split_at_checked(STATE_SIZE + 8 * journal)?;
        let (next, words) = state.split_at(4 * MAX_CLIENTS);
        let mut application = Self::new(journal);
        let StateMachine { next: counters, registers, lines, digest, alarm, journal } = &mut application.machine;
        counters.iter_mut().zip(next.as_chunks().0).for_each(|(to, from)| *to = u32::from_le_bytes(*from));
        let places = registers.iter_mut().chain([lines, digest, alarm]).chain(journal);
        places.zip(words.as_chunks().0).for_each(|(to, from)| *to = u64::from_le_bytes(*from));
        application.text = text.to_vec();
        Some(application)
    }

    /// Returns a digest of the state. The journal is left out, and only the length of the text
    /// counts, so a changed byte in these two does not change the digest.
    pub(crate) fn digest(&self) -> u64 {
        let StateMachine { next, registers, lines, digest: effects, alarm, .. } = &self.machine;
        let next = next.iter().map(|&next| u64::from(next));
        let words = next.chain(registers.iter().chain([lines, effects, alarm]).copied());
        words.fold(self.text.len() as u64, mix)
    }
}

impl StateMachine {
    pub(crate) fn query(&self, query: Query) -> Option<u64> {
        match query {
            Query::Register(register) => self.registers.get(usize::from(register)).copied(),
            Query::CommandCount(client) => self.next.get(usize::from(client)).map(|&next| next.into()),
        }
    }

    pub(crate) fn command_count(&self) -> u64 {
        self.next.iter().map(|&next| u64::from(next)).sum()
    }

    fn execute(&mut self, op: Op<'_>, text: &mut Vec<u8>) -> Option<u64> {
        Some(match op {
            Op::Get { register } => *self.registers.get(usize::from(register))?,
            Op::Put { register, value } | Op::CompareAndSet { register, value, .. } => {
                let register = self.registers.get_mut(usize::from(register))?;
                if !matches!(op, Op::CompareAndSet { expected, .. } if expected != *register) {
                    *register = value;
                }
                *register
            }
            Op::Line(line) => {
                self.digest = digest(self.digest, line);
                text.extend_from_slice(line);
                self.lines += 1;
                self.lines
            }
            Op::Forbidden | Op::Greeting => return None,
        })
    }
}

impl<'b> Command<'b> {
    /// Returns an encoded command, as it is proposed.
    pub(crate) fn proposal(client: u8, sequence: u32, op: Op<'_>) -> Vec<u8> {
        let (code, bytes, words): (u8, &[u8], &[u64]) = match op {
            Op::Put { register, value } => (1, &[register], &[value]),
            Op::Get { register } => (2, &[register], &[]),
            Op::CompareAndSet { register, expected, value } => (3, &[register], &[expected, value]),
            Op::Line(line) => (4, line, &[]),
            Op::Forbidden => (FORBIDDEN, &[], &[]),
            Op::Greeting => (GREETING, &[], &[]),
        };
        let words: Vec<u8> = words.iter().flat_map(|word| word.to_le_bytes()).collect();
        [&[client][..], &sequence.to_le_bytes(), &[code], bytes, &words].concat()
    }

    pub(crate) fn decode(bytes: &'b [u8]) -> Option<Self> {
        let (&[client, s0, s1, s2, s3, op], rest) = bytes.split_first_chunk()?;
        let number = |at: usize| Some(u32::from_le_bytes(*rest.get(at..)?.first_chunk()?));
        let (route, rest) = match op >> 4 {
            0 => (Route::Proposal, rest),
            1 => (Route::Session(number(0)?), &rest[TICKET_SIZE..]),
            2 => (Route::Stream { stream: number(0)?, item: number(4)? }, &rest[ITEM_SIZE..]),
            3 => (Route::Ticket(number(0)?), &rest[TICKET_SIZE..]),
            _ => return None,
        };
        let word = |at: usize| Some(u64::from_le_bytes(*rest.get(at..)?.first_chunk()?));
        let register = || rest.first().copied();
        let op = match op & OP {
            1 => Op::Put { register: register()?, value: word(1)? },
            2 => Op::Get { register: register()? },
            3 => Op::CompareAndSet { register: register()?, expected: word(1)?, value: word(9)? },
            4 => Op::Line(rest),
            FORBIDDEN => Op::Forbidden,
            GREETING => Op::Greeting,
            _ => return None,
        };
        Some(Self { client, sequence: u32::from_le_bytes([s0, s1, s2, s3]), route, op })
    }

    pub(crate) fn is_forbidden(bytes: &[u8]) -> bool {
        Command::decode(bytes).is_some_and(|command| command.op == Op::Forbidden)
    }

    pub(crate) fn ticket(bytes: &[u8]) -> Option<u32> {
        Command::decode(bytes)?.route.ticket()
    }

    /// Returns a command that was encoded as a proposal, encoded for another route.
    pub(crate) fn with_route(bytes: &[u8], route: Route) -> Vec<u8> {
        let (code, numbers): (u8, &[_]) = match route {
            Route::Proposal => (0, &[]),
            Route::Session(ticket) => (1, &[ticket.to_le_bytes()]),
            Route::Stream { stream, item } => (2, &[stream.to_le_bytes(), item.to_le_bytes()]),
            Route::Ticket(ticket) => (3, &[ticket.to_le_bytes()]),
        };
        let (head, rest) = (&bytes[..OP_OFFSET], &bytes[COMMAND_HEADER..]);
        [head, &[code << 4 | bytes[OP_OFFSET]], numbers.as_flattened(), rest].concat()
    }

    pub(crate) fn in_new_form(bytes: &[u8]) -> Vec<u8> {
        [&bytes[..OP_OFFSET], &[bytes[OP_OFFSET] | NEW_FORM], &bytes[COMMAND_HEADER..]].concat()
    }

    /// Returns whether only new firmware knows the form of this command.
    pub(crate) fn has_new_form(bytes: &[u8]) -> bool {
        bytes.get(OP_OFFSET).is_some_and(|op| op & NEW_FORM > 0)
    }

    /// Returns a digest of the command that is the same for both forms.
    pub(crate) fn digest(bytes: &[u8]) -> u64 {
        let (head, rest) = bytes.split_at(OP_OFFSET.min(bytes.len()));
        let op = rest.first().map_or(0, |op| op & !NEW_FORM);
        digest(digest(op.into(), head), rest.get(1..).unwrap_or_default())
    }

    /// Returns a digest that is the same for all forms and for all routes by which a command is
    /// sent.
    pub(crate) fn identity(bytes: &[u8]) -> u64 {
        let (head, rest) = bytes.split_at(COMMAND_HEADER.min(bytes.len()));
        let op = head.get(OP_OFFSET).copied().unwrap_or(0);
        let numbers = match op >> 4 {
            2 => ITEM_SIZE,
            1 | 3 => TICKET_SIZE,
            _ => 0,
        };
        let rest = rest.get(numbers..).unwrap_or_default();
        digest(digest(u64::from(op & OP), head.get(..OP_OFFSET).unwrap_or_default()), rest)
    }
}

impl Reply {
    /// Whether the command took effect now or earlier.
    pub(crate) const fn took_effect(&self) -> bool {
        matches!(self.effect, Effect::Applied(_) | Effect::Duplicate)
    }

    pub(crate) fn encode(self) -> [u8; REPLY_SIZE] {
        let (tag, value) = match self.effect {
            Effect::Applied(value) => (1, value),
            Effect::Duplicate => (2, 0),
            Effect::OutOfOrder(sequence) => (3, sequence.into()),
            Effect::None => (4, 0),
        };
        let (value, index) = (value.to_le_bytes(), self.index.to_le_bytes());
        [&[tag, self.client][..], &self.sequence.to_le_bytes(), &value, &index].concat().try_into().expect("all fields")
    }

    pub(crate) fn decode(bytes: &[u8]) -> Option<Self> {
        let (&[tag, client, s0, s1, s2, s3], rest) = bytes.split_first_chunk()?;
        let (&[value, index], []) = rest.as_chunks() else { return None };
        let [value, index] = [value, index].map(u64::from_le_bytes);
        let effect = match tag {
            1 => Effect::Applied(value),
            2 => Effect::Duplicate,
            3 => Effect::OutOfOrder(value as u32),
            4 => Effect::None,
            _ => return None,
        };
        Some(Self { client, sequence: u32::from_le_bytes([s0, s1, s2, s3]), index, effect })
    }
}

/// Returns a digest of 64 bits. It does not resist deliberate collisions.
pub(crate) fn digest(seed: u64, bytes: &[u8]) -> u64 {
    let (words, rest) = bytes.as_chunks();
    let mut last = [0; 8];
    last[..rest.len()].copy_from_slice(rest);
    let start = mix(seed, bytes.len() as u64);
    let digest = words.iter().fold(start, |digest, word| mix(digest, u64::from_le_bytes(*word)));
    mix(digest, u64::from_le_bytes(last))
}

const fn mix(digest: u64, word: u64) -> u64 {
    let product = (digest ^ word) as u128 * 0x9E37_79B9_7F4A_7C15;
    (product >> 64) as u64 ^ product as u64 ^ digest.rotate_left(23)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_saved_state_is_restored_and_a_changed_one_has_another_digest() {
        let mut application = Application::new(3);
        application.apply(1, &Command::proposal(1, 0, Op::Put { register: 2, value: 7 }));
        application.apply(2, &Command::proposal(2, 0, Op::Line(b"text\n")));
        let (saved, end) = (application.save(), STATE_SIZE + 3 * 8);
        assert_eq!(Application::restore(3, &saved), Some(Application { applied: 0, ..application.clone() }));
        assert_eq!((saved.len(), Application::restore(3, &saved[..end - 1])), (end + 5, None));
        let differs = |other: &[u8]| Application::restore(3, other).unwrap().digest() != application.digest();
        assert!((0..STATE_SIZE).all(|at| differs(&[&saved[..at], &[saved[at] ^ 1], &saved[at + 1..]].concat())));
        assert!(differs(&saved[..end + 4]));
        let digests = [&b""[..], &[0], &[0; 8], &[0; 9], b"a"].map(|bytes| [digest(0, bytes), digest(1, bytes)]);
        assert_eq!(std::collections::HashSet::<&u64>::from_iter(digests.as_flattened()).len(), 10);
    }
}
