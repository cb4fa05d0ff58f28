//! A replicated key-value store: three processes that keep their logs in folders. Nodes talk over
//! UDP, clients over TCP at the same addresses.
//!
//! ```text
//! cargo build --release -p quoring --example key_value
//! alias kv="target/release/examples/key_value --peers \
//!     127.0.0.1:7100,127.0.0.1:7101,127.0.0.1:7102"
//!
//! kv --id 0 --dir /var/tmp/node-0         also nodes 1 and 2, each in its own terminal
//! kv --client put color green
//! kv --client get color
//! kv --client < commands                  one command per line, all in one session
//! kv --client members 0,1,3               another node takes the place of node 2
//! kv --dir /var/tmp/node-0 --control stop
//! ```
//!
//! The first node creates a secret key in `/var/tmp/cluster.key`. Nodes accept only messages from
//! nodes with this key, so copy the file if they run on several machines. Clients need no key.
//! `--new-key /var/tmp/cluster.key` prints the steps that replace the key while the cluster runs.
//!
//! Clients can use any node. A write takes effect exactly once, and a read is never stale.
//!
//! This is the store of `quoring serve` with other options. Its code is in
//! `host-sim/src/key_value`.

fn main() -> std::process::ExitCode {
    quoring_sim::key_value::main()
}
