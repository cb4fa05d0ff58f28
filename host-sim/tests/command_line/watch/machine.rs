//! Three boards on the model of a bus, with an adapter that logs it.

use std::cell::Cell;
use std::task::{Context, Poll, Waker};

use quoring::mutex::NoopRawMutex;
use quoring::status::{Diagnosis, Health};
use quoring::transport::can::{BusState, Can, CanBuffers, CanConfig, CanFrame, CanPort, Id, SealedCan};
use quoring::transport::sealed::{Sealed, SipMac};
use quoring::{ClusterId, Config, Duration, NodeSet};
use quoring_kit::can_bus::{Bus, Controller, Format, Port, extended, standard};
use quoring_kit::{Boxed, CLUSTER, MIXED, Nodes, Setup, clock, executor, leak, ms, node_id, reset_time, shared};
use quoring_kit::{sized, sleep};

pub(super) const NODES: usize = 3;
pub(super) const KEY: [u8; 16] = *b"a key for tests!";

const HEALTH_ID: u16 = 0x6C0;

/// The settings of a product.
#[derive(Clone, Copy, Debug)]
pub(super) struct Product {
    pub(super) format: Format,
    pub(super) bit_rate: u32,
    pub(super) first_id: u32,
    pub(super) key: Option<[u8; 16]>,
    /// Whether a key seals whole messages, instead of adding tags to short ones.
    pub(super) seals_in_full: bool,
    pub(super) timeout: Duration,
    pub(super) has_lease: bool,
    pub(super) has_witness: bool,
    pub(super) sends_health: bool,
    /// Whether the technician knows its bit rate and its timeout.
    pub(super) is_documented: bool,
    /// The share of the bus that other devices use, in percent.
    pub(super) foreign: u64,
}

pub(super) const CLASSIC: Product = Product {
    format: Format::Classic,
    bit_rate: 250_000,
    first_id: 0x680,
    key: None,
    seals_in_full: false,
    timeout: ms(400),
    has_lease: true,
    has_witness: false,
    sends_health: true,
    is_documented: true,
    foreign: 3,
};
pub(super) const FD: Product = Product { format: Format::Fd(2_000_000), ..CLASSIC };
pub(super) const EXTENDED: Product = Product { first_id: 0x18FF_0000, ..CLASSIC };
pub(super) const TAGS: Product = Product { key: Some(KEY), ..CLASSIC };

/// What can be wrong with the firmware of one board.
#[derive(Clone, Copy)]
pub(super) struct Board {
    pub(super) product: Product,
    pub(super) id: usize,
    pub(super) cluster: ClusterId,
    /// How many identifiers its filter accepts, from the first one on.
    pub(super) accepted: u32,
    pub(super) has_small_frame: bool,
    /// Whether its `send` reports busy although it has taken the frame.
    pub(super) is_always_busy: bool,
}

pub(super) struct Machine {
    pub(super) product: Product,
    pub(super) bus: &'static Bus,
    pub(super) nodes: Nodes<MIXED>,
    boards: &'static [Cell<Board>; NODES],
}

/// A driver that may report busy for each frame.
struct Driver {
    port: Port,
    is_always_busy: bool,
}

impl Product {
    pub(super) fn id(self, offset: u32) -> Id {
        let number = self.first_id + offset;
        if number > 0x7FF { extended(number) } else { standard(number as u16) }
    }

    /// Returns an identifier as `quoring watch` prints it.
    pub(super) fn id_text(self, offset: u32) -> String {
        format!("0x{:03X}", self.first_id + offset)
    }

    /// Returns the options that describe this product.
    pub(super) fn options(self) -> String {
        let health = if self.sends_health { format!("--health-id {HEALTH_ID:#x}") } else { String::new() };
        let settings = format!("--bit-rate {} --data-bit-rate 2M --timeout {}us", self.bit_rate, self.timeout.0);
        if self.is_documented { format!("{settings} {health}") } else { health }
    }

    pub(super) const fn board(self, id: usize) -> Board {
        Board { product: self, id, cluster: CLUSTER, accepted: 32, has_small_frame: false, is_always_busy: false }
    }

    pub(super) fn can_config(self) -> CanConfig {
        let settings = match self.id(0) {
            Id::Standard(first) => CanConfig::standard(first.as_raw(), self.bit_rate),
            Id::Extended(_) => CanConfig::extended(self.first_id, self.bit_rate),
        };
        if self.format == Format::Classic { settings } else { settings.with_fd() }
    }

    /// Starts its bus with the adapter.
    pub(super) fn bus(self, seed: u64) -> &'static Bus {
        let bus = Bus::start(executor(), self.bit_rate.into(), self.foreign, seed);
        bus.wires().log = Some(String::new());
        bus
    }

    /// Resets the time, and switches the adapter and then all boards on.
    pub(super) fn start(self, seed: u64) -> Machine {
        reset_time();
        let bus = self.bus(seed);
        let boards = &*leak(std::array::from_fn(|id| Cell::new(self.board(id))));
        let starts = shared::<Cell<u64>>();
        let configure = move |config: &mut Config| {
            starts.update(|count| count + 1);
            *config = Config { seed: seed << 16 | starts.get(), ..boards[usize::from(config.id.get())].get().config() };
        };
        let setup = Setup::over(move |place| boards[place].get().link(bus, place));
        let machine =
            Machine { product: self, bus, nodes: setup.logs(16 * 1024, 64 * 1024).tune(configure).build(), boards };
        (0..NODES).for_each(|place| machine.switch_on(place, self.board(place)));
        machine
    }
}

impl Board {
    pub(super) fn config(self) -> Config {
        let mut config = Config {
            without_commissioning: true,
            ..Config::new(node_id(self.id), self.cluster, NodeSet::first(NODES.max(self.id + 1) as u32))
        };
        config.election_timeout = self.product.timeout;
        config.heartbeat_interval = Duration(self.product.timeout.0 / 10);
        config.lease_drift = self.product.has_lease.then_some(1000);
        config.witness = self.product.has_witness.then_some(node_id(NODES - 1));
        config.snapshot_after = 120;
        config
    }

    /// Powers its controller on.
    pub(super) fn attach(self, bus: &'static Bus, place: usize) -> Port {
        let accepted = Vec::from_iter((0..self.accepted).map(|offset| self.product.id(offset)));
        bus.attach(place, Controller::new(move |id| accepted.contains(&id)), self.product.format)
    }

    fn link(self, bus: &'static Bus, place: usize) -> Boxed {
        let Product { key, seals_in_full, .. } = self.product;
        let (port, settings) = (self.attach(bus, place), self.product.can_config());
        let (config, driver) = (&self.config(), Driver { port, is_always_busy: self.is_always_busy });
        let buffers = leak(CanBuffers::<256, 7>::new());
        let can = Can::<NoopRawMutex, _, _>::new(driver, clock(), config, settings, buffers).unwrap();
        match key {
            None => Boxed::new(can),
            Some(key) if seals_in_full => {
                Boxed::new(Sealed::<NoopRawMutex, _, _, 7>::new(can, clock(), config, SipMac, key).unwrap())
            }
            Some(key) => Boxed::new(SealedCan::<_, _, _, 7>::new(can, clock(), config, SipMac, key).unwrap()),
        }
    }
}

impl Machine {
    /// Starts the board in a place with this firmware, and with the log that it has.
    pub(super) fn switch_on(&self, place: usize, board: Board) {
        let node = self.nodes[place];
        self.boards[place].set(board);
        let [small, usual] =
            [sized::<MIXED, 256, 64, 192, 16, 8, 256, 256>, sized::<MIXED, 256, 64, 256, 16, 8, 256, 256>];
        node.set_memory(if board.has_small_frame { small() } else { usual() });
        node.reboot();
        if self.product.sends_health {
            let (bus, mut diagnosis) = (self.bus, Diagnosis::new());
            node.spawn(async move {
                loop {
                    executor().sleep(board.product.timeout).await;
                    send_health(bus, place, &node.health(&mut diagnosis));
                }
            });
        }
    }

    pub(super) fn restart(&self, place: usize) {
        self.switch_on(place, self.product.board(place));
    }

    pub(super) fn switch_off(&self, place: usize) {
        self.nodes[place].kill();
        self.bus.wires().controllers[place] = None;
    }

    /// Lets this many election timeouts pass.
    pub(super) fn run(&self, timeouts: u64) {
        sleep(Duration(timeouts * self.product.timeout.0));
    }

    /// Returns the log since the last call.
    pub(super) fn take_log(&self) -> String {
        self.bus.wires().log.replace(String::new()).expect("the adapter is on")
    }
}

/// Lets the board in a place send a health frame, if a mailbox is free.
pub(super) fn send_health(bus: &'static Bus, place: usize, health: &Health) {
    let frame = CanFrame::new(standard(HEALTH_ID + u16::from(health.id.get())), &health.encode());
    let port = Port { bus, place, format: Format::Classic };
    let _ = port.poll_write(&Context::from_waker(Waker::noop()), &frame, port.format);
}

impl CanPort for Driver {
    fn poll_send(&mut self, cx: &mut Context<'_>, frame: &CanFrame) -> Poll<()> {
        let result = self.port.poll_send(cx, frame);
        if self.is_always_busy { Poll::Pending } else { result }
    }

    fn poll_receive(&mut self, cx: &mut Context<'_>) -> Poll<CanFrame> {
        self.port.poll_receive(cx)
    }

    fn state(&mut self) -> BusState {
        self.port.state()
    }
}
