#!/usr/bin/env bash
# Counts the system calls of a command in three processes of the example `key_value`, with one
# client and with 64. Fails if a command of one client takes more than 30.
set -euo pipefail
cd "$(dirname "$0")/.."

if [ -z "${KV:-}" ]; then
    cargo build --quiet --release -p quoring --example key_value
    KV=${CARGO_TARGET_DIR:-target}/release/examples/key_value
fi
port=${PORT:-7300}
peers=127.0.0.1:$port,127.0.0.1:$((port + 1)),127.0.0.1:$((port + 2))
folder=$(mktemp -d -p /var/tmp)
trap 'kill $(jobs -p) 2>/dev/null || true; wait; rm -rf "$folder"' EXIT

# Runs CLIENTS clients with COMMANDS commands each, and prints the calls per command. One client
# uses the leader. More are spread over the nodes.
count() {
    local clients=$1 commands=$2 limit=${3:-0} nodes=() running=() leader node
    rm -rf "${folder:?}"/*
    for node in 0 1 2; do
        # With -D, the node is the child of this script, and strace ends with it.
        strace -D -f -c -U name,calls -o "$folder/calls-$node" \
            "$KV" --peers "$peers" --id $node --dir "$folder/$node" </dev/null 2>/dev/null &
        nodes+=($!)
    done
    timeout 30 "$KV" --peers "$peers" --client get key >/dev/null 2>&1
    leader=$("$KV" --peers "$peers" --client status | sed -n 's/^node \(.\): leader.*/\1/p')
    for client in $(seq 0 $((clients - 1))); do
        seq -f "put key-$client %032g" "$commands" |
            "$KV" --peers "$peers" --client --at $(((leader + client) % 3)) >/dev/null 2>&1 &
        running+=($!)
    done
    for client in "${running[@]}"; do wait "$client"; done
    kill "${nodes[@]}"
    for node in 0 1 2; do
        # shellcheck disable=SC2016 # The inner shell expands it.
        timeout 30 sh -c 'until grep -q ^total "$0"; do sleep 0.1; done' "$folder/calls-$node"
    done
    echo "clients: $clients"
    awk -v commands=$((clients * commands)) -v limit="$limit" '
        $2 ~ /^[0-9]+$/ { calls[$1] += $2 / commands }
        END {
            for (name in calls) if (calls[name] >= 0.01) printf "%8.2f  %s\n", calls[name], name | "sort -rn"
            close("sort -rn")
            exit limit && calls["total"] > limit
        }' "$folder"/calls-*
}

# The start of the nodes is counted too. It adds about one call to a command of one client.
count 64 500
count 1 10000 30
