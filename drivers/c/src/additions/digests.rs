//! The comparison of states of `quoring_updates.h`.

#[cfg(feature = "digests")]
use quoring::plain::{PIECE, StateMachine};
#[cfg(feature = "digests")]
use quoring::{DigestWriter, OnDifference};

use super::Kind;
use crate::border::{Addition, Extensible, In};
use crate::code::{Code, require};

/// The entries between two comparisons, unless the caller names a number.
const DEFAULT_INTERVAL: u32 = 256;

/// `QUORING_NO_DIGESTS`
pub const NO_DIGESTS: u32 = u32::MAX;

/// `quoring_digests_t`, after its size.
#[repr(C)]
pub struct RawDigests {
    pub interval: u32,
    pub halts: u8,
}

pub fn add(config: Extensible, digests: In<Addition<RawDigests>>) -> Result<(), Code> {
    config.extend(Kind::Digests, |additions| {
        let digests = digests.get()?;
        require(cfg!(feature = "digests") || digests.interval == NO_DIGESTS, Code::E_FEATURE)?;
        additions.digest_interval = if digests.interval == 0 { DEFAULT_INTERVAL } else { digests.interval };
        additions.halts_on_difference = digests.halts;
        Ok(())
    })
}

/// Lets a node that has just started compare its state.
#[cfg(feature = "digests")]
pub const fn begin(node: &mut crate::node::Node, config: &crate::config::RawConfig) {
    let interval = match config.additions.digest_interval {
        0 if config.app.state_size() > 0 => DEFAULT_INTERVAL,
        0 | NO_DIGESTS => return,
        interval => interval,
    };
    let halts = config.additions.halts_on_difference != 0;
    node.compare_states(interval, if halts { OnDifference::Halt } else { OnDifference::Report });
}

/// Adds a state to a digest without the zeros at its end, which later firmware may have appended.
#[cfg(feature = "digests")]
pub fn add_state(state: &impl StateMachine, digest: &mut DigestWriter) {
    let mut piece = [0; PIECE];
    let mut offset = 0;
    let mut added = 0;
    while let len @ 1.. = state.save(offset, &mut piece).min(PIECE) {
        let mut bytes = &piece[..len];
        while let [before @ .., 0] = bytes {
            bytes = before;
        }
        if !bytes.is_empty() {
            (added..offset).for_each(|_| digest.add(&[0]));
            digest.add(bytes);
            added = offset + bytes.len();
        }
        offset += len;
    }
}
