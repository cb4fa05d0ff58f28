//! A sum on three or four hosts, with tokio, sealed links over UDP and logs in folders.
//!
//!     sum ID FOLDER PORT [spare] [witness]
//!
//! Node ID listens on PORT + ID. `spare` adds node 3. With `witness`, node 2 is one, and keeps its
//! vote in the file FOLDER/vote. It answers the lines `add N` and `sum` on standard input.

use std::error::Error;
use std::io::{BufRead, Write};
use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};
use std::{env, fs, io, thread};

use futures_lite::future::block_on;
use quoring::clock::system::SystemClock;
use quoring::mutex::CriticalSectionRawMutex;
use quoring::store::file::{FileLog, FileSize};
use quoring::store::medium::{Geometry, Medium};
use quoring::transport::sealed::{Sealed, SipMac};
use quoring::transport::udp::UdpTransport;
use quoring::{
    Application, ClusterId, Config, Duration, Node, NodeId, NodeSet, Platform, Resources, Response, RestoreError,
    SaveError, StateReader, StateWriter, Witness, resources,
};
use tokio::task::LocalSet;

const NODES: usize = 4;
const FRAME: usize = 512;
const SIZE: FileSize = FileSize { page: 2048, log_pages: 6, snapshot_pages: 1 };
const KEY: [u8; 16] = *b"known to us only";

struct Host;

impl Platform for Host {
    type Mutex = CriticalSectionRawMutex;
    type Store = FileLog<FRAME>;
    type Transport = Sealed<CriticalSectionRawMutex, UdpTransport, SystemClock, { NODES - 1 }>;
    type Clock = SystemClock;
}

static SUM: AtomicU64 = AtomicU64::new(0);

struct Sum;

impl Application for Sum {
    fn apply(&mut self, command: &[u8]) -> Response {
        let Ok(number) = <[u8; 8]>::try_from(command) else { return b"no number".into() };
        let sum = SUM.load(Relaxed).wrapping_add(u64::from_le_bytes(number));
        SUM.store(sum, Relaxed);
        sum.to_le_bytes().into()
    }

    async fn save(&self, snapshot: &mut impl StateWriter) -> Result<(), SaveError> {
        snapshot.write(&SUM.load(Relaxed).to_le_bytes()).await
    }

    async fn restore(&mut self, snapshot: &mut impl StateReader) -> Result<(), RestoreError> {
        let mut bytes = [0; 8];
        snapshot.fill(&mut bytes).await?;
        SUM.store(u64::from_le_bytes(bytes), Relaxed);
        Ok(())
    }
}

#[tokio::main(flavor = "current_thread")]
async fn main() {
    if let Err(error) = LocalSet::new().run_until(run()).await {
        println!("error {error}");
        std::process::exit(1);
    }
}

async fn run() -> Result<(), Box<dyn Error>> {
    let words: Vec<String> = env::args().collect();
    let [_, id, folder, port, options @ ..] = &words[..] else { return Err("ID FOLDER PORT".into()) };
    let (id, port) = (NodeId::new(id.parse()?).ok_or("an id up to 31")?, port.parse::<u16>()?);
    let has = |option: &str| options.iter().any(|word| word == option);
    let address = |id: NodeId| SocketAddr::from(([127, 0, 0, 1], port + u16::from(id.get())));

    let mut config = Config {
        without_commissioning: true,
        trusts_network: true,
        ..Config::new(id, ClusterId::derive(b"sum"), NodeSet::first(3))
    };
    config.election_timeout = Duration::from_millis(600);
    config.heartbeat_interval = Duration::from_millis(60);
    config.snapshot_after = 20;
    if has("spare") {
        config.spares = NodeSet::first(4).difference(NodeSet::first(3));
    }
    if has("witness") {
        config.witness = NodeId::new(2);
    }
    let peers: Vec<_> = config.nodes().iter().map(|id| (id, address(id))).collect();
    let udp = UdpTransport::bind(address(id), &peers)?;
    if config.witness == Some(id) {
        config.seed = u64::from(std::process::id()) << 20 | 1;
        fs::create_dir_all(folder)?;
        let transport: <Host as Platform>::Transport = Sealed::new(udp, SystemClock::new(), &config, SipMac, KEY)?;
        let vote = Vote(Path::new(folder).join("vote"));
        let mut witness = Witness::new(&config, transport, vote).await.map_err(|error| format!("{error}"))?;
        println!("witness");
        loop {
            witness.step().await.map_err(|error| format!("{error}"))?;
        }
    }
    let store = FileLog::open(folder, config.cluster, id, SIZE)?;
    let transport = Sealed::new(udp, SystemClock::new(), &config, SipMac, KEY)?;
    let memory: &mut resources!(Host, nodes: NODES, frame: FRAME) = Box::leak(Box::new(Resources::new()));
    let (node, mut committed, runner) = quoring::new(config, store, transport, SystemClock::new(), memory).await?;
    println!("node {id}");
    tokio::task::spawn_local(async move {
        let halt = runner.run().await;
        println!("halted {halt}");
        std::process::exit(1);
    });
    thread::spawn(move || {
        for line in io::stdin().lock().lines().map_while(Result::ok) {
            let answer = block_on(command(node, &line)).unwrap_or_else(|error| format!("error {error}"));
            println!("{answer}");
            let _ = io::stdout().flush();
        }
    });
    loop {
        committed.update(&mut Sum).await?;
    }
}

async fn command(node: Node<'static, Host>, line: &str) -> Result<String, Box<dyn Error>> {
    let (word, rest) = line.split_once(' ').unwrap_or((line, ""));
    match word {
        "add" => {
            let response = node.session().await?.propose(&rest.parse::<u64>()?.to_le_bytes()).await?;
            Ok(format!("sum {}", u64::from_le_bytes(response[..].try_into()?)))
        }
        "sum" => {
            node.read().await?;
            Ok(format!("sum {}", SUM.load(Relaxed)))
        }
        _ => Err("which command?".into()),
    }
}

/// Two pages of 16 bytes in a file.
struct Vote(PathBuf);

impl Medium for Vote {
    type Error = io::ErrorKind;

    fn geometry(&self) -> Geometry {
        Geometry { word: 16, page: 16, pages: 2, erased: None, ordered: true }
    }

    fn read(&mut self, offset: u32, bytes: &mut [u8]) -> Result<(), io::ErrorKind> {
        let mut file = fs::read(&self.0).unwrap_or_default();
        file.resize(32, 0);
        bytes.copy_from_slice(&file[offset as usize..][..bytes.len()]);
        Ok(())
    }

    fn write(&mut self, offset: u32, bytes: &[u8]) -> Result<(), io::ErrorKind> {
        let mut file = fs::read(&self.0).unwrap_or_default();
        file.resize(32, 0);
        file[offset as usize..][..bytes.len()].copy_from_slice(bytes);
        fs::write(&self.0, file).map_err(|error| error.kind())
    }

    async fn erase(&mut self, _: u32) -> Result<(), io::ErrorKind> {
        Ok(())
    }

    async fn sync(&mut self) -> Result<(), io::ErrorKind> {
        fs::File::open(&self.0).and_then(|file| file.sync_all()).map_err(|error| error.kind())
    }
}
