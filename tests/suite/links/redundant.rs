//! The rules of two links as one, on links that do what the test says. `tests/c/two_links.c` has
//! whole clusters.

use quoring::Instant;
use quoring::status::{Cause, Trouble};
use quoring::transport::LinkReport;
use quoring::transport::redundant::{Redundant, RedundantError, Side};
use quoring_ports::{Link, Received, Sending};

use crate::*;

/// The default heartbeat interval and election timeout, in milliseconds.
pub(crate) const HEARTBEAT: u64 = 100;
pub(crate) const TIMEOUT: u64 = 1000;

const KEY: [u8; 16] = *b"a key for tests!";

#[derive(Debug)]
pub(crate) struct Wire {
    result: Sending,
    sent: Vec<Vec<u8>>,
    pub(crate) arriving: VecDeque<Vec<u8>>,
    deadline: Option<Instant>,
    report: LinkReport,
}

impl Default for Wire {
    fn default() -> Self {
        let (sent, arriving, deadline) = Default::default();
        Self { result: Sending::Taken, sent, arriving, deadline, report: LinkReport::NONE }
    }
}

impl Link for Wire {
    fn try_send(&mut self, _: NodeId, message: &[u8]) -> Sending {
        self.sent.extend((self.result == Sending::Taken).then(|| message.to_vec()));
        self.result
    }

    fn try_receive(&mut self, buffer: &mut [u8]) -> Received {
        let Some(message) = self.arriving.pop_front() else {
            return self.deadline.map_or(Received::Nothing, Received::NothingUntil);
        };
        buffer[..message.len()].copy_from_slice(&message);
        Received::Frame(message.len())
    }

    fn report(&self) -> LinkReport {
        self.report
    }
}

pub(crate) type Links = Redundant<Wire, Wire, VirtualClock, 2>;

pub(crate) fn config(node: usize) -> Config {
    Config::new(node_id(node), CLUSTER, NodeSet::first(3))
}

fn links_of(node: usize) -> Links {
    Links::new(Wire::default(), Wire::default(), clock(), &config(node)).unwrap()
}

/// Returns the links of node 0, with these results of their `try_send`.
fn links(first: Sending, second: Sending) -> Links {
    reset_time();
    let mut links = links_of(0);
    (wire(&mut links, Side::First).result, wire(&mut links, Side::Second).result) = (first, second);
    links
}

pub(crate) fn wire(links: &mut Links, side: Side) -> &mut Wire {
    let (first, second) = links.links_mut();
    if side == Side::First { first } else { second }
}

/// Returns a message with this number in place of its checksum.
fn message(number: u8, from: u8, to: u8) -> Vec<u8> {
    [&[number, 0, 0, 0, 0x40, 0, from, to][..], &[0; 24]].concat()
}

fn offer(links: &mut Links, number: u8) -> Sending {
    links.try_send(node_id(1), &message(number, 0, 1))
}

/// Returns the first byte of each message that a link has now.
fn poll(link: &mut impl Link) -> Vec<u8> {
    let mut buffer = [0; 64];
    std::iter::from_fn(|| matches!(link.try_receive(&mut buffer), Received::Frame(_)).then(|| buffer[0])).collect()
}

/// Lets messages of node 1 arrive for so many heartbeat intervals. `counts` gives those of each
/// link in an interval.
fn hear(links: &mut Links, intervals: u64, counts: impl Fn(u64) -> [usize; 2]) {
    for interval in 0..intervals {
        sleep(ms(HEARTBEAT));
        for (side, count) in [Side::First, Side::Second].into_iter().zip(counts(interval)) {
            wire(links, side).arriving.extend(vec![message(0, 1, 0); count]);
        }
        poll(links);
    }
}

#[test]
fn a_message_fails_only_on_both_links() {
    use Sending::{Busy, Failed, Taken};
    for (first, second, result) in [
        (Taken, Taken, Taken),
        (Taken, Failed, Taken),
        (Failed, Busy, Busy),
        (Busy, Busy, Busy),
        (Failed, Failed, Failed),
    ] {
        assert_eq!(offer(&mut links(first, second), 1), result);
        assert_eq!(offer(&mut links(second, first), 1), result);
    }
}

#[test]
fn a_busy_link_gets_half_an_interval_unless_it_has_lost_its_last_copy() {
    let mut links = links(Sending::Taken, Sending::Busy);
    assert_eq!(offer(&mut links, 1), Sending::Busy);
    sleep(ms(HEARTBEAT / 2 - 1));
    assert_eq!(offer(&mut links, 1), Sending::Busy);
    sleep(ms(1));
    assert_eq!([offer(&mut links, 1), offer(&mut links, 2)], [Sending::Taken; 2]);

    wire(&mut links, Side::Second).result = Sending::Taken;
    assert_eq!(offer(&mut links, 3), Sending::Taken);
    wire(&mut links, Side::Second).result = Sending::Busy;
    assert_eq!(offer(&mut links, 4), Sending::Busy);
    wire(&mut links, Side::Second).result = Sending::Taken;
    assert_eq!(offer(&mut links, 4), Sending::Taken);
    let numbers = |wire: &Wire| wire.sent.iter().map(|message| message[0]).collect::<Vec<_>>();
    assert_eq!((numbers(links.first()), numbers(links.second())), (vec![1, 2, 3, 4], vec![3, 4]));
}

#[test]
fn a_link_that_delivers_nothing_does_not_count() {
    let mut links = links(Sending::Taken, Sending::Busy);
    hear(&mut links, 3, |_| [0, 1]);
    assert_eq!(offer(&mut links, 1), Sending::Busy);
    hear(&mut links, 5, |_| [0, 1]);
    assert_eq!(offer(&mut links, 1), Sending::Busy);
    assert_eq!(links.first().sent.len(), 1, "it still gets its copy, once");

    let mut links = self::links(Sending::Busy, Sending::Taken);
    hear(&mut links, 3, |_| [0, 1]);
    assert_eq!(offer(&mut links, 1), Sending::Taken);
}

/// Bug: a message and a hello took each other's place, and the free link got both in each poll.
#[test]
fn a_hello_between_two_offers_repeats_nothing() {
    let mut links = links(Sending::Taken, Sending::Busy);
    assert_eq!([1, 9, 1].map(|number| offer(&mut links, number)), [Sending::Busy, Sending::Taken, Sending::Taken]);
    assert_eq!(links.first().sent, [message(1, 0, 1), message(9, 0, 1)]);
}

#[test]
fn the_links_take_turns_and_the_earlier_deadline_counts() {
    let mut links = links(Sending::Taken, Sending::Taken);
    wire(&mut links, Side::First).arriving.extend(vec![message(1, 1, 0); 3]);
    wire(&mut links, Side::Second).arriving.push_back(message(2, 1, 0));
    assert_eq!(poll(&mut links), [1, 2, 1, 1]);
    for (first, second) in [(Some(5), Some(7)), (Some(7), Some(5)), (None, Some(5)), (Some(5), None)] {
        wire(&mut links, Side::First).deadline = first.map(Instant);
        wire(&mut links, Side::Second).deadline = second.map(Instant);
        assert_eq!(links.try_receive(&mut [0; 64]), Received::NothingUntil(Instant(5)));
    }
}

#[test]
fn a_link_that_delivers_too_little_is_reported_with_the_peer() {
    let trouble = |counts: fn(u64) -> [usize; 2]| {
        let mut links = links(Sending::Taken, Sending::Taken);
        hear(&mut links, 2 * TIMEOUT / HEARTBEAT, counts);
        let reported = links.report().fault;
        hear(&mut links, TIMEOUT / HEARTBEAT + 1, |_| [0, 0]);
        assert_eq!(links.report().fault, Trouble::NONE, "a silent peer is no fault of a link");
        reported
    };
    let nodes = NodeSet::EMPTY.with(node_id(1));
    assert_eq!(trouble(|_| [0, 1]), Trouble { cause: Cause::FIRST_LINK, nodes });
    assert_eq!(trouble(|interval| [2, usize::from(interval % 3 == 0)]), Trouble { cause: Cause::SECOND_LINK, nodes });
    assert_eq!(trouble(|_| [20, 1]), Trouble::NONE, "it is only slower");
    assert_eq!(trouble(|interval| [usize::from(interval % 2 == 0); 2]), Trouble::NONE);
}

#[test]
fn errors_on_one_bus_are_reported_with_that_link() {
    let mut links = links(Sending::Taken, Sending::Taken);
    wire(&mut links, Side::Second).report.bus_errors = 1;
    hear(&mut links, 2, |_| [1, 1]);
    assert_eq!((links.report().fault.cause, links.report().bus_errors), (Cause::SECOND_LINK, 1));
}

#[test]
fn the_cause_itself_is_reported_if_no_link_works() {
    let mut links = links(Sending::Taken, Sending::Taken);
    wire(&mut links, Side::First).report.fault = Trouble::own(Cause::BUS_OFF);
    hear(&mut links, 2, |_| [0, 1]);
    assert_eq!(links.report().fault.cause, Cause::FIRST_LINK);
    hear(&mut links, TIMEOUT / HEARTBEAT + 1, |_| [0, 0]);
    assert_eq!(links.report().fault.cause, Cause::BUS_OFF);
}

type SealedEnd<T> = Sealed<NoopRawMutex, T, VirtualClock, 2>;

fn sealed<T: Link>(node: usize, link: T) -> SealedEnd<T> {
    let mut sealed = Sealed::new(link, clock(), &config(node), SipMac, KEY).unwrap();
    Link::set_incarnation(&mut sealed, 2);
    sealed
}

/// Carries the messages of one node to the other. Returns how many that one receives.
fn carry(from: &mut SealedEnd<Links>, to: &mut SealedEnd<Links>) -> usize {
    for side in [Side::First, Side::Second] {
        wire(to.link_mut(), side).arriving.extend(wire(from.link_mut(), side).sent.drain(..));
    }
    poll(to).len()
}

#[test]
fn a_seal_drops_the_second_copy_and_counts_a_third() {
    reset_time();
    let [mut sender, mut receiver] = [0, 1].map(|node| sealed(node, links_of(node)));
    let send = |sender: &mut SealedEnd<Links>| {
        let mut buffer = [message(1, 0, 1), vec![0; 12]].concat();
        let len = Link::seal(sender, node_id(1), &mut buffer, 32).unwrap();
        assert_eq!(sender.try_send(node_id(1), &buffer[..len]), Sending::Taken);
        buffer
    };
    send(&mut sender);
    for _ in 0..3 {
        assert_eq!(carry(&mut sender, &mut receiver) + carry(&mut receiver, &mut sender), 0);
    }
    let message = send(&mut sender);
    assert_eq!((carry(&mut sender, &mut receiver), receiver.counts().replayed), (1, 0));
    wire(receiver.link_mut(), Side::First).arriving.push_back(message);
    assert_eq!((poll(&mut receiver).len(), receiver.counts().replayed), (0, 1));
}

#[test]
fn links_that_cannot_be_joined_are_refused() {
    reset_time();
    let with_seal = Redundant::<_, _, _, 2>::new(Wire::default(), sealed(0, Wire::default()), clock(), &config(0));
    assert_eq!(with_seal.unwrap_err(), RedundantError::Sealed(Side::Second));
    let too_small = Redundant::<_, _, _, 1>::new(Wire::default(), Wire::default(), clock(), &config(0));
    assert_eq!(too_small.unwrap_err(), RedundantError::Peers);
}
