//! A `Service` inside tokio: `settings ID FOLDER PORT MACHINE`. It is compiled with both versions.
//!
//! It says `node ID` or `refused ...`. Then it answers each line: `NAME=VALUE`, `show`,
//! `generations`, `job` (its term, or 0), `ready`, `unencrypted` and `hand over`.

use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::sync::atomic::{AtomicU32, Ordering::Relaxed};

use quoring::service::{Service, ServiceConfig};
use quoring::status::Term;
use quoring::{Application, NodeId, Response, RestoreError, SaveError, StateReader, StateWriter};
use tokio::io::{AsyncBufReadExt, BufReader};

use super::quoring;

#[derive(Default)]
struct Settings(BTreeMap<String, String>);

impl Settings {
    fn text(&self) -> String {
        self.0.iter().map(|(name, value)| format!("{name}={value} ")).collect()
    }
}

impl Application for Settings {
    fn apply(&mut self, command: &[u8]) -> Response {
        let command = String::from_utf8_lossy(command);
        let Some((name, value)) = command.split_once('=') else { return b"use NAME=VALUE".into() };
        Response::truncated(self.0.insert(name.into(), value.into()).unwrap_or("new".into()).as_bytes())
    }

    async fn save(&self, snapshot: &mut impl StateWriter) -> Result<(), SaveError> {
        snapshot.write(self.text().as_bytes()).await
    }

    async fn restore(&mut self, snapshot: &mut impl StateReader) -> Result<(), RestoreError> {
        let text = snapshot.read_rest().await?;
        self.0.clear();
        text.split(|&byte| byte == b' ').for_each(|setting| _ = self.apply(setting));
        Ok(())
    }
}

static JOB: AtomicU32 = AtomicU32::new(0);

async fn job(term: Term) {
    struct Running;
    impl Drop for Running {
        fn drop(&mut self) {
            JOB.store(0, Relaxed);
        }
    }
    let _running = Running;
    JOB.store(term.0, Relaxed);
    std::future::pending().await
}

async fn answer(service: Service<Settings>, line: String) -> String {
    match line.as_str() {
        "show" => {
            let text = service.read(Settings::text).await.expect("a running node");
            assert_eq!(text, service.read_local(Settings::text));
            text
        }
        "generations" => format!("{:?}", service.node().generations().as_bytes()),
        "job" => JOB.load(Relaxed).to_string(),
        "ready" => service.node().tolerates_failure().to_string(),
        "unencrypted" => super::unencrypted_peers(service.node()).bits().to_string(),
        "hand over" => {
            service.hand_over().await;
            "done".into()
        }
        _ => service.propose(line.as_bytes()).await.expect("a response").escape_ascii().to_string(),
    }
}

/// `tokio::spawn` needs futures that are `Send`.
#[tokio::main(flavor = "current_thread")]
pub async fn main() {
    let [id, folder, port, machine] = Vec::from_iter(std::env::args().skip(1)).try_into().expect("four words");
    let port: u16 = port.parse().unwrap();
    let addresses = [0, 1, 2].map(|id| SocketAddr::from(([127, 0, 0, 1], port + id)));
    let mut settings =
        ServiceConfig::new(NodeId::new(id.parse().unwrap()).unwrap(), &addresses, folder, *b"known to us only");
    settings.config.snapshot_after = 40;
    settings.machine_id = Some(machine.into());
    let service = match tokio::spawn(Service::start(settings, Settings::default())).await.unwrap() {
        Ok(service) => service,
        Err(error) => return println!("refused {error}"),
    };
    println!("node {id}");
    tokio::spawn(async move { service.run_exclusively(job).await });
    tokio::spawn(async move { println!("stopped {}", service.stopped().await) });
    let mut lines = BufReader::new(tokio::io::stdin()).lines();
    while let Ok(Some(line)) = lines.next_line().await {
        println!("{}", tokio::spawn(answer(service, line)).await.unwrap());
    }
}
