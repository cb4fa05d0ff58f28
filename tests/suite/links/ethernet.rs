//! The transport over raw Ethernet, on a model of a network chip.

use embassy_futures::join::join_array;
use embassy_net_driver::{HardwareAddress, LinkState};
use quoring::transport::ethernet::{Address, BROADCAST, ETHERTYPE, Error, Ethernet, NotEthernet};

use crate::*;
use quoring_kit::ethernet::{Chip, MTU, Packet, agree_on_segment};

/// Bytes before a message.
const HEADER: usize = 16;

const NONE: DroppedFrames = DroppedFrames { damaged: 0, too_long: 0 };
const DAMAGED: DroppedFrames = DroppedFrames { damaged: 1, too_long: 0 };

fn address_of(node: NodeId) -> Address {
    [0x02, 0, 0, 0, 7, node.get()]
}

/// A chip with its transport, and with what its tasks have seen.
struct Board {
    chip: &'static Chip,
    transport: Ethernet<NoopRawMutex, &'static Chip>,
    /// The results of all sends.
    outcomes: RefCell<Vec<Result<(), Error>>>,
    /// The number of received messages.
    received: Cell<usize>,
}

fn board(id: usize, shares_waker: bool, capacity: usize) -> &'static Board {
    let chip = Chip::new(Some(address_of(node_id(id))), shares_waker, capacity);
    let transport = Ethernet::new(chip, address_of).unwrap();
    leak(Board { chip, transport, outcomes: RefCell::default(), received: Cell::default() })
}

impl Board {
    /// Starts a task that receives.
    fn receiver(&'static self) -> usize {
        executor().spawn(async {
            while self.transport.receive(&mut [0; 20]).await.is_ok() {
                self.received.update(|count| count + 1);
            }
        })
    }

    async fn send(&self, byte: u8, messages: usize) {
        for _ in 0..messages {
            let sent = self.transport.send(node_id(1), &[byte; 10]).await;
            self.outcomes.borrow_mut().push(sent);
        }
    }

    /// Starts a task for each byte that sends messages of it, and waits until all wait.
    fn senders<const N: usize>(&'static self, bytes: [u8; N], messages: usize) -> [usize; N] {
        let tasks = bytes.map(|byte| executor().spawn(self.send(byte, messages)));
        idle();
        tasks
    }

    /// Takes sent packets until there are no more. Returns their number for each byte.
    fn drain(&self) -> [usize; 4] {
        let mut left = [0; 4];
        while let Some(packet) = self.chip.take_sent() {
            left[usize::from(packet[HEADER])] += 1;
            idle();
        }
        left
    }

    /// Delivers messages one by one, and returns how many were received in all.
    fn deliver(&self, count: usize) -> usize {
        for _ in 0..count {
            self.chip.deliver(&[&BROADCAST, &packet(b"hello")[6..]].concat());
            idle();
        }
        self.received.get()
    }
}

/// Returns the packet for a message from node 0 to node 1.
fn packet(message: &[u8]) -> Packet {
    let board = board(0, true, 1);
    send(&board.transport, 1, message);
    board.chip.take_sent().unwrap()
}

/// Delivers packets to node 1. Returns the last message and what was dropped.
fn received(packets: impl IntoIterator<Item: AsRef<[u8]>>, size: usize) -> (Option<Vec<u8>>, DroppedFrames) {
    let (Board { chip, transport, .. }, mut message) = (board(1, true, 1), None);
    packets.into_iter().for_each(|packet| chip.deliver(packet.as_ref()));
    while !chip.incoming.borrow().is_empty() {
        message = receive(transport, size).or(message);
    }
    (message, transport.dropped())
}

#[test]
fn a_packet_has_the_documented_bytes() {
    let page = vector("the packet for 11 22 00 33 from 02:00:00:00:07:00 to 02:00:00:00:07:01").concat();
    let packet = packet(&[0x11, 0x22, 0, 0x33]);
    assert_eq!((&packet[..page.len()], packet.len()), (&page[..], 60));
    assert_eq!(received([&page], 4), (Some(vec![0x11, 0x22, 0, 0x33]), NONE));
}

#[test]
fn messages_of_every_size_arrive() {
    let (mut random, size) = (Random::new(5), MTU - HEADER + 1);
    for message in (0..size).map(|len| random.message(len)) {
        assert_eq!(received([packet(&message)], message.len()), (Some(message), NONE));
    }
    assert_eq!(board(0, true, 1).transport.send(node_id(1), &vec![0; size]).wait(), Err(Error::TooLarge(size)));
}

#[test]
fn truncated_packets_are_dropped_and_counted() {
    let whole = packet(&[7; 100]);
    for len in 0..whole.len() {
        assert_eq!(received([&whole[..len]], 100), (None, if len < 14 { NONE } else { DAMAGED }), "{len}");
    }
    let lengths = (101..=u16::MAX).map(|length| [&whole[..14], &length.to_le_bytes(), &whole[16..]].concat());
    assert_eq!(received(lengths, 100), (None, DroppedFrames { damaged: 65_435, too_long: 0 }));
    assert_eq!(received([whole], 99), (None, DroppedFrames { damaged: 0, too_long: 1 }));
}

#[test]
fn packets_for_other_addresses_or_ethertypes_are_ignored() {
    for bit in 0..14 * 8 {
        let mut packet = packet(&[7; 100]);
        packet[bit / 8] ^= 1 << (bit % 8);
        let (is_sender, is_to_group) = ((6..12).contains(&(bit / 8)), bit == 0);
        assert_eq!(received([packet], 100), ((is_sender || is_to_group).then(|| vec![7; 100]), NONE), "bit {bit}");
    }
    assert_eq!(received([[&BROADCAST, &packet(&[7; 100])[6..]].concat()], 100).0, Some(vec![7; 100]));
}

#[test]
fn nodes_receive_only_packets_of_their_own_ethertype() {
    let chip = board(1, true, 1).chip;
    let transport = Ethernet::<NoopRawMutex, _>::new(chip, address_of).unwrap().with_ethertype(ETHERTYPE + 1);
    send(&transport, 1, b"to its like");
    let own = chip.take_sent().unwrap();
    assert_eq!(own[12..14], [0x88, 0xB6]);
    chip.deliver(&packet(b"to all others"));
    chip.deliver(&own);
    assert_eq!(receive_all(&transport, 20), [b"to its like"]);
}

#[test]
fn random_packets_do_no_harm() {
    let (head, mut random) = (packet(&[0; 20]), Random::new(6));
    let packets = (0..20_000).map(|_| {
        let len = random.below(40);
        let (garbage, kept) = (random.message(len), (13 + random.below(4)).min(len));
        [&head[..kept], &garbage[kept..]].concat()
    });
    let (_, dropped) = received(packets, 10);
    assert!(dropped.damaged > 100 && dropped.too_long > 10, "{dropped:?}");
}

#[test]
fn a_driver_for_another_medium_is_refused() {
    let refused = Ethernet::<NoopRawMutex, _>::new(Chip::new(None, true, 1), address_of);
    assert_eq!(refused.err(), Some(NotEthernet(HardwareAddress::Ip)));
}

/// Runs a test on node 0 with a driver that has a waker for each event, and with one that has not.
fn with_each_driver(capacity: usize, test: impl Fn(&'static Board)) {
    for shares_waker in [false, true] {
        println!("shares its waker: {shares_waker}");
        test(board(0, shares_waker, capacity));
    }
}

#[test]
fn all_waiting_senders_can_send_while_the_receiver_receives() {
    for (receives, capacity) in [(false, 1), (true, 1), (false, 3), (true, 3)] {
        with_each_driver(capacity, |board| {
            receives.then(|| board.receiver());
            board.senders([0, 1, 2, 3], 5);
            assert!(!receives || board.deliver(10) == 10);
            assert_eq!((board.drain(), board.outcomes.take()), ([5; 4], vec![Ok(()); 20]));
            assert!(!receives || board.deliver(1) == 11);
        });
    }
}

/// The driver wakes only the waiting receiver, which wakes the senders. If it is dropped, the
/// driver must wake another task.
#[test]
fn a_dropped_task_does_not_block_the_others() {
    for gone in 0..4 {
        with_each_driver(1, |board| {
            let (receiver, senders) = (board.receiver(), board.senders([0, 1, 2, 3], 2));
            executor().kill(receiver);
            idle();
            assert_eq!(board.chip.take_sent().unwrap()[HEADER], 0);
            idle();
            executor().kill(senders[gone]);
            idle();
            let left = board.drain();
            assert!((1..4).all(|other| other == gone || left[other] == 2), "{gone} {left:?}");
            board.receiver();
            idle();
            assert_eq!(board.deliver(1), 1);
        });
    }
}

/// The receiver gets one message, and does not ask for the next one.
#[test]
fn a_busy_receiver_does_not_block_the_senders() {
    with_each_driver(1, |board| {
        board.transport.receive(leak([0; 20])).start_waiting();
        board.senders([0, 1, 2, 3], 5);
        board.deliver(1);
        assert_eq!(board.drain(), [5; 4]);
    });
}

#[test]
fn sends_fail_when_the_link_is_down() {
    for receives in [false, true] {
        with_each_driver(1, |board| {
            receives.then(|| board.receiver());
            board.senders([0, 0, 1, 2, 3], 1);
            assert_eq!(board.outcomes.take(), [Ok(())]);
            board.chip.set_link(LinkState::Down);
            idle();
            assert_eq!(board.outcomes.take(), [Err(Error::Down); 4]);
            board.senders([0], 1);
            board.chip.set_link(LinkState::Up);
            board.chip.take_sent();
            board.senders([1], 1);
            assert_eq!(board.outcomes.take(), [Err(Error::Down), Ok(())]);
        });
    }
}

#[test]
fn sends_fail_when_the_transmitter_is_stuck() {
    with_each_driver(0, |board| {
        board.receiver();
        board.senders([0, 1, 2, 3], 1);
        assert_eq!((board.deliver(100), board.outcomes.take()), (100, vec![]));
        assert_eq!((board.deliver(500), board.outcomes.take()), (600, vec![Err(Error::Busy); 4]));
    });
}

/// All parts of one task are polled whenever one of them is woken.
#[test]
fn tasks_that_share_a_waker_do_not_keep_each_other_awake() {
    with_each_driver(1, |board| {
        let senders = join_array([0, 1, 2, 3].map(|byte| board.send(byte, 1)));
        join(board.transport.receive(leak([0; 20])), senders).start_waiting();
        assert!(board.chip.calls.get() < 40, "{:?}", board.chip.calls);
        assert_eq!((board.drain(), board.outcomes.take()), ([1; 4], vec![Ok(()); 4]));
        assert!(board.chip.calls.get() < 200, "{:?}", board.chip.calls);
    });
}

/// The task that polled a future last must be woken.
#[test]
fn a_send_that_moved_to_another_task_is_woken_there() {
    with_each_driver(1, |board| {
        let mut sending = Box::pin(board.send(0, 2));
        assert!(poll_once(&mut sending).is_pending());
        let moved = sending.start_waiting();
        assert!(board.drain() == [2, 0, 0, 0] && moved.is_done());
    });
}

#[test]
fn ignored_packets_do_not_starve_the_other_tasks() {
    let Board { chip, transport, .. } = board(1, true, 1);
    (0..10).for_each(|_| chip.deliver(&[0xFF; 60]));
    let mut receiving = pin!(transport.receive(leak([0; 10])));
    for left in (0..10).rev() {
        assert!(poll_once(receiving.as_mut()).is_pending() && chip.incoming.borrow().len() == left);
    }
}

#[test]
fn three_nodes_agree_over_ethernet() {
    for (shares_waker, capacity, one_of) in [(true, 1, 20), (false, 1, 20), (true, 4, 1_000_000)] {
        reset_time();
        let boards = [0, 1, 2].map(|id| board(id, shares_waker, capacity));
        agree_on_segment(boards.map(|board| board.chip), boards.map(|board| Boxed::new(&board.transport)), one_of);
    }
}
