//! Explorations in which an old board returns after its node was removed, and its former partner is
//! blank. The proofs assume that this does not happen. But once the blank board has heard the newer
//! log, no schedule may elect the old board: see `core/src/raft/rejoin/outdated.rs`.

use quoring_core::{NodeSet, Planted};
use quoring_kit::short_or_full;
use quoring_tests::explore::Cause::{RecoveryRequest, Tick};
use quoring_tests::explore::Fate::Arrives;
use quoring_tests::explore::Transition::{Input, Return, Send};
use quoring_tests::explore::{self, Bounds, Explorer, Transition};

use super::TWO_TERMS;

/// The voters were 0 and 1. Node 1 has got a new board, and then the voters became 0 and 2.
const CHANGED: Bounds = Bounds {
    voters: 2,
    spares: 1,
    replaced: Some(1),
    later_voters: Some(NodeSet::from_bits(0b101)),
    returns: 1,
    ..TWO_TERMS
};

const FIRST_BLANK: Transition = Input(0, explore::Input::Replace(2));
const SECOND_BLANK: Transition = Input(0, explore::Input::Replace(3));
const REQUEST: Transition = Send(0, 2, Tick, Arrives);
const RESPONSE: Transition = Send(2, 0, RecoveryRequest, Arrives);

/// The blank board has a response of node 2 that counts.
const COUNTED: Bounds =
    Bounds { first_steps: &[Return(1), FIRST_BLANK, REQUEST, RESPONSE], replacements: 1, ..CHANGED };

/// It has only the response to another board with its id.
const UNCOUNTED: Bounds =
    Bounds { first_steps: &[Return(1), FIRST_BLANK, REQUEST, SECOND_BLANK, RESPONSE], replacements: 2, ..CHANGED };

/// Returns whether a schedule elects the old board.
fn elects_old_board(bounds: Bounds, planted: Option<Planted>) -> bool {
    let mut explorer = Explorer::new(bounds, planted);
    let found = explorer.search(short_or_full(30_000, 200_000), |_, _| false);
    match found {
        Ok(_) => explorer.count("all lost") > 0,
        Err(schedule) if schedule.contains("node 1 leads term 3 without all committed entries") => true,
        Err(schedule) => panic!("{bounds:?}: {schedule}"),
    }
}

#[test]
fn a_board_without_a_seat_that_has_heard_of_later_voters_elects_no_old_board() {
    assert!(!elects_old_board(COUNTED, None));
    assert!(elects_old_board(COUNTED, Some(Planted::HelpOutdatedCandidate)));
}

#[test]
fn a_response_that_does_not_count_is_enough_for_that() {
    assert!(!elects_old_board(UNCOUNTED, None));
    assert!(elects_old_board(UNCOUNTED, Some(Planted::RecoverBesideLog)));
}
