//! Compares `quoring wear` with the erases of real nodes, and with the figures of the guide.

use std::cell::{Cell, RefCell};
use std::collections::VecDeque;
use std::rc::Rc;

use quoring::plain::{Link, PlainEntry, PlainNode, PlainResources, Received, Sending};
use quoring::plain::{StateMachine, StateRefused, Uptime};
use quoring::store::mock::MockFlash;
use quoring::store::paged::{Layout, Owner, Slices};
use quoring::{Config, Duration, Instant, NodeId, NodeSet, Response, Role};
use quoring_kit::{assert_figures_published, leak, node_id};

use super::common::*;

/// The time between two commands is this many steps.
const STEPS: u32 = 4;
const STEP: Duration = Duration::from_millis(100);
const RATE: f64 = 2.5;

thread_local!(static NOW: Cell<Instant> = const { Cell::new(Instant(0)) });

/// The flash, the settings and the commands of a product.
#[derive(Clone, Copy, Debug)]
struct Product {
    page: u32,
    pages: u16,
    word: u32,
    entry: usize,
    frame: usize,
    snapshot_after: u32,
    has_session: bool,
    has_time: bool,
}

/// Five pages of 2 KiB, as on a chip with 128 KiB.
const SMALL: Product = Product {
    page: 2048,
    pages: 3,
    word: 8,
    entry: 4,
    frame: 256,
    snapshot_after: 4096,
    has_session: true,
    has_time: false,
};

impl Product {
    /// Returns after how many commands `quoring wear` expects the next erase of the busiest page.
    fn forecast(&self) -> f64 {
        let Self { page, pages, word, entry, frame, snapshot_after, .. } = self;
        let session = if self.has_session { "" } else { "--no-session" };
        let time = if self.has_time { "--time" } else { "" };
        let forecast = quoring(format!(
            "wear --json --endurance 1 --rate {RATE} --page {page} --pages {pages} --word {word} --entry {entry} \
             --frame {frame} --snapshot-bytes 100 --snapshot-every {snapshot_after} {session} {time}"
        ));
        forecast.json(0)["days"].as_f64().unwrap() * 86_400.0 * RATE
    }

    /// Counts the same in a cluster of three nodes.
    fn count(&self) -> f64 {
        const ERASES: u32 = 20;
        let queues = Queues::default();
        let mut nodes = [0, 1, 2].map(|node| self.start(node, &queues));
        (0..100).for_each(|_| step(&mut nodes));
        self.wear_until(&mut nodes, 4);
        f64::from(self.wear_until(&mut nodes, 4 + ERASES)) / f64::from(ERASES)
    }

    fn start(&self, node: usize, queues: &Queues) -> Node {
        let id = node_id(node);
        let flash = MockFlash::new(geometry(self.word, self.page, self.pages.into()));
        let buffers = Slices::take(self.pages.into(), self.frame, &mut Heap).unwrap();
        let log = leak(buffers.into_log(flash, Owner::new(CLUSTER, id), Layout::new(self.pages, 1)).unwrap());
        let mut config = Config { without_commissioning: true, ..Config::new(id, CLUSTER, NodeSet::first(3)) };
        config.snapshot_after = self.snapshot_after;
        config.time_stamps = self.has_time;
        let (link, clock) = (leak(Wire(id, queues.clone())), Uptime(|| NOW.get()));
        let started = match self.frame {
            128 => Node::start(&config, log, link, clock, leak(PlainResources::<64, 32, 2, 128>::new())),
            _ => Node::start(&config, log, link, clock, leak(PlainResources::<256, 64, 2, 256>::new())),
        };
        started.unwrap()
    }

    /// Sends commands until a page has had this many erases. Returns their number.
    fn wear_until(&self, nodes: &mut [Node], erases: u32) -> u32 {
        let (command, mut commands) = (vec![7; self.entry], 0);
        while nodes.iter_mut().all(|node| node.store_mut().medium().wear().iter().all(|wear| *wear < erases)) {
            let leader = nodes.iter_mut().find(|node| node.status().role == Role::Leader).unwrap();
            if self.has_session {
                let request = leader.submit(&command).unwrap();
                leader.forget(request).unwrap();
            } else {
                leader.try_propose_in_term(leader.status().term, &command).unwrap();
            }
            (0..STEPS).for_each(|_| step(nodes));
            commands += 1;
        }
        commands
    }
}

type Node = PlainNode<'static, Log, Wire, Uptime>;

/// Lets the nodes work until they wait for the time, and lets that pass.
fn step(nodes: &mut [Node]) {
    for _ in 0..2 {
        for node in &mut *nodes {
            while node.poll(&mut NoState).unwrap() <= NOW.get() {}
        }
    }
    NOW.set(NOW.get() + STEP);
}

/// The messages that wait for each node.
type Queues = Rc<RefCell<[VecDeque<Vec<u8>>; 3]>>;

struct Wire(NodeId, Queues);

impl Link for Wire {
    fn try_send(&mut self, peer: NodeId, message: &[u8]) -> Sending {
        self.1.borrow_mut()[usize::from(peer.get())].push_back(message.into());
        Sending::Taken
    }

    fn try_receive(&mut self, buffer: &mut [u8]) -> Received {
        let Some(message) = self.1.borrow_mut()[usize::from(self.0.get())].pop_front() else {
            return Received::Nothing;
        };
        buffer[..message.len()].copy_from_slice(&message);
        Received::Frame(message.len())
    }
}

struct NoState;

impl StateMachine for NoState {
    fn apply(&mut self, _: &PlainEntry<'_>) -> Response {
        Response::EMPTY
    }

    fn save(&self, _: usize, _: &mut [u8]) -> usize {
        0
    }

    fn restore(&mut self, _: usize, _: &[u8]) -> Result<(), StateRefused> {
        Ok(())
    }
}

#[test]
fn the_forecast_is_within_a_tenth_of_the_erases_of_real_nodes() {
    let products = [
        SMALL,
        Product { frame: 128, ..SMALL },
        Product { has_session: false, ..SMALL },
        Product { has_time: true, ..SMALL },
        Product { page: 4096, word: 4, entry: 32, ..SMALL },
        Product { entry: 32, ..SMALL },
        Product { entry: 64, word: 4, ..SMALL },
        Product { page: 4096, word: 1, ..SMALL },
        Product { page: 4096, entry: 32, has_time: true, ..SMALL },
        Product { page: 8192, word: 16, entry: 100, ..SMALL },
        Product { pages: 4, ..SMALL },
        Product { pages: 4, entry: 48, has_session: false, ..SMALL },
        Product { pages: 4, word: 32, entry: 20, ..SMALL },
        Product { pages: 4, word: 32, snapshot_after: 60, ..SMALL },
        Product { pages: 5, page: 1024, word: 2, frame: 128, ..SMALL },
        Product { pages: 6, entry: 100, ..SMALL },
        Product { pages: 8, entry: 32, ..SMALL },
        Product { pages: 8, snapshot_after: 50, ..SMALL },
        Product { pages: 12, page: 4096, word: 1, entry: 100, ..SMALL },
        Product { pages: 33, page: 1024, entry: 64, ..SMALL },
        Product { pages: 40, page: 1024, snapshot_after: 200, has_time: true, ..SMALL },
    ];
    let compared = products.map(|product| (product.forecast(), product.count(), product));
    let is_wrong = |(forecast, counted, _): &&(f64, f64, _)| (forecast / counted - 1.0).abs() > 0.1;
    let wrong = Vec::from_iter(compared.iter().filter(is_wrong));
    assert!(wrong.is_empty(), "the forecast and the count differ: {wrong:?}");
}

#[test]
fn a_large_batch_needs_a_log_with_space_for_it() {
    let wear = "wear --page 2k --endurance 10000 --entry 32 --rate 1 --batch 64";
    quoring(format!("{wear} --pages 8")).text(0);
    quoring(format!("{wear} --pages 3")).refused("use more pages");
}

#[test]
fn the_guide_has_the_years_that_a_saved_counter_leaves_the_flash() {
    let rows = [("10 seconds", 10), ("minute", 60), ("5 minutes", 300)].map(|(interval, seconds)| {
        let rate = 1.0 / f64::from(seconds);
        let years = [3, 8, 32].map(|pages| {
            let wear = format!("wear --json --page 2k --pages {pages} --endurance 10000 --entry 4 --rate {rate}");
            format!("{:.1}", quoring(wear).json(0)["years"].as_f64().unwrap())
        });
        format!("| {interval} | {} |\n", years.join(" | "))
    });
    assert_figures_published(include_str!("../../../drivers/guide/flash-storage.md"), &rows.concat(), 1.05);
}
