//! Requests in one queue that expire or are taken back.

use std::task::Poll;

use quoring::plain::RequestError;
use quoring::{Duration, Refused, Response};
use quoring_kit::{Plug, ms, response, sleep};

use super::{REQUESTS, plain, result, submit};
use crate::late_messages::{Delayed, WITHIN, until_carried};

const EXPIRED: Result<Response, RequestError> = Err(RequestError::Refused(Refused::Expired));

/// Returns a cluster in which each node has a session.
fn in_service() -> Delayed {
    let delayed = Delayed::start(|setup| setup.plain().clients::<REQUESTS>());
    delayed.nodes.each(|node| node.begin_session());
    delayed
}

#[test]
fn commands_with_and_without_a_deadline_keep_their_order() {
    for place in 0..2 {
        let delayed = in_service();
        let node = delayed.nodes.roles()[place];
        let first = submit(node, b"a");
        let second = plain(node).submit_within(b"b", WITHIN).unwrap();
        let requests = [first, second, submit(node, b"c")];
        assert_eq!(requests.map(|request| result(node, request)), [1, 2, 3].map(response).map(Ok));
        assert_eq!(delayed.settle(), "a, b, c");
    }
}

#[test]
fn the_largest_command_can_have_the_longest_time() {
    let [_, follower, _] = in_service().nodes.roles();
    let command = vec![7; plain(follower).command_limit()];
    let request = plain(follower).submit_within(&command, Duration(u64::MAX)).unwrap();
    assert_eq!(result(follower, request), Ok(response(1)));
}

#[test]
fn on_an_unplugged_board_it_expires_in_time_also_behind_another_command() {
    let delayed = in_service();
    let [_, follower, _] = delayed.nodes.roles();
    delayed.gateway.set_plug(follower.number, Plug::Holds);
    let first = plain(follower).submit_within(b"close", WITHIN).unwrap();
    _ = submit(follower, b"log");
    let last = plain(follower).submit_within(b"close", ms(200)).unwrap();
    for request in [first, last] {
        sleep(ms(101));
        assert_eq!(follower.main_loop().look().result(request), Poll::Ready(EXPIRED));
    }
    assert_eq!(delayed.settle(), "log");
}

#[test]
fn a_command_that_has_left_is_not_taken_back_even_after_its_deadline() {
    let delayed = in_service();
    let [_, follower, _] = delayed.nodes.roles();
    let request = plain(follower).submit_within(b"close", WITHIN).unwrap();
    until_carried(delayed.gateway, b"close");
    delayed.gateway.set_plug(follower.number, Plug::Holds);
    sleep(WITHIN);
    assert_eq!(plain(follower).cancel(request), Err(RequestError::TooLate));
    assert_eq!(delayed.settle(), "");
    assert_eq!(result(follower, request), EXPIRED);
}

#[test]
fn only_a_request_that_has_not_left_is_taken_back() {
    let delayed = in_service();
    let [_, follower, _] = delayed.nodes.roles();
    delayed.gateway.set_plug(follower.number, Plug::Holds);
    let sent = submit(follower, b"sent");
    for _ in 0..2 * REQUESTS {
        let waiting = {
            let mut node = plain(follower);
            [node.submit(b"close"), node.submit_within(b"close", WITHIN), node.read()]
        };
        sleep(ms(10));
        for request in waiting.map(Result::unwrap) {
            assert_eq!(plain(follower).cancel(request), Ok(()));
            assert_eq!(plain(follower).cancel(request), Err(RequestError::NotFound));
        }
    }
    assert_eq!(plain(follower).cancel(sent), Err(RequestError::TooLate));
    assert_eq!(delayed.settle(), "sent");
    assert_eq!(plain(follower).cancel(sent), Err(RequestError::TooLate));
    assert_eq!(result(follower, sent), Ok(response(1)));
}
