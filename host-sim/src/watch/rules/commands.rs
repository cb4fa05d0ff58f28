//! The entries that the cluster commits. Nearly all are commands, and each wears the flash.

use quoring::transport::can::{Gist, Heard};

#[derive(Default)]
pub(crate) struct Commands {
    pub(crate) count: u64,
    /// The low bits of the last commit index.
    commit: Option<u8>,
}

impl Commands {
    /// Takes a frame of the leader.
    pub(crate) fn hear(&mut self, heard: &Heard) {
        let Gist::Request { commit: Some(commit), .. } = heard.gist else { return };
        let last = self.commit.get_or_insert(commit);
        // A follower that catches up is told an earlier index.
        if let Ok(step) = u64::try_from(commit.wrapping_sub(*last).cast_signed()) {
            *last = commit;
            self.count += step;
        }
    }
}
