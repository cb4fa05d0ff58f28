//! Encryption with AES, which the processors of hosts have in hardware.

use aes::Aes128;
use ccm::aead::inout::InOutBuf;
use ccm::consts::{U8, U12};
use ccm::{AeadInOut, Ccm, KeyInit};
use quoring_ring::Expected;

use super::cipher::{Cipher, SipMac, with_text};

/// AEAD_AES_128_CCM_8 (RFC 6655). Unlike GCM, it is safe with tags of 8 bytes.
type Ccm8 = Ccm<Aes128, U8, U12>;

/// Authentication and encryption with AES-128-CCM, for hosts. Only the length of a message and the
/// ids of its sender and receiver can be seen.
///
/// Its handshakes are those of [`SipMac`], and messages to a peer with that cipher stay readable.
/// So a cluster changes to it node by node.
#[derive(Clone, Copy, PartialEq, Eq, Default, Debug)]
pub struct AesCcm;

impl Cipher for AesCcm {
    const NEEDS_RANDOMNESS: bool = true;

    const IS_NEGOTIATED: bool = true;

    fn derive(&self, key: &[u8; 16], context: &[u8; 32]) -> [u8; 16] {
        SipMac.derive(key, context)
    }

    fn seal(&self, key: &[u8; 16], message: &mut [u8]) -> [u8; 8] {
        let tag = with_text(message, |text, [nonce @ .., _, _, _, _]| {
            Ccm8::new(key.into()).encrypt_inout_detached(&nonce.into(), &[], InOutBuf::from(text)).ok()
        });
        tag.expected().map_or([0; 8], Into::into)
    }

    fn open(&self, key: &[u8; 16], message: &mut [u8], tag: &[u8; 8]) -> bool {
        let opened = with_text(message, |text, [nonce @ .., _, _, _, _]| {
            Ccm8::new(key.into()).decrypt_inout_detached(&nonce.into(), &[], InOutBuf::from(text), tag.into()).ok()
        });
        opened.is_some()
    }
}
