//! The faults of the demonstration. They come one at a time, so that a reader can follow them.

use super::{Epoch, FaultPlan, Injection, MILLISECOND};
use crate::sim::world::Micros;

const SCENE_LENGTH: Micros = 1_500 * MILLISECOND;
const OUTAGE: Micros = 700 * MILLISECOND;

/// The fault at the start of an epoch.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Scene {
    Calm,
    LeaderLosesPower,
    /// The cable is plugged in again when the epoch ends.
    LeaderIsUnplugged,
    AllLosePower,
    FollowerIsReplaced,
}

impl FaultPlan {
    /// Returns the next epoch of the script, if the run has one. Calm epochs follow its end.
    pub(super) fn scripted_epoch(&mut self, leader: usize) -> Option<Epoch> {
        let scene = self.script.as_mut()?.next().unwrap_or(&Scene::Calm);
        let blocked = self.split(if matches!(scene, Scene::LeaderIsUnplugged) { 1 << leader } else { 0 });
        let follower = (leader + 1) % self.nodes;
        let injections = match scene {
            Scene::Calm | Scene::LeaderIsUnplugged => Vec::new(),
            Scene::LeaderLosesPower => vec![(0, leader, Injection::Crash { steps: 0, outage: OUTAGE })],
            Scene::AllLosePower => vec![(0, leader, Injection::PowerLoss { steps: 0, outage: OUTAGE })],
            Scene::FollowerIsReplaced => {
                vec![(0, follower, Injection::ReplaceBoard { outage: OUTAGE, again: None, moves: false })]
            }
        };
        Some(Epoch { length: SCENE_LENGTH, links: self.fair_links(), blocked, injections, pauses_writes: false })
    }
}
