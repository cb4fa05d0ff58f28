//! Settings that three machines share, and a job that runs on one of them, on `tokio`. The chapter
//! "Tokio service" in the guide says how to run it.

// ANCHOR: program
use std::collections::BTreeMap;
use std::time::Duration;

use anyhow::{Context, Result, bail};
use quoring::NodeId;
use quoring::service::{Service, ServiceConfig};
use quoring::state::{Application, Response, RestoreError, SaveError, StateReader, StateWriter};

#[derive(Clone, Default)]
struct Settings(BTreeMap<String, String>);

impl Application for Settings {
    fn apply(&mut self, command: &[u8]) -> Response {
        let command = String::from_utf8_lossy(command);
        let Some((name, value)) = command.split_once('=') else { return b"use NAME=VALUE".into() };
        self.0.insert(name.into(), value.into());
        b"done".into()
    }

    async fn save(&self, snapshot: &mut impl StateWriter) -> Result<(), SaveError> {
        snapshot.write(&serde_json::to_vec(&self.0).expect("a map of texts")).await
    }

    async fn restore(&mut self, snapshot: &mut impl StateReader) -> Result<(), RestoreError> {
        self.0 = serde_json::from_slice(&snapshot.read_rest().await?).expect("what `save` wrote");
        Ok(())
    }
}

async fn report(service: Service<Settings>) -> Result<()> {
    loop {
        let settings = service.read(|settings| settings.0.clone()).await?;
        println!("the job runs here, with {settings:?}");
        tokio::time::sleep(Duration::from_secs(1)).await;
    }
}

#[tokio::main]
async fn main() -> Result<()> {
    let arguments = Vec::from_iter(std::env::args().skip(1));
    let [id, addresses, changes @ ..] = &arguments[..] else {
        bail!("usage: ID ADDRESSES [commission] [NAME=VALUE]...");
    };
    let id = NodeId::new(id.parse()?).context("no such id")?;
    let addresses: Vec<_> = addresses.split(',').map(str::parse).collect::<Result<_, _>>()?;
    let secret = std::fs::read("secret").context("secret")?;
    let key = secret[..].try_into().context("a secret has 16 bytes")?;
    let config = ServiceConfig::new(id, &addresses, format!("log-{id}"), key);
    let service = Service::start(config, Settings::default()).await?;
    for change in changes {
        if change == "commission" {
            service.node().wait_and_commission().await?;
        } else {
            println!("{change}: {}", service.propose(change.as_bytes()).await?.escape_ascii());
        }
    }
    let job = tokio::spawn(async move { service.run_exclusively(|_| report(service)).await? });
    tokio::select! {
        ended = job => ended??,
        _ = tokio::signal::ctrl_c() => service.hand_over().await,
    }
    Ok(())
}

#[test]
fn a_setting_outlasts_its_leader() {
    let cluster = quoring::testing::Cluster::<3>::new(Settings::default());
    cluster.propose(b"interval=5");
    cluster.kill(cluster.leader());
    assert_eq!(cluster.state().0["interval"], "5");
}
// ANCHOR_END: program
