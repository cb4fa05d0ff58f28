//! A witness and its medium: it must never forget a vote that it has sent.

use std::cell::RefCell;
use std::collections::VecDeque;

use embassy_futures::block_on;
use quoring::store::medium::{Geometry, Medium};
use quoring::store::mock::{MockFlash, Tear};
use quoring::store::ram::Ram;
use quoring::{
    ClusterId, Config, ConfigError, LogIndex, NodeId, NodeSet, Term, Transport, Witness, WitnessError, WitnessEvent,
    WitnessVote,
};
use quoring_core::wire::{Envelope, Frame, Message, VoteRequest, WitnessRequest};
use quoring_ring::DEFAULT_CRC32C;

const CLUSTER: ClusterId = ClusterId(7);
const BOOTSTRAP_ID: u32 = 9;

/// Flash with small words, flash with large words that become durable in any order, and EEPROM.
const GEOMETRIES: [Geometry; 3] = [
    Geometry { word: 4, page: 64, pages: 2, erased: Some(0xFF), ordered: true },
    Geometry { word: 32, page: 512, pages: 2, erased: Some(0xFF), ordered: false },
    Geometry { word: 1, page: 64, pages: 2, erased: None, ordered: true },
];

fn id(node: u8) -> NodeId {
    NodeId::new(node).expect("0..=31")
}

/// Returns the configuration of node `node` in a cluster in which node 2 is the witness.
fn config(node: u8) -> Config {
    Config { witness: Some(id(2)), seed: 5, ..Config::new(id(node), CLUSTER, NodeSet::first(3)) }
}

/// The frames to the witness, and what it has sent.
#[derive(Default)]
struct Frames {
    received: RefCell<VecDeque<Vec<u8>>>,
    sent: RefCell<Vec<Vec<u8>>>,
}

impl Transport for Frames {
    type Error = ();

    async fn send(&self, _: NodeId, frame: &[u8]) -> Result<(), ()> {
        self.sent.borrow_mut().push(frame.to_vec());
        Ok(())
    }

    async fn receive(&self, buffer: &mut [u8]) -> Result<usize, ()> {
        let frame = self.received.borrow_mut().pop_front().ok_or(())?;
        buffer[..frame.len()].copy_from_slice(&frame);
        Ok(frame.len())
    }
}

impl Frames {
    fn receive(&self, from: u8, term: u32, message: &Message<'_>) {
        let envelope =
            Envelope { cluster: CLUSTER, bootstrap_id: BOOTSTRAP_ID, node: id(from), instance: 1, crc: DEFAULT_CRC32C };
        let mut frame = [0; 64];
        let len = envelope.encode(id(2), Term(term), message, &mut frame).expect("it fits");
        self.received.borrow_mut().push_back(frame[..len].to_vec());
    }

    /// Adds the vote request of a candidate whose last entry is of the term before.
    fn ask_for_vote(&self, from: u8, term: u32) {
        let request = VoteRequest { last: LogIndex(9), last_term: Term(term - 1), term: Term(term) };
        self.receive(from, term, &Message::Vote(request));
    }
}

/// Lets a leader in term 1 adopt a blank witness.
fn adopt<M: Medium>(witness: &mut Witness<&Frames, M>, frames: &Frames) {
    let request = WitnessRequest { nonce: 0, bootstrap_id: BOOTSTRAP_ID, adopted: 0 };
    frames.receive(0, 1, &Message::WitnessRequest(request));
    assert_eq!(block_on(witness.step()).ok(), Some(WitnessEvent::Responded(id(0))));
    let response = frames.sent.borrow_mut().pop().expect("a response");
    let envelope = Envelope::for_receiver(CLUSTER, DEFAULT_CRC32C, &response).expect("a header");
    let Ok(Frame { message: Message::WitnessResponse(response), .. }) = envelope.decode(&response) else {
        panic!("{response:?}")
    };
    assert_eq!(response.vote, None);
    frames.receive(0, 1, &Message::WitnessRequest(WitnessRequest { adopted: response.challenge, ..request }));
    assert_eq!(block_on(witness.step()).ok(), Some(WitnessEvent::Voted(vote(0, 1))));
    frames.sent.borrow_mut().clear();
}

fn vote(node: u8, term: u32) -> WitnessVote {
    WitnessVote { bootstrap_id: BOOTSTRAP_ID, term: Term(term), node: id(node) }
}

fn start<M: Medium>(frames: &Frames, medium: M) -> Result<Witness<&Frames, M>, WitnessError<M::Error>> {
    block_on(Witness::new(&config(2), frames, medium))
}

/// covers: T4, E7
#[test]
fn one_forged_vote_request_cannot_use_up_all_terms_of_a_witness() {
    let frames = Frames::default();
    let mut witness = start(&frames, Ram::<64, 2>::new()).expect("a blank medium");
    adopt(&mut witness, &frames);
    frames.ask_for_vote(1, u32::MAX);
    assert_eq!(block_on(witness.step()).ok(), Some(WitnessEvent::Ignored(None)));
    frames.ask_for_vote(1, 3);
    assert_eq!(block_on(witness.step()).ok(), Some(WitnessEvent::Voted(vote(1, 3))));
}

/// The power fails at each operation of the medium, in each way, while the witness stores a vote.
/// Also the next start may be interrupted.
///
/// covers: M1, E2
#[test]
fn a_vote_that_was_sent_survives_a_power_cut_at_any_word() {
    for geometry in GEOMETRIES {
        let frames = Frames::default();
        let mut flash = MockFlash::new(geometry);
        adopt(&mut start(&frames, &mut flash).expect("a blank medium"), &frames);
        let before = flash.operations();
        let mut undisturbed = flash.clone();
        let mut witness = start(&frames, &mut undisturbed).expect("a vote");
        frames.ask_for_vote(1, 3);
        assert_eq!(block_on(witness.step()).ok(), Some(WitnessEvent::Voted(vote(1, 3))));
        let operations = undisturbed.operations() - before;
        assert!(operations >= 2, "{geometry:?}");
        for (cut, tear, next) in (0..operations)
            .flat_map(|cut| Tear::ALL.map(|tear| (cut, tear)))
            .flat_map(|(cut, tear)| (0..=operations).map(move |next| (cut, tear, next)))
        {
            frames.sent.borrow_mut().clear();
            let mut flash = flash.clone().with_seed(cut ^ next << 8);
            flash.cut_after(cut, tear);
            // The start writes nothing, because both pages hold the last vote.
            let mut witness = start(&frames, &mut flash).expect("a vote");
            frames.ask_for_vote(1, 3);
            assert!(block_on(witness.step()).is_err(), "the power fails");
            assert!(frames.sent.borrow().is_empty(), "a response before the vote is durable");
            flash.restore_power();
            flash.cut_after(next, tear);
            let _ = start(&frames, &mut flash);
            flash.restore_power();
            let after = start(&frames, &mut flash).expect("the power is back").vote();
            assert!(
                after == Some(vote(0, 1)) || after == Some(vote(1, 3)),
                "{geometry:?}, cut at {cut} and {next}, {tear:?}: {after:?}"
            );
            // Both pages hold the vote again.
            for page in 0..2 {
                let mut damaged = flash.clone();
                damaged.flip_bit(page * geometry.page + 6, 1);
                assert_eq!(start(&frames, &mut damaged).expect("the other page").vote(), after);
            }
        }
    }
}

/// covers: M5
#[test]
fn a_witness_with_a_wrong_configuration_or_medium_does_not_start() {
    let frames = Frames::default();
    let wrong = block_on(Witness::new(&config(1), &frames, Ram::<64, 2>::new()));
    assert_eq!(wrong.err(), Some(WitnessError::Config(ConfigError::Witness)));
    assert_eq!(start(&frames, Ram::<64, 1>::new()).err(), Some(WitnessError::TooFewPages));
    let without_seed = Config { seed: 0, ..config(2) };
    let refused = block_on(Witness::new(&without_seed, &frames, Ram::<64, 2>::new()));
    assert_eq!(refused.err(), Some(WitnessError::NoRandomness));
}

/// covers: N5
#[test]
fn the_witness_that_started_later_stops() {
    let frames = Frames::default();
    let mut witness = start(&frames, Ram::<64, 2>::new()).expect("a blank medium");
    for instance in [4, 5] {
        frames.receive(0, 1, &Message::DuplicateId(instance));
    }
    assert_eq!(block_on(witness.step()), Ok(WitnessEvent::Ignored(None)));
    assert_eq!(block_on(witness.step()), Err(WitnessError::DuplicateId));
}

/// The cluster was set up anew, but its witness still has the vote of the old one.
///
/// covers: N3
#[test]
fn a_witness_from_an_earlier_cluster_counts_as_blank() {
    let frames = Frames::default();
    let mut witness = start(&frames, Ram::<64, 2>::new()).expect("a blank medium");
    adopt(&mut witness, &frames);
    frames.ask_for_vote(1, 50);
    assert_eq!(block_on(witness.step()), Ok(WitnessEvent::Voted(vote(1, 50))));
    frames.sent.borrow_mut().clear();
    frames.receive(0, 1, &Message::WitnessRequest(WitnessRequest { nonce: 0, bootstrap_id: 4, adopted: 0 }));
    assert_eq!(block_on(witness.step()), Ok(WitnessEvent::Responded(id(0))));
    let response = frames.sent.borrow_mut().pop().expect("a response");
    let envelope = Envelope::for_receiver(CLUSTER, DEFAULT_CRC32C, &response).expect("a header");
    let frame = envelope.decode(&response).expect("a response");
    assert_eq!(frame.term, Term::ZERO, "the old term would disturb the new leader");
    assert!(matches!(frame.message, Message::WitnessResponse(response) if response.vote.is_none()));
}
