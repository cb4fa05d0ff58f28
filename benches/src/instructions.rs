//! Runs the commit path of a whole cluster in one process. `benches/count.sh` counts its
//! instructions with callgrind.
//!
//! Usage: `instructions [shared] LOAD ENTRIES [NODES] [BYTES]`. LOAD is `closed` (one command in
//! flight), `pipe` (64 in flight) or `batch` (64 proposed at once). With `shared`, the leader
//! encodes an append once for all followers.

use anyhow::{Context, Result};
use quoring_benches::cluster::{Cluster, Load};

fn main() -> Result<()> {
    let shares = std::env::args().nth(1).is_some_and(|first| first == "shared");
    let argument = |at: usize| std::env::args().nth(at + usize::from(shares));
    let number = |at, default: u64| argument(at).map_or(Ok(default), |text| text.parse());
    let load = argument(1).and_then(|name| Load::from_name(&name));
    let load = load.context("usage: instructions [shared] closed|pipe|batch ENTRIES [NODES] [BYTES]")?;
    let (entries, nodes, bytes) = (number(2, 10_000)?, number(3, 3)?, number(4, 32)?);
    let mut cluster = Cluster::new(nodes as u32);
    cluster.shares_appends = shares;
    cluster.replicate(entries, load, &vec![0x5A; bytes as usize]);
    println!("{}: {entries} entries committed and applied on {nodes} nodes", load.name());
    Ok(())
}
