//! Which client gets which outcome, and when.

use quoring_core::sessions::{Session, SessionTable};
use quoring_core::{ClientId, LogIndex, RequestId, Term};

use super::*;

const CLIENT: ClientId = ClientId(7);

fn entry(term: u32, index: u64) -> EntryId {
    EntryId { term: Term(term), index: LogIndex(index) }
}

/// A request of the session that was opened by entry 3.
fn session(sequence: u32) -> RequestKey {
    of_session(CLIENT, sequence, if sequence == 0 { 2 } else { 3 })
}

fn of_session(client: ClientId, sequence: u32, table: u32) -> RequestKey {
    RequestKey { kind: Kind::Session, request: RequestId { client, sequence, session: table } }
}

fn stream(sequence: u32) -> RequestKey {
    RequestKey { kind: Kind::Stream, request: RequestId { client: ClientId(8), sequence, session: 0 } }
}

fn response(text: &str) -> Response {
    Response::new(text.as_bytes()).unwrap()
}

#[test]
fn a_request_is_completed_by_any_entry_that_contains_it() {
    let mut slots = [WaiterState::Free; 4];
    let mut table = WaiterTable::new(&mut slots);
    table.wait_for(0, Awaited::Entry(entry(1, 5)));
    table.wait_for(1, Awaited::Request(session(1)));
    table.wait_for(2, Awaited::Request(stream(1)));
    table.wait_for(3, Awaited::Request(session(2)));
    let completions = [
        (entry(2, 5), None, Ok(response("of another term")), 0),
        (entry(1, 6), Some(of_session(CLIENT, 1, 4)), Err(Lost::SessionExpired), 0),
        (entry(1, 6), Some(session(2)), Err(Lost::SessionExpired), 0b1000),
        (entry(1, 6), Some(session(1)), Ok(response("one")), 0b0010),
        (entry(1, 6), Some(session(1)), Ok(response("again")), 0),
        (entry(1, 6), Some(stream(1)), Ok(response("item")), 0b0100),
        (entry(1, 5), None, Ok(response("entry")), 0b0001),
    ];
    for (entry, request, outcome, woken) in completions {
        let woke = table.complete_entry(entry, request, outcome.as_ref().map_err(|lost| *lost));
        assert_eq!(woke.0, woken, "{outcome:?}");
    }
    let outcomes = [Ok(response("entry")), Ok(response("one")), Ok(response("item")), Err(Lost::SessionExpired)];
    (0..4).for_each(|slot| assert_eq!(table.outcome(slot), Some(outcomes[slot])));
    assert_eq!(table.awaiting_outcome, WakeSet::NONE);
}

#[test]
fn a_request_survives_loss_of_leadership_but_not_a_halt() {
    let mut slots = [WaiterState::Free; 3];
    let mut table = WaiterTable::new(&mut slots);
    table.wait_for(0, Awaited::Entry(entry(1, 5)));
    table.wait_for(1, Awaited::Request(session(1)));
    table.wait_for(2, Awaited::Request(stream(1)));
    assert_eq!(table.interrupt(&Interruption::Resigned).0, 0b001);
    assert_eq!((table.outcome(1), table.outcome(2)), (None, None));
    assert_eq!(table.interrupt(&Interruption::Halted).0, 0b110);
    let lost = [Lost::LeadershipLost, Lost::Halted, Lost::Halted];
    (0..3).for_each(|slot| assert_eq!(table.outcome(slot), Some(Err(lost[slot]))));
}

/// Scenario 52, every kind of waiter.
#[test]
fn a_restored_snapshot_completes_the_waits_for_what_it_covers() {
    let mut places = [Session::FREE; 2];
    let mut sessions = SessionTable::new(&mut places);
    sessions.process(LogIndex(3), &session(0).request);
    sessions.record_response(LogIndex(10), &session(4).request, &response("four"));

    let mut slots = [WaiterState::Free; 14];
    let mut table = WaiterTable::new(&mut slots);
    let (superseded, expired) = (Some(Err(Lost::Superseded)), Some(Err(Lost::SessionExpired)));
    table.wait_for(0, Awaited::Entry(entry(1, 20)));
    table.wait_for(1, Awaited::Entry(entry(1, 21)));
    table.wait_for_space(2);
    table.release(3);
    let requests = [
        (session(0), Some(Ok(Response::new(&[3, 0, 0, 0]).unwrap()))),
        (session(3), superseded),
        (session(4), Some(Ok(response("four")))),
        (session(5), None), // it may be in an entry after the snapshot
        (stream(1), superseded),
        (of_session(ClientId(9), 0, 2), None),
        (of_session(ClientId(9), 1, 2), expired),
        (of_session(CLIENT, 1, 20), expired), // opened by the last entry that the snapshot covers
        (of_session(CLIENT, 1, 21), None),
    ];
    (5..).zip(requests).for_each(|(slot, (request, _))| table.wait_for(slot, Awaited::Request(request)));
    let woken = table.interrupt(&Interruption::Restored(LogIndex(20), &sessions));
    let expected = [superseded, None, None, None, None].into_iter().chain(requests.map(|(_, outcome)| outcome));
    for (slot, outcome) in expected.enumerate() {
        assert_eq!((table.outcome(slot), woken.0 >> slot & 1 == 1), (outcome, outcome.is_some()), "slot {slot}");
    }
    assert_eq!((table.awaiting_outcome.count(), table.awaiting_space), (4, 1));
}
