#!/usr/bin/env bash
# Counts the instructions of a linearizable read on a whole cluster of three in one process, and the
# rounds that the leader needs to confirm itself. READERS clients read at the same time.
# usage: benches/reads.sh [READERS...]
set -euo pipefail
cd "$(dirname "$0")/.."

cargo build --quiet --profile measure -p quoring-benches --no-default-features --bin reads
reads=${CARGO_TARGET_DIR:-target}/measure/reads
count() {
    valgrind --tool=callgrind --callgrind-out-file=/dev/null "$reads" "$@" 2>&1 | sed -n 's/.*Collected : //p'
}
echo "  readers  node      instructions/read  rounds/reads"
for readers in "${@:-1 64 1000}"; do
    for readers in $readers; do
        for node in leader follower; do
            short=10 long=20
            instructions=$((($(count $node "$readers" $long) - $(count $node "$readers" $short)) / (readers * (long - short))))
            rounds=$("$reads" $node "$readers" $long | sed 's/ rounds//')
            printf '%9d  %-8s %18d  %12s\n' "$readers" $node $instructions "$rounds/$((readers * long))"
        done
    done
done
