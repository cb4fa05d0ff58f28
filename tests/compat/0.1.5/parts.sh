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
chip() { link_pump 0.1.5 -D{WITH_SEPARATE_BANK,WITH_PLL,PUMP_FAST_FAILOVER}; }

# It has no new Kconfig options, and the port for the Pico has no new functions.
ports() { has_sdk_functions 0.1.5; }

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
