//! Requests and their results.

use std::task::Poll;

use quoring::plain::RequestError;
use quoring::{Halt, Instant, Lost, Members, MembersError, NodeSet, Refused, Response, UpdateError};

use crate::rig::{NOW, Node, REQUESTS, Rig, SESSIONS};

#[test]
fn commands_take_effect_once_and_in_order_although_the_leader_fails() {
    for delay in 0..12 {
        let mut rig = Rig::elect();
        let requests = [b"a", b"b", b"c"].map(|command| rig.boards[1].node.submit(command).unwrap());
        rig.run(delay);
        rig.boards[0].is_on = false;
        assert_eq!(rig.result(1, requests[2]), Ok(b"c".into()));
        assert_eq!(rig.boards[1].state.bytes, b"abc");
    }
}

#[test]
fn a_read_brings_a_lagging_node_up_to_date() {
    let mut rig = Rig::elect();
    rig.boards[2].is_on = false;
    rig.apply(0, b"new");
    let read = rig.boards[2].node.read().unwrap();
    rig.boards[2].is_on = true;
    assert_eq!(rig.result(2, read), Ok(Response::EMPTY));
    assert_eq!(rig.boards[2].state.bytes, b"new");
}

#[test]
fn a_read_waits_for_the_next_leader() {
    let mut rig = Rig::elect();
    rig.boards[0].is_on = false;
    let read = rig.boards[1].node.read().unwrap();
    assert_eq!(rig.result(1, read), Ok(Response::EMPTY));
}

#[test]
fn a_request_keeps_its_place_until_its_result_is_fetched() {
    let mut rig = Rig::elect();
    let requests = [(); REQUESTS].map(|()| rig.boards[0].node.submit(b"a").unwrap());
    rig.run(100);
    assert_eq!(rig.boards[0].node.read(), Err(Refused::TooManyPending));
    assert_eq!(rig.result(0, requests[0]), Ok(b"a".into()));
    assert_eq!(rig.result(0, requests[0]), Err(RequestError::NotFound));
    rig.apply(0, b"b");
}

#[test]
fn a_forgotten_command_takes_effect_and_frees_its_place() {
    let mut rig = Rig::elect();
    for _ in 0..2 * REQUESTS {
        let request = rig.boards[1].node.submit(b"a").unwrap();
        rig.boards[1].node.forget(request).unwrap();
        rig.run(50);
    }
    assert_eq!(rig.boards[1].state.bytes.len(), 2 * REQUESTS);
}

#[test]
fn the_largest_command_takes_effect_and_a_larger_one_is_refused() {
    let mut rig = Rig::elect();
    let limit = rig.boards[1].node.command_limit();
    assert_eq!(rig.boards[1].node.submit(&vec![1; limit + 1]), Err(Refused::TooLarge { limit }));
    let request = rig.boards[1].node.submit(&vec![1; limit]).unwrap();
    rig.result(1, request).unwrap();
    assert_eq!(rig.boards[1].state.bytes.len(), limit);
}

#[test]
fn a_session_that_has_expired_is_opened_again() {
    let mut rig = Rig::elect();
    rig.apply(1, b"a");
    for _ in 0..SESSIONS {
        rig.replace(2);
        rig.apply(2, b"-");
    }
    rig.apply(1, b"b");
    assert_eq!(rig.boards[1].state.bytes, b"a---b");
}

#[test]
fn changes_are_made_one_after_the_other() {
    let mut rig = Rig::elect();
    let successor = rig.id(1);
    let pair = Members::voters(NodeSet::first(3).without(rig.id(2)));
    let change = rig.boards[0].node.set_members(pair).unwrap();
    let transfer = rig.boards[0].node.transfer(Some(successor)).unwrap();
    assert_eq!(rig.result(0, transfer), Ok(Response::EMPTY));
    assert_eq!(rig.boards[0].node.result(change), Poll::Ready(Ok(Response::EMPTY)));
    rig.run_until(|boards| boards[0].node.status().leader == Some(successor));
    assert_eq!(rig.boards[1].node.members(), pair);
}

#[test]
fn a_change_that_waits_for_a_dead_node_can_be_cancelled() {
    let mut rig = Rig::elect();
    let pair = Members::voters(NodeSet::first(3).without(rig.id(2)));
    let removal = rig.boards[0].node.set_members(pair).unwrap();
    rig.result(0, removal).unwrap();
    rig.boards[2].is_on = false;
    rig.run(3000);
    let addition = rig.boards[0].node.set_members(Members::voters(NodeSet::first(3))).unwrap();
    rig.run(3000);
    let cancellation = rig.boards[0].node.set_members(pair).unwrap();
    assert_eq!(rig.result(0, cancellation), Ok(Response::EMPTY));
    assert_eq!(rig.result(0, addition), Err(RequestError::Members(MembersError::Replaced)));
}

#[test]
fn a_halt_tells_which_commands_may_take_effect() {
    let mut rig = Rig::elect();
    let [sent, queued] = [b"a", b"b"].map(|command| rig.boards[1].node.submit(command).unwrap());
    rig.run(1);
    NOW.set(Instant(0));
    rig.run(1);
    assert_eq!(rig.boards[1].error, Some(UpdateError::Halted(Halt::Clock)));
    assert_eq!(rig.result(1, sent), Err(RequestError::Lost(Lost::Halted)));
    assert_eq!(rig.result(1, queued), Err(RequestError::Refused(Refused::Halted)));
    assert_eq!(rig.boards[1].node.read(), Err(Refused::Halted));
}

#[test]
fn an_idle_node_asks_for_no_poll_before_its_next_deadline() {
    let mut rig = Rig::elect();
    let follower = &mut rig.boards[1];
    let next = follower.node.poll(&mut follower.state).unwrap();
    assert!((next - NOW.get()).0 > 100_000, "{next:?}");
}

/// RTIC needs this of a local resource.
#[test]
fn a_node_can_move_to_another_thread() {
    let node: Node = Rig::elect().boards.remove(0).node;
    let status = node.status();
    assert_eq!(std::thread::spawn(move || node.status()).join().unwrap(), status);
}
