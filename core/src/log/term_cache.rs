//! The terms of the log's entries, in constant memory. Successive entries with one term are stored
//! as one run.

use heapless::Vec;
use quoring_ring::{Expected, Header, Kind};

use crate::base::shift::shift_by_one;
use crate::base::types::{EntryId, Fingerprint, LogIndex, Term};

/// The maximum number of runs. Older terms are read from the ring or from the store.
pub const RUNS: usize = 16;

/// The payload of a provisional no-op; see `raft/replication/no_op.rs`. An ordinary no-op has none.
/// The flags cannot distinguish them, because they advance the cluster time.
pub(crate) const PROVISIONAL: [u8; 1] = [1];

/// The terms of the newest entries. When the cache is full, it forgets the oldest run, so elections
/// never fail because of it.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default)]
#[cfg_attr(feature = "recording", derive(serde::Serialize, serde::Deserialize))]
pub struct TermCache {
    /// The last run of the log. Almost all lookups end here.
    newest: Run,
    /// The runs before it, oldest first. Both fields increase strictly.
    older: Vec<Run, { RUNS - 1 }>,
    /// One entry that was read from the store.
    looked_up: Option<(LogIndex, Fingerprint)>,
}

/// Successive entries with one term: from `first` to the next run or to the end of the log.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
#[cfg_attr(feature = "recording", derive(serde::Serialize, serde::Deserialize))]
#[cfg_attr(feature = "recording", serde(from = "(LogIndex, u64)", into = "(LogIndex, u64)"))]
struct Run {
    first: LogIndex,
    term: Term,
    /// 1 if the first entry is a provisional no-op, otherwise 0. A `bool` would leave padding,
    /// which chips copy with a call. A recording has it in bit 32 of the term.
    provisional: u32,
}

#[cfg(feature = "recording")]
impl From<(LogIndex, u64)> for Run {
    fn from((first, term): (LogIndex, u64)) -> Self {
        Self { first, term: Term(term as u32), provisional: (term >> 32 != 0).into() }
    }
}

#[cfg(feature = "recording")]
impl From<Run> for (LogIndex, u64) {
    fn from(run: Run) -> Self {
        (run.first, u64::from(run.provisional) << 32 | u64::from(run.term.0))
    }
}

impl Default for Run {
    /// Returns an empty run.
    fn default() -> Self {
        Self { first: LogIndex(u64::MAX), term: Term::ZERO, provisional: 0 }
    }
}

impl TermCache {
    /// Clears the cache for a log that starts after `before`. The term of that entry is 0 if it is
    /// unknown.
    #[inline(never)]
    pub(crate) fn reset(&mut self, before: EntryId) {
        *self = Self::default();
        if before.term > Term::ZERO {
            self.append(before.index, before.term);
        }
    }

    /// Becomes equal to `other`. A clone would pass through the stack.
    pub(crate) fn copy_from(&mut self, other: &Self) {
        self.newest = other.newest;
        self.looked_up = other.looked_up;
        self.older.clear();
        self.older.extend_from_slice(&other.older).ok().expected();
    }

    /// Records that entry `index` was appended with this term. It replaces all entries from `index`
    /// on.
    pub(crate) fn append(&mut self, index: LogIndex, term: Term) {
        while self.newest.first >= index {
            let is_oldest = self.older.is_empty();
            self.newest = self.older.pop().unwrap_or_default();
            if is_oldest {
                break;
            }
        }
        if self.looked_up.is_some_and(|(looked_up, _)| looked_up >= index) {
            self.looked_up = None;
        }
        let is_first = self.newest.first > index;
        if is_first || self.newest.term != term {
            if self.older.is_full() {
                shift_by_one(&mut self.older);
                self.older.pop();
            }
            if !is_first {
                // This cannot fail: the oldest run was just removed if the list was full.
                self.older.push(self.newest).ok().expected();
            }
            self.newest = Run { first: index, term, provisional: 0 };
        }
    }

    /// Records the term of the entry with this header, and whether it is a provisional no-op.
    pub(crate) fn append_header(&mut self, index: LogIndex, header: &Header) {
        self.append(index, Term(header.term));
        if header.kind == Kind::NoOp && header.len > 0 && self.newest.first == index {
            self.mark_provisional();
        }
    }

    /// Records that the first entry of the last term is a provisional no-op.
    pub(crate) const fn mark_provisional(&mut self) {
        self.newest.provisional = 1;
    }

    /// Returns whether entry `index` is a provisional no-op; `None` if its run was forgotten.
    #[cfg_attr(target_pointer_width = "32", inline(never))]
    pub(crate) fn is_provisional(&self, index: LogIndex) -> Option<bool> {
        let run = if index >= self.newest.first { &self.newest } else { self.older_run(index)? };
        Some(run.provisional > 0 && run.first == index)
    }

    /// Returns whether at least `count` terms begin after entry `index`. `count` is 2 or more.
    pub(crate) fn has_terms_after(&self, index: LogIndex, count: usize) -> bool {
        self.older.get((self.older.len() + 1).wrapping_sub(count)).is_some_and(|run| run.first > index)
    }

    /// Returns the term of `index`, which is at most the last entry. `None` if its run was
    /// forgotten. Index 0 has term 0.
    pub(crate) fn term(&self, index: LogIndex) -> Option<Term> {
        if index >= self.newest.first { Some(self.newest.term) } else { self.older_term(index) }
    }

    /// Returns the term of an entry before the newest run.
    fn older_term(&self, index: LogIndex) -> Option<Term> {
        if index == LogIndex::ZERO {
            return Some(Term::ZERO);
        }
        self.older_run(index).map(|run| run.term).or_else(|| self.lookup(index).map(|fingerprint| fingerprint.term))
    }

    fn older_run(&self, index: LogIndex) -> Option<&Run> {
        self.older.iter().rev().find(|run| run.first <= index)
    }

    /// Returns the fingerprint of `index`, if it is the entry that was last read from the store.
    pub(crate) fn lookup(&self, index: LogIndex) -> Option<Fingerprint> {
        self.looked_up.filter(|(looked_up, _)| *looked_up == index).map(|(_, fingerprint)| fingerprint)
    }

    /// Returns the term of the last entry; 0 for an empty log.
    pub const fn last_term(&self) -> Term {
        self.newest.term
    }

    /// Returns the last index at or below `index` whose term is at most `term`; `None` if its run
    /// was forgotten.
    pub(crate) fn last_at_most(&self, index: LogIndex, term: Term) -> Option<LogIndex> {
        let mut end = index;
        for place in (0..self.older.len() + 1).rev() {
            let run = self.older.get(place).unwrap_or(&self.newest);
            if run.first <= end {
                if run.term <= term {
                    return Some(end);
                }
                end = run.first.previous();
            }
        }
        (end == LogIndex::ZERO).then_some(end)
    }

    /// Stores the fingerprint of an entry that was read from the store.
    pub(crate) const fn insert_lookup(&mut self, index: LogIndex, fingerprint: Fingerprint) {
        self.looked_up = Some((index, fingerprint));
    }

    /// Checks that indices and terms increase strictly.
    pub(crate) fn assert_invariants(&self) {
        let later = self.older.iter().skip(1).chain([&self.newest]);
        assert!(
            self.older.iter().zip(later).all(|(a, b)| a.first < b.first && a.term < b.term),
            "terms do not rise: {self:?}"
        );
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn log(terms: &[u32]) -> TermCache {
        let mut cache = TermCache::default();
        for (i, &term) in terms.iter().enumerate() {
            cache.append(LogIndex(i as u64 + 1), Term(term));
        }
        cache
    }

    #[test]
    fn every_entry_has_its_term() {
        let terms = [1, 1, 4, 4, 4, 5, 6, 6];
        let cache = log(&terms);
        for (i, &term) in terms.iter().enumerate() {
            assert_eq!(cache.term(LogIndex(i as u64 + 1)), Some(Term(term)));
        }
        assert_eq!((cache.term(LogIndex(0)), cache.last_term()), (Some(Term(0)), Term(6)));
    }

    #[test]
    fn an_entry_replaces_all_from_its_index_on() {
        let mut cache = log(&[1, 1, 2, 3]);
        cache.append(LogIndex(3), Term(5));
        assert_eq!(cache, log(&[1, 1, 5]));
        cache.append(LogIndex(1), Term(6));
        assert_eq!(cache, log(&[6]));
    }

    #[test]
    fn a_conflict_hint_skips_whole_terms() {
        let cache = log(&[1, 1, 1, 4, 4, 5, 5, 6, 6]);
        assert_eq!(cache.last_at_most(LogIndex(9), Term(4)), Some(LogIndex(5)));
        assert_eq!(cache.last_at_most(LogIndex(9), Term(3)), Some(LogIndex(3)));
        assert_eq!(cache.last_at_most(LogIndex(2), Term(9)), Some(LogIndex(2)));
        assert_eq!(cache.last_at_most(LogIndex(9), Term(0)), Some(LogIndex(0)));
    }

    #[test]
    fn a_full_cache_forgets_the_oldest_terms() {
        let terms: std::vec::Vec<u32> = (1..=1000).collect();
        let mut cache = log(&terms);
        assert_eq!(cache.last_term(), Term(1000));
        assert_eq!(cache.term(LogIndex(985)), Some(Term(985)));
        assert_eq!(cache.term(LogIndex(984)), None);
        assert_eq!(cache.last_at_most(LogIndex(1000), Term(3)), None);
        cache.insert_lookup(LogIndex(7), Fingerprint { term: Term(7), checksum: 1 });
        assert_eq!(cache.term(LogIndex(7)), Some(Term(7)));
        cache.append(LogIndex(7), Term(2000));
        assert_eq!((cache.term(LogIndex(7)), cache.lookup(LogIndex(7))), (Some(Term(2000)), None));
        cache.assert_invariants();
    }
}
