# shellcheck shell=bash
# The parts of `tests/compat/check` for 0.1.5. Its headers, its controller, its example and its
# tutorial come from the history.

programs() {
    sources 0.1.5 >/dev/null
    enter new 0.1.5/programs "$ROOT"
    cargo check --quiet --no-default-features
    timeout 600 cargo test --quiet --test machine # also builds `station`
    timeout 600 "$BIN/station" check "$RELEASE/stored"
}

commands() {
    build 0.1.0/programs # it has `quoring`
    python3 "$RELEASE/flags.py" check "$BIN/quoring"
}

c() {
    require cc ar
    released=$(sources 0.1.5)
    build_with_ports "$ROOT" new
    local header headers=()
    for header in "$released"/drivers/c/{include,testing,ports/fram,ports/guard,ports/linux}/quoring*.h; do
        [[ $header == */quoring_cycle.h || $header == */quoring_service.h ]] || headers+=("$header")
    done
    check_names "$released" "${headers[@]}"
    link_with new "$ROOT" "$released"/drivers/c/examples/pump/{test,machine,pump}.c
    timeout 600 "$WORK/new" 1 20
    link_with new "$ROOT" "$RELEASE/c/inputs.c"
    timeout 600 "$WORK/new"
    link_with new "$ROOT" "$RELEASE/c/timer.c"
    timeout 600 "$WORK/new" check "$RELEASE/stored/timer"
    link_or_refuse "$released" "$RELEASE/c/timer.c" check "$RELEASE/stored/timer"
}

# Links the pump with a separate flash bank and derived timeouts, and with each other function of
# the port.
chip() {
    require arm-none-eabi-gcc
    released=$(sources 0.1.5)
    build_library "$ROOT" chip thumbv7m-none-eabi
    local pump=$released/drivers/c/examples/pump
    python3 "$COMPAT/0.1.2/names.py" calls "$released/drivers/c/ports/stm32/quoring_stm32.h" | grep -v '^int main' >"$WORK/calls.c"
    arm-none-eabi-gcc -std=gnu99 -mcpu=cortex-m3 -mthumb -nostartfiles -ffunction-sections -Wl,--gc-sections,--undefined=functions \
        -O1 -Wall -Werror -Wno-deprecated-declarations -D{QUORING_STM32G4,STM32G474xx,QUORING_STM32_SECOND_CAN} \
        -D{WITH_WITHDRAWAL,WITH_SEPARATE_BANK,WITH_PLL,PUMP_FAST_FAILOVER} \
        --specs=nano.specs -L"$pump/boards" -T stm32g474re.ld -I"$ROOT"/drivers/c/{include,ports/{controller,guard,stm32}} \
        "$pump"/{main,pump,boards/startup,boards/stm32g474}.c "$WORK/calls.c" "$ROOT"/drivers/c/ports/{controller,guard,stm32}/*.c \
        "$WORK/chip.a" -o "$WORK/chip"
}

# It has no new Kconfig options, and the port for the Pico has no new functions.
ports() {
    require cc cmake
    unset RUSTUP_TOOLCHAIN # CMake then finds the libraries of the other checks
    released=$(sources 0.1.5)
    has_functions "$released" zephyr "quoring_controller quoring_port" \
        -DOPTIONS="QUORING QUORING_PORT QUORING_CONTROLLER QUORING_SHELL QUORING_WITHDRAWAL CAN ARCH_POSIX 64BIT"
    has_functions "$released" esp-idf __idf_quoring -DCONFIG_IDF_TARGET=linux \
        -DCONFIG_{QUORING_PORT,QUORING_CONTROLLER,SOC_TWAI_SUPPORTED,SOC_WIFI_SUPPORTED}=y
}

update() { update_controllers 0.1.5; }

update_typed() {
    sources 0.1.5 >/dev/null
    (enter new 0.1.4/mixed "$ROOT") # for its link `checkout`
    build 0.1.5/mixed
    RUST_BACKTRACE=1 timeout 600 "$BIN/mixed_0_1_5"
}

update_hosts() {
    build 0.1.0/programs
    build_old 0.1.5 0.1.0/programs quoring
    python3 "$COMPAT/0.1.1/store.py" update "$WORK/serve" $((PORT + 85)) "$WORK/old_quoring" "$BIN/quoring"
}
