//! A room temperature on which three processes agree: the smallest program for a host.
//!
//! ```text
//! cargo run -p quoring --example temperature 0        also 1 and 2, each in a terminal of its own
//! ```
//!
//! For the first start, add `commission` after the 0. When all three have started, type a number to
//! change the temperature, or press Enter to read it. Kill any process, and start it again. For a
//! program of your own:
//!
//! ```toml
//! [dependencies]
//! futures-lite = "2.6"
//! quoring = { path = "...", features = ["std"] }
//! ```

use std::error::Error;
use std::net::SocketAddr;
use std::sync::atomic::{AtomicU8, Ordering::Relaxed};
use std::thread;

use futures_lite::future::block_on;
use quoring::clock::system::SystemClock;
use quoring::mutex::CriticalSectionRawMutex;
use quoring::state::{Application, Response, RestoreError, SaveError, StateReader, StateWriter};
use quoring::store::file::{FileLog, FileSize};
use quoring::transport::udp::UdpTransport;
use quoring::{ClusterId, Config, Node, NodeId, NodeSet, Platform, Resources, UpdateError, resources};

const NODES: usize = 3;
const FRAME: usize = 1472; // what one UDP datagram carries on Ethernet

struct Host;

impl Platform for Host {
    type Mutex = CriticalSectionRawMutex;
    type Store = FileLog<FRAME>;
    type Transport = UdpTransport; // without authentication: see the guide's chapter on security
    type Clock = SystemClock;
}

/// The replicated state. Other threads read it here.
static TEMPERATURE: AtomicU8 = AtomicU8::new(20);

struct Room;

impl Application for Room {
    fn apply(&mut self, command: &[u8]) -> Response {
        let &[degrees] = command else { return b"not a temperature".into() };
        TEMPERATURE.store(degrees, Relaxed);
        b"done".into()
    }

    async fn save(&self, snapshot: &mut impl StateWriter) -> Result<(), SaveError> {
        snapshot.write(&[TEMPERATURE.load(Relaxed)]).await
    }

    async fn restore(&mut self, snapshot: &mut impl StateReader) -> Result<(), RestoreError> {
        let mut state = [0];
        snapshot.fill(&mut state).await?;
        TEMPERATURE.store(state[0], Relaxed);
        Ok(())
    }
}

fn main() {
    if let Err(error) = run() {
        eprintln!("{error}"); // `{error}` says what to do, `{error:?}` does not
    }
}

fn run() -> Result<(), Box<dyn Error>> {
    let id = std::env::args().nth(1).and_then(|id| NodeId::new(id.parse().ok()?)).ok_or("which node: 0 to 2?")?;
    let nodes = NodeSet::first(NODES as u32);
    let address = |id: NodeId| SocketAddr::from(([127, 0, 0, 1], 7400 + u16::from(id.get())));
    let mut config = Config::new(id, ClusterId::derive(b"my house"), nodes);
    config.trusts_network = true; // the nodes use the loopback; on a network, use `Sealed`
    let store = FileLog::open(format!("temperature-{id}"), config.cluster, id, FileSize::default())?;
    let transport = UdpTransport::bind(address(id), &nodes.iter().map(|id| (id, address(id))).collect::<Vec<_>>())?;
    let memory: &mut resources!(Host, nodes: NODES, frame: FRAME) = Box::leak(Box::new(Resources::new()));
    let (node, mut committed, runner) = block_on(quoring::new(config, store, transport, SystemClock::new(), memory))?;

    thread::spawn(move || block_on(runner.run()));
    if std::env::args().nth(2).is_some_and(|word| word == "commission") {
        thread::spawn(move || block_on(node.wait_and_commission()));
    }
    thread::spawn(move || operate(node));
    loop {
        match block_on(committed.update(&mut Room)) {
            Ok(()) => {}
            Err(UpdateError::Halted(halt)) => return Err(format!("the node has stopped: {halt}").into()),
            Err(error) => eprintln!("{error}"), // the node continues
        }
    }
}

/// Reads numbers from the terminal.
fn operate(node: Node<'static, Host>) {
    for line in std::io::stdin().lines().map_while(Result::ok) {
        let result = match line.trim().parse::<u8>() {
            Ok(degrees) => block_on(async { node.session().await?.propose(&[degrees]).await }).map(drop),
            Err(_) => block_on(node.read()).map(drop).map_err(Into::into),
        };
        match result {
            Ok(()) => println!("{} degrees", TEMPERATURE.load(Relaxed)),
            Err(error) => println!("{error}"),
        }
    }
}
