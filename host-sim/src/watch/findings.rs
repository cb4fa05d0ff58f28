//! The findings of a log. One fault shows in many ways, so a finding counts only if no other one of
//! the same time explains it.

use std::collections::BTreeMap;
use std::ops::Range;

use super::finding::Finding;
use crate::sim::Micros;

/// The most findings that are kept. Any real bus has fewer.
const LIMIT: usize = 256;

/// For how many timeouts a finding waits for an explanation before the story tells it.
const ANNOUNCED_AFTER: u64 = 2;

/// By how many timeouts a consequence may seem to begin before its cause, or end after it.
const SLACK: u64 = 6;

/// After how many timeouts without a new sign an episode is over.
const EPISODE_GAP: u64 = 2 * SLACK;

#[derive(Default)]
pub(super) struct Findings {
    /// The last episode of each finding.
    episodes: BTreeMap<Finding, Episode>,
    /// The episodes that are over, and that nothing has explained.
    confirmed: BTreeMap<Finding, Occurrences>,
}

/// A time in which a finding was made again and again.
struct Episode {
    time: Range<Micros>,
    noticed_at: Micros,
    stage: EpisodeStage,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum EpisodeStage {
    Noticed,
    Announced,
    Over,
}

pub(super) struct Occurrences {
    /// From the beginning of the first episode to the end of the last.
    pub(super) time: Range<Micros>,
    pub(super) episodes: u64,
}

impl Findings {
    pub(super) fn add(&mut self, finding: Finding, time: Range<Micros>, timeout: Micros) {
        if let Some(start) = self.start_on_other_link(finding, time.end.saturating_sub(timeout)) {
            self.add(Finding { link: None, ..finding }, time.start.max(start)..time.end, timeout);
        }
        let is_open = |episode: &&mut Episode| episode.stage != EpisodeStage::Over;
        if let Some(episode) = self.episodes.get_mut(&finding).filter(is_open) {
            if time.end <= episode.time.end + EPISODE_GAP * timeout {
                return episode.time.end = time.end;
            }
            self.close(finding, timeout);
        }
        if self.episodes.len() < LIMIT || self.episodes.contains_key(&finding) {
            self.episodes.insert(finding, Episode { noticed_at: time.end, time, stage: EpisodeStage::Noticed });
        }
    }

    /// Ends the episodes that are over. Returns the findings that the story should tell now.
    pub(super) fn review(&mut self, now: Micros, timeout: Micros) -> Vec<Finding> {
        for finding in self.open(|episode| now > episode.time.end + EPISODE_GAP * timeout) {
            self.close(finding, timeout);
        }
        let is_due =
            |it: &Episode| it.stage == EpisodeStage::Noticed && now >= it.noticed_at + ANNOUNCED_AFTER * timeout;
        let mut news = self.open(is_due);
        news.retain(|finding| !finding.is_in_story() && !self.is_explained(*finding, timeout));
        for finding in &news {
            self.episodes.entry(*finding).and_modify(|episode| episode.stage = EpisodeStage::Announced);
        }
        news
    }

    /// Ends all episodes, at the end of the log.
    pub(super) fn finish(&mut self, timeout: Micros) {
        self.open(|_| true).into_iter().for_each(|finding| self.close(finding, timeout));
    }

    /// Returns the confirmed findings. Those from which others may follow come first.
    pub(super) fn iter(&self) -> impl ExactSizeIterator<Item = (&Finding, &Occurrences)> {
        self.confirmed.iter()
    }

    pub(super) fn is_empty(&self) -> bool {
        self.confirmed.is_empty()
    }

    /// Returns when the other link began to show the same, if it has done so since a time. The
    /// fault is then not that of a link.
    fn start_on_other_link(&self, finding: Finding, since: Micros) -> Option<Micros> {
        let link = finding.link.filter(|_| finding.symptom.is_found_only_on_links())?;
        let alike = self.episodes.range(Finding { link: None, ..finding }..);
        let mut alike = alike.take_while(|(other, _)| other.is_like(finding));
        let (_, episode) = alike.find(|(other, _)| other.link.is_some_and(|other| other != link))?;
        (episode.time.end >= since).then_some(episode.time.start)
    }

    fn open(&self, is_wanted: impl Fn(&Episode) -> bool) -> Vec<Finding> {
        let wanted =
            self.episodes.iter().filter(|(_, episode)| episode.stage != EpisodeStage::Over && is_wanted(episode));
        wanted.map(|(finding, _)| *finding).collect()
    }

    fn close(&mut self, finding: Finding, timeout: Micros) {
        let is_explained = self.is_explained(finding, timeout);
        let Some(Episode { time, stage, .. }) = self.episodes.get_mut(&finding) else { return };
        *stage = EpisodeStage::Over;
        if !is_explained {
            let all = self.confirmed.entry(finding).or_insert(Occurrences { time: time.clone(), episodes: 0 });
            all.time.end = time.end;
            all.episodes += 1;
        }
    }

    fn is_explained(&self, finding: Finding, timeout: Micros) -> bool {
        let (time, slack) = (&self.episodes[&finding].time, SLACK * timeout);
        let causes = self.episodes.iter().filter(|(cause, _)| cause.explains(finding));
        let mut times = Vec::from_iter(causes.map(|(_, episode)| &episode.time));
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
