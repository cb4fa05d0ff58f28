//! Runs the commit path of a whole cluster in one process. `benches/count.sh` counts its
//! instructions with callgrind.
//!
//! Usage: `instructions LOAD ENTRIES [NODES] [BYTES]`. LOAD is `closed` (one command in flight),
//! `pipe` (64 in flight) or `batch` (64 proposed at once).

use anyhow::{Context, Result};
use quoring_benches::cluster::{Cluster, Load};

fn main() -> Result<()> {
    let argument = |at: usize| std::env::args().nth(at);
    let number = |at, default: u64| argument(at).map_or(Ok(default), |text| text.parse());
    let load = argument(1).and_then(|name| Load::from_name(&name));
    let load = load.context("usage: instructions closed|pipe|batch ENTRIES [NODES] [BYTES]")?;
    let (entries, nodes, bytes) = (number(2, 10_000)?, number(3, 3)?, number(4, 32)?);
    Cluster::new(nodes as u32).replicate(entries, load, &vec![0x5A; bytes as usize]);
    println!("{}: {entries} entries committed and applied on {nodes} nodes", load.name());
    Ok(())
}
