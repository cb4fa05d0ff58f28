//! The FRAM of three polled nodes that 0.1.2 has stored, with a deadline and a generation.

use std::task::Poll;

use quoring::mutex::NoopRawMutex;
use quoring::plain::{PlainEntry, PlainNode, PlainResources, StateMachine, StateRefused, Uptime};
use quoring::state::OnDifference;
use quoring::store::medium::Geometry;
use quoring::store::mock::{ChipKind, MockFlash, MockSpiChip};
use quoring::store::spi::{Fram, FramLog};
use quoring::transport::memory::{MemoryNetwork, MemoryTransport};
use quoring::{ClusterId, Config, Duration, Instant, NodeId, NodeSet, Response, Timestamp};

use crate::{NOW, keep, read, read_text};

const STORED: &str = "0.1.2/stored/plain-fram";
const FRAME: usize = 128;
const FRAM: u32 = 8192;
type Store = FramLog<MockSpiChip, 1024, 5, FRAME>;
type Link = MemoryTransport<'static, NoopRawMutex, FRAME, 16>;

/// A command adds its byte to the litres, and opens the valve for 20 s.
#[derive(Clone, Copy, Default, PartialEq, Debug)]
struct Tank {
    litres: u64,
    closings: u64,
    open_until: u64,
}

impl StateMachine for Tank {
    fn apply(&mut self, entry: &PlainEntry<'_>) -> Response {
        self.litres += u64::from(entry.command()[0]);
        self.open_until = entry.context().time().map_or(0, |time| (time + Duration::from_millis(20_000)).0);
        self.litres.to_le_bytes().into()
    }

    fn save(&self, offset: usize, piece: &mut [u8]) -> usize {
        piece[..24].copy_from_slice([self.litres, self.closings, self.open_until].map(u64::to_le_bytes).as_flattened());
        if offset == 0 { 24 } else { 0 }
    }

    fn restore(&mut self, _offset: usize, piece: &[u8]) -> Result<(), StateRefused> {
        match *piece.as_chunks().0 {
            [] => {}
            [a, b, c] => [self.litres, self.closings, self.open_until] = [a, b, c].map(u64::from_le_bytes),
            _ => return Err(StateRefused),
        }
        Ok(())
    }

    fn next_deadline(&self) -> Option<Timestamp> {
        (self.open_until != 0).then_some(Timestamp(self.open_until))
    }

    fn handle_deadline(&mut self, _now: Timestamp) {
        (self.closings, self.open_until) = (self.closings + 1, 0);
    }
}

struct Board {
    node: PlainNode<'static, Store, Link, Uptime>,
    tank: Tank,
}

fn start(network: &'static MemoryNetwork<NoopRawMutex, 3, FRAME, 16>, id: u8) -> Board {
    let mut config = Config {
        without_commissioning: true,
        ..Config::new(NodeId::new(id).unwrap(), ClusterId(0x54414E4B), NodeSet::first(3))
    };
    (config.election_timeout, config.heartbeat_interval) = (Duration::from_millis(200), Duration::from_millis(20));
    (config.lease_drift, config.time_stamps, config.snapshot_after) = (Some(1000), true, 25);
    config.seed = 1 + u64::from(id);
    let (chip, image) = (MockSpiChip::new(ChipKind::Fram, FRAM), read(&format!("{STORED}/node-{id}/image")));
    *chip.cells() = MockFlash::from_image(Geometry::overwritable(1, FRAM, 1), &image);
    let store = keep(Store::open_fram(Fram::new(chip, FRAM).unwrap(), config.cluster, config.id).unwrap());
    let (link, memory) = (keep(network.endpoint(config.id).unwrap()), keep(PlainResources::<128, 16, 2, FRAME>::new()));
    let mut node = PlainNode::start(&config, store, link, Uptime(|| Instant(NOW.get())), memory).unwrap();
    node.compare_states(8, OnDifference::Halt);
    Board { node, tank: Tank::default() }
}

#[track_caller]
fn until(boards: &mut [Board], mut is_done: impl FnMut(&mut [Board]) -> bool) {
    let is_in_time = (0..30_000).any(|_| {
        boards.iter_mut().for_each(|board| _ = board.node.poll(&mut board.tank).expect("a running node"));
        NOW.set(NOW.get() + 2000);
        is_done(boards)
    });
    assert!(is_in_time, "not within a minute");
}

mod stored {
    use super::*;

    #[test]
    fn the_nodes_have_their_state_and_close_the_valve() {
        let network = &*keep(MemoryNetwork::new());
        let boards = &mut [0, 1, 2].map(|id| start(network, id));
        until(boards, |boards| NOW.get() > 1_000_000 && boards.iter().any(|board| board.node.tolerates_failure()));
        for Board { node, tank } in &*boards {
            let state = format!("{tank:?}, generations {:?}\n", node.generations().as_bytes());
            assert_eq!(state, read_text(&format!("{STORED}/state.txt")));
        }
        until(boards, |boards| boards.iter().all(|board| board.tank.closings == 1));
        let (request, litres) = (boards[1].node.submit(&[5]).unwrap(), boards[1].tank.litres + 5);
        until(boards, |boards| boards[1].node.result(request) == Poll::Ready(Ok(litres.to_le_bytes().into())));
    }
}
