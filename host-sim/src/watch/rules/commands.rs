//! The entries that the cluster commits. Nearly all are commands, and each wears the flash.

use quoring::transport::can::{Gist, Heard};

use super::PerNode;

/// For each follower, the low bits of the last commit index that it was told, and the entries since
/// the first one. A follower that catches up is told an earlier index than the others.
#[derive(Default)]
pub(crate) struct Commands(PerNode<Option<(u8, u64)>>);

impl Commands {
    /// Takes a frame of the leader. Returns whether it tells of a commit.
    pub(crate) fn hear(&mut self, heard: &Heard) -> bool {
        let Gist::Request { commit: Some(commit), .. } = heard.gist else { return false };
        let (total, mut has_changed) = (self.count(), false);
        for node in heard.receivers.iter() {
            let (last, count) = self.0[node].get_or_insert((commit, total));
            let step = commit.wrapping_sub(std::mem::replace(last, commit)).cast_signed();
            *count = count.saturating_add_signed(step.into());
            has_changed |= step != 0;
        }
        has_changed
    }

    pub(crate) fn count(&self) -> u64 {
        self.0.0.iter().flatten().map(|(_, count)| *count).max().unwrap_or(0)
    }
}
