//! Submissions to plain nodes: each takes effect at most once, in however many sessions its node
//! sends it, and never if it is refused. A ticket in the command tells them apart.

use std::collections::HashMap;

use super::CheckResult;

/// A node that sends one command after the other, and the number of its start.
type OrderedSender = (usize, u64);

#[derive(Default)]
pub(crate) struct SubmissionChecker {
    /// All submissions, by their tickets.
    each: Vec<Submission>,
    /// The number of submissions in all queues so far.
    queued: u64,
    /// For each queue, the place of the last submission that took effect.
    last_applied: HashMap<OrderedSender, u64>,
}

#[derive(Default)]
struct Submission {
    place: Option<(OrderedSender, u64)>,
    /// The entry at which it took effect.
    index: Option<u64>,
    is_refused: bool,
}

impl SubmissionChecker {
    pub(crate) fn new_ticket(&mut self) -> u32 {
        self.each.push(Submission::default());
        self.each.len() as u32 - 1
    }

    /// The submission must not take effect after a later one of this queue.
    pub(crate) fn on_queued(&mut self, ticket: u32, queue: OrderedSender) {
        self.queued += 1;
        self.each[ticket as usize].place = Some((queue, self.queued));
    }

    /// An application is the first to get entry `index`, which has this ticket.
    pub(super) fn check_apply(&mut self, ticket: u32, index: u64) -> CheckResult {
        let what = format_args!("submission {ticket} took effect at entry {index}");
        let submission = self.each.get_mut(ticket as usize).ok_or_else(|| format!("{what}, but nobody made it"))?;
        let first = *submission.index.get_or_insert(index);
        require!(first == index, "{what}, and before at entry {first}")?;
        require!(!submission.is_refused, "{what}, although it was refused")?;
        let Some((queue, place)) = submission.place else { return Ok(()) };
        require!(self.last_applied.insert(queue, place) < Some(place), "{what}, after a later one of its node")
    }

    /// Checks a response. `claimed` is the index in it.
    pub(super) fn check_response(&self, ticket: u32, claimed: Option<u64>) -> CheckResult {
        let what = format_args!("answered submission {ticket}");
        let index = self.each[ticket as usize].index.ok_or_else(|| format!("{what}, which never took effect"))?;
        let claimed = claimed.unwrap_or(index);
        require!(claimed == index, "{what} with the response to entry {claimed}; it took effect at entry {index}")
    }

    pub(super) fn check_refusal(&mut self, ticket: u32) -> CheckResult {
        let submission = &mut self.each[ticket as usize];
        submission.is_refused = true;
        require!(submission.index.is_none(), "refused submission {ticket}, which has taken effect")
    }
}

#[cfg(test)]
mod tests {
    use super::SubmissionChecker;

    #[test]
    fn a_submission_takes_effect_once_and_gets_the_response_to_that_entry() {
        let mut checker = SubmissionChecker::default();
        let ticket = checker.new_ticket();
        assert!(checker.check_response(ticket, None).is_err());
        checker.check_apply(ticket, 5).unwrap();
        checker.check_response(ticket, Some(5)).unwrap();
        assert!(checker.check_response(ticket, Some(6)).is_err());
        assert!(checker.check_apply(ticket, 6).is_err());
    }

    #[test]
    fn a_refused_submission_takes_effect_neither_before_nor_after() {
        let mut checker = SubmissionChecker::default();
        let [applied, refused] = [checker.new_ticket(), checker.new_ticket()];
        checker.check_apply(applied, 1).unwrap();
        assert!(checker.check_refusal(applied).is_err());
        checker.check_refusal(refused).unwrap();
        assert!(checker.check_apply(refused, 2).is_err());
    }

    #[test]
    fn the_submissions_of_one_start_keep_their_order() {
        let mut checker = SubmissionChecker::default();
        let [before_restart, first, second] = [1, 2, 2].map(|start| {
            let ticket = checker.new_ticket();
            checker.on_queued(ticket, (0, start));
            ticket
        });
        checker.check_apply(second, 1).unwrap();
        checker.check_apply(before_restart, 2).unwrap();
        assert!(checker.check_apply(first, 3).is_err());
    }
}
