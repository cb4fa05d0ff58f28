#!/usr/bin/env bash
# Counts instructions with valgrind, and prints a table. `--write` puts it into benches/RESULTS.md.
# usage: benches/count.sh instructions [NAME=PROGRAM...] [--write]  beside other libraries
#        benches/count.sh account [NODES BYTES | --write]           by part of Quoring
#        benches/count.sh growth [--write]                          fails above a limit
set -euo pipefail
cd "$(dirname "$0")/.."

cargo build --quiet --profile measure -p quoring-benches --bin instructions --bin whole-nodes --bin count
"${CARGO_TARGET_DIR:-target}/measure/count" "$@"
