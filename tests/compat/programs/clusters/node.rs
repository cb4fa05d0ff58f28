//! A polled node on FRAM. This file is compiled with both versions.

use std::task::Poll;

use quoring::plain::{Link, PlainNode, PlainResources, Received, Request, Sending, Uptime};
use quoring::state::OnDifference;
use quoring::store::medium::Geometry;
use quoring::store::mock::{ChipKind, MockFlash, MockSpiChip};
use quoring::store::spi::{Fram, FramLog};
use quoring::typed::{Replica, TypedState};
use quoring::{ClusterId, Config, Duration, Event, Instant, NodeId, NodeSet};

use super::quoring;
use crate::cluster::{Command, FRAM, FRAME, INBOXES, Node, Plant, Report};
use crate::{NOW, Stage, keep};

impl TypedState for Plant {
    type Command = Command;
    type Reply = u32;

    fn apply(&mut self, command: Command) -> u32 {
        self.execute(command)
    }
}

struct Wire(usize);

impl Link for Wire {
    fn try_send(&mut self, peer: NodeId, message: &[u8]) -> Sending {
        INBOXES.with_borrow_mut(|all| all[usize::from(peer.get())].push_back(message.to_vec()));
        Sending::Taken
    }

    fn try_receive(&mut self, buffer: &mut [u8]) -> Received {
        let Some(message) = INBOXES.with_borrow_mut(|all| all[self.0].pop_front()) else {
            return Received::Nothing;
        };
        buffer[..message.len()].copy_from_slice(&message);
        Received::Frame(message.len())
    }
}

type Store = FramLog<MockSpiChip, 1024, 9, FRAME>;

struct Board {
    node: PlainNode<'static, Store, Wire, Uptime>,
    chip: MockSpiChip,
    // Barely enough for the state, so that additional bytes in a snapshot do not fit.
    plant: Replica<Plant, 336>,
    request: Option<Request>,
    report: Report,
}

fn node_id(id: usize) -> NodeId {
    NodeId::new(id as u8).unwrap()
}

/// Starts a node from an image of its FRAM, or on a blank chip.
pub fn start(id: usize, image: Option<Vec<u8>>, stage: Stage) -> Box<dyn Node> {
    let mut config = Config::new(node_id(id), ClusterId(0x4D495845), NodeSet::first(3));
    config.election_timeout = Duration::from_millis(200);
    config.heartbeat_interval = Duration::from_millis(20);
    (config.snapshot_after, config.seed) = (16, NOW.get() + 1 + id as u64);
    config.command_version = (stage != Stage::First).into();
    if stage == Stage::Trial {
        config.hold_command_version(0);
    }
    super::upgrade_node(&mut config);
    let chip = MockSpiChip::new(ChipKind::Fram, FRAM);
    if let Some(image) = image {
        *chip.cells() = MockFlash::from_image(Geometry::overwritable(1, FRAM, 1), &image);
    }
    let fram = Fram::new(chip.clone(), FRAM).unwrap();
    let store = keep(Store::open_fram(fram, config.cluster, config.id).unwrap());
    let memory = keep(PlainResources::<128, 16, 2, FRAME>::new());
    let clock = Uptime(|| Instant(NOW.get()));
    let mut node = PlainNode::start(&config, store, keep(Wire(id)), clock, memory).unwrap();
    node.compare_states(4, OnDifference::Halt);
    let plant = Replica::new(Plant::INITIAL);
    Box::new(Board { node, chip, plant, request: None, report: Report::default() })
}

impl Node for Board {
    fn poll(&mut self) -> Result<(), String> {
        let polled = self.node.poll(&mut self.plant);
        while let Some(event) = self.node.poll_event() {
            if let Event::SnapshotInstalled { last } = event {
                self.report.installed = Some(last.0);
            }
        }
        polled.map(drop).map_err(|error| format!("{error:?}"))
    }

    fn submit(&mut self, command: Command) {
        self.request = Some(self.plant.submit(&mut self.node, &command).unwrap());
    }

    fn reply(&mut self) -> Option<u32> {
        match self.plant.result(&mut self.node, self.request?) {
            Poll::Ready(reply) => Some(reply.unwrap()),
            Poll::Pending => None,
        }
    }

    fn transfer(&mut self, to: usize) {
        let request = self.node.transfer(Some(node_id(to))).unwrap();
        self.node.forget(request).unwrap();
    }

    fn plant(&self) -> &Plant {
        &self.plant
    }

    fn report(&self) -> Report {
        let status = self.node.status();
        Report {
            tolerates_failure: self.node.tolerates_failure(),
            term: status.term.0,
            start: status.start.0,
            snapshot: status.snapshot.0,
            applied: status.applied.0,
            ..self.report
        }
    }

    fn image(&self) -> Vec<u8> {
        self.chip.cells().image().to_vec()
    }
}
