//! The bytes of a hello, and the keys that are derived from it. `LINKS.md` specifies them.

use quoring_core::{ClusterId, NodeId};

use super::cipher::{Cipher, TAG, equal};
use crate::transport::copy;

/// Size in bytes of a hello. Sealed messages are longer.
pub(super) const HELLO: usize = 32;

const TAG_AT: usize = HELLO - TAG;

/// The value of byte 4, where messages have their version and kind. No message has this one.
const VERSION: u8 = 1;

/// What a derived value is for.
#[derive(Clone, Copy)]
#[repr(u8)]
enum Purpose {
    KeyId = 1,
    Hello = 2,
    Session = 3,
}

/// A pre-shared key and its id.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) struct Key {
    pub(super) id: u32,
    secret: [u8; 16],
}

/// The key for one direction of a session.
#[derive(Clone, Copy, PartialEq, Eq)]
#[repr(align(4))] // It is copied for each message, and by words that takes a quarter of the time.
pub(super) struct SessionKey(pub(super) [u8; 16]);

/// A hello: "my number is `mine`, and this responds to your number `yours`".
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) struct Hello {
    pub(super) key: u32,
    pub(super) from: NodeId,
    pub(super) to: NodeId,
    pub(super) mine: u64,
    /// 0 if this responds to no hello.
    pub(super) yours: u64,
    pub(super) stage: SessionStage,
}

/// What a hello tells about the session with its two numbers.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
#[repr(u8)]
pub(super) enum SessionStage {
    /// It may begin.
    Offered = 0,
    /// The sender has begun it.
    Begun = 1,
    /// It cannot begin: the sender has a working session with another node that has this id.
    Taken = 2,
}

/// Returns whether all bytes of a key are equal, as in flash that was never written.
pub(crate) fn is_blank([first, rest @ ..]: &[u8; 16]) -> bool {
    rest.iter().all(|byte| byte == first)
}

impl Key {
    /// Returns `None` if this is not a secret, such as the content of erased flash.
    pub(super) fn new(cipher: &impl Cipher, cluster: ClusterId, secret: &[u8; 16]) -> Option<Self> {
        if is_blank(secret) {
            return None;
        }
        let [a, b, c, d, ..] = derive(cipher, secret, cluster, Purpose::KeyId, &[0; TAG_AT]);
        Some(Self { id: u32::from_le_bytes([a, b, c, d]), secret: *secret })
    }

    /// Returns the key for messages from `sender` to `receiver`. Each has an id and the number that
    /// it used in the hellos of this session.
    #[inline(never)]
    pub(super) fn of_session(
        &self,
        cipher: &impl Cipher,
        cluster: ClusterId,
        sender: (NodeId, u64),
        receiver: (NodeId, u64),
    ) -> SessionKey {
        let context = join(&[&sender.1.to_le_bytes(), &receiver.1.to_le_bytes(), &[sender.0.get(), receiver.0.get()]]);
        SessionKey(derive(cipher, &self.secret, cluster, Purpose::Session, &context))
    }

    fn tag(&self, cipher: &impl Cipher, cluster: ClusterId, hello: &[u8; TAG_AT]) -> [u8; TAG] {
        let [a, b, c, d, e, f, g, h, ..] = derive(cipher, &self.secret, cluster, Purpose::Hello, hello);
        [a, b, c, d, e, f, g, h]
    }
}

fn derive(
    cipher: &impl Cipher,
    secret: &[u8; 16],
    cluster: ClusterId,
    purpose: Purpose,
    bytes: &[u8; TAG_AT],
) -> [u8; 16] {
    cipher.derive(secret, &join(&[bytes, &cluster.0.to_le_bytes(), &[purpose as u8]]))
}

/// Returns these parts in a row, and zeros after them.
fn join<const SIZE: usize>(parts: &[&[u8]]) -> [u8; SIZE] {
    let mut bytes = [0; SIZE];
    let mut len = 0;
    for part in parts {
        len += copy(bytes.get_mut(len..).unwrap_or_default(), part);
    }
    bytes
}

impl Hello {
    /// Returns the response of a node whose own number is `mine`.
    pub(super) const fn response(&self, mine: u64) -> Self {
        Self { from: self.to, to: self.from, mine, yours: self.mine, stage: SessionStage::Offered, key: self.key }
    }

    /// Encodes the hello with a tag under `key`.
    pub(super) fn encode(&self, cipher: &impl Cipher, cluster: ClusterId, key: &Key) -> [u8; HELLO] {
        let fields = [VERSION, self.stage as u8, self.from.get(), self.to.get()];
        let bytes = join(&[&key.id.to_le_bytes(), &fields, &self.mine.to_le_bytes(), &self.yours.to_le_bytes()]);
        join(&[&bytes, &key.tag(cipher, cluster, &bytes)])
    }

    /// Decodes a hello without a check of its tag. Returns `None` if it is none.
    pub(super) fn decode(bytes: &[u8; HELLO]) -> Option<Self> {
        let &[[a, b, c, d, VERSION, stage, from, to], mine, yours, _tag] = bytes.as_chunks().0 else { return None };
        let stage = match stage {
            0 => SessionStage::Offered,
            1 => SessionStage::Begun,
            2 => SessionStage::Taken,
            _ => return None,
        };
        Some(Self {
            key: u32::from_le_bytes([a, b, c, d]),
            from: NodeId::new(from)?,
            to: NodeId::new(to)?,
            mine: u64::from_le_bytes(mine),
            yours: u64::from_le_bytes(yours),
            stage,
        })
    }

    /// Returns whether the tag of an encoded hello is that of a holder of `key`.
    pub(super) fn is_authentic(bytes: &[u8; HELLO], cipher: &impl Cipher, cluster: ClusterId, key: &Key) -> bool {
        let (Some(hello), Some(tag)) = (bytes.first_chunk(), bytes.last_chunk()) else { return false };
        equal(&key.tag(cipher, cluster, hello), tag)
    }
}
