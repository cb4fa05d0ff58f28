#!/usr/bin/env bash
# Does what `benches/count.sh instructions` does, but also builds and counts the other crates.
# usage: benches/comparison.sh [NAME=PROGRAM...] [--write]
set -euo pipefail
cd "$(dirname "$0")/.."

cargo build --quiet --manifest-path benches/comparison/Cargo.toml --target-dir target/comparison \
    --config .cargo/measure.toml --profile measure --features rafts
peers=()
for crate in raftbare omnipaxos openraft; do
    version=$(sed -n "/^name = \"$crate\"$/{n;s/version = \"\(.*\)\"/\1/p}" benches/comparison/Cargo.lock)
    peers+=("$crate $version=target/comparison/measure/rafts $crate")
done
benches/count.sh instructions "${peers[@]}" "$@"
