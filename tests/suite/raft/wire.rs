//! The format of `core/WIRE.md`. The test vectors of that page are encoded and decoded, and damaged
//! in every way that a link can damage them.

use std::ops::Range;

use quoring_core::wire::*;
use quoring_core::{
    Capabilities, ClientId, ClusterId, EntryId, Fingerprint, LogIndex, Members, Recovery, Rejection, RequestId,
    Snapshot, Term,
};
use quoring_ring::{Checksum, DEFAULT_CRC32C, Kind, Record, Records};
use quoring_tests::{
    Cluster, Id, Random, Settings, THREE, append_ok, encode, item, members, node, request, set, term_record,
};

const PAGE: &str = include_str!("../../../core/WIRE.md");
const CLUSTER: ClusterId = ClusterId(0xC0_FFEE);

/// The places of the vectors of appends with records.
const WITH_RECORDS: [usize; 3] = [5, 26, FIRST_WITH_GENERATIONS];
/// The place of the first vector of the section on generations.
const FIRST_WITH_GENERATIONS: usize = 28;

fn envelope(id: Id) -> Envelope {
    Envelope { cluster: CLUSTER, bootstrap_id: 0, ..quoring_tests::envelope(id) }
}

/// Returns the test vectors of the page: title and bytes.
fn vectors() -> Vec<(&'static str, Vec<u8>)> {
    let blocks = PAGE.split("```vector ").skip(1).filter_map(|block| block.split_once("```")?.0.split_once('\n'));
    let digits = |text: &str| Vec::from_iter(text.chars().filter_map(|digit| digit.to_digit(16)));
    let bytes = |text| Vec::from_iter(digits(text).chunks(2).map(|pair| (pair[0] * 16 + pair[1]) as u8));
    blocks.map(|(title, text)| (title, bytes(text))).collect()
}

/// Decodes a message at the receiver of a vector.
fn error(vector: &[u8], message: &[u8]) -> Option<FrameError> {
    envelope(vector[7]).decode(message).err()
}

/// Returns the id of a client in incarnation 3 of node 2.
fn client(number: u64) -> ClientId {
    ClientId(2 << 56 | 3 << 24 | number)
}

/// Returns a batch of two forwarded commands: one of a stream, and one of a session.
fn forwarded_commands() -> Vec<u8> {
    let (stream, session) = (request(client(1), 4), request(client(2), 9));
    [item(Kind::Stream, true, stream, b"on"), item(Kind::Session, false, session, b"off")].concat()
}

/// Returns the messages of the vectors, whose titles name sender and term.
fn messages<'b>(records: [&'b [u8]; 3], items: &'b [u8]) -> Vec<Message<'b>> {
    let (number, bootstrap_id, challenge) = (0x0A0B_0C0D, 0xB1A7, 0x0102_0305);
    let (last, pipeline, nonce) = (LogIndex(9), number, number);
    let request = VoteRequest { term: Term(7), last, last_term: Term(5) };
    let vote = VoteResponse { term: Term(7), granted: true };
    let prev_fingerprint = Fingerprint { term: Term(5), checksum: 0x0D0E_0F0A };
    let append = |records: &'b [u8]| {
        let (commit, respond, plain) = (LogIndex(8), records.is_empty(), quoring_tests::append(9, pipeline, records));
        Message::Append(Append { prev_fingerprint, is_acknowledged: true, commit, respond, ..plain })
    };
    let entry = EntryId { term: Term(5), index: last };
    let joint = Members { outgoing: set(&[0, 1]), ..members(&[1, 2], &[]) };
    let (checksum, members) = (0x98614D82, joint.with_learner(node(3)));
    let snapshot = Snapshot { last: entry, length: 24, checksum, bootstrap_id: 1.try_into().unwrap(), members };
    let confirm = ConfirmLeadership { round: number, capabilities: Capabilities::CLIENTS, promise: 1_000_000 };
    let read = ReadIndexRequest { incarnation: 3, round: 5 };
    let opening = Forward { client: client(1), first: 0, capabilities: Capabilities::CLIENTS, items: &[] };
    let taken = ForwardResponse { client: client(1), next: 6, state: ForwardOutcome::Open };
    let state = Recover { nonce, bootstrap_id, members: joint, last: entry, is_recovering: true };
    let refusal = AppendRefusal { pipeline, credit: 4096, refused: last, hint: LogIndex(6), hint_term: Term(4) };
    let witness = WitnessResponse { nonce, bootstrap_id, challenge, term: Term(6), vote: Some(node(1)) };
    let chunk = InstallSnapshot { snapshot, offset: 0, pipeline, data: b"state of nodes, " };
    let round = ConfirmLeadership { round: 5, capabilities: Capabilities::from_bits(9), ..confirm };
    let of_leader = u32::from_le_bytes([5 << 5 | 0x1C, 0, 1, 2]);
    vec![
        Message::PreVote(request),
        Message::Vote(request),
        Message::PreVoteResponse(vote),
        Message::VoteResponse(VoteResponse { term: Term(8), granted: false }),
        append(&[]),
        append(records[0]),
        append_ok(pipeline, 9, 11),
        Message::AppendRefusal(refusal),
        Message::InstallSnapshot(chunk),
        Message::SnapshotResponse(SnapshotResponse { pipeline, last, received: 16 }),
        Message::ConfirmLeadership(ConfirmLeadership { promise: 0, ..confirm }),
        Message::ConfirmLeadershipResponse(confirm),
        Message::ReadIndex(read),
        Message::ReadIndexResponse(ReadIndexResponse { read, index: last }),
        Message::TimeoutNow(TimeoutNow { last }),
        Message::TimeoutNow(TimeoutNow { last }.with_release()),
        Message::TransferVote(VoteRequest { term: Term(8), last, last_term: Term(7) }),
        Message::Forward(opening),
        Message::Forward(Forward { first: 4, items, ..opening }),
        Message::ForwardResponse(taken),
        Message::ForwardResponse(ForwardResponse { next: 4, state: ForwardOutcome::Rejected(Rejection(9)), ..taken }),
        Message::Recover(state),
        Message::RecoverResponse(Recover { is_recovering: false, ..state }),
        Message::DuplicateId(42),
        Message::WitnessRequest(WitnessRequest { nonce, bootstrap_id, adopted: challenge }),
        Message::WitnessResponse(witness),
        append(records[1]),
        Message::VoteResponse(vote),
        append(records[2]),
        Message::RecoverResponse(Recover { is_recovering: false, ..state }),
        Message::InstallSnapshot(chunk),
        append_ok(1 << 24 | 5, 9, 11),
        Message::ConfirmLeadership(round),
        Message::ConfirmLeadershipResponse(ConfirmLeadership { round: 1 << 24 | 5, ..round }),
        Message::PreVoteResponse(VoteResponse { term: Term(8), ..vote }),
        Message::VoteResponse(vote),
        Message::Forward(Forward { capabilities: Capabilities::from_bits(0x2F), ..opening }),
        Message::WitnessRequest(WitnessRequest { nonce: of_leader, bootstrap_id, adopted: challenge }),
        Message::WitnessResponse(WitnessResponse {
            nonce: of_leader,
            challenge: challenge + 2,
            term: Term(7),
            ..witness
        }),
        Message::Vote(VoteRequest { last: LogIndex(1 << 56 | 9), ..request }),
        Message::Vote(VoteRequest { last: LogIndex(0x01_83_09 << 40 | 9), ..request }),
    ]
}

/// Returns the place of the mark: the bytes about generations that are no part of a [`Message`].
fn mark(message: &[u8]) -> Range<usize> {
    match message[4] & 31 {
        3 => 21..24,
        8 => 72..75,
        19 => 41..44,
        22 => 33..36,
        23 => 29..32,
        _ => 0..0,
    }
}

/// Checks that nodes have sent what is new in these vectors, in the same place of the same kind.
fn assert_sent(cluster: &Cluster, vectors: &[(&str, Vec<u8>)]) {
    // Whether a signed number repeats the one at this offset of a request of this kind.
    let repeats = |kind: u8, at: usize, signed: &[u8], signature: u8| {
        let number = [signed[0], signed[1], signed[2], signed[3] ^ signature];
        cluster.sent.iter().any(|message| message.bytes[4] & 31 == kind && message.bytes[at..].starts_with(&number))
    };
    for (title, bytes) in vectors {
        let field = match bytes[4] & 31 {
            2 => 23..24,
            10 => 24..28,
            21 => 18..20,
            _ => mark(bytes),
        };
        let is_alike = |sent: &[u8]| match bytes[4] & 31 {
            // The last record, from its length on.
            5 => sent.ends_with(&bytes[bytes.len() - 20..]),
            6 => repeats(5, 36, &sent[32..36], bytes[35]),
            11 => repeats(10, 16, &sent[16..20], bytes[19]),
            // Nodes may have more capabilities than the vector.
            16 => sent[36] & bytes[36] == bytes[36],
            21 if sent[16] & 31 != bytes[16] & 31 => false,
            _ => !field.is_empty() && sent[field.clone()] == bytes[field.clone()],
        };
        let mut sent = cluster.sent.iter().map(|message| &message.bytes);
        assert!(sent.any(|sent| sent[4] == bytes[4] && sent[6..8] == bytes[6..8] && is_alike(sent)), "{title}");
    }
}

/// Returns the length of the message without the records or the snapshot data.
fn fixed_length(message: &[u8]) -> usize {
    match message[4] & 31 {
        5 => APPEND_HEADER,
        8 => CHUNK_HEADER,
        _ => message.len(),
    }
}

/// Returns the message with a changed byte and a matching checksum.
pub(crate) fn with_byte(bytes: &[u8], at: usize, value: u8) -> Vec<u8> {
    let (mut changed, end) = (bytes.to_vec(), if bytes[4] & 31 == 16 { FORWARD_HEADER } else { fixed_length(bytes) });
    changed[at] = value;
    [&DEFAULT_CRC32C(0, &changed[4..end]).to_le_bytes(), &changed[4..]].concat()
}

fn assert_refused(vector: &[u8], at: usize, value: u8, why: FrameError) {
    assert_eq!(error(vector, &with_byte(vector, at, value)), Some(why), "{value} at {at} of {vector:02x?}");
}

/// Checks that `is_valid` refuses the bytes with any one or two of the first bits flipped.
fn assert_flips_are_detected(title: &str, mut bytes: Vec<u8>, bits: usize, is_valid: impl Fn(&[u8]) -> bool) {
    for (first, second) in (0..bits).flat_map(|first| (first..bits).map(move |second| (first, second))) {
        let flip = |bytes: &mut [u8]| {
            bytes[first / 8] ^= 1 << (first % 8);
            bytes[second / 8] ^= u8::from(first != second) << (second % 8);
        };
        flip(&mut bytes);
        assert!(!is_valid(&bytes), "{title}, bits {first} and {second}");
        flip(&mut bytes);
    }
    assert!(is_valid(&bytes));
}

#[test]
fn the_page_shows_the_bytes_of_a_probe() {
    let hex = RequestId { client: client(1), ..RequestId::PROBE }.encode().map(|byte| format!("{byte:02x}"));
    assert!(PAGE.contains(&format!("`{} {} {}`", hex[..8].concat(), hex[8..12].concat(), hex[12..].concat())));
}

#[test]
fn the_vectors_of_the_page_match_the_code() {
    let (vectors, items) = (vectors(), forwarded_commands());
    let messages = messages(WITH_RECORDS.map(|place| &vectors[place].1[APPEND_HEADER..]), &items);
    assert_eq!(vectors.len(), messages.len());
    for (place, ((title, bytes), message)) in vectors.iter().zip(messages).enumerate() {
        let (from, to) = (bytes[6], bytes[7]);
        let decoded = envelope(to).decode(bytes).unwrap_or_else(|error| panic!("{title}: {error}"));
        assert!(title.contains(&format!("from {} to {to} in term {}:", decoded.from, decoded.term)), "{title}");
        assert_eq!(decoded.message, message, "{title}");
        let encode = |len| {
            let mut buffer = vec![0xAA; len];
            envelope(from).encode(node(to), decoded.term, &message, &mut buffer).map(|len| buffer[..len].to_vec())
        };
        let encoded = encode(128).expect("it fits");
        assert!((0..=encoded.len()).all(|len| encode(len).is_some() == (len == encoded.len())), "{title}");
        // Only a node writes marks, so the next test checks them.
        let marked = mark(bytes).filter(|_| place >= FIRST_WITH_GENERATIONS);
        let bytes = marked.fold(bytes.clone(), |bytes, at| with_byte(&bytes, at, 0));
        // A vote of kind 23 repeats the last entry and the instance number of the request.
        let request = &vectors[1].1;
        match bytes[4] & 31 {
            23 => assert_eq!((&bytes[HEADER..28], bytes[28]), (&request[HEADER..28], request[5]), "{title}"),
            _ => assert_eq!(encoded, bytes[..fixed_length(&bytes)], "{title}"),
        }
    }
}

#[test]
fn nodes_send_generations_where_the_vectors_have_them() {
    let vectors = vectors();
    let (of_nodes, of_witness) = vectors[FIRST_WITH_GENERATIONS..].split_last_chunk::<4>().unwrap();

    let mut cluster = Cluster::started(Settings { lease_drift: Some(200), ..THREE });
    cluster.play("wait 2000; elect 1; replace 2; run 5000");
    cluster.call(2, |raft, now| raft.open_forwarder(now)).unwrap();
    cluster.play("read 1; run 500; crash 2; propose 1 x; run 500; save 1; purge 1");
    cluster.play("restart 0 1; start 2; wait 2000; elect 1; run 2000");
    assert_sent(&cluster, of_nodes);

    let mut cluster = Cluster::started(Settings { witness: Some(2), ..THREE });
    // The first witness is blank, too, and gets generation 1.
    cluster.play("elect 0; run 5000; replace 1; run 20000; transfer 0 to 1; run 1000");
    cluster.replace_witness(0x5678);
    // The cluster does not record the messages of its witness.
    let mut responses = Vec::new();
    cluster.run_losing(10_000, |message| {
        responses.extend((message.from == 2).then(|| message.clone()));
        false
    });
    cluster.sent.extend(responses);
    cluster.play("crash 0; run 10000");
    assert_sent(&cluster, of_witness);
}

#[test]
fn an_append_contains_the_records_of_the_log() {
    let (session, stream) = (request(client(1), 5), request(client(2), 0));
    let named = [[&session.encode()[..], b"on"].concat(), [&stream.encode()[..], b"off"].concat()];
    let expected = [
        [(Kind::NoOp, 10, &b""[..]), (Kind::Command, 11, b"on")],
        [(Kind::Session, 10, &named[0]), (Kind::Stream, 11, &named[1])],
        [(Kind::NoOp, 10, &[1]), (Kind::Capabilities, 11, &[8, 0, 0, 0, 2, 1])],
    ];
    for (place, expected) in WITH_RECORDS.into_iter().zip(expected) {
        let (bytes, checksum) = (&vectors()[place].1[APPEND_HEADER..], Checksum::new(CLUSTER.0, DEFAULT_CRC32C));
        let records: Vec<_> = Records::new(bytes).map(|record| record.expect("whole records")).collect();
        let found = Vec::from_iter(records.iter().map(|it| (it.header.kind, it.header.index_low, it.payload)));
        assert_eq!(found, expected);
        // The checksum includes the high half of the index.
        assert!(records.iter().all(|record| checksum.verify(record, 0).is_ok() && checksum.verify(record, 1).is_err()));
    }
    assert_eq!(RequestId::decode(&named[0]), Some((session, &b"on"[..])));
}

#[test]
fn a_forward_contains_the_payloads_of_the_entries() {
    let bytes = forwarded_commands();
    let mut items = Items::new(&bytes);
    let mut next = || items.next().map(|item| (item.kind, item.more, RequestId::decode(item.payload).unwrap()));
    assert_eq!(next(), Some((Kind::Stream, true, (request(client(1), 4), &b"on"[..]))));
    assert_eq!(next(), Some((Kind::Session, false, (request(client(2), 9), &b"off"[..]))));
    assert_eq!((next(), items.rest()), (None, 0));
    assert_eq!((client(1).node(), client(1).incarnation()), (Some(node(2)), 3));
}

/// No command of the message is accepted if one of them is malformed.
#[test]
fn a_forward_with_a_malformed_command_is_refused_as_a_whole() {
    let valid = forwarded_commands();
    let error = |items: &[u8]| {
        let forward = Forward { client: client(1), first: 4, capabilities: Capabilities::NONE, items };
        envelope(1).decode(&encode(envelope(2), 1, 7, &Message::Forward(forward))).err()
    };
    assert_eq!(error(&valid), None);
    for cut in (1..valid.len()).filter(|&cut| cut != 22) {
        assert_eq!(error(&valid[..cut]), Some(FrameError::Malformed), "cut to {cut}");
    }
    // The second command is longer than the message, or has another kind or unknown flags.
    let kinds = (0..=u8::MAX).filter(|&kind| kind != Kind::Session as u8 && kind != Kind::Stream as u8);
    for (at, value) in kinds.map(|kind| (24, kind)).chain((2..=u8::MAX).map(|flags| (25, flags))).chain([(23, 0xFF)]) {
        let items = [&valid[..at], &[value], &valid[at + 1..]].concat();
        assert_eq!(error(&items), Some(FrameError::Malformed), "{value} at {at}");
    }
}

#[test]
fn messages_of_a_wrong_length_are_refused() {
    for (title, bytes) in vectors() {
        let longer = [&bytes[..], &[0; 20]].concat();
        for len in (0..longer.len()).filter(|&len| len != bytes.len()) {
            assert_eq!(error(&bytes, &longer[..len]), Some(FrameError::Length), "{title}, {len} bytes");
        }
    }
}

#[test]
fn one_or_two_flipped_bits_in_a_message_are_detected() {
    for (title, bytes) in vectors() {
        let is_valid = |message: &[u8]| error(&bytes, message).is_none();
        assert_flips_are_detected(title, bytes.clone(), fixed_length(&bytes) * 8, is_valid);
    }
}

/// The message itself may be valid, but the record is not.
#[test]
fn a_flipped_bit_in_a_record_is_detected() {
    let bytes = &vectors()[WITH_RECORDS[0]].1;
    let checksum = Checksum::new(CLUSTER.0, DEFAULT_CRC32C);
    for bit in APPEND_HEADER * 8..bytes.len() * 8 {
        let mut broken = bytes.clone();
        broken[bit / 8] ^= 1 << (bit % 8);
        let message = envelope(2).decode(&broken).expect("the header is intact");
        let Message::Append(append) = message.message else { panic!("the message is no append") };
        let whole = Records::new(append.records)
            .filter(|record| record.is_ok_and(|record| checksum.verify(&record, 0).is_ok()));
        assert!(whole.count() < 2, "bit {bit}");
    }
}

/// The store returns what its medium holds, and nothing but the checksum of a vote can reveal an
/// error.
#[test]
fn one_or_two_flipped_bits_in_a_stored_vote_are_detected() {
    let is_taken = |record: Record<'_>| Recovery::new(quoring_tests::CLUSTER, DEFAULT_CRC32C).record(&record).is_ok();
    assert_flips_are_detected("a vote", term_record(5, true), 128, |bytes| Record::parse(bytes).is_ok_and(is_taken));
}

#[test]
fn messages_of_other_clusters_versions_kinds_and_nodes_are_refused() {
    for (title, bytes) in vectors() {
        let foreign = Envelope { cluster: ClusterId(CLUSTER.0 ^ 1), ..envelope(bytes[7]) };
        assert_eq!(foreign.decode(&bytes), Err(FrameError::Cluster(CLUSTER)), "{title}");
        assert_eq!(envelope(3).decode(&bytes), Err(FrameError::Address), "{title}, for another node");
        assert_eq!(envelope(bytes[6]).decode(&bytes), Err(FrameError::Address), "{title}, from the receiver itself");
        let others = (0..8).filter(|&other| other != VERSION);
        others.for_each(|other| assert_refused(&bytes, 4, other << 5 | bytes[4] & 31, FrameError::Version(other)));
        (24..32).chain([0]).for_each(|kind| assert_refused(&bytes, 4, VERSION << 5 | kind, FrameError::Malformed));
        (32..=u8::MAX).for_each(|from| assert_refused(&bytes, 6, from, FrameError::Address));
    }
}

#[test]
fn unknown_flags_and_outcomes_are_refused_and_reserved_fields_are_ignored() {
    let vectors = vectors();
    // The place of a vector and of a field, and its highest value.
    for (vector, at, highest) in [(2, 20, 1), (3, 20, 1), (4, 42, 3), (5, 42, 3), (21, 40, 3), (22, 40, 3)] {
        (highest + 1..=u8::MAX).for_each(|flags| assert_refused(&vectors[vector].1, at, flags, FrameError::Malformed));
    }
    // The upper bytes of the flags. Only the kinds 3 and 19 have a mark there.
    for (vector, upper) in [(3, 21..24), (4, 43..44), (5, 43..44), (21, 41..44)] {
        upper.for_each(|at| assert_refused(&vectors[vector].1, at, 1, FrameError::Malformed));
    }
    (5..=u8::MAX).for_each(|outcome| assert_refused(&vectors[19].1, 28, outcome, FrameError::Malformed));
    for (vector, at) in [(7, 44), (9, 36), (8, 72), (19, 30), (19, 31), (19, 29), (2, 21), (22, 41)] {
        let (title, bytes) = &vectors[vector];
        assert_eq!(envelope(bytes[7]).decode(&with_byte(bytes, at, 0xFF)), envelope(bytes[7]).decode(bytes), "{title}");
    }
}

#[test]
fn random_bytes_cause_no_panic() {
    let mut random = Random::new(1);
    for round in 0..100_000_u32 {
        let mut bytes: Vec<u8> = (0..random.below(120)).map(|_| random.word() as u8).collect();
        // Half of the messages are valid up to the checksum.
        if round % 2 == 0 && bytes.len() >= HEADER {
            bytes[4..12].copy_from_slice(&[VERSION << 5 | random.below(21) as u8, 0, 1, 2, 0xEE, 0xFF, 0xC0, 0]);
        }
        assert!(envelope(2).decode(&bytes).is_err());
    }
}
