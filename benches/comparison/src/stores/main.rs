//! Compares three `quoring serve` processes with three of etcd, and three of the example store of
//! openraft, as their clients see them. `benches/stores.sh` builds and starts it.

mod client;
mod grpc;
mod servers;
mod syncs;

use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use anyhow::{Context, Result, bail, ensure};
use futures_util::future::try_join_all;
use quoring_results::{figure, publish, row};
use tokio::time::timeout;

use crate::client::{Client, Connection};
use crate::servers::{Servers, Store};

const USAGE: &str = "usage: stores --key-value PROGRAM [--etcd PROGRAM] [--openraft PROGRAM]
              [--dir FOLDER] [--rounds NUMBER] [--write]";
const CLIENTS: usize = 64;
type Figures = [f64; FIGURES.len()];
const FIGURES: [&str; 11] = [
    "one client: latency, median, µs",
    "one client: latency, 99th percentile, µs",
    "one client: processor time per write, µs",
    "64 clients: writes per second",
    "64 clients: latency, 99th percentile, µs",
    "64 clients: that divided by the mean, worst round",
    "64 clients: processor time per write, µs",
    "64 clients, map of 1 MiB: writes per second",
    "64 clients, map of 1 MiB: 99th percentile divided by the mean, worst round",
    "resident memory, MiB",
    "from the kill of the leader to a write, ms",
];

fn main() -> Result<()> {
    let mut stores = vec![(Store::KeyValue, "quoring".into()), (Store::Etcd, PathBuf::from("etcd"))];
    let (mut folder, mut rounds) = (PathBuf::from("/var/tmp"), 5);
    let mut arguments = std::env::args().skip(1).filter(|argument| argument != "--write");
    while let Some(option) = arguments.next() {
        let value = arguments.next().context(USAGE)?;
        match option.as_str() {
            "--key-value" => stores[0].1 = value.into(),
            "--etcd" => stores[1].1 = value.into(),
            "--openraft" => stores.push((Store::Openraft, value.into())),
            "--dir" => folder = value.into(),
            "--rounds" => rounds = value.parse().ok().filter(|rounds| *rounds > 0).context(USAGE)?,
            _ => bail!(USAGE),
        }
    }
    stores.insert(2, (Store::EtcdOneConnection, stores[1].1.clone()));
    let titles = stores.iter().map(|(store, program)| store.title(program)).collect::<Result<Vec<_>>>()?;
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
    let mut runs = vec![Vec::new(); stores.len()];
    let mut syncs = Vec::new();
    for round in 0..rounds {
        syncs.push(syncs::measure(&folder)?);
        // The stores take turns, and each round begins with another one.
        for at in (0..stores.len()).map(|at| (at + round) % stores.len()) {
            let run = async { timeout(Duration::from_secs(60), run(stores[at].0, &stores[at].1, &folder)).await? };
            let figures = runtime.block_on(run).with_context(|| titles[at].clone())?;
            eprintln!("{}: {figures:.1?}", titles[at]);
            runs[at].push(figures);
        }
    }
    let ratios = titles[1..].iter().map(|title| format!("÷ {title}"));
    let mut rows = vec![row("", titles.iter().cloned().chain(ratios))];
    for (at, name) in FIGURES.iter().enumerate() {
        let share = if name.ends_with("worst round") { 1.0 } else { 0.5 };
        let values = runs.iter().map(|runs| quantile(runs.iter().map(|run| run[at]), share));
        let ratio = |peer: &Vec<Figures>| quantile(runs[0].iter().zip(peer).map(|(a, b)| a[at] / b[at]), 0.5);
        rows.push(row(name, values.chain(runs[1..].iter().map(ratio)).map(figure)));
    }
    publish("stores", &rows)?;
    println!();
    publish("syncs", &sync_table(&syncs))
}

/// Returns the percentiles of the syncs in the median round and in the worst one.
fn sync_table(rounds: &[Vec<f64>]) -> Vec<Vec<String>> {
    let percentiles = |name, of_rounds| {
        let percentile = |share| quantile(rounds.iter().map(|micros| quantile(micros.clone(), share)), of_rounds);
        row(name, [0.5, 0.99, 0.999, 1.0].map(percentile).map(figure))
    };
    let head = row("a sync, µs", ["median", "99th percentile", "99.9th", "longest"]);
    vec![head, percentiles("median round", 0.5), percentiles("worst round", 1.0)]
}

/// Starts a new cluster, and returns its [`FIGURES`].
async fn run(store: Store, program: &Path, folder: &Path) -> Result<Figures> {
    let mut servers = Servers::start(store, program, folder).await?;
    let leader = servers.leader().await?;
    let mut clients = Client::connect_all(store, leader, CLIENTS).await?;
    load(&servers, &mut clients, 500).await?; // to warm up
    let [median, slow_alone, time_alone, ..] = load(&servers, &mut clients[..1], 1500).await?;
    let [_, slow, time, rate, tail] = load(&servers, &mut clients, 3000).await?;
    let resident = servers.resident_mebibytes()?;
    try_join_all(clients.iter_mut().map(Client::fill)).await?;
    let [.., full_rate, full_tail] = load(&servers, &mut clients, 6000).await?;
    ensure!(servers.leader().await? == leader, "the leader has changed under load");

    let killed = Instant::now();
    servers.kill(leader)?;
    clients[0].connection = Connection::open(store, servers.leader().await?).await?;
    clients[0].write().await?;
    let failover = killed.elapsed().as_secs_f64() * 1e3;

    let mut reader = Connection::open(store, servers.leader().await?).await?;
    for client in &clients {
        ensure!(reader.has(&client.key, &client.value()).await?, "the last write to {} is lost", client.key);
    }
    Ok([median, slow_alone, time_alone, rate, slow, tail, time, full_rate, full_tail, resident, failover])
}

/// Lets each client write again and again. Returns the median and the 99th percentile of the
/// latency, the servers' processor time per write, the writes per second, and that percentile
/// divided by the mean.
async fn load(servers: &Servers, clients: &mut [Client], millis: u64) -> Result<[f64; 5]> {
    let (start, used) = (Instant::now(), servers.processor_micros()?);
    let writes = clients.iter_mut().map(async |client| {
        let mut latencies = Vec::new();
        while start.elapsed() < Duration::from_millis(millis) {
            let sent = Instant::now();
            client.write().await?;
            latencies.push(sent.elapsed().as_secs_f64() * 1e6);
        }
        anyhow::Ok(latencies)
    });
    let latencies = try_join_all(writes).await?.concat();
    let (count, seconds, used) =
        (latencies.len() as f64, start.elapsed().as_secs_f64(), servers.processor_micros()? - used);
    let slow = quantile(latencies.clone(), 0.99);
    let mean = latencies.iter().sum::<f64>() / count;
    Ok([quantile(latencies, 0.5), slow, used / count, count / seconds, slow / mean])
}

fn quantile(values: impl IntoIterator<Item = f64>, share: f64) -> f64 {
    let mut values = Vec::from_iter(values);
    values.sort_by(f64::total_cmp);
    values[((values.len() as f64 * share) as usize).min(values.len() - 1)]
}
