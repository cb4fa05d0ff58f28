#!/usr/bin/env bash
# Measures the failover of three controllers in virtual time, beside that of 0.1.4.
# usage: benches/failover.sh [--write]
#        benches/failover.sh [0.1.4] NAME=NUMBER...   one row; `help` lists the names
set -euo pipefail
cd "$(dirname "$0")/.."
programs=target/c/judge
page=benches/RESULTS.md

tests/c/check build_failover >/dev/null
case ${1:-} in
    "" | --write) ;;
    0.1.4) exec "$programs/failover-0.1.4" background=0 timeout=400 "${@:2}" ;;
    *) exec "$programs/failover-tested" "$@" ;;
esac
