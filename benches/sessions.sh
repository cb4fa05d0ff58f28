#!/usr/bin/env bash
# Counts the instructions of a command on three whole nodes, with few and with many sessions.
set -euo pipefail
cd "$(dirname "$0")/.."

cargo build --quiet --profile measure -p quoring-benches --no-default-features --bin whole-nodes
count() {
    valgrind --tool=callgrind --callgrind-out-file=/dev/null --log-fd=1 \
        "${CARGO_TARGET_DIR:-target}/measure/whole-nodes" sessions "$@" | sed -n 's/.*Collected : //p'
}
echo "sessions  instructions/command"
for sessions in 8 64 640; do
    # The difference leaves out the start, and the opening of the sessions.
    short=$(count 5120 $sessions)
    long=$(count 10240 $sessions)
    printf '%8d  %20d\n' $sessions $(((long - short) / 5120))
done
