#!/usr/bin/env bash
# Prints the bytes of the examples of `Resources` in drivers/guide/tuning.md, on a Cortex-M3. It
# fails if the page has another number, or if a static is not all zero.
# usage: benches/memory.sh [--write]
set -euo pipefail
cd "$(dirname "$0")/.."

target=thumbv7m-none-eabi
build=(cargo build --quiet -p quoring-footprint --target "$target")
# Without the standard library of the target, `core` is built from source.
compgen -G "$(rustc --print target-libdir --target $target)/*" >/dev/null || build=(env RUSTC_BOOTSTRAP=1 "${build[@]}" -Zbuild-std=core)
"${build[@]}"
library=${CARGO_TARGET_DIR:-target}/$target/debug/libquoring_footprint.rlib
page=drivers/guide/tuning.md
for example in "SMALLEST smallest useful" "USUAL usual node" "OF_FIVE node of five"; do
    read -r static row <<<"$example"
    size=$(nm --print-size --radix=d "$library" 2>/dev/null |
        awk -v name="$static" '$3 == "B" && $4 ~ name { printf "%d,%03d", $2 / 1000, $2 % 1000 }')
    [ -n "$size" ] || { echo "memory: $static is not in .bss" >&2; exit 1; }
    [ "${1:-}" != --write ] || sed -i "/^| $row/s/[0-9,]* |$/$size |/" $page
    grep "^| $row.* $size |$" $page || { echo "memory: $static takes $size bytes; use --write" >&2; exit 1; }
done
