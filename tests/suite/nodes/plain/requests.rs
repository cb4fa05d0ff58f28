//! Requests and their results.

use std::cell::Cell;
use std::task::Poll;

use quoring::client::Lost;
use quoring::members::MembersError;
use quoring::mutex::CriticalSectionRawMutex;
use quoring::plain::{PlainNode, RequestError, Uptime};
use quoring::store::paged::PagedLog;
use quoring::store::ram::Ram;
use quoring::transport::memory::MemoryTransport;
use quoring::{Halt, Instant, Members, Refused, Response};
use quoring_kit::{Member, Nodes, Setup, idle, ms, now, response, shared, sleep, until};

use super::{REQUESTS, apply, plain, result, submit};
use crate::set;

fn elect() -> (Nodes, [Member; 3]) {
    let elected = Setup::new().plain().clients::<REQUESTS>().elect();
    sleep(ms(1000));
    elected
}

/// The leader fails after each message in turn.
#[test]
fn commands_take_effect_once_and_in_order_although_the_leader_fails() {
    for messages in 0.. {
        let (cluster, [leader, follower, _]) = elect();
        let mut sent = 0;
        cluster.links.filter(move |_, _, _| {
            sent += 1;
            sent <= messages
        });
        let requests = [b"a", b"b", b"c"].map(|command| submit(follower, command));
        idle();
        let is_done = follower.history() == "a, b, c";
        leader.kill();
        cluster.links.heal();
        assert_eq!(result(follower, requests[2]), Ok(response(3)));
        assert_eq!(follower.history(), "a, b, c");
        if is_done {
            return assert!(messages > 12, "three commands take only {messages} messages");
        }
    }
}

#[test]
fn a_read_waits_for_the_next_leader() {
    let (_, [leader, follower, _]) = elect();
    leader.kill();
    let read = plain(follower).read().unwrap();
    assert_eq!(result(follower, read), Ok(Response::EMPTY));
}

#[test]
fn a_request_keeps_its_place_until_its_result_is_fetched() {
    let (_, [leader, ..]) = elect();
    let requests = [(); REQUESTS].map(|()| submit(leader, b"a"));
    sleep(ms(100));
    assert_eq!(plain(leader).read(), Err(Refused::TooManyPending));
    assert_eq!(result(leader, requests[0]), Ok(response(1)));
    assert_eq!(result(leader, requests[0]), Err(RequestError::NotFound));
    assert_eq!(apply(leader, b"b"), response(REQUESTS + 1));
}

#[test]
fn a_forgotten_command_takes_effect_and_frees_its_place() {
    let (_, [_, follower, _]) = elect();
    for _ in 0..2 * REQUESTS {
        let request = submit(follower, b"a");
        plain(follower).forget(request).unwrap();
        sleep(ms(50));
    }
    assert_eq!(follower.applied().len(), 2 * REQUESTS);
}

#[test]
fn the_largest_command_takes_effect_and_a_larger_one_is_refused() {
    let (_, [_, follower, _]) = elect();
    let limit = plain(follower).command_limit();
    assert_eq!(plain(follower).submit(&vec![1; limit + 1]), Err(Refused::TooLarge { limit }));
    apply(follower, &vec![1; limit]);
    assert_eq!(follower.applied(), [vec![1; limit]]);
}

#[test]
fn a_session_that_has_expired_is_opened_again() {
    const SESSIONS: usize = 3;
    let (_, [_, follower, other]) = Setup::new().plain().sessions::<SESSIONS>().elect();
    apply(follower, b"a");
    for _ in 0..SESSIONS {
        other.replace();
        apply(other, b"-");
    }
    assert_eq!(apply(follower, b"b"), response(5));
    assert_eq!(follower.history(), "a, -, -, -, b");
}

#[test]
fn changes_are_made_one_after_the_other() {
    let (_, [leader, successor, _]) = elect();
    let pair = Members::voters(set(&[leader, successor]));
    let change = plain(leader).set_members(pair).unwrap();
    let transfer = plain(leader).transfer(Some(successor.id)).unwrap();
    assert_eq!(result(leader, transfer), Ok(Response::EMPTY));
    assert_eq!(plain(leader).result(change), Poll::Ready(Ok(Response::EMPTY)));
    until(|| leader.status().leader == Some(successor.id));
    assert_eq!(successor.members(), pair);
}

#[test]
fn a_change_that_waits_for_a_dead_node_can_be_canceled() {
    let (cluster, [leader, kept, dead]) = elect();
    let pair = Members::voters(set(&[leader, kept]));
    let removal = plain(leader).set_members(pair).unwrap();
    result(leader, removal).unwrap();
    dead.kill();
    sleep(ms(3000));
    let addition = plain(leader).set_members(Members::voters(set(&cluster))).unwrap();
    sleep(ms(3000));
    let cancellation = plain(leader).set_members(pair).unwrap();
    assert_eq!(result(leader, cancellation), Ok(Response::EMPTY));
    assert_eq!(result(leader, addition), Err(RequestError::Members(MembersError::Replaced)));
}

#[test]
fn a_halt_tells_which_commands_may_take_effect() {
    let (_, [_, node, _]) = elect();
    let has_wrapped = shared::<Cell<bool>>();
    node.reboot_with_clock(|now| if has_wrapped.get() { Instant(0) } else { now });
    node.begin_session();
    node.isolate();
    let [sent, queued] = [b"a", b"b"].map(|command| submit(node, command));
    let expiring = plain(node).submit_within(b"c", ms(10_000)).unwrap();
    idle();
    has_wrapped.set(true);
    node.processor.interrupt().wake();
    idle();
    assert_eq!(node.application().halt.get(), Some(Halt::Clock));
    assert_eq!(result(node, sent), Err(RequestError::Lost(Lost::Halted)));
    assert_eq!(result(node, queued), Err(RequestError::Refused(Refused::Halted)));
    assert_eq!(result(node, expiring), Err(RequestError::Refused(Refused::Halted)));
    assert_eq!(plain(node).read(), Err(Refused::Halted));
}

#[test]
fn an_idle_node_asks_for_no_poll_before_its_next_deadline() {
    let (_, [_, follower, _]) = elect();
    idle();
    let next = follower.round()().unwrap();
    assert!(next - now() > ms(100), "{next:?}");
}

/// A node can move to another thread. RTIC needs this of a local resource.
const _: () = {
    const fn assert_send<T: Send>() {}
    type Link = MemoryTransport<'static, CriticalSectionRawMutex, 256, 16>;
    assert_send::<PlainNode<'static, PagedLog<Ram<2048, 8>, 4, 4, 256>, Link, Uptime>>();
};
