#!/usr/bin/env bash
# Compares `quoring serve` with etcd, and with the example store of openraft, on Linux. It takes
# about five minutes, in which the machine should do nothing else. Logs are in FOLDER, or /var/tmp.
# usage: benches/stores.sh [--etcd PROGRAM] [--openraft PROGRAM] [--dir FOLDER] [--rounds N]
#                          [--write]
set -euo pipefail
cd "$(dirname "$0")/.."

cargo build --quiet --release -p quoring-sim
cargo run --quiet --manifest-path benches/comparison/Cargo.toml --target-dir target/comparison --release --features stores --bin stores -- \
    --key-value "${CARGO_TARGET_DIR:-target}/release/quoring" "$@"
