//! The bytes in a CAN frame, and the first byte of a message in segments. `LINKS.md` specifies
//! them.

use super::history::{CREDIT_BITS, CREDIT_UNIT_BITS, Group, INDEX_BITS, NUMBER_BITS, ROUND_BITS, ShortForm};

/// The version of the format, which each hello carries.
const VERSION: u8 = 1;

/// Some bits of a word: the lowest one, and their number.
#[derive(Clone, Copy)]
struct Bits(u32, u32);

// The low bits of the first byte tell the type of a frame. If they are 00, it is a segment.
const IS_RESPONSE: Bits = Bits(0, 1);
const IS_LEADER: Bits = Bits(1, 1);

// A frame of a leader. Without an append and a round, it is a hello.
const HAS_APPEND: Bits = Bits(2, 1);
const HAS_ROUND: Bits = Bits(3, 1);
const APPEND_FLAGS: Bits = Bits(4, 2);
const RECEIVERS: Bits = Bits(8, 8);
const COMMIT: Bits = Bits(16, 8);

// A response.
const FORM: Bits = Bits(1, 2);
const RECEIVER: Bits = Bits(3, 3);
const MATCHED: Bits = Bits(6, INDEX_BITS);
const RECEIVED: Bits = Bits(12, INDEX_BITS);
const CREDIT_UNITS: Bits = Bits(18, CREDIT_UNIT_BITS);
const CREDIT: Bits = Bits(12, CREDIT_BITS);

// Both.
const ROUND: Bits = Bits(24, ROUND_BITS);
const NUMBER: Bits = Bits(28, NUMBER_BITS);

// A hello.
const HELLO: u8 = 2;
const USES_TAGS: Bits = Bits(4, 1);
const WANTS_FULL: Bits = Bits(5, 1);

// The first byte of a message in segments.
const MESSAGE_FORM: Bits = Bits(0, 2);
const MESSAGE_RECEIVER: Bits = Bits(2, 3);
const MESSAGE_GROUP: Bits = Bits(5, 2);
const MESSAGE_RESPOND: Bits = Bits(2, 1);

impl Bits {
    const fn get(self, word: u32) -> u32 {
        word >> self.0 & ((1 << self.1) - 1)
    }

    const fn is_set(self, word: u32) -> bool {
        self.get(word) != 0
    }

    const fn with(self, value: u32) -> u32 {
        (value & ((1 << self.1) - 1)) << self.0
    }
}

/// The content of a CAN frame.
pub(crate) enum Content<'f> {
    Hello(Greeting),
    /// The four bytes of a [`Single`], and its checksum or tag.
    Single([u8; 4], u32),
    /// The first byte of a segment, and the rest.
    Segment(u8, &'f [u8]),
}

/// A hello: the sender is on the bus.
#[derive(Clone, Copy)]
pub(crate) struct Greeting {
    /// Whether short forms have a tag in place of the checksum.
    pub(crate) uses_tags: bool,
    /// Whether the sender accepts no short forms for a while.
    pub(crate) wants_full: bool,
    /// The nodes whose last messages the sender does not have.
    pub(crate) forgotten: u8,
    /// The nodes that shall send a hello.
    pub(crate) asked: u8,
}

/// One or two messages in a single frame. The round comes first.
#[derive(Clone, Copy)]
pub(crate) struct Single {
    /// One bit for each node. A response has one receiver.
    pub(crate) receivers: u8,
    pub(crate) is_response: bool,
    /// The round of a request to confirm leadership, or of the response.
    pub(crate) round: Option<u32>,
    /// An append without entries, or the response to an append.
    pub(crate) replication: Option<ShortForm<'static>>,
    /// The number of the first message, if it is sealed.
    pub(crate) number: u32,
}

/// The first byte of a message in segments.
#[derive(Clone, Copy)]
pub(crate) enum MessageHead {
    Full { receiver: u8 },
    Changes { receiver: u8, group: Group },
    Entries { respond: bool },
}

impl<'f> Content<'f> {
    /// Returns `None` if no node sends such a frame. Ignores the padding of a driver or a gateway.
    pub(crate) fn decode(data: &'f [u8]) -> Option<Self> {
        let (&first, rest) = data.split_first()?;
        let word = first.into();
        if !IS_RESPONSE.is_set(word) && !IS_LEADER.is_set(word) {
            return Some(Self::Segment(first, rest));
        }
        match *rest {
            [VERSION, forgotten, asked, ..] if first & 0xF == HELLO => {
                let (uses_tags, wants_full) = (USES_TAGS.is_set(word), WANTS_FULL.is_set(word));
                Some(Self::Hello(Greeting { uses_tags, wants_full, forgotten, asked }))
            }
            [b, c, d, e, f, g, h, ..] if first & 0xF != HELLO => {
                Some(Self::Single([first, b, c, d], u32::from_le_bytes([e, f, g, h])))
            }
            _ => None,
        }
    }
}

impl Greeting {
    pub(crate) fn encode(self) -> [u8; 4] {
        let flags = USES_TAGS.with(self.uses_tags.into()) | WANTS_FULL.with(self.wants_full.into());
        [HELLO | flags as u8, VERSION, self.forgotten, self.asked]
    }
}

impl Single {
    /// Returns the form of the message that has `position` others before it.
    #[cfg_attr(target_pointer_width = "32", inline(never))]
    pub(crate) const fn form(&self, position: usize) -> Option<ShortForm<'static>> {
        match (self.round, position) {
            (Some(round), 0) => Some(ShortForm::Round(round)),
            (Some(_), 1) | (None, 0) => self.replication,
            _ => None,
        }
    }

    pub(crate) fn encode(&self) -> [u8; 4] {
        let response = |form| IS_RESPONSE.with(1) | FORM.with(form) | RECEIVER.with(self.receivers.trailing_zeros());
        let leader = IS_LEADER.with(1) | RECEIVERS.with(self.receivers.into());
        let leader = leader | HAS_ROUND.with(self.round.is_some().into());
        let word = match self.replication {
            Some(ShortForm::Append { flags, commit, .. }) => {
                leader | HAS_APPEND.with(1) | APPEND_FLAGS.with(flags.into()) | COMMIT.with(commit)
            }
            Some(ShortForm::Response { matched, received, credit_units }) => {
                let credit = credit_units.map_or(response(1), |units| response(0) | CREDIT_UNITS.with(units));
                credit | MATCHED.with(matched) | RECEIVED.with(received)
            }
            Some(ShortForm::Durable { matched, credit }) => response(3) | MATCHED.with(matched) | CREDIT.with(credit),
            _ if self.is_response => response(2),
            _ => leader,
        };
        (word | ROUND.with(self.round.unwrap_or(0)) | NUMBER.with(self.number)).to_le_bytes()
    }

    pub(crate) fn decode(bytes: [u8; 4]) -> Self {
        let word = u32::from_le_bytes(bytes);
        let (round, number, is_response) = (Some(ROUND.get(word)), NUMBER.get(word), IS_RESPONSE.is_set(word));
        if !is_response {
            let (flags, commit) = (APPEND_FLAGS.get(word) as u8, COMMIT.get(word));
            let replication = HAS_APPEND.is_set(word).then_some(ShortForm::Append { flags, commit, records: &[] });
            let round = round.filter(|_| HAS_ROUND.is_set(word));
            return Self { receivers: RECEIVERS.get(word) as u8, is_response, round, replication, number };
        }
        let (matched, received) = (MATCHED.get(word), RECEIVED.get(word));
        let (round, replication) = match FORM.get(word) {
            0 => (None, Some(ShortForm::Response { matched, received, credit_units: Some(CREDIT_UNITS.get(word)) })),
            1 => (round, Some(ShortForm::Response { matched, received, credit_units: None })),
            2 => (round, None),
            _ => (None, Some(ShortForm::Durable { matched, credit: CREDIT.get(word) })),
        };
        Self { receivers: 1 << RECEIVER.get(word), is_response, round, replication, number }
    }
}

impl MessageHead {
    pub(crate) fn encode(self) -> u8 {
        (match self {
            Self::Full { receiver } => MESSAGE_RECEIVER.with(receiver.into()),
            Self::Changes { receiver, group } => {
                MESSAGE_FORM.with(1) | MESSAGE_RECEIVER.with(receiver.into()) | MESSAGE_GROUP.with(group as u32)
            }
            Self::Entries { respond } => MESSAGE_FORM.with(2) | MESSAGE_RESPOND.with(respond.into()),
        }) as u8
    }

    pub(crate) fn decode(byte: u8) -> Option<Self> {
        let (word, groups) = (byte.into(), [Group::Replication, Group::Confirmation, Group::Other]);
        let receiver = MESSAGE_RECEIVER.get(word) as u8;
        match MESSAGE_FORM.get(word) {
            0 => Some(Self::Full { receiver }),
            1 => Some(Self::Changes { receiver, group: *groups.get(MESSAGE_GROUP.get(word) as usize)? }),
            2 => Some(Self::Entries { respond: MESSAGE_RESPOND.is_set(word) }),
            _ => None,
        }
    }
}
