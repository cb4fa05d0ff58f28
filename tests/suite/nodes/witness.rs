//! A witness and its medium: it must never forget a vote that it has sent.

use quoring::store::medium::{Defect, Geometry};
use quoring::store::mock::{self, MockFlash, Tear};
use quoring_core::wire::{Envelope, VoteRequest, WitnessRequest, WitnessResponse};

use crate::*;

const REQUEST: WitnessRequest = WitnessRequest { nonce: 0, bootstrap_id: 9, adopted: 0 };

/// Flash with small words, flash with large words that become durable in any order, and EEPROM.
const GEOMETRIES: [Geometry; 3] = [
    Geometry { word: 4, page: 64, pages: 2, erased: Some(0xFF), ordered: true },
    Geometry { word: 32, page: 512, pages: 2, erased: Some(0xFF), ordered: false },
    Geometry { word: 1, page: 64, pages: 2, erased: None, ordered: true },
];

fn config() -> Config {
    Config { witness: Some(node_id(2)), seed: 5, ..Config::new(node_id(2), CLUSTER, NodeSet::first(3)) }
}

fn eeprom(pages: u32) -> &'static mut MockFlash {
    leak(MockFlash::new(Geometry { pages, ..GEOMETRIES[2] }))
}

fn vote(node: usize, term: u32) -> WitnessVote {
    WitnessVote { bootstrap_id: 9, term: Term(term), node: node_id(node) }
}

/// The witness 2 on a network on which the test plays the nodes 0 and 1.
struct Rig<'f> {
    witness: Witness<Mailboxes, &'f mut MockFlash>,
    ends: [Mailboxes; 3],
}

fn network() -> [Mailboxes; 3] {
    [0, 1, 2].map(mailboxes())
}

impl<'f> Rig<'f> {
    fn start(ends: [Mailboxes; 3], medium: &'f mut MockFlash) -> Self {
        Self { witness: Witness::new(&config(), ends[2], medium).wait().expect("a readable medium"), ends }
    }

    /// Starts with a blank medium, and lets node 0 adopt the witness as the leader of term 1.
    fn adopted(medium: &'f mut MockFlash) -> Self {
        let mut rig = Self::start(network(), medium);
        let (_, response) = rig.ask(REQUEST);
        let adopt = Message::WitnessRequest(WitnessRequest { adopted: response.challenge, ..REQUEST });
        assert_eq!((response.vote, rig.deliver(0, 1, adopt).ok()), (None, Some(WitnessEvent::Voted(vote(0, 1)))));
        rig.sent_to(0);
        rig
    }

    fn deliver(
        &mut self,
        from: usize,
        term: u32,
        message: Message<'_>,
    ) -> Result<WitnessEvent, WitnessError<mock::Error>> {
        let (node, mut bytes) = (node_id(from), [0; 64]);
        let envelope = Envelope { cluster: CLUSTER, bootstrap_id: 9, node, instance: 1, crc: DEFAULT_CRC32C };
        let len = envelope.encode(node_id(2), Term(term), &message, &mut bytes).expect("it fits");
        self.ends[from].send(node_id(2), &bytes[..len]).wait().unwrap();
        self.witness.step().wait()
    }

    /// Takes the oldest message that the witness has sent to a node.
    fn sent_to(&self, node: usize) -> Option<Vec<u8>> {
        let mut bytes = [0; 64];
        let Poll::Ready(len) = poll_once(self.ends[node].receive(&mut bytes)) else { return None };
        Some(bytes[..len.unwrap()].into())
    }

    /// Delivers a request of node 0, and returns the response with its term.
    fn ask(&mut self, request: WitnessRequest) -> (Term, WitnessResponse) {
        let event = self.deliver(0, 1, Message::WitnessRequest(request));
        assert_eq!(event.ok(), Some(WitnessEvent::Responded(node_id(0))));
        let bytes = self.sent_to(0).expect("a response");
        let decoded = Envelope::for_receiver(CLUSTER, DEFAULT_CRC32C, &bytes).unwrap().decode(&bytes).unwrap();
        let Message::WitnessResponse(response) = decoded.message else { panic!("{decoded:?}") };
        (decoded.term, response)
    }

    /// Delivers the vote request of node 1, whose last entry is of the term before.
    fn ask_for_vote(&mut self, term: u32) -> Option<WitnessEvent> {
        let request = VoteRequest { last: LogIndex(9), last_term: Term(term - 1), term: Term(term) };
        self.deliver(1, term, Message::Vote(request)).ok()
    }
}

#[test]
fn one_forged_vote_request_cannot_use_up_all_terms_of_a_witness() {
    let mut rig = Rig::adopted(eeprom(2));
    assert_eq!(rig.ask_for_vote(u32::MAX), Some(WitnessEvent::Ignored(None)));
    assert_eq!(rig.ask_for_vote(3), Some(WitnessEvent::Voted(vote(1, 3))));
}

/// The power fails at each operation of the medium, in each way, while the witness stores a vote.
/// Also the next start may be interrupted.
#[test]
fn a_vote_that_was_sent_survives_a_power_cut_at_any_word() {
    for geometry in GEOMETRIES {
        let (mut flash, ends) = (MockFlash::new(geometry), network());
        Rig::adopted(&mut flash);
        let mut undisturbed = flash.clone();
        assert_eq!(Rig::start(network(), &mut undisturbed).ask_for_vote(3), Some(WitnessEvent::Voted(vote(1, 3))));
        let operations = undisturbed.operations() - flash.operations();
        assert!(operations >= 2, "{geometry:?}");
        let cuts = (0..operations).flat_map(|cut| Tear::ALL.map(|tear| (cut, tear)));
        for ((cut, tear), next) in cuts.flat_map(|cut| (0..=operations).map(move |next| (cut, next))) {
            let mut flash = flash.clone().with_seed(cut ^ next << 8);
            flash.cut_after(cut, tear);
            // The start writes nothing, because both pages hold the last vote.
            let mut rig = Rig::start(ends, &mut flash);
            assert_eq!(rig.ask_for_vote(3), None, "the power fails");
            assert_eq!([rig.sent_to(0), rig.sent_to(1)], [None, None], "a response before the vote is durable");
            flash.restore_power();
            flash.cut_after(next, tear);
            _ = Witness::new(&config(), ends[2], &mut flash).wait();
            flash.restore_power();
            let after = Rig::start(ends, &mut flash).witness.vote().expect("a vote");
            assert!([vote(0, 1), vote(1, 3)].contains(&after), "{geometry:?}, cut at {cut} and {next}, {tear:?}");
            // Both pages hold the vote again.
            for page in 0..2 {
                let mut damaged = flash.clone();
                damaged.flip_bit(page * geometry.page + 6, 1);
                assert_eq!(Rig::start(ends, &mut damaged).witness.vote(), Some(after));
            }
        }
    }
}

#[test]
fn a_witness_stops_if_its_medium_does_not_hold_the_vote() {
    for page in 0..2 {
        let mut flash = MockFlash::new(GEOMETRIES[0]);
        Rig::adopted(&mut flash);
        let offset = page * GEOMETRIES[0].page;
        (0..8).for_each(|bit| flash.wear_out_bit(offset + 1, bit));
        (0..8).for_each(|bit| flash.wear_out_bit(offset + 4, bit));
        // The start writes the damaged copy again, as it would write a new vote.
        let started = Witness::new(&config(), network()[2], &mut flash).wait();
        assert_eq!(started.err(), Some(WitnessError::Defect(Defect::WornOut)));
    }
}

#[test]
fn a_witness_refuses_the_log_of_a_node() {
    use quoring::store::paged::{Layout, Owner, PagedLog};

    for geometry in GEOMETRIES {
        let mut flash = MockFlash::new(Geometry { page: 1024, pages: 6, ..geometry });
        let (owner, layout) =
            (Owner { cluster: CLUSTER, node: node_id(0) }, Layout { log_pages: 4, snapshot_pages: 1 });
        let mut log = PagedLog::<_, 4, 32, 128>::new(&mut flash, owner, layout).unwrap();
        log.format().wait().unwrap();
        log.recover(&mut Recovery::new(CLUSTER, DEFAULT_CRC32C)).wait().unwrap();
        log.append(&Bootstrap { id: 7, voters: NodeSet::first(3) }.records(CLUSTER, DEFAULT_CRC32C)).wait().unwrap();
        let error = Witness::new(&config(), network()[2], &mut flash).wait().err();
        assert_eq!(error, Some(WitnessError::NotBlank));
    }
}

#[test]
fn a_witness_refuses_flash_with_other_data() {
    let mut flash = MockFlash::from_image(GEOMETRIES[0], &[7; 128]);
    assert_eq!(Witness::new(&config(), network()[2], &mut flash).wait().err(), Some(WitnessError::NotBlank));
}

#[test]
fn a_blank_witness_starts_with_a_few_flipped_bits() {
    let mut flash = MockFlash::new(GEOMETRIES[0]);
    (1..=3).for_each(|byte| flash.flip_bit(2 * GEOMETRIES[0].page - byte, 0));
    assert_eq!(Witness::new(&config(), network()[2], &mut flash).wait().err(), None);
}

#[test]
fn a_witness_with_a_wrong_configuration_or_medium_does_not_start() {
    let error = |config, pages| Witness::new(&config, network()[2], eeprom(pages)).wait().err();
    assert_eq!(error(Config { id: node_id(1), ..config() }, 2), Some(WitnessError::Config(ConfigError::Witness)));
    assert_eq!(error(Config { seed: 0, ..config() }, 2), Some(WitnessError::NoRandomness));
    assert_eq!(error(config(), 1), Some(WitnessError::TooFewPages));
}

#[test]
fn the_witness_that_started_later_stops() {
    let mut rig = Rig::start(network(), eeprom(2));
    assert_eq!(rig.deliver(0, 1, Message::DuplicateId(4)), Ok(WitnessEvent::Ignored(None)));
    assert_eq!(rig.deliver(0, 1, Message::DuplicateId(5)), Err(WitnessError::DuplicateId));
}

/// The cluster was set up anew, but its witness still has the vote of the old one.
#[test]
fn a_witness_from_an_earlier_cluster_counts_as_blank() {
    let mut rig = Rig::adopted(eeprom(2));
    assert_eq!(rig.ask_for_vote(50), Some(WitnessEvent::Voted(vote(1, 50))));
    let (term, response) = rig.ask(WitnessRequest { bootstrap_id: 4, ..REQUEST });
    assert_eq!((term, response.vote), (Term::ZERO, None), "the old term would disturb the new leader");
}

#[test]
fn failed_reads_at_its_start_do_not_make_a_witness_blank() {
    let mut flash = MockFlash::new(GEOMETRIES[0]);
    Rig::adopted(&mut flash);
    for count in 1..40 {
        flash.fail_reads(0, count);
        match Witness::new(&config(), network()[2], &mut flash).wait() {
            Ok(witness) => assert_eq!(witness.vote(), Some(vote(0, 1)), "{count} reads"),
            Err(error) => assert_eq!(error, WitnessError::Medium(mock::Error::Refused), "{count} reads"),
        }
    }
}

#[test]
fn a_witness_votes_on_flash_whose_blank_words_a_tool_has_programmed() {
    let mut flash = MockFlash::new(GEOMETRIES[1]);
    flash.program_blank_words();
    Rig::adopted(&mut flash);
    flash.program_blank_words();
    assert_eq!(Rig::start(network(), &mut flash).ask_for_vote(3), Some(WitnessEvent::Voted(vote(1, 3))));
}
