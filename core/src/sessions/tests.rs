//! Tests of the session table against a model, and of its image against `drivers/SNAPSHOT.md`.

use std::collections::BTreeMap;
use std::vec::Vec;
use std::{format, vec};

use super::image::PIECE_LIMIT;
use super::*;
use crate::log::log_state::LogState;

const PAGE: &str = include_str!("../../../drivers/SNAPSHOT.md");
const EXPIRED: RequestAction = RequestAction::Respond(Err(Lost::SessionExpired));

fn with_slots(count: usize) -> SessionTable<'static> {
    SessionTable::new(vec![Session::FREE; count].leak())
}

fn request(client: u64, sequence: u32, session: u32) -> RequestId {
    RequestId { client: ClientId(client), sequence, session }
}

fn response(text: &str) -> Response {
    Response::new(text.as_bytes()).unwrap()
}

/// Returns the action for a request that is not applied, and gets this response.
fn responds(bytes: &[u8]) -> RequestAction {
    RequestAction::Respond(Ok(Response::new(bytes).unwrap()))
}

/// Returns a full table. Client `n` has opened its session with entry `n`.
fn with_sessions(count: u32) -> SessionTable<'static> {
    let mut table = with_slots(count as usize);
    (1..=count.into()).for_each(|client| open(&mut table, client, client, count));
    table
}

/// Opens a new session.
fn open(table: &mut SessionTable<'_>, index: u64, client: u64, limit: u32) {
    assert_eq!(table.process(LogIndex(index), &request(client, 0, limit)), responds(&index.to_le_bytes()[..4]));
}

/// Applies a new request in the client's current session.
fn apply(table: &mut SessionTable<'_>, index: u64, client: u64, sequence: u32, text: &str) {
    let opened = table.session_mut(ClientId(client)).unwrap().opened_at;
    let request = request(client, sequence, opened);
    assert_eq!(table.process(LogIndex(index), &request), RequestAction::Apply);
    table.record_response(LogIndex(index), &request, &response(text));
}

fn image(table: &SessionTable<'_>) -> Vec<u8> {
    image_with(table, &LogState::EMPTY)
}

fn image_with(table: &SessionTable<'_>, log: &LogState) -> Vec<u8> {
    // Space for some pieces, but not for all.
    let mut buffer = [0xAA; 2 * PIECE_LIMIT];
    let (mut bytes, mut pieces) = (Vec::new(), 0);
    while let written @ [_, ..] = table.write_image(log, &mut pieces, &mut buffer) {
        bytes.extend_from_slice(written);
    }
    assert_eq!((pieces, bytes.len() as u64), (table.len + 1, table.image_len(log)));
    bytes
}

/// Restores an image as part of a snapshot up to `last`. Returns the bytes after it.
fn read<'b>(table: &mut SessionTable<'_>, last: u64, bytes: &'b [u8]) -> Option<&'b [u8]> {
    let (head, mut rest) = bytes.split_first_chunk()?;
    let count = session_count(*head, bytes.len() as u64)?;
    table.begin_restore(count).then_some(())?;
    for _ in 0..count {
        let (item, after) = rest.split_first_chunk()?;
        let (response, after) = after.split_at_checked(response_len(item))?;
        table.restore_session(LogIndex(last), item, response).then_some(())?;
        rest = after;
    }
    Some(rest)
}

#[test]
fn a_repeated_request_gets_the_first_response() {
    let mut table = with_sessions(2);
    apply(&mut table, 3, 1, 1, "first");
    assert_eq!(table.process(LogIndex(4), &request(1, 0, 2)), responds(&[1, 0, 0, 0]), "opening it again keeps it");
    (5..7).for_each(|index| assert_eq!(table.process(LogIndex(index), &request(1, 1, 1)), responds(b"first")));
    // The client may skip numbers.
    apply(&mut table, 7, 1, u32::MAX, "last");
    assert_eq!(table.process(LogIndex(8), &request(1, 1, 1)), RequestAction::Respond(Err(Lost::Superseded)));
    assert_eq!(table.process(LogIndex(9), &request(1, u32::MAX, 1)), responds(b"last"));
    // After 2^32 entries, the low half of the index identifies the session.
    let far = 1 << 32 | 10;
    open(&mut table, far, 6, 1);
    apply(&mut table, far + 1, 6, 1, "far");
    assert_eq!(table.process(LogIndex(far + 2), &request(6, 1, 10)), responds(b"far"));
}

/// Otherwise the requests of an expired session would be new ones, after a late copy of the request
/// that opened it.
#[test]
fn an_expired_session_stays_expired() {
    let mut table = with_sessions(2);
    open(&mut table, 3, 3, 2);
    assert_eq!(table.outcome(LogIndex(3), &request(1, 2, 1)), Some(Err(Lost::SessionExpired)));
    // A new session may still be opened, and this node may lag behind the entry that opened one.
    assert_eq!([request(9, 0, 2), request(9, 2, 4)].map(|request| table.outcome(LogIndex(3), &request)), [None; 2]);
    open(&mut table, 4, 1, 2);
    for sequence in [1, 2, u32::MAX] {
        assert_eq!(table.process(LogIndex(5), &request(1, sequence, 1)), EXPIRED);
    }
    assert_eq!(table.process(LogIndex(6), &request(9, 0, u32::MAX)), RequestAction::TooManySessions(u32::MAX));
}

/// The sessions according to the model, by client: the last request, the entry that used the
/// session last, the response, and the entry that opened it.
type Model = BTreeMap<u64, (u32, u64, Response, u32)>;

/// Opening a session and applying a request count as use; a repeated request does not. All nodes
/// must expire the same sessions, so the opening entry specifies how many are kept.
fn model(model: &mut Model, slots: usize, index: u64, request: &RequestId, response_text: &Response) -> RequestAction {
    let (client, limit) = (request.client.0, request.session as usize);
    match (request.sequence, model.get_mut(&client)) {
        (0, _) if limit == 0 => EXPIRED,
        (0, _) if limit > slots => RequestAction::TooManySessions(request.session),
        (0, _) => {
            let session = model.entry(client).or_insert((0, index, Response::EMPTY, index as u32));
            session.1 = index;
            let opened_at = session.3;
            while model.len() > limit {
                let oldest = *model.iter().min_by_key(|(_, session)| session.1).unwrap().0;
                model.remove(&oldest);
            }
            responds(&opened_at.to_le_bytes())
        }
        (_, Some((.., opened))) if *opened != request.session => EXPIRED,
        (_, None) => EXPIRED,
        (sequence, Some((last, _, kept, _))) if sequence == *last => RequestAction::Respond(Ok(*kept)),
        (sequence, Some((last, ..))) if sequence < *last => RequestAction::Respond(Err(Lost::Superseded)),
        (sequence, Some(session)) => {
            *session = (sequence, index, *response_text, session.3);
            RequestAction::Apply
        }
    }
}

#[test]
fn the_table_and_its_image_match_the_model() {
    for seed in 0..60_u64 {
        let mut state = seed;
        let mut below = move |bound: u64| {
            state = state.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1_442_695_040_888_963_407);
            (state >> 33) % bound
        };
        let slots = seed as usize % 6;
        let (mut table, mut other, mut expected) = (with_slots(slots), with_slots(slots + 2), Model::new());
        for index in 1..600 {
            let opens = below(3) == 0;
            let sequence = if opens { 0 } else { 1 + below(index / 40 + 2) as u32 };
            let limit = if below(4) == 0 { below(slots as u64 + 2) } else { slots as u64 };
            let client = 1 + below(9);
            // Sometimes use the id of an earlier session.
            let stale = u32::from(below(8) == 0);
            let known = expected.get(&client).map_or(0, |session| session.3.saturating_sub(stale));
            let request = request(client, sequence, if opens { limit as u32 } else { known });
            let response_text = response(&format!("{index}")[..below(4).min(format!("{index}").len() as u64) as usize]);
            let action = table.process(LogIndex(index), &request);
            assert_eq!(action, model(&mut expected, slots, index, &request, &response_text), "seed {seed}, {index}");
            if action == RequestAction::Apply {
                table.record_response(LogIndex(index), &request, &response_text);
            }
            let entry = |it: &Session| (it.client.0, (it.sequence, it.last_used.0, it.response, it.opened_at));
            let known: Model = table.sessions().iter().map(entry).collect();
            assert_eq!((&known, table.len), (&expected, expected.len()), "seed {seed}, {index}: {request:?}");
            let bytes = image(&table);
            assert_eq!(read(&mut other, index, &[&bytes[..], b"state"].concat()), Some(&b"state"[..]));
            assert_eq!(image(&other), bytes);
            for client in (1..10).map(ClientId) {
                let position = table.sessions().iter().position(|session| session.client == client);
                assert_eq!((table.position(client), other.position(client)), (position, position));
            }
        }
    }
}

#[test]
fn the_image_matches_the_documented_bytes() {
    let bytes = |block: &str| {
        let lines = block.split_once("```").unwrap().0.lines().skip(1);
        let digits: Vec<_> = lines.flat_map(str::chars).filter_map(|digit| digit.to_digit(16)).collect();
        digits.chunks(2).map(|pair| (pair[0] * 16 + pair[1]) as u8).collect()
    };
    let vectors: Vec<Vec<u8>> = PAGE.split("```vector ").skip(1).map(bytes).collect();
    let mut table = with_slots(2);
    assert_eq!((image(&table), vectors.len()), (vectors[0].clone(), 3));
    #[cfg(feature = "versions")]
    {
        // Capability 4, command version 3, and 1 s.
        let log = LogState::decode(&[4, 3, 0, 0, 0x40, 0x42, 0x0F, 0, 0, 0, 0, 0]);
        if cfg!(feature = "time") {
            assert_eq!(image_with(&table, &log), vectors[2]);
        }
        let head = *vectors[2].first_chunk().unwrap();
        assert_eq!((session_count(head, 15), has_log_state(head)), (Some(0), true));
        assert_eq!(LogState::decode(vectors[2][IMAGE_HEADER..].first_chunk().unwrap()), log);
    }
    open(&mut table, 9, 0x0200_0000_0700_0001, 2);
    open(&mut table, 10, 0x0100_0000_0300_0002, 2);
    apply(&mut table, 12, 0x0100_0000_0300_0002, 5, "on");
    assert_eq!(image(&table), vectors[1]);
    let sessions = table.sessions().to_vec();
    table.len = 0;
    assert_eq!(read(&mut table, 12, &vectors[1]), Some(&b""[..]));
    assert_eq!(table.sessions(), sessions);
}

fn with_byte(bytes: &[u8], at: usize, byte: u8) -> Vec<u8> {
    [&bytes[..at], &[byte], &bytes[at + 1..]].concat()
}

#[test]
fn an_invalid_image_is_refused() {
    let mut table = with_slots(2);
    open(&mut table, 3, 1, 2);
    open(&mut table, 4, 2, 2);
    apply(&mut table, 5, 2, 1, "on");
    let good = image(&table);
    let mut refuses = |last: u64, bytes: &[u8], why: &str| assert_eq!(read(&mut table, last, bytes), None, "{why}");
    refuses(4, &good, "used after the end of the log");
    (0..good.len()).for_each(|len| refuses(5, &good[..len], "truncated"));
    let damaged = |at, byte| with_byte(&good, at, byte);
    let second = IMAGE_HEADER + SESSION_HEADER;
    refuses(5, &damaged(0, 5), "another version");
    refuses(5, &damaged(2, 1), "a count that is too large");
    refuses(5, &damaged(second, 1), "two sessions of one client");
    refuses(5, &damaged(IMAGE_HEADER + 16, 0), "used before the log");
    refuses(5, &damaged(IMAGE_HEADER + 8, 4), "opened after its last use");
    refuses(5, &damaged(IMAGE_HEADER + 8, 0), "opened before the log");
    refuses(5, &damaged(IMAGE_HEADER + 16, 5), "two sessions used by one entry");
    refuses(5, &[&damaged(second + 24, 33)[..], &[0; 40]].concat(), "a response that is too long");
    assert_eq!(read(&mut table, 5, &good), Some(&b""[..]));
    assert!(!with_slots(1).begin_restore(2), "more sessions than memory");
}

#[test]
fn any_two_sessions_with_one_last_use_are_refused() {
    let good = image(&with_sessions(6));
    for (earlier, later) in (0..6).flat_map(|later| (0..later).map(move |earlier| (earlier, later))) {
        let bytes = with_byte(&good, IMAGE_HEADER + earlier * SESSION_HEADER + 16, later as u8 + 1);
        assert_eq!(read(&mut with_slots(6), 6, &bytes), None, "{earlier} and {later}");
    }
}

/// Snapshots from a damaged medium may contain any bytes.
#[test]
fn no_image_causes_a_panic() {
    let (good, mut table) = (image(&with_sessions(3)), with_slots(3));
    for (at, byte) in (0..good.len()).flat_map(|at| (0..=255).map(move |byte| (at, byte))) {
        read(&mut table, 3, &with_byte(&good, at, byte));
        assert!(table.len <= 3);
    }
}

#[test]
fn an_inquiry_changes_nothing_and_only_its_own_entry_says_that_a_request_is_missing() {
    let mut slots = [Session::FREE; 1];
    let mut table = SessionTable::new(&mut slots);
    let request = RequestId { client: ClientId(1), sequence: 1, session: 5 };
    table.process(LogIndex(5), &RequestId { sequence: 0, session: 1, ..request });
    let inquiries = [Inquiry::Odd, Inquiry::Even].map(|inquiry| inquiry.about(request));
    for inquiry in &inquiries {
        assert_eq!(table.outcome(LogIndex(5), inquiry), None);
        assert_eq!(table.process(LogIndex(6), inquiry), RequestAction::Respond(Err(Lost::NotStored)));
    }
    assert!(table.last_uses().eq([(request.client, LogIndex(5))]));
    assert_eq!(table.process(LogIndex(7), &request), RequestAction::Apply);
    table.record_response(LogIndex(7), &request, &b"done".into());
    for inquiry in &inquiries {
        assert_eq!(table.outcome(LogIndex(7), inquiry), Some(Ok(b"done".into())));
    }
}

#[test]
fn a_node_that_lags_behind_the_opening_does_not_call_the_session_expired() {
    let table = SessionTable::new(&mut []);
    for opened_at in [5, 1 << 30, 1 << 31, 3 << 30, 1 << 32] {
        let request = RequestId { client: ClientId(1), sequence: 1, session: opened_at as u32 };
        for request in [request, Inquiry::Odd.about(request), Inquiry::Even.about(request)] {
            assert_eq!(table.outcome(LogIndex(opened_at - 1), &request), None);
            assert_eq!(table.outcome(LogIndex(opened_at + 1), &request), Some(Err(Lost::SessionExpired)));
        }
    }
}
