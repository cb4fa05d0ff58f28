# shellcheck shell=bash
# The parts of `tests/compat/check` for 0.1.4. Its headers, its controller, its example and its
# driver for the core come from the history.

programs() {
    sources 0.1.4 >/dev/null
    (enter new 0.1.4/programs "$ROOT"; cargo check --quiet --no-default-features)
    build 0.1.4/programs
    timeout 600 "$BIN/typed" check "$RELEASE/stored"
}

commands() {
    build 0.1.0/programs # it has `quoring`
    python3 "$RELEASE/flags.py" check "$WORK/flags" "$BIN/quoring"
}

c() {
    require cc ar
    released=$(sources 0.1.4)
    build_with_ports "$ROOT" new
    check_names "$released" "$released"/drivers/c/{include,testing,ports/fram,ports/guard,ports/linux}/quoring*.h
    link_with new "$ROOT" -DPUMP_TWO_LINKS "$released"/drivers/c/examples/pump/{test,machine,panel,pump}.c
    timeout 600 "$WORK/new" 1 20
    link_with new "$ROOT" "$RELEASE/c/judged.c"
    timeout 600 "$WORK/new"
    link_with new "$ROOT" "$RELEASE/c/board.c"
    boards stored "$WORK/new"
    # A project may keep the released headers and the released sources of the controller.
    link_with new "$released" "$RELEASE/c/board.c" "$released"/drivers/c/ports/controller/*.c
    boards stored "$WORK/new"
}

# Links the pump with the controller and the CRC unit, and with each other function of the port.
chip() {
    require arm-none-eabi-gcc
    released=$(sources 0.1.4)
    build_library "$ROOT" chip thumbv7m-none-eabi
    local pump=$released/drivers/c/examples/pump
    python3 "$COMPAT/0.1.2/names.py" calls "$released/drivers/c/ports/stm32/quoring_stm32.h" | grep -v '^int main' >"$WORK/calls.c"
    arm-none-eabi-gcc -std=gnu99 -mcpu=cortex-m3 -mthumb -nostartfiles -ffunction-sections -Wl,--gc-sections,--undefined=functions \
        -O1 -Wall -Werror -Wno-deprecated-declarations -D{QUORING_STM32G4,STM32G474xx,QUORING_STM32_SECOND_CAN,WITH_WITHDRAWAL} \
        --specs=nano.specs -L"$pump/boards" -T stm32g474re.ld -I"$ROOT"/drivers/c/{include,ports/{controller,guard,stm32}} \
        "$pump"/{main,pump,boards/startup,boards/stm32g474}.c "$WORK/calls.c" "$ROOT"/drivers/c/ports/{controller,guard,stm32}/*.c \
        "$WORK/chip.a" -o "$WORK/chip"
}

# The port for the Pico has no new functions.
ports() {
    require cc cmake
    "$ROOT/.ci/needs" target/c-tools/bin/python
    unset RUSTUP_TOOLCHAIN # CMake then finds the libraries of the other checks
    released=$(sources 0.1.4)
    has_options "$released"
    has_functions "$released" zephyr "quoring_controller quoring_port" \
        -DOPTIONS="QUORING QUORING_PORT QUORING_CONTROLLER QUORING_SHELL QUORING_WITHDRAWAL CAN ARCH_POSIX 64BIT"
    has_functions "$released" esp-idf __idf_quoring -DCONFIG_IDF_TARGET=linux \
        -DCONFIG_{QUORING_PORT,QUORING_CONTROLLER,SOC_TWAI_SUPPORTED,SOC_WIFI_SUPPORTED}=y
}

update() { update_controllers 0.1.4; }

# Cargo links both versions into one program, because their version numbers differ.
update_typed() {
    sources 0.1.4 >/dev/null
    build 0.1.4/mixed
    RUST_BACKTRACE=1 timeout 600 "$BIN/mixed"
}

update_hosts() {
    build 0.1.0/programs
    build_old 0.1.4 0.1.0/programs quoring
    python3 "$COMPAT/0.1.1/store.py" update "$WORK/serve" $((PORT + 85)) "$WORK/old_quoring" "$BIN/quoring"
}
