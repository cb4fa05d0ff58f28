//! The token with which a client authenticates itself.
//!
//! It is derived one-way from the cluster key, so a client cannot act as a node. TCP is not
//! encrypted, so a node accepts the token only from its own machine, unless the operator opts out.

use std::fmt;
use std::net::IpAddr;
use std::str::FromStr;
use std::sync::Mutex;

use quoring::transport::sealed::{Cipher, SipMac24};

use super::key::ClusterKey;

/// The tokens of the node's key, and of the other one during a rotation.
static ACCEPTED: Mutex<Vec<Token>> = Mutex::new(Vec::new());

#[derive(Clone, Copy)]
pub(crate) struct Token(u128);

impl Token {
    pub(crate) fn of(secret: &[u8; 16]) -> Self {
        Self(u128::from_be_bytes(SipMac24.derive(secret, b"the token of the store's clients")))
    }

    /// Makes the node accept the tokens of these keys, and no others from now on.
    pub(super) fn accept(key: &ClusterKey) {
        let secrets = [key.secret].into_iter().chain(key.other.as_ref().map(|(_, secret)| *secret));
        *ACCEPTED.lock().expect("no thread has panicked") = secrets.map(|secret| Self::of(&secret)).collect();
    }

    /// Returns the token of the key that the node uses.
    pub(super) fn current() -> Self {
        ACCEPTED.lock().expect("no thread has panicked")[0]
    }

    pub(super) fn is_accepted(self) -> bool {
        // One comparison of all bits takes the same time for each wrong token.
        let is_equal = |other: &Self| std::hint::black_box(self.0 ^ other.0).count_ones() == 0;
        ACCEPTED.lock().expect("no thread has panicked").iter().any(is_equal)
    }
}

/// Returns whether a connection between these addresses stays within one machine.
pub(super) fn is_local(own: IpAddr, other: IpAddr) -> bool {
    other.to_canonical().is_loopback() || other.to_canonical() == own.to_canonical()
}

impl FromStr for Token {
    type Err = &'static str;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        let bytes = hex::FromHex::from_hex(text.trim());
        bytes.map(|bytes| Self(u128::from_be_bytes(bytes))).map_err(|_| "a token has 32 hexadecimal digits")
    }
}

impl fmt::Display for Token {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:032x}", self.0)
    }
}

#[test]
fn only_the_loopback_and_the_own_address_are_local() {
    let is_local = |other: &str| is_local([192, 0, 2, 1].into(), other.parse().unwrap());
    assert!(["127.0.0.2", "::1", "192.0.2.1", "::ffff:192.0.2.1"].into_iter().all(is_local));
    assert!(!["192.0.2.2", "::ffff:192.0.2.2", "fe80::1"].into_iter().any(is_local));
}
