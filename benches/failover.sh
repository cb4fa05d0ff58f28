#!/usr/bin/env bash
# Measures the failover of three controllers in virtual time. The rows of the tables run on all
# cores. `help` lists the names of the settings.
# usage: benches/failover.sh [--write]                       all tables
#        benches/failover.sh --all NAME=NUMBER...            the same, with other settings
#        benches/failover.sh [rust] NAME=NUMBER...           one row
set -euo pipefail
cd "$(dirname "$0")/.."
program=target/c/availability/failover
rows=target/c/failover-rows
page=benches/reports/failover.md

# The sensor and the actuator take 2 % of a bus with 500 kbit/s.
buses=(
    "500 kbit/s, idle:load=2"
    "500 kbit/s, half full:foreign=48 load=50"
    "250 kbit/s, idle:kbit=250 load=4"
    "250 kbit/s, half full:kbit=250 foreign=47 load=50"
    "CAN FD, idle:data_kbit=2000 load=2"
    "CAN FD, half full:data_kbit=2000 foreign=48 load=50"
)

build() { tests/c/check "$@" >/dev/null; }

# Prints a line for each row: its name, a colon, and its command.
list_rows() {
    local bus name settings runs hours
    for bus in "${buses[@]}"; do
        name=${bus%:*} settings=${bus#*:} runs=runs=100 hours=''
        [ "$name" != "500 kbit/s, half full" ] || runs=runs=1000 hours=seconds=36000
        echo "$name | C, separate bank:$program $settings $hours"
        echo "$name | Rust, separate bank:$program-rust $settings $runs"
        echo "$name | C, shared bank:$program $settings runs=100 background=0"
        [ -z "$hours" ] || echo "$name | C, separate bank, idle timeouts:$program $settings load=2 $hours"
    done
}

# Runs all rows with these further settings, each into a numbered file.
measure() {
    rm -rf $rows
    mkdir -p $rows
    list_rows | awk -F: -v more="$*" -v rows=$rows '{ print $2, more, ">" rows "/" NR }' |
        xargs -d '\n' -n 1 -P "$(nproc)" sh -c
}

# Prints the table that begins in line `$1` of each file, for the rows whose names begin with `$2`.
table() {
    local number=0 name head
    head=$(sed -n "$1p" $rows/1)
    echo "| bus | controller |$head"
    echo "|---|---|$(tr -cd '|' <<<"$head" | sed 's/|/--:|/g')"
    while IFS=: read -r name _; do
        number=$((number + 1))
        [[ $name != "$2"* ]] || echo "| $name |$(sed -n "$(($1 + 1))p" $rows/$number)"
    done < <(list_rows)
}

# Prints the table `$1`, and with `--write` also replaces that of the page.
publish() {
    table "${@:2}" | tee $rows/table
    echo
    [ "$mode" != --write ] || sed -i -e "/<!-- $1 -->/,/<!-- \/$1 -->/{/^|/d}" -e "/<!-- $1 -->/r $rows/table" $page
}

mode=${1:---all}
case $mode in
    --all | --write)
        build build_failover build_rust_failover
        measure "${@:2}"
        publish failover 1 ""
        publish "failover phases" 3 500
        publish "handover phases" 5 500
        [ "$mode" != --write ] || cargo run --quiet -p quoring-results
        ;;
    rust) build build_rust_failover && "$program-rust" "${@:2}" ;;
    *) build build_failover && "$program" "$@" ;;
esac
