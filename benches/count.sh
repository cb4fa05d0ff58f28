#!/usr/bin/env bash
# Counts instructions with valgrind, and prints a table. `--write` puts it into benches/reports.
# usage: benches/count.sh instructions [NAME=PROGRAM...] [--write]  beside other libraries
#        benches/count.sh account [NODES BYTES | --write]           by part of Quoring
#        benches/count.sh growth [--write]                          fails above a limit
set -euo pipefail
cd "$(dirname "$0")/.."

cargo build --quiet --config .cargo/measure.toml --profile measure -p quoring-benches --bin instructions --bin whole-nodes --bin count
target=${CARGO_TARGET_DIR:-target}
if [ "${1:-}" = instructions ]; then
    cargo build --quiet --config .cargo/measure.toml --profile measure -p quoring-benches --bin instructions --target-dir "$target/one-thread" \
        --config 'target."cfg(all())".rustflags = ["--cfg=quoring_one_thread"]'
fi
"$target/measure/count" "$@"
