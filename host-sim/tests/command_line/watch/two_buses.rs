//! Three boards with two links each on two models of a bus, with an adapter that logs both.

use std::cell::{Cell, RefCell};
use std::task::{Context, Poll};

use quoring::mutex::NoopRawMutex;
use quoring::plain::{Link, Received, Sending};
use quoring::status::Diagnosis;
use quoring::transport::can::{BusState, Can, CanBuffers, CanFrame, CanPort};
use quoring::transport::redundant::{BelowSeal, Redundant, SealedRedundant};
use quoring::transport::sealed::SipMac;
use quoring::{Config, Duration, NodeId};
use quoring_kit::can_bus::{Bus, InterruptingPort, Port};
use quoring_kit::{Member, Nodes, Setup, chip, clock, executor, leak, shared, sleep};

use super::machine::{NODES, Product, send_health};
use super::merged;

/// The interfaces of the first and the second link.
pub(super) const NAMES: [&str; 2] = ["can0", "can1"];

pub(super) struct TwoBuses {
    /// The settings for each bus. Those of the nodes come from the first one.
    pub(super) products: [Product; 2],
    pub(super) buses: [&'static Bus; 2],
    pub(super) nodes: Nodes,
    /// For each bus and board, the piece of cable that is left when its stub is cut.
    loose_ends: [[&'static Bus; NODES]; 2],
    starts: Cell<u64>,
}

/// The driver of a controller, which is on its bus or on a loose end.
#[derive(Clone, Copy)]
struct Stub {
    port: Port,
    loose_end: &'static Bus,
    node: Member,
}

/// A link that the test can ask for its report. The node knows it only as a trait object.
struct SharedLink<L: 'static>(&'static RefCell<L>);

impl TwoBuses {
    /// Resets the time, and switches the adapter and then all boards on.
    pub(super) fn start(products: [Product; 2], seed: u64) -> Self {
        let tune = move |config: &mut Config| {
            *config = Config { seed: seed << 16 | config.seed, ..products[0].board(config.id.get().into()).config() };
        };
        let starts = shared::<Cell<u64>>();
        let count = |config: &mut Config| config.seed = starts.replace(starts.get() + 1);
        let nodes = Setup::new().plain().logs(16 * 1024, 64 * 1024).tune(count).tune(tune).build();
        let buses = [0, 1].map(|side| products[side].bus(seed + 50 * side as u64));
        let loose_ends =
            products.map(|product| [(); NODES].map(|()| Bus::start(executor(), product.bit_rate.into(), 0, seed)));
        let machine = Self { products, buses, nodes, loose_ends, starts: Cell::new(seed << 16) };
        (0..NODES).for_each(|place| machine.restart(place));
        machine
    }

    /// Returns the options that describe this machine.
    pub(super) fn options(&self) -> String {
        let [first, second] = self.products.map(|product| product.bit_rate);
        let options = self.products[0].options();
        options.replace(&format!("--bit-rate {first}"), &format!("--links can0,can1 --bit-rate {first},{second}"))
    }

    pub(super) fn restart(&self, place: usize) {
        self.switch_on(place, self.products);
    }

    /// Starts a board with these settings for its buses.
    pub(super) fn switch_on(&self, place: usize, products: [Product; 2]) {
        self.switch_off(place);
        let [first, second] = [0, 1].map(|side| self.connect(side, place, products[side]));
        let links = Redundant::<_, _, _, 2>::new(first, second, clock(), &products[0].board(place).config());
        self.boot(place, links.unwrap());
    }

    /// Starts a board that has only the first link.
    pub(super) fn switch_on_with_one_link(&self, place: usize) {
        self.switch_off(place);
        self.boot(place, self.connect(0, place, self.products[0]));
    }

    pub(super) fn switch_off(&self, place: usize) {
        self.nodes[place].kill();
        for bus in self.buses.into_iter().chain(self.loose_ends.map(|ends| ends[place])) {
            bus.wires().controllers[place] = None;
        }
    }

    pub(super) fn cut(&self, side: usize, place: usize) {
        self.loose_ends[side][place].wires().controllers[place] = self.buses[side].wires().controllers[place].take();
    }

    pub(super) fn reconnect(&self, side: usize, place: usize) {
        self.buses[side].wires().controllers[place] = self.loose_ends[side][place].wires().controllers[place].take();
    }

    /// Lets this many election timeouts pass.
    pub(super) fn run(&self, timeouts: u64) {
        sleep(Duration(timeouts * self.products[0].timeout.0));
    }

    /// Returns the log since the last call.
    pub(super) fn take_log(&self) -> String {
        let [first, second] = self.buses.map(|bus| bus.wires().log.replace(String::new()).expect("the adapter is on"));
        merged(&first, &second.replace(NAMES[0], NAMES[1]))
    }

    fn connect(&self, side: usize, place: usize, product: Product) -> impl BelowSeal + use<> {
        let board = product.board(place);
        let port = board.attach(self.buses[side], place);
        let stub = Stub { port, loose_end: self.loose_ends[side][place], node: self.nodes[place] };
        let buffers = leak(CanBuffers::<256, 2>::new());
        Can::<NoopRawMutex, _, _>::new(stub, clock(), &board.config(), product.can_config(), buffers).unwrap()
    }

    fn boot(&self, place: usize, link: impl BelowSeal + 'static) {
        let Some(key) = self.products[0].key else { return self.boot_with(place, link) };
        let (config, clock) = (self.products[0].board(place).config(), chip(&[], self.starts.get()));
        self.starts.update(|count| count + 1);
        self.boot_with(
            place,
            SealedRedundant::<NoopRawMutex, _, _, 2>::new(link, clock, &config, SipMac, key).unwrap(),
        );
    }

    /// Starts the node, and lets it send its health frame on each bus that it has.
    fn boot_with(&self, place: usize, link: impl Link + 'static) {
        let (node, link, product, buses) =
            (self.nodes[place], &*leak(RefCell::new(link)), self.products[0], self.buses);
        node.plug_in(leak(SharedLink(link)));
        node.reboot();
        if !product.sends_health {
            return;
        }
        let mut diagnosis = Diagnosis::new();
        node.spawn(async move {
            loop {
                executor().sleep(product.timeout).await;
                let report = link.borrow().report();
                let health = node.main_loop().look().symptoms(report).health(&mut diagnosis);
                for bus in buses.into_iter().filter(|bus| bus.wires().controllers[place].is_some()) {
                    send_health(bus, place, &health);
                }
            }
        });
    }
}

impl Stub {
    fn port(self) -> InterruptingPort {
        let is_cut = self.loose_end.wires().controllers[self.port.place].is_some();
        let bus = if is_cut { self.loose_end } else { self.port.bus };
        InterruptingPort { port: Port { bus, ..self.port }, processor: &self.node.processor }
    }
}

impl CanPort for Stub {
    fn poll_send(&mut self, cx: &mut Context<'_>, frame: &CanFrame) -> Poll<()> {
        self.port().poll_send(cx, frame)
    }

    fn poll_receive(&mut self, cx: &mut Context<'_>) -> Poll<CanFrame> {
        self.port().poll_receive(cx)
    }

    fn state(&mut self) -> BusState {
        self.port().state()
    }
}

impl<L: Link> Link for SharedLink<L> {
    fn try_send(&mut self, peer: NodeId, frame: &[u8]) -> Sending {
        self.0.borrow_mut().try_send(peer, frame)
    }

    fn try_receive(&mut self, buffer: &mut [u8]) -> Received {
        self.0.borrow_mut().try_receive(buffer)
    }

    fn trailer(&self) -> usize {
        self.0.borrow().trailer()
    }

    fn authenticates(&self) -> bool {
        self.0.borrow().authenticates()
    }

    fn seal(&mut self, peer: NodeId, buffer: &mut [u8], len: usize) -> Option<usize> {
        self.0.borrow_mut().seal(peer, buffer, len)
    }

    fn needs_incarnation(&self) -> bool {
        self.0.borrow().needs_incarnation()
    }

    fn set_incarnation(&mut self, incarnation: u32) {
        self.0.borrow_mut().set_incarnation(incarnation);
    }

    fn pipelines(&self) -> bool {
        self.0.borrow().pipelines()
    }
}
