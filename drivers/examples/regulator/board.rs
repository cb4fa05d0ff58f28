//! A simulated board: its FRAM, its link, its sensor and its power.

use quoring::mutex::CriticalSectionRawMutex;
use quoring::plain::{PlainNode, PlainResources, Uptime};
use quoring::store::mock::{ChipKind, MockSpiChip, Tear};
use quoring::store::spi::{Fram, FramLog};
use quoring::transport::memory::{MemoryNetwork, MemoryTransport};
use quoring::{ClusterId, Config, Duration, NodeId, NodeSet};

use crate::Result;
use crate::controller::{Controller, State};
use crate::machine::now;

pub(crate) const BOARDS: usize = 3;
const FRAME: usize = 128;
const FRAM_BYTES: u32 = 8192;

type Store = FramLog<MockSpiChip, 1024, 5, FRAME>;
type Link = MemoryTransport<'static, CriticalSectionRawMutex, FRAME, 16>;

static NETWORK: MemoryNetwork<CriticalSectionRawMutex, BOARDS, FRAME, 16> = MemoryNetwork::new();

/// What happens to the board that drives the valve.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Incident {
    PowerCut,
    PowerCutInWrite,
    Handover,
    BrokenSensor,
}

pub(crate) struct Board {
    id: NodeId,
    fram: MockSpiChip,
    has_sensor: bool,
    /// `None` while it has no power.
    controller: Option<Controller<Store, Link, Uptime>>,
}

impl Board {
    pub(crate) fn new(id: NodeId) -> Result<Self> {
        let fram = MockSpiChip::new(ChipKind::Fram, FRAM_BYTES);
        let mut board = Self { id, fram, has_sensor: true, controller: None };
        board.power_on()?;
        Ok(board)
    }

    fn power_on(&mut self) -> Result<()> {
        let mut config = Config::new(self.id, ClusterId::derive(b"compressor"), NodeSet::first(BOARDS as u32));
        // From `quoring bound --lease --round-trip 1ms --write 500us`.
        config.election_timeout = Duration::from_millis(16);
        config.heartbeat_interval = Duration(1600);
        config.lease_drift = Some(1000);
        config.seed = now().0;
        self.fram.restore_power();
        let store = keep(Store::open_fram(Fram::new(self.fram.clone(), FRAM_BYTES)?, config.cluster, self.id)?);
        let link = keep(NETWORK.endpoint(self.id).ok_or("the network has no such node")?);
        let memory = keep(PlainResources::<128, 16, { BOARDS - 1 }, FRAME>::new());
        self.controller = Some(Controller::new(PlainNode::start(&config, store, link, Uptime(now), memory)?));
        Ok(())
    }

    /// Runs one pass of its main loop. Returns its output, if it drives the valve.
    pub(crate) fn poll(&mut self, deviation: f32) -> Result<Option<State>> {
        let Some(controller) = &mut self.controller else { return Ok(None) };
        let polled = controller.poll(now(), self.has_sensor.then_some(deviation));
        if !self.fram.cells().is_on() {
            self.controller = None;
            return Ok(None);
        }
        polled?;
        Ok(controller.output(now()))
    }

    pub(crate) fn suffer(&mut self, incident: Incident) -> Result<()> {
        match incident {
            Incident::PowerCut => self.controller = None,
            // At any byte of the next few records.
            Incident::PowerCutInWrite => self.fram.cells().cut_after(now().0 % 61, Tear::Partial),
            Incident::Handover => {
                let node = &mut self.controller.as_mut().ok_or("the board has no power")?.node;
                let request = node.transfer(None)?;
                node.forget(request)?;
            }
            Incident::BrokenSensor => self.has_sensor = false,
        }
        Ok(())
    }

    pub(crate) fn repair(&mut self) -> Result<()> {
        self.has_sensor = true;
        if self.controller.is_none() { self.power_on() } else { Ok(()) }
    }
}

/// Keeps a value forever. Firmware uses a `static` for that.
fn keep<T>(value: T) -> &'static mut T {
    Box::leak(Box::new(value))
}
