//! Commands with tickets: each takes effect at most once, under however many numbers its node sends
//! it. It never does if it is refused, or if its proviso rules that out.

use std::collections::{BTreeMap, HashMap};

use quoring_core::{EntryId, LogIndex, Role, Status, Term};

use super::CheckResult;
use crate::sim::node::Proviso;
use crate::sim::world::Micros;

/// A polled node, and the number of its start.
type Sender = (usize, u64);

#[derive(Default)]
pub(crate) struct SubmissionChecker {
    /// All submissions, by their tickets.
    each: Vec<Submission>,
    /// The number of submissions in all queues so far.
    queued: u64,
    /// For each queue, the place of the last submission that took effect.
    last_applied: HashMap<Sender, u64>,
    /// When the log of the leader of each term first ended with each index.
    appended_at: BTreeMap<(Term, LogIndex), Micros>,
    /// The latest time at which a clock is stopped.
    pub(crate) clocks_run_from: Micros,
}

#[derive(Default)]
struct Submission {
    sender: Option<Sender>,
    /// Its place in the queue of that node, if the node sends one command after the other.
    place: Option<u64>,
    /// The time of the first call with it, and the latest deadline of all.
    period: Option<(Micros, Micros)>,
    term: Option<Term>,
    /// The entry at which it took effect.
    index: Option<u64>,
    is_refused: bool,
}

impl SubmissionChecker {
    pub(crate) fn new_ticket(&mut self) -> u32 {
        self.each.push(Submission::default());
        self.each.len() as u32 - 1
    }

    /// A node is called with this submission. A client that resumes its session calls again.
    pub(crate) fn on_call(&mut self, ticket: u32, now: Micros, proviso: Option<Proviso>) {
        let submission = &mut self.each[ticket as usize];
        // The clocks of the nodes are up to 6 % slow.
        let deadline = if let Some(Proviso::Within(span)) = proviso { now + span + span / 14 } else { Micros::MAX };
        let (_, latest) = submission.period.get_or_insert((now, deadline));
        *latest = deadline.max(*latest);
        submission.term = if let Some(Proviso::InTerm(term)) = proviso { Some(term) } else { None };
    }

    /// A polled node has accepted the submission. If the node keeps the order, it must not take
    /// effect after a later one.
    pub(crate) fn on_queued(&mut self, ticket: u32, sender: Sender, keeps_order: bool) {
        self.queued += 1;
        let submission = &mut self.each[ticket as usize];
        (submission.sender, submission.place) = (Some(sender), keeps_order.then_some(self.queued));
    }

    pub(super) fn sender(&self, ticket: u32) -> Option<Sender> {
        self.each.get(ticket as usize)?.sender
    }

    pub(super) fn on_status(&mut self, status: &Status, now: Micros) {
        if status.role == Role::Leader {
            self.appended_at.entry((status.term, status.last)).or_insert(now);
        }
    }

    /// An application is the first to get this entry, which has this ticket.
    pub(super) fn check_apply(&mut self, ticket: u32, entry: EntryId) -> CheckResult {
        let index = entry.index.0;
        let what = format_args!("submission {ticket} took effect at entry {index}");
        let submission = self.each.get_mut(ticket as usize).ok_or_else(|| format!("{what}, but nobody made it"))?;
        let first = *submission.index.get_or_insert(index);
        require!(first == index, "{what}, and before at entry {first}")?;
        require!(!submission.is_refused, "{what}, although it was refused")?;
        let term = submission.term.unwrap_or(entry.term);
        require!(term == entry.term, "{what} of term {}, although it was bound to term {term}", entry.term)?;
        // Known limit: "A stopped clock" extends a deadline.
        let period = submission.period.filter(|&(called, _)| called >= self.clocks_run_from);
        let appended = self.appended_at.range((term, entry.index)..=(term, LogIndex(u64::MAX))).next();
        if let Some(((_, deadline), (_, &time))) = period.zip(appended) {
            require!(time <= deadline, "{what}, which was appended {} us after the deadline", time - deadline)?;
        }
        let Some((queue, place)) = submission.sender.zip(submission.place) else { return Ok(()) };
        require!(self.last_applied.insert(queue, place) < Some(place), "{what}, after a later one of its node")
    }

    /// Checks a response. `claimed` is the index in it.
    pub(super) fn check_response(&self, ticket: u32, claimed: Option<u64>) -> CheckResult {
        let what = format_args!("answered submission {ticket}");
        let index = self.each[ticket as usize].index.ok_or_else(|| format!("{what}, which never took effect"))?;
        let claimed = claimed.unwrap_or(index);
        require!(claimed == index, "{what} with the response to entry {claimed}; it took effect at entry {index}")
    }

    pub(crate) fn check_refusal(&mut self, ticket: u32) -> CheckResult {
        let submission = &mut self.each[ticket as usize];
        submission.is_refused = true;
        require!(submission.index.is_none(), "refused submission {ticket}, which has taken effect")
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn entry(index: u64) -> EntryId {
        EntryId { index: LogIndex(index), term: Term(2) }
    }

    #[test]
    fn a_submission_takes_effect_only_in_its_term_and_if_it_was_appended_in_time() {
        let mut checker = SubmissionChecker::default();
        checker.appended_at.extend([((Term(2), LogIndex(4)), 1_000), ((Term(2), LogIndex(6)), 2_000)]);
        let mut passes = |(provisos, index): (&[Proviso], u64)| {
            let ticket = checker.new_ticket();
            provisos.iter().for_each(|&proviso| checker.on_call(ticket, 500, Some(proviso)));
            checker.check_apply(ticket, entry(index)).is_ok()
        };
        let [short, long] = [1_000, 1_500].map(Proviso::Within);
        assert_eq!([(&[short][..], 3), (&[short], 5), (&[long, short], 5)].map(&mut passes), [true, false, true]);
        assert_eq!([1, 2].map(|term| passes((&[Proviso::InTerm(Term(term))], 3))), [false, true]);
    }

    #[test]
    fn a_submission_takes_effect_once_and_gets_the_response_to_that_entry() {
        let mut checker = SubmissionChecker::default();
        let ticket = checker.new_ticket();
        assert!(checker.check_response(ticket, None).is_err());
        checker.check_apply(ticket, entry(5)).unwrap();
        checker.check_response(ticket, Some(5)).unwrap();
        assert!(checker.check_response(ticket, Some(6)).is_err());
        assert!(checker.check_apply(ticket, entry(6)).is_err());
    }

    #[test]
    fn a_refused_submission_takes_effect_neither_before_nor_after() {
        let mut checker = SubmissionChecker::default();
        let [applied, refused] = [checker.new_ticket(), checker.new_ticket()];
        checker.check_apply(applied, entry(1)).unwrap();
        assert!(checker.check_refusal(applied).is_err());
        checker.check_refusal(refused).unwrap();
        assert!(checker.check_apply(refused, entry(2)).is_err());
    }

    #[test]
    fn the_submissions_of_one_start_keep_their_order() {
        let mut checker = SubmissionChecker::default();
        let [before_restart, first, second] = [1, 2, 2].map(|start| {
            let ticket = checker.new_ticket();
            checker.on_queued(ticket, (0, start), true);
            ticket
        });
        checker.check_apply(second, entry(1)).unwrap();
        checker.check_apply(before_restart, entry(2)).unwrap();
        assert!(checker.check_apply(first, entry(3)).is_err());
    }
}
