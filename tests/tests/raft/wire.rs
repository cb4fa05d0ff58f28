//! The format of `core/WIRE.md`. The test vectors of that page are encoded and decoded, and damaged
//! in every way that a link can damage them.

use quoring_core::wire::{
    APPEND_HEADER, Append, AppendRefusal, AppendResponse, CHUNK_HEADER, ConfirmLeadership, Envelope, FORWARD_HEADER,
    Forward, ForwardOutcome, ForwardResponse, FrameError, HEADER, InstallSnapshot, Item, Items, Message,
    ReadIndexRequest, ReadIndexResponse, Recover, SnapshotResponse, TimeoutNow, VERSION, VoteRequest, VoteResponse,
    WitnessRequest, WitnessResponse,
};
use quoring_core::{
    Capabilities, ClientId, ClusterId, EntryId, Fingerprint, LogIndex, Members, NodeId, NodeSet, Recovery, Rejection,
    RequestId, Snapshot, Term,
};
use quoring_ring::{Checksum, DEFAULT_CRC32C, Header, Kind, Record, Records};
use quoring_tests::random::Random;

const PAGE: &str = include_str!("../../../core/WIRE.md");
const CLUSTER: ClusterId = ClusterId(0xC0_FFEE);

/// The challenge of the witness.
const CHALLENGE: u32 = 0x0102_0305;

fn envelope(node: u8) -> Envelope {
    Envelope {
        cluster: CLUSTER,
        bootstrap_id: 0,
        node: NodeId::new(node).expect("0..=31"),
        instance: 0,
        crc: DEFAULT_CRC32C,
    }
}

/// Returns the test vectors of the page: title and bytes.
fn vectors() -> Vec<(String, Vec<u8>)> {
    let blocks = PAGE.split("```vector ").skip(1).filter_map(|block| block.split_once("```")?.0.split_once('\n'));
    let bytes = |text: &str| -> Vec<u8> {
        let digits: Vec<_> = text.chars().filter(char::is_ascii_hexdigit).collect();
        digits
            .chunks(2)
            .map(|pair| u8::from_str_radix(&pair.iter().collect::<String>(), 16).expect("hex digits"))
            .collect()
    };
    blocks.map(|(title, text)| (title.into(), bytes(text))).collect()
}

/// Returns the id of a client in incarnation 3 of node 2.
fn client(number: u64) -> ClientId {
    ClientId(2 << 56 | 3 << 24 | number)
}

fn item(kind: Kind, more: bool, request: RequestId, command: &[u8]) -> Vec<u8> {
    let mut bytes = [0; 64];
    let len = Item::encode(kind, more, &request.encode(), command, &mut bytes).expect("it fits");
    bytes[..len].to_vec()
}

/// Returns a batch of two forwarded commands: one of a stream, and one of a session.
fn forwarded_commands() -> Vec<u8> {
    let (stream, session) = (request(client(1), 4), request(client(2), 9));
    [item(Kind::Stream, true, stream, b"on"), item(Kind::Session, false, session, b"off")].concat()
}

const fn request(client: ClientId, sequence: u32) -> RequestId {
    RequestId { client, sequence, session: 0 }
}

/// Returns the records in one of the vectors.
fn records(vectors: &[(String, Vec<u8>)], place: usize) -> Vec<u8> {
    vectors[place].1[APPEND_HEADER..].to_vec()
}

/// The vectors of appends with records.
const WITH_RECORDS: [usize; 2] = [5, 25];

/// Returns the contents of the vectors: sender, term, message.
fn messages<'b>(records: [&'b [u8]; 2], items: &'b [u8]) -> Vec<(u8, u32, Message<'b>)> {
    let request = VoteRequest { term: Term(7), last: LogIndex(9), last_term: Term(5) };
    let append = Append {
        prev: LogIndex(9),
        prev_fingerprint: Fingerprint { term: Term(5), checksum: 0x0D0E_0F0A },
        is_acknowledged: true,
        commit: LogIndex(8),
        pipeline: 0x0A0B_0C0D,
        respond: true,
        bytes: 0,
        records: &[],
    };
    let response = AppendResponse { pipeline: 0x0A0B_0C0D, credit: 4096, matched: LogIndex(9), received: LogIndex(11) };
    let refusal = AppendRefusal {
        pipeline: 0x0A0B_0C0D,
        credit: 4096,
        refused: LogIndex(9),
        hint: LogIndex(6),
        hint_term: Term(4),
    };
    let members = Members { outgoing: NodeSet::from_bits(0b011), ..Members::voters(NodeSet::from_bits(0b110)) };
    let snapshot = Snapshot {
        last: EntryId { term: Term(5), index: LogIndex(9) },
        length: 24,
        checksum: 0x98614D82,
        bootstrap_id: std::num::NonZeroU32::MIN,
        members: members.with_learner(envelope(3).node),
    };
    let chunk = InstallSnapshot { snapshot, offset: 0, pipeline: 0x0A0B_0C0D, data: b"state of nodes, " };
    let received = SnapshotResponse { pipeline: 0x0A0B_0C0D, last: LogIndex(9), received: 16 };
    let confirm = ConfirmLeadership { round: 0x0A0B_0C0D, capabilities: Capabilities::CLIENTS, promise: 1_000_000 };
    let read = ReadIndexRequest { incarnation: 3, round: 5 };
    let transfer = VoteRequest { term: Term(8), last: LogIndex(9), last_term: Term(7) };
    let opening = Forward { client: client(1), first: 0, capabilities: Capabilities::CLIENTS, items: &[] };
    let taken = ForwardResponse { client: client(1), next: 6, state: ForwardOutcome::Open };
    let state = Recover {
        nonce: 0x0A0B_0C0D,
        bootstrap_id: 0xB1A7,
        members,
        last: EntryId { term: Term(5), index: LogIndex(9) },
        is_recovering: true,
        may_be_joint: false,
    };
    let witness = WitnessResponse {
        nonce: 0x0A0B_0C0D,
        bootstrap_id: 0xB1A7,
        challenge: CHALLENGE,
        term: Term(6),
        vote: Some(envelope(1).node),
    };
    let with =
        |records: &'b [u8]| Message::Append(Append { respond: false, bytes: records.len() as u16, records, ..append });
    vec![
        (1, 6, Message::PreVote(request)),
        (1, 7, Message::Vote(request)),
        (2, 6, Message::PreVoteResponse(VoteResponse { term: Term(7), granted: true })),
        (2, 8, Message::VoteResponse(VoteResponse { term: Term(8), granted: false })),
        (1, 7, Message::Append(append)),
        (1, 7, with(records[0])),
        (2, 7, Message::AppendResponse(response)),
        (2, 7, Message::AppendRefusal(refusal)),
        (1, 7, Message::InstallSnapshot(chunk)),
        (2, 7, Message::SnapshotResponse(received)),
        (1, 7, Message::ConfirmLeadership(ConfirmLeadership { promise: 0, ..confirm })),
        (2, 7, Message::ConfirmLeadershipResponse(confirm)),
        (2, 7, Message::ReadIndex(read)),
        (1, 7, Message::ReadIndexResponse(ReadIndexResponse { read, index: LogIndex(9) })),
        (1, 7, Message::TimeoutNow(TimeoutNow { last: LogIndex(9) })),
        (2, 8, Message::TransferVote(transfer)),
        (2, 7, Message::Forward(opening)),
        (2, 7, Message::Forward(Forward { first: 4, items, ..opening })),
        (1, 7, Message::ForwardResponse(taken)),
        (
            1,
            7,
            Message::ForwardResponse(ForwardResponse {
                next: 4,
                state: ForwardOutcome::Rejected(Rejection(9)),
                ..taken
            }),
        ),
        (2, 7, Message::Recover(state)),
        (1, 7, Message::RecoverResponse(Recover { is_recovering: false, ..state })),
        (1, 7, Message::DuplicateId(42)),
        (
            1,
            7,
            Message::WitnessRequest(WitnessRequest { nonce: 0x0A0B_0C0D, bootstrap_id: 0xB1A7, adopted: CHALLENGE }),
        ),
        (2, 6, Message::WitnessResponse(witness)),
        (1, 7, with(records[1])),
        (2, 7, Message::VoteResponse(VoteResponse { term: Term(7), granted: true })),
    ]
}

/// The kind of a vote, which repeats the last entry and the instance number of the vote request.
const VOTE: u8 = 23;

/// Returns the length of the frame without the records or the snapshot data.
fn fixed_length(frame: &[u8]) -> usize {
    match frame[4] & 31 {
        5 => APPEND_HEADER,
        8 => CHUNK_HEADER,
        _ => frame.len(),
    }
}

/// Returns the end of the bytes that the checksum of the frame covers.
fn checksum_end(frame: &[u8]) -> usize {
    match frame[4] & 31 {
        16 => FORWARD_HEADER,
        _ => fixed_length(frame),
    }
}

#[test]
fn the_vectors_of_the_page_match_the_code() {
    let vectors = vectors();
    let (records, items) = (WITH_RECORDS.map(|place| records(&vectors, place)), forwarded_commands());
    let messages = messages([&records[0], &records[1]], &items);
    assert_eq!(vectors.len(), messages.len(), "the number of vectors and messages differs");
    for ((title, bytes), (from, term, message)) in vectors.iter().zip(messages) {
        let to = 3 - from;
        let frame = envelope(to).decode(bytes).unwrap_or_else(|error| panic!("{title}: {error}"));
        let sender = NodeId::new(from).expect("0..=31");
        assert_eq!((frame.from, frame.term, frame.message), (sender, Term(term), message), "{title}");
        if bytes[4] & 31 == VOTE {
            let (_, request) = vectors.iter().find(|(title, _)| title.starts_with("vote request")).expect("kind 2");
            assert_eq!((&bytes[HEADER..28], bytes[28]), (&request[HEADER..28], request[5]), "{title}");
        } else {
            let mut buffer = [0xAA; 128];
            let len = envelope(from).encode(envelope(to).node, Term(term), &message, &mut buffer).expect("it fits");
            assert_eq!(buffer[..len], bytes[..fixed_length(bytes)], "{title}");
        }
        assert!(title.contains(&format!("from {from} to {to} in term {term}:")), "{title}");
    }
}

#[test]
fn an_append_contains_the_records_of_the_log() {
    let (session, stream) = (request(client(1), 5), request(client(2), 0));
    let named = [[&session.encode()[..], b"on"].concat(), [&stream.encode()[..], b"off"].concat()];
    let expected = [
        [(Kind::NoOp, 10, &b""[..]), (Kind::Command, 11, b"on")],
        [(Kind::Session, 10, &named[0]), (Kind::Stream, 11, &named[1])],
    ];
    for (place, expected) in WITH_RECORDS.into_iter().zip(expected) {
        let bytes = records(&vectors(), place);
        let records: Vec<_> = Records::new(&bytes).map(|record| record.expect("whole records")).collect();
        let actual: Vec<_> =
            records.iter().map(|record| (record.header.kind, record.header.index_low, record.payload)).collect();
        assert_eq!(actual, expected);
        let checksum = Checksum::new(CLUSTER.0, DEFAULT_CRC32C);
        assert!(records.iter().all(|record| checksum.verify(record, 0).is_ok()));
        assert!(
            records.iter().all(|record| checksum.verify(record, 1).is_err()),
            "the high half of the index is wrong"
        );
    }
    assert_eq!(RequestId::decode(&named[0]), Some((session, &b"on"[..])));
}

/// covers: C10
#[test]
fn a_forward_contains_the_payloads_of_the_entries() {
    let bytes = forwarded_commands();
    let mut items = Items::new(&bytes);
    let actual: Vec<_> = items
        .by_ref()
        .map(|item| (item.kind, item.more, RequestId::decode(item.payload).expect("a request")))
        .collect();
    let expected = [
        (Kind::Stream, true, (request(client(1), 4), &b"on"[..])),
        (Kind::Session, false, (request(client(2), 9), b"off")),
    ];
    assert_eq!((actual.as_slice(), items.rest()), (&expected[..], 0));
    assert_eq!((client(1).node(), client(1).incarnation()), (NodeId::new(2), 3));
}

/// No command of the frame is accepted if one of them is malformed.
/// covers: T5
#[test]
fn a_forward_with_a_malformed_command_is_refused_as_a_whole() {
    let (node, valid) = (envelope(1), forwarded_commands());
    let seal = |items: &[u8]| {
        let forward = Forward { client: client(1), first: 4, capabilities: Capabilities::NONE, items };
        let mut buffer = [0; 128];
        let len = envelope(2).encode(node.node, Term(7), &Message::Forward(forward), &mut buffer).expect("it fits");
        buffer[..len].to_vec()
    };
    assert!(node.decode(&seal(&valid)).is_ok());
    for cut in (1..valid.len()).filter(|&cut| cut != 22) {
        assert_eq!(node.decode(&seal(&valid[..cut])), Err(FrameError::Malformed), "cut to {cut}");
    }
    let with = |at: usize, value: u8| {
        let mut items = valid.clone();
        items[at] = value;
        seal(&items)
    };
    for kind in (0..=u8::MAX).filter(|&kind| kind != Kind::Session as u8 && kind != Kind::Stream as u8) {
        assert_eq!(node.decode(&with(24, kind)), Err(FrameError::Malformed), "kind {kind}");
    }
    for flags in 2..=u8::MAX {
        assert_eq!(node.decode(&with(25, flags)), Err(FrameError::Malformed), "flags {flags}");
    }
    assert_eq!(node.decode(&with(23, 0xFF)), Err(FrameError::Malformed), "longer than the frame");
}

/// covers: T2, T5
#[test]
fn frames_of_a_wrong_length_are_refused() {
    for (title, bytes) in vectors() {
        let node = envelope(bytes[7]);
        for len in 0..bytes.len() {
            assert_eq!(node.decode(&bytes[..len]), Err(FrameError::Length), "{title}, cut to {len}");
        }
        for more in 1..20 {
            let longer = [&bytes[..], &vec![0; more]].concat();
            assert_eq!(node.decode(&longer), Err(FrameError::Length), "{title}, stretched by {more}");
        }
    }
}

/// covers: T2
#[test]
fn one_or_two_flipped_bits_in_a_frame_are_detected() {
    for (title, bytes) in vectors() {
        let (node, bits) = (envelope(bytes[7]), fixed_length(&bytes) * 8);
        let mut broken = bytes.clone();
        for first in 0..bits {
            broken[first / 8] ^= 1 << (first % 8);
            assert!(node.decode(&broken).is_err(), "{title}, bit {first}");
            for second in first + 1..bits {
                broken[second / 8] ^= 1 << (second % 8);
                assert!(node.decode(&broken).is_err(), "{title}, bits {first} and {second}");
                broken[second / 8] ^= 1 << (second % 8);
            }
            broken[first / 8] ^= 1 << (first % 8);
        }
        assert_eq!(broken, bytes);
    }
}

/// The frame itself may be valid, but the record is not.
/// covers: T2
#[test]
fn a_flipped_bit_in_a_record_is_detected() {
    let bytes = &vectors()[WITH_RECORDS[0]].1;
    let checksum = Checksum::new(CLUSTER.0, DEFAULT_CRC32C);
    for bit in APPEND_HEADER * 8..bytes.len() * 8 {
        let mut broken = bytes.clone();
        broken[bit / 8] ^= 1 << (bit % 8);
        let frame = envelope(2).decode(&broken).expect("the header is intact");
        let Message::Append(append) = frame.message else { panic!("the message is no append") };
        let whole = Records::new(append.records)
            .filter(|record| record.is_ok_and(|record| checksum.verify(&record, 0).is_ok()));
        assert!(whole.count() < 2, "bit {bit}");
    }
}

/// The store returns what its medium holds, and nothing but the checksum of a vote can reveal an
/// error.
/// covers: T2, E2
#[test]
fn one_or_two_flipped_bits_in_a_stored_vote_are_detected() {
    let mut header = Header { checksum: 0, term: 5, index_low: 0, len: 0, kind: Kind::Vote, flags: 0x81 };
    header.checksum = Checksum::new(CLUSTER.0, DEFAULT_CRC32C).of(&header, 0, &[]);
    let valid = header.encode();
    let recovers = |bytes: &[u8]| {
        let mut recovery = Recovery::new(CLUSTER, DEFAULT_CRC32C);
        Record::parse(bytes).is_ok_and(|record| recovery.record(&record).is_ok())
    };
    assert!(recovers(&valid));
    for (first, second) in (0..128).flat_map(|first| (first..128).map(move |second| (first, second))) {
        let mut broken = valid;
        broken[first / 8] ^= 1 << (first % 8);
        if first != second {
            broken[second / 8] ^= 1 << (second % 8);
        }
        assert!(!recovers(&broken), "bits {first} and {second}");
    }
}

/// covers: T3
#[test]
fn frames_of_other_clusters_versions_kinds_and_nodes_are_refused() {
    for (title, bytes) in vectors() {
        let (node, other) = (envelope(bytes[7]), ClusterId(CLUSTER.0 ^ 1));
        assert_eq!(Envelope { cluster: other, ..node }.decode(&bytes), Err(FrameError::Cluster(CLUSTER)), "{title}");
        assert_eq!(envelope(3).decode(&bytes), Err(FrameError::Address), "{title}, for another node");
        assert_eq!(envelope(bytes[6]).decode(&bytes), Err(FrameError::Address), "{title}, from the receiver itself");
        for version in (0..8).filter(|&version| version != VERSION) {
            let of_another = with_byte(&bytes, 4, version << 5 | bytes[4] & 31);
            assert_eq!(node.decode(&of_another), Err(FrameError::Version(version)), "{title}");
        }
        for kind in (0..32).filter(|kind| !(1..=23).contains(kind)) {
            let of_none = with_byte(&bytes, 4, VERSION << 5 | kind);
            assert_eq!(node.decode(&of_none), Err(FrameError::Malformed), "{title}, kind {kind}");
        }
        for from in 32..=u8::MAX {
            assert_eq!(node.decode(&with_byte(&bytes, 6, from)), Err(FrameError::Address), "{title}, from {from}");
        }
    }
}

/// covers: T5
#[test]
fn unknown_flags_are_refused() {
    let vectors = vectors();
    for (vector, at, flags) in [(2, 20, 1), (3, 20, 1), (4, 42, 3), (5, 42, 3), (20, 40, 3), (21, 40, 3)] {
        let (title, bytes) = &vectors[vector];
        let node = envelope(bytes[7]);
        for value in flags + 1..=u8::MAX {
            assert_eq!(node.decode(&with_byte(bytes, at, value)), Err(FrameError::Malformed), "{title}, flag {value}");
        }
        assert_eq!(node.decode(&with_byte(bytes, at + 1, 1)), Err(FrameError::Malformed), "{title}, flag 256");
    }
    let (title, bytes) = &vectors[18];
    for state in 5..=u8::MAX {
        assert_eq!(
            envelope(2).decode(&with_byte(bytes, 28, state)),
            Err(FrameError::Malformed),
            "{title}, state {state}"
        );
    }
}

#[test]
fn reserved_fields_are_ignored() {
    let vectors = vectors();
    for (vector, at) in [(7, 44), (9, 36), (8, 72), (18, 30), (18, 31), (18, 29)] {
        let (title, bytes) = &vectors[vector];
        let node = envelope(bytes[7]);
        assert_eq!(node.decode(&with_byte(bytes, at, 0xFF)), node.decode(bytes), "{title}");
    }
}

#[test]
fn a_buffer_that_is_too_short_is_refused() {
    let items = forwarded_commands();
    for (from, term, message) in messages([&[]; 2], &items) {
        let mut buffer = [0; 128];
        let seal = |buffer: &mut [u8]| envelope(from).encode(envelope(3 - from).node, Term(term), &message, buffer);
        let len = seal(&mut buffer).expect("it fits");
        assert_eq!(seal(&mut buffer[..len]), Some(len));
        assert!((0..len).all(|short| seal(&mut buffer[..short]).is_none()), "{message:?}");
    }
}

/// covers: T5
#[test]
fn random_bytes_cause_no_panic() {
    let mut random = Random::new(1);
    let node = envelope(2);
    for round in 0..100_000_u32 {
        let mut bytes: Vec<u8> = (0..random.below(120)).map(|_| random.word() as u8).collect();
        // Half of the frames are valid up to the checksum.
        if round % 2 == 0 && bytes.len() >= HEADER {
            bytes[4..12].copy_from_slice(&[VERSION << 5 | random.below(21) as u8, 0, 1, 2, 0xEE, 0xFF, 0xC0, 0]);
        }
        assert!(node.decode(&bytes).is_err());
    }
}

/// Returns the frame with a changed byte and a matching checksum.
fn with_byte(bytes: &[u8], at: usize, value: u8) -> Vec<u8> {
    let mut changed = bytes.to_vec();
    changed[at] = value;
    let checksum = DEFAULT_CRC32C(0, &changed[4..checksum_end(bytes)]);
    changed[..4].copy_from_slice(&checksum.to_le_bytes());
    changed
}
