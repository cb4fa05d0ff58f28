//! Encryption with Ascon.

use ascon_aead::aead::inout::InOutBuf;
use ascon_aead::aead::{AeadInOut, KeyInit};
use ascon_aead::{TruncatedAsconAead128, aead};

use quoring_ring::Expected;

use super::cipher::{Cipher, with_text};

/// Ascon-AEAD128 (NIST SP 800-232) with tags of 8 bytes.
type Aead = TruncatedAsconAead128<aead::consts::U8>;

/// Authentication and encryption with Ascon. Only the length of a message and the ids of its sender
/// and receiver can be seen.
#[derive(Clone, Copy, PartialEq, Eq, Default, Debug)]
#[cfg_attr(feature = "defmt", derive(defmt::Format))]
pub struct Ascon;

impl Cipher for Ascon {
    const NEEDS_RANDOMNESS: bool = true;

    fn derive(&self, key: &[u8; 16], context: &[u8; 32]) -> [u8; 16] {
        let mut derived = [0; 16];
        // Encrypted zeros. No context is used for two purposes.
        let tag =
            Aead::new(key.into()).encrypt_inout_detached(&[0; 16].into(), context, InOutBuf::from(&mut derived[..]));
        debug_assert!(tag.is_ok(), "the context is short");
        derived
    }

    fn seal(&self, key: &[u8; 16], message: &mut [u8]) -> [u8; 8] {
        let tag = with_text(message, |text, nonce| {
            Aead::new(key.into()).encrypt_inout_detached(&nonce.into(), &[], InOutBuf::from(text)).ok()
        });
        tag.expected().map_or([0; 8], Into::into)
    }

    fn open(&self, key: &[u8; 16], message: &mut [u8], tag: &[u8; 8]) -> bool {
        let opened = with_text(message, |text, nonce| {
            Aead::new(key.into()).decrypt_inout_detached(&nonce.into(), &[], InOutBuf::from(text), tag.into()).ok()
        });
        opened.is_some()
    }
}
