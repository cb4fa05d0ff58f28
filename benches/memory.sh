#!/usr/bin/env bash
# Prints the bytes of three examples of `Resources` on a Cortex-M3, which `budget resources`
# publishes. It fails if a static is not all zero.
set -euo pipefail
cd "$(dirname "$0")/.."

target=thumbv7m-none-eabi
build=(cargo build --quiet -p quoring-footprint --target "$target")
# Without the standard library of the target, `core` is built from source.
compgen -G "$(rustc --print target-libdir --target $target)/*" >/dev/null || build=(env RUSTC_BOOTSTRAP=1 "${build[@]}" -Zbuild-std=core)
"${build[@]}"
library=${CARGO_TARGET_DIR:-target}/$target/debug/libquoring_footprint.rlib
for static in SMALLEST USUAL OF_FIVE; do
    size=$(nm --print-size --radix=d "$library" 2>/dev/null | awk -v name=$static '$3 == "B" && $4 ~ name { print $2 + 0 }')
    [ -n "$size" ] || { echo "memory: $static is not in .bss" >&2; exit 1; }
    echo "$static $size"
done
