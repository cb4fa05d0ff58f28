#!/usr/bin/env bash
# Shows where the instructions of the commit path go: a table of all instructions per entry, by part
# of Quoring. It counts them with callgrind, in the core alone or in whole nodes.
# usage: benches/account.sh [whole-nodes] [NODES] [BYTES]
set -euo pipefail
cd "$(dirname "$0")/.."

cargo build --quiet --profile measure -p quoring-benches --no-default-features --bin instructions --bin whole-nodes --bin account
"${CARGO_TARGET_DIR:-target}/measure/account" "$@"
