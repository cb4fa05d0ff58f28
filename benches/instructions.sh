#!/usr/bin/env bash
# Counts the instructions for each entry that is committed and applied on all nodes of a cluster: in
# the core alone, and in whole nodes with drivers. Prints a Markdown table.
# usage: benches/instructions.sh [NODES [BYTES]]
#        benches/instructions.sh --all|--write     all rows of benches/RESULTS.md; updates the page
set -euo pipefail
cd "$(dirname "$0")/.."

programs=(--bin instructions --bin whole-nodes --bin tables)
cargo build --quiet --profile measure -p quoring-benches --no-default-features "${programs[@]}"
"${CARGO_TARGET_DIR:-target}/measure/tables" "$@"
