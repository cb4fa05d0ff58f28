#!/usr/bin/env bash
# Compares `key_value` with etcd, and with the example store of openraft, on Linux. It takes about
# five minutes, in which the machine should do nothing else. Logs are in FOLDER, or in /var/tmp.
# usage: benches/stores.sh [--etcd PROGRAM] [--openraft PROGRAM] [--dir FOLDER] [--rounds N]
#                          [--write]
set -euo pipefail
cd "$(dirname "$0")/.."

cargo build --quiet --release -p quoring --example key_value --features event-loop,sealed
cargo run --quiet --manifest-path benches/comparison/Cargo.toml --target-dir target/comparison --release --features stores --bin stores -- \
    --key-value "${CARGO_TARGET_DIR:-target}/release/examples/key_value" "$@"
