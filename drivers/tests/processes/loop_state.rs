//! The recipe "Loop state in the log" of the guide, at 100 Hz on three boards with FRAM.

use std::sync::atomic::{AtomicU64, Ordering::Relaxed};

use quoring::mutex::CriticalSectionRawMutex;
use quoring::plain::{PlainNode, PlainResources, Uptime};
use quoring::state::{ByteState, Response};
use quoring::status::Term;
use quoring::store::mock::{ChipKind, MockSpiChip, Tear};
use quoring::store::spi::{Fram, FramLog};
use quoring::transport::memory::{MemoryNetwork, MemoryTransport};
use quoring::{ClusterId, Config, Duration, Instant, NodeId, NodeSet};

const STEP: Duration = Duration(500);
const CYCLE: Duration = Duration::from_millis(10);
const FRAM_BYTES: u32 = 8192;

type Store = FramLog<MockSpiChip, 1024, 5, 128>;
type Link = MemoryTransport<'static, CriticalSectionRawMutex, 128, 16>;

static NETWORK: MemoryNetwork<CriticalSectionRawMutex, 3, 128, 16> = MemoryNetwork::new();
static MICROSECONDS: AtomicU64 = AtomicU64::new(0);

fn now() -> Instant {
    Instant(MICROSECONDS.load(Relaxed))
}

/// The state is a cycle number and a value that differs between boards. A command replaces it.
struct Board {
    node: PlainNode<'static, Store, Link, Uptime>,
    fram: MockSpiChip,
    applied: ByteState<5>,
    next_cycle: Instant,
    /// The fencing token and the cycle of the last command.
    proposed: Option<(Term, u32)>,
}

impl Board {
    fn start(id: NodeId, fram: MockSpiChip) -> Self {
        let mut config = Config {
            without_commissioning: true,
            trusts_network: true,
            ..Config::new(id, ClusterId::derive(b"loop"), NodeSet::first(3))
        };
        (config.election_timeout, config.heartbeat_interval) = (Duration::from_millis(16), Duration(1600));
        (config.lease_drift, config.seed) = (Some(1000), now().0);
        fram.restore_power();
        let store = Store::open_fram(Fram::new(fram.clone(), FRAM_BYTES).unwrap(), config.cluster, id).unwrap();
        let (store, link) = (Box::leak(Box::new(store)), Box::leak(Box::new(NETWORK.endpoint(id).unwrap())));
        let memory = Box::leak(Box::new(PlainResources::<128, 16, 2, 128>::new()));
        let node = PlainNode::start(&config, store, link, Uptime(now), memory).unwrap();
        let applied = ByteState::new([0; 5], |state, command| {
            state.copy_from_slice(command);
            Response::EMPTY
        });
        Self { node, fram, applied, next_cycle: now(), proposed: None }
    }

    /// Runs one pass of the main loop. Returns the state that this board drives, if it is active.
    fn poll(&mut self) -> Option<(u32, u8)> {
        if !self.fram.cells().is_on() {
            return None;
        }
        if let Some(token) = self.node.output_lease().token(now()).filter(|_| now() >= self.next_cycle) {
            self.next_cycle = now() + CYCLE;
            let next = self.state().0 + 1;
            let command = [&next.to_le_bytes()[..], &[self.node.status().id.get()]].concat();
            if self.proposed != Some((token, next)) && self.node.try_propose_in_term(token, &command).is_ok() {
                self.proposed = Some((token, next));
            }
        }
        let polled = self.node.poll(&mut self.applied);
        let has_power = self.fram.cells().is_on();
        assert!(polled.is_ok() || !has_power, "{polled:?}");
        (has_power && self.node.output_lease().holds(now())).then(|| self.state())
    }

    fn state(&self) -> (u32, u8) {
        let [cycle @ .., value] = self.applied.bytes;
        (u32::from_le_bytes(cycle), value)
    }
}

/// Runs for a time, and returns the board that is active then.
fn run(boards: &mut [Board], driven: &mut (u32, u8), time: Duration) -> usize {
    let mut active = None;
    for _ in 0..time.0 / STEP.0 {
        active = None;
        for (number, board) in boards.iter_mut().enumerate() {
            let Some(state) = board.poll() else { continue };
            assert_eq!(active.replace(number), None, "split brain");
            assert!(state == *driven || state.0 == driven.0 + 1, "board {number} drives {state:?} after {driven:?}");
            *driven = state;
        }
        MICROSECONDS.fetch_add(STEP.0, Relaxed);
    }
    active.expect("a board is active")
}

#[test]
fn a_successor_starts_from_the_last_driven_value_or_the_next_one() {
    let blank = |id| Board::start(id, MockSpiChip::new(ChipKind::Fram, FRAM_BYTES));
    let mut boards: Vec<_> = NodeSet::first(3).iter().map(blank).collect();
    let mut driven = (0, 0);
    for round in 0..200 {
        // The incidents come at each step of a cycle, and a power loss at any byte of a record.
        let active = run(&mut boards, &mut driven, Duration(CYCLE.times(20).0 + round % 23 * STEP.0));
        let board = &mut boards[active];
        if round % 2 == 0 {
            board.fram.cells().cut_after(round % 61, Tear::Partial);
        } else {
            let request = board.node.transfer(None).unwrap();
            board.node.forget(request).unwrap();
        }
        assert_ne!(run(&mut boards, &mut driven, CYCLE.times(10)), active);
        let (id, fram) = (boards[active].node.status().id, boards[active].fram.clone());
        if !fram.cells().is_on() {
            boards[active] = Board::start(id, fram);
        }
    }
    assert!(u64::from(driven.0) > now().0 / CYCLE.0 * 9 / 10, "the loop has run only {} cycles", driven.0);
}
