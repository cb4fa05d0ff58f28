//! The quorums of `Boards.lean`: a majority with seats, or half of the voters if all others have
//! answered without one. A witness need not answer.

use quoring_core::{Members, NodeSet};

use super::{Board, Seat, Steps};
use crate::{Id, ids, node};

/// A board that has voted or acknowledged, and the seat that it had then.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(super) struct BoardAnswer {
    pub(super) board: Board,
    pub(super) seat: Seat,
}

/// The seats of an id up to a generation, which half of the voters have taken for lost.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(super) struct Lost {
    pub(super) id: Id,
    pub(super) generation: u8,
    pub(super) except: Option<Board>,
}

/// Half of the voters are counted although all their seats were taken for lost.
pub(super) struct AllLost;

/// Returns whether the answers would be enough if all boards had seats.
pub(super) fn are_enough(members: Members, answers: &[BoardAnswer]) -> bool {
    members.is_quorum(nodes(answers, |_| true))
}

impl Steps<'_> {
    /// `Quorum`, without the assumption `notAllLost`.
    pub(super) fn is_quorum(&self, members: Members, answers: &[BoardAnswer]) -> bool {
        without_majority(members, answers).all(|voters| {
            let is_half = voters.len() == 2 * voters.intersection(seated(answers)).len();
            let silent = voters.difference(nodes(answers, |_| true));
            is_half && ids(silent).all(|id| self.change.witness == Some(id))
        })
    }

    /// Returns the boards without a seat that a quorum needs, one for each id.
    pub(super) fn needed_blanks(&self, members: Members, answers: &[BoardAnswer]) -> Result<Vec<Board>, AllLost> {
        let holders = nodes(answers, |answer| self.keeps_log(answer));
        let mut missing = NodeSet::EMPTY;
        for voters in without_majority(members, answers) {
            if voters.intersection(holders).is_empty() {
                return Err(AllLost);
            }
            missing = missing.union(voters.difference(seated(answers)));
        }
        let blank = |id| answers.iter().map(|answer| answer.board).find(|board| board.id == id);
        Ok(ids(missing).filter_map(blank).collect())
    }

    /// Returns whether the answer is from a board with a log and a seat that is not taken for lost.
    fn keeps_log(&self, &BoardAnswer { board, seat }: &BoardAnswer) -> bool {
        let covers = |lost: &Lost| lost.id == board.id && seat <= Some(lost.generation) && lost.except != Some(board);
        seat.is_some() && self.change.witness != Some(board.id) && !self.world.lost.iter().any(covers)
    }
}

/// Returns the sets of voters of which no majority has answered with a seat.
fn without_majority(members: Members, answers: &[BoardAnswer]) -> impl Iterator<Item = NodeSet> {
    let lacks_majority = |voters: &NodeSet| 2 * voters.intersection(seated(answers)).len() <= voters.len();
    [members.voters, members.outgoing].into_iter().filter(|voters| !voters.is_empty()).filter(lacks_majority)
}

fn seated(answers: &[BoardAnswer]) -> NodeSet {
    nodes(answers, |answer| answer.seat.is_some())
}

fn nodes(answers: &[BoardAnswer], test: impl Fn(&BoardAnswer) -> bool) -> NodeSet {
    answers.iter().filter(|answer| test(answer)).map(|answer| node(answer.board.id)).collect()
}
