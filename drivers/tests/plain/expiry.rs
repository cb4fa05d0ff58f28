//! Commands that expire or are taken back.

mod rack;
mod search;

use std::task::Poll;

use quoring::plain::RequestError;
use quoring::{Capabilities, Duration, Lost, Members, NodeSet, Refused, Response};
use quoring_kit::ms;

use self::rack::{Plug, Rack};
use crate::rig::{NOW, REQUESTS, SESSIONS};

const WITHIN: Duration = ms(100);
const EXPIRED: Result<Response, RequestError> = Err(RequestError::Refused(Refused::Expired));

/// Returns a cluster in which each board has a session, and its leader and followers.
fn in_service() -> (Rack, [usize; 3]) {
    let mut rack = Rack::new(1, 3, |_| {});
    (0..3).for_each(|board| rack.apply(board, b""));
    let leader = rack.leader();
    (rack, [0, 1, 2].map(|after| (leader + after) % 3))
}

#[test]
fn commands_with_and_without_a_deadline_keep_their_order() {
    for place in 0..2 {
        let (mut rack, boards) = in_service();
        let node = rack.node(boards[place]);
        let requests = [node.submit(b"a"), node.submit_within(b"b", WITHIN), node.submit(b"c")];
        for (request, response) in requests.into_iter().zip([b"a", b"b", b"c"]) {
            assert_eq!(rack.result(boards[place], request.unwrap()), Ok(response.into()));
        }
        assert_eq!(rack.settle(), b"abc");
    }
}

#[test]
fn the_largest_command_can_have_the_longest_time() {
    let (mut rack, [_, follower, _]) = in_service();
    let command = vec![7; rack.node(follower).command_limit()];
    let request = rack.node(follower).submit_within(&command, Duration(u64::MAX)).unwrap();
    assert_eq!(rack.result(follower, request), Ok(Response::EMPTY));
}

#[test]
fn on_an_unplugged_board_it_expires_in_time_also_behind_another_command() {
    let (mut rack, [_, follower, _]) = in_service();
    rack.boards[follower].plug = Plug::Holds;
    let node = rack.node(follower);
    let first = node.submit_within(b"close", WITHIN).unwrap();
    _ = node.submit(b"log").unwrap();
    let last = node.submit_within(b"close", ms(200)).unwrap();
    for request in [first, last] {
        rack.run(101);
        assert_eq!(rack.node(follower).result(request), Poll::Ready(EXPIRED));
    }
    assert_eq!(rack.settle(), b"log");
}

#[test]
fn a_leader_that_was_cut_off_and_is_elected_again_does_not_have_it() {
    let (mut rack, [leader, follower, other]) = in_service();
    rack.power_off(follower);
    rack.power_off(other);
    let request = rack.node(leader).submit_within(b"close", WITHIN).unwrap();
    assert_eq!(rack.result(leader, request), EXPIRED);
    rack.run(5000);
    rack.power_on(follower);
    assert_eq!(rack.leader(), leader);
    assert_eq!(rack.settle(), b"");
}

#[test]
fn a_leader_with_a_slow_clock_drops_a_frame_that_waited_in_a_mailbox() {
    let (mut rack, [leader, follower, _]) = in_service();
    rack.boards[leader].clock_percent = 89;
    let deadline = NOW.get() + WITHIN;
    let request = rack.node(follower).submit_within(b"close", WITHIN).unwrap();
    rack.run_until(|rack| rack.is_on_the_way(b"close"));
    rack.boards[follower].plug = Plug::Holds;
    rack.run_until(|_| NOW.get() >= deadline);
    assert_eq!(rack.node(follower).cancel(request), Err(RequestError::TooLate));
    assert_eq!(rack.settle(), b"");
    assert_eq!(rack.result(follower, request), EXPIRED);
}

#[test]
fn it_is_sent_again_to_the_next_leader_while_there_is_time() {
    let (mut rack, [leader, follower, _]) = in_service();
    let request = rack.node(follower).submit_within(b"close", ms(2000)).unwrap();
    rack.run_until(|rack| rack.is_on_the_way(b"close"));
    rack.power_off(leader);
    assert_eq!(rack.result(follower, request), Ok(b"close".into()));
    assert_eq!(rack.settle(), b"close");
}

#[test]
fn a_board_that_missed_the_commit_never_calls_the_command_expired() {
    let forgotten = Err(RequestError::Lost(Lost::SessionExpired));
    for (restarts, result) in [(0, Ok(b"close".into())), (SESSIONS, forgotten)] {
        let (mut rack, [_, follower, other]) = in_service();
        let request = rack.node(follower).submit_within(b"close", WITHIN).unwrap();
        rack.run_until(|rack| rack.is_stored(b"close"));
        rack.boards[follower].plug = Plug::Loses;
        rack.run(200);
        for _ in 0..restarts {
            rack.power_off(other);
            rack.power_on(other);
            rack.apply(other, b"");
        }
        assert_eq!(rack.settle(), b"close");
        assert_eq!(rack.result(follower, request), result);
    }
}

#[test]
fn a_leader_that_checks_no_time_limits_does_not_get_it() {
    let mut rack = Rack::new(1, 3, |config| config.capabilities = Capabilities::CLIENTS.with_sessions(8));
    let follower = (rack.leader() + 1) % 3;
    let request = rack.node(follower).submit_within(b"close", ms(1000)).unwrap();
    assert_eq!(rack.result(follower, request), Err(RequestError::Refused(Refused::Unsupported)));
    rack.apply(follower, b"log");
    assert_eq!(rack.settle(), b"log");
}

#[test]
fn a_learner_finds_out_that_the_only_voter_checks_time_limits() {
    let (mut rack, [leader, learner, _]) = in_service();
    let id = rack.node(leader).status().id;
    let members = Members { learners: NodeSet::first(3).without(id), ..Members::voters(NodeSet::EMPTY.with(id)) };
    let change = rack.node(leader).set_members(members).unwrap();
    rack.result(leader, change).unwrap();
    rack.power_off(learner);
    rack.power_on(learner);
    let request = rack.node(learner).submit_within(b"close", ms(1000)).unwrap();
    assert_eq!(rack.result(learner, request), Ok(b"close".into()));
}

#[test]
fn only_a_request_that_has_not_left_is_taken_back() {
    let (mut rack, [_, follower, _]) = in_service();
    rack.boards[follower].plug = Plug::Holds;
    let sent = rack.node(follower).submit(b"sent").unwrap();
    for _ in 0..2 * REQUESTS {
        let node = rack.node(follower);
        let waiting = [node.submit(b"close"), node.submit_within(b"close", WITHIN), node.read()];
        rack.run(10);
        for request in waiting.map(Result::unwrap) {
            assert_eq!(rack.node(follower).cancel(request), Ok(()));
            assert_eq!(rack.node(follower).cancel(request), Err(RequestError::NotFound));
        }
    }
    assert_eq!(rack.node(follower).cancel(sent), Err(RequestError::TooLate));
    assert_eq!(rack.settle(), b"sent");
    assert_eq!(rack.node(follower).cancel(sent), Err(RequestError::TooLate));
    assert_eq!(rack.result(follower, sent), Ok(b"sent".into()));
}
