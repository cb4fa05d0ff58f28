//! The entries that the cluster commits. Nearly all are commands, and each wears the flash.

use quoring::transport::can::{Gist, Heard};

use super::PerNode;

#[derive(Default)]
pub(crate) struct Commands {
    /// The low bits of the last commit index.
    last: Option<u8>,
    /// The same for each follower, with the entries up to it. One that catches up is told less.
    followers: PerNode<Option<(u8, u64)>>,
}

impl Commands {
    /// Handles a leader frame. Returns whether it reports a commit, or none ever does.
    pub(crate) fn hear(&mut self, heard: &Heard) -> bool {
        let Gist::Request { commit: Some(commit), .. } = heard.gist else { return self.last.is_none() };
        let total = self.count().unwrap_or(0);
        for node in heard.receivers.iter() {
            let (last, count) = self.followers[node].get_or_insert((commit, total));
            let step = commit.wrapping_sub(std::mem::replace(last, commit)).cast_signed();
            *count = count.saturating_add_signed(step.into());
        }
        self.last.replace(commit) != Some(commit)
    }

    /// Returns `None` if no frame has shown a commit index, as with encryption.
    pub(crate) fn count(&self) -> Option<u64> {
        self.followers.0.iter().flatten().map(|(_, count)| *count).max()
    }
}
