# shellcheck shell=bash
# The parts of `tests/compat/check` for 0.1.3. Its headers and examples come from the history.

programs() {
    build 0.1.3/programs
    timeout 600 "$BIN/two_links"
}

commands() {
    build 0.1.0/programs # it has `quoring`
    python3 "$RELEASE/flags.py" check "$WORK/flags" $((PORT + 88)) "$BIN/quoring"
}

wire() {
    require cc
    local name renames=() guard=drivers/c/ports/guard
    released=$(sources 0.1.3)
    for name in guard_{start,time,accept,is_live} device_{hear,header}; do renames+=("-Dquoring_$name=released_$name"); done
    cc -std=c99 "${renames[@]}" -c "$released/$guard/quoring_guard.c" -o "$WORK/released.o"
    cc -std=c99 -I"$ROOT/$guard" "$RELEASE/c/guard.c" "$ROOT/$guard/quoring_guard.c" "$WORK/released.o" -o "$WORK/guard"
    "$WORK/guard"
}

c() {
    require cc ar
    released=$(sources 0.1.3)
    build_with_ports "$ROOT" new
    check_names "$released" "$released"/drivers/c/{include,testing,ports/fram,ports/guard,ports/linux}/quoring*.h
    for tree in "$ROOT" "$released"; do
        link_with new "$tree" "$RELEASE/c/memory.c"
        "$WORK/new"
    done
    link_with new "$ROOT" -DPUMP_TWO_LINKS "$released"/drivers/c/examples/pump/{test,machine,panel,pump,service}.c
    timeout 600 "$WORK/new" 1 20
    link_with new "$ROOT" "$RELEASE/c/board.c"
    boards stored plain "$WORK/new"
    link_with new "$released" "$RELEASE/c/board.c"
    boards stored sealed "$WORK/new"
}

chip() {
    require arm-none-eabi-gcc qemu-system-arm
    released=$(sources 0.1.3)
    build_library "$ROOT" chip thumbv7m-none-eabi
    local gcc=(arm-none-eabi-gcc -std=gnu99 -mcpu=cortex-m3 -mthumb -nostartfiles -ffunction-sections -Xlinker --gc-sections
        -O1 -Wall -Werror -Wno-deprecated-declarations -o "$WORK/chip")
    for tree in "$ROOT" "$released"; do
        "${gcc[@]}" -T "$COMPAT/0.1.1/c/chip.ld" -I"$tree/drivers/c/include" "$RELEASE/c/memory.c" "$WORK/chip.a"
        emulate "$WORK/chip"
    done
    local pump=$released/drivers/c/examples/pump
    "${gcc[@]}" -D{QUORING_STM32F1,STM32F105xC,QUORING_STM32_SECOND_CAN,PUMP_TWO_LINKS,WITH_WITHDRAWAL} \
        --specs=nano.specs -L"$pump/boards" -T stm32f103rc.ld -I"$ROOT"/drivers/c/{include,ports/guard,ports/stm32} \
        "$pump"/{main,pump,service,boards/startup,boards/stm32f103}.c "$ROOT"/drivers/c/ports/{guard,stm32}/*.c "$WORK/chip.a"
}

ports() {
    require cc cmake arm-none-eabi-gcc node
    "$ROOT/.ci/needs" target/c-tools/bin/python target/pico-sdk tests/boards/pico/node_modules
    unset RUSTUP_TOOLCHAIN # CMake then finds the libraries of the other checks
    released=$(sources 0.1.3)
    has_options "$released"
    has_functions "$released" zephyr quoring_port -DOPTIONS="QUORING QUORING_PORT QUORING_SHELL QUORING_WITHDRAWAL CAN ARCH_POSIX 64BIT"
    has_functions "$released" esp-idf __idf_quoring -DCONFIG_IDF_TARGET=linux -DCONFIG_{QUORING_PORT,SOC_TWAI_SUPPORTED,SOC_WIFI_SUPPORTED}=y
    run_heaters
    run_lamp
}

update() {
    require cc ar
    released=$(sources 0.1.3)
    build_with_ports "$released" old
    build_with_ports "$ROOT" new
    link_with old "$released" "$RELEASE/c/board.c" "$COMPAT/unused.c"
    link_with new "$ROOT" "$RELEASE/c/board.c"
    for kind in plain sealed; do boards update $kind "$WORK/old" "$WORK/new"; done
}

update_hosts() {
    build 0.1.0/programs
    build_old 0.1.3 0.1.0/programs quoring
    python3 "$COMPAT/0.1.1/store.py" update "$WORK/serve" $((PORT + 85)) "$WORK/old_quoring" "$BIN/quoring"
}

run_heaters() {
    configure_and_build "$COMPAT/mocks" mocks "zephyr esp-idf" -DPROGRAMS="$RELEASE/ports"
    timeout 600 "$WORK/mocks/mocks/zephyr"
    timeout 600 "$WORK/mocks/mocks/esp-idf" twai
}

# The lamp of the release calls most functions of the port. The second file repeats them all.
run_lamp() {
    cp -r "$released/tests/c/ports/pico" "$WORK/lamp"
    sed -i "s|../../../../drivers/c|\"$ROOT/drivers/c\"|; s|lamp lamp.c|& calls.c|" "$WORK/lamp/CMakeLists.txt"
    python3 "$COMPAT/0.1.2/names.py" calls "$released/drivers/c/ports/pico/quoring_pico.h" | grep -v '^int main' >"$WORK/lamp/calls.c"
    configure_and_build "$WORK/lamp" pico lamp -DPICO_SDK_PATH="$ROOT/target/pico-sdk" -DCMAKE_EXE_LINKER_FLAGS=-Wl,--undefined=functions
    [ "${QUORING_LONG:-}" != 1 ] || timeout 600 node "$ROOT/tests/boards/pico/emulate.js" "$WORK/pico/lamp.elf" --output
}

# configure_and_build PROJECT FOLDER TARGETS OPTION...
configure_and_build() {
    local target
    cmake -S "$1" -B "$WORK/$2" -DQUORING_CARGO_DIR="$ROOT/target/c" "${@:4}"
    for target in $3; do cmake --build "$WORK/$2" --target "$target"; done
}
