//! The findings of a log. One fault has many symptoms, so a finding counts only if no concurrent
//! finding explains it.

use std::collections::BTreeMap;
use std::ops::Range;

use super::finding::{Finding, Symptom};
use crate::sim::Micros;

/// The most findings that are kept. Any real bus has fewer.
const LIMIT: usize = 256;

/// For how many timeouts a finding waits for an explanation before it is printed.
const ANNOUNCED_AFTER: u64 = 2;

/// By how many timeouts a consequence may seem to begin before its cause, or end after it.
const SLACK: u64 = 6;

/// After how many timeouts without a new sign an episode is over.
const EPISODE_GAP: u64 = 2 * SLACK;

/// A fault with this many episodes counts as recurring.
const CHRONIC: u64 = 3;

#[derive(Default)]
pub(super) struct Findings {
    /// The last episode of each finding.
    episodes: BTreeMap<Finding, Episode>,
    /// The episodes that are over, and that nothing has explained. Causes come first.
    pub(super) confirmed: BTreeMap<Finding, Occurrences>,
}

/// A time in which a finding was made repeatedly.
struct Episode {
    signs: Occurrences,
    noticed_at: Micros,
    stage: EpisodeStage,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum EpisodeStage {
    Noticed,
    Announced,
    Over,
}

#[derive(Clone)]
pub(super) struct Occurrences {
    /// From the beginning of the first one to the end of the last.
    pub(super) time: Range<Micros>,
    pub(super) count: u64,
    /// How often a rule has made the finding.
    weight: u64,
}

impl Findings {
    pub(super) fn add(&mut self, finding: Finding, time: Range<Micros>, timeout: Micros) {
        let is_open = |episode: &&mut Episode| episode.stage != EpisodeStage::Over;
        if let Some(Episode { signs, .. }) = self.episodes.get_mut(&finding).filter(is_open) {
            if time.start <= signs.time.end + EPISODE_GAP * timeout {
                signs.count += u64::from(time.start > signs.time.end + timeout / 4);
                signs.weight += 1;
                return signs.time.end = time.end;
            }
            self.close(finding, timeout);
        }
        if self.episodes.len() < LIMIT || self.episodes.contains_key(&finding) {
            let noticed_at = time.end;
            let signs = Occurrences { time, count: 1, weight: 1 };
            self.episodes.insert(finding, Episode { signs, noticed_at, stage: EpisodeStage::Noticed });
        }
    }

    /// Withdraws a finding on any link, if it has begun since a time.
    pub(super) fn withdraw(&mut self, finding: Finding, since: Micros) {
        let is_kept = |other: &Finding, signs: &Occurrences| {
            Finding { link: None, ..*other } != finding || signs.time.start < since
        };
        self.episodes.retain(|other, episode| is_kept(other, &episode.signs));
        self.confirmed.retain(|other, signs| is_kept(other, signs));
    }

    /// Ends the episodes that are over. Returns the findings to print now.
    pub(super) fn review(&mut self, now: Micros, timeout: Micros) -> Vec<Finding> {
        for finding in self.open(|episode| now > episode.signs.time.end + EPISODE_GAP * timeout) {
            self.close(finding, timeout);
        }
        let is_due =
            |it: &Episode| it.stage == EpisodeStage::Noticed && now >= it.noticed_at + ANNOUNCED_AFTER * timeout;
        let mut news = self.open(is_due);
        news.retain(|finding| !finding.is_in_narrative() && !self.is_explained(*finding, timeout));
        for finding in &news {
            self.episodes.entry(*finding).and_modify(|episode| episode.stage = EpisodeStage::Announced);
        }
        news
    }

    /// Ends all episodes, at the end of the log.
    pub(super) fn finish(&mut self, timeout: Micros) {
        self.open(|_| true).into_iter().for_each(|finding| self.close(finding, timeout));
        let all = self.confirmed.clone();
        self.confirmed
            .retain(|&finding, own| !all.iter().any(|(&cause, signs)| outweighs((cause, signs), (finding, own))));
    }

    fn open(&self, is_wanted: impl Fn(&Episode) -> bool) -> Vec<Finding> {
        let wanted =
            self.episodes.iter().filter(|(_, episode)| episode.stage != EpisodeStage::Over && is_wanted(episode));
        wanted.map(|(finding, _)| *finding).collect()
    }

    fn close(&mut self, finding: Finding, timeout: Micros) {
        let is_explained = self.is_explained(finding, timeout);
        let Some(Episode { signs, stage, .. }) = self.episodes.get_mut(&finding) else { return };
        *stage = EpisodeStage::Over;
        if !is_explained {
            let all = self.confirmed.entry(finding).or_insert(Occurrences { count: 0, weight: 0, ..signs.clone() });
            all.time.end = signs.time.end;
            all.count += signs.count;
            all.weight += signs.weight;
        }
    }

    fn is_explained(&self, finding: Finding, timeout: Micros) -> bool {
        let time = &self.episodes[&finding].signs.time;
        let slack = SLACK * timeout;
        // A node does not fall silent for a cause that is over, or for a later fault of the bus.
        let is_absence = matches!(finding.symptom, Symptom::Silent | Symptom::Restarts);
        let is_in_time = |cause: &Finding, own: &Range<Micros>| {
            own.end + timeout >= time.start && (cause.node.is_some() || own.start <= time.start + timeout)
        };
        let causes = self.episodes.iter().map(|(cause, episode)| (cause, &episode.signs.time));
        let causes = causes.filter(|(cause, own)| cause.explains(finding) && (!is_absence || is_in_time(cause, own)));
        let mut times = Vec::from_iter(causes.map(|(_, own)| own));
        times.sort_by_key(|cause| cause.start);
        // One cause may take over from another, as a spare does from a dead board.
        let extend = |end: Option<Micros>, cause: &&Range<Micros>| {
            let reached = end.unwrap_or(time.start);
            if cause.start <= reached + slack && reached <= cause.end + slack {
                Some(reached.max(cause.end))
            } else {
                end
            }
        };
        times.iter().fold(None, extend).is_some_and(|end| time.end <= end + slack)
    }
}

/// Returns whether a vague finding is likely just another symptom of a recurring fault.
fn outweighs((cause, signs): (Finding, &Occurrences), (finding, own): (Finding, &Occurrences)) -> bool {
    if cause.is_rival_of(finding) {
        return (signs.weight, finding) > (own.weight, cause);
    }
    let overlap = signs.time.end.min(own.time.end).checked_sub(signs.time.start.max(own.time.start));
    let covers = overlap.is_some_and(|overlap| 2 * overlap >= own.time.end - own.time.start);
    let is_chronic = signs.count >= CHRONIC && CHRONIC * signs.count >= own.count;
    let is_about_fitness = matches!(finding.symptom, Symptom::SomeUnfit(_));
    let is_near = match (cause.node == finding.node, finding.node) {
        (true, Some(_)) if finding.symptom == Symptom::Pauses => is_chronic || cause.symptom != Symptom::Restarts,
        (true, Some(_)) => is_chronic && overlap.is_some(),
        (true, None) => overlap.is_some(),
        (false, Some(_)) => covers && is_chronic,
        (false, None) => covers || overlap.is_some() && own.count < CHRONIC && is_about_fitness,
    };
    finding.symptom.is_vague() && cause.explains(finding) && is_near
}
