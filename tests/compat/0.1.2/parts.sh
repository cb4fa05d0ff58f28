# shellcheck shell=bash
# The parts of `tests/compat/check` for 0.1.2. Its headers and examples come from the history.

programs() {
    (enter new 0.1.2/firmware "$ROOT"; cargo check --quiet)
    build_with_examples
    timeout 600 "$BIN/main_loop"
}

stored() {
    build_with_examples
    cp -r "$RELEASE/stored" "$WORK/stored" # a node may write to its log
    for case in "$WORK"/stored/{serve,service}; do tar xf "$case/folders.tar.xz" -C "$case"; done
    for form in "$WORK"/stored/*/*/form.txt; do
        "$BIN/content" "${form%/*}" | diff -u "${form%/*}/content.txt" -
    done
    timeout 600 "$BIN/plain" check "$RELEASE/stored/plain-fram"
    python3 "$RELEASE/service.py" stored "$WORK/service" $((PORT + 85)) "$BIN/settings"
    build 0.1.0/programs # it has `quoring`
    python3 "$RELEASE/serve.py" stored "$WORK/serve" $((PORT + 85)) "$BIN/quoring"
}

commands() {
    build 0.1.0/programs
    python3 "$RELEASE/flags.py" check "$WORK/flags" $((PORT + 85)) "$BIN/quoring"
}

c() {
    require cc ar
    released=$(sources 0.1.2)
    build_with_ports "$ROOT" new
    check_names "$released" "$released"/drivers/c/{include,testing,ports/fram,ports/linux}/quoring*.h
    for tree in "$ROOT" "$released"; do
        link_with new "$tree" "$RELEASE/c/memory.c"
        "$WORK/new"
        link_with new "$tree" "$released"/drivers/c/examples/battery/{test,battery}.c
        timeout 600 "$WORK/new" 2
        link_with new "$tree" "$RELEASE/c/board.c"
        for kind in flash fram pair; do boards stored $kind "$WORK/new"; done
    done
}

chip() {
    require arm-none-eabi-gcc qemu-system-arm
    released=$(sources 0.1.2)
    build_library "$ROOT" chip thumbv7m-none-eabi
    local gcc=(arm-none-eabi-gcc -std=gnu99 -mthumb -nostartfiles -Xlinker --gc-sections -O1 -Wall -Werror
        -Wno-deprecated-declarations -o "$WORK/chip")
    for tree in "$ROOT" "$released"; do
        "${gcc[@]}" -mcpu=cortex-m3 -T "$COMPAT/0.1.1/c/chip.ld" -I"$tree/drivers/c/include" \
            "$RELEASE/c/memory.c" "$WORK/chip.a"
        emulate "$WORK/chip"
    done
    local battery=$released/drivers/c/examples/battery
    "${gcc[@]}" -mcpu=cortex-m7 -DQUORING_STM32H7 --specs=nano.specs -L"$battery/boards" -T stm32h743.ld \
        -I"$ROOT"/drivers/c/{include,testing,ports/stm32} "$battery"/{node,battery,boards/startup,boards/stm32h743}.c \
        "$ROOT"/drivers/c/ports/stm32/*.c "$WORK/chip.a"
}

update() {
    require cc ar
    released=$(sources 0.1.2)
    build_with_ports "$released" old
    build_with_ports "$ROOT" new
    link_with old "$released" "$RELEASE/c/board.c" "$COMPAT/unused.c"
    link_with new "$ROOT" "$RELEASE/c/board.c"
    for kind in flash fram pair; do boards update $kind "$WORK/old" "$WORK/new"; done
    link_with new "$ROOT" "$COMPAT/two_buses.c"
    for kind in fram pair; do boards update $kind "$WORK/old" "$WORK/new"; done
}

update_hosts() {
    build_with_examples
    build_old 0.1.2 0.1.2/programs settings
    python3 "$RELEASE/service.py" update "$WORK/service" $((PORT + 85)) "$WORK/old_settings" "$BIN/settings"
    build 0.1.0/programs
    build_old 0.1.2 0.1.0/programs quoring
    python3 "$COMPAT/0.1.1/store.py" update "$WORK/serve" $((PORT + 85)) "$WORK/old_quoring" "$BIN/quoring"
}

build_with_examples() {
    sources 0.1.2 >/dev/null
    build 0.1.2/programs
}
